#!/bin/sh
# The postStart hook of a pod: it restarts the node when secret_raft changes. A node reads the secret once, and refuses peers with another one.
# So all nodes must restart. A rolling update cannot do that: its first pod never becomes ready.
# $1: the folder where the Secret of `envFrom` is mounted. $2: the names in `env`, which override that Secret, between spaces.
folder=$1
overridden=" $2 "

log() { echo "hiqlite chart: $1" >>/proc/1/fd/2; }

digest_of_secret() {
  if [ -n "$HQL_SECRET_RAFT" ]; then
    sha256sum <"$folder/HQL_SECRET_RAFT"
  else
    grep -hs '^[^#]*secret_raft' "$HQL_CONFIG" "$HQL_SECRETS_FILE" | sha256sum
  fi
}

# With the variables of the next start, so that a mistake in the Secret does not stop every node.
check_next_start() (
  for file in "$folder"/HQL_* "$folder"/AWS_*; do
    name=${file##*/}
    case $name in *[!A-Z0-9_]*) continue ;; esac
    case $overridden in *" $name "*) continue ;; esac
    value=$(cat "$file" && echo .)  # the dot keeps final line feeds
    export "$name=${value%.}"
  done
  hiqlite check-config >/dev/null
)

first=$(digest_of_secret)
logged=
while sleep 2; do
  now=$(digest_of_secret) || continue
  [ "$now" != "$first" ] || continue
  if problem=$(check_next_start 2>&1); then
    log "secret_raft has changed; the node restarts"
    kill 1
    break
  elif [ "$now" != "$logged" ]; then
    log "secret_raft has changed, but the node keeps the old one until this is corrected: $problem"
    logged=$now
  fi
done </dev/null >/dev/null 2>&1 &
