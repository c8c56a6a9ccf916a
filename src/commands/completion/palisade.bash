# Completion of palisade for bash. The program proposes the words; exit code 10 asks for files.
_palisade() {
    local lines line
    COMPREPLY=()
    lines=$("${1/#\~\//$HOME/}" complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null </dev/null)
    if (($? == 10)); then
        compopt -o default
        return
    fi
    while IFS= read -r line; do
        if [[ -n $line ]]; then COMPREPLY+=("${line%%$'\t'*}"); fi
    done <<<"$lines"
}
complete -F _palisade palisade
