/*
 * topic_limits.c - the configs topic.policy.*, in place of Kafka's policy plug-ins (KIP-108, KIP-133).
 *
 * One rule serves all three: a request is refused if it leaves the topic beyond a limit, and further beyond
 * it than the topic was. So an older topic can be changed in other ways, moved towards the limit, and
 * undeleted. PURE.
 */
#include "broker/core/controller/policies/topic_limits.h"

#include "broker/base/metadata/dead_letters.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/base/metadata/rules.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/core/controller/default_factor.h"
#include "broker/core/controller/policies/policies.h"
#include "common/minmax.h"

#define TIMESTAMP_AHEAD "message.timestamp.after.max.ms"

enum { HOUR_MS = 3600000, WEEK_MS = 7 * 24 * HOUR_MS };

/* A config that keeps records, and the value that passes under any limit, so that Kafka's default does. */
struct keeping_config {
    const char *name;
    int64_t allowed_ms;
};

/* For a tiered topic, retention.ms covers the remote store too. The others add to it. */
static const struct keeping_config keeping_configs[] = {{"retention.ms", 0},
                                                        {TIMESTAMP_AHEAD, HOUR_MS},
                                                        {"file.delete.delay.ms", HOUR_MS},
                                                        {"segment.ms", WEEK_MS}};

/* ---- the limits ---- */

static int64_t number_or(const char *value, int64_t otherwise)
{
    return value && *value ? config_number(str_of(value)) : otherwise;
}

static struct topic_limits parse_limits(const char *factor, const char *partitions, const char *retention)
{
    return (struct topic_limits){number_or(factor, 0), number_or(partitions, INT64_MAX),
                                 number_or(retention, INT64_MAX)};
}

static struct topic_limits limits_of(const struct settings *settings)
{
    return parse_limits(broker_setting(settings, POLICY_MIN_FACTOR),
                        broker_setting(settings, POLICY_MAX_PARTITIONS),
                        broker_setting(settings, POLICY_MAX_RETENTION));
}

struct topic_limits topic_limits_on_node(const struct image *image, int32_t id, struct arena *arena)
{
    return parse_limits(rule_on_node(image, rule_named(STR(POLICY_MIN_FACTOR)), id, arena),
                        rule_on_node(image, rule_named(STR(POLICY_MAX_PARTITIONS)), id, arena),
                        rule_on_node(image, rule_named(STR(POLICY_MAX_RETENTION)), id, arena));
}

/* ---- topics ---- */

static bool has_item(const struct settings *settings, const struct next_topic *topic, const char *key,
                     const char *wanted)
{
    struct str own = next_topic_config(topic, key), item;
    if (own.size < 0)
        return topic_setting_has(settings, STR(""), key, wanted);

    char *list = mem_copy_str(own);
    bool found = false;
    for (const char *at = list; !found && list_next(&at, &item);)
        found = str_is(item, wanted);

    mem_free(list);
    return found;
}

static bool never_expires(const struct settings *settings, const struct next_topic *topic, const char *key)
{
    return strcmp(key, "retention.ms") == 0 && !has_item(settings, topic, "cleanup.policy", "delete");
}

/* For how long this config can keep a record. INT64_MAX: for ever. */
static int64_t kept_ms(const struct settings *settings, const struct next_topic *topic, const char *key)
{
    if (strcmp(key, TIMESTAMP_AHEAD) == 0 &&
        has_item(settings, topic, "message.timestamp.type", "LogAppendTime"))
        return 0;

    struct str own = next_topic_config(topic, key);
    int64_t ms = own.size >= 0 ? config_number(own) : topic_setting_int(settings, STR(""), key);
    return ms < 0 || never_expires(settings, topic, key) ? INT64_MAX : ms;
}

static bool keeps_too_long(int64_t limit, const struct settings *settings, const struct next_topic *next,
                           const struct keeping_config *config, struct buf *why)
{
    struct next_topic former = *next;
    former.edit_count = 0;

    int64_t ms = kept_ms(settings, next, config->name);
    bool is_raised = next->action == TOPIC_CREATE || ms > kept_ms(settings, &former, config->name);
    if (!is_raised || ms <= max_of(limit, config->allowed_ms))
        return false;

    char number[NUMBER_TEXT];
    struct str own = next_topic_config(next, config->name);
    if (never_expires(settings, next, config->name))
        buf_printf(why, "A cleanup.policy without delete");
    else if (own.size >= 0)
        buf_printf(why, "%s=%.*s", config->name, STR_ARG(own));
    else
        buf_printf(why, "The default %s=%s", config->name,
                   topic_setting(settings, STR(""), config->name, number));
    buf_printf(why, " keeps records for longer than " POLICY_MAX_RETENTION "=%lld.", (long long)limit);
    return true;
}

static bool has_too_few_replicas(int64_t limit, const struct next_topic *next, struct buf *why)
{
    bool is_lowered = next->action == TOPIC_CREATE || next->replication_factor < next->former_factor;
    bool is_valid = next->replication_factor > 0; /* Otherwise a later check has a better error. */
    if (!is_lowered || !is_valid || next->replication_factor >= limit)
        return false;

    buf_printf(why, "A replication factor of %d is below " POLICY_MIN_FACTOR "=%lld.",
               next->replication_factor, (long long)limit);
    return true;
}

