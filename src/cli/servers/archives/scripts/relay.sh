# shellcheck shell=sh disable=SC2154
# Starts the script $guard on an old machine, so that it outlives this connection. Each line of
# input then becomes an order to it, and is answered with its state.
folder=/run/palisade-move
if kill -0 "$(cat $folder/pid 2>/dev/null)" 2>/dev/null; then
    exit 2
fi
rm -rf $folder
mkdir -m 700 $folder && cd $folder || exit 2
printf '%s\n' "$guard" >guard.sh && echo stopping >state || exit 2
trap '' HUP PIPE
if ! systemd-run --quiet --unit "palisade-move-$$" /bin/sh $folder/guard.sh </dev/null >/dev/null 2>&1; then
    setsid sh $folder/guard.sh </dev/null >/dev/null 2>&1 &
fi
# The guard removes its folder when the machine serves again. Relative paths reach no later one.
exec 2>/dev/null
while read -r order; do
    true >"$order"
    cat state || echo back
done
true >hung-up
