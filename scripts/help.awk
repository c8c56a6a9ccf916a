# Lists the targets of the Makefile from its comments: awk -f scripts/help.awk Makefile
#   ##@ TITLE    begins a group
#   ## TEXT      describes the next target
/^##@ / { print substr($0, 5) }
/^## / { text = substr($0, 4) }
/^[a-z][a-z0-9-]*:/ && text != "" {
    printf "  make %-14s %s\n", substr($0, 1, index($0, ":") - 1), text
    text = ""
}
