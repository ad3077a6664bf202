# shellcheck shell=bash
# How scripts/check, scripts/soak and .ci/run build and test. A failed test sets `failed`, and the run goes on.
# With HQL_LIST=1 they install, build and run nothing. They print a line for each test that they select; the presets must be configured.
# shellcheck source=scripts/steps.sh
. scripts/steps.sh

failed=0
# Most Python tests wait more than they compute, but all share one disk.
workers=${HQL_WORKERS:-$(($(nproc) < 4 ? 5 * $(nproc) : 16))}

listing() { [ -n "${HQL_LIST:-}" ]; }

# run COMMAND ...
run() { listing || "$@"; }

# configure PRESET
configure() { must run cmake --preset "$1" --log-level=WARNING; }

# build PRESET [TARGET ...]
build() {
  configure "$1"
  must run cmake --build --preset "$1" ${2:+--target} "${@:2}"
}

# native_tests PRESET [arguments of ctest]: GoogleTest, the simulator and the fuzzers.
native_tests() {
  if listing; then
    scripts/run_tests.py "$@" -LE python -N | sed -n "s/^ *Test *#[0-9]*: /test $1 /p"
  else
    scripts/run_tests.py "$@" -LE python
  fi || failed=1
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
    scripts/pytest -n "$workers" "${@:2}"
  fi || failed=1
}

finish() { exit $failed; }
