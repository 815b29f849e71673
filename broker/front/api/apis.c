/* apis.c - the families of handlers are wired, settled and freed; see api.h. */
#include "broker/front/api/apis.h"

#include "broker/base/quota/meters.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/partition.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/client_activity.h"
#include "broker/front/api/common/envelope.h"
#include "broker/front/api/common/first_topics.h"
#include "broker/front/api/common/quotas.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/coordinator_routes.h"
#include "broker/front/api/data/id_checks.h"
#include "broker/front/api/security/sasl_steps.h"

static void on_open(struct conn *conn)
{
    struct apis *all = container_of(conn->server->owner, struct apis, common);
    sasl_greet(&all->security, conn);
    throttle_connection(&all->common, conn);
}

static void on_reply(struct request *request, void *response)
{
    throttle_reply(request, response);
    client_activity_on_response(request, response);
}

static void wire_families(struct apis *all, const struct api_parts *parts)
{
    all->common = (struct api_common){.runtime = parts->runtime,
                                      .view = parts->view,
                                      .loop = parts->server->loop,
                                      .server = parts->server,
                                      .peers = parts->peers,
                                      .quorum = parts->quorum,
                                      .replicas = parts->replicas,
                                      .replication = parts->replication,
                                      .coordinators = parts->coordinators,
                                      .mirrors = parts->mirrors,
                                      .registry = parts->registry,
                                      .join_configs = local_configs_join};
    all->common.families =
        (struct api_families){&all->produce, &all->fetch,      &all->metadata, &all->txn,     &all->share,
                              &all->group,   &all->controller, &all->admin,    &all->security};
    all->produce = (struct produce_api){.runtime = parts->runtime,
                                        .view = parts->view,
                                        .common = &all->common,
                                        .server = parts->server,
                                        .quorum = parts->quorum,
                                        .replicas = parts->replicas};
    all->fetch = (struct fetch_api){.runtime = parts->runtime,
                                    .view = parts->view,
                                    .common = &all->common,
                                    .server = parts->server,
                                    .quorum = parts->quorum,
                                    .replicas = parts->replicas};
    all->metadata = (struct metadata_api){.runtime = parts->runtime,
                                          .view = parts->view,
                                          .common = &all->common,
                                          .log_dirs = parts->log_dirs,
                                          .quorum = parts->quorum,
                                          .replication = parts->replication,
                                          .coordinators = parts->coordinators,
                                          .buffer.runtime = parts->runtime};
    all->txn = (struct txn_api){.runtime = parts->runtime,
                                .view = parts->view,
                                .common = &all->common,
                                .quorum = parts->quorum,
                                .replicas = parts->replicas,
                                .coordinators = parts->coordinators};
    all->share = (struct share_api){.runtime = parts->runtime,
                                    .view = parts->view,
                                    .common = &all->common,
                                    .peers = parts->peers,
                                    .replicas = parts->replicas,
                                    .coordinators = parts->coordinators};
    all->group = (struct group_api){.runtime = parts->runtime,
                                    .view = parts->view,
                                    .common = &all->common,
                                    .coordinators = parts->coordinators};
    all->controller = (struct controller_api){
        .runtime = parts->runtime, .view = parts->view, .common = &all->common, .quorum = parts->quorum};
    all->admin = (struct admin_api){.runtime = parts->runtime,
                                    .view = parts->view,
                                    .server = parts->server,
                                    .log_dirs = parts->log_dirs,
                                    .auth = parts->auth,
                                    .replicas = parts->replicas,
                                    .telemetry = parts->telemetry,
                                    .remote = parts->remote,
                                    .mirrors = parts->mirrors,
                                    .registry = parts->registry,
                                    .tables = parts->tables,
                                    .describer = parts->describer};
    all->security = (struct security_api){
        .runtime = parts->runtime, .view = parts->view, .server = parts->server, .auth = parts->auth};
    all->security.peers = parts->peers;
    all->metadata.astray = (struct astray_producers){.runtime = parts->runtime, .server = parts->server};
}

