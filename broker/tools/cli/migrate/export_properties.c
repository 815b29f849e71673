/* export_properties.c - see export_properties.h. */
#include "broker/tools/cli/migrate/export_properties.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/tools/cli/migrate/export_configs.h"
#include "broker/tools/cli/migrate/export_snapshot.h"
#include "common/minmax.h"

#include <stdlib.h>

const char *export_property(const struct export_properties *properties, const char *key)
{
    return map_get_str(&properties->lines, str_of(key));
}

void export_property_set(struct export_properties *properties, const char *key, const char *value)
{
    if (value)
        map_put_str(&properties->lines, str_of(key),
                    (char *)arena_str(&properties->arena, str_of(value)).data);
    else
        map_remove_str(&properties->lines, str_of(key));
}

static void set_number(struct export_properties *properties, const char *key, int64_t number)
{
    export_property_set(properties, key, arena_printf(&properties->arena, "%lld", (long long)number).data);
}

/* Sets a list whose items each begin with a comma, and frees it. */
static void set_list(struct export_properties *properties, const char *key, struct buf *list)
{
    buf_put_u8(list, 0);
    export_property_set(properties, key, list->size > 1 ? (char *)list->data + 1 : NULL);
    buf_free(list);
}

/* ---- what the operator has set ---- */

/* The value as it was written, if it refers to a config provider; otherwise null. */
static struct str reference_of(const struct export_properties *properties, const char *key)
{
    const char *providers = config_given(properties->config, "config.providers");
    for (size_t i = properties->written->lines.count; providers && i-- > 0;) {
        const struct draft_line *line = &properties->written->lines.items[i];
        if (str_is_any_case(line->name, key))
            return providers_are_meant(providers, line->value) ? line->value : STR_NULL;
    }
    return STR_NULL;
}

/* Cairn takes most empty values for the default. Kafka fails to parse them. */
static bool keeps_empty(const char *key)
{
    const struct option *option = broker_option(str_of(key));
    return !option || strcmp(key, "log.cleanup.policy") == 0 ||
           text_ends_with(key, "ssl.endpoint.identification.algorithm") ||
           (strncmp(key, LISTENER_PREFIX, strlen(LISTENER_PREFIX)) == 0 && option->type == OPTION_LIST);
}

static void take_values(struct export_properties *properties, const struct map *values)
{
    struct str name;
    const char *text;
    for (size_t at = 0; map_next_key(values, &at, &name, &text);) {
        const char *key = arena_str(&properties->arena, name).data;
        struct str value = str_of(text), reference = reference_of(properties, key);
        const char *fault = export_config_fault(properties->state->image, RESOURCE_BROKER, key, &value);
        if (strncmp(key, LISTENER_PREFIX "admin.", strlen(LISTENER_PREFIX "admin.")) == 0 &&
            config_given(properties->config, "admin.listeners"))
            fault = "it belongs to admin.listeners";
        if (strncmp(key, LISTENER_PREFIX "registry.", strlen(LISTENER_PREFIX "registry.")) == 0 &&
            config_given(properties->config, "schema.registry.listeners"))
            fault = "it belongs to schema.registry.listeners";
        if (text_ends_with(key, "store.location") && value.size > 0 && *value.data != '/')
            findings_differ(properties->findings,
                            "%s is a relative path: start Kafka in Cairn's working directory", key);
        if (fault && strcmp(key, "cluster.id") != 0) /* That is in meta.properties. */
            findings_differ(properties->findings, "%s is left out of server.properties: %s", key, fault);
        if (!fault && (value.size > 0 || keeps_empty(key)))
            export_property_set(properties, key,
                                arena_str(&properties->arena, reference.size > 0 ? reference : value).data);
    }
}

static void take_providers(struct export_properties *properties)
{
    for (size_t i = 0; i < properties->written->lines.count; i++) {
        const struct draft_line *line = &properties->written->lines.items[i];
        const char *key = arena_str(&properties->arena, line->name).data;
        if (strncmp(key, "config.providers.", strlen("config.providers.")) == 0)
            export_property_set(properties, key,
                                arena_str(&properties->arena, properties_trim(line->value)).data);
    }
}

/* ---- configs that Kafka checks against each other, and Cairn does not ---- */

static void adjust(struct export_properties *properties, const char *key, int64_t number, const char *other)
{
    set_number(properties, key, number);
    findings_differ(properties->findings, "%s becomes %lld: Kafka does not start unless it fits %s", key,
                    (long long)number, other);
}

