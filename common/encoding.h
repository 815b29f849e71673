/*
 * encoding.h - UTF-16, UTF-32 and byte order marks, as editors, spreadsheets and PowerShell write them.
 *
 * Only a byte order mark selects UTF-16 or UTF-32. iconv(3) cannot do the conversion: glibc loads a module
 * from disk for each of them, which the core must not do and the container image does not have.
 *
 * PURE.
 */
#ifndef COMMON_ENCODING_H
#define COMMON_ENCODING_H

#include "common/buf.h"
#include "common/err.h"

struct encoding {
    int32_t unit_size; /* 2: UTF-16; 4: UTF-32; 1: UTF-8 or any other bytes. */
    bool big_endian;
};

enum { ENCODING_REPLACEMENT = 0xfffd, ENCODING_CHARACTER_SIZE_MAX = 4 };

struct encoding encoding_of_mark(struct str bytes);

/*
 * ERR_INVALID: `file` has a NUL character, as UTF-16 without a mark has, or it changes its encoding. `why`
 * gets the line, the cause and the remedy.
 */
NODISCARD enum err encoding_check(struct str file, struct buf *why);

/*
 * Appends a whole file as UTF-8, without its byte order mark. An invalid unit is replaced, and a part of a
 * unit at the end is dropped. Units of one byte are copied unchecked.
 */
void encoding_decode(struct str file, struct buf *out);

/*
 * Appends a part of a UTF-16 or UTF-32 text as UTF-8, up to the first character that is invalid or
 * incomplete. Returns how many bytes it has read. A byte order mark is a character like any other.
 */
int32_t encoding_decode_valid(struct str bytes, struct encoding encoding, struct buf *out);

struct str encoding_skip_mark(struct str utf8);
uint32_t encoding_unit(const char *at, struct encoding encoding);
bool encoding_is_ascii_text(uint32_t unit);                     /* Printable, a tab or a line end. */
uint32_t encoding_join_surrogates(uint32_t high, uint32_t low); /* 0: they are not a pair. */

#endif
