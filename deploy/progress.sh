#!/bin/sh
# Builds on all cores, and shows a count of the compiled files in place of the commands: progress.sh MAKE ARGUMENT...
# The count goes to stderr. A terminal gets one line that changes, and a log gets a line for every 50 files.
set -u
mark=one-file-is-compiled
make=$1
shift
set -- "$make" --no-print-directory -s PROGRESS_LINE=$mark "$@"

total=$("$@" --dry-run 2>/dev/null | grep -cx "echo $mark")
in_place=
[ ! -t 2 ] || [ "${TERM:-dumb}" = dumb ] || in_place=yes

# COUNT. On a terminal the cursor returns to the start of the line, so that a compiler's message replaces the count.
show() {
    if [ -n "$in_place" ] && [ "$1" -lt "$total" ]; then
        printf 'Compiled %d of %d files\r' "$1" "$total" >&2
    elif [ $(($1 % 50)) -eq 0 ] || [ "$1" -eq "$total" ]; then
        echo "Compiled $1 of $total files" >&2
    fi
}

# Passes make's own output on, and returns the status that follows it.
follow() {
    count=0
    [ "$total" -eq 0 ] || show 0

    while IFS= read -r line; do
        case $line in
        "$mark") count=$((count + 1)) && show $count ;;
        *"$mark status "*) return "${line##* }" ;;
        *) printf '%s\n' "$line" ;;
        esac
    done
    return 1
}

{
    "$@" -j"$(nproc)"
    echo "$mark status $?"
} | follow
