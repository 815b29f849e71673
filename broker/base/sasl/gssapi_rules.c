/* gssapi_rules.c - see gssapi_rules.h. */
#include "broker/base/sasl/gssapi_rules.h"

#include "common/java_replacement.h"
#include "common/letter_case.h"
#include "common/utf8.h"

#include <ctype.h>

enum {
    STEPS_MAX = 1000000, /* Of matching one name against all rules: some milliseconds. */
    PARTS_MAX = 3,       /* The realm and two components. */
};

struct rule {
    char *format; /* NULL: DEFAULT. */
    int32_t component_count;
    struct java_regex *filter, *from; /* NULL: the rule has none. */
    struct java_replacement to;
    bool global;
    char letters; /* 'L' lower case, 'U' upper case, 0 unchanged. */
};

struct gssapi_rules {
    VEC(struct rule) list;
};

/* Steps over digits. false: there are none, or Java's int cannot hold them. */
static bool read_number(const char **at, int32_t *number)
{
    const char *begin = *at;
    int64_t sum = 0;
    for (; isdigit((uint8_t) * *at) && sum <= INT32_MAX; (*at)++)
        sum = sum * 10 + (**at - '0');
    *number = sum <= INT32_MAX ? (int32_t)sum : 0;
    return *at > begin && sum <= INT32_MAX;
}

/* ---- parsing ---- */

static bool skip(const char **at, const char *word)
{
    bool found = strncmp(*at, word, strlen(word)) == 0;
    *at += found ? strlen(word) : 0;
    return found;
}

/* Kafka knows no escapes here: a field ends at the first `end`. */
static bool read_until(const char **at, char end, struct str *field)
{
    const char *found = strchr(*at, end);
    if (!found)
        return false;
    *field = (struct str){*at, (int32_t)(found - *at)};
    *at = found + 1;
    return true;
}

static bool read_substitution(const char **at, struct rule *rule, struct buf *why)
{
    struct str from, to;
    if (!read_until(at, '/', &from) || !read_until(at, '/', &to))
        return false;
    rule->from = java_regex_new(from, why);
    if (!rule->from)
        return false;
    char *text = mem_copy_str(to);
    java_replacement_init(&rule->to, text, rule->from);
    mem_free(text);
    rule->global = skip(at, "g");
    return true;
}

/* false: it is invalid, and `why` has the reason if it lies in a regular expression. */
static bool read_rule(const char *at, struct rule *rule, struct buf *why)
{
    struct str field;
    if (strcmp(at, "DEFAULT") == 0)
        return true;
    if (!skip(&at, "RULE:[") || !read_number(&at, &rule->component_count) || !skip(&at, ":") ||
        !read_until(&at, ']', &field))
        return false;
    rule->format = mem_copy_str(field);
    if (skip(&at, "(")) {
        rule->filter = read_until(&at, ')', &field) ? java_regex_new(field, why) : NULL;
        if (!rule->filter)
            return false;
    }
    if (skip(&at, "s/") && !read_substitution(&at, rule, why))
        return false;
    skip(&at, "/");
    if (*at == 'L' || *at == 'U')
        rule->letters = *at++;
    return *at == '\0';
}

static struct str trim(struct str text)
{
    for (; text.size > 0 && isspace((uint8_t)text.data[0]); text.size--)
        text.data++;
    while (text.size > 0 && isspace((uint8_t)text.data[text.size - 1]))
        text.size--;
    return text;
}

static enum err add_rule(struct gssapi_rules *rules, struct str item, struct buf *why)
{
    struct buf text = {0}, reason = {0};
    buf_printf(&text, "%.*s%c", STR_ARG(item), 0);
    struct rule *rule = vec_add(&rules->list);
    bool good = !str_has_nul(item) && read_rule((const char *)text.data, rule, &reason);
    if (!good && !reason.size)
        buf_printf(&reason, "write DEFAULT or RULE:[N:FORMAT](FILTER)s/FROM/TO/g/L, with commas between "
                            "rules and none inside them");
    if (!good)
        buf_printf(why, GSSAPI_RULES_CONFIG ": rule %zu, '%s', cannot be used: %.*s", rules->list.count,
                   (const char *)text.data, STR_ARG(buf_text(&reason)));
    buf_free(&text);
    buf_free(&reason);
    return good ? OK : ERR_INVALID;
}

enum err gssapi_rules_new(struct str text, struct gssapi_rules **out, struct buf *why)
{
    if (!utf8_is_valid(text)) {
        buf_printf(why, GSSAPI_RULES_CONFIG ": the value is not UTF-8");
        return ERR_INVALID;
    }

    struct gssapi_rules *rules = mem_zalloc(sizeof *rules);
    enum err err = OK;
    text = trim(text);
    for (int32_t begin = 0, end = 0; !err && text.size > 0 && end <= text.size; end++) {
        if (end < text.size && text.data[end] != ',')
            continue;
        err = add_rule(rules, trim((struct str){text.data + begin, end - begin}), why);
        begin = end + 1;
    }
    if (err)
        gssapi_rules_free(rules);
    else
        *out = rules;
    return err;
}

