#!/bin/bash
# Takes the place of systemctl in a root without a running systemd. It starts and stops the installed unit's
# ExecStart as its User, with its Environment and StateDirectory. The unit's sandbox is not applied.
set -eu
unit=/usr/local/lib/systemd/system/cairn.service
[ -e $unit ] || unit=/usr/lib/systemd/system/cairn.service
value() { sed -n "s/^$1=//p" $unit; }

case $* in
'enable --now cairn')
    uid=61184 gid=61184
    [ "$(value DynamicUser)" = yes ] || uid=$(id -u "$(value User)") gid=$(id -g "$(value User)")
    read -ra directories < <(value StateDirectory)
    install -d -m "$(value StateDirectoryMode)" -o "$uid" "${directories[@]/#//var/lib/}"
    read -ra command < <(value ExecStart)
    cd /
    env "$(value Environment)" setpriv --reuid "$uid" --regid "$gid" --clear-groups "${command[@]}" \
        >>/var/log/cairn.log 2>&1 &
    echo $! >/run/cairn.pid
    ;;
'disable --now cairn')
    kill "$(cat /run/cairn.pid)"
    timeout "$(value TimeoutStopSec)" tail --pid "$(cat /run/cairn.pid)" -f /dev/null
    ;;
*)
    echo "systemctl $*: not available in this test" >&2
    exit 1
    ;;
esac
