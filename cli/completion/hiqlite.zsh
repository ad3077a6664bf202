#compdef hiqlite
# Completion of hiqlite for zsh. The program lists the candidates; exit code 1 asks for file names.
_hiqlite() {
  local lines
  local -a candidates
  if ! lines=$(${~words[1]} complete-word "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null); then
    compset -P 1 '--*='
    _files
    return
  fi
  candidates=(${(f)${lines//$'\t'/:}})
  _describe hiqlite candidates
}
if [[ $funcstack[1] == _hiqlite ]]; then _hiqlite; else compdef _hiqlite hiqlite; fi
