/* verify.c - see verify.h. */
#include "broker/services/mirror/verify.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/services/mirror/selection.h"
#include "broker/services/mirror/source_read.h"
#include "broker/services/mirror/verify_compare.h"
#include "common/minmax.h"
#include "protocol/kafka_error.h"

enum { BUSY_MS = 50, COLD_MS = 10, SOURCE_WAIT_MS = 2000, NAMED_TOPICS_MAX = 20 };

#define SOURCE_ENDS "the source's log ends before this offset: it has lost records that were copied"

struct verification { /* In the request's arena. */
    struct job job;
    struct mirrors *mirrors;
    struct mirror *mirror; /* Valid only while a call to the source is in flight. */
    struct request *request;
    const struct verify_mirror_request *asked;
    struct verify_mirror_response *response;
    struct source_read read;
    int32_t own_epoch;  /* Batches from this one on were written here; 0: none were. */
    int64_t own_offset; /* Of the first such batch in the slice; INT64_MAX: it has none. */
    struct buf keys;
    int32_t leader_epoch; /* Of the partition here; with `cuts` it shows that the log is the same one. */
    uint32_t cuts;
    struct plog_slice slice;
    enum err read_err;
    struct comparison comparison;
};

static void finish(struct verification *self)
{
    verify(self->mirrors->verifications > 0);
    self->mirrors->verifications--;
    file_unref(self->slice.file);
    buf_free(&self->keys);
    request_reply(self->request, self->response);
}

static void fail(struct verification *self, int16_t error, struct str why)
{
    self->response->error_code = error;
    self->response->error_message = arena_str(&self->request->arena, why);
    finish(self);
}

static void differ(struct verification *self, int64_t offset, const char *why)
{
    self->response->difference_offset = offset;
    self->response->difference = str_of(why);
    finish(self);
}

/* NULL: it is not as it was when the request came, and the request has ended. Pauses its loop. */
static struct partition *partition_of(struct verification *self)
{
    struct partition *partition =
        self->mirrors->runtime->closing
            ? NULL
            : replicas_find(self->mirrors->replicas, self->asked->topic_id, self->asked->partition);
    if (partition && partition->log && partition->role == PARTITION_LEADER &&
        partition->state.leader_epoch == self->leader_epoch && partition->log->cuts == self->cuts)
        return partition;
    fail(self, KE_NOT_LEADER_OR_FOLLOWER, STR("the partition's leader has changed"));
    return NULL;
}

/* true: the call has failed, and the request has ended. */
static bool is_failed_call(struct verification *self, enum err err)
{
    if (err)
        fail(self, KE_NETWORK_EXCEPTION,
             self->mirror->verifier ? str_of(source_problem(self->mirror->verifier))
                                    : STR("the mirror was changed"));
    return err != OK;
}

static void fail_at_source(struct verification *self, int16_t error)
{
    fail(self, error, STR("from the source"));
}

/* ---- comparing ---- */

/* The local log has forgotten the epochs of remote records, so only the batches tell where the copy ends. */
static int64_t find_own_offset(struct bytes rest, int32_t own_epoch)
{
    struct record_batch batch;
    while (own_epoch && source_next_batch(&rest, INT64_MAX, &batch))
        if (batch.leader_epoch >= own_epoch)
            return batch.base_offset;
    return INT64_MAX;
}

static void read_and_compare(struct job *job)
{
    struct verification *self = container_of(job, struct verification, job);
    struct file *file = self->slice.file;
    uint8_t *data = mem_alloc((size_t)self->slice.size + 1);
    size_t got = 0;
    if (self->slice.size)
        self->read_err = file->ops->read(file, self->slice.pos, data, (size_t)self->slice.size, &got);
    self->comparison.ours = (struct bytes){data, (int32_t)got};
    self->own_offset = find_own_offset(self->comparison.ours, self->own_epoch);
    if (self->own_offset < self->comparison.to)
        self->comparison.to = self->own_offset;
    if (!self->read_err)
        compare_batches(&self->comparison);
    mem_free(data);
}

