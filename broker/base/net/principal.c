/* principal.c - see principal.h. */
#include "broker/base/net/principal.h"

#include "common/java_replacement.h"
#include "common/letter_case.h"
#include "common/utf8.h"
#include "common/vec.h"

#include <ctype.h>

enum { STEPS_MAX = 1000000 }; /* Of matching one name against all rules: some milliseconds. */

struct rule {
    struct java_regex *pattern; /* NULL: DEFAULT. */
    struct java_replacement replacement;
    char letters; /* 'L' lower case, 'U' upper case, 0 unchanged. */
};

struct principal_rules {
    VEC(struct rule) list;
    struct buf warning;
};

/* ---- replacements ---- */

/* Steps back over `count` UTF-16 units. SIZE_MAX: that is inside a character. */
static size_t step_back(const struct buf *text, size_t at, int count)
{
    while (count > 0) {
        verify(at > 0);
        at--;
        count -= (text->data[at] & 0xc0) == 0x80 ? 0 : text->data[at] >= 0xf0 ? 2 : 1;
    }
    return count == 0 ? at : SIZE_MAX;
}

/*
 * Kafka puts a backslash before each $N whose group does not exist. It takes the positions from the original
 * text, so each backslash lands one character earlier for each one before it. false: Java would throw.
 */
static bool escape_missing_groups(struct str text, int groups, struct buf *out)
{
    int inserted = 0;
    for (int32_t i = 0; i < text.size; i++) {
        bool is_reference = text.data[i] == '$' && groups > 0 && i + 1 < text.size && text.data[i + 1] != '0';
        int64_t number = 0;
        for (int32_t k = i + 1; is_reference && k < text.size && isdigit((uint8_t)text.data[k]); k++) {
            number = number * 10 + (text.data[k] - '0');
            if (number > INT32_MAX)
                return false;
        }
        while (number > groups && number >= 10)
            number /= 10;
        if (number > groups) {
            size_t at = step_back(out, out->size, inserted++);
            if (at == SIZE_MAX)
                return false;
            buf_put_u8(out, 0);
            memmove(out->data + at + 1, out->data + at, out->size - 1 - at);
            out->data[at] = '\\';
        }
        buf_put_u8(out, (uint8_t)text.data[i]);
    }
    return true;
}

static void read_replacement(struct str text, struct rule *rule)
{
    struct buf escaped = {0};
    bool good = escape_missing_groups(text, java_regex_group_count(rule->pattern), &escaped);
    buf_put_u8(&escaped, 0);
    java_replacement_init(&rule->replacement, (const char *)escaped.data, rule->pattern);
    rule->replacement.broken |= !good;
    buf_free(&escaped);
}

/* ---- the list of rules ---- */

static const char *skip_blank(const char *at)
{
    return at + strspn(at, " \t\r\n\f\v");
}

static bool is_line_terminator(const char *at)
{
    uint32_t code = utf8_code((struct str){at, (int32_t)strnlen(at, 4)});
    return code == '\n' || code == '\r' || code == 0x85 || code == 0x2028 || code == 0x2029;
}

/* The next slash that is not escaped. NULL: there is none. */
static const char *find_slash(const char *at)
{
    for (; *at && *at != '/'; at++)
        if (*at == '\\' && (!*++at || is_line_terminator(at)))
            return NULL;
    return *at ? at : NULL;
}

/* Steps over one rule. false: it is invalid, and `why` has the reason if it lies in the pattern. */
static bool read_rule(const char **at, struct rule *rule, struct buf *why)
{
    if (strncmp(*at, "DEFAULT", 7) == 0) {
        *at += 7;
        return true;
    }
    const char *middle = strncmp(*at, "RULE:", 5) == 0 ? find_slash(*at + 5) : NULL;
    const char *end = middle ? find_slash(middle + 1) : NULL;
    if (!end)
        return false;
    struct str pattern = {*at + 5, (int32_t)(middle - *at - 5)};
    *at = end + 1;
    if (**at == 'L' || **at == 'U')
        rule->letters = *(*at)++;
    rule->pattern = java_regex_new(pattern, why);
    if (rule->pattern)
        read_replacement((struct str){middle + 1, (int32_t)(end - middle - 1)}, rule);
    return rule->pattern != NULL;
}

