/*
 * recopy.c - a replica that may have missed tombstones reads the source again, and removes what that lacks.
 *
 * WHY. Emptying the log and copying it again would leave a failover with next to nothing meanwhile. So the
 * log stays in use, and the log cleaner replaces its segments one by one. Each replica does so by itself.
 *
 *     WAIT      The partition has a NOTE_STALE, and this log is not committed up to its end yet.
 *       v
 *     READ      Metadata, ListOffsets, Fetch: at which offsets does the source have no record?
 *       v
 *     CATCH_UP  The records that have superseded those are committed here.
 *       v
 *     REMOVE    The log cleaner runs, and the directory is synced. If the list was full, back to READ.
 *       v
 *     REPORT    The controller removes the note when all replicas have reported.
 *
 * A truncation, another log or another note leads back to WAIT.
 *
 * LIMITS. Four partitions of a mirror at a time, each with about a million ranges of offsets.
 * THREAD: the control loop.
 */
#include "broker/services/mirror/mirrors.h"

#include "broker/base/metadata/stale_note.h"
#include "broker/core/quorum/channel.h"
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/mirror/gap_probe.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

enum { ACTIVE_MAX = 4, RANGES_MAX = 1 << 20, UNPACKED_BUDGET = 64 * 1024 * 1024 };
enum { POLL_MS = 200, RETRY_MS = 1000, WAIT_MS = 500, REPORT_MS = 10000 };

enum recopy_step { RECOPY_WAIT, RECOPY_READ, RECOPY_CATCH_UP, RECOPY_REMOVE, RECOPY_REPORT };

struct recopies {
    struct source *source;
    struct map by_partition; /* struct partition_key -> struct recopy */
    int active;
};

struct recopy {
    struct mirror *mirror; /* NULL: it is freed when its call or job ends. */
    struct partition_key key;
    char *topic;
    struct timer timer; /* It is set unless a call or job is in flight. */
    struct job job;
    enum recopy_step step;

    int64_t end;     /* Of the note. */
    uint64_t number; /* Of the partition. With `cuts` it shows that the log is the same one. */
    uint32_t cuts;

    struct source_read read; /* The source was read up to its offset. */
    bool located;
    struct gap_probe probe;
    struct buf records;
    int64_t source_end, wait_ms;
    offset_ranges absent;

    struct disk *disk;
    char *path;   /* Of a file in the log's directory. */
    enum err err; /* Of the last job. */
};

static struct runtime *runtime_of(const struct recopy *self)
{
    return self->mirror->mirrors->runtime;
}

static bool is_active(enum recopy_step step)
{
    return step != RECOPY_WAIT && step != RECOPY_REPORT;
}

static void set_step(struct recopy *self, enum recopy_step step)
{
    self->mirror->recopies->active += is_active(step) - is_active(self->step);
    self->step = step;
    if (step != RECOPY_CATCH_UP && step != RECOPY_REMOVE)
        vec_free(&self->absent);
}

static void go_on_in(struct recopy *self, int64_t ms)
{
    timer_set(&runtime_of(self)->timers, &self->timer, env_now(runtime_of(self)->env) + ms);
}

static void recopy_free(struct recopy *self)
{
    vec_free(&self->absent);
    buf_free(&self->records);
    mem_free(self->topic);
    mem_free(self->path);
    mem_free(self);
}

/* At the start of each callback. true: its mirror has gone, and it was freed. */
static bool has_ended(struct recopy *self)
{
    if (self->mirror)
        return false;
    recopy_free(self);
    return true;
}

static void retry(struct recopy *self, const char *why)
{
    struct server *server = self->mirror->mirrors->loops->at[CONTROL_LOOP]->server;
    if (server_may_complain(server))
        log_event(server->logger, LOG_WARN, "mirror",
                  "cannot remove the keys that the source has deleted; retrying",
                  "mirror=%s topic=%s partition=%d reason=\"%s\"", self->mirror->name, self->topic,
                  self->key.index, why);
    self->located = false;
    self->probe = (struct gap_probe){0};
    go_on_in(self, RETRY_MS);
}

/* true: the callback has nothing more to do. */
static bool has_failed(struct recopy *self, enum err err)
{
    if (has_ended(self))
        return true;
    if (err)
        retry(self, source_problem(self->mirror->recopies->source));
    return err != OK;
}

static void submit(struct recopy *self, struct job job)
{
    self->job = job;
    runtime_of(self)->env->ops->submit(runtime_of(self)->env, &self->job);
}

/* ---- READ ---- */