static bool has_too_many_partitions(int64_t limit, const struct next_topic *next, struct buf *why)
{
    bool is_raised = next->action == TOPIC_CREATE || next->action == TOPIC_ADD_PARTITIONS;
    if (!is_raised || next->partition_count <= limit)
        return false;

    buf_printf(why, "%d partitions are more than " POLICY_MAX_PARTITIONS "=%lld.", next->partition_count,
               (long long)limit);
    return true;
}

static bool breaks_limit(struct topic_limits limits, const struct settings *settings,
                         const struct next_topic *next, struct buf *why)
{
    bool breaks = has_too_few_replicas(limits.min_factor, next, why) ||
                  has_too_many_partitions(limits.max_partitions, next, why);
    for (size_t i = 0; !breaks && limits.max_retention_ms < INT64_MAX && i < countof(keeping_configs); i++)
        breaks = keeps_too_long(limits.max_retention_ms, settings, next, &keeping_configs[i], why);
    return breaks;
}

bool topic_limits_refuse_defaults(struct topic_limits limits, const struct settings *settings,
                                  struct buf *why)
{
    const struct next_topic next = {.action = TOPIC_CREATE,
                                    .partition_count =
                                        (int32_t)broker_setting_int(settings, "num.partitions"),
                                    .replication_factor = default_factor(settings)};
    return breaks_limit(limits, settings, &next, why);
}

static int16_t check_topic(const struct controller *controller, const struct next_topic *next,
                           struct buf *why)
{
    bool is_internal = topic_is_internal(next->new_name) || str_is(next->new_name, REGISTRY_TOPIC);
    bool is_missing = next->action != TOPIC_CREATE && next->partition_count == 0;
    if (controller->serves_super_user || is_internal || is_missing)
        return KE_NONE;

    const struct settings *settings = &controller->settings;
    return breaks_limit(limits_of(settings), settings, next, why) ? KE_POLICY_VIOLATION : KE_NONE;
}

/* ---- share groups ---- */

/* Retention waits for the group. This is its delay, or all back-offs and locks if those are longer. */
static int64_t held_ms(struct share_waits waits)
{
    return max_of(waits.delay_ms, share_waits_longest_ms(waits) - max_of(waits.delay_ms, 0));
}

static void edit_waits(const struct settings *settings, const struct config_edit *edit,
                       struct share_waits *waits)
{
    const struct {
        const char *key;
        int64_t *value;
    } fields[] = {{SHARE_DELAY, &waits->delay_ms},
                  {SHARE_BACKOFF, &waits->backoff_ms},
                  {SHARE_BACKOFF_MAX, &waits->backoff_ms_max},
                  {SHARE_LOCK, &waits->lock_ms},
                  {SHARE_DELIVERIES, &waits->deliveries}};

    for (size_t i = 0; i < countof(fields); i++)
        if (str_is(edit->key, fields[i].key))
            *fields[i].value = edit->value.size < 0 ? group_setting_int(settings, STR(""), fields[i].key)
                                                    : config_number(edit->value);
}

static int16_t check_waits(const struct controller *controller, struct str group,
                           const struct config_edit *edits, int32_t count, struct buf *why)
{
    struct share_waits former = group_waits(&controller->settings, group), next = former;
    for (int32_t i = 0; i < count; i++)
        edit_waits(&controller->settings, &edits[i], &next);

    int64_t limit = limits_of(&controller->settings).max_retention_ms, ms = held_ms(next);
    if (controller->serves_super_user || ms <= held_ms(former) || ms <= max_of(limit, (int64_t)HOUR_MS))
        return KE_NONE;

    buf_printf(why,
               "%s can hold back retention for %lld ms, which is longer than " POLICY_MAX_RETENTION "=%lld.",
               ms == next.delay_ms ? SHARE_DELAY : "The group's back-offs and locks", (long long)ms,
               (long long)limit);
    return KE_POLICY_VIOLATION;
}

/* A missing dead-letter topic is created by a broker, which is not exempt whoever has named it. */
static bool names_impossible_topic(const struct settings *settings, struct str group,
                                   const struct config_edit *edit, struct buf *why)
{
    struct str topic = edit->value;
    bool is_new = str_is(edit->key, DLQ_TOPIC_NAME) && !str_empty(topic) &&
                  !str_is(topic, group_setting(settings, group, DLQ_TOPIC_NAME));
    if (!is_new || image_topic(settings->image, topic) ||
        !topic_limits_refuse_defaults(limits_of(settings), settings, why))
        return false;

    buf_printf(why, " So brokers cannot create the dead-letter topic %.*s; create it first.", STR_ARG(topic));
    return true;
}

static int16_t check_group(const struct controller *controller, struct str group,
                           const struct config_edit *edits, int32_t count, struct buf *why)
{
    for (int32_t i = 0; i < count; i++)
        if (names_impossible_topic(&controller->settings, group, &edits[i], why))
            return KE_POLICY_VIOLATION;
    return check_waits(controller, group, edits, count, why);
}

const struct policy topic_limits_policy = {.check_topic = check_topic, .check_group = check_group};
