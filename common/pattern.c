/* pattern.c - see pattern.h. */
#include "common/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { MATCH_MAX = 10000, DEPTH_MAX = 1000, HEAP_KIB_MAX = 256, PATTERN_MAX = 4096 };

struct pattern {
    pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *limits;
};

/* The library's own limits count how often it turns back, and between two of those it can do very much. */
static int on_step(pcre2_callout_block *at, void *steps)
{
    (void)at;
    return --*(int *)steps < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

struct pattern *pattern_new(struct str text, struct buf *why)
{
    int error = 0;
    PCRE2_SIZE at = 0;
    if (text.size > PATTERN_MAX) {
        buf_printf(why, "a regular expression can have at most %d characters", PATTERN_MAX);
        return NULL;
    }
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)(text.data ? text.data : ""), (size_t)text.size,
                                     PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NEVER_BACKSLASH_C |
                                         PCRE2_NEVER_UTF | PCRE2_NEVER_UCP | PCRE2_AUTO_CALLOUT,
                                     &error, &at, NULL);
    if (!code) {
        PCRE2_UCHAR message[160];
        pcre2_get_error_message(error, message, sizeof message);
        buf_printf(why, "%s at position %zu", (const char *)message, (size_t)at);
        return NULL;
    }
    struct pattern *pattern = mem_alloc(sizeof *pattern);
    *pattern = (struct pattern){code, pcre2_match_data_create_from_pattern(code, NULL),
                                pcre2_match_context_create(NULL)};
    verify(pattern->match && pattern->limits);
    pcre2_set_match_limit(pattern->limits, MATCH_MAX);
    pcre2_set_depth_limit(pattern->limits, DEPTH_MAX);
    pcre2_set_heap_limit(pattern->limits, HEAP_KIB_MAX);
    return pattern;
}

bool pattern_matches(const struct pattern *pattern, struct str name)
{
    int steps = PATTERN_STEPS;
    return pattern_matches_in(pattern, name, &steps);
}

bool pattern_matches_in(const struct pattern *pattern, struct str name, int *steps)
{
    pcre2_set_callout(pattern->limits, on_step, steps);
    return pcre2_match(pattern->code, (PCRE2_SPTR)name.data, (size_t)name.size, 0, 0, pattern->match,
                       pattern->limits) >= 0;
}

size_t pattern_room(const struct pattern *pattern)
{
    size_t size = 0;
    verify(pcre2_pattern_info(pattern->code, PCRE2_INFO_SIZE, &size) == 0);
    return sizeof *pattern + size;
}

void pattern_free(struct pattern *pattern)
{
    if (!pattern)
        return;
    pcre2_match_context_free(pattern->limits);
    pcre2_match_data_free(pattern->match);
    pcre2_code_free(pattern->code);
    mem_free(pattern);
}
