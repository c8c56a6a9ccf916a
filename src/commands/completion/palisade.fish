# Completion of palisade for fish. The program proposes the words; exit code 10 asks for files.
function __palisade_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    set -e words[1]
    command $program complete -- $words "$current" 2>/dev/null </dev/null
    if test $status -eq 10
        __fish_complete_path "$current"
    end
end
complete -c palisade -f -a '(__palisade_complete)'
