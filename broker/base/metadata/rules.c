/* rules.c - the table of the rules, and their values; see rules.h. */
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"

#include "common/sort.h"
#include "common/vec.h"

#include <limits.h>
#include <stdlib.h>

#define LONG_MAX_TEXT "9223372036854775807"
#define USER_TYPE "User:"

enum { UNLIMITED = -1, AS_TOTAL = -2 };

/* clang-format off */
const struct cluster_rule cluster_rules[RULE_COUNT] = {
    {AUTHORIZER_CONFIG, NULL, "", RULE_WORD, RULE_ON_ALL, RULE_COMPARED},
    {SUPER_USERS_CONFIG, NULL, "", RULE_USERS, RULE_ON_AUTHORIZERS, RULE_COMPARED},
    {ALLOW_EVERYONE_CONFIG, NULL, "false", RULE_FLAG, RULE_ON_AUTHORIZERS, RULE_COMPARED},

    {"log.retention.ms", "retention.ms", "604800000", RULE_LIMIT, RULE_ON_BROKERS, RULE_KEEPS},
    {"log.retention.bytes", "retention.bytes", "-1", RULE_LIMIT, RULE_ON_BROKERS, RULE_KEEPS},
    {"log.local.retention.ms", "local.retention.ms", "-2", RULE_LOCAL_LIMIT, RULE_ON_BROKERS, RULE_KEEPS},
    {"log.local.retention.bytes", "local.retention.bytes", "-2", RULE_LOCAL_LIMIT, RULE_ON_BROKERS,
     RULE_KEEPS},
    {"log.cleanup.policy", "cleanup.policy", "delete", RULE_POLICY, RULE_ON_BROKERS, RULE_KEEPS},
    {"log.cleaner.delete.retention.ms", "delete.retention.ms", "86400000", RULE_LARGEST, RULE_ON_BROKERS,
     RULE_KEEPS},
    {"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms", "0", RULE_LARGEST, RULE_ON_BROKERS,
     RULE_KEEPS},
    {"log.cleaner.max.compaction.lag.ms", "max.compaction.lag.ms", LONG_MAX_TEXT, RULE_LARGEST,
     RULE_ON_BROKERS, RULE_KEEPS},
    {"offsets.retention.minutes", NULL, "10080", RULE_LARGEST, RULE_ON_BROKERS, RULE_KEEPS},
    {"transactional.id.expiration.ms", NULL, "604800000", RULE_LARGEST, RULE_ON_BROKERS, RULE_KEEPS},
    {"producer.id.expiration.ms", NULL, "86400000", RULE_LARGEST, RULE_ON_BROKERS, RULE_KEEPS},
    {DELETED_RETENTION, NULL, DELETED_RETENTION_DEFAULT, RULE_LARGEST, RULE_ON_CONTROLLERS, RULE_COMPARED},
    {"log.cleaner.enable", NULL, "true", RULE_FLAG, RULE_ON_BROKERS, RULE_COMPARED},
    {"log.message.timestamp.type", "message.timestamp.type", "CreateTime", RULE_WORD, RULE_ON_BROKERS,
     RULE_COMPARED},

    {MIN_ISR_CONFIG, MIN_ISR_CONFIG, NULL, RULE_MIN_ISR, RULE_ON_BROKERS, RULE_SHARED},
    {LOG_WRITE_CACHING, WRITE_CACHING, "false", RULE_FLAG, RULE_ON_BROKERS, RULE_SHARED},
    {"log.flush.interval.messages", "flush.messages", LONG_MAX_TEXT, RULE_SMALLEST, RULE_ON_BROKERS,
     RULE_SHARED},
    {"log.flush.interval.ms", "flush.ms", LONG_MAX_TEXT, RULE_SMALLEST, RULE_ON_BROKERS, RULE_SHARED},
    {"unclean.leader.election.enable", "unclean.leader.election.enable", "false", RULE_FLAG,
     RULE_ON_CONTROLLERS, RULE_VETOED},

    {POLICY_MIN_FACTOR, NULL, "", RULE_LARGEST, RULE_ON_CONTROLLERS, RULE_COMPARED},
    {POLICY_MAX_PARTITIONS, NULL, "", RULE_SMALLEST, RULE_ON_CONTROLLERS, RULE_COMPARED},
    {POLICY_MAX_RETENTION, NULL, "", RULE_SMALLEST, RULE_ON_CONTROLLERS, RULE_COMPARED},
};
/* clang-format on */

const struct cluster_rule *rule_named(struct str name)
{
    for (size_t i = 0; i < RULE_COUNT; i++)
        if (str_is(name, cluster_rules[i].name))
            return &cluster_rules[i];
    return NULL;
}

int32_t rule_level(const struct cluster_rule *rule)
{
    struct str name = str_of(rule->name);
    return str_is(name, LOG_WRITE_CACHING) || str_take_prefix(&name, "topic.policy.") ? CAIRN_JOURNAL : 0;
}

/* ---- lists ---- */

