/*
 * utf8.h - characters as bytes (RFC 3629), for those who write text that others parse.
 */
#ifndef COMMON_UTF8_H
#define COMMON_UTF8_H

#include "common/buf.h"

/* Bytes of the character that `text`, which is not empty, begins with; 0: it is none. */
int32_t utf8_size(struct str text);
/* The code point of that character. If it is none: the first byte, as in ISO 8859-1. */
uint32_t utf8_code(struct str text);
/* How many bytes at the start of `text` are UTF-8. */
int32_t utf8_valid_size(struct str text);
/* As many whole characters as fit into `most` bytes. */
struct str utf8_front(struct str text, int32_t most);
/* Half of a pair of UTF-16 is no character, and becomes a question mark. */
void utf8_put(struct buf *out, uint32_t code);

static inline bool utf8_is_valid(struct str text)
{
    return utf8_valid_size(text) >= text.size;
}

#endif
