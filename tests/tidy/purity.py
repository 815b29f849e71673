#!/usr/bin/python3
"""Holds the core against its first rule: no state of its own, and no way to the world but common/env.h.

    tests/tidy/purity.py LIBRARY.a

Two nodes must fit into one process, and a run of the simulator must repeat itself. So nothing in the core
may have a writable global, and it imports only what is a function of its arguments. The list says what that
is: whatever asks for the time, a file, a socket, a thread or a random number is not on it.
"""

import re
import subprocess
import sys

PURE = re.compile(
    r"""(
    mem(chr|cmp|cpy|mem|move|set) | str(n?cmp|n?casecmp|r?chr|len|n?len|c?spn|pbrk|str|to[df]|toll?|toull?) | qsort | bsearch |
    __ctype_(b|tolower|toupper)_loc | (__isoc99_)?sscanf | v?snprintf | gmtime_r | ldexp | log | pow |
    malloc | calloc | realloc | free |                         # common/mem.c
    abort | _Exit | fprintf | stderr | __assert_fail |         # common/err.c, mem.c: the end after a bug, or without memory
    __(\w+)_chk | __stack_chk_fail | _GLOBAL_OFFSET_TABLE_ |   # the compiler's own
    LZ4F_\w+ | ZSTD_\w+ | snappy_\w+ | EVP_(Digest|sha\d+) | HMAC | PKCS5_PBKDF2_HMAC | CRYPTO_memcmp |
     (de|in)flate\w* | crc32_iscsi | crc32_gzip_refl | protobuf_c_\w+ | pcre2_\w+ |
    json_(loadb|delete|object\w*|array\w*|string\w*|number_value) |   # broker/base/sasl/jwt*.c: tokens and their signatures
    json_(loads|pack|dump_callback|integer_value|deep_copy|equal) |   # broker/front/http: bodies, claims and the OpenAPI file
    EVP_DigestSign(Init)? |                           # common/crypto.c: Ed25519, whose signatures use no randomness
    EVP_(CIPHER_CTX_\w+|Cipher\w+|aes_256_gcm) |      # common/crypto.c: with a key and a nonce that the caller gives
    MD5_(Init|Update|Final) |                         # common/md5.c
    BN_\w+ | OSSL_PARAM_\w+ | EVP_(PKEY_|MD_CTX_|DigestVerify)\w* | (i2d_)?ECDSA_SIG\w* | ERR_clear_error | CRYPTO_free
    )""", re.VERBOSE)
WRITABLE = re.compile(r"\.(data(?!\.rel\.ro)|bss|tdata|tbss)|\*COM\*")


def main():
    defined, wanted, breaches = set(), {}, 0
    where = ""
    listing = subprocess.run(["nm", "--format=sysv", sys.argv[1]], check=True, capture_output=True, text=True).stdout
    for line in listing.splitlines():
        begin = re.match(r"(?:Symbols|Undefined symbols) from .*\[(.*)\]:", line)
        if begin:
            where = begin.group(1)
        cells = [cell.strip() for cell in line.split("|")]
        if len(cells) != 7 or cells[0] == "Name":
            continue
        name, kind, section = cells[0], cells[2], cells[6]
        if kind == "U":
            wanted.setdefault(name, where)
            continue
        defined.add(name)
        if WRITABLE.match(section):
            print(f"{where}: {name} is a writable global")
            breaches += 1
    if not defined:
        print(f"{sys.argv[1]}: nothing in it")
        breaches += 1
    for name, user in sorted(wanted.items()):
        if name not in defined and not PURE.fullmatch(name):
            print(f"{user}: {name}() is not a function of its arguments; go through common/env.h")
            breaches += 1
    print(f"purity: {breaches} breach{'es' if breaches != 1 else ''}")
    return 1 if breaches else 0


if __name__ == "__main__":
    sys.exit(main())
