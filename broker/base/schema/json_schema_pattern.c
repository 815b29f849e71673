/* json_schema_pattern.c - see json_schema_pattern.h. */
#include "broker/base/schema/json_schema_pattern.h"

#include "common/minmax.h"

#include <ctype.h>
#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { HEAP_KIB_MAX = 32 * 1024, STEPS_PER_MATCH = 8, BYTES_PER_STEP = 16 };

/* Longer patterns, and those with more slow ranges, are not compiled. See count_slow_ranges(). */
enum { TEXT_MAX = 16384, SLOW_RANGES_MAX = 16, COST_OF_SLOW_RANGE = 131072 };

struct json_pattern {
    pcre2_code *code;     /* NULL: it is not supported. */
    uint32_t group_count; /* Each step copies all groups. */
    int64_t reach;        /* How far an item such as a{100} may read before it fails. */
    size_t cost;
};

struct translation {
    const char *at; /* The text ends with a NUL byte, and may hold more. */
    const char *end;
    bool is_in_class;
    int64_t reach;
    struct buf out;
};

/* The code of the \uXXXX at `at`, or -1. */
static long read_utf16(const char *at)
{
    if (at[0] != '\\' || at[1] != 'u')
        return -1;

    char digits[5] = {0};
    for (int i = 0; i < 4; i++) {
        if (!isxdigit((unsigned char)at[2 + i]))
            return -1;
        digits[i] = at[2 + i];
    }
    return strtol(digits, NULL, 16);
}

static void translate_utf16(struct translation *translation)
{
    long code = read_utf16(translation->at);
    translation->at += 6;

    long low = code >= 0xd800 && code < 0xdc00 ? read_utf16(translation->at) : -1;
    if (low >= 0xdc00 && low < 0xe000) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        translation->at += 6;
    }
    buf_printf(&translation->out, "\\x{%lx}", code);
}

/* false: PCRE2 has no other spelling for the name in this \p{...} or \P{...}. */
static bool translate_property(struct translation *translation)
{
    static const char *const POSIX[] = {"Alnum}", "Alpha}", "ASCII}", "Blank}", "Cntrl}", "Digit}", "Graph}",
                                        "Lower}", "Print}", "Punct}", "Space}", "Upper}", "XDigit}"};
    static const char *const RENAMED[][2] = {{"IsLetter}", "L}"}, {"Letter}", "L}"},   {"Number}", "N}"},
                                             {"digit}", "Nd}"},   {"IsDigit}", "Nd}"}, {"Is", ""}};
    const char *name = translation->at + 3;
    char letter = translation->at[1];

    for (size_t i = 0; i < countof(POSIX); i++) {
        if (strncmp(name, POSIX[i], strlen(POSIX[i])) != 0)
            continue;

        buf_printf(&translation->out, "%s[:%s", translation->is_in_class ? "" : "[",
                   letter == 'P' ? "^" : "");
        for (; *name != '}'; name++)
            buf_put_u8(&translation->out, (uint8_t)(*name | 0x20));
        buf_printf(&translation->out, ":]%s", translation->is_in_class ? "" : "]");
        translation->at = name + 1;
        return true;
    }

    for (size_t i = 0; i < countof(RENAMED); i++) {
        if (strncmp(name, RENAMED[i][0], strlen(RENAMED[i][0])) == 0) {
            buf_printf(&translation->out, "\\%c{%s", letter, RENAMED[i][1]);
            translation->at = name + strlen(RENAMED[i][0]);
            return true;
        }
    }
    return false;
}

static bool is_set_escape(const char *at)
{
    return at[0] == '\\' && at[1] && strchr("dDsSwWpP", at[1]);
}

static void copy(struct translation *translation, size_t size)
{
    size_t left = (size_t)(translation->end - translation->at);
    buf_put(&translation->out, translation->at, min_of(size, left));
    translation->at += min_of(size, left);
}

static void translate_escape(struct translation *translation)
{
    const char *at = translation->at;
    bool is_property = (at[1] == 'p' || at[1] == 'P') && at[2] == '{';
    if (read_utf16(at) >= 0) {
        translate_utf16(translation);
        return;
    }

    if (!is_property || !translate_property(translation))
        copy(translation, 2);
    while (is_property && translation->at < translation->end && translation->at[-1] != '}')
        copy(translation, 1);

    /* In [\w-.] the hyphen stands for itself. */
    if (translation->is_in_class && is_set_escape(at) && *translation->at == '-') {
        buf_put_u8(&translation->out, '\\');
        copy(translation, 1);
    }
}

static void translate(struct translation *translation)
{
    while (translation->at < translation->end) {
        const char *at = translation->at;
        if (*at == '\\') {
            translate_escape(translation);
            continue;
        }

        if (*at == '-' && translation->is_in_class && is_set_escape(at + 1))
            buf_put_u8(&translation->out, '\\');
        if (*at == '[' || *at == ']')
            translation->is_in_class = *at == '[';

        long repeats = *at == '{' && isdigit((unsigned char)at[1]) ? strtol(at + 1, NULL, 10) : 0;
        if (repeats > translation->reach)
            translation->reach = repeats;
        copy(translation, 1);
    }
}

/* Java allows a quantifier after an anchor or a word boundary, as in ^*. */
static bool may_repeat_anchor(struct str text)
{
    for (int32_t i = 0; i + 1 < text.size; i++) {
        bool is_boundary = i > 0 && text.data[i - 1] == '\\' && strchr("bBAzZ", text.data[i]);
        if ((is_boundary || strchr("^$", text.data[i])) && strchr("*+?{", text.data[i + 1]))
            return true;
    }
    return false;
}