static void put_result(struct verification *self)
{
    struct verify_mirror_response *response = self->response;
    const struct comparison *result = &self->comparison;
    struct str keys = arena_str(
        &self->request->arena,
        self->keys.size ? (struct str){(char *)self->keys.data, (int32_t)self->keys.size} : STR(""));
    response->next_offset = result->next;
    response->records = result->records;
    response->only_here = result->only_ours;
    response->only_source = result->only_theirs;
    response->keys = (struct bytes){(const uint8_t *)keys.data, keys.size};
    if (result->next >= self->own_offset)
        response->end_offset = result->next;
}

static void on_compared(struct job *job)
{
    struct verification *self = container_of(job, struct verification, job);
    const struct comparison *result = &self->comparison;
    const struct verify_mirror_response *response = self->response;
    if (!self->mirrors->runtime->closing &&
        partition_defer_job(
            replicas_peek(self->mirrors->replicas, self->asked->topic_id, self->asked->partition), job))
        return;
    if (!partition_of(self))
        return;
    if (self->read_err) {
        fail(self, KE_KAFKA_STORAGE_ERROR, str_of(err_text(self->read_err)));
        return;
    }

    put_result(self);
    if (result->difference && result->next < response->start_offset)
        differ(self, result->next,
               arena_printf(&self->request->arena,
                            "the source has records that were deleted here: this log starts at %lld",
                            (long long)response->start_offset)
                   .data);
    else if (result->difference)
        differ(self, result->next, result->difference);
    else if (result->next > result->from || result->next == response->end_offset)
        finish(self);
    else if (result->from >= response->source_end_offset)
        differ(self, result->from, SOURCE_ENDS);
    else
        fail(self, KE_OFFSET_NOT_AVAILABLE, STR("one side has no whole batch at this offset"));
}

/* What the source has deleted is not compared. */
static void skip_to(struct verification *self, int64_t start)
{
    struct verify_mirror_response *response = self->response;
    response->first_offset = response->next_offset = min_of(start, response->end_offset);
    finish(self);
}

static void compare(struct verification *self, const struct fetch_response_partition *theirs)
{
    struct comparison *comparison = &self->comparison;
    struct str copy = arena_str(&self->request->arena,
                                (struct str){(const char *)theirs->records.data, theirs->records.size});
    comparison->theirs = (struct bytes){(const uint8_t *)copy.data, copy.size};
    comparison->theirs_is_empty = copy.size <= 0 && comparison->compacted;
    if (theirs->high_watermark < comparison->to)
        comparison->to = theirs->high_watermark;

    self->job = (struct job){.work = read_and_compare, .done = on_compared};
    self->mirrors->runtime->env->ops->submit(self->mirrors->runtime->env, &self->job);
}

/* ---- the source ---- */

static void on_start(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    (void)arena;
    if (is_failed_call(self, err))
        return;

    struct list_offsets_response_partition theirs = source_start_in(body);
    self->response->source_start_offset = theirs.offset;
    if (theirs.error_code)
        fail_at_source(self, theirs.error_code);
    else if (theirs.offset > self->read.offset || self->read.offset >= self->response->end_offset)
        skip_to(self, max_of(theirs.offset, self->read.offset));
    else
        differ(self, self->read.offset, SOURCE_ENDS);
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    struct verify_mirror_response *response = self->response;
    (void)arena;
    if (is_failed_call(self, err))
        return;

    struct fetch_response_partition theirs = source_records_in(body);
    int64_t from = self->read.offset,
            wait_ms = source_throttle(self->mirror, body, env_now(self->mirrors->runtime->env));
    response->wait_ms = (int32_t)min_of(wait_ms, INT32_MAX);
    if (!theirs.error_code)
        response->source_end_offset = theirs.high_watermark;

    if (theirs.error_code == KE_OFFSET_OUT_OF_RANGE)
        source_ask_start(self->mirror->verifier, &self->read,
                         (struct call){.on_reply = on_start, .context = self});
    else if (theirs.error_code)
        fail_at_source(self, theirs.error_code);
    else if (from >= response->end_offset)
        finish(self);
    else if (from >= theirs.high_watermark && from < response->start_offset)
        skip_to(self, response->start_offset);
    else if (theirs.records.size <= 0 && from < theirs.high_watermark && source_withholds(body))
        fail(self, KE_OFFSET_NOT_AVAILABLE,
             STR("the source waits for its disk, its remote store or a quota"));
    else
        compare(self, &theirs);
}

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    (void)arena;
    if (is_failed_call(self, err))
        return;

    struct source_leader leader = source_leader_in(self->mirror->verifier, self->mirror, &self->read, body);
    const struct metadata_response *theirs = body;
    self->read.route.broker_id = leader.broker_id;
    if (!leader.error)
        self->response->source_partitions = theirs->topics.items[0].partitions.count;

    if (leader.error == KE_INCONSISTENT_TOPIC_ID)
        differ(self, self->read.offset, leader.why);
    else if (leader.error)
        fail(self, leader.error, str_of(leader.why));
    else
        source_ask_records(self->mirror->verifier, &self->read,
                           (struct call){.on_reply = on_fetched, .context = self});
}

