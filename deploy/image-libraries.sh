#!/bin/bash
# Copies what the binary loads at run time into the image's root: image-libraries.sh BINARY ROOT
set -euo pipefail
binary=$1 root=$2
directory=/usr/lib/$(gcc -print-multiarch)
# With dlopen: libcurl for OAUTHBEARER and, with expat, for S3 and Azure; MIT Kerberos for GSSAPI; and legacy.so
# for PKCS#12 stores that Java 8 wrote.
loaded=("$directory/libcurl.so.4" "$directory/libexpat.so.1" "$directory/libgssapi_krb5.so.2"
    "$directory/ossl-modules/legacy.so")

mkdir -p "$root"
{
    printf '%s\n' "${loaded[@]}"
    for file in "$binary" "${loaded[@]}"; do ldd "$file" | grep -o '/[^ ]*'; done
} | sort -u | xargs cp --parents --dereference --target-directory="$root"

# The public CAs, where libcurl looks for them. OpenSSL's own default, /usr/lib/ssl, stays empty, so a listener
# without a trust store trusts no more than it does without these.
mkdir -p "$root/etc/ssl/certs"
cp --dereference /etc/ssl/certs/????????.[0-9] /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs"
