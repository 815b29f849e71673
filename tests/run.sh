#!/bin/bash
# Runs suites and adds up what they report: tests/run.sh MODE SUITE...
#   unit         tests of single modules (Criterion); with MODE=asan each test that leaks counts as a failure
#   fuzz         decoders and loaders with the inputs in tests/fuzz/corpus
#   sim          whole clusters from the seeds in tests/sim/seeds, or in the file SEEDS
#   faults       short scenarios in which a disk operation fails (tests/sim/scenario.h)
#   gates        what no test sees: layers, purity, headers, shape (tests/tidy)
#   integration  three real processes and stock clients (pytest, WORKERS=4 tests at a time: they mostly wait); FILES="..." picks some
#   interop      the same with official clients and Kafka's own tools, which are downloaded
# PART=quick runs the selection of `make test` (see tests/quick), PART=rest what that leaves out, PART=all both.
# UNIT_TEST=SUITE/NAME runs the unit tests that match; it may contain *.
# LOOPS=N is num.io.threads for the nodes of the pytest suites, unless a test sets it (default 4).
# SLOW_SYNCS=N delays one sync in N of those nodes, unless a test preloads a library of its own.
# GUARD_S=N lets a test of the pytest suites fail after waiting N seconds (default 180).
# SLICE=N runs every Nth test of sim, faults, the pytest suites and tests/unit/slow (see tests/slice.sh).
# DAMAGES=N mutates each fuzz input N times (default 200, or 10 with PART=quick).
# The output of each stands in build/MODE/tests/SUITE.log and is shown when something failed.
set -u
cd "$(dirname "$0")/.."
mode=$1
shift
logs=build/$mode/tests
mkdir -p "$logs"
passed=0 failed=0
part=${PART:-all}
case $part in
quick) export DAMAGES=${DAMAGES:-10} ;;
rest | all) ;;
*) echo "PART=$part is unknown; use quick, rest or all" >&2 && exit 2 ;;
esac

if [ -n "${SLOW_SYNCS:-}" ]; then
    [[ $mode = release && $SLOW_SYNCS =~ ^[1-9][0-9]*$ ]] ||
        { echo "SLOW_SYNCS needs a number from 1 on, and the release build" >&2 && exit 2; }
    gcc -O1 -Wall -Wextra -Werror -shared -fPIC -o "$logs/slow_syncs.so" tests/support/slow_syncs.c || exit
    export LD_PRELOAD=$PWD/$logs/slow_syncs.so
fi

# "N passed, N failed" in any of the words that the tools use.
count() {
    local log=$1 word=$2
    sed 's/\x1b\[[0-9;]*m//g' "$log" | tail -n 5 | grep -oiE "[0-9]+ $word|$word: [0-9]+" | tail -n 1 | grep -oE '[0-9]+' || echo 0
}

# For what can be replayed. To note who allocated each block is a tenth of ASan's time; a run by hand tells it.
terse() { ASAN_OPTIONS=malloc_context_size=2:${ASAN_OPTIONS:-} "$@"; }

slow_tests() { grep -v '^#' tests/unit/slow; }

# Criterion ignores how a test's process exits once the test has passed, and that is when LeakSanitizer reports.
# So each report goes to a file of its own, and the files are counted. Criterion's runner itself leaks when tests
# with different timeouts overlap, so with ASan they run one at a time.
unit() {
    local selection jobs=()
    [ "$mode" != asan ] || jobs=(--jobs 1)
    case $part in
    quick) selection="OMIT= $(slow_tests | grep -vxFf tests/quick | xargs) " ;;
    rest) selection="ONLY= $(slow_tests | grep -vxFf tests/quick | tests/slice.sh | xargs) " ;;
    all) selection="OMIT= $(slow_tests | grep -vxFf <(slow_tests | tests/slice.sh) | xargs) " ;;
    esac
    [ -z "${UNIT_TEST:-}" ] || selection="CRITERION_TEST_PATTERN=$UNIT_TEST"
    rm -rf "$logs/reports" && mkdir "$logs/reports" &&
        ASAN_OPTIONS=${ASAN_OPTIONS:-}:log_path=$PWD/$logs/reports/asan \
            env "$selection" "build/$mode/unit" --color=never "${jobs[@]}"
}

