/*
 * mend.c - records that have rotted on disk come back from another replica.
 *
 * The leader is asked for the batches that should stand there; by the leader himself the others in sync are,
 * one after the other until somebody has good ones. These take the place of the bad ones
 * (../../storage/scrub.h). Nothing is deleted for it, and the replica stays in sync: it lacks no more than
 * before at any time. An answer ends with the other's segment at the latest, and his begin elsewhere than
 * ours: what it leaves of the place is asked for next.
 *
 * Compaction can have made other batches on each replica. Then this one has to be copied anew as a whole: the
 * controller takes it out of the ISR as soon as there are enough others in sync, and lets another one lead;
 * only then does it throw away what it has (replica/renewal.c). So does a leader whose records have rotted
 * before anybody had a copy: no follower gets past them, and nothing would be committed any more.
 */
#include "broker/core/cluster/peers.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replication/replication.h"
#include "messages.h"
#include "storage/scrub.h"

enum { CALL_TIMEOUT_MS = 10000, AGAIN_MS = 10000, PIECE_BYTES = 1 << 20 };

static void ask_next(struct replication *replication);

static void look_around_in(struct replication *replication, int64_t ms)
{
    timer_set(&replication->runtime->timers, &replication->mender.timer,
              env_now(replication->runtime->env) + ms);
}

/* The partition in hand; NULL: it is gone, its log is another one by now, or its loop is late. */
static struct partition *in_hand(const struct replication *replication)
{
    const struct mender *mender = &replication->mender;
    struct partition *partition = replicas_peek(replication->replicas, mender->topic_id, mender->index);
    return partition && partition->number == mender->number && partition->log &&
                   partition_try_pause(partition)
               ? partition
               : NULL;
}

/* What a follower has that is not committed yet can still be replaced by the leader. */
static const struct rot *find_rot(const struct partition *partition, int64_t now_ms)
{
    for (size_t i = 0; partition->log && i < partition->log->rotten.count; i++) {
        const struct rot *rot = &partition->log->rotten.items[i];
        if ((rot->offset < partition->isr.high_watermark || partition->role == PARTITION_LEADER) &&
            rot->retry_ms <= now_ms)
            return rot;
    }
    return NULL;
}

static void give_up(struct replication *replication, struct partition *partition)
{
    const struct mender *mender = &replication->mender;
    bool alone = partition->state.replicas.count == 1;
    bool blocks =
        !alone && partition->role == PARTITION_LEADER && mender->rot.offset >= partition->isr.high_watermark;
    for (size_t i = 0; i < partition->log->rotten.count; i++) {
        struct rot *rot = &partition->log->rotten.items[i];
        if (rot->base != mender->rot.base || rot->pos != mender->rot.pos)
            continue;
        if (!rot->retry_ms)
            log_event(
                &replication->runtime->logger, LOG_ERROR, "replica",
                alone    ? "cannot repair corrupt records: the partition has no other replica"
                : blocks ? "cannot repair corrupt records that are not replicated yet; another replica must "
                           "take over as leader"
                : mender->unfit
                    ? "cannot repair corrupt records in place because the other replicas store them "
                      "differently; the whole replica will be fetched again once enough replicas are in sync"
                    : "no other replica can supply a copy of the corrupt records at the moment; retrying",
                "topic=%s partition=%d offset=%lld", partition->topic, partition->index,
                (long long)rot->offset);
        rot->retry_ms = env_now(replication->runtime->env) + AGAIN_MS;
        rot->unfit = mender->unfit || blocks;
        replication->replicas->offline_changed |= rot->unfit; /* The controller has to hear of it. */
    }
}

/* ---- asking ---- */

/* -1: all have been asked. */
static int32_t next_source(const struct replication *replication, const struct partition *partition)
{
    const struct meta_partition *state = &partition->state;
    const struct id_list *asked = &replication->mender.asked;
    if (state->leader >= 0 && state->leader != replication->runtime->id && !ids_has(asked, state->leader))
        return state->leader;
    for (int32_t i = 0; i < state->isr.count; i++) {
        int32_t id = state->isr.ids[i];
        if (id != replication->runtime->id && !ids_has(asked, id) &&
            image_broker_alive(replication->view->image, id))
            return id;
    }
    return -1;
}

/* What a file has lost at its end takes room as new records do. Somebody may have removed it to make some. */
static bool has_room(struct partition *partition, const struct rot *rot, size_t size)
{
    struct segment *segment = partition->log->segments.items[plog_segment_at(partition->log, rot->base)];
    struct file *file;
    bool grows = !segment_file(segment, false, &file) && file->ops->size(file) < segment->size;
    return !grows || !log_dir_take_room(partition->dir, size);
}

