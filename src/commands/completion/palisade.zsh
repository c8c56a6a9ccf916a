#compdef palisade
# Completion of palisade for zsh. The program proposes the words; exit code 10 asks for files.
_palisade() {
    local lines
    local -a proposals
    lines=$(${~words[1]} complete -- "${(@)words[2,CURRENT]}" 2>/dev/null </dev/null)
    if (($? == 10)); then
        compset -P '--*='
        _files
        return
    fi
    proposals=(${${(f)lines}/$'\t'/:})
    _describe palisade proposals
}
if [[ $funcstack[1] == _palisade ]]; then
    _palisade "$@"
else
    compdef _palisade palisade
fi
