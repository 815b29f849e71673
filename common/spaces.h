/* spaces.h - the spaces of text from a web page or a word processor, some of which have no width. PURE. */
#ifndef COMMON_SPACES_H
#define COMMON_SPACES_H

#include "common/str.h"

/* Bytes of the space outside ASCII that the UTF-8 text at `at` begins with. 0: it begins with none. */
size_t unicode_space_size(const char *at);
bool is_typographic_quote(const char *at); /* U+2018 to U+201F, of three bytes. */
/* The size of `text` without the spaces of any kind at its end. A NUL has to follow it somewhere. */
int32_t size_without_spaces(struct str text);

#endif
