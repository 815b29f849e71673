/* node.c - putting the parts together; see node.h. */
#include "broker/node/node.h"

#include "broker/base/net/local_call.h"
#include "broker/base/net/migration.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/share/ledger.h"
#include "broker/coordinators/share/retention_questions.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/cluster/access_rules.h"
#include "broker/core/cluster/controller_tls.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/kafka_metadata.h"
#include "broker/core/cluster/limits.h"
#include "broker/core/cluster/restored.h"
#include "broker/core/cluster/scram_fallback.h"
#include "broker/core/quorum/watchman.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/safety/safety.h"
#include "broker/front/api/api.h"
#include "broker/front/api/common/first_topics.h"
#include "broker/front/health/node_report.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/metrics/metrics.h"
#include "broker/front/http/oidc.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/node/data_loop.h"
#include "broker/node/node_metadata.h"
#include "broker/node/node_remote.h"
#include "broker/services/checkpoint/encryption.h"
#include "broker/services/mirror/names.h"
#include "broker/services/registry/registry.h"
#include "broker/services/table/tables.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- callbacks: how a component reaches those above it ---- */

static void on_closed(struct conn *conn)
{
    struct node *node = container_of(conn->server, struct node, server);
    watchman_conn_closed(&node->quorum, conn);
    api_on_closed(node->apis, conn);
    telemetry_conn_closed(&node->telemetry, conn);
}

static bool is_informed(const struct replicas *replicas)
{
    const struct node *node = replicas->owner;
    return quorum_is_fresh(&node->quorum);
}

static void on_role(struct replicas *replicas, struct partition *partition)
{
    struct node *node = replicas->owner;
    fetcher_on_role(node->loops.at[partition->loop]->replication, partition);
    coordinators_on_role(node->loops.at[partition->loop]->coordinators, partition);
    mirrors_on_role(&node->mirrors, partition);
}

static void on_moved(struct replicas *replicas, struct partition *partition, int from_loop)
{
    struct node *node = replicas->owner;
    if (partition->fetcher)
        fetcher_on_role(node->loops.at[partition->loop]->replication, partition);
    if (partition->mirror.copy)
        mirrors_on_role(&node->mirrors, partition);
    if (partition->state.leader_epoch || partition->role != PARTITION_IDLE) /* Or it has just been opened. */
        api_on_partition_moved(node->apis, partition, from_loop);
}

static void on_question(struct replicas *replicas, const struct partition *partition)
{
    struct node *node = replicas->owner;
    retention_questions_ask(&node->coordinators, partition);
}

static void on_copy_visited(struct replicas *replicas, struct partition *partition)
{
    const struct node *node = replicas->owner;
    mirror_publish_lag(&node->mirrors, partition);
}

static void on_isr(struct replicas *replicas)
{
    struct node *node = replicas->owner;
    isr_report(&node->replication);
}

static void on_dir_failed(struct replicas *replicas, struct log_dir *dir, enum err err)
{
    struct node *node = replicas->owner;
    dirs_on_failure(&node->log_dirs, dir, err);
}

static void on_offline(struct replicas *replicas)
{
    struct node *node = replicas->owner;
    dirs_report(&node->registration);
}

static void on_assignment(struct replicas *replicas)
{
    struct node *node = replicas->owner;
    assignment_report_soon(&node->registration);
}

static void on_rot(struct replicas *replicas, struct partition *partition)
{
    struct node *node = replicas->owner;
    (void)partition;
    mender_on_rot(&node->replication);
}

static void on_record(void *node, const struct meta_record *record)
{
    node_apply(node, record);
}

static void on_snapshot(void *owner, struct image *image)
{
    struct node *node = owner;
    restored_review(&node->log_dirs, image);
    node_adopt(node, image);
}

static void take_settings(void *node)
{
    node_tell_coordinators(node);
    node_take_settings(node);
}

static void on_applied(void *owner)
{
    struct node *node = owner;
    scram_fallback_on_metadata(&node->auth);
    controller_tls_check_refusal(&node->view);
    lifecycle_applied(&node->registration);
}

