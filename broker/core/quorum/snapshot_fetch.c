/* snapshot_fetch.c - a follower gets the leader's snapshot, piece by piece (FetchSnapshot, KIP-630). */
#include "broker/base/metadata/large.h"
#include "broker/core/cluster/identity.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/quorum/snapshot_assigned.h"
#include "broker/core/replica/replicas.h"
#include "messages.h"
#include "protocol/kafka_error.h"

struct incoming {
    struct quorum *quorum;
    struct file *file;
    struct metadata_snapshot id;
    int64_t size; /* So much of it is here. */
    int64_t asked_ms;
    bool complete; /* No request is in flight: it waits for late loops. */

    struct job job;
    bool is_decoding; /* The job is running, and owns the file and the fields below. */
    struct snapshot_content content;
    enum err err;
    int32_t broker_id;         /* Whose partitions the job lists; -1: nobody's. */
    struct assigned *assigned; /* NULL: there is no list. */
};

static void fetch_part(struct incoming *incoming);

static void drop(struct incoming *incoming)
{
    file_unref(incoming->file);
    snapshot_content_free(&incoming->content);
    assigned_free(incoming->assigned);
    mem_free(incoming);
}

static void give_up(struct quorum *quorum)
{
    drop(quorum->incoming);
    quorum->incoming = NULL;
}

/* What went wrong will not be over in a moment. The leader must hear of this node in time all the same. */
static void rest(struct quorum *quorum)
{
    timer_set(&quorum->runtime->timers, &quorum->fetch_timer,
              env_now(quorum->runtime->env) + quorum->raft.config.fetch_ms / 4);
}

static void finish(struct quorum *quorum, enum err err)
{
    if (err)
        log_event(&quorum->runtime->logger, LOG_ERROR, "raft",
                  "cannot fetch or install a metadata snapshot from the quorum leader", "error=\"%s\"",
                  err_text(err));
    if (err == ERR_IO)
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    give_up(quorum);
    if (err)
        rest(quorum);
}

static bool role_has_changed(const struct quorum *quorum)
{
    return quorum->raft.durable.epoch != quorum->seen_epoch || quorum->raft.role != quorum->seen_role;
}

void snapshot_fetch_settle(struct quorum *quorum)
{
    struct incoming *incoming = quorum->incoming;
    if (incoming && incoming->complete && !role_has_changed(quorum) && !quorum->writer.write &&
        loops_try_pause(quorum->replicas->loops, ALL_LOOPS))
        finish(quorum, snapshot_install(quorum, incoming->id, incoming->file, &incoming->content));
}

void snapshot_fetch_forget(struct quorum *quorum)
{
    if (quorum->incoming && quorum->incoming->complete) /* Otherwise its response or its job frees it. */
        drop(quorum->incoming);
    quorum->incoming = NULL;
}

bool snapshot_fetch_is_decoding(const struct quorum *quorum)
{
    return quorum->incoming && quorum->incoming->is_decoding;
}

static void decode_work(struct job *job)
{
    struct incoming *incoming = container_of(job, struct incoming, job);
    struct file *file = incoming->file;
    struct buf bytes = {0};
    buf_reserve(&bytes, (size_t)incoming->size);

    incoming->err = file->ops->sync(file);
    if (!incoming->err)
        incoming->err = file->ops->read(file, 0, bytes.data, (size_t)incoming->size, &bytes.size);
    if (!incoming->err)
        incoming->err = snapshot_decode(&bytes, incoming->id, &incoming->content);
    buf_free(&bytes);

    if (!incoming->err && incoming->broker_id >= 0)
        incoming->assigned = assigned_list(incoming->content.image, incoming->broker_id);
}

struct assigned *snapshot_take_assigned(struct quorum *quorum, const struct image *image)
{
    struct incoming *incoming = quorum->incoming;
    if (!incoming || !incoming->complete || !incoming->assigned || incoming->assigned->image != image)
        return NULL;

    struct assigned *assigned = incoming->assigned;
    incoming->assigned = NULL;
    return assigned;
}

static void decode_done(struct job *job)
{
    struct incoming *incoming = container_of(job, struct incoming, job);
    struct quorum *quorum = incoming->quorum;
    if (quorum->incoming != incoming) {
        drop(incoming);
        return;
    }

    incoming->is_decoding = false;
    incoming->complete = !incoming->err;
    raft_excuse_leader(&quorum->raft, env_now(quorum->runtime->env));
    if (incoming->err)
        finish(quorum, incoming->err);
}

