# shellcheck shell=bash
# How scripts/check, scripts/soak and .ci/run build and test. A failed test sets `failed`, and the run goes on.
# With HQL_LIST=1 they install, build and run nothing. They print a line for each test that they select, and configure a preset that is missing.
# shellcheck source=scripts/steps.sh
. scripts/steps.sh
# shellcheck source=scripts/run_record.sh
. scripts/run_record.sh

failed=0
# Most Python tests wait more than they compute, but all share one disk.
workers=${HQL_WORKERS:-$(($(nproc) < 4 ? 5 * $(nproc) : 16))}
# Compilers, browsers, applications and fault tests compute more than they wait. So they have fewer workers, and no other test runs beside them.
# shellcheck disable=SC2034  # the callers use it
few_workers=$(((2 * workers + 4) / 5))

fail() {
  failed=1
  return 1
}

listing() { [ -n "${HQL_LIST:-}" ]; }

# run COMMAND ...
run() { listing || "$@"; }

# configure PRESET
configure() { { listing && [ -e "build/$1/tests.env" ]; } || must cmake --preset "$1" --log-level=WARNING; }

# build PRESET [TARGET ...]
build() {
  is_needed "$1" || { echo "no test is left for this build"; return; }
  configure "$1"
  must run cmake --build --preset "$1" ${2:+--target} "${@:2}"
}

# native_tests PRESET [arguments of ctest]: GoogleTest, the simulator and the fuzzers.
native_tests() {
  if listing; then
    scripts/run_tests.py "$@" -LE python -N | sed -n "s/^ *Test *#[0-9]*: /test $1 /p"
  else
    recorded "$1" scripts/run_tests.py "$@" -LE python
  fi || fail
}

# python_tests PRESET [arguments of pytest]
python_tests() {
  local -x HQL_BUILD=${finished_build:-$PWD/build/$1}
  if listing; then
    local how=$1
    [[ " $* " != *" --attached "* ]] || how=attached
    scripts/pytest --collect-only "${@:2}" --verbosity=-1 | sed -n "s/^tests.*::/test $how &/p"
  else
    # Python compiles the files once here, and not in every worker at the same time. The run itself reports any error.
    [ -e build/collected.txt ] || scripts/pytest --collect-only -q >build/collected.txt
    recorded "$1" scripts/run_pytest.py -n "$workers" "${@:2}"
  fi || fail
}

# other_test COMMAND ...
other_test() {
  listing || recorded other "$@" || { printf '\n== failed: %s; its output is above\n' "$*" >>"$FAILURES"; fail; }
}

# earlier_release [NUMBER]: builds it, so that no test has to. 77: there is no git history, and its tests skip.
earlier_release() { run scripts/build-release "$@" || [ $? = 77 ] || exit 3; }

# shellcheck disable=SC2034  # for conclude()
finish() { result=$failed && exit "$failed"; }
