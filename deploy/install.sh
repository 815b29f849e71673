#!/bin/sh
# Installs Cairn, or removes it with --uninstall. `make install`, the tarball and the packages all use this script.
#
#   PREFIX      where the programs go (/usr/local)
#   SYSCONFDIR  where cairn/server.properties goes (/etc)
#   DESTDIR     a staging directory that is put before every path
#   BINARY      the binary to install (`cairn` next to this script)
set -eu
umask 022
here=$(dirname "$0")
PREFIX=${PREFIX:-/usr/local} SYSCONFDIR=${SYSCONFDIR:-/etc} DESTDIR=${DESTDIR:-} BINARY=${BINARY:-$here/cairn}

bin=$DESTDIR$PREFIX/bin
unit=$DESTDIR$PREFIX/lib/systemd/system/cairn.service
config=$DESTDIR$SYSCONFDIR/cairn/server.properties
man=$DESTDIR$PREFIX/share/man/man1/cairn.1
bash=$DESTDIR$PREFIX/share/bash-completion/completions/cairn
zsh=$DESTDIR$PREFIX/share/zsh/site-functions/_cairn
fish=$DESTDIR$PREFIX/share/fish/vendor_completions.d/cairn.fish

fail() {
    echo "$1" >&2
    exit 1
}

# Fails unless the file can be created or removed.
require_writable() {
    directory=$(dirname "$1")
    while [ ! -e "$directory" ]; do directory=$(dirname "$directory"); done
    [ -w "$directory" ] ||
        fail "Cannot write to $directory. Run this as root, or set PREFIX and SYSCONFDIR to directories of your own."
}

# FILE COMMAND...: the command's output becomes the file.
generate() {
    file=$1
    shift
    mkdir -p "$(dirname "$file")"
    "$@" >"$file"
}

is_our_link() { [ "$(readlink "$1")" = cairn ]; }
for_sed() { printf '%s\n' "$1" | sed 's/[\\|&]/\\&/g'; }

install_all() {
    require_writable "$bin/cairn"
    [ -e "$config" ] || require_writable "$config"
    help=$("$BINARY" help all) || fail "Cannot run $BINARY on this machine. Nothing was installed."

    install -D -m 755 "$BINARY" "$bin/cairn"
    kept=0
    for name in $(echo "$help" | grep -o '^  kafka-[a-z0-9-]*'); do
        for link in "$bin/$name" "$bin/$name.sh"; do
            if [ ! -e "$link" ] && [ ! -L "$link" ]; then
                ln -s cairn "$link"
            elif ! is_our_link "$link"; then
                kept=$((kept + 1))
            fi
        done
    done
    generate "$man" "$BINARY" help --man
    generate "$bash" "$BINARY" completion bash
    generate "$zsh" "$BINARY" completion zsh
    generate "$fish" "$BINARY" completion fish
    generate "$unit" sed "/^ExecStart=/s|=.*|=$(for_sed "$PREFIX/bin/cairn server $SYSCONFDIR/cairn/server.properties")|" \
        "$here/cairn.service"
    [ -e "$config" ] || install -D -m 644 "$here/server.properties" "$config"

    echo "Installed $bin/cairn. Its config is $config."
    [ "$kept" = 0 ] || echo "Kept $kept kafka-* commands of another installation. Run Cairn's as: cairn kafka-topics ..."
}

uninstall_all() {
    [ ! -e "$bin/cairn" ] || require_writable "$bin/cairn"
    for link in "$bin"/kafka-*; do
        if is_our_link "$link"; then rm "$link"; fi
    done
    rm -f "$bin/cairn" "$unit" "$man" "$bash" "$zsh" "$fish"
    if [ -e "$config" ] && [ "$(cat "$config")" = "$(cat "$here/server.properties")" ]; then
        rm "$config"
        rmdir "$(dirname "$config")" 2>/dev/null || true
    fi
    echo "Removed Cairn from $DESTDIR$PREFIX. The data in log.dirs was not touched."
    [ ! -e "$config" ] || echo "Kept $config, which differs from the sample config."
}

case $* in
'') install_all ;;
--uninstall) uninstall_all ;;
*) fail "usage: [PREFIX=/usr/local] [SYSCONFDIR=/etc] [DESTDIR=] $0 [--uninstall]" ;;
esac