static void on_leader(void *owner, int32_t id, int32_t epoch)
{
    struct node *node = owner;
    admin_on_leader(node->admin, id, epoch);
}

static void on_contact(void *owner, int32_t id)
{
    struct node *node = owner;
    node_report_on_contact(&node->admin->health, id);
}

static void on_resigned(void *owner, int32_t id)
{
    struct node *node = owner;
    node_report_on_resigned(&node->admin->health, id);
}

static void on_running(void *owner)
{
    struct node *node = owner;
    api_on_running(node->apis);
    mirrors_refresh(&node->mirrors);
    replicas_pause_all(&node->replicas);
    node_remote_refresh(node->remote);
    tables_refresh(node->tables);
}

/* The final checkpoint takes group offsets and coverage from what the broker still leads. */
static bool may_leave(void *owner, bool ends)
{
    struct node *node = owner;
    return node_remote_stop(node->remote) >= (ends ? FINAL_DONE : FINAL_WRITING);
}

static bool may_part(void *owner)
{
    struct node *node = owner;
    return closing_go_on(&node->remote->backups);
}

/* ---- the beginning ---- */

static void wire_components(struct node *node)
{
    struct runtime *runtime = &node->runtime;
    struct cluster_view *view = &node->view;
    node->log_dirs = (struct log_dirs){.runtime = runtime, .view = view};
    node->peers = (struct peers){.runtime = runtime, .view = view, .server = &node->server};
    node->auth = (struct listener_auth){.runtime = runtime, .view = view, .peers = &node->peers};
    node->quorum = (struct quorum){.runtime = runtime,
                                   .view = view,
                                   .log_dirs = &node->log_dirs,
                                   .node_peers = &node->peers,
                                   .replicas = &node->replicas,
                                   .checks = SAFETY_CHECKS,
                                   .safety = mem_zalloc(sizeof(struct safety)),
                                   .hooks = {node, on_record, on_snapshot, take_settings, on_applied,
                                             on_leader, on_contact, on_resigned}};
    node->quorum.safety->quorum = &node->quorum;
    node->replication = (struct replication){.runtime = runtime,
                                             .view = view,
                                             .peers = &node->peers,
                                             .replicas = &node->replicas,
                                             .quorum = &node->quorum};
    node->mirrors = (struct mirrors){.runtime = runtime,
                                     .view = view,
                                     .loops = &node->loops,
                                     .peers = &node->peers,
                                     .replicas = &node->replicas,
                                     .quorum = &node->quorum};
    node->remote = node_remote_new(node);
    node->registration = (struct registration){.runtime = runtime,
                                               .view = view,
                                               .log_dirs = &node->log_dirs,
                                               .server = &node->server,
                                               .replicas = &node->replicas,
                                               .quorum = &node->quorum,
                                               .on_running = on_running,
                                               .may_leave = may_leave,
                                               .may_part = may_part,
                                               .owner = node};
}

static enum err init_replicas(struct node *node, bool *trusted, struct buf *why)
{
    struct replicas *replicas = &node->replicas;
    replicas->env = node->runtime.env;
    replicas->timers = &node->runtime.timers;
    replicas->logger = &node->runtime.logger;
    replicas->settings = &node->view.settings;
    replicas->node_id = node->runtime.id;
    replicas->broker_epoch = -1;
    replicas->owner = node;
    cluster_time_init(&replicas->time, env_now(replicas->env));
    replicas->is_informed = is_informed;
    replicas->on_role = on_role;
    replicas->on_moved = on_moved;
    replicas->on_copy_visited = on_copy_visited;
    replicas->on_question = on_question;
    replicas->on_isr = on_isr;
    replicas->on_dir_failed = on_dir_failed;
    replicas->on_offline = on_offline;
    replicas->on_assignment = on_assignment;
    replicas->on_flushed = fetcher_flushed;
    replicas->on_rot = on_rot;
    mender_init(&node->replication);
    node_remote_init(node->remote);
    for (size_t i = 0; i < node->log_dirs.dirs.count; i++)
        vec_push(&replicas->dirs, node->log_dirs.dirs.items[i]);
    replicas->dir_apart = node->log_dirs.metadata_apart ? node->log_dirs.metadata_dir : NULL;
    return replicas_init(replicas, trusted, why);
}

