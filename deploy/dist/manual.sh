#!/bin/bash
# Copies the manual to a directory, at the paths that it has in the repository: manual.sh DIRECTORY. Run by pack.sh.
#
# The manual is README.md, docs/ and every file that a copied page links to, so no link in a package is dead.
set -euo pipefail
target=$(realpath -m "$1")
cd "$(dirname "$0")/../.."

# PAGE: the paths of what it links to in the repository. Code is left out, where `](` starts no link.
linked_from() {
    # shellcheck disable=SC2016
    sed '/^ *```/,/^ *```/d; s/`[^`]*`//g' "$1" | { grep -oP '\]\(\K(?![a-z]+:)[^)#\s]+' || true; } |
        (cd "$(dirname "$1")" && xargs -r realpath -e --relative-to="$OLDPWD")
}

# A build of the examples leaves folders below theirs, which stay out.
queue=(README.md docs/*.md docs/*/*.* docs/applications/examples/*.*)
declare -A seen
for ((i = 0; i < ${#queue[@]}; i++)); do
    path=${queue[i]}
    [ -z "${seen[$path]:-}" ] || continue
    seen[$path]=1

    if [ -d "$path" ]; then
        mkdir -p "$target/$path"
        continue
    fi

    install -D -m 644 "$path" "$target/$path"
    if [[ $path = *.md ]]; then
        links=$(linked_from "$path")
        [ -z "$links" ] || mapfile -t -O ${#queue[@]} queue <<<"$links"
    fi
done
