#!/bin/bash
# A new user's first half hour: a bare Debian 12, a clone of HEAD in it, and the first commands of the README.
set -euo pipefail
cd "$(dirname "$0")/.."
mkdir -p build
root=$(mktemp -d "$PWD/build/fresh.XXXXXX")
inside=

finish() {
    if [ -n "$inside" ]; then
        pkill -KILL -P "$inside" || true # The first process of its namespace, and all others with it.
        wait "$inside" || true
    fi
    rm -rf --one-file-system "$root"
}
trap finish EXIT
trap 'exit 130' INT TERM

# Mounts and processes belong to namespaces that end with the command, whatever happens in it.
# The root is a mount point, as on a real machine, so that tests can make mount namespaces of their own.
inside() {
    unshare --mount --pid --fork --kill-child /bin/sh -c '
        mount --bind "$0" "$0" &&
        mount -t proc proc "$0/proc" && mount --rbind /dev "$0/dev" && mount -t tmpfs tmpfs "$0/dev/shm" &&
        exec chroot "$0" /usr/bin/env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"' "$root" "$@" &
    inside=$!
    wait "$inside"
    inside=
}

unshare --mount deploy/debian.sh "$root"
cp /etc/resolv.conf /etc/hosts "$root/etc/"
git clone -q --depth 1 "file://$PWD" "$root/root/cairn"
inside apt-get update -qq

# Types what stands in the README's first block, and holds the two that count to their time.
inside PORT="${PORT:-9092}" /bin/bash -c '
    cd /root/cairn
    awk "/^\`\`\`/ {block++; next} block == 1 {sub(/ *#.*/, \"\"); print}" README.md >/root/commands
    while read -r command <&3; do
        case $command in
        "make cluster") limit=300 ;;
        *) limit=1200 ;;
        esac
        echo "$ $command"
        begin=$SECONDS
        timeout $limit $command </dev/null
        status=$?
        echo "== $command: exit status $status after $((SECONDS - begin)) s (limit $limit s)"
        [ $status -eq 0 ] || exit 1
    done 3</root/commands'
