#!/usr/bin/env bash
# Runs a test in a session of its own, and passes nextest's signals on to all its processes.
# Linux shares the processors among sessions first, so a test with many threads then starves no other.

# nextest's paths to libraries would reach every program that the test starts.
unset LD_LIBRARY_PATH
# Bash makes a command in the background ignore these two signals.
env --default-signal=INT,QUIT setsid "$@" &
test=$!
trap 'kill -TERM -- "-$test"; wait "$test"; exit 143' HUP INT QUIT TERM
wait "$test"
