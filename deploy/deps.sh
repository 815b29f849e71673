#!/bin/sh
# Installs the Debian packages that Cairn is built and tested with; does nothing when they are there.
set -eu

build='build-essential libevent-dev libprotobuf-c-dev protobuf-c-compiler protobuf-compiler libssl-dev
    liblz4-dev zlib1g-dev libzstd-dev libsnappy-dev libisal-dev libjansson-dev libpcre2-dev libcurl4-openssl-dev
    libexpat1-dev libkrb5-dev'
tests='libcriterion-dev librdkafka-dev kcat openssl python3-pytest-xdist python3-kafka python3-confluent-kafka python3-yaml
    python3-cryptography python3-jsonschema python3-requests
    curl git wamerican strace systemd krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit'
gates='clang clang-format clang-tidy docker-compose valgrind'
engine='docker.io docker-compose iptables'
debian='debootstrap'
dist='dpkg-dev rpm xz-utils'

# NAME OLDEST URL COMMAND...: a tool that Debian 12 has only in older versions. The command prints its version.
require() {
    name=$1 oldest=$2 url=$3
    shift 3
    found=$("$@" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | head -n 1)
    printf '%s\n' "$oldest" "${found:-0}" | sort -CV && return
    echo "This target needs $name $oldest or later, which Debian 12 does not have${found:+; PATH has $found}. Install it from $url" >&2
    exit 1
}

require_go() { require Go 1.27 https://go.dev/dl go version; }
require_node() { require Node.js 26 https://nodejs.org/en/download node --version; }
require_java() {
    require Java 25 https://adoptium.net javac --version
    require Maven 3.10 https://maven.apache.org/download.cgi mvn --batch-mode --version
}

case ${1:-all} in
build) wanted=$build ;;
gates) wanted="$build $tests $gates" ;;
lint) wanted="$build $tests clang-tidy shellcheck mypy python3-pip" ;;
fuzz) wanted="$build $tests clang libclang-rt-dev" ;; # libFuzzer is only recommended by clang.
bench) wanted="$build $tests curl iproute2 linux-perf" ;; # perf tells where the time goes when an aim is missed.
drill) wanted="$build $tests iproute2 iptables e2fsprogs xfsprogs" ;;
node) require_node && exit ;;
console) require_node && wanted="$build chromium nginx python3" ;;
screenshots) require_node && wanted="$build chromium fonts-inter pngquant" ;;
engine) wanted=$engine ;; # To run the image.
debian) wanted=$debian ;; # To make a bare Debian.
dist) wanted="$build $dist nasm" ;;
dist-arm64) wanted="$build $dist gcc-aarch64-linux-gnu libc6-dev-arm64-cross libstdc++-12-dev-arm64-cross" ;;
release) wanted="$build $tests $debian clang fish git iproute2 lintian man-db musl-tools qemu-user zsh" ;; # tests/release/
stores) require_java && require_node && wanted="$build $tests" ;; # tests/s3/
interop)
    require_java && require_node && require_go
    wanted="$build $tests python3-pip"
    wanted="$wanted libprotobuf-dev libprotoc-dev grpc-proto golang-github-gogo-googleapis-dev" # For their .proto files.
    wanted="$wanted openjdk-17-jdk-headless" # For Spark and Kafka's oldest clients; see tests/support/old_java.py.
    wanted="$wanted${LONG:+ postgresql}" # For Debezium.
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