struct apis *api_new_for_loop(const struct api_parts *parts)
{
    struct apis *all = mem_zalloc(sizeof *all);
    wire_families(all, parts);
    list_init(&all->common.seekers);
    list_init(&all->common.retries);
    list_init(&all->admin.walks);
    quotas_init(&all->common.quotas, parts->runtime->config);
    parts->server->owner = &all->common;
    parts->server->must_wait = api_must_wait;
    parts->server->on_request = api_on_request;
    parts->server->on_reply = on_reply;
    parts->server->route_own_call = coordinator_route_own_call;
    parts->server->loop->api = &all->common;
    all->common.meters = parts->server->loop->loops->control.api->meters;
    all->metadata.control = parts->server->loop->loops->control.api->families.metadata;
    produce_init(&all->produce);
    fetch_init(&all->fetch);
    all->fetch.has_rack = !str_empty(str_of(config_given(parts->runtime->config, "broker.rack")));
    offsets_init(&all->fetch);
    record_searches_init(&all->fetch);
    producer_ids_init(&all->txn);
    listings_init(&all->txn);
    sharing_init(&all->share);
    return all;
}

struct apis *api_new(const struct api_parts *parts)
{
    struct apis *all = api_new_for_loop(parts);
    all->admin.meters = all->common.meters = mem_zalloc(sizeof(struct meters));
    all->produce.astray = &all->metadata.astray;
    all->produce.id_checks = id_checks_new(parts->runtime, parts->server->loop, parts->registry);
    parts->server->on_open = on_open;
    parts->quorum->channel.admin.is_wanted = forward_is_wanted;
    return all;
}

const struct meters *api_meters(const struct apis *all)
{
    return all->common.meters;
}

void api_close_loop(struct apis *all)
{
    fetch_free(&all->fetch);
    offsets_free(&all->fetch);
    seekers_free(&all->common);
    metadata_buffer_free(&all->metadata.buffer);
    listings_free(&all->txn);
    sharing_close(&all->share);
}

void api_close(struct apis *all)
{
    id_checks_close(all->produce.id_checks);
    api_close_loop(all);
    connection_walks_abort(&all->admin);
    record_searches_free(&all->fetch);
    metadata_free(&all->metadata);
    retries_free(&all->common);
    producer_ids_fail(&all->txn);
}

void api_free(struct apis *all)
{
    unmade_free(&all->common);
    sharing_free(&all->share);
    verify(all->fetch.idle_watches.count == 0);
    map_free(&all->fetch.idle_watches);
    map_free(&all->security.password_verdicts);
    map_free(&all->security.password_checks);
    map_free(&all->common.txn_questions); /* Each has had its answer now, if only that there is none. */
    first_topics_free(&all->common);
    id_checks_free(all->produce.id_checks);
    produce_free(&all->produce);
    quotas_free(&all->common.quotas);
    if (all->common.loop->number == CONTROL_LOOP)
        meters_free(all->common.meters);
    mem_free(all);
}

void api_on_closed(struct apis *all, struct conn *conn)
{
    fetch_conn_closed(&all->fetch, conn);
    sharing_conn_closed(&all->share, conn);
    if (all->common.loop->number == CONTROL_LOOP)
        sasl_step_cancel(conn);
}

void api_on_metadata(struct apis *all, const struct meta_record *record)
{
    metadata_on_record(&all->metadata, record);
}

void api_on_partition_moved(struct apis *all, const struct partition *partition, int from_loop)
{
    struct loop *const *at = all->common.loop->loops->at;
    refusals_move(&at[from_loop]->api->families.produce->refusals,
                  &at[partition->loop]->api->families.produce->refusals, partition);
}

void api_on_running(struct apis *all)
{
    first_topics_begin(&all->common);
}

void api_on_registry(struct apis *all)
{
    id_checks_settle(all->produce.id_checks);
}

void api_settle(struct apis *all)
{
    fetch_settle(&all->fetch);
    seekers_settle(&all->common);
    listings_settle(&all->txn);
    sharing_settle(&all->share);
}
