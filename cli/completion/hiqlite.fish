# Completion of hiqlite for fish. The program lists the candidates; exit code 1 asks for file names.
function __hiqlite_candidates
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    command -q $words[1]; and command $words[1] complete-word $words[2..] "$current" 2>/dev/null
end
complete -c hiqlite -f -n '__hiqlite_candidates >/dev/null' -a '(__hiqlite_candidates)'