static void note_absent(struct recopy *self, int64_t to)
{
    offset_ranges_add(&self->absent, self->read.offset, min_of(to, self->end));
    self->read.offset = max_of(to, self->read.offset);
}

static enum err note_records(struct recopy *self, const struct record_batch *batch, size_t *work)
{
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && self->absent.count < RANGES_MAX && record_next(&iter, &record)) {
        if (record.offset > batch_last_offset(batch))
            err = ERR_CORRUPT;
        if (err || record.offset < self->read.offset)
            continue;
        note_absent(self, record.offset);
        self->read.offset++;
    }

    if (!err && iter.in.bad)
        err = ERR_CORRUPT;
    if (!err && self->absent.count < RANGES_MAX)
        note_absent(self, batch_next_offset(batch));
    *work += iter.unpacked.size;
    record_iter_free(&iter);
    return err;
}

static void find_absent(struct job *job)
{
    struct recopy *self = container_of(job, struct recopy, job);
    struct bytes rest = {self->records.data, (int32_t)self->records.size};
    struct record_batch batch;
    int64_t from = self->read.offset;
    size_t work = 0;

    self->err = OK;
    while (!self->err && work < UNPACKED_BUDGET && self->absent.count < RANGES_MAX &&
           source_next_batch(&rest, self->source_end, &batch)) {
        note_absent(self, batch.base_offset);
        if (batch.count == 0)
            note_absent(self, batch_next_offset(&batch));
        else if (batch.count <= batch.last_offset_delta)
            self->err = note_records(self, &batch, &work);
        else if (batch_next_offset(&batch) > self->read.offset)
            self->read.offset = batch_next_offset(&batch);
    }
    if (self->read.offset == from)
        self->err = ERR_CORRUPT;
}

static void on_found(struct job *job)
{
    struct recopy *self = container_of(job, struct recopy, job);
    buf_free(&self->records);
    if (has_ended(self))
        return;

    if (self->err)
        retry(self, "the source sent a corrupt batch");
    else
        go_on_in(self, self->wait_ms);
}

static void on_records(void *context, enum err err, void *body, struct arena *arena)
{
    struct recopy *self = context;
    const struct fetch_response *response = body;
    (void)arena;
    if (has_failed(self, err))
        return;

    int64_t now = env_now(runtime_of(self)->env), wait_ms = source_throttle(self->mirror, response, now);
    struct fetch_response_partition answer = source_records_in(response);
    if (answer.error_code || answer.high_watermark < self->end) {
        retry(self, kafka_error_name(answer.error_code ? answer.error_code : KE_OFFSET_NOT_AVAILABLE));
        return;
    }

    self->source_end = answer.high_watermark;
    self->wait_ms = response->throttle_time_ms > 0 ? wait_ms : 0;
    if (gap_probe_is_due(&self->probe, self->read.offset)) {
        gap_probe_take_control(&self->probe, &answer);
        go_on_in(self, self->wait_ms);
        return;
    }
    if (answer.records.size > 0) {
        buf_put(&self->records, answer.records.data, (size_t)answer.records.size);
        submit(self, (struct job){.work = find_absent, .done = on_found});
        return;
    }

    /* Only a later batch proves that records are gone, so those in a final gap stay. */
    if (!source_withholds(response) && gap_probe_take_empty(&self->probe, self->read.offset, &answer, now))
        self->read.offset = self->end;
    go_on_in(self, POLL_MS + self->wait_ms);
}

static void on_start(void *context, enum err err, void *body, struct arena *arena)
{
    struct recopy *self = context;
    (void)arena;
    if (has_failed(self, err))
        return;

    struct list_offsets_response_partition start = source_start_in(body);
    if (start.error_code) {
        retry(self, kafka_error_name(start.error_code));
        return;
    }
    self->read.offset = max_of(start.offset, self->read.offset);
    self->located = true;
    go_on_in(self, 0);
}

static void on_leader(void *context, enum err err, void *body, struct arena *arena)
{
    struct recopy *self = context;
    if (has_failed(self, err))
        return;

    struct source *source = self->mirror->recopies->source;
    struct source_leader leader = source_leader_in(source, self->mirror, &self->read, body);
    self->read.route.broker_id = leader.broker_id;
    if (leader.error)
        retry(self, arena_printf(arena, "%s (%s)", kafka_error_name(leader.error), leader.why).data);
    else
        source_ask_start(source, &self->read, (struct call){.on_reply = on_start, .context = self});
}

