/* readback.c - see readback.h. */
#include "broker/core/replica/ownership.h"
#include "broker/services/tier/work.h"
#include "common/backoff.h"
#include "common/minmax.h"

enum { SEGMENTS_IN_JOB = 64, BACKOFF_MS = 250 };

struct reading {
    struct job job;
    struct tiers *tiers;
    uint64_t serial;
    int slot;
    struct tier_access access;
    int64_t start;       /* Where the job began. */
    int64_t offset, end; /* The range that is left to read. */
    int64_t failed_end;  /* The end of the segment that could not be read. */
    enum err err;
};

/* The index has checksums, also of a range that does not begin at 0. The last byte shows the batches' length.
 */
static enum err read_segment(struct tier_access *access, const struct remote_segment *segment)
{
    char key[STORE_KEY_MAX], last;
    enum err err = tier_check_segment(access, segment, -1);
    if (err)
        return err;

    tier_key(&access->place, segment, ".log", key);
    return access->store->ops->get(access->store, key, segment->size - 1, &(struct iovec){&last, 1}, 1,
                                   &access->why);
}

static void run_reading(struct job *job)
{
    struct reading *self = container_of(job, struct reading, job);
    struct remote_segment segment;
    for (int i = 0; !self->err && self->offset < self->end && i < SEGMENTS_IN_JOB; i++) {
        self->err = tier_find_offset(&self->access.walk, self->offset, &segment);
        if (!self->err)
            self->err = read_segment(&self->access, &segment);
        if (!self->err)
            self->offset = segment.end;
        else
            self->failed_end = segment.end;
    }
}

static void note_failure(struct tier_work *work, const struct reading *self)
{
    struct readback *readback = &work->readback;
    const struct runtime *runtime = work->tiers->runtime;
    buf_printf(&readback->problem,
               "%s-%d keeps its local segments, as offset %lld cannot be read from the store: ",
               work->base.partition->topic, work->base.partition->index, (long long)self->offset);
    remote_describe_error(self->err, &self->access.why, &readback->problem);
    if (tier_is_loss(self->err))
        buf_printf(&readback->problem,
                   ". If the object is lost for good, copy the records that you need, and delete those "
                   "before offset %lld with kafka-delete-records",
                   (long long)self->failed_end);
    buf_put_u8(&readback->problem, 0);
    if (!readback->backoff_ms)
        log_event(&runtime->logger, LOG_WARN, "tier", "cannot read uploaded segments back", "error=\"%s\"",
                  (const char *)readback->problem.data);

    /* Only failures at one segment lengthen the wait, or rare errors would stall a long range. */
    bool has_advanced = self->offset > self->start;
    int64_t most_ms = span_of(config_int(runtime->config, "remote.log.manager.task.retry.backoff.max.ms"));
    int64_t ms = backoff_next_steep_ms(has_advanced ? 0 : readback->backoff_ms, BACKOFF_MS, most_ms);
    readback->backoff_ms = ms < most_ms ? ms : most_ms + 1;
    readback->due_ms = env_now(runtime->env) + readback->backoff_ms;
}

static void take_result(struct tier_work *work, const struct reading *self)
{
    struct partition *partition = work->base.partition;
    struct readback *readback = &work->readback;
    readback->serial = 0;
    readback->next_offset = self->offset < self->end ? self->offset : 0;
    readback->problem.size = 0;
    if (!partition->log || partition_dir_failed(partition) || !fence_has_lease(work->base.remote))
        return;

    /* Retention may have deleted the segment while it was read. */
    if (self->err && self->offset >= partition->tier->state.start)
        note_failure(work, self);
    else
        readback->backoff_ms = 0;

    bool store_works = !self->err || self->err == ERR_MISSING;
    partition->tier->readable_end = store_works ? self->offset : 0;
    tiered_trim(partition);
    partition->tier->readable_end = 0;
    if (readback->next_offset)
        readback_review(work);
}

static void on_read(struct job *job)
{
    struct reading *self = container_of(job, struct reading, job);
    struct tiers *tiers = self->tiers;
    const struct tier_place *place = &self->access.place;
    if (partition_defer_job(replicas_peek(tiers->replicas, place->topic_id, place->index), job))
        return;

    struct partition *partition = replicas_find(tiers->replicas, place->topic_id, place->index);
    tier_slot_return(&tiers->readback_slots, self->slot);
    if (partition && partition->tier && partition->tier->work->readback.serial == self->serial)
        take_result(partition->tier->work, self);

    tier_access_free(&self->access);
    mem_free(self);
    remote_go_soon(tiers->remote);
}

static void start_reading(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    const struct partition *partition = work->base.partition;
    const struct tier_state *state = &partition->tier->state;
    int64_t end = partition->tier->wanted_local_start;
    int64_t offset = max_of(partition->log->start_offset, state->start);
    if (work->readback.next_offset > offset && work->readback.next_offset < end)
        offset = work->readback.next_offset;
    if (offset >= end || !tier_covers(state, end - 1))
        return;

    struct reading *self = mem_alloc(sizeof *self);
    struct tier_place place = remote_place(tiers->remote, partition->topic_id, partition->index);
    *self = (struct reading){.job = {.work = run_reading, .done = on_read},
                             .tiers = tiers,
                             .serial = ++tiers->remote->next_serial,
                             .start = offset,
                             .offset = offset,
                             .end = end};
    tier_access_init(&self->access, tiers->remote->store, &place, state);
    self->access.walk.get_list = tier_get_list;

    work->readback.serial = self->serial;
    self->slot = tier_slot_take(&tiers->readback_slots, &self->job);
    tiers->runtime->env->ops->submit(tiers->runtime->env, &self->job);
}

void readbacks_start(struct tiers *tiers)
{
    while (!list_empty(&tiers->readbacks) && tiers->readback_slots.count < tiers->remote->slot_limit) {
        struct tier_work *work = container_of(tiers->readbacks.next, struct tier_work, readback.in_waiting);
        list_unlink(&work->readback.in_waiting);
        if (partition_try_pause(work->base.partition) && work->base.partition->log)
            start_reading(work);
    }
}

void readback_review(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    struct readback *readback = &work->readback;
    bool is_restorable = tiers->remote->hooks.require_checkpoint(&work->base);
    if (!work->base.partition->tier->wanted_local_start) {
        readback->problem.size = 0;
        readback->next_offset = 0;
        return;
    }

    bool is_idle = !readback->serial && !readback->in_waiting.next;
    if (is_idle && is_restorable && fence_has_lease(tiers->remote) &&
        env_now(tiers->runtime->env) >= readback->due_ms)
        list_push(&tiers->readbacks, &readback->in_waiting);
}

void readback_free(struct readback *readback)
{
    list_unlink(&readback->in_waiting);
    buf_free(&readback->problem);
}
