#!/bin/sh
# Checks that the compiler, the tools and the libraries for a build are present. If not, it prints what is missing
# and the command that installs it. Installs nothing. CC and AR are the Makefile's.
set -eu
CC=${CC:-gcc} AR=${AR:-ar}

# Header, then its package for apt, dnf and apk.
libraries='event2/event.h libevent-dev libevent-devel libevent-dev
event2/http.h libevent-dev libevent-devel libevent-dev
openssl/provider.h libssl-dev openssl-devel openssl-dev
protobuf-c/protobuf-c.h libprotobuf-c-dev protobuf-c-devel protobuf-c-dev
lz4frame.h liblz4-dev lz4-devel lz4-dev
zstd.h libzstd-dev libzstd-devel zstd-dev
zlib.h zlib1g-dev zlib-devel zlib-dev
snappy-c.h libsnappy-dev snappy-devel snappy-dev
isa-l/crc.h libisal-dev isa-l-devel isa-l-dev
pcre2.h libpcre2-dev pcre2-devel pcre2-dev
jansson.h libjansson-dev jansson-devel jansson-dev
curl/curl.h libcurl4-openssl-dev libcurl-devel curl-dev
gssapi/gssapi_ext.h libkrb5-dev krb5-devel krb5-dev
expat.h libexpat1-dev expat-devel expat-dev'

has() { command -v "$1" >/dev/null; }

if has apt-get; then
    installer='apt-get install' column=1
elif has dnf; then
    installer='dnf install' column=2
elif has apk; then
    installer='apk add' column=3
else
    installer='' column=1
fi

report='' packages=''
# WHAT APT DNF APK
missing() {
    what=$1
    shift "$column"
    report="$report
    $what (package $1)"
    case "$packages " in *" $1 "*) ;; *) packages="$packages $1" ;; esac
}

has_header() {
    if [ -n "$compiler" ]; then
        # shellcheck disable=SC2086 # CC may include options.
        echo "#include <$1>" | $CC -DPCRE2_CODE_UNIT_WIDTH=8 -E -x c - >/dev/null 2>&1
    else
        [ -e "/usr/include/$1" ] || [ -e "/usr/local/include/$1" ]
    fi
}

compiler=${CC%% *}
if ! has "$compiler"; then
    case $compiler in
    *clang*) missing "the C compiler $compiler" clang clang clang ;;
    *) missing "the C compiler $compiler" build-essential gcc build-base ;;
    esac
    compiler=''
elif ! has_header stdio.h; then
    missing "the C library's headers" build-essential glibc-devel build-base
    compiler=''
fi
has "$AR" || missing "the program $AR" binutils binutils binutils
has protoc-c || missing "the program protoc-c" protobuf-c-compiler protobuf-c-compiler protobuf-c-compiler
while read -r header apt dnf apk; do
    has_header "$header" || missing "the header $header" "$apt" "$dnf" "$apk"
done <<END
$libraries
END
[ -n "$packages" ] || exit 0

{
    echo "Cannot build Cairn. Missing:$report"
    if [ -n "$installer" ]; then
        printf 'Install the packages as root, then run make again:\n    %s%s\n' "$installer" "$packages"
    else
        echo "These are Debian's package names. Install your distribution's equivalents, then run make again."
    fi
} >&2
exit 1
