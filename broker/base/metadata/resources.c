/* resources.c - see resources.h. */
#include "broker/base/metadata/resources.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/client_auth.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/registry_ids.h"
#include "broker/base/metadata/rules.h"

static bool none(struct resource_key config)
{
    (void)config;
    return false;
}

static bool all(struct resource_key config)
{
    return !none(config);
}

/* ---- the keys that a restore drops ---- */

static bool of_lost_broker(struct resource_key config)
{
    int32_t id;
    return item_number(config.name, &id) && !image_broker(config.image, id);
}

static bool signers(struct resource_key config)
{
    return !str_is(config.key, SECRET_SALTS);
}

static bool but_registry(struct resource_key config)
{
    return !str_is(config.name, REGISTRY_IDS);
}

static bool but_client_auth(struct resource_key config)
{
    return !str_is(config.key, CLIENT_AUTH_CONFIG);
}

static bool log_offsets(struct resource_key config)
{
    return deleted_key_is_name(config.key);
}

/* ---- the keys that `restore --at` takes from the newest metadata ---- */

static bool listeners_clock(struct resource_key config)
{
    struct str key = config.key;
    return dynamic_config_of(key).effect != DYNAMIC_APPLIED || dynamic_has_listener_prefix(key) ||
           str_is(key, "max.connections.per.ip.overrides") || str_is(key, "clock.confirmed.ms") ||
           str_take_prefix(&key, "ssl.");
}

static bool backup_cluster(struct resource_key config)
{
    struct str key = config.key;
    bool decides_backups = str_is(key, BACKUP_KEY_DEFAULT) || str_is(key, BACKUP_KEY_SINCE) ||
                           str_is(key, BACKUP_KEY_POINT) || str_take_prefix(&key, BACKUP_KEY_BROKER);
    return str_empty(config.name) && !decides_backups;
}

static bool access_rules(struct resource_key config)
{
    return str_is(config.key, AUTHORIZER_CONFIG) || str_is(config.key, SUPER_USERS_CONFIG) ||
           str_is(config.key, ALLOW_EVERYONE_CONFIG);
}

/* ---- the table ---- */

