/* java_regex_parser.h - what java_regex_syntax.c and java_regex_class.c share. */
#ifndef COMMON_JAVA_REGEX_PARSER_H
#define COMMON_JAVA_REGEX_PARSER_H

#include "common/java_regex.h"

enum { REGEX_END = -1, REGEX_NESTING_MAX = 32 };

struct regex_flags {
    bool ignore_case, dot_all, multiline;
};

struct regex_parser {
    struct str rest;   /* Empty after an error. */
    const char *error; /* The first one; NULL: none. */
    struct str error_rest;
    struct regex_flags flags;
    int depth;
    int group_count;
    bool closed[JAVA_REGEX_GROUPS_MAX + 1];
    struct str names[JAVA_REGEX_GROUPS_MAX + 1];
    struct java_translation *out;
};

void regex_fail(struct regex_parser *parser, const char *error);
int32_t regex_peek(const struct regex_parser *parser); /* A code point, or REGEX_END. */
int32_t regex_next(struct regex_parser *parser);
bool regex_skip(struct regex_parser *parser, const char *prefix); /* false: something else follows. */

/* java_regex_class.c. Each appends one item of PCRE2 that matches one character. */
void regex_put_literal(struct regex_parser *parser, int32_t code);
void regex_read_class(struct regex_parser *parser, struct buf *out); /* After its '['. */
void regex_read_character_escape(struct regex_parser *parser);       /* After its backslash. */

#endif
