/* node.c - putting the parts together; see node.h. */
#include "broker/node/node.h"

#include "broker/api/api.h"
#include "broker/cluster/kafka_metadata.h"
#include "broker/cluster/stored_configs.h"
#include "broker/group/group.h"
#include "broker/http/admin.h"
#include "broker/replica/strays.h"
#include "broker/share/ledger.h"
#include "common/bugs.h"

#include <stdio.h>
#include <stdlib.h>

static void on_controller_timer(struct timer *timer);

/* ---- metadata ---- */

/* A name server may be dead when this node wants to go there. */
static void meet(struct node *node, const struct meta_broker *broker)
{
    for (int32_t i = 0; i < broker->endpoint_count; i++) {
        char host[HOST_MAX];
        snprintf(host, sizeof host, "%.*s", STR_ARG(broker->endpoints[i].host));
        env_meet(node->env, host);
    }
}

static struct str name_of(const struct node *node, char id[16])
{
    return (struct str){id, snprintf(id, 16, "%d", node->id)};
}

const struct map *node_own_settings(const struct node *node, const struct image *image)
{
    char id[16];
    const struct config_set *own = image_config_set(image, RESOURCE_BROKER, name_of(node, id));
    return own ? &own->values : NULL;
}

/* The shell reads the keys anew, even if the setting is the same as before: the file may be another one. */
static void note_keys(struct node *node, const struct meta_record *record)
{
    char id[16];
    if (record->type == META_CONFIG && record->config.type == RESOURCE_BROKER &&
        str_eq(record->config.name, name_of(node, id)))
        node->keys_changed |= option_is_key(record->config.key);
}

/* Settings of this broker have changed. */
static void configure(struct node *node)
{
    replicas_configure(&node->replicas, STR_NULL);
    limits_apply(node);
}

void node_take_settings(struct node *node)
{
    if (node->settings_due)
        configure(node);
    node->settings_due = false;
}

/* Such a one is never published, and has listeners all the same. */
static bool only_controls(const struct node *node)
{
    return node->roles.controller && !node->roles.broker;
}

void node_apply(struct node *node, const struct meta_record *record)
{
    if (record->type != META_CONFIG || record->config.type != RESOURCE_BROKER)
        node_take_settings(node);
    struct topic *gone =
        record->type == META_TOPIC_GONE ? image_topic_by_id(node->image, record->topic.id) : NULL;
    if (gone)
        topic_ref(gone);
    admin_on_record(node->admin, record);
    if (!node->published)
        strays_note_record(&node->replicas, record);
    if (!has_bug(BUG_IDS_PASSED_OVER) || record->type != META_PRODUCER_IDS || node->controller)
        image_apply(node->image, record);
    if (record->type == META_CLUSTER)
        node_join_cluster(node);
    if (record->type == META_BROKER)
        meet(node, &record->broker);
    /* Only a record about this very process is sure to be new. The first comes before it is published. */
    if (record->type == META_BROKER && uuid_eq(record->broker.incarnation, node->incarnation))
        replicas_compare_wall(&node->replicas, node->decided_ms);
    if (record->type == META_FEATURE ||
        (record->type == META_CONFIG && record->config.type == RESOURCE_BROKER))
        dirs_note_cordons(node);
    note_keys(node, record);
    if (node->published || only_controls(node))
        stored_configs_on_record(node, record);
    if (only_controls(node) && record->type == META_CONFIG && record->config.type == RESOURCE_BROKER)
        limits_apply(node);
    if (node->published) {
        switch (record->type) {
        case META_PARTITION: replicas_update(&node->replicas, &record->partition); break;
        case META_TOPIC_GONE:
            replicas_topic_gone(&node->replicas, gone);
            groups_topic_gone(&node->coordinators, gone);
            ledgers_topic_gone(&node->coordinators, gone->id);
            break;
        case META_BROKER:
            fetchers_readdress(node);
            if (!record->broker.fenced)
                replicas_broker_back(&node->replicas, record->broker.id);
            break;
        case META_CONFIG:
            if (record->config.type == RESOURCE_TOPIC)
                replicas_configure(&node->replicas, record->config.name);
            else if (record->config.type == RESOURCE_BROKER)
                node->settings_due = true;
            else if (record->config.type == RESOURCE_CLIENT_METRICS)
                node->telemetry.subscriptions.stale = true;
            break;
        default: break;
        }
        api_on_metadata(node, record);
    }
    topic_unref(gone);
}

