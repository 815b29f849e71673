/*
 * config_image.c - the image's own server.properties as defaults; see config_sources.h.
 *
 * That file describes a cluster of one node. Variables that describe another node must not be mixed with it
 * key by key: its list of voters would win over their bootstrap servers, and the node would found a cluster
 * alone. So a line counts only if the user has set nothing that says the same thing in another way.
 */
#include "broker/base/config/config_sources.h"

#include "broker/base/net/listeners.h"

#define KAFKA_IMAGE_CLUSTER_ID "5L6g3nShT-eMCtK--X86sw"

/* Each row is one setting under several keys. config_set() stores broker.id as node.id. */
static const char *const synonyms[][3] = {
    {"controller.quorum.voters", "controller.quorum.bootstrap.servers"},
    {"log.dirs", "log.dir"},
    {"inter.broker.listener.name", "security.inter.broker.protocol"},
    {"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
    {"log.roll.ms", "log.roll.hours"},
    {"log.roll.jitter.ms", "log.roll.jitter.hours"},
    {"log.flush.interval.ms", "log.flush.scheduler.interval.ms"},
};

struct merge {
    struct config_sources *sources;
    const struct draft *defaults, *given;
    struct config *config;
    struct buf *why;
};

static const char *default_of(const struct merge *merge, const char *name)
{
    const struct draft_line *line = draft_last(merge->defaults, str_of(name));
    return line ? line->value.data : "";
}

static bool is_outside_files(const struct merge *merge, const char *name)
{
    const struct draft_line *line = draft_last(merge->given, str_of(name));
    return line && line->file.size == 0 && line->value.size > 0;
}

static bool is_set(const struct config *config, struct str name)
{
    for (size_t row = 0; row < countof(synonyms); row++) {
        bool listed = false, given = false;
        for (size_t i = 0; i < countof(synonyms[row]) && synonyms[row][i]; i++) {
            listed |= str_is(name, synonyms[row][i]);
            given |= config_given(config, synonyms[row][i]) != NULL;
        }
        if (listed)
            return given;
    }
    return map_get_str(&config->values, name) != NULL;
}

/* Kafka's image has no defaults for these two once a variable is set, and does not start without them. */
static bool is_written_for_kafka(const struct merge *merge)
{
    return draft_last(merge->given, STR("process.roles")) &&
           draft_last(merge->given, STR("controller.listener.names"));
}

/* ---- listeners ---- */

/* Of "NAME://host:port", or of "NAME". */
static struct str name_of(struct str listener)
{
    const char *colon = memchr(listener.data, ':', (size_t)listener.size);
    return (struct str){listener.data, colon ? (int32_t)(colon - listener.data) : listener.size};
}

static bool has_listener(const char *list, struct str listener)
{
    struct str name = name_of(listener);
    for (struct str item; list_next(&list, &item);)
        if (name_of(item).size == name.size && strncasecmp(item.data, name.data, (size_t)name.size) == 0)
            return true;
    return false;
}

static void put_item(struct buf *list, struct str item)
{
    buf_printf(list, "%s%.*s", list->size ? "," : "", STR_ARG(item));
}

/* The same name and port on all addresses. What is malformed stays, for listeners_parse() to report. */
static void put_on_all_addresses(struct buf *list, struct str advertised)
{
    struct str name = name_of(advertised);
    int32_t colon = advertised.size - 1;
    while (colon > name.size && advertised.data[colon] != ':')
        colon--;
    if (colon <= name.size) {
        put_item(list, advertised);
        return;
    }
    put_item(list, name);
    buf_printf(list, "://%s%.*s", advertised.data[colon - 1] == ']' ? "[::]" : "0.0.0.0",
               (int)(advertised.size - colon), advertised.data + colon);
}

/*
 * Kafka's image listens on the advertised ports when KAFKA_LISTENERS is not set. Where that image would not
 * start, `listeners` stay if they have the advertised names: the advertised port is then one that the engine
 * maps to 9092.
 */
static bool follows_advertised(const struct merge *merge, const char *listeners)
{
    const char *advertised = config_given(merge->config, "advertised.listeners");
    const char *controllers = config_text(merge->config, "controller.listener.names");
    bool complete = !roles_parse(merge->config).controller, unknown = false;
    for (struct str item; list_next(&advertised, &item);) {
        complete |= has_listener(controllers, item);
        unknown |= !has_listener(listeners, item);
    }
    if (!is_outside_files(merge, "advertised.listeners"))
        return unknown && !config_given(merge->config, "listeners");
    return unknown || (complete && is_written_for_kafka(merge));
}

static enum err choose_listeners(const struct merge *merge)
{
    if (is_outside_files(merge, "listeners"))
        return OK;
    struct config *config = merge->config;
    const char *mounted = config_given(config, "listeners");
    const char *listeners = mounted ? mounted : default_of(merge, "listeners");
    bool follows = follows_advertised(merge, listeners), is_controller = roles_parse(config).controller;
    if (mounted && !follows)
        return OK;
    const char *advertised = follows ? config_given(config, "advertised.listeners") : "";
    const char *controllers = config_text(config, "controller.listener.names");
    struct buf list = {0};
    struct str item;
    for (const char *at = advertised; list_next(&at, &item);)
        put_on_all_addresses(&list, item);
    while (list_next(&listeners, &item)) {
        bool for_quorum = has_listener(controllers, item);
        if (follows ? is_controller && for_quorum && !has_listener(advertised, item)
                    : is_controller || !has_listener("CONTROLLER", item))
            put_item(&list, item);
    }
    enum err err =
        config_set(config, STR("listeners"), (struct str){(char *)list.data, (int32_t)list.size}, merge->why);
    buf_free(&list);
    return err;
}

/* ---- the quorum ---- */

/* The image's voter is node 1 at a loopback address. A controller that is not that node has to ignore it. */
static enum err check_default_voter(const struct merge *merge)
{
    struct config *config = merge->config;
    struct roles roles = roles_parse(config);
    struct listeners listeners;
    struct quorum_server voters[QUORUM_SERVERS_MAX];
    struct buf ignored = {0}; /* The node reports it. */
    int count = 0;
    bool known = roles.controller && !listeners_parse(config, roles, &listeners, &ignored) &&
                 !quorum_servers_parse(config, voters, &count, &ignored) && count == 1;
    buf_free(&ignored);
    if (!known)
        return OK;
    const struct listener *own = &listeners.list[listeners.controller];
    if (voters[0].id == config_int(config, "node.id") && voters[0].port == own->port &&
        (!*own->host || host_is_everywhere(own->host) || host_is_loopback(own->host)))
        return OK;
    return config_set(config, STR("controller.quorum.voters"), STR(""), merge->why);
}

/* ---- data ---- */

static bool holds_data(const struct merge *merge, const char *dirs)
{
    struct config_sources *sources = merge->sources;
    for (struct str dir; list_next(&dirs, &dir);)
        if (sources_has_file(sources,
                             arena_printf(&sources->arena, "%.*s/meta.properties", STR_ARG(dir)).data))
            return true;
    return false;
}

static const char *dirs_of(const struct config *config)
{
    const char *dirs = config_given(config, "log.dirs");
    return dirs ? dirs : config_given(config, "log.dir");
}

/* A node whose data is in the image's volume must not come back empty. Only log.dirs itself overrides that.
 */
static enum err keep_volume(const struct merge *merge)
{
    const char *volume = default_of(merge, "log.dirs"), *wanted = dirs_of(merge->config);
    if (!wanted || is_outside_files(merge, "log.dirs") || !holds_data(merge, volume))
        return OK;
    struct str dir;
    for (const char *at = wanted; list_next(&at, &dir);)
        if (str_is(dir, volume))
            return OK;
    sources_warn(merge->sources,
                 arena_printf(&merge->sources->arena,
                              "the node's data is in %s, so it is used instead of %s; stop the node and move "
                              "the data there, or choose the directory with KAFKA_LOG_DIRS",
                              volume, wanted));
    return config_set(merge->config, STR("log.dirs"), str_of(volume), merge->why);
}

/*
 * Only a new cluster of one node gets the default id of Kafka's image. Any other node may belong to a cluster
 * that chose its own id, and would be rejected with this one.
 */
static enum err choose_cluster_id(const struct merge *merge)
{
    struct config *config = merge->config;
    struct roles roles = roles_parse(config);
    struct quorum_server voters[QUORUM_SERVERS_MAX];
    struct buf ignored = {0};
    int count = 0;
    bool alone = !quorum_servers_parse(config, voters, &count, &ignored) &&
                 (count == 0 || (count == 1 && voters[0].id == config_int(config, "node.id")));
    bool like_kafka =
        is_written_for_kafka(merge) || !draft_last(merge->given, STR("controller.quorum.voters"));
    buf_free(&ignored);
    if (!alone || !like_kafka || !roles.broker || !roles.controller || config_given(config, "cluster.id") ||
        holds_data(merge, dirs_of(config)) || holds_data(merge, config_given(config, "metadata.log.dir")))
        return OK;
    return config_set(config, STR("cluster.id"), STR(KAFKA_IMAGE_CLUSTER_ID), merge->why);
}

enum err image_defaults_apply(struct config_sources *sources, const struct draft *defaults,
                              const struct draft *given, struct config *config, struct buf *why)
{
    const struct merge merge = {sources, defaults, given, config, why};
    bool has_quorum = is_set(config, STR("controller.quorum.voters"));
    enum err err = keep_volume(&merge);
    if (!err)
        err = choose_listeners(&merge);
    for (size_t i = defaults->lines.count; !err && i-- > 0;) { /* The later line wins. */
        const struct draft_line *line = &defaults->lines.items[i];
        if (!is_set(config, line->name))
            err = config_set(config, line->name, line->value, why);
    }
    if (!err && !has_quorum)
        err = check_default_voter(&merge);
    return err ? err : choose_cluster_id(&merge);
}
