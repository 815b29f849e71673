/* dlq.c - see dlq.h. */
#include "broker/coordinators/share/dlq.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/share/dlq_batch.h"
#include "broker/coordinators/share/leader.h"
#include "broker/core/replica/tiered.h"
#include "common/backoff.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "messages.h"
#include "storage/proof.h"

#include <stdio.h>

enum {
    BATCH_BYTES = 1 << 20,     /* Read or written at a time, unless one batch or record is larger. */
    UNPACKED_BYTES = 16 << 20, /* Of a source batch, unless the topic's max.message.bytes is larger. */
    RUNS_MAX = 500,            /* Of one write. */
    REQUEST_MS = 15000,
    CALL_MS = REQUEST_MS + 5000,
    BACKOFF_MS_MIN = 50,
    BACKOFF_MS_MAX = 5000,
    QUIET_MS = 30000,
    FAILURES_UNREPORTED = 4, /* In a row. A leader election causes some. */
};

/* It frees itself when its job or request has ended, which may be after its leader or the node has. */
struct dlq_write {
    struct list link;              /* First. In dlq_writer.writes. */
    struct share_leaders *leaders; /* NULL: the node has closed. */
    struct share_leader *leader;   /* NULL: it has stopped. */
    struct job job;
    struct arena arena; /* Of the spec. */
    struct dlq_spec spec;
    struct plog_slice slice;
    struct proof proof; /* Without a file, the slice needs none. */
    struct dlq_batch batch;

    /* While the control loop is asked whether the topic may be created. */
    struct loop *loop;
    struct str name;
    const char *refusal;
};

static struct coordinators *coordinators_of(const struct share_leader *leader)
{
    return leader->leaders->coordinators;
}

static struct str topic_name_of(const struct settings *settings, struct str group)
{
    return str_of(group_setting(settings, group, DLQ_TOPIC_NAME));
}

bool dlq_is_enabled(const struct settings *settings, struct str group)
{
    return image_feature(settings->image, "share.version") >= SHARE_VERSION_DLQ &&
           !str_empty(topic_name_of(settings, group));
}

/* ---- counters and log lines ---- */

static void add_counts(const struct share_leader *leader, struct dlq_counts added)
{
    dlq_count(coordinators_of(leader), leader->id.group, added);
}

static void end_failing(struct share_leader *leader)
{
    if (leader->dlq.is_failing)
        add_counts(leader, (struct dlq_counts){.failing = -1});
    leader->dlq.is_failing = false;
}

/* Its records wait until it is undeleted, which begins a leader epoch. */
static bool is_source_deleted(const struct share_leader *leader)
{
    return image_is_deleted(coordinators_of(leader)->settings->image, leader->id.topic_id);
}

static void warn(const struct share_leader *leader, const char *message, const char *reason)
{
    const struct coordinators *coordinators = coordinators_of(leader);
    const struct topic *source = image_topic_by_id(coordinators->settings->image, leader->id.topic_id);
    struct dlq_counts *counts = dlq_counts_of(coordinators_of(leader), leader->id.group);
    struct str name = topic_name_of(coordinators->settings, leader->id.group);
    if (env_now(coordinators->env) < counts->quiet_until_ms)
        return;
    counts->quiet_until_ms = env_now(coordinators->env) + QUIET_MS;
    log_event(coordinators->logger, LOG_WARN, "share", message,
              "group=\"%.*s\" topic=%s partition=%d dlq=\"%.*s\" reason=\"%s\"", STR_ARG(leader->id.group),
              source ? source->name : "", leader->id.partition, STR_ARG(name), reason);
}

/* ---- the queue ---- */

static void start_soon(struct share_leaders *leaders)
{
    struct dlq_writer *writer = &leaders->dlq;
    if (!list_empty(&writer->queue) && writer->write_count < writer->write_count_max &&
        !timer_is_set(&writer->start))
        timer_set(leaders->coordinators->timers, &writer->start, env_now(leaders->coordinators->env));
}

void dlq_resume(struct share_leader *leader)
{
    struct dlq *dlq = &leader->dlq;
    struct share_run run;
    if (dlq->write || dlq->queued.next || timer_is_set(&dlq->backoff) ||
        !share_archiving(&leader->share, &run, 1))
        return;
    list_push(&leader->leaders->dlq.queue, &dlq->queued);
    start_soon(leader->leaders);
}

static void on_backoff(struct timer *timer)
{
    struct share_leader *leader = container_of(timer, struct share_leader, dlq.backoff);
    list_unlink(&leader->dlq.source.link);
    dlq_resume(leader);
}

