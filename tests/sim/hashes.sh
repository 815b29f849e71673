#!/bin/bash
# A seed is the same history whoever has compiled it: tests/sim/hashes.sh COUNT SIM OTHER_SIM...
# Otherwise a failure seen on one machine could not be looked at on another, nor under a debugger.
# With FEATURES=backup or the like it takes seeds that combine features, each with those.
set -u
count=$1 first=$2
shift 2
passed=0 failed=0

hashes() {
    seq -f "${FEATURES:+a}%g" "$count" | xargs -P "$(nproc)" -n 1 "$1" 2>&1 | sed 's/ after .*//' | sort -k2V
}

wanted=$(hashes "$first")
for other; do
    differ=$(diff <(echo "$wanted") <(hashes "$other") | grep '^>')
    if [ -z "$differ" ] && [ "$(grep -c ': hash ' <<<"$wanted")" -eq "$count" ]; then
        passed=$((passed + 1))
        echo "$other: $count seeds have the hashes of $first"
    else
        failed=$((failed + 1))
        printf '%s differs from %s:\n%s\n' "$other" "$first" "${differ:-$wanted}"
    fi
done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
