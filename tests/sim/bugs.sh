#!/bin/bash
# Proves that no checker of the simulator is blind: tests/sim/bugs.sh BUILD [BUG...]
# Builds the core with each mistake of common/bugs.h and runs seeds until one breaks the invariant that stands
# beside it. Only the files that know the mistake are compiled anew. CC, LINK and LIBS come from the Makefile.
# A seed that fails without the mistake as well proves nothing: it is a bug of its own, and counts as a failure.
# "T1 with retention,transactions:" beside a mistake looks for it in seeds that have those features.
# A hunt runs up to SEEDS seeds. It begins at the number in tests/sim/bug_seeds, which KEEP=1 updates.
# A mistake with the name of an integration test beside it is built into the binary instead, by LINK_CAIRN.
# SLICE=N plants every Nth mistake (tests/slice.sh). KIND=simulated or KIND=integration plants only those.
set -u
build=$1
shift
most=${SEEDS:-2000} starts=tests/sim/bug_seeds passed=0 failed=0
case ${KIND:-} in
'') comment= ;;
simulated) comment='[A-Z]' ;;
integration) comment=test_ ;;
*) echo "KIND=$KIND is unknown; use simulated or integration" >&2 && exit 2 ;;
esac
[ $# -gt 0 ] || set -- $(sed -nE "s|^    (BUG_[A-Z_]+), +/\* $comment.*|\1|p" common/bugs.h | tests/slice.sh)
for bug; do
    grep -q "^    $bug," common/bugs.h || { echo "common/bugs.h has no $bug" >&2; exit 2; }
done

# BUG DIRECTORY LINK PROGRAM
plant() {
    local objects=() link=$3 file
    for file in $(grep -rl --include='*.c' "has_bug($1)" broker common protocol raft storage tests/sim); do
        link=${link/ $build\/${file%.c}.o/}
        objects+=("$2/${file//\//_}.o")
        $CC -g0 -DBUG="$1" -c -o "${objects[-1]}" "$file" || return 1
    done
    # What is named here comes before what the library has of the same name.
    $link -s -o "$2/$4" "${objects[@]}" "$build/libcairn.a" $LIBS
}

# BUG SEED
keep() {
    { grep -v "^$1 " $starts; echo "$1 ${2//[a-z]/}"; } | LC_ALL=C sort -o $starts
}

# BINARY TEST: has pytest's status, which is 1 if the test fails.
try() {
    CAIRN=$1 GUARD_S=60 SLICE=1 PART=all /usr/bin/python3 -B -m pytest -p no:cacheprovider -q -x --tb=short \
        "$(grep -rl --include='*.py' "^def $2(" tests/integration)::$2"
}

# BUG DIRECTORY TEST
find_by_test() {
    local verdict="$3 fails"
    mkdir -p "$2" && plant "$1" "$2" "$LINK_CAIRN" cairn || exit 2
    try "$2/cairn" "$3" >"$2/log" 2>&1
    if [ $? -ne 1 ]; then
        failed=$((failed + 1)) verdict="$3 does not notice it"
    elif ! try "$build/cairn" "$3" >>"$2/log" 2>&1; then
        failed=$((failed + 1)) verdict="$verdict, and does so without it as well"
    else
        passed=$((passed + 1))
    fi
    printf '%-26s %s\n' "$1" "$verdict"
}

for bug; do
    dir=$build/bugs/$bug
    test=$(sed -nE "s|^    $bug, +/\* (test_\w+):.*|\1|p" common/bugs.h)
    [ -z "$test" ] || { find_by_test "$bug" "$dir" "$test"; continue; }
    invariant=$(sed -nE "s|^    $bug, +/\* ([A-Z][0-9]+)[: ].*|\1|p" common/bugs.h)
    FEATURES=$(sed -nE "s|^    $bug, +/\* [A-Z][0-9]+ with ([a-z0-9,-]+): .*|\1|p" common/bugs.h)
    # An ordinary seed has none of the mistakes that most bugs need, and a durable one has no write caching.
    [[ -z $FEATURES || $FEATURES = *ordinary* ]] || FEATURES+=,-ordinary
    [[ -z $FEATURES || $FEATURES = *durable* ]] || FEATURES+=,-durable
    # The others would change the schedules of the seeds in tests/sim/bug_seeds.
    for feature in busy-topics group-admin interrupted-commits rare-paths broken-logs lost-tails rewritten-batches guards upserts table-schemas closed-connections; do
        [[ -z $FEATURES || $FEATURES = *$feature* ]] || FEATURES+=,-$feature
    done
    if [ -n "$FEATURES" ]; then export FEATURES; else unset FEATURES; fi
    mkdir -p "$dir" && plant "$bug" "$dir" "$LINK" sim || exit 2
    if ! verdict=$(FROM=$(sed -n "s/^$bug //p" $starts) "$dir/sim" --hunt "$most" "$invariant" 2>"$dir/log"); then
        failed=$((failed + 1)) verdict=${verdict:-$(tail -n 1 "$dir/log")}
    elif ! "$build/sim" "${verdict##* }" >>"$dir/log" 2>&1; then
        failed=$((failed + 1)) verdict="$verdict, which fails without it as well"
    else
        passed=$((passed + 1))
        [ -z "${KEEP:-}" ] || [ "$invariant" = S5 ] || keep "$bug" "${verdict##* }"
    fi
    printf '%-26s %s\n' "$bug" "$verdict"
done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