static void retry(struct share_leader *leader)
{
    const struct coordinators *coordinators = coordinators_of(leader);
    struct dlq *dlq = &leader->dlq;
    int64_t wait_ms = backoff_doubled_ms(dlq->failures, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    dlq->failures += dlq->failures < INT32_MAX;
    dlq->backoff.fire = on_backoff;
    timer_set(coordinators->timers, &dlq->backoff, env_now(coordinators->env) + wait_ms);
}

static void on_source(struct partition_watch *watch, bool urgent)
{
    struct share_leader *leader = container_of(watch, struct share_leader, dlq.source);
    (void)urgent;
    timer_set(coordinators_of(leader)->timers, &leader->dlq.backoff, env_now(coordinators_of(leader)->env));
}

/* What was prefetched counts as readable only for a moment, which a long backoff would miss each time. */
static void wait_for_source(struct share_leader *leader, struct partition *source)
{
    retry(leader);
    leader->dlq.source.moved = on_source;
    list_push(&source->watches, &leader->dlq.source.link);
}

static void fail(struct share_leader *leader, const char *reason)
{
    struct dlq_counts added = {.failures = 1};
    if (leader->dlq.failures >= FAILURES_UNREPORTED) {
        added.failing = !leader->dlq.is_failing;
        leader->dlq.is_failing = true;
        snprintf(added.cause, sizeof added.cause, "writes fail: %s", reason);
    }

    add_counts(leader, added);
    warn(leader,
         "cannot write to a share group's dead-letter topic; the records stay in flight and the write is "
         "retried. Remove the cause, or delete the group's " DLQ_TOPIC_NAME " to archive them unwritten",
         reason);
    retry(leader);
}

static void archive(struct share_leader *leader, const struct share_run *runs, size_t count, int64_t last)
{
    share_archive(&leader->share, runs, count, last);
    leader->dlq.failures = leader->dlq.too_large = 0;
    end_failing(leader);
    leader->seen_next = -1; /* The start offset may follow the log's again: wake the waiting fetches. */
    share_leader_changed(leader);
}

/* ---- one write ---- */

static struct dlq_write *new_write(struct share_leader *leader)
{
    struct dlq_writer *writer = &leader->leaders->dlq;
    verify(!leader->dlq.write);
    verify(writer->write_count < writer->write_count_max);
    struct dlq_write *write = leader->dlq.write = mem_zalloc(sizeof *write);
    write->leaders = leader->leaders;
    write->leader = leader;
    list_push(&writer->writes, &write->link);
    writer->write_count++;
    return write;
}

/* Yields the leader that waits for it, if any. */
static struct share_leader *detach(struct dlq_write *write)
{
    struct share_leader *leader = write->leader;
    if (leader)
        leader->dlq.write = NULL;
    write->leader = NULL;
    return leader;
}

static void free_write(struct dlq_write *write)
{
    verify(!write->leader);
    if (write->leaders) {
        list_unlink(&write->link);
        write->leaders->dlq.write_count--;
        start_soon(write->leaders);
    }
    if (write->proof.file)
        proof_free(&write->proof);
    file_unref(write->slice.file);
    buf_free(&write->batch.bytes);
    arena_free(&write->arena);
    mem_free(write);
}

/* NULL: the partition has no leader. */
static const struct meta_partition *target_of(const struct share_leader *leader, const struct topic *topic)
{
    const struct meta_partition *partition =
        topic->partition_count > 0 ? topic_partition(topic, leader->id.partition % topic->partition_count)
                                   : NULL;
    return partition && partition->leader >= 0 ? partition : NULL;
}

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct dlq_write *write = context;
    struct share_leader *leader = detach(write);
    const struct produce_response *response = body;
    int16_t error = KE_NETWORK_EXCEPTION;
    (void)arena;
    if (!err && response->topics.count == 1 && response->topics.items[0].partitions.count == 1)
        error = response->topics.items[0].partitions.items[0].error_code;
    if (leader && error && !has_bug(BUG_DEAD_LETTER_LOST)) {
        leader->dlq.too_large +=
            leader->dlq.too_large < 2 && (error == KE_MESSAGE_TOO_LARGE || error == KE_RECORD_LIST_TOO_LARGE);
        mark_reached("dead-letters", "a write to a dead-letter topic fails");
        fail(leader, kafka_error_name(error));
    } else if (leader) {
        add_counts(leader, (struct dlq_counts){.records = write->batch.count});
        if (write->batch.uncopied || leader->dlq.too_large == 2)
            warn(
                leader, "wrote a dead-letter record without the original key and value",
                "the record exceeds max.message.bytes of the dead-letter topic, or its batch is too large to "
                "decompress");
        archive(leader, write->spec.runs, write->spec.run_count, write->batch.last);
    }
    free_write(write);
}

