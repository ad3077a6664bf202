# Completion of hiqlite for bash. The program lists the candidates; exit code 1 asks for file names.
_hiqlite() {
  local lines line
  COMPREPLY=()
  if ! lines=$("${1/#\~\//$HOME/}" complete-word "${COMP_WORDS[@]:1:COMP_CWORD-1}" "${COMP_WORDS[COMP_CWORD]}" 2>/dev/null); then
    compopt -o default
    return
  fi
  while IFS= read -r line; do
    if [[ -n $line ]]; then COMPREPLY+=("${line%%$'\t'*}"); fi
  done <<<"$lines"
}
complete -F _hiqlite hiqlite
