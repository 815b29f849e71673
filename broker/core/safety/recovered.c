/* recovered.c - see recovered.h. */
#include "broker/core/safety/recovered.h"

#include "broker/base/metadata/tiers.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/cluster/import_plan.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"

#include <stdio.h>
#include <stdlib.h>

enum { CHUNK_BYTES = 256 * 1024, DECIMAL = 10 };

void recovered_encode(const struct image *image, const struct quorum_server *voter, struct uuid directory,
                      struct buf *out)
{
    struct voters_record_endpoint endpoint = {STR("CONTROLLER"), str_of(voter->host), (uint16_t)voter->port};
    struct voters_record_voter only = {.voter_id = voter->id,
                                       .voter_directory_id = directory,
                                       .endpoints = {&endpoint, 1},
                                       .kraft_version_feature.max_supported_version = KRAFT_VERSION};
    struct kafka_metadata metadata = {.image = image_clone(image), .timestamp = image_recovery(image).ms};
    struct import_plan plan;

    import_plan_make(&plan, voter->id, &metadata, &(struct voters_record){.voters = {&only, 1}},
                     &(struct findings){0});
    buf_put(out, plan.snapshot.data, plan.snapshot.size);
    import_plan_free(&plan);
}

/* ---- an outdated node ---- */

static void explain(const struct quorum *quorum, struct buf *text)
{
    const char *file = config_origin(quorum->runtime->config, STR("node.id")),
               *line = strstr(file, ", line ");
    buf_printf(text,
               "the quorum was recovered without this node, whose metadata is from before that. Nothing was "
               "erased. To set its metadata aside and join the recovered cluster, run `cairn quorum recover "
               "--join %.*s`, and start it again",
               STR_ARG(line ? ((struct str){file, (int32_t)(line - file)}) : STR("FILE")));
}

static void stop(struct quorum *quorum)
{
    char path[SEGMENT_PATH_MAX];
    struct buf text = {0};
    if (quorum->runtime->failed || has_bug(BUG_OUTDATED_ADMITTED))
        return;

    bool is_written = safety_write_marker(quorum, RECOVERED_FILE, path);
    buf_printf(&text, "shutting down: ");
    explain(quorum, &text);
    log_event(&quorum->runtime->logger, LOG_ERROR, "raft", (const char *)text.data,
              "end_offset=%lld marker=%s written=%d", (long long)quorum->log->end_offset, path, is_written);
    buf_free(&text);
    quorum->runtime->failed = true;
}

static void on_response(struct quorum *quorum, const struct fetch_response *response)
{
    if (response->is_outdated)
        stop(quorum);
}

/* ---- the survivor's offer ---- */

static bool is_offering(const struct quorum *quorum, const struct recovery *last)
{
    return last->ms && last->survivor_id == quorum->runtime->id && last->voter_id != last->survivor_id &&
           quorum->raft.durable.epoch == last->epoch;
}

static void describe_fetch(const struct quorum *quorum, const struct safety_fetch *fetch)
{
    struct recovery last = image_recovery(quorum->view->image);
    if (!last.ms)
        return;

    wire_array(fetch->arena, &fetch->request->recoveries, fetch_request_recovery, 1);
    fetch->request->recoveries.items[0] = (struct fetch_request_recovery){
        .ms = last.ms, .epoch = last.epoch, .offered_to = is_offering(quorum, &last) ? last.voter_id : -1};
}

static void send_wanted_chunk(struct quorum *quorum, struct quorum_peer *from,
                              const struct fetch_response *response);

static void on_chunk_sent(void *context, enum err err, void *response, struct arena *arena)
{
    struct quorum_peer *peer = context;
    (void)arena;
    if (!err)
        send_wanted_chunk(peer->quorum, peer, response);
}

static void send_chunk(struct quorum_peer *to, struct file *file, int64_t pos)
{
    struct arena arena = {0};
    struct fetch_request_partition partition = {.current_leader_epoch = -1, .last_fetched_epoch = -1};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {.cluster_id = str_of(node_cluster_id(to->quorum->log_dirs)),
                                    .replica_state = {-1, -1},
                                    .topics = {&topic, 1}};
    uint8_t *chunk = arena_alloc(&arena, CHUNK_BYTES);
    size_t size;

    describe_fetch(to->quorum, &(struct safety_fetch){.request = &request, .arena = &arena});
    verify(request.recoveries.count == 1);
    if (file->ops->read(file, pos, chunk, CHUNK_BYTES, &size) == OK) {
        request.recoveries.items[0].position = pos;
        request.recoveries.items[0].size = file->ops->size(file);
        request.recoveries.items[0].chunk = (struct bytes){chunk, (int32_t)size};
        peer_call(&to->peer, &(struct call){on_chunk_sent, to, API_FETCH, 18, SNAPSHOT_PART_MS}, &request);
    }
    arena_free(&arena);
}