void node_adopt(struct node *node, struct image *image)
{
    struct image *old = node->image;
    struct image_broker *broker;
    node->image = image;
    image->topics_version = old->topics_version + 1; /* Who goes by it must not take them for the same. */
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        meet(node, &broker->info);
        if (node->published)
            api_on_metadata(node, &(struct meta_record){.type = META_BROKER, .broker = broker->info});
    }
    node->settings.image = image;
    node->keys_changed |= node_own_settings(node, image) || node_own_settings(node, old);
    if (image->cluster_id)
        node_join_cluster(node);
    dirs_note_cordons(node);
    if (node->published || only_controls(node))
        stored_configs_log_all(node);
    if (only_controls(node))
        limits_apply(node);
    if (node->published) {
        struct topic *topic;
        for (size_t at = 0; map_next(&old->topics, &at, &topic);)
            if (!image_topic_by_id(image, topic->id)) {
                strays_topic_missing(&node->replicas, topic);
                groups_topic_gone(&node->coordinators, topic);
                ledgers_topic_gone(&node->coordinators, topic->id);
            }
        for (size_t at = 0; map_next(&image->topics, &at, &topic);)
            for (int32_t i = 0; i < topic->partition_count && !has_bug(BUG_SNAPSHOT_UNTOLD); i++)
                replicas_update(&node->replicas, &topic->partitions[i]);
        configure(node);
        node->telemetry.subscriptions.stale = true;
        fetchers_readdress(node);
    }
    image_free(old);
}

/* ---- the beginning ---- */

/*
 * A voter is known by the directory that holds its promises. If it went by another one, it would still be
 * believed after it had lost them.
 */
static enum err find_metadata_dir(struct node *node, struct buf *why)
{
    const char *given = config_given(node->config, "metadata.log.dir");
    uint8_t random[16];
    if (!given)
        node->metadata_dir = node->dirs.items[0];
    for (size_t i = 0; given && i < node->dirs.count; i++)
        if (strcmp(node->dirs.items[i]->path, given) == 0)
            node->metadata_dir = node->dirs.items[i];
    if (node->metadata_dir)
        return OK;
    node->metadata_apart = true;
    node->env->ops->random(node->env, random, sizeof random);
    return log_dir_open(node->env->disk, &node->logger, given, node->id, uuid_make(random),
                        &node->metadata_dir, why);
}

static enum err open_dirs(struct node *node, struct buf *why)
{
    const char *list = config_given(node->config, "log.dirs");
    struct str item;
    enum err err = OK;
    for (const char *at = list ? list : config_text(node->config, "log.dir");
         !err && list_next(&at, &item);) {
        uint8_t random[16];
        struct log_dir *dir = NULL;
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%.*s", STR_ARG(item));
        node->env->ops->random(node->env, random, sizeof random);
        err = log_dir_open(node->env->disk, &node->logger, path, node->id, uuid_make(random), &dir, why);
        if (dir)
            vec_push(&node->dirs, dir);
        if (err == ERR_IO && !dirs_hold_metadata(node, path)) {
            log_event(&node->logger, LOG_ERROR, "replica",
                      "a data directory cannot be used; its replicas stay offline", "dir=%s error=\"%s\"",
                      path, err_text(err));
            why->size = 0;
            err = OK;
        }
    }
    if (!err && !dirs_any_left(node)) {
        buf_printf(why, "log.dirs: none of the directories can be used");
        err = ERR_IO;
    }
    if (!err)
        err = find_metadata_dir(node, why);
    return err ? err : node_check_dirs(node, why);
}

/* Of the life before: the controller trusts this broker's replicas if it ended in order (KIP-966). */
static int64_t previous_epoch(const struct node *node, bool trusted)
{
    int64_t epoch = trusted ? node->dirs.items[0]->broker_epoch : -1;
    for (size_t i = 0; i < node->dirs.count; i++)
        if (node->dirs.items[i]->broker_epoch != epoch)
            return -1;
    return epoch;
}

static void on_closed(struct conn *conn)
{
    watchman_conn_closed(conn);
    fetch_conn_closed(conn);
    sharing_conn_closed(conn);
    telemetry_conn_closed(&((struct node *)conn->server->owner)->telemetry, conn);
}

static bool is_informed(const struct replicas *replicas)
{
    return quorum_is_fresh(&((const struct node *)replicas->owner)->quorum);
}

