/*
 * letter_case.h - lower and upper case of UTF-8 text, as Java's String has them for Locale.ENGLISH.
 *
 * PURE. The result does not depend on a locale that is installed on the machine.
 */
#ifndef COMMON_LETTER_CASE_H
#define COMMON_LETTER_CASE_H

#include "common/buf.h"

/* `text` is valid UTF-8. */
void letter_case_put_upper(struct buf *out, struct str text);
/* false: it has a capital sigma next to characters for which it is unknown whether Java sees the word end. */
bool letter_case_put_lower(struct buf *out, struct str text);

#endif
