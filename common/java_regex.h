/*
 * java_regex.h - regular expressions with the meaning that java.util.regex gives them.
 *
 * WHY. PCRE2 and Java accept the same text and differ in what it means: `.` and `$` next to line terminators,
 * nested classes, `&&`, (?i) outside ASCII. A principal that differs makes a DENY miss. So a pattern is
 * parsed by Java's syntax and written out in a form that leaves PCRE2 no choice. What cannot be written so is
 * an error.
 *
 * PURE. All texts are valid UTF-8.
 */
#ifndef COMMON_JAVA_REGEX_H
#define COMMON_JAVA_REGEX_H

#include "common/buf.h"

enum {
    JAVA_REGEX_SIZE_MAX = 4096, /* Bytes of a pattern. */
    JAVA_REGEX_GROUPS_MAX = 99,
};

struct java_regex;

/* NULL: it is invalid or unsupported; `why` says what and where. */
struct java_regex *java_regex_new(struct str pattern, struct buf *why);
void java_regex_free(struct java_regex *regex); /* NULL is fine. */
int java_regex_group_count(const struct java_regex *regex);
int java_regex_group_named(const struct java_regex *regex, struct str name); /* -1: there is none. */

/* Like Java's Matcher. Set `regex`, `text` and `steps`, and leave the rest zero. */
struct java_matcher {
    const struct java_regex *regex;
    struct str text;
    int64_t steps; /* The work that all calls together may still do. */
    bool failed;   /* It ran out of steps, or Java's result is not certain: no result counts. */
    int32_t next;  /* Where java_matcher_find() goes on. */
    struct str groups[JAVA_REGEX_GROUPS_MAX + 1]; /* Of the last match. Empty: it took no part. */
};

bool java_matcher_matches(struct java_matcher *matcher); /* The whole text. */
bool java_matcher_find(struct java_matcher *matcher);    /* The next match. */

/* ---- java_regex_syntax.c ---- */

struct java_translation {
    struct buf pcre;
    bool has_lookaround, has_word_boundary;
};

/* false: `why` says what is wrong. Free `out->pcre` either way. */
bool java_regex_translate(struct str pattern, struct java_translation *out, struct buf *why);

#endif