void gssapi_rules_free(struct gssapi_rules *rules)
{
    if (!rules)
        return;
    for (size_t i = 0; i < rules->list.count; i++) {
        struct rule *rule = &rules->list.items[i];
        mem_free(rule->format);
        java_regex_free(rule->filter);
        java_regex_free(rule->from);
        java_replacement_free(&rule->to);
    }
    vec_free(&rules->list);
    mem_free(rules);
}

/* ---- applying them ---- */

struct mapping {
    struct str parts[PARTS_MAX]; /* $0, $1 and $2. */
    int32_t component_count;
    struct str default_realm;
    int64_t steps;
    struct buf formatted, replaced;
    const char *failure;
};

static bool is_simple(struct str text)
{
    return !str_has_char(text, '/') && !str_has_char(text, '@');
}

static bool is_utf8(struct str text)
{
    return utf8_is_valid(text) && !str_has_nul(text);
}

/* Of a name with an @ in it. */
static bool split_name(struct str name, struct mapping *mapping)
{
    const char *realm = memchr(name.data, '@', (size_t)name.size);
    const char *slash = memchr(name.data, '/', (size_t)(realm - name.data));
    mapping->parts[0] = (struct str){realm + 1, (int32_t)(name.data + name.size - realm - 1)};
    mapping->parts[1] = (struct str){name.data, (int32_t)((slash ? slash : realm) - name.data)};
    mapping->parts[2] = slash ? (struct str){slash + 1, (int32_t)(realm - slash - 1)} : STR("");
    mapping->component_count = slash ? 2 : 1;
    return is_simple(mapping->parts[0]) && is_simple(mapping->parts[2]);
}

static bool fill_format(const char *at, struct mapping *mapping)
{
    struct buf *out = &mapping->formatted;
    int32_t index;
    for (out->size = 0; *at && out->size <= JAVA_REPLACED_SIZE_MAX;)
        if (!skip(&at, "$"))
            buf_put_u8(out, (uint8_t)*at++);
        else if (read_number(&at, &index) && index <= mapping->component_count)
            buf_put(out, mapping->parts[index].data, (size_t)mapping->parts[index].size);
        else
            return false;
    return out->size <= JAVA_REPLACED_SIZE_MAX;
}

/* STR_NULL: the rule does not apply, or mapping->failure is set. */
static struct str evaluate(const struct rule *rule, struct mapping *mapping)
{
    if (!rule->format)
        return str_eq(mapping->parts[0], mapping->default_realm) ? mapping->parts[1] : STR_NULL;
    if (rule->component_count != mapping->component_count)
        return STR_NULL;
    if (!fill_format(rule->format, mapping)) {
        mapping->failure = "a rule's format has a $ that names no component, or its result is too long";
        return STR_NULL;
    }
    struct str result = buf_text(&mapping->formatted);
    struct java_matcher matcher = {.regex = rule->filter, .text = result, .steps = mapping->steps};
    bool applies = !rule->filter || java_matcher_matches(&matcher), failed = matcher.failed;
    if (applies && !failed && rule->from) {
        matcher = (struct java_matcher){.regex = rule->from, .text = result, .steps = matcher.steps};
        failed = !java_replace(&rule->to, &matcher, rule->global, &mapping->replaced);
        result = buf_text(&mapping->replaced);
    }
    mapping->steps = matcher.steps;
    if (failed)
        mapping->failure = "a rule's replacement is invalid, or its regular expression cannot be evaluated";
    return applies && !failed ? result : STR_NULL;
}

static const char *put_user(const struct rule *rule, struct str result, struct buf *user)
{
    size_t begin = user->size;
    if (!is_simple(result))
        return "the result of a rule contains / or @";
    if (rule->letters == 'U') {
        letter_case_put_upper(user, result);
    } else if (rule->letters != 'L') {
        buf_put(user, result.data, (size_t)result.size);
    } else if (!letter_case_put_lower(user, result)) {
        user->size = begin;
        return "the result of a rule has no certain lower case";
    }
    return NULL;
}

const char *gssapi_rules_apply(const struct gssapi_rules *rules, struct gssapi_name name, struct buf *user)
{
    struct mapping mapping = {.default_realm = name.default_realm, .steps = STEPS_MAX};
    if (name.principal.size > GSSAPI_NAME_SIZE_MAX || !is_utf8(name.principal))
        return "the principal is too long, or is not UTF-8";
    if (!str_has_char(name.principal, '@')) {
        buf_put(user, name.principal.data, (size_t)name.principal.size);
        return NULL;
    }
    if (!split_name(name.principal, &mapping))
        return "the principal is not of the form primary@REALM or primary/instance@REALM";
    struct str result = STR_NULL;
    for (size_t i = 0; i < rules->list.count && result.size < 0 && !mapping.failure; i++) {
        result = evaluate(&rules->list.items[i], &mapping);
        if (result.size >= 0)
            mapping.failure = put_user(&rules->list.items[i], result, user);
    }
    buf_free(&mapping.formatted);
    buf_free(&mapping.replaced);
    return mapping.failure || result.size >= 0 ? mapping.failure : "no rule applies";
}
