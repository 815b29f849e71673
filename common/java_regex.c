/* java_regex.c - runs a translated pattern in PCRE2; see java_regex.h. */
#include "common/java_regex.h"

#include "common/utf8.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { HEAP_KIB_MAX = 4096, BYTES_PER_STEP = 8 };

struct java_regex {
    pcre2_code *code;
    int group_count;
    bool has_lookaround, has_word_boundary;
};

struct java_regex *java_regex_new(struct str pattern, struct buf *why)
{
    /* Optimizations are off: they assume that a match need not reach the end of the text. */
    const uint32_t options = PCRE2_UTF | PCRE2_AUTO_CALLOUT | PCRE2_NO_AUTO_POSSESS | PCRE2_NO_START_OPTIMIZE;
    struct java_translation translation = {0};
    pcre2_code *code = NULL;
    if (java_regex_translate(pattern, &translation, why)) {
        int error;
        PCRE2_SIZE at;
        PCRE2_UCHAR message[160];
        buf_put_u8(&translation.pcre, 0);
        code = pcre2_compile(translation.pcre.data, PCRE2_ZERO_TERMINATED, options, &error, &at, NULL);
        if (!code && pcre2_get_error_message(error, message, sizeof message) > 0)
            buf_printf(why, "%s", (const char *)message);
    }
    buf_free(&translation.pcre);
    if (!code)
        return NULL;
    uint32_t groups;
    verify(pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &groups) == 0);
    verify(groups <= JAVA_REGEX_GROUPS_MAX);
    struct java_regex *regex = mem_alloc(sizeof *regex);
    *regex =
        (struct java_regex){code, (int)groups, translation.has_lookaround, translation.has_word_boundary};
    return regex;
}

void java_regex_free(struct java_regex *regex)
{
    if (regex)
        pcre2_code_free(regex->code);
    mem_free(regex);
}

int java_regex_group_count(const struct java_regex *regex)
{
    return regex->group_count;
}

int java_regex_group_named(const struct java_regex *regex, struct str name)
{
    char *text = mem_copy_str(name);
    int number = pcre2_substring_number_from_name(regex->code, (PCRE2_SPTR)text);
    mem_free(text);
    return number > 0 ? number : -1;
}

struct meter {
    int64_t steps;
    PCRE2_SIZE position;
};

/* One item of a pattern can scan the whole text, so distance is charged too. */
static int on_step(pcre2_callout_block *block, void *context)
{
    struct meter *meter = context;
    PCRE2_SIZE now = block->current_position;
    meter->steps -= 1 + (int64_t)(now > meter->position ? now - meter->position : 0) / BYTES_PER_STEP;
    meter->position = now;
    return meter->steps < 0 ? PCRE2_ERROR_CALLOUT : 0;
}

static bool has_byte_from(struct str text, uint8_t least)
{
    for (int32_t i = 0; i < text.size; i++)
        if ((uint8_t)text.data[i] >= least)
            return true;
    return false;
}

/* Java's versions disagree on \b outside ASCII, and Java can look between the halves of a surrogate pair. */
static bool is_certain(const struct java_matcher *matcher)
{
    return !(matcher->regex->has_word_boundary && has_byte_from(matcher->text, 0x80)) &&
           !(matcher->regex->has_lookaround && has_byte_from(matcher->text, 0xf0));
}

static bool run(struct java_matcher *matcher, int32_t from, uint32_t options)
{
    const struct java_regex *regex = matcher->regex;
    const char *text = matcher->text.data;
    matcher->steps -= matcher->text.size / BYTES_PER_STEP;
    matcher->failed |= !is_certain(matcher);
    if (matcher->failed)
        return false;
    struct meter meter = {matcher->steps, (PCRE2_SIZE)from};
    pcre2_match_data *match = pcre2_match_data_create_from_pattern(regex->code, NULL);
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    mem_require(match && limits);
    pcre2_set_heap_limit(limits, HEAP_KIB_MAX);
    pcre2_set_callout(limits, on_step, &meter);
    int found = pcre2_match(regex->code, (PCRE2_SPTR)text, (size_t)matcher->text.size, (size_t)from, options,
                            match, limits);
    const PCRE2_SIZE *ends = pcre2_get_ovector_pointer(match);
    for (int i = 0; found > 0 && i <= regex->group_count; i++, ends += 2)
        matcher->groups[i] = i < found && ends[0] != PCRE2_UNSET
                                 ? (struct str){text + ends[0], (int32_t)(ends[1] - ends[0])}
                                 : STR("");
    matcher->steps = meter.steps;
    matcher->failed = found <= 0 && found != PCRE2_ERROR_NOMATCH;
    pcre2_match_context_free(limits);
    pcre2_match_data_free(match);
    return found > 0;
}

bool java_matcher_matches(struct java_matcher *matcher)
{
    return run(matcher, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED);
}

bool java_matcher_find(struct java_matcher *matcher)
{
    struct str text = matcher->text;
    if (matcher->next > text.size || !run(matcher, matcher->next, 0))
        return false;
    int32_t end = (int32_t)(matcher->groups[0].data - text.data) + matcher->groups[0].size, skip = 0;
    if (matcher->groups[0].size == 0)
        skip = end < text.size ? utf8_size((struct str){text.data + end, text.size - end}) : 1;
    matcher->next = end + skip;
    matcher->failed = skip == 4; /* Java would go on in the middle of this character. */
    return !matcher->failed;
}
