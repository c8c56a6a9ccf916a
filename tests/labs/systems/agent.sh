#!/bin/bash
# Runs in the emulated machine, with a serial port as its input and output.
# It reads lines of "TOKEN SCRIPT", and answers "TOKEN EXIT-CODE OUTPUT". Script and output are in base64.
stty raw -echo
while read -r token script; do
    base64 --decode <<<"$script" >/run/agent-$$.script
    rm -f /run/agent-$$.output
    bash -euo pipefail /run/agent-$$.script </dev/null >/run/agent-$$.output 2>&1
    printf '\n%s %d %s\n' "$token" $? "$(tail --bytes 60000 /run/agent-$$.output | base64 --wrap 0)"
done
