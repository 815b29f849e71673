/* size_text.h - a number of bytes as people read it, such as "1.5 GiB". PURE. */
#ifndef COMMON_SIZE_TEXT_H
#define COMMON_SIZE_TEXT_H

#include <stdint.h>

enum { SIZE_TEXT = 16 };

const char *size_print(int64_t bytes, char text[SIZE_TEXT]); /* Returns `text`. */

#endif
