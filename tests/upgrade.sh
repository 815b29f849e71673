#!/bin/sh
# Builds released commits and tests a rolling upgrade from each: tests/upgrade.sh [COMMIT...]
# OTHER=BINARY tests that binary instead.
set -eu
cd "$(dirname "$0")/.."

upgrade_from() {
    OTHER=$1 /usr/bin/python3 -m pytest -p no:cacheprovider -q --tb=short -k upgrade \
        tests/integration/test_identity.py tests/integration/test_scram_fallback.py tests/integration/test_upgrade.py
}

if [ -n "${OTHER:-}" ]; then
    upgrade_from "$OTHER"
    exit
fi

[ $# -gt 0 ] || set -- 3484347 95c57730 bdada5b3
for commit; do
    dir=build/released/$commit
    if [ ! -x "$dir/build/release/cairn" ]; then
        git archive --prefix="$dir/" "$commit" | tar -x
        make -s -j"$(nproc)" -C "$dir" CFLAGS_release=-O0 MODE=release
    fi
    upgrade_from "$PWD/$dir/build/release/cairn"
done