static void init_coordinators(struct node *node)
{
    node->coordinators.env = node->runtime.env;
    node->coordinators.timers = &node->runtime.timers;
    node->coordinators.logger = &node->runtime.logger;
    node->coordinators.replicas = &node->replicas;
    node->coordinators.settings = &node->view.settings;
    node->coordinators.acl_rules = &node->view.acl_rules;
    node->coordinators.budget = &node->server.budget;
    node->coordinators.node = &node->peers;
    node->coordinators.last_epoch = INT16_MAX - 1;
    node->coordinators.ask_broker = ask_broker;
    node->coordinators.mirrors = &node->mirrors;
    node->coordinators.creation_refusal = mirror_names_refusal;
    node->coordinators.kinds[COORDINATOR_GROUP] = &group_kind;
    node->coordinators.kinds[COORDINATOR_TXN] = &txn_kind;
    node->coordinators.kinds[COORDINATOR_SHARE] = &share_kind;
}

static struct registry *new_registry(struct node *node)
{
    return registry_new(&(struct registry_parts){.runtime = &node->runtime,
                                                 .view = &node->view,
                                                 .peers = &node->peers,
                                                 .replicas = &node->replicas,
                                                 .quorum = &node->quorum,
                                                 .mirrors = &node->mirrors,
                                                 .creation_refusal = mirror_names_refusal});
}

static struct tables *new_tables(struct node *node)
{
    return tables_new(&(struct tables){.runtime = &node->runtime,
                                       .view = &node->view,
                                       .peers = &node->peers,
                                       .replicas = &node->replicas,
                                       .quorum = &node->quorum,
                                       .registry = node->registry});
}

static struct apis *new_apis(struct node *node)
{
    return api_new(&(struct api_parts){.runtime = &node->runtime,
                                       .view = &node->view,
                                       .server = &node->server,
                                       .log_dirs = &node->log_dirs,
                                       .peers = &node->peers,
                                       .auth = &node->auth,
                                       .quorum = &node->quorum,
                                       .replicas = &node->replicas,
                                       .replication = &node->replication,
                                       .coordinators = &node->coordinators,
                                       .telemetry = &node->telemetry,
                                       .remote = &node->remote->remote,
                                       .mirrors = &node->mirrors,
                                       .registry = node->registry,
                                       .tables = node->tables,
                                       .describer = {node->admin, admin_describe}});
}

static struct admin *new_admin(struct node *node)
{
    const struct health health = {.runtime = &node->runtime,
                                  .view = &node->view,
                                  .server = &node->server,
                                  .log_dirs = &node->log_dirs,
                                  .auth = &node->auth,
                                  .quorum = &node->quorum,
                                  .replicas = &node->replicas,
                                  .coordinators = &node->coordinators,
                                  .remote = &node->remote->remote,
                                  .registry = node->registry,
                                  .tables = node->tables};

    return admin_new(&(struct admin){.runtime = &node->runtime,
                                     .view = &node->view,
                                     .server = &node->server,
                                     .log_dirs = &node->log_dirs,
                                     .peers = &node->peers,
                                     .auth = &node->auth,
                                     .quorum = &node->quorum,
                                     .replicas = &node->replicas,
                                     .coordinators = &node->coordinators,
                                     .telemetry = &node->telemetry,
                                     .remote = &node->remote->remote,
                                     .mirrors = &node->mirrors,
                                     .registry = node->registry,
                                     .tables = node->tables,
                                     .health = health,
                                     .routes = rest_route_tables,
                                     .answer_metrics = metrics_answer});
}

