#!/bin/sh
# Installs the Debian packages that Cairn is built and tested with; does nothing when they are there.
set -eu

build='build-essential libevent-dev libprotobuf-c-dev protobuf-c-compiler protobuf-compiler libssl-dev
    liblz4-dev zlib1g-dev libzstd-dev libsnappy-dev libisal-dev libjansson-dev libpcre2-dev libcurl4-openssl-dev
    libexpat1-dev libkrb5-dev'
tests='libcriterion-dev librdkafka-dev kcat openssl python3-pytest-xdist python3-kafka python3-confluent-kafka python3-yaml
    python3-cryptography python3-jsonschema python3-requests
    wamerican strace systemd krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit'
gates='clang clang-format clang-tidy docker-compose valgrind'
engine='docker.io docker-compose iptables'
debian='debootstrap'
node=$(command -v npm >/dev/null || echo nodejs npm)
dist='dpkg-dev rpm xz-utils'

case ${1:-all} in
build) wanted=$build ;;
gates) wanted="$build $tests $gates" ;;
lint) wanted="$build $tests clang-tidy shellcheck mypy python3-pip" ;;
fuzz) wanted="$build $tests clang libclang-rt-dev" ;; # libFuzzer is only recommended by clang.
bench) wanted="$build $tests curl iproute2 linux-perf" ;; # perf tells where the time goes when an aim is missed.
drill) wanted="$build $tests iproute2 iptables e2fsprogs xfsprogs" ;;
node) wanted=$node ;;
console) wanted="$build $node chromium nginx" ;;
screenshots) wanted="$build $node chromium fonts-inter pngquant" ;;
engine) wanted=$engine ;; # To run the image.
debian) wanted=$debian ;; # To make a bare Debian.
dist) wanted="$build $dist nasm" ;;
dist-arm64) wanted="$build $dist gcc-aarch64-linux-gnu libc6-dev-arm64-cross libstdc++-12-dev-arm64-cross" ;;
release) wanted="$build $tests $debian clang fish git iproute2 lintian man-db musl-tools qemu-user zsh" ;; # tests/release/
stores) # tests/s3/
    wanted="$build $tests"
    command -v javac >/dev/null || wanted="$wanted openjdk-17-jdk-headless"
    command -v mvn >/dev/null || wanted="$wanted maven"
    command -v npm >/dev/null || wanted="$wanted nodejs npm"
    ;;
interop)
    wanted="$build $tests python3-pip"
    wanted="$wanted libprotobuf-dev libprotoc-dev grpc-proto golang-github-gogo-googleapis-dev" # For their .proto files.
    command -v javac >/dev/null || wanted="$wanted openjdk-17-jdk-headless"
    command -v mvn >/dev/null || wanted="$wanted maven"
    command -v npm >/dev/null || wanted="$wanted nodejs npm"
    if ! command -v go >/dev/null; then
        echo "The client tests need Go 1.21 or later, which Debian 12 does not have. Install it from https://go.dev/dl" >&2
        exit 1
    fi
    ;;
*) wanted="$build $tests" ;;
esac

if ! command -v dpkg-query >/dev/null; then
    # Another distribution: a build needs only the libraries, whatever their packages are called.
    [ "${1:-all}" != build ] || exec "$(dirname "$0")/check-deps.sh"
    echo "This target installs Debian packages and needs Debian or Ubuntu. 'make' and 'make install' work without them." >&2
    exit 1
fi

missing=
for package in $wanted; do
    dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null | grep -qx installed || missing="$missing $package"
done
[ -n "$missing" ] || exit 0

if [ "$(id -u)" = 0 ]; then
    sudo=
elif command -v sudo >/dev/null && sudo -n true 2>/dev/null; then
    sudo=sudo
else
    echo "Required Debian packages are missing. Install them as root:" >&2
    echo "    apt-get install$missing" >&2
    exit 1
fi

echo "Installing$missing"
export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
trap 'rm -f "$log"' EXIT
if ! { $sudo apt-get update && $sudo apt-get install -y --no-install-recommends $missing; } >"$log" 2>&1; then
    tail -n 5 "$log" >&2
    echo "apt-get could not install these packages; check the network and the package sources:$missing" >&2
    exit 1
fi