static void read_source(struct recopy *self)
{
    struct mirror *mirror = self->mirror;
    self->read.max_bytes = source_chunk_bytes(mirror);
    int64_t wait_ms =
        mirror->rate_limit > 0 ? shared_rate_wait_ms(&mirror->rate, env_now(runtime_of(self)->env)) : 0;

    if (self->read.offset >= self->end || self->absent.count >= RANGES_MAX) {
        set_step(self, RECOPY_CATCH_UP);
        go_on_in(self, 0);
    } else if (wait_ms > 0) {
        go_on_in(self, min_of(wait_ms, RETRY_MS));
    } else if (self->located) {
        struct source_read read = self->read;
        read.offset = gap_probe_offset(&self->probe, read.offset);
        source_ask_records(mirror->recopies->source, &read,
                           (struct call){.on_reply = on_records, .context = self});
    } else {
        source_ask_leader(mirror->recopies->source, self->read.topic,
                          (struct call){.on_reply = on_leader, .context = self});
    }
}

/* ---- CATCH_UP and REMOVE ---- */

static void end_removal(struct recopy *self)
{
    set_step(self, self->read.offset < self->end ? RECOPY_READ : RECOPY_REPORT);
    go_on_in(self, 0);
}

static void catch_up(struct recopy *self, struct partition *partition)
{
    if (self->absent.count == 0 || vec_last(&self->absent).to <= partition->log->start_offset) {
        end_removal(self);
        return;
    }

    if (partition_stable_offset(partition) >= self->source_end && compaction_remove(partition, &self->absent))
        set_step(self, RECOPY_REMOVE);
    go_on_in(self, POLL_MS);
}

static void sync_directory(struct job *job)
{
    struct recopy *self = container_of(job, struct recopy, job);
    self->err = plog_sync_parent(self->disk, self->path);
}

static void on_synced(struct job *job)
{
    struct recopy *self = container_of(job, struct recopy, job);
    if (has_ended(self))
        return;
    if (!self->err) {
        end_removal(self);
        return;
    }

    struct partition *partition =
        replicas_peek(self->mirror->mirrors->replicas, self->key.id, self->key.index);
    if (partition_defer_job(partition, job))
        return;
    if (self->err == ERR_IO && partition && partition->number == self->number)
        partition_fail_dir(partition, self->err);
    retry(self, err_text(self->err));
}

static void await_cleaner(struct recopy *self, const struct partition *partition)
{
    char path[SEGMENT_PATH_MAX];
    if (!partition->mirror.ranges_removed) {
        if (!partition->compaction) /* It has failed, and has logged why. */
            set_step(self, RECOPY_CATCH_UP);
        go_on_in(self, POLL_MS);
        return;
    }

    segment_path(partition->log->segments.items[0], ".log", path);
    mem_free(self->path);
    self->path = mem_copy_text(path, strlen(path));
    self->disk = partition->log->disk;
    submit(self, (struct job){.work = sync_directory, .done = on_synced});
}

/* ---- REPORT ---- */

/* Whether it was taken shows in the metadata. */
static void on_reported(void *context, enum err err, void *response, struct arena *arena)
{
    (void)err, (void)response, (void)arena;
    if (!has_ended(context))
        go_on_in(context, RETRY_MS);
}

static void report(struct recopy *self, const struct partition *partition, struct stale_note note)
{
    struct mirrors *mirrors = self->mirror->mirrors;
    bool all_done = true; /* The last one that was awaited may have been reassigned. */
    for (int32_t i = 0; i < partition->state.replicas.count; i++)
        all_done &= stale_note_is_done(&note, mirrors->view->image, partition->state.replicas.ids[i]);
    if (!all_done && stale_note_is_done(&note, mirrors->view->image, mirrors->runtime->id)) {
        go_on_in(self, RETRY_MS);
        return;
    }

    struct arena arena = {0};
    note.done[0] = mirrors->replicas->broker_epoch;
    note.done_count = 1;
    struct update_mirror_request_note text = {NOTE_STALE, stale_note_print(&note, &arena)};
    struct update_mirror_request_partition item = {self->key.id, self->key.index, -1, {&text, 1}};

    struct update_mirror_request *request = wire_new(&arena, update_mirror_request);
    request->broker_id = mirrors->runtime->id;
    request->broker_epoch = mirrors->replicas->broker_epoch;
    request->name = str_of(self->mirror->name);
    request->mirror_id = self->mirror->id;
    request->partitions.items = &item;
    request->partitions.count = 1;
    channel_call(mirrors->quorum, &(struct call){on_reported, self, API_UPDATE_MIRROR, 0, REPORT_MS},
                 request);
    arena_free(&arena);
}