/* false: the topic or its configs have changed since the write began. */
static bool produce(struct dlq_write *write)
{
    struct share_leader *leader = write->leader;
    struct coordinators *coordinators = coordinators_of(leader);
    struct str name = topic_name_of(coordinators->settings, leader->id.group);
    const struct topic *topic = image_topic(coordinators->settings->image, name);
    if (dead_letter_topic_refusal(coordinators->settings, name) || !topic || !target_of(leader, topic))
        return false;
    const struct meta_partition *target = target_of(leader, topic);
    struct produce_request_partition partition = {
        target->index, {.data = write->batch.bytes.data, .size = (int32_t)write->batch.bytes.size}};
    struct produce_request_topic data = {name, topic->id, {&partition, 1}};
    struct produce_request request = {STR_NULL, -1, REQUEST_MS, {&data, 1}};
    add_counts(leader, (struct dlq_counts){.requests = 1});
    coordinators->ask_broker(coordinators->node, target->leader,
                             &(struct call){on_produced, write, API_PRODUCE, 13, CALL_MS}, &request);
    return true;
}

/* On a background thread. */
static void build(struct job *job)
{
    struct dlq_write *write = container_of(job, struct dlq_write, job);
    struct file *file = write->slice.file;
    size_t size = (size_t)write->slice.size, got = 0;
    if (write->proof.file) {
        for (int64_t bytes = BATCH_BYTES; proof_work(&write->proof, &bytes);)
            bytes = BATCH_BYTES;
        size = write->proof.err ? (size_t)(write->proof.good - write->proof.first) : size;
    }
    uint8_t *source = size ? mem_alloc(size) : NULL;
    if (size && file->ops->read(file, write->slice.pos, source, size, &got))
        got = 0;
    struct dlq_spec spec = write->spec;
    spec.source = (struct bytes){source, (int32_t)got};
    dlq_batch_build(&spec, &write->batch);
    mem_free(source);
}

static void on_built(struct job *job)
{
    struct dlq_write *write = container_of(job, struct dlq_write, job);
    if (write->leader && write->batch.count > 0 && produce(write))
        return;
    struct share_leader *leader = detach(write);
    struct partition *source = leader ? share_leader_partition(leader) : NULL;
    if (source && source->log && write->proof.err)
        partition_fail_proof(source, &write->proof); /* Starts the repair. */
    mark_if(leader && write->batch.count == 0, "dead-letters",
            "the original of a dead-letter record cannot be read");
    mark_if(leader && write->batch.count > 0, "dead-letters",
            "a dead-letter topic becomes unavailable before the write");
    if (leader && write->batch.count == 0)
        fail(leader, "the original record is corrupt or unreadable");
    else if (leader)
        retry(leader);
    free_write(write);
}

/* Finds the originals from the first offset on. KE_OFFSET_NOT_AVAILABLE: they will be readable soon. */
static int16_t find_source(struct dlq_write *write, struct partition *source)
{
    int64_t first = write->spec.runs[0].batch.first;
    struct read_want want = {.offset = first,
                             .leader_epoch = write->leader->leader_epoch,
                             .last_epoch = -1,
                             .replica_id = -1,
                             .replica_epoch = -1,
                             .max_bytes = BATCH_BYTES,
                             .whole_batch = true,
                             .bare = true};
    struct read_result read;
    write->spec.copy_from = partition_start_offset(source);
    if (first < write->spec.copy_from)
        return KE_NONE;
    partition_read(source, &want, env_now(write->leaders->coordinators->env), &read);
    write->slice = read.slice;
    if (read.error || read.cold)
        return read.error ? read.error : KE_OFFSET_NOT_AVAILABLE;
    if (read.unproved)
        proof_begin(&write->proof, source->log, first, &read.slice);
    if (read.slice.size > 0)
        return KE_NONE;
    write->spec.copy_from = read.high_watermark; /* Compaction has removed all up to there. */
    return first < read.high_watermark ? KE_NONE : KE_OFFSET_NOT_AVAILABLE;
}