static void on_role(struct replicas *replicas, struct partition *partition)
{
    struct node *node = replicas->owner;
    fetcher_on_role(replicas, partition);
    coordinators_on_role(&node->coordinators, partition);
}

static enum err init_replicas(struct node *node, struct buf *why)
{
    bool trusted;
    struct replicas *replicas = &node->replicas;
    replicas->env = node->env;
    replicas->timers = &node->timers;
    replicas->logger = &node->logger;
    replicas->settings = &node->settings;
    replicas->node_id = node->id;
    replicas->broker_epoch = -1;
    replicas->owner = node;
    replicas->is_informed = is_informed;
    replicas->on_role = on_role;
    replicas->on_isr = isr_report;
    replicas->on_dir_failed = dirs_on_failure;
    replicas->on_offline = dirs_report;
    replicas->on_flushed = fetcher_flushed;
    replicas->on_rot = mender_on_rot;
    mender_init(node);
    for (size_t i = 0; i < node->dirs.count; i++)
        vec_push(&replicas->dirs, node->dirs.items[i]);
    replicas->dir_apart = node->metadata_apart ? node->metadata_dir : NULL;
    enum err err = replicas_init(replicas, &trusted, why);
    node->previous_epoch = previous_epoch(node, trusted);
    return err;
}

static enum err check_config(struct node *node, struct buf *why)
{
    if (!config_given(node->config, "node.id")) {
        buf_printf(why, "node.id: every node needs a number of its own");
        return ERR_INVALID;
    }
    if (!node->roles.broker && !node->roles.controller) {
        buf_printf(why, "process.roles: neither broker nor controller");
        return ERR_INVALID;
    }
    char number[NUMBER_TEXT];
    if (!retention_check(
            str_of(config_topic_default(node->config, topic_option(STR("retention.ms")), number)), why))
        return ERR_INVALID;
    enum err err = listeners_parse(node->config, node->roles, &node->listeners, why);
    if (!err)
        err = acl_rules_init(&node->acl_rules, str_of(config_text(node->config, "authorizer.class.name")),
                             str_of(config_text(node->config, "super.users")),
                             config_bool(node->config, "allow.everyone.if.no.acl.found"), why);
    for (int i = 0; !err && i < node->listeners.count; i++)
        if (!*node->listeners.list[i].advertised && !*node->host_name)
            node->env->ops->host_name(node->env, node->host_name, sizeof node->host_name);
    if (!err)
        err = first_topics_check(node->config, why);
    return err ? err : security_open(node, why);
}

static void greet(struct conn *conn)
{
    sasl_greet(conn);
    throttle_connection(conn);
}

static void init_basics(struct node *node, struct env *env, const struct config *config)
{
    uint64_t seed;
    uint8_t random[16];
    env->ops->random(env, &seed, sizeof seed);
    env->ops->random(env, random, sizeof random);
    node->env = env;
    node->timers.listens = true;
    node->config = config;
    node->prng.state = seed;
    node->incarnation = uuid_make(random);
    node->last_sender = get_be64(random);
    node->id = (int32_t)config_int(config, "node.id");
    node->roles = roles_parse(config);
    node->broker_epoch = node->previous_epoch = -1;
    node->image = image_new();
    node->settings = (struct settings){config, node->image, node->id};
    node->logger = (struct logger){.env = env,
                                   .budget = &node->log_budget,
                                   .node_id = node->id,
                                   .level = LOG_INFO,
                                   .json = strcmp(config_text(config, "log.format"), "json") == 0};
    log_level_parse(config_text(config, "log.level"), &node->logger.level);
    node->controller_timer.fire = on_controller_timer;
    list_init(&node->knocks);
    list_init(&node->seekers);
    list_init(&node->retries);
    list_init(&node->listings);
    struct conn_limits limits = {.request_max = (size_t)config_int(config, "socket.request.max.bytes"),
                                 .idle_ms = config_int(config, "connections.max.idle.ms"),
                                 .login_ms = config_int(config, "socket.connection.setup.timeout.ms")};
    server_init(&node->server, env, &node->timers, &node->logger, &limits);
    if (config_int(config, "queued.max.request.bytes") > 0)
        node->server.budget.most = config_int(config, "queued.max.request.bytes");
    quotas_init(&node->quotas, config);
    node->server.owner = node;
    node->server.must_wait = api_must_wait;
    node->server.on_request = api_on_request;
    node->server.on_reply = throttle_reply;
    node->server.on_open = greet;
    node->server.on_closed = on_closed;
}

