/*
 * utf8.h - characters as bytes (RFC 3629), for those who write text that others parse.
 */
#ifndef COMMON_UTF8_H
#define COMMON_UTF8_H

#include "common/buf.h"

/* Bytes of the character that `text`, which is not empty, begins with; 0: it is none. */
int32_t utf8_size(struct str text);
/* Half of a pair of UTF-16 is no character, and becomes a question mark. */
void utf8_put(struct buf *out, uint32_t code);

#endif