static enum err check_config(struct node *node, struct buf *why)
{
    if (!config_given(node->runtime.config, "node.id")) {
        buf_printf(why, "node.id: must be set to an id that is unique in the cluster");
        return ERR_INVALID;
    }
    if (!node->runtime.roles.broker && !node->runtime.roles.controller) {
        buf_printf(why, "process.roles: must contain broker, controller or both");
        return ERR_INVALID;
    }
    if (config_bool(node->runtime.config, "broker.rack.required") &&
        str_empty(str_of(config_given(node->runtime.config, "broker.rack")))) {
        buf_printf(why,
                   "broker.rack is empty, but broker.rack.required=true; set it to this node's zone. The "
                   "Helm chart takes it from the pod's label topology.kubernetes.io/zone, which Kubernetes "
                   "1.35 and later copy from the pod's node");
        return ERR_INVALID;
    }
    if (config_bool(node->runtime.config, BACKUP_ENABLE) &&
        !config_bool(node->runtime.config, "remote.log.storage.system.enable")) {
        buf_printf(why,
                   BACKUP_ENABLE ": a backup needs a remote store; set remote.log.storage.system.enable=true "
                                 "and remote.log.storage.url");
        return ERR_INVALID;
    }
    char number[NUMBER_TEXT];
    if (!retention_check(
            str_of(config_topic_default(node->runtime.config, topic_option(STR("retention.ms")), number)),
            why))
        return ERR_INVALID;
    enum err err = view_read_config(&node->view, why);
    if (!err)
        err = first_topics_check(node->runtime.config, why);
    if (!err)
        err = encryption_check_config(node->runtime.config, why);
    if (!err)
        err = tables_check_config(node->runtime.config, why);
    if (!err)
        err = security_open(&node->auth, why);
    return err ? err : peers_open(&node->peers, why);
}

static void init_basics(struct node *node, struct env *env, const struct config *config)
{
    wire_components(node);
    node->peers.last_sender = runtime_init(&node->runtime, env, config);
    view_init(&node->view, &node->runtime);
    struct conn_limits limits = {.request_max = (size_t)config_int(config, "socket.request.max.bytes"),
                                 .idle_ms = config_int(config, "connections.max.idle.ms"),
                                 .login_ms = config_int(config, "socket.connection.setup.timeout.ms")};
    server_init(&node->server, env, &node->runtime.timers, &node->runtime.logger, &limits);
    if (config_int(config, "queued.max.request.bytes") > 0)
        node->server.budget.most = config_int(config, "queued.max.request.bytes");
    node->server.on_closed = on_closed;
    audit_open(&node->server.audit, &node->runtime.logger, config);
    data_loops_init(node);
}

enum err node_check_config(struct env *env, const struct config *config, struct buf *why)
{
    struct node *node = mem_zalloc(sizeof *node);
    init_basics(node, env, config);
    return check_config(node, why);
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
        err = dirs_open(&node->log_dirs, why);
    if (!err)
        err = restored_open(&node->log_dirs, why);
    if (!err)
        err = node_check_dirs(&node->log_dirs, why);
    if (!err) {
        bool trusted;
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%s/%s-0", node->log_dirs.metadata_dir->path, METADATA_TOPIC);
        limits_apply(&node->view, &node->server);
        channel_init(&node->quorum);
        node->registry = node->remote->backups.registry = new_registry(node);
        node->tables = new_tables(node);
        node->admin = new_admin(node);
        err = oidc_open(&node->runtime, &node->admin->oidc, why);
        if (!err)
            err = init_replicas(node, &trusted, why);
        if (!err)
            err = quorum_open(&node->quorum, path, why);
        if (!err)
            err = controller_tls_check_log(&node->view, node->quorum.log, why);
        if (err && why->size == 0)
            buf_printf(why, "%s: %s", path, err_text(err));
        if (!err) {
            scram_fallback_read_log(&node->auth, node->quorum.log);
            access_rules_read_log(&node->view, node->quorum.log);
            node->replicas.first_new_offset = node->quorum.log->end_offset;
            init_coordinators(node);
            telemetry_init(&node->telemetry);
            node->apis = new_apis(node);
            node->admin->meters = api_meters(node->apis);
            lifecycle_start(&node->registration, trusted);
            quorum_start(&node->quorum);
            *out = node;
            return OK;
        }
    }
    mem_free(node->quorum.safety);
    mem_free(node->remote);
    mem_free(node); /* The process ends now: what was opened goes with it. */
    return err;
}