/* ---- the steps ---- */

static void try_to_begin(struct recopy *self, const struct partition *partition, int64_t end)
{
    const struct plog *log = partition->log;
    bool is_empty = log->end_offset == 0 && end == 1; /* The source has lost all, and no note ends at 0. */
    if ((partition->isr.high_watermark < end && !is_empty) || self->mirror->recopies->active == ACTIVE_MAX) {
        go_on_in(self, POLL_MS);
        return;
    }

    self->end = end;
    self->number = partition->number;
    self->cuts = log->cuts;
    self->located = false;
    self->probe = (struct gap_probe){0};
    self->read = (struct source_read){.topic = str_of(self->topic),
                                      .index = self->key.index,
                                      .leader_epoch = -1,
                                      .offset = is_empty ? end : log->start_offset,
                                      .wait_ms = WAIT_MS};
    set_step(self, RECOPY_READ);
    go_on_in(self, 0);
}

static void on_timer(struct timer *timer)
{
    struct recopy *self = container_of(timer, struct recopy, timer);
    struct mirrors *mirrors = self->mirror->mirrors;
    struct partition *partition = replicas_peek(mirrors->replicas, self->key.id, self->key.index);
    if (!partition_try_pause(partition)) {
        go_on_in(self, POLL_MS);
        return;
    }

    struct stale_note note = stale_note_of(mirrors->view->image, self->topic, self->key.index);
    if (!partition || !note.end || partition->mirror.phase != PHASE_COPYING) {
        set_step(self, RECOPY_WAIT);
        map_remove(&self->mirror->recopies->by_partition, &self->key, sizeof self->key);
        recopy_free(self);
        return;
    }

    struct mirrored_topic topic = image_mirrored_topic(mirrors->view->image, str_of(self->topic));
    bool is_usable = partition->log && !partition_dir_failed(partition) &&
                     !mirrored_note(&topic, NOTE_FAILED, self->key.index);
    if (!is_usable || note.end != self->end || partition->number != self->number ||
        partition->log->cuts != self->cuts)
        set_step(self, RECOPY_WAIT);
    if (!is_usable || self->mirror->paused || !replicas_are_informed(mirrors->replicas)) {
        go_on_in(self, RETRY_MS);
        return;
    }

    switch (self->step) {
    case RECOPY_WAIT: try_to_begin(self, partition, note.end); break;
    case RECOPY_READ: read_source(self); break;
    case RECOPY_CATCH_UP: catch_up(self, partition); break;
    case RECOPY_REMOVE: await_cleaner(self, partition); break;
    case RECOPY_REPORT: report(self, partition, note); break;
    }
}

void recopy_begin(struct mirror *mirror, const struct partition *partition)
{
    struct partition_key key = {partition->topic_id, partition->index};
    if (!mirror->recopies) {
        mirror->recopies = mem_zalloc(sizeof *mirror->recopies);
        mirror->recopies->source =
            source_new(mirror->mirrors->loops->at[CONTROL_LOOP]->server, mirror->access);
    }
    if (map_get(&mirror->recopies->by_partition, &key, sizeof key))
        return;

    struct recopy *self = mem_alloc(sizeof *self);
    *self = (struct recopy){.mirror = mirror,
                            .key = key,
                            .topic = mem_copy_text(partition->topic, strlen(partition->topic)),
                            .timer.fire = on_timer};
    map_put(&mirror->recopies->by_partition, &key, sizeof key, self);
    go_on_in(self, 0);
}

void recopies_close(struct mirror *mirror)
{
    struct recopy *self;
    if (!mirror->recopies)
        return;

    for (size_t at = 0; map_next(&mirror->recopies->by_partition, &at, &self);) {
        self->mirror = NULL;
        if (!timer_is_set(&self->timer))
            continue;
        timer_cancel(&mirror->mirrors->runtime->timers, &self->timer);
        recopy_free(self);
    }

    source_free(mirror->recopies->source);
    map_free(&mirror->recopies->by_partition);
    mem_free(mirror->recopies);
    mirror->recopies = NULL;
}

void recopies_check(const struct mirror *mirror)
{
    const struct recopy *self;
    int active = 0;
    if (!mirror->recopies)
        return;

    for (size_t at = 0; map_next(&mirror->recopies->by_partition, &at, &self);) {
        verify(self->mirror == mirror);
        verify(is_active(self->step) || self->absent.count == 0);
        active += is_active(self->step);
    }
    verify(active == mirror->recopies->active);
    verify(active <= ACTIVE_MAX);
}