static void send_wanted_chunk(struct quorum *quorum, struct quorum_peer *from,
                              const struct fetch_response *response)
{
    if (response->error_code != KE_SNAPSHOT_NOT_FOUND || response->wanted_position < 0)
        return;

    struct disk *disk = quorum->runtime->env->disk;
    struct recovery last = image_recovery(quorum->view->image);
    if (!is_offering(quorum, &last) || peer_asked_ms(&from->peer) != INT64_MAX)
        return;

    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    snapshot_path(quorum, quorum->snapshot, path);
    if (disk->ops->open(disk, path, FILE_READ_ONLY, &file) == OK)
        send_chunk(from, file, response->wanted_position);
    file_unref(file);
}

/* ---- the chosen voter ---- */

/* Before the first election of the new quorum, nobody counts on anything that this voter has promised. */
static void regain_vote(struct quorum *quorum, const struct recovery *last)
{
    struct raft_durable *durable = &quorum->raft.durable;
    if (!last->ms || last->voter_id != quorum->runtime->id || durable->epoch > last->epoch)
        return;

    durable->lost_disk = durable->lost_records = durable->lost_vote = false;
    quorum->raft.save = true;
}

/* The snapshot gets the next offset, so that the survivor fetches it and learns the voter's directory. */
static enum err install(struct quorum *quorum, struct image *image)
{
    const struct listener *own = &quorum->view->listeners.list[quorum->view->listeners.controller];
    struct quorum_server self = {.id = quorum->runtime->id, .port = own->advertised_port};
    snprintf(self.host, sizeof self.host, "%s", node_host(quorum->view, own));

    struct recovery last = image_recovery(image);
    struct metadata_snapshot id = {last.offset + 1, last.epoch};
    if (last.voter_id != self.id || last.epoch <= quorum->raft.durable.epoch || !image->cluster_id)
        return ERR_INVALID;

    struct buf bytes = {0};
    struct snapshot_content content = {0};
    image->epoch = id.epoch;
    recovered_encode(image, quorum->place_known ? quorum_server_of(quorum, self.id) : &self,
                     quorum->raft.config.directory, &bytes);

    struct file *file = snapshot_open_part(quorum, id);
    enum err err = file ? file->ops->write(file, 0, bytes.data, bytes.size) : ERR_IO;
    if (!err)
        err = snapshot_install(quorum, id, file, &content);
    file_unref(file);
    snapshot_content_free(&content);
    buf_free(&bytes);
    if (err)
        return err;

    /* It leads at once, or other empty controllers could hold an election in the epoch that it tells them. */
    regain_vote(quorum, &last);
    raft_become(&quorum->raft, RAFT_UNATTACHED, last.epoch, -1, env_now(quorum->runtime->env));
    raft_campaign(&quorum->raft, env_now(quorum->runtime->env), true);
    return OK;
}

static void take_chunk(struct quorum *quorum, const struct fetch_request_recovery *offer)
{
    struct buf *offered = &quorum->safety->offered_snapshot;
    if (offer->position == (int64_t)offered->size && offer->chunk.size > 0)
        buf_put(offered, offer->chunk.data, (size_t)offer->chunk.size);

    bool is_complete = offer->size > 0 && (int64_t)offered->size >= offer->size;
    if (!is_complete || quorum->writer.write || quorum->incoming ||
        !loops_try_pause(quorum->replicas->loops, ALL_LOOPS))
        return;

    struct snapshot_content content = {0};
    enum err err = snapshot_decode(offered, (struct metadata_snapshot){.offset = 1}, &content);
    if (!err)
        err = install(quorum, content.image);
    if (err)
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    else
        log_event(&quorum->runtime->logger, LOG_INFO, "raft",
                  "took the recovered metadata from a broker; this controller is the only voter",
                  "offset=%lld", (long long)quorum->log->end_offset);
    snapshot_content_free(&content);
    buf_free(offered);
}

static enum err recovered_open(struct quorum *quorum, struct buf *why)
{
    struct recovery last = image_recovery(quorum->view->image);
    enum err err = safety_refuse_marker(quorum, RECOVERED_FILE, why);
    if (err == ERR_INVALID)
        explain(quorum, why);
    else if (!err)
        regain_vote(quorum, &last);
    return err;
}

static void recovered_close(struct quorum *quorum)
{
    buf_free(&quorum->safety->offered_snapshot);
}

/* ---- requests ---- */

static bool is_same_cluster(const struct quorum *quorum, struct str cluster_id)
{
    const char *own = node_cluster_id(quorum->log_dirs);
    return !own || str_is(cluster_id, own);
}