static void describe_batch(struct dlq_write *write, const struct partition *source, struct str name)
{
    const struct share_leader *leader = write->leader;
    const struct coordinators *coordinators = coordinators_of(leader);
    int32_t limit = (int32_t)topic_setting_int(coordinators->settings, name, "max.message.bytes");
    int32_t unpacked = min_of(limit, BATCH_UNPACKED_MAX);
    struct share_run *runs = arena_alloc(&write->arena, RUNS_MAX * sizeof *runs);
    write->spec = (struct dlq_spec){.group = arena_str(&write->arena, leader->id.group),
                                    .topic = arena_str(&write->arena, str_of(source->topic)),
                                    .partition = leader->id.partition,
                                    .timestamp = replicas_stamp(coordinators->replicas),
                                    .runs = runs,
                                    .run_count = share_archiving(&leader->share, runs, RUNS_MAX),
                                    .copy_from = INT64_MAX,
                                    .batch_bytes = min_of(limit, BATCH_BYTES),
                                    .record_bytes = limit,
                                    .unpacked_max = (size_t)max_of(unpacked, UNPACKED_BYTES)};
    /* The topic's compression.type or segment.bytes can reject a batch within the limit. Then one record is
     * written alone, and if that fails too, without its key and value. */
    if (leader->dlq.too_large > 0)
        write->spec.batch_bytes = 0;
}

static void start_write(struct share_leader *leader, struct str name)
{
    struct coordinators *coordinators = coordinators_of(leader);
    struct partition *source = share_leader_partition(leader);
    const char *copy =
        group_setting(coordinators->settings, leader->id.group, "errors.deadletterqueue.copy.record.enable");
    struct dlq_write *write = new_write(leader);
    int16_t error = KE_NONE;
    describe_batch(write, source, name);
    if (strcmp(copy, "true") == 0 && leader->dlq.too_large < 2)
        error = find_source(write, source);
    if (!error) {
        write->job = (struct job){.work = build,
                                  .done = on_built,
                                  .lane = &coordinators->loop->loops->control.coordinators->dlq_counts};
        coordinators->env->ops->submit(coordinators->env, &write->job);
        return;
    }
    detach(write);
    free_write(write);
    if (error == KE_OFFSET_NOT_AVAILABLE)
        wait_for_source(leader, source);
    else
        fail(leader, "the original record is corrupt or unreadable");
}

static void on_created(void *context, enum err err, void *body, struct arena *arena)
{
    struct dlq_write *write = context;
    struct share_leader *leader = detach(write);
    const struct create_topics_response *response = body;
    int16_t error = KE_NETWORK_EXCEPTION;
    if (!err && response->topics.count == 1)
        error = response->topics.items[0].error_code;
    (void)arena;
    mark_if(leader && error && error != KE_TOPIC_ALREADY_EXISTS, "dead-letters",
            "the creation of a dead-letter topic fails");
    if (leader && error == KE_POLICY_VIOLATION)
        fail(leader, arena_printf(&write->arena, "it cannot be created: %.*s",
                                  STR_ARG(response->topics.items[0].error_message))
                         .data);
    else if (leader && error && error != KE_TOPIC_ALREADY_EXISTS)
        fail(leader, arena_printf(&write->arena, "it cannot be created: %s", kafka_error_name(error)).data);
    else if (leader)
        retry(leader); /* By then this broker's metadata should have it. */
    free_write(write);
}

static void on_name_checked(struct job *job)
{
    struct dlq_write *write = container_of(job, struct dlq_write, job);
    const struct coordinators *coordinators = write->loop->coordinators;
    if (!write->leader || write->refusal) {
        struct share_leader *leader = detach(write);
        if (leader)
            fail(leader, write->refusal);
        free_write(write);
        return;
    }

    struct create_topics_request_config configs[] = {{STR(DLQ_TOPIC_ENABLE), STR("true")},
                                                     {STR("message.timestamp.type"), STR("CreateTime")}};
    struct create_topics_request_topic topic = {.name = write->name,
                                                .num_partitions = -1,
                                                .replication_factor = -1,
                                                .configs = {configs, countof(configs)}};
    coordinators->ask_broker(coordinators->node, coordinators->settings->node_id,
                             &(struct call){on_created, write, API_CREATE_TOPICS, 7, CALL_MS},
                             &(struct create_topics_request){{&topic, 1}, REQUEST_MS, false});
}

/* On the control loop, which has the mirrors. */
static void check_name(struct job *job)
{
    struct dlq_write *write = container_of(job, struct dlq_write, job);
    struct loops *loops = write->loop->loops;
    const struct coordinators *control = loops->control.coordinators;
    const char *refusal = loops->closing ? "the broker is shutting down"
                                         : control->creation_refusal(control->mirrors, write->name);

    write->refusal = refusal ? arena_printf(&write->arena, "%s", refusal).data : NULL;
    job->done = on_name_checked;
    loop_run(&loops->control, write->loop->number, job);
}

