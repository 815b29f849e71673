/*
 * java_replacement.h - Matcher.replaceFirst() and replaceAll() of java.util.regex.
 *
 * PURE. All texts are valid UTF-8.
 */
#ifndef COMMON_JAVA_REPLACEMENT_H
#define COMMON_JAVA_REPLACEMENT_H

#include "common/java_regex.h"
#include "common/vec.h"

enum { JAVA_REPLACED_SIZE_MAX = 64 * 1024 }; /* Bytes that a replacement may yield. */

struct java_replacement_part {
    int group; /* -1: it is `byte`. */
    char byte;
};

struct java_replacement {
    VEC(struct java_replacement_part) parts;
    bool broken; /* Java throws an exception when it replaces a match. */
};

/* `text` may refer to groups of `pattern` as $1 or ${name}. A backslash quotes the next character. */
void java_replacement_init(struct java_replacement *replacement, const char *text,
                           const struct java_regex *pattern);
void java_replacement_free(struct java_replacement *replacement);

/*
 * Writes the matcher's text to the empty `out`, with the first match or all of them replaced. false: Java
 * would throw, the matcher failed, or the result is too long.
 */
bool java_replace(const struct java_replacement *replacement, struct java_matcher *matcher, bool all,
                  struct buf *out);

#endif