static void put_missing_topics(struct verification *self, const struct metadata_response *theirs)
{
    const struct image *image = self->mirrors->view->image;
    const struct config_set *settings = image_mirror(image, self->asked->name);
    struct verify_mirror_response *response = self->response;
    struct selection selection = {0};
    if (!settings)
        return;

    selection_set(&selection, settings);
    response->missing_topic_count = 0;
    for (int32_t i = 0; i < theirs->topics.count; i++) {
        struct str name = theirs->topics.items[i].name;
        if (name.size <= 0 || topic_name_fault(name) || theirs->topics.items[i].is_internal ||
            !selection_has_topic(&selection, name) ||
            (image_topic(image, name) && str_is(self->asked->name, image_mirrored_topic(image, name).mirror)))
            continue;

        if (++response->missing_topic_count == 1)
            response->missing_topics = arena_str(&self->request->arena, name);
        else if (response->missing_topic_count <= NAMED_TOPICS_MAX)
            response->missing_topics = arena_printf(&self->request->arena, "%.*s, %.*s",
                                                    STR_ARG(response->missing_topics), STR_ARG(name));
    }
    selection_free(&selection);
}

static void on_topics(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    (void)arena;
    if (is_failed_call(self, err))
        return;

    put_missing_topics(self, body);
    source_ask_leader(self->mirror->verifier, self->read.topic,
                      (struct call){.on_reply = on_metadata, .context = self});
}

/* ---- the request ---- */

/* From the detached epoch on, batches were written here. */
static int64_t mirrored_end(const struct partition *partition, const struct mirrored_topic *topic)
{
    const struct epochs *epochs = &partition->log->epochs;
    int64_t end = partition->isr.high_watermark;
    for (size_t i = 0; topic->detached_epoch && i < epochs->list.count; i++)
        if (epochs->list.items[i].epoch >= topic->detached_epoch && epochs->list.items[i].offset < end)
            end = epochs->list.items[i].offset;
    return end;
}

/* false: the request has ended, perhaps because a download or the disk is awaited. */
static bool read_ours(struct verification *self, struct partition *partition)
{
    struct read_result result;
    struct read_want want = {.offset = self->read.offset,
                             .leader_epoch = -1,
                             .last_epoch = -1,
                             .replica_id = -1,
                             .max_bytes = self->read.max_bytes,
                             .whole_batch = true,
                             .inspects = true};
    partition_read(partition, &want, env_now(self->mirrors->runtime->env), &result);
    self->slice = result.slice;
    vec_free(&result.aborted);

    if (result.error == KE_CORRUPT_MESSAGE) {
        differ(self, want.offset, "the batch in this cluster is corrupt");
    } else if (result.error) {
        fail(self, result.error,
             result.remote ? STR("this cluster's remote store cannot be read")
                           : STR("this cluster's log cannot be read"));
    } else if (result.cold || (result.remote && !result.slice.size)) {
        self->response->wait_ms = COLD_MS;
        finish(self);
    } else {
        return true;
    }
    return false;
}

