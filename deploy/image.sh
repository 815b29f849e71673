#!/bin/bash
# Builds the images `cairn` and `cairn-testcontainers`. Where no registry of images can be reached,
# their base is made of Debian's packages.
set -eu
cd "$(dirname "$0")/.."
base=debian:12-slim own=cairn-base

has() { docker image inspect "$1" >/dev/null 2>&1; }

if ! docker info >/dev/null 2>&1; then
    echo "Cannot build the image: no Docker engine is reachable. Start one, or check DOCKER_HOST and \`docker info\`." >&2
    exit 1
fi
if ! has "$base" && { has "$own" || ! docker pull -q "$base" 2>/dev/null; }; then
    if ! has "$own"; then
        echo "Cannot pull $base; creating the base image $own with debootstrap instead."
        root=$(mktemp -d)
        trap 'rm -rf "$root"' EXIT
        deploy/debian.sh "$root"
        tar -C "$root" -c . | docker import - "$own" >/dev/null
    fi
    base=$own
fi
commit=${COMMIT:-$(git rev-parse --short=12 HEAD 2>/dev/null || true)}
build() {
    docker build --network host --build-arg BASE="$base" --build-arg COMMIT="$commit" --file deploy/Dockerfile "$@" .
}
build --tag cairn
# Modules read the tag as a version of Confluent Platform, and some reject one that is no version or is too low.
build --tag cairn-testcontainers:8.0.0 --target testcontainers