void node_stop(struct node *node)
{
    lifecycle_leave(&node->registration);
}

void node_save(struct node *node)
{
    /* Who stops containers kills them after 10 s. To hand over what this node led has taken up to 4. */
    enum { END_MS = 9000, LEAST_MS = 1000 };
    enum { PAUSE_MS = 4000 };
    if (!loops_pause_all_within(&node->loops, PAUSE_MS)) { /* For good. */
        log_event(&node->runtime.logger, LOG_ERROR, "broker",
                  "shutting down without waiting for a stalled event loop; the next start recovers the logs "
                  "as after an unclean shutdown",
                  "waited_ms=%d", PAUSE_MS);
        return;
    }
    checkpoints_log_end(&node->remote->backups);
    quorum_last_look(&node->quorum);
    int64_t left = node->registration.leaving_ms + END_MS - env_now(node->runtime.env);
    replicas_save(&node->replicas, left > LEAST_MS ? left : LEAST_MS);
}

void node_destroy(struct node *node)
{
    node->runtime.closing = true;
    data_loops_close_conns(node);
    server_close_all(&node->server);
    data_loops_fail_calls(node);
    registry_close(node->registry);
    tables_close(node->tables);
    admin_free(node->admin);
    api_close(node->apis);
    mirrors_close(&node->mirrors);
    data_loops_close(node);
    telemetry_free(&node->telemetry);
    fetchers_free(&node->replication);
    watchman_free(&node->quorum);
    address_checks_free(&node->registration.address_checks);
    colleagues_free(&node->peers);
    coordinators_free(&node->coordinators);
    matches_free(&node->coordinators);
    data_loops_fail_calls(node);
    replicas_free(&node->replicas);
    node_remote_deinit(node->remote);
    data_loops_free(node);
    quorum_close(&node->quorum);
    channel_free(&node->quorum);
    tables_free(node->tables);
    dirs_close(&node->log_dirs);
    vec_free(&node->replicas.dirs);
    view_free(&node->view);
    security_close(&node->auth);
    peers_close(&node->peers);
    mender_free(&node->replication);
    lifecycle_free(&node->registration);
    api_free(node->apis);
    registry_free(node->registry);
    runtime_free(&node->runtime);
    mem_free(node->quorum.safety);
    mem_free(node->remote);
    mem_free(node);
}

/* ---- turns ---- */

static void settle_parts(struct node *node)
{
    /* Each part can give the others work; all are quiet when nothing is touched any more. */
    do {
        replicas_settle(&node->replicas);
        api_settle(node->apis);
        quorum_settle(&node->quorum);
        registry_settle(node->registry);
        api_on_registry(node->apis);
    } while (
        (node->loops.started ? replicas_have_work(&node->replicas) : !list_empty(&node->replicas.touched)) &&
        !node->runtime.failed);
    server_flush(&node->server);
}

static void settle_local_calls(struct node *node)
{
    if (!node->runtime.failed && local_calls_serve_client(&node->server))
        settle_parts(node);
    while (!node->runtime.failed && local_calls_deliver(&node->server))
        settle_parts(node);
}

void node_settle(struct node *node)
{
    settle_parts(node);
    if (!node->runtime.failed && turns_go_on(&node->server))
        settle_parts(node);
    if (local_calls_are_due(&node->server))
        settle_local_calls(node);
    if (node->loops.started)
        migration_settle(&node->server);
    server_reap(&node->server);
    admin_settle(node->admin);
    if (node->loops.started)
        data_loops_settle(node);
}

int64_t node_next_ms(const struct node *node)
{
    bool has_work = server_has_waiting(&node->server) || local_calls_are_due(&node->server);
    return has_work ? 0 : timers_next(&node->runtime.timers);
}
