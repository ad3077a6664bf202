# shellcheck shell=bash
# What .ci/run remembers of its runs, for --failed. A run is a function of .ci/run. Its record is the folder $CI_RECORD, build/ci/RUN:
#   BUILD.STEP.left   what that step has left to do: nothing, the names of its failed tests, or `*` for all. A step without a file did not begin
#   ended             the run has reached its end
#   times.tsv         the CPU time of each Python test, for scripts/cpu_times.py
# scripts/run_record.py is the runners' side. Without $CI_RECORD, as in a plain scripts/check, nothing is recorded.

# Two runs in one checkout would share their builds and their records.
lock_checkout() {
  listing && return
  must mkdir -p build/ci
  exec 9>build/ci/lock
  flock --nonblock 9 || { echo "another run is active in this checkout; wait for it, or use another clone" >&2; exit 2; }
}

# The last line of a run. finish() sets `result`.
conclude() {
  case ${result:-} in
    0) echo "result: passed" ;;
    1) echo "result: FAILED. After a fix, \`.ci/run --failed\` repeats what has failed or did not run" ;;
    *) echo "result: ENDED EARLY. \`.ci/run --failed\` goes on with what has failed or did not run" ;;
  esac
}

# perform RUN
perform() {
  listing || trap 'print_steps; conclude' EXIT
  listing || local -x CI_RECORD=$PWD/build/ci/$1
  "$1"
  end_step
  run touch "${CI_RECORD:-}/ended"
}

# begin RUN: forgets its last record.
begin() {
  lock_checkout
  must run rm -rf "build/ci/$1"
  must run mkdir -p "build/ci/$1"
  perform "$1"
}

# has_work_left FOLDER [BUILD]
has_work_left() { [ ! -e "$1/ended" ] || [ -n "$(find "$1" -name "${2:-*}.*.left" -size +0)" ]; }

# resume RUN ...: performs what these runs have left to do.
resume() {
  local each recorded=0
  ! listing || { echo "HQL_LIST does not work with --failed; the files build/ci/*/*.left name what is left" >&2; exit 2; }
  lock_checkout
  for each in "$@"; do
    if [ ! -d "build/ci/$each" ]; then
      echo "$each: this checkout has no record of that run"
    elif recorded=1 && has_work_left "build/ci/$each"; then
      echo "$each: repeating what has failed or did not run"
      perform "$each"
    else
      echo "$each: nothing has failed"
    fi
  done
  ((recorded)) || { echo "there is nothing to repeat; begin with .ci/run or .ci/run full" >&2; exit 2; }
}

# is_needed BUILD: whether a test may still run on it.
is_needed() { [ -z "${CI_RECORD:-}" ] || has_work_left "$CI_RECORD" "$1"; }

# recorded BUILD COMMAND ...: the one command of a step, unless it has passed before.
recorded() {
  [ -n "${CI_RECORD:-}" ] || { "${@:2}"; return; }
  # shellcheck disable=SC2154  # scripts/steps.sh has the step's name
  local -x CI_STEP_LEFT=$CI_RECORD/$1.${name//[^[:alnum:]]/_}.left
  [ -e "$CI_STEP_LEFT" ] || echo '*' >"$CI_STEP_LEFT"
  [ -s "$CI_STEP_LEFT" ] || { echo "passed before"; return; }
  "${@:2}" && : >"$CI_STEP_LEFT"
}