/* true: the rotten place is good again, *all of it or its beginning. */
static bool take(struct replication *replication, struct partition *partition,
                 const struct fetch_response *response, bool *all)
{
    struct mender *mender = &replication->mender;
    if (response->error_code || response->topics.count != 1 ||
        response->topics.items[0].partitions.count != 1)
        return false;
    const struct fetch_response_partition *answer = &response->topics.items[0].partitions.items[0];
    if (answer->error_code || answer->records.size <= 0 ||
        !has_room(partition, &mender->rot, (size_t)answer->records.size))
        return false;
    enum err err =
        plog_mend(partition->log, &mender->rot, answer->records.data, (size_t)answer->records.size, all);
    if (err == ERR_IO)
        replicas_dir_failed(replication->replicas, partition->dir, err);
    mender->unfit |= err == ERR_INVALID;
    return !err;
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct replication *replication = context;
    struct mender *mender = &replication->mender;
    struct partition *partition = in_hand(replication);
    bool all = false;
    (void)arena;
    if (replication->runtime->closing)
        return;
    if (err || !partition || !take(replication, partition, body, &all)) {
        ask_next(replication);
        return;
    }
    log_event(&replication->runtime->logger, LOG_INFO, "replica",
              all ? "repaired corrupt records from another replica"
                  : "repaired some corrupt records from another replica; fetching the rest",
              "topic=%s partition=%d offset=%lld from=%d", partition->topic, partition->index,
              (long long)mender->rot.offset, mender->source);
    replication->replicas->rot_mended += all;
    partition_publish(partition);
    /* A power failure may not bring the old bytes back: these records count as flushed. */
    replicas_flush(replication->replicas, partition, partition->durable);
    partition->compact_ms = 0; /* It may have failed for this. */
    /* There may be more behind it. */
    if (all)
        partition_suspect(partition, mender->rot.offset, mender->rot.offset + 1);
    mender->busy = false;
    look_around_in(replication, 0);
}

static void ask_next(struct replication *replication)
{
    struct mender *mender = &replication->mender;
    struct partition *partition = in_hand(replication);
    mender->source = partition ? next_source(replication, partition) : -1;
    if (mender->source < 0) {
        if (partition)
            give_up(replication, partition);
        mender->busy = false;
        look_around_in(replication, 0);
        return;
    }
    ids_add(&mender->asked, mender->source);
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    const struct plog *log = partition->log;
    request->replica_state.replica_id = replication->runtime->id;
    request->replica_state.replica_epoch = replication->replicas->broker_epoch;
    request->max_bytes = PIECE_BYTES;
    request->session_epoch = -1; /* It is about this one time. */
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = partition->topic_id;
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    struct fetch_request_partition *out = &request->topics.items[0].partitions.items[0];
    out->partition = partition->index;
    out->current_leader_epoch = partition->state.leader_epoch;
    out->fetch_offset = mender->rot.offset > log->start_offset ? mender->rot.offset : log->start_offset;
    out->log_start_offset = log->start_offset;
    out->partition_max_bytes = PIECE_BYTES;
    ask_broker(replication->peers, mender->source,
               &(struct call){.on_reply = on_fetched,
                              .context = replication,
                              .key = API_FETCH,
                              .version = 17,
                              .timeout_ms = CALL_TIMEOUT_MS},
               request);
    arena_free(&arena);
}

/* ---- what to mend next ---- */

static void look_around(struct timer *timer)
{
    struct replication *replication = container_of(timer, struct replication, mender.timer);
    struct mender *mender = &replication->mender;
    struct partition *partition;
    int64_t now = env_now(replication->runtime->env);
    bool any = false;
    if (mender->busy)
        return;
    for (size_t at = 0; map_next(&replication->replicas->partitions, &at, &partition);) {
        if (!partition->log || !partition_figures(partition).corrupt_ranges)
            continue;
        if (partition_defer_timer(partition, timer))
            return;
        const struct rot *rot = find_rot(partition, now);
        any = true;
        if (!rot || partition->role == PARTITION_IDLE)
            continue;
        mender->busy = true;
        mender->topic_id = partition->topic_id;
        mender->index = partition->index;
        mender->number = partition->number;
        mender->rot = *rot;
        mender->asked.count = 0;
        mender->unfit = false;
        ask_next(replication);
        return;
    }
    if (any)
        look_around_in(replication, AGAIN_MS);
}

void mender_on_rot(struct replication *replication)
{
    look_around_in(replication, 0);
}

void mender_init(struct replication *replication)
{
    replication->mender.timer.fire = look_around;
}

void mender_free(struct replication *replication)
{
    timer_cancel(&replication->runtime->timers, &replication->mender.timer);
}