static void begin_chunk(struct verification *self, struct partition *partition)
{
    const struct verify_mirror_response *response = self->response;
    int64_t from = response->first_offset, start = response->start_offset, end = response->end_offset;
    self->read = (struct source_read){.topic = arena_str(&self->request->arena, str_of(partition->topic)),
                                      .index = partition->index,
                                      .leader_epoch = -1,
                                      .offset = from,
                                      .max_bytes = source_chunk_bytes(self->mirror),
                                      .wait_ms = from < end ? SOURCE_WAIT_MS : 0};
    if (from >= start && from < end && !read_ours(self, partition))
        return;

    /* Below this log's start, any record of the source is a difference. */
    self->comparison = (struct comparison){.ours_ends = self->slice.size == 0,
                                           .from = from,
                                           .to = from < start && start < end ? start : end,
                                           .compacted = partition->log->config.compact && from >= start,
                                           .keys = &self->keys,
                                           .lists_keys = self->asked->lists_keys};
    if (!self->mirror->verifier)
        self->mirror->verifier = source_new(self->request->server, self->mirror->access);
    if (self->asked->lists_topics)
        source_ask_topics(self->mirror->verifier, (struct call){.on_reply = on_topics, .context = self});
    else
        source_ask_leader(self->mirror->verifier, self->read.topic,
                          (struct call){.on_reply = on_metadata, .context = self});
}

static void begin(struct verification *self, struct partition *partition, const struct mirrored_topic *topic)
{
    struct verify_mirror_response *response = self->response;
    const struct verify_mirror_request *asked = self->asked;
    bool was_mirrored = !topic->promoted_epoch || partition->index < topic->promoted_partitions;
    int64_t end = was_mirrored ? mirrored_end(partition, topic) : 0, from = max_of(asked->offset, 0);

    response->start_offset = partition_start_offset(partition);
    response->high_watermark = partition->isr.high_watermark;
    response->end_offset = asked->end_offset >= 0 && asked->end_offset < end ? asked->end_offset : end;
    response->first_offset = response->next_offset = min_of(from, response->end_offset);
    self->own_epoch = topic->detached_epoch;
    self->leader_epoch = partition->state.leader_epoch;
    self->cuts = partition->log->cuts;

    if (self->mirrors->verifications > VERIFY_MAX)
        response->wait_ms = BUSY_MS;
    if (response->wait_ms || !was_mirrored)
        finish(self);
    else
        begin_chunk(self, partition);
}

void mirrors_verify(struct mirrors *mirrors, struct request *request)
{
    const struct verify_mirror_request *asked = request->body;
    const struct topic *topic = image_visible_topic(mirrors->view->image, asked->topic_id);
    struct mirrored_topic mirrored = {0};
    struct verification *self = arena_alloc(&request->arena, sizeof *self);
    *self = (struct verification){.mirrors = mirrors,
                                  .mirror = map_get_str(&mirrors->by_name, asked->name),
                                  .request = request,
                                  .asked = asked,
                                  .response = wire_new(&request->arena, verify_mirror_response)};
    mirrors->verifications++;
    if (topic)
        mirrored = image_mirrored_topic(mirrors->view->image, str_of(topic->name));
    if (!self->mirror || !str_is(asked->name, mirrored.mirror) || !topic_partition(topic, asked->partition)) {
        fail(self, KE_UNKNOWN_TOPIC_OR_PARTITION, STR("the mirror does not have this partition"));
        return;
    }
    struct partition *partition = replicas_find(mirrors->replicas, asked->topic_id, asked->partition);
    if (!partition || !partition->log || partition->role != PARTITION_LEADER)
        fail(self, KE_NOT_LEADER_OR_FOLLOWER, STR("this broker does not lead the partition"));
    else
        begin(self, partition, &mirrored);
}

void verifier_close(struct mirror *mirror)
{
    struct source *source = mirror->verifier;
    mirror->verifier = NULL;
    if (source)
        source_free(source);
}