/* Widens group.KIND.min.NAME and group.KIND.max.NAME to include group.KIND.NAME. */
static void check_group_limits(struct export_properties *properties, const char *kind, const char *name)
{
    const char *key = arena_printf(&properties->arena, "group.%s.%s", kind, name).data;
    const char *min = arena_printf(&properties->arena, "group.%s.min.%s", kind, name).data;
    const char *max = arena_printf(&properties->arena, "group.%s.max.%s", kind, name).data;
    if (!broker_option(str_of(key)))
        return;
    int64_t value = config_int(properties->config, key);
    if (value < config_int(properties->config, min))
        adjust(properties, min, value, key);
    if (value > config_int(properties->config, max))
        adjust(properties, max, value, key);
}

/* Cairn's default allows longer locks than Kafka's. */
static void allow_long_locks(struct export_properties *properties)
{
    enum { KAFKA_LOCK_MS_MAX = 60000 };
    static const char max[] = "group.share.max.record.lock.duration.ms";
    int64_t longest = config_int(properties->config, "group.share.record.lock.duration.ms");
    const struct config_set *set;

    for (size_t at = 0; map_next(&properties->state->image->configs, &at, &set);) {
        const char *own = map_get_str(&set->values, STR("share.record.lock.duration.ms"));
        if (set->type == RESOURCE_GROUP && own)
            longest = max_of(longest, (int64_t)strtoll(own, NULL, 10));
    }
    if (longest > KAFKA_LOCK_MS_MAX && !config_given(properties->config, max))
        set_number(properties, max, longest);
}

static void check_groups(struct export_properties *properties)
{
    static const char *const kinds[] = {"consumer", "share", "streams"};
    static const char *const names[] = {"session.timeout.ms",      "heartbeat.interval.ms",
                                        "assignment.interval.ms",  "delivery.count.limit",
                                        "record.lock.duration.ms", "partition.max.record.locks"};
    allow_long_locks(properties);
    for (size_t i = 0; i < countof(kinds); i++) {
        const char *session = arena_printf(&properties->arena, "group.%s.%s", kinds[i], names[0]).data;
        const char *heartbeat = arena_printf(&properties->arena, "group.%s.%s", kinds[i], names[1]).data;
        if (config_int(properties->config, heartbeat) >= config_int(properties->config, session))
            findings_refuse(properties->findings,
                            "Kafka requires %s to be below %s. Change one with --override", heartbeat,
                            session);
        for (size_t j = 0; j < countof(names); j++)
            check_group_limits(properties, kinds[i], names[j]);
    }
}

static void check_streams_of_4_4(struct export_properties *properties)
{
    static const char interval[] = "group.streams.task.offset.interval.ms";
    static const char min_interval[] = "group.streams.min.task.offset.interval.ms";
    static const char warmups[] = "group.streams.num.warmup.replicas";
    static const char max_warmups[] = "group.streams.max.warmup.replicas";
    const struct config *config = properties->config;

    if (config_int(config, interval) < config_int(config, min_interval))
        adjust(properties, min_interval, config_int(config, interval), interval);
    if (config_int(config, warmups) > config_int(config, max_warmups))
        adjust(properties, max_warmups, config_int(config, warmups), warmups);
}

/* The second of each pair must not be below the first. */
static void check_pairs(struct export_properties *properties)
{
    static const char *const pairs[][2] = {
        {"replica.fetch.wait.max.ms", "replica.socket.timeout.ms"},
        {"replica.fetch.wait.max.ms", "replica.lag.time.max.ms"},
        {"socket.request.max.bytes", "queued.max.request.bytes"},
        {"group.streams.num.standby.replicas", "group.streams.max.standby.replicas"},
        {"group.share.max.size", "group.share.max.share.sessions"},
    };
    const struct config *config = properties->config;
    for (size_t i = 0; i < countof(pairs); i++) {
        int64_t lower = config_int(config, pairs[i][0]), upper = config_int(config, pairs[i][1]);
        bool is_unlimited = upper < 0 || (upper == 0 && text_ends_with(pairs[i][1], ".bytes"));
        if (!is_unlimited && upper < lower)
            adjust(properties, pairs[i][1], lower, pairs[i][0]);
    }
    int64_t idle_ms = config_int(config, "connections.max.idle.ms");
    if (idle_ms > 0 && config_int(config, "connection.failed.authentication.delay.ms") >= idle_ms)
        adjust(properties, "connection.failed.authentication.delay.ms", idle_ms - 1,
               "connections.max.idle.ms");
}

static void check_cleaner(struct export_properties *properties)
{
    const struct config *config = properties->config;
    int64_t threads = config_int(config, "log.cleaner.threads");
    if (threads > 0 && config_int(config, "log.cleaner.dedupe.buffer.size") / threads > 1 << 20)
        return;
    if (threads == 0)
        export_property_set(properties, "log.cleaner.enable", "false");
    export_property_set(properties, "log.cleaner.threads", NULL);
    export_property_set(properties, "log.cleaner.dedupe.buffer.size", NULL);
    findings_differ(properties->findings,
                    "log.cleaner.threads and log.cleaner.dedupe.buffer.size are left out of "
                    "server.properties: Kafka requires a thread, and over 1 MiB for each");
}

