#!/bin/sh
# Prints the C table of broker/front/http/console_files.h: broker/front/console/embed.sh broker/front/console/FILE...
set -eu

type_of() {
    case $1 in
    *.html) echo 'text/html; charset=utf-8' ;;
    *.css) echo 'text/css; charset=utf-8' ;;
    *.js) echo 'text/javascript; charset=utf-8' ;;
    *.svg) echo 'image/svg+xml' ;;
    *) echo "embed.sh: no content type is known for $1" >&2 && exit 1 ;;
    esac
}

compressed=$(mktemp)
trap 'rm -f "$compressed"' EXIT

echo '#include "broker/front/http/console_files.h"'
echo 'const struct console_file console_files[] = {'
for file; do
    type=$(type_of "$file")
    gzip -9 -n <"$file" >"$compressed"
    etag=$(sha256sum <"$file" | cut -c 1-20)
    printf '{"%s", "%s", "\\"%s\\"", (const uint8_t[]){\n' "${file#broker/front/console}" "$type" "$etag"
    od -A n -v -t u1 "$compressed" | sed 's/[0-9][0-9]*/&,/g'
    echo "}, $(wc -c <"$compressed")},"
done
echo '{0}};'