static const char *common_policy(const char *a, const char *b)
{
    bool compacts = list_has(a, STR("compact")) && list_has(b, STR("compact"));
    bool deletes = list_has(a, STR("delete")) && list_has(b, STR("delete"));

    if (compacts)
        return deletes ? "compact,delete" : "compact";
    return deletes ? "delete" : "";
}

/* Without an authorizer, no list is an error. */
static struct acl_rules parse_users(const char *list)
{
    struct acl_rules rules;
    struct buf why = {0};
    enum err err = acl_rules_init(&rules, STR_NULL, str_of(list), false, &why);
    verify(!err);
    return rules;
}

static const char *common_users(const char *a, const char *b, struct arena *arena)
{
    struct acl_rules first = parse_users(a), second = parse_users(b);
    VEC(struct str) names = {0};
    struct str name;
    void *value;
    for (size_t at = 0; map_next_key(&first.super_users, &at, &name, &value);)
        if (map_get_str(&second.super_users, name))
            vec_push(&names, name);
    if (names.count > 1)
        qsort(names.items, names.count, sizeof name, sort_by_str);

    struct buf text = {0};
    for (size_t i = 0; i < names.count; i++)
        if (text.size + sizeof USER_TYPE + (size_t)names.items[i].size <= RULE_VALUE_MAX)
            buf_printf(&text, "%s" USER_TYPE "%.*s", text.size ? ";" : "", STR_ARG(names.items[i]));
    const char *list = arena_printf(arena, "%.*s", (int)text.size, text.size ? (char *)text.data : "").data;

    buf_free(&text);
    vec_free(&names);
    acl_rules_free(&first);
    acl_rules_free(&second);
    return list;
}

/* ---- values ---- */

static bool is_valid(const struct cluster_rule *rule, const char *text)
{
    struct buf why = {0};
    bool is_good = option_check(broker_option(str_of(rule->name)), str_of(text), &why);
    buf_free(&why);
    return is_good;
}

static const char *normalize_number(const struct cluster_rule *rule, const char *text, struct arena *arena)
{
    if (!*text && str_is(STR(""), rule->fallback)) /* The config is off unless it is set. */
        return text;

    char *end;
    long long number = strtoll(text, &end, 10);
    bool overflows = number == LLONG_MIN || (number == LLONG_MAX && strcmp(text, LONG_MAX_TEXT) != 0);
    if (overflows || end == text || *end)
        return NULL;

    if (rule->kind == RULE_LIMIT && number < UNLIMITED)
        number = UNLIMITED;
    if (rule->kind == RULE_LOCAL_LIMIT && number < AS_TOTAL)
        number = AS_TOTAL;

    text = arena_printf(arena, "%lld", number).data;
    return is_valid(rule, text) ? text : NULL;
}

const char *rule_normalize(const struct cluster_rule *rule, struct str value, struct arena *arena)
{
    if (value.size < 0 || str_has_nul(value) || (value.size > RULE_VALUE_MAX && rule->kind != RULE_USERS))
        return NULL;

    const char *text = arena_printf(arena, "%.*s", STR_ARG(value)).data;
    switch (rule->kind) {
    case RULE_USERS: return common_users(text, text, arena);
    case RULE_POLICY: return common_policy(text, text);
    case RULE_FLAG: return str_is_any_case(value, "true") ? "true" : "false";
    case RULE_WORD: return is_valid(rule, text) ? text : NULL;
    default: return normalize_number(rule, text, arena);
    }
}

/* A larger rank is safer. */
static uint64_t rank_of(const struct cluster_rule *rule, const char *value)
{
    uint64_t number = (uint64_t)strtoll(value, NULL, 10); /* This puts -1 first, and -2 second. */
    if (rule->kind == RULE_MIN_ISR)
        return strcmp(value, MIN_ISR_UNSET_TEXT) == 0 ? 2 * MIN_ISR_DEFAULT - 1 : 2 * number;
    return rule->kind == RULE_SMALLEST ? ~number : number;
}

const char *rule_safer(const struct cluster_rule *rule, const char *a, const char *b, struct arena *arena)
{
    if (!a || !b)
        return a ? a : b;

    switch (rule->kind) {
    case RULE_USERS: return common_users(a, b, arena);
    case RULE_POLICY: return common_policy(a, b);
    case RULE_FLAG: return strcmp(a, "true") == 0 ? b : a;
    case RULE_WORD: return a;
    default: return rank_of(rule, b) > rank_of(rule, a) ? b : a;
    }
}

const char *rule_in_file(const struct cluster_rule *rule, const struct config *config, struct arena *arena)
{
    char number[NUMBER_TEXT];
    const struct topic_option *option = rule->topic_name ? topic_option(str_of(rule->topic_name)) : NULL;
    const char *given = config_given(config, rule->name);
    for (size_t i = 0; !given && option && i < countof(option->older) && option->older[i]; i++)
        if (config_given(config, option->older[i]))
            given = config_topic_default(config, option, number);

    const char *value = rule_normalize(rule, str_of(given), arena);
    return value && (*value || rule->kind == RULE_POLICY) ? value : NULL;
}