enum err node_create(struct env *env, const struct config *config, struct node **out, struct buf *why)
{
    enum err err = kafka_metadata_refuse_all(env->disk, config, why);
    if (err)
        return err;
    struct node *node = mem_zalloc(sizeof *node);
    init_basics(node, env, config);
    err = check_config(node, why);
    if (!err)
        err = open_dirs(node, why);
    if (!err) {
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%s/%s-0", node->metadata_dir->path, METADATA_TOPIC);
        limits_apply(node);
        channel_init(node);
        node->admin = admin_new(node);
        err = init_replicas(node, why);
        if (!err)
            err = quorum_open(node, path, why);
        if (err && why->size == 0)
            buf_printf(why, "%s: %s", path, err_text(err));
        if (!err) {
            node->replicas.first_new_offset = node->quorum.log->end_offset;
            api_init(node);
            lifecycle_start(node);
            quorum_start(&node->quorum);
            *out = node;
            return OK;
        }
    }
    mem_free(node); /* The process ends now: what was opened goes with it. */
    return err;
}

void node_stop(struct node *node)
{
    lifecycle_leave(node);
}

void node_save(struct node *node)
{
    /* Who stops containers kills them after 10 s. To hand over what this node led has taken up to 4. */
    enum { END_MS = 9000, LEAST_MS = 1000 };
    quorum_last_look(&node->quorum);
    int64_t left = node->leaving_ms + END_MS - env_now(node->env);
    replicas_save(&node->replicas, left > LEAST_MS ? left : LEAST_MS);
}

void node_destroy(struct node *node)
{
    node->closing = true;
    server_close_all(&node->server);
    admin_free(node->admin);
    api_free(node);
    fetchers_free(node);
    watchman_free(node);
    colleagues_free(node);
    map_free(&node->txn_questions); /* Each has had its answer now, if only that there is none. */
    coordinators_free(&node->coordinators);
    matches_free(&node->coordinators);
    replicas_free(&node->replicas);
    controller_free(node->controller);
    node->controller = NULL; /* Whoever waits for the quorum may look. */
    quorum_close(&node->quorum);
    channel_free(node);
    for (size_t i = 0; i < node->dirs.count; i++)
        log_dir_close(node->dirs.items[i]);
    if (node->metadata_apart)
        log_dir_close(node->metadata_dir);
    vec_free(&node->dirs);
    vec_free(&node->replicas.dirs);
    image_free(node->image);
    acl_rules_free(&node->acl_rules);
    security_close(node);
    timer_cancel(&node->timers, &node->mender.timer);
    timer_cancel(&node->timers, &node->heartbeat);
    timer_cancel(&node->timers, &node->internal_growth.timer);
    timer_cancel(&node->timers, &node->first_topics);
    map_free(&node->topics_met);
    timer_cancel(&node->timers, &node->controller_timer);
    vec_free(&node->timers.heap);
    mem_free(node);
}

/* ---- turns ---- */

static void on_controller_timer(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, controller_timer);
    if (!node->controller)
        return;
    int64_t now = env_now(node->env), end;
    node->controller->wall_ms = env_wall(node->env);
    watchman_listen(node, now - timer->at_ms);
    controller_tick(node->controller, now);
    quorum_append_decided(&node->quorum, &end);
    int64_t next = controller_deadline(node->controller);
    timer_set(&node->timers, timer, next > now ? next : now + 1);
}

static void settle_parts(struct node *node)
{
    /* Each part can give the others work; all are quiet when nothing is touched any more. */
    do {
        replicas_settle(&node->replicas);
        api_settle(node);
        quorum_settle(&node->quorum);
    } while (!list_empty(&node->replicas.touched) && !node->failed);
    server_flush(&node->server);
}

void node_settle(struct node *node)
{
    settle_parts(node);
    if (!node->failed && turns_go_on(&node->server))
        settle_parts(node);
    node->server.pouring = false;
    server_reap(&node->server);
    admin_settle(node->admin);
}

void node_tick(struct node *node)
{
    timers_fire(&node->timers, env_now(node->env));
    node_settle(node);
}

int64_t node_next_ms(const struct node *node)
{
    return turns_wait(&node->server.turns) || !list_empty(&node->line.batches) ? 0
                                                                               : timers_next(&node->timers);
}