/* A cluster that was restored from the remote store has the same id, and may be the later one. */
static bool is_superseded(const struct quorum *quorum, const struct recovery *own, int64_t other_ms)
{
    const char *restored =
        image_config(quorum->view->image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    return other_ms > own->ms && (!restored || other_ms > strtoll(restored, NULL, DECIMAL));
}

/* A node of an earlier release names no recovery, so its offset decides. A search for the leader has none. */
static bool must_stop(const struct fetch_request *asked, const struct recovery *own, int64_t other_ms)
{
    const struct fetch_request_partition *from = &asked->topics.items[0].partitions.items[0];
    if (asked->callers.count < 1 && from->fetch_offset == 0)
        return from->current_leader_epoch > 0 && from->current_leader_epoch < own->epoch;
    if (from->fetch_offset == 0 || other_ms >= own->ms || (!other_ms && from->fetch_offset >= own->offset))
        return false;

    const struct fetch_request_caller *caller = asked->callers.count > 0 ? asked->callers.items : NULL;
    return !caller || caller->is_controller || other_ms != own->previous_ms ||
           caller->committed_offset >= own->kept_offset || from->last_fetched_epoch > own->kept_epoch;
}

static int16_t on_fetch(struct quorum *quorum, struct request *request)
{
    static const struct fetch_request_recovery none = {.offered_to = -1};
    const struct fetch_request *asked = request->body;
    const struct fetch_request_recovery *other =
        asked->recoveries.count > 0 ? asked->recoveries.items : &none;
    struct recovery own = image_recovery(quorum->view->image);
    if ((!own.ms && !other->ms) || !is_same_cluster(quorum, asked->cluster_id))
        return KE_NONE;

    struct fetch_response *response = wire_new(&request->arena, fetch_response);
    bool is_empty = quorum->log->end_offset == 0;
    if (is_empty && other->offered_to == quorum->runtime->id && other->epoch > quorum->raft.durable.epoch) {
        founding_on_fetch(quorum, request);
        take_chunk(quorum, other);
        response->error_code = quorum->log->end_offset ? KE_NOT_CONTROLLER : KE_SNAPSHOT_NOT_FOUND;
        response->wanted_position = (int64_t)quorum->safety->offered_snapshot.size;
    } else if (!is_empty && is_superseded(quorum, &own, other->ms)) {
        stop(quorum);
        response->error_code = KE_NOT_CONTROLLER;
    } else if (must_stop(asked, &own, other->ms)) {
        if (asked->callers.count > 0 && server_may_complain(quorum->node_peers->server))
            log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                      "rejected a node whose metadata is from before the recovery of the quorum",
                      "node_id=%d", asked->callers.items[0].node_id);

        /* Release 1.2.0 exits for these errors, a quorum leader only for the first. */
        bool is_controller = asked->callers.count > 0 && asked->callers.items[0].is_controller;
        response->error_code = is_controller ? SECOND_CLUSTER_ERROR : COMMITTED_BATCH_ERROR;
        response->is_outdated = true;
    } else {
        return KE_NONE;
    }
    request_reply(request, response);
    return SAFETY_ANSWERED;
}

/* The sender of a Vote or BeginQuorumEpoch request answers this error with a fetch. */
static int16_t on_vote(struct quorum *quorum, struct request *request)
{
    const struct vote_request *asked = request->body;
    int64_t offset = asked->topics.items[0].partitions.items[0].last_offset;
    if (offset <= 0 || offset >= image_recovery(quorum->view->image).offset ||
        !is_same_cluster(quorum, asked->cluster_id))
        return KE_NONE;

    struct vote_response_partition partition = {.error_code = KE_INVALID_VOTER_KEY, .leader_id = -1};
    struct vote_response_topic topic = {.topic_name = STR(METADATA_TOPIC), .partitions = {&partition, 1}};
    request_reply(request, &(struct vote_response){.topics = {&topic, 1}});
    return SAFETY_ANSWERED;
}

/* Whatever its epoch, nobody can have been elected without the only voter. */
static int16_t on_begin(struct quorum *quorum, struct request *request)
{
    const struct begin_quorum_epoch_request *asked = request->body;
    struct recovery own = image_recovery(quorum->view->image);
    if (!own.ms || !is_same_cluster(quorum, asked->cluster_id))
        return KE_NONE;

    bool leads_alone =
        quorum->raft.role == RAFT_LEADER && quorum->raft.voters.count == 1 && !quorum->raft.leaving;
    if (asked->topics.items[0].partitions.items[0].leader_epoch > own.epoch && !leads_alone)
        return KE_NONE;

    struct begin_quorum_epoch_response_partition partition = {.error_code = KE_INVALID_VOTER_KEY,
                                                              .leader_id = -1};
    struct begin_quorum_epoch_response_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    request_reply(request, &(struct begin_quorum_epoch_response){.topics = {&topic, 1}});
    return SAFETY_ANSWERED;
}

const struct safety_check RECOVERED_CHECK = {
    .marker = RECOVERED_FILE,
    .start[SAFETY_OPEN] = recovered_open,
    .close = recovered_close,
    .on_request =
        {[SAFETY_SCREEN_FETCH] = on_fetch, [SAFETY_SCREEN_VOTE] = on_vote, [SAFETY_SCREEN_BEGIN] = on_begin},
    .describe_fetch = describe_fetch,
    .on_any_response = send_wanted_chunk,
    .on_response = on_response,
};
