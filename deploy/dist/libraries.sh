#!/bin/bash
# Prepares the static libraries for the self-contained binary: libraries.sh ARCH DIR
#
# Debian has no static ISA-L, so its CRC code is compiled from Debian's source package. For another architecture
# the -dev packages are unpacked into DIR. apt runs with its own lists in DIR and verifies Debian's signatures;
# the packages installed on this machine do not change. Results: DIR/lib/*.a, DIR/usr/include and DIR/NOTICES.
set -euo pipefail
arch=$1
mkdir -p "$2"
cd "$2"
native=$(dpkg --print-architecture)
packages=(libevent-dev libssl-dev libprotobuf-c-dev liblz4-dev libzstd-dev zlib1g-dev libsnappy-dev libisal-dev
    libpcre2-dev libjansson-dev)
# The binary loads these from the system, for a bucket, OAUTHBEARER or GSSAPI.
headers_only=(libcurl4-openssl-dev libexpat1-dev libkrb5-dev krb5-multidev comerr-dev)

# Runs a command and shows its output only if it fails.
quietly() {
    "$@" >"$log" 2>&1 && return
    tail -n 10 "$log" >&2
    echo "Cannot prepare the $arch libraries: '$*' failed. Check the network and the package sources." >&2
    exit 1
}
log=$PWD/log

own_apt() {
    apt-get -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts=- -o Dir::State::Lists="$apt/lists" \
        -o Dir::State::status=/dev/null -o Dir::Cache="$apt/cache" -o Acquire::Languages=none \
        -o APT::Architecture="$arch" -o APT::Architectures="$arch" "$@"
}
apt=$PWD/apt

update_lists() {
    local uri suite key='[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
    mkdir -p apt/lists/partial apt/cache
    # shellcheck disable=SC2016 # apt expands these.
    apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' 'Created-By: Packages' 'Component: main' |
        sort -u | while read -r uri suite; do
        case $suite in bookworm | bookworm-updates | bookworm-security) ;; *) continue ;; esac
        [ "$suite" != bookworm ] || echo "deb-src $key $uri $suite main"
        [ "$arch" = "$native" ] || echo "deb $key $uri $suite main"
    done >apt/sources.list
    if [ ! -s apt/sources.list ]; then
        echo "make dist needs Debian 12: apt has no package source for bookworm on this machine." >&2
        exit 1
    fi
    quietly own_apt update
}

unpack_packages() {
    rm -rf debs usr && mkdir debs
    (cd debs && quietly own_apt download "${packages[@]}" "${headers_only[@]}")
    for deb in debs/*.deb; do dpkg-deb --extract "$deb" .; done
    cp usr/lib/*/*.a lib/
}

build_isal() {
    local flags=()
    [ "$arch" != arm64 ] || flags=(host_cpu=aarch64 arch=aarch64 CC=aarch64-linux-gnu-gcc AR=aarch64-linux-gnu-ar)
    rm -rf isal && mkdir isal
    (cd isal && quietly own_apt source libisal)
    quietly env -u MAKEFLAGS make -C isal/libisal-*/ -f Makefile.unx -j"$(nproc)" units=crc DEBUG= "${flags[@]}" lib
    cp isal/libisal-*/bin/isa-l.a lib/libisal.a
}

# NAME VERSION FILE
notice() {
    printf '\n%s\n%s %s\n%s\n\n' "$rule" "$1" "$2" "$rule"
    cat "$3"
}
rule=$(printf '=%.0s' {1..100})

# The licenses come from the packages installed here, because some -dev packages only link to theirs.
notices() {
    local package version license
    echo "The cairn binary contains the following libraries, as packaged by Debian."
    for package in "${packages[@]}" libstdc++-12-dev; do
        version=$(dpkg-query -W -f '${Version}' "$package:$native")
        for deb in debs/"$package"_*.deb; do
            [ ! -e "$deb" ] || version=$(dpkg-deb --field "$deb" Version)
        done
        notice "${package%-dev}" "$version" "/usr/share/doc/$package/copyright"
    done
    for license in Apache-2.0 GPL-3; do
        notice "Full text of the license" $license /usr/share/common-licenses/$license
    done
}

mkdir -p lib
if [ ! -e lib/libisal.a ] || { [ "$arch" != "$native" ] && [ ! -e usr/include/expat.h ]; }; then
    echo "Downloading and building libraries for $arch"
    update_lists
    [ "$arch" = "$native" ] || unpack_packages
    build_isal
fi
notices >NOTICES