/* The lane is not that of the log's flushes, which the next leader may need before this job has ended. */
static void begin_decoding(struct incoming *incoming)
{
    const struct runtime *runtime = incoming->quorum->runtime;
    struct env *env = runtime->env;
    incoming->broker_id = runtime->published ? runtime->id : -1;
    incoming->job =
        (struct job){.work = decode_work, .done = decode_done, .lane = &incoming->quorum->snapshot};
    incoming->is_decoding = true;
    env->ops->submit(env, &incoming->job);
}

static int16_t error_in(const struct fetch_snapshot_response *response)
{
    if (response->error_code)
        return response->error_code;
    if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return KE_UNKNOWN_SERVER_ERROR;
    return response->topics.items[0].partitions.items[0].error_code;
}

static void on_part(void *context, enum err err, void *body, struct arena *arena)
{
    struct incoming *incoming = context;
    struct quorum *quorum = incoming->quorum;
    const struct fetch_snapshot_response *response = body;
    (void)arena;
    if (quorum->incoming != incoming) { /* Another one leads meanwhile, and his snapshot is another file. */
        drop(incoming);
        return;
    }
    if (role_has_changed(quorum)) {
        give_up(quorum); /* The same, since a moment ago. */
        return;
    }
    int16_t error = err ? KE_NETWORK_EXCEPTION : error_in(response);
    if (error) {
        give_up(quorum);
        if (error == KE_SNAPSHOT_NOT_FOUND) /* He has made a newer one since he named it. */
            quorum_pause_fetching(quorum);
        else if (!err) /* Otherwise the next question tells whether the leader is gone. */
            rest(quorum);
        return;
    }
    const struct fetch_snapshot_response_partition *part = &response->topics.items[0].partitions.items[0];
    if (part->position != incoming->size || part->unaligned_records.size < 0) {
        give_up(quorum);
        return;
    }
    raft_on_fetched(&quorum->raft, env_now(quorum->runtime->env), quorum->raft.durable.leader_id,
                    quorum->raft.high_watermark);
    quorum_note_portion(quorum, part->unaligned_records.size, incoming->asked_ms);
    size_t size = (size_t)part->unaligned_records.size;
    err = incoming->file->ops->write(incoming->file, incoming->size, part->unaligned_records.data, size);
    incoming->size += (int64_t)size;
    if (!err && incoming->size < part->size && size > 0) {
        fetch_part(incoming);
        return;
    }
    if (!err && image_snapshot_is_large(incoming->size)) {
        begin_decoding(incoming);
        return;
    }
    incoming->complete = !err;
    if (err)
        finish(quorum, err);
    else
        snapshot_fetch_settle(quorum);
}

static void fetch_part(struct incoming *incoming)
{
    struct quorum *quorum = incoming->quorum;
    struct quorum_peer *peer = quorum_peer_of(quorum, quorum->raft.durable.leader_id);
    if (!peer) {
        give_up(quorum);
        return;
    }
    struct arena arena = {0};
    struct fetch_snapshot_request *request = wire_new(&arena, fetch_snapshot_request);
    request->cluster_id = str_of(node_cluster_id(quorum->log_dirs));
    request->replica_id = quorum->runtime->id;
    request->max_bytes = quorum_portion(quorum, "controller.quorum.fetch.snapshot.max.bytes");
    wire_array(&arena, &request->topics, fetch_snapshot_request_topic, 1);
    request->topics.items[0].name = STR(METADATA_TOPIC);
    wire_array(&arena, &request->topics.items[0].partitions, fetch_snapshot_request_partition, 1);
    struct fetch_snapshot_request_partition *part = &request->topics.items[0].partitions.items[0];
    part->current_leader_epoch = quorum->raft.durable.epoch;
    part->snapshot_id.end_offset = incoming->id.offset;
    part->snapshot_id.epoch = incoming->id.epoch;
    part->position = incoming->size;
    part->replica_directory_id = quorum->raft.config.directory;
    incoming->asked_ms = env_now(quorum->runtime->env);
    peer_call(&peer->peer,
              &(struct call){.on_reply = on_part,
                             .context = incoming,
                             .key = API_FETCH_SNAPSHOT,
                             .version = 1,
                             .timeout_ms = SNAPSHOT_PART_MS},
              request);
    arena_free(&arena);
}

void snapshot_fetch(struct quorum *quorum, struct metadata_snapshot id)
{
    struct file *file = snapshot_open_part(quorum, id);
    if (!file) {
        rest(quorum);
        return;
    }
    quorum->incoming = mem_alloc(sizeof *quorum->incoming);
    *quorum->incoming = (struct incoming){.quorum = quorum, .file = file, .id = id};
    fetch_part(quorum->incoming);
}
