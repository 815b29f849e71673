#!/bin/bash
# Proves that no checker of the simulator is blind: tests/sim/bugs.sh BUILD [BUG...]
# Builds the core with each mistake of common/bugs.h and runs seeds until one breaks the invariant that stands
# beside it. Only the files that know the mistake are compiled anew. CC, LINK and LIBS come from the Makefile.
# A seed that fails without the mistake as well proves nothing: it is a bug of its own, and counts as a failure.
# "T1 with retention,transactions:" beside a mistake looks for it in seeds that have those features.
# A hunt runs up to SEEDS seeds. It begins at the number in tests/sim/bug_seeds, which KEEP=1 updates.
# SLICE=N plants every Nth mistake (tests/slice.sh).
set -u
build=$1
shift
most=${SEEDS:-2000} starts=tests/sim/bug_seeds passed=0 failed=0
[ $# -gt 0 ] || set -- $(grep -oE '^    BUG_[A-Z_]+' common/bugs.h | grep -v BUG_NONE | tests/slice.sh)
for bug; do
    grep -q "^    $bug," common/bugs.h || { echo "common/bugs.h has no $bug" >&2; exit 2; }
done

# BUG DIRECTORY
plant() {
    local objects=() link=$LINK file
    for file in $(grep -rl --include='*.c' "has_bug($1)" broker common protocol raft storage tests/sim); do
        link=${link/ $build\/${file%.c}.o/}
        objects+=("$2/${file//\//_}.o")
        $CC -g0 -DBUG="$1" -c -o "${objects[-1]}" "$file" || return 1
    done
    # What is named here comes before what the library has of the same name.
    $link -s -o "$2/sim" "${objects[@]}" "$build/libcairn.a" $LIBS
}

# BUG SEED
keep() {
    { grep -v "^$1 " $starts; echo "$1 ${2//[a-z]/}"; } | LC_ALL=C sort -o $starts
}

for bug; do
    dir=$build/bugs/$bug
    invariant=$(sed -nE "s|^    $bug, +/\* ([A-Z][0-9]+)[: ].*|\1|p" common/bugs.h)
    FEATURES=$(sed -nE "s|^    $bug, +/\* [A-Z][0-9]+ with ([a-z0-9,-]+): .*|\1|p" common/bugs.h)
    # An ordinary seed has none of the mistakes that most bugs need, and a durable one has no write caching.
    [[ -z $FEATURES || $FEATURES = *ordinary* ]] || FEATURES+=,-ordinary
    [[ -z $FEATURES || $FEATURES = *durable* ]] || FEATURES+=,-durable
    if [ -n "$FEATURES" ]; then export FEATURES; else unset FEATURES; fi
    mkdir -p "$dir" && plant "$bug" "$dir" || exit 2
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
