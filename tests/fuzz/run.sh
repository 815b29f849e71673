#!/bin/bash
# Looks for bytes that break a reader, one target after the other: tests/fuzz/run.sh BUILD_DIR TIME [TARGET...|all]
# TIME is in seconds for each. What it tries first stands in tests/fuzz/corpus and tests/fuzz/words; what it finds is
# in BUILD_DIR/found, and with KEEP=1 the inputs that reach new code join the corpus. An input that breaks a target
# stays in BUILD_DIR/broken: `FUZZ=TARGET BUILD_DIR/fuzz FILE` shows how.
#
# Each target is owed an hour of a processor, which may be paid in pieces: with KEEP=1 the next run goes on where this
# one has ended, so its time is added to tests/fuzz/spent. A failure puts that back to nothing.
set -u
cd "$(dirname "$0")/../.."
build=$1 time=$2
shift 2
if [ $# -eq 0 ]; then
    echo "Say which by T=NAME, or T=all:"
    "$build/fuzz" | column -c 100
    exit 1
fi
[ "$*" = all ] && mapfile -t targets < <("$build/fuzz") || targets=("$@")

# TARGET SECONDS FAILED; prints the new sum. Several may run side by side.
note_spent() (
    flock 9
    before=$(awk -v target="$1" '$1 == target { print $2 }' tests/fuzz/spent)
    sum=$(($3 ? 0 : ${before:-0} + $2))
    lines=$(grep -v "^$1 " tests/fuzz/spent; echo "$1 $sum")
    LC_ALL=C sort <<<"$lines" >tests/fuzz/spent
    echo $sum
) 9<tests/fuzz/spent

# To note who allocated each block is a tenth of the time. The input that breaks a target tells it later.
export ASAN_OPTIONS=malloc_context_size=2
TIMEFORMAT='%0U + %0S'
# A batch may unpack to the size of the largest request, 100 MiB: who unpacks anything has room and time for that.
unpacking='batch unpack telemetry log compaction follow coordinator metadata startup node answers dump import export'
failures=0
printf '%-14s %10s %8s %7s %9s %7s\n' target runs seconds inputs failures 'in all'
for target in "${targets[@]}"; do
    corpus=tests/fuzz/corpus/$target found=$build/found/$target broken=$build/broken/$target log=$build/$target.log
    mkdir -p "$corpus" "$found" "$broken"
    limits=(-timeout=5 -rss_limit_mb=768 -malloc_limit_mb=64) words=() # 512, and 256 that ASan keeps aside.
    [[ " $unpacking " == *" $target "* ]] && limits=(-timeout=10 -rss_limit_mb=1024 -malloc_limit_mb=200)
    [ -f "tests/fuzz/words/$target" ] && words=("-dict=tests/fuzz/words/$target")
    used=$({ time FUZZ=$target "$build/fuzz" "${limits[@]}" -max_total_time="$time" -print_final_stats=1 "${words[@]}" \
        -artifact_prefix="$broken/" "$found" "$corpus" >"$log" 2>&1; } 2>&1)
    failed=$(($? != 0)) seconds=$((${used##*$'\n'})) spent=-
    runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")
    if [ -n "${KEEP:-}" ]; then
        FUZZ=$target "$build/fuzz" "${limits[@]}" -merge=1 -use_counters=0 -artifact_prefix="$broken/" \
            "$corpus" "$found" >"$log.merge" 2>&1
        spent=$(note_spent "$target" $seconds $failed)
    fi
    printf '%-14s %10s %8s %7s %9s %7s\n' "$target" "${runs:-?}" $seconds \
        "$(find "$corpus" "$found" -type f -printf '%f\n' | sort -u | wc -l)" $failed "$spent"
    [ $failed -eq 0 ] || { tail -n 40 "$log" | cut -c 1-200 && failures=$((failures + 1)); }
done
[ $failures -eq 0 ]