static enum err read_rules(const char *text, struct principal_rules *rules, struct buf *why)
{
    struct buf reason = {0};
    enum err err = OK;
    for (const char *at = skip_blank(text); *at && !err; at = skip_blank(at)) {
        const char *begin = at;
        if (*at == ',') {
            at++;
            continue;
        }
        struct rule *rule = vec_add(&rules->list);
        if (!read_rule(&at, rule, &reason) || !strchr(",", *skip_blank(at))) {
            buf_printf(why,
                       "ssl.principal.mapping.rules: rule %zu, '%.*s', cannot be used: ", rules->list.count,
                       reason.size ? (int)(at - begin) : (int)strlen(begin), begin);
            if (!reason.size)
                buf_printf(&reason,
                           "write RULE:PATTERN/REPLACEMENT/[L|U] or DEFAULT, with commas between them");
            buf_put(why, reason.data, reason.size);
            err = ERR_INVALID;
        } else if (rule->replacement.broken && !rules->warning.size) {
            buf_printf(
                &rules->warning,
                "ssl.principal.mapping.rules: the replacement of rule %zu names a group that its pattern "
                "lacks, or has a stray $ or backslash; clients that match it are rejected",
                rules->list.count);
        }
    }
    buf_free(&reason);
    return err;
}

enum err principal_rules_new(struct str text, struct principal_rules **out, struct buf *why)
{
    if (!utf8_is_valid(text)) {
        buf_printf(why, "ssl.principal.mapping.rules: the value is not UTF-8");
        return ERR_INVALID;
    }

    struct principal_rules *rules = mem_zalloc(sizeof *rules);
    struct buf copy = {0};
    buf_printf(&copy, "%.*s%c", STR_ARG(text), 0);
    enum err err = read_rules((const char *)copy.data, rules, why);
    buf_free(&copy);
    if (err)
        principal_rules_free(rules);
    else
        *out = rules;
    return err;
}

struct str principal_rules_warning(const struct principal_rules *rules)
{
    return (struct str){(const char *)rules->warning.data, (int32_t)rules->warning.size};
}

void principal_rules_free(struct principal_rules *rules)
{
    if (!rules)
        return;
    for (size_t i = 0; i < rules->list.count; i++) {
        java_regex_free(rules->list.items[i].pattern);
        java_replacement_free(&rules->list.items[i].replacement);
    }
    vec_free(&rules->list);
    buf_free(&rules->warning);
    mem_free(rules);
}

/* ---- applying them ---- */

/* Java's replaceAll() searches again from the start, so it may replace several parts, and leave others. */
static bool apply(const struct rule *rule, struct java_matcher *matcher, struct buf *user)
{
    struct buf replaced = {0};
    size_t begin = user->size;
    bool good = !rule->replacement.broken && java_replace(&rule->replacement, matcher, true, &replaced);
    struct str text = {(const char *)replaced.data, good ? (int32_t)replaced.size : 0};
    if (rule->letters == 'L')
        good &= letter_case_put_lower(user, text);
    else if (rule->letters == 'U')
        letter_case_put_upper(user, text);
    else
        buf_put(user, text.data, (size_t)text.size);
    if (!good)
        user->size = begin;
    buf_free(&replaced);
    return good;
}

bool principal_of(const struct principal_rules *rules, struct str name, struct buf *user)
{
    struct java_matcher matcher = {.text = name.size > 0 ? name : STR(""), .steps = STEPS_MAX};
    for (size_t i = 0; i < rules->list.count && !matcher.failed; i++) {
        const struct rule *rule = &rules->list.items[i];
        if (!rule->pattern) {
            buf_put(user, matcher.text.data, (size_t)matcher.text.size);
            return true;
        }
        matcher.regex = rule->pattern;
        if (java_matcher_matches(&matcher))
            return apply(rule, &matcher, user);
    }
    return false;
}