static void create_topic(struct share_leader *leader, struct str name)
{
    struct dlq_write *write = new_write(leader);
    write->loop = coordinators_of(leader)->loop;
    write->name = arena_str(&write->arena, name);
    write->job.done = check_name;
    loop_run(write->loop, CONTROL_LOOP, &write->job);
}

static void start(struct share_leader *leader)
{
    const struct settings *settings = coordinators_of(leader)->settings;
    struct str name = topic_name_of(settings, leader->id.group);
    const struct topic *topic = image_topic(settings->image, name);
    const char *fault = dead_letter_topic_refusal(settings, name);
    if (is_source_deleted(leader)) {
        end_failing(leader);
        retry(leader);
    } else if (str_empty(name)) {
        struct share_run *runs = mem_alloc(RUNS_MAX * sizeof *runs);
        archive(leader, runs, share_archiving(&leader->share, runs, RUNS_MAX), INT64_MAX);
        mem_free(runs);
    } else if (fault) {
        fail(leader, fault);
    } else if (!topic) {
        create_topic(leader, name);
    } else if (!target_of(leader, topic)) {
        mark_reached("dead-letters", "a dead-letter partition has no leader");
        fail(leader, kafka_error_name(KE_LEADER_NOT_AVAILABLE));
    } else {
        start_write(leader, name);
    }
}

static void on_start(struct timer *timer)
{
    struct share_leaders *leaders = container_of(timer, struct share_leaders, dlq.start);
    while (!list_empty(&leaders->dlq.queue) && leaders->dlq.write_count < leaders->dlq.write_count_max) {
        struct share_leader *leader = container_of(leaders->dlq.queue.next, struct share_leader, dlq.queued);
        list_unlink(&leader->dlq.queued);
        /* Finding it fails it if this broker no longer leads the partition. */
        if (share_leader_find(leaders, leader->id)->phase == LEADER_ACTIVE)
            start(leader);
    }
}

/* ---- life cycle ---- */

void dlq_stop(struct share_leader *leader)
{
    end_failing(leader);
    list_unlink(&leader->dlq.queued);
    list_unlink(&leader->dlq.source.link);
    timer_cancel(coordinators_of(leader)->timers, &leader->dlq.backoff);
    mark_if(leader->dlq.write, "dead-letters", "a share partition is dropped during a dead-letter write");
    if (leader->dlq.write)
        detach(leader->dlq.write);
}

void dlq_writer_init(struct share_leaders *leaders)
{
    const struct loop *loop = leaders->coordinators->loop;
    int most = loop->number == CONTROL_LOOP ? DLQ_WRITES_MAX : DLQ_WRITES_MAX / loop->loops->wanted;
    leaders->dlq.write_count_max = most > 0 ? most : 1;
    list_init(&leaders->dlq.queue);
    list_init(&leaders->dlq.writes);
    leaders->dlq.start.fire = on_start;
}

void dlq_writer_free(struct share_leaders *leaders)
{
    verify(list_empty(&leaders->dlq.queue));
    timer_cancel(leaders->coordinators->timers, &leaders->dlq.start);
    list_each_safe(&leaders->dlq.writes, link) {
        ((struct dlq_write *)(void *)link)->leaders = NULL;
        list_unlink(link);
    }
    map_free_with_values(&leaders->coordinators->dlq_counts);
}

void dlq_check(const struct share_leaders *leaders)
{
    const struct dlq_writer *writer = &leaders->dlq;
    const struct share_leader *leader;
    struct share_run run;
    verify(writer->write_count >= 0);
    verify(writer->write_count <= writer->write_count_max);
    verify((writer->write_count == 0) == list_empty(&writer->writes));
    verify(list_empty(&writer->queue) || writer->write_count == writer->write_count_max ||
           timer_is_set(&writer->start));
    for (size_t at = 0; map_next(&leaders->by_key, &at, (void *)&leader);) {
        const struct dlq *dlq = &leader->dlq;
        int states = (dlq->write != NULL) + (dlq->queued.next != NULL) + timer_is_set(&dlq->backoff);
        /* It is in one state other than IDLE exactly while there is a record to write. */
        verify(states == (leader->phase == LEADER_ACTIVE && share_archiving(&leader->share, &run, 1)));
        verify(implies(dlq->source.link.next != NULL, timer_is_set(&dlq->backoff)));
        verify(!dlq->write || dlq->write->leader == leader);
    }
}
