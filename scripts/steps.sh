# The steps of a run, and how long each took. Sourced by scripts/check and by .ci/run, which runs scripts/check: together they fill one table, and
# who began it prints it at its end, also when a step failed. What the runners kept of failed tests in $FAILURES stands last.
#   step NAME          ends the step before it and begins the next
#   must COMMAND ...   ends the run with the exit code 3 when it fails

begun=0
name=""

end_step() {
  [ -z "$name" ] || printf '%s\t%d\n' "$name" $((SECONDS - begun)) >>"$STEPS"
  name=""
}

step() {
  end_step
  name=$1
  begun=$SECONDS
  printf '\n== %s\n' "$name"
}

must() {
  "$@" && return
  echo "failed: $*" >&2
  exit 3
}

print_steps() {
  end_step
  if [ -s "$STEPS" ]; then
    printf '\n%-40s seconds\n' step
    awk -F '\t' '{ printf "%-40s %7d\n", $1, $2; all += $2 } END { printf "%-40s %7d\n", "all", all }' "$STEPS"
  fi
  cat "$FAILURES"
  rm -f "$STEPS" "$FAILURES"
}

if [ -z "${STEPS:-}" ]; then
  STEPS=$(mktemp)
  FAILURES=$(mktemp)
  export STEPS FAILURES
  trap print_steps EXIT
else
  trap end_step EXIT
fi
