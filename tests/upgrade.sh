#!/bin/sh
# Builds the releases and tests a rolling upgrade from each: tests/upgrade.sh [COMMIT...]
# OTHER=BINARY tests that binary instead. SLICE=N takes every Nth commit (tests/slice.sh). BUILD_ONLY=1 runs no test.
set -eu
cd "$(dirname "$0")/.."

# A controller of 1.2.0 keeps a file there, by default in the home directory.
export XDG_STATE_HOME="$PWD/build/released/state"

upgrade_from() {
    SLICE=1 OTHER=$1 /usr/bin/python3 -m pytest -p no:cacheprovider -q --tb=short -k "upgrade or an_older_controller" \
        tests/integration/security/test_group_acls.py \
        tests/integration/security/test_identity.py tests/integration/security/test_scram_fallback.py tests/integration/deploy/test_upgrade.py \
        tests/integration/deploy/test_upgrade_under_load.py
}

if [ -n "${OTHER:-}" ]; then
    upgrade_from "$OTHER"
    exit
fi

# The releases of docs/CHANGELOG.md, oldest first: the one without a version, 1.0.0, 1.1.0 and 1.2.0.
[ $# -gt 0 ] || set -- 3484347 95c57730 c1f2a86b 0798acd5
for commit in $(printf '%s\n' "$@" | tests/slice.sh); do
    dir=build/released/$commit
    if [ ! -x "$dir/build/release/cairn" ]; then
        git archive --prefix="$dir/" "$commit" | tar -x
        # A release cannot answer the warnings of a later compiler.
        make -s -j"$(nproc)" -C "$dir" CFLAGS_release=-O0 WARNINGS=-w MODE=release
    fi
    [ -n "${BUILD_ONLY:-}" ] || upgrade_from "$PWD/$dir/build/release/cairn"
done
