#!/bin/sh
# Builds a released commit and tests a rolling upgrade from it: tests/upgrade.sh [COMMIT]
# OTHER=BINARY skips the build.
set -eu
cd "$(dirname "$0")/.."
if [ -z "${OTHER:-}" ]; then
    commit=${1:-3484347}
    dir=build/released/$commit
    if [ ! -x "$dir/build/release/cairn" ]; then
        git archive --prefix="$dir/" "$commit" | tar -x
        make -s -j"$(nproc)" -C "$dir" CFLAGS_release=-O0 MODE=release
    fi
    OTHER=$PWD/$dir/build/release/cairn
fi
OTHER=$OTHER exec /usr/bin/python3 -m pytest -p no:cacheprovider -q --tb=short tests/integration/test_scram_fallback.py -k upgrade