/* ---- listeners and the quorum ---- */

static void put_address(struct buf *list, const char *host, int port)
{
    buf_printf(list, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, port);
}

static void put_listener(struct buf *list, const char *name, const char *host, int port)
{
    buf_printf(list, ",%s://", name);
    put_address(list, host, port);
}

static const char *advertised_host(struct export_properties *properties, const struct listener *listener)
{
    int32_t id = (int32_t)config_int(properties->config, "node.id");
    const struct export_voter *self = export_state_voter(properties->state, id);
    if (*listener->advertised)
        return listener->advertised;
    if (listener->controller && self)
        return self->place.host;
    findings_differ(properties->findings,
                    "listener %s advertises this machine's host name, and not the address that a client "
                    "connected to; set advertised.listeners if clients cannot resolve it",
                    listener->name);
    return "";
}

/* Kafka rejects a listener of a role that the node does not have, and two listeners on one port. */
static void set_listeners(struct export_properties *properties, struct roles roles)
{
    static const char *const protocols[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    const struct listeners *all = properties->listeners;
    const struct way *way = &all->ways[REMOTE_CONTROLLER];
    struct buf bound = {0}, advertised = {0}, map = {0}, names = {0};
    buf_printf(&map, ",%s:%s", way->listener, protocols[way->security]);
    buf_printf(&names, ",%s", way->listener);
    for (const struct listener *one = all->list; one < all->list + all->count; one++) {
        if (!(one->controller ? roles.controller : roles.broker))
            continue;
        for (const struct listener *other = all->list; other < one; other++)
            if (one->port && other->port == one->port && !strchr(one->host, ':') == !strchr(other->host, ':'))
                findings_refuse(
                    properties->findings,
                    "listeners %s and %s have the same port, which Kafka does not allow; change one",
                    other->name, one->name);
        put_listener(&bound, one->name, one->host, one->port);
        put_listener(&advertised, one->name, advertised_host(properties, one), one->advertised_port);
        if (strcmp(one->name, way->listener) == 0)
            continue;
        buf_printf(&map, ",%s:%s", one->name, protocols[one->security]);
        if (one->controller)
            buf_printf(&names, ",%s", one->name);
    }
    export_property_set(properties, "inter.broker.listener.name",
                        roles.broker ? all->list[all->inter_broker].name : NULL);
    export_property_set(properties, "security.inter.broker.protocol", NULL);
    set_list(properties, "listeners", &bound);
    set_list(properties, "advertised.listeners", &advertised);
    set_list(properties, "listener.security.protocol.map", &map);
    set_list(properties, "controller.listener.names", &names);
}

static void set_quorum(struct export_properties *properties, struct roles roles)
{
    static const char voters_key[] = "controller.quorum.voters";
    static const char servers_key[] = "controller.quorum.bootstrap.servers";
    const struct export_state *state = properties->state;
    bool is_dynamic = export_quorum_is_dynamic(state);
    struct buf list = {0};
    for (size_t i = 0; i < state->voters.count; i++) {
        const struct quorum_server *place = &state->voters.items[i].place;
        buf_put_u8(&list, ',');
        if (!is_dynamic)
            buf_printf(&list, "%d@", place->id);
        put_address(&list, place->host, place->port);
    }
    if (is_dynamic && export_property(properties, voters_key))
        findings_differ(properties->findings,
                        "%s becomes %s: the voters are in the metadata log (kraft.version 1)", voters_key,
                        servers_key);
    export_property_set(properties, is_dynamic ? voters_key : servers_key, NULL);
    set_list(properties, is_dynamic ? servers_key : voters_key, &list);
    if (!roles.controller || !is_dynamic)
        export_property_set(properties, "controller.quorum.auto.join.enable", NULL);
}

/* ---- internal topics ---- */

/*
 * Keys are placed by the partition count of the topic that exists. Cairn fits the replication factor of one
 * that does not exist yet to the number of brokers; Kafka would wait for three of them.
 */
static void set_internal_topics(struct export_properties *properties)
{
    static const char *const topics[][2] = {{"__consumer_offsets", "offsets.topic"},
                                            {"__transaction_state", "transaction.state.log"},
                                            {"__share_group_state", "share.coordinator.state.topic"}};
    const struct image *image = properties->state->image;
    for (size_t i = 0; i < countof(topics); i++) {
        const struct topic *topic = image_topic(image, str_of(topics[i][0]));
        const char *partitions = arena_printf(&properties->arena, "%s.num.partitions", topics[i][1]).data;
        const char *replicas = arena_printf(&properties->arena, "%s.replication.factor", topics[i][1]).data;
        const char *min_isr = arena_printf(&properties->arena, "%s.min.isr", topics[i][1]).data;
        int64_t brokers = image->brokers.count ? (int64_t)image->brokers.count : 1;
        int64_t factor = config_int(properties->config, replicas);
        set_number(properties, partitions,
                   topic ? topic->partition_count : config_int(properties->config, partitions));
        if (export_property(properties, replicas) || factor <= brokers)
            continue;
        set_number(properties, replicas, brokers);
        if (broker_option(str_of(min_isr)) && config_int(properties->config, min_isr) > brokers)
            set_number(properties, min_isr, brokers);
    }
}

/* ---- the defaults of replication ---- */

static bool has_two_replicas(const struct image *image)
{
    const struct topic *topic;
    for (size_t at = 0; image_next_visible(image, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].replicas.count == MIN_ISR_DEFAULT &&
                !image_config(image, RESOURCE_TOPIC, str_of(topic->name), MIN_ISR_CONFIG))
                return true;
    return false;
}

/* Kafka's defaults are 1. Its min.insync.replicas is the same for a partition with two replicas. */
static void set_replication(struct export_properties *properties)
{
    static const char factor_key[] = "default.replication.factor";
    const struct image *image = properties->state->image;
    const struct settings settings = {properties->config, image,
                                      (int32_t)config_int(properties->config, "node.id")};
    int64_t brokers = (int64_t)image->brokers.count, factor = config_int(properties->config, factor_key);

    if (brokers > 1 && !broker_setting_given(&settings, factor_key))
        set_number(properties, factor_key, min_of(brokers, factor));

    if (brokers <= MIN_ISR_DEFAULT || min_isr_config(&settings, STR("")) != MIN_ISR_UNSET)
        return;
    if (has_two_replicas(image))
        findings_differ(properties->findings,
                        "in Kafka " MIN_ISR_CONFIG " is 1 where nothing sets it; set it to 2 for the topics "
                        "that have three or more replicas");
    else
        set_number(properties, MIN_ISR_CONFIG, MIN_ISR_DEFAULT);
}

void export_properties_build(struct export_properties *properties)
{
    const struct config *config = properties->config;
    struct roles roles = roles_parse(config);
    set_number(properties, "node.id", config_int(config, "node.id"));
    export_property_set(properties, "process.roles", config_text(config, "process.roles"));
    take_values(properties, &config->values);
    take_values(properties, &config->unknown);
    take_providers(properties);
    check_groups(properties);
    if (export_is_for_4_4(properties->state->image))
        check_streams_of_4_4(properties);
    check_pairs(properties);
    check_cleaner(properties);
    set_listeners(properties, roles);
    set_quorum(properties, roles);
    set_internal_topics(properties);
    set_replication(properties);
    export_security(properties);
    if (roles.broker)
        findings_differ(properties->findings,
                        "Kafka acknowledges records before it flushes them; for records that survive a power "
                        "failure of all replicas, set log.flush.interval.messages=1");
}

/* ---- the file ---- */

/* Kafka reads the file as ISO 8859-1, so all but ASCII is escaped. `text` is UTF-8. */
static void put_escaped(struct buf *out, struct str text, bool is_key)
{
    for (int32_t i = 0; i < text.size;) {
        uint32_t code = (uint8_t)text.data[i];
        bool is_first = i++ == 0;
        int more = code >= 0xf0 ? 3 : code >= 0xe0 ? 2 : code >= 0xc0;
        code &= more ? 0x3fu >> more : 0xff;
        for (; more > 0 && i < text.size; more--)
            code = code << 6 | ((uint8_t)text.data[i++] & 0x3f);
        if (code > 0xffff)
            buf_printf(out, "\\u%04x\\u%04x", 0xd800 + ((code - 0x10000) >> 10), 0xdc00 + (code & 0x3ff));
        else if (code < ' ' || code > '~')
            buf_printf(out, "\\u%04x", code);
        else if (code == '\\' || (code == ' ' && is_first) || (is_key && strchr(" =:#!", (int)code)))
            buf_printf(out, "\\%c", (int)code);
        else
            buf_put_u8(out, (uint8_t)code);
    }
}

void export_properties_print(const struct export_properties *properties, struct buf *out)
{
    struct str key;
    const char *value;
    buf_printf(out, "# For Apache Kafka %s, written by `cairn export`.\n",
               export_release(properties->state->image));
    for (size_t at = 0; map_next_key(&properties->lines, &at, &key, &value);) {
        put_escaped(out, key, true);
        buf_put_u8(out, '=');
        put_escaped(out, str_of(value), false);
        buf_put_u8(out, '\n');
    }
}

void export_properties_free(struct export_properties *properties)
{
    map_free(&properties->lines);
    arena_free(&properties->arena);
}