/* A topic's records are renamed and deleted in this order, which decides their order in a snapshot. */
/* clang-format off */
#define RESOURCES(X) \
    /* type                level  topic  asked  secret restore drops   stays newest     export   downgrade */ \
    X(RESOURCE_TOPIC,          0, true,  true,  NONE, none,            none,            CONFIG,  KEEPS) \
    X(RESOURCE_BROKER,         0, false, true,  SOME, of_lost_broker,  listeners_clock, CONFIG,  KEEPS) \
    X(RESOURCE_BROKER_LOGGER,  0, false, true,  NONE, none,            none,            NOTHING, KEEPS) \
    X(RESOURCE_CLIENT_METRICS, 0, false, true,  NONE, none,            none,            CONFIG,  KEEPS) \
    X(RESOURCE_GROUP,          0, false, true,  NONE, none,            none,            CONFIG,  KEEPS) \
    X(RESOURCE_QUOTA,          0, false, true,  NONE, none,            none,            QUOTA,   KEEPS) \
    X(RESOURCE_SCRAM,          0, false, true,  NONE, none,            none,            SCRAM,   KEEPS) \
    X(RESOURCE_CLIENT,         0, false, false, NONE, none,            none,            NOTHING, KEEPS) \
    X(RESOURCE_SECRET,         0, false, false, NONE, signers,         all,             NOTHING, KEEPS) \
    X(RESOURCE_CONTROLLER,     0, false, false, NONE, but_registry,    all,             NOTHING, KEEPS) \
    X(RESOURCE_UNREGISTERED,   0, false, false, NONE, all,             all,             NOTHING, KEEPS) \
    X(RESOURCE_SCRAM_DELETED,  0, false, false, NONE, none,            all,             NOTHING, KEEPS) \
    X(RESOURCE_MIRROR,         1, false, false, ALL,  none,            none,            WARNING, REFUSED) \
    X(RESOURCE_MIRROR_TOPIC,   1, true,  false, NONE, none,            none,            NOTHING, REFUSED) \
    X(RESOURCE_MIRROR_ACL,     1, false, false, ALL,  none,            none,            NOTHING, KEEPS) \
    X(RESOURCE_TIER,           2, true,  false, NONE, none,            none,            NOTHING, KEEPS) \
    X(RESOURCE_TIER_CLUSTER,   2, false, false, NONE, none,            all,             NOTHING, KEEPS) \
    X(RESOURCE_TIER_DELETED,   2, false, false, NONE, none,            none,            NOTHING, KEEPS) \
    X(RESOURCE_BACKUP,         7, true,  false, NONE, none,            backup_cluster,  NOTHING, REFUSED) \
    X(RESOURCE_BALANCER,       6, true,  false, NONE, all,             none,            NOTHING, REFUSED) \
    X(RESOURCE_LEVEL_HOLD,     0, false, false, NONE, none,            all,             NOTHING, KEEPS) \
    X(RESOURCE_DIRECTORIES,    8, false, false, NONE, all,             none,            NOTHING, DROPS) \
    X(RESOURCE_NODE_CONFIGS,   8, false, false, NONE, but_client_auth, all,             NOTHING, DROPS) \
    X(RESOURCE_CLUSTER_RULES,  8, false, false, NONE, none,            access_rules,    NOTHING, DROPS) \
    X(RESOURCE_NODE_OWNERS,    8, false, false, NONE, all,             all,             NOTHING, DROPS) \
    X(RESOURCE_CLOCKS,         8, false, false, NONE, none,            all,             NOTHING, DROPS) \
    X(RESOURCE_DELETED_TOPIC,  8, true,  false, NONE, log_offsets,     none,            NOTHING, DROPS) \
    X(RESOURCE_TABLE,          8, false, false, NONE, none,            all,             NOTHING, KEEPS) \
    X(RESOURCE_STORE_HOLDS,    8, false, false, NONE, all,             none,            NOTHING, DROPS) \
    X(RESOURCE_GROWING_TOPIC,  9, true,  false, NONE, none,            none,            NOTHING, DROPS)

#define AS_ROW(type, level, topic, asked, secret, drops, stays, export, downgrade) \
    {type, &#type[sizeof "RESOURCE_" - 1], level, topic, asked, SECRECY_##secret, drops, stays, \
     EXPORT_##export, DOWNGRADE_##downgrade},
#define AS_INDEX(type, ...) INDEX_OF_##type,
#define AS_CASE(type, ...) case type: row = &resource_rows[INDEX_OF_##type]; break;
/* clang-format on */

/* With these, a type without a row and a member without a column are errors in every build. */
#pragma GCC diagnostic error "-Wswitch"
#pragma GCC diagnostic error "-Wmissing-field-initializers"

enum { RESOURCES(AS_INDEX) };
const struct resource_row resource_rows[] = {RESOURCES(AS_ROW)};
const size_t resource_row_count = countof(resource_rows);

struct resource_row resource_row(int32_t type)
{
    const struct resource_row *row = NULL;
    switch ((enum resource_type)type) {
        RESOURCES(AS_CASE)
    }

    /* The numbers below Cairn's own are Kafka's, and a later release may have more of those. */
    const struct resource_row unknown = {
        .is_set_by_requests = type < RESOURCE_QUOTA, .restore_drops = none, .stays_newest = none};
    return row ? *row : unknown;
}

const char *resource_noun(int32_t type)
{
    switch (type) {
    case RESOURCE_TOPIC: return "topic";
    case RESOURCE_GROUP: return "group";
    case RESOURCE_BROKER: return "broker";
    default: return "client metrics subscription";
    }
}

int32_t image_level_of_resources(const struct image *image)
{
    const struct config_set *set;
    int32_t level = 0;

    for (size_t at = 0; map_next(&image->configs, &at, (void *)&set);) {
        struct resource_row row = resource_row(set->type);
        if (row.downgrade == DOWNGRADE_REFUSED && row.level > level)
            level = row.level;
    }
    return level;
}
