#!/bin/sh
# Makes a bare Debian 12 in the directory DIR, which reaches its packages as this machine does: debian.sh DIR
set -eu
root=$1

if [ "$(id -u)" != 0 ]; then
    echo "Creating a Debian root with debootstrap needs root. Run this command as root." >&2
    exit 1
fi
"$(dirname "$0")/deps.sh" debian

mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Created-By: Packages' | head -n 1)
eval "$(apt-config shell http_proxy Acquire::http::Proxy https_proxy Acquire::https::Proxy)"
export http_proxy https_proxy

log=$(mktemp)
trap 'rm -f "$log"' EXIT
if ! debootstrap --variant=minbase bookworm "$root" $mirror >"$log" 2>&1; then
    tail -n 5 "$log" >&2
    echo "debootstrap could not create a Debian root in $root; check the network and the package sources." >&2
    exit 1
fi
chmod 755 "$root" # Programs that are not root live in it too.
apt-config dump | grep -E '^Acquire::(https?|Check-|Retries)' >"$root/etc/apt/apt.conf.d/90machine" || true