/* Errors for which Java refuses a pattern too. */
static bool is_malformed(int error, struct str text)
{
    switch (error) {
    case PCRE2_ERROR_QUANTIFIER_INVALID: return !may_repeat_anchor(text);
    case PCRE2_ERROR_UNKNOWN_ESCAPE:
    case PCRE2_ERROR_END_BACKSLASH:
    case PCRE2_ERROR_QUANTIFIER_OUT_OF_ORDER:
    case PCRE2_ERROR_MISSING_SQUARE_BRACKET:
    case PCRE2_ERROR_CLASS_RANGE_ORDER:
    case PCRE2_ERROR_MISSING_CLOSING_PARENTHESIS:
    case PCRE2_ERROR_UNMATCHED_CLOSING_PARENTHESIS: return true;
    default: return false;
    }
}

static pcre2_code *compile(struct str text, int *error)
{
    const uint32_t options = PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT |
                             PCRE2_NO_AUTO_POSSESS | PCRE2_NO_START_OPTIMIZE;
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    mem_require(context != NULL);
    pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);

    PCRE2_SIZE position = 0;
    pcre2_code *code =
        pcre2_compile((PCRE2_SPTR)text.data, (size_t)text.size, options, error, &position, context);
    pcre2_compile_context_free(context);
    return code;
}

/* After (?i), compiling a range beyond ASCII looks at each of its characters. This count may be too high. */
static size_t count_slow_ranges(const char *text, const char *end)
{
    bool is_caseless = false;
    size_t count = 0;
    for (const char *at = text; at < end; at++) {
        if (at[0] == '(' && at[1] == '?')
            is_caseless |= memchr(at + 2, 'i', strspn(at + 2, "imnsxJU^-")) != NULL;
        count += is_caseless && at[0] == '-' && (!isgraph((unsigned char)at[1]) || at[1] == '\\');
    }
    return count;
}

struct json_pattern *json_pattern_new(struct str text, struct buf *why)
{
    char *terminated = mem_copy_str(text);
    struct translation translation = {.at = terminated, .end = terminated + text.size};
    size_t slow_ranges = count_slow_ranges(translation.at, translation.end);
    struct json_pattern pattern = {.cost = sizeof pattern};
    int error = 0;

    if (text.size <= TEXT_MAX && slow_ranges <= SLOW_RANGES_MAX) {
        translate(&translation);
        pattern.code = compile(buf_text(&translation.out), &error);
        pattern.cost += slow_ranges * COST_OF_SLOW_RANGE;
    }
    buf_free(&translation.out);
    mem_free(terminated);

    if (pattern.code) {
        uint32_t back_reference = 0;
        size_t size = 0;
        verify(pcre2_pattern_info(pattern.code, PCRE2_INFO_CAPTURECOUNT, &pattern.group_count) == 0);
        verify(pcre2_pattern_info(pattern.code, PCRE2_INFO_BACKREFMAX, &back_reference) == 0);
        verify(pcre2_pattern_info(pattern.code, PCRE2_INFO_SIZE, &size) == 0);
        pattern.reach = back_reference ? INT32_MAX : translation.reach;
        pattern.cost += size;
    } else if (is_malformed(error, text)) {
        PCRE2_UCHAR message[160];
        pcre2_get_error_message(error, message, sizeof message);
        buf_printf(why, "%s", (const char *)message);
        return NULL;
    }
    return mem_copy(&pattern, sizeof pattern);
}

void json_pattern_free(struct json_pattern *pattern)
{
    pcre2_code_free(pattern->code);
    mem_free(pattern);
}

size_t json_pattern_cost(const struct json_pattern *pattern)
{
    return pattern->cost;
}

struct meter {
    const struct json_pattern *pattern;
    struct json_budget *budget;
    int64_t position;
    int64_t weight; /* Of the item that was tried last. A long class is slow for each character. */
};

/* PCRE2's own limit counts only backtracking, and one item can scan the whole text. */
static int on_step(pcre2_callout_block *block, void *context)
{
    struct meter *meter = context;
    int64_t position = (int64_t)block->current_position, left = (int64_t)block->subject_length - position;
    int64_t scanned = position > meter->position ? position - meter->position : meter->position - position;
    int64_t work = scanned * meter->weight;

    meter->position = position;
    meter->weight = 1 + (int64_t)block->next_item_length / 32;
    work += min_of(left, meter->pattern->reach) * meter->weight;

    int64_t steps = meter->weight + work / BYTES_PER_STEP + meter->pattern->group_count / 32;
    return json_spend(meter->budget, steps) ? 0 : PCRE2_ERROR_CALLOUT;
}

enum json_match json_pattern_find(const struct json_pattern *pattern, struct str text,
                                  struct json_budget *budget)
{
    if (!pattern->code || !json_spend(budget, STEPS_PER_MATCH))
        return JSON_MATCH_UNKNOWN;

    struct meter meter = {.pattern = pattern, .budget = budget};
    pcre2_match_data *match = pcre2_match_data_create(1, NULL);
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    mem_require(match && limits);
    pcre2_set_heap_limit(limits, HEAP_KIB_MAX);
    pcre2_set_callout(limits, on_step, &meter);

    int result = pcre2_match(pattern->code, (PCRE2_SPTR)text.data, (size_t)text.size, 0, PCRE2_NO_UTF_CHECK,
                             match, limits);
    pcre2_match_context_free(limits);
    pcre2_match_data_free(match);

    if (result >= 0)
        return JSON_MATCH_FOUND;
    return result == PCRE2_ERROR_NOMATCH ? JSON_MATCH_NONE : JSON_MATCH_UNKNOWN;
}
