# Lists the targets of the Makefile from its comments: awk [-v all=1] -f scripts/help.awk Makefile
#   ##@ TITLE    begins a group
#   ## TEXT      describes the next target, for `make help-all`
#   ##* TEXT     the same, and `make help` shows it too
/^##@ / { group = substr($0, 5) }
/^##\*? / { is_common = /^##\*/; text = substr($0, index($0, " ") + 1) }
/^[a-z][a-z0-9-]*:/ {
    if (all || is_common) {
        if (group != "") printf "%s%s\n", (groups++ ? "\n" : ""), group
        group = ""
        printf "  make %-18s %s\n", substr($0, 1, index($0, ":") - 1), text
    }
    is_common = 0
    text = ""
}