# The simulator supports up to four loops. A higher number is meant for the pytest suites alone.
simulate() {
    local loops=${LOOPS:-}
    [[ $loops =~ ^([5-9]|[1-9][0-9]+)$ ]] && loops=
    LOOPS=$loops "build/$mode/sim" "$@"
}

# The quick seeds are the first six of each kind. A seed's kind is the letters that it begins with.
seeds() {
    awk -v part="$part" '/^#/ { next }
        { kind = $1; sub(/[^a-z].*/, "", kind); quick = ++seen[kind] <= 6 }
        part == "all" || quick == (part == "quick")' "${SEEDS:-tests/sim/seeds}"
}

# The simulator picks the failing operations only when it runs all scenarios. A slice names its own.
faults() {
    [ "${SLICE:-1}" -gt 1 ] || { simulate --scenarios 1; return; }
    sed -nE '/ scenarios\[\] = /,/^};/ s/^ *\{"([a-z-]+)".*/\1/p' tests/sim/scenario.c |
        while read -r name; do printf '%s\n' "$name":{device,full,scarce}{,+}:30; done |
        tests/slice.sh | simulate --list /dev/stdin
}

# Compiling the integration tests takes each worker seven seconds, so the bytecode is kept.
pytest() {
    PYTHONDONTWRITEBYTECODE='' PYTHONPYCACHEPREFIX=$PWD/build/pycache /usr/bin/python3 -m pytest -p no:cacheprovider "$@"
}

for suite; do
    log=$logs/$suite.log
    start=$SECONDS
    case $suite in
    unit) unit >"$log" 2>&1 ;;
    fuzz) terse "build/$mode/fuzz" tests/fuzz/corpus >"$log" 2>&1 ;;
    sim) seeds | tests/slice.sh | terse simulate --list /dev/stdin >"$log" 2>&1 ;;
    faults) faults >"$log" 2>&1 ;;
    gates) pytest -q --tb=short tests/tidy >"$log" 2>&1 ;;
    integration | interop)
        # Those of one file of interop share a JVM and a cluster.
        [ "$suite" = interop ] && workers="3 --dist loadfile" || workers="${WORKERS:-4} --dist loadgroup"
        [ -d build/pycache ] || CAIRN=build/$mode/cairn pytest --collect-only ${FILES:-tests/$suite} >"$log" 2>&1
        CAIRN=build/$mode/cairn pytest -n $workers -q --tb=short --durations=5 \
            ${FILES:-tests/$suite} >"$log" 2>&1
        ;;
    *) echo "there is no suite $suite" >"$log" && false ;;
    esac
    status=$?
    case $suite in
    unit)
        leaks=$(grep -rl LeakSanitizer "$logs/reports" | wc -l)
        good=$(count "$log" Passing) bad=$(($(count "$log" Failing) + $(count "$log" Crashing) + leaks))
        find "$logs/reports" -type f -exec cat {} + >>"$log"
        ;;
    *) good=$(count "$log" passed) bad=$(($(count "$log" failed) + $(count "$log" errors*))) ;;
    esac
    # A suite that broke off, or ran nothing, has failed whatever it printed.
    { [ $status -ne 0 ] || [ "$good" -eq 0 ]; } && [ "$bad" -eq 0 ] && bad=1
    [ "$bad" -eq 0 ] || cat "$log"
    printf '%-12s %s passed, %s failed in %s s\n' "$suite" "$good" "$bad" $((SECONDS - start))
    passed=$((passed + good)) failed=$((failed + bad))
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
