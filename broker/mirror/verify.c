/* verify.c - see verify.h. */
#include "broker/mirror/verify.h"

#include "broker/mirror/verify_compare.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"

enum { CHUNK_BYTES = 1 << 20, CHUNK_BYTES_MIN = 1024, BUSY_MS = 50 };
enum { METADATA_MIN = 4, METADATA_MAX = 12, FETCH_MIN = 4, FETCH_MAX = 12, LIST_OFFSETS_MAX = 7 };

struct verification { /* In the request's arena. */
    struct job job;
    struct mirrors *mirrors;
    struct mirror *mirror; /* Valid only while a call to the source is in flight. */
    struct request *request;
    const struct verify_mirror_request *asked;
    struct verify_mirror_response *response;
    struct str topic;
    struct uuid source_id;
    int32_t source_leader, chunk_bytes;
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

static void read_and_compare(struct job *job)
{
    struct verification *self = container_of(job, struct verification, job);
    struct file *file = self->slice.file;
    uint8_t *data = mem_alloc((size_t)self->slice.size + 1);
    size_t got = 0;
    if (self->slice.size)
        self->read_err = file->ops->read(file, self->slice.pos, data, (size_t)self->slice.size, &got);
    self->comparison.ours = (struct bytes){data, (int32_t)got};
    if (!self->read_err)
        compare_batches(&self->comparison);
    mem_free(data);
}

static void on_compared(struct job *job)
{
    struct verification *self = container_of(job, struct verification, job);
    const struct comparison *result = &self->comparison;
    file_unref(self->slice.file);
    if (!partition_of(self))
        return;
    if (self->read_err) {
        fail(self, KE_KAFKA_STORAGE_ERROR, str_of(err_text(self->read_err)));
        return;
    }
    self->response->next_offset = result->next;
    self->response->records = result->records;
    self->response->only_here = result->only_ours;
    self->response->only_source = result->only_theirs;
    if (result->difference)
        differ(self, result->next, result->difference);
    else if (result->next == result->from)
        fail(self, KE_OFFSET_NOT_AVAILABLE, STR("one side has no whole batch at this offset"));
    else
        finish(self);
}

/* What one side has deleted is not compared. */
static void skip_to(struct verification *self, int64_t start)
{
    struct verify_mirror_response *response = self->response;
    response->first_offset = response->next_offset =
        start < response->end_offset ? start : response->end_offset;
    finish(self);
}

static void compare(struct verification *self, struct partition *partition,
                    const struct fetch_response_partition *theirs)
{
    struct verify_mirror_response *response = self->response;
    int64_t from = response->first_offset;
    int64_t to =
        response->end_offset < theirs->high_watermark ? response->end_offset : theirs->high_watermark;
    struct plog_want want = {from, partition->isr.high_watermark, self->chunk_bytes, true, false};
    enum err err = plog_read(partition->log, &want, &self->slice);
    if (err == ERR_CORRUPT) {
        differ(self, from, "the batch in this cluster is corrupt");
        return;
    }
    if (err) {
        fail(self, KE_KAFKA_STORAGE_ERROR, str_of(err_text(err)));
        return;
    }
    struct str copy = arena_str(&self->request->arena,
                                (struct str){(const char *)theirs->records.data, theirs->records.size});
    self->comparison = (struct comparison){.theirs = {(const uint8_t *)copy.data, copy.size},
                                           .ours_ends = self->slice.size == 0,
                                           .from = from,
                                           .to = to,
                                           .compacted = partition->log->config.compact};
    self->job = (struct job){.work = read_and_compare, .done = on_compared};
    self->mirrors->runtime->env->ops->submit(self->mirrors->runtime->env, &self->job);
}

/* ---- the source ---- */

static void call_source(struct verification *self, int32_t broker, struct call call, int16_t min_version,
                        struct arena *arena, const void *request)
{
    call.context = self;
    call.timeout_ms = SOURCE_TIMEOUT_MS;
    source_call(self->mirror->verifier, broker, &call, min_version, arena, request);
}

#define SOURCE_ENDS "the source's log ends before this offset: it has lost records that were copied"

static void on_start(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    const struct list_offsets_response *response = body;
    (void)arena;
    if (is_failed_call(self, err))
        return;
    const struct list_offsets_response_partition *theirs =
        response->topics.count == 1 && response->topics.items[0].partitions.count == 1
            ? &response->topics.items[0].partitions.items[0]
            : &(struct list_offsets_response_partition){.error_code = KE_UNKNOWN_SERVER_ERROR};
    if (theirs->error_code)
        fail_at_source(self, theirs->error_code);
    else if (theirs->offset > self->response->first_offset)
        skip_to(self, theirs->offset);
    else
        differ(self, self->response->first_offset, SOURCE_ENDS);
}

static void ask_start(struct verification *self)
{
    struct arena arena = {0};
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    request->replica_id = -1;
    wire_array(&arena, &request->topics, list_offsets_request_topic, 1);
    request->topics.items[0].name = self->topic;
    wire_array(&arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
    request->topics.items[0].partitions.items[0] =
        (struct list_offsets_request_partition){self->asked->partition, -1, OFFSET_EARLIEST};
    call_source(self, self->source_leader,
                (struct call){.on_reply = on_start, .key = API_LIST_OFFSETS, .version = LIST_OFFSETS_MAX}, 1,
                &arena, request);
}

/* These bytes count against the mirror's throttle, and the command waits until they are paid for. */
static void throttle(struct verification *self, const struct fetch_response *response, int32_t bytes)
{
    struct mirror *mirror = self->mirror;
    int64_t now = env_now(self->mirrors->runtime->env), wait_ms = 0;
    if (mirror->rate_limit > 0 && bytes > 0) {
        shared_rate_take(&mirror->rate, bytes, now);
        wait_ms = shared_rate_wait_ms(&mirror->rate, now);
    }
    wait_ms = wait_ms > response->throttle_time_ms ? wait_ms : response->throttle_time_ms;
    self->response->wait_ms = (int32_t)(wait_ms < INT32_MAX ? wait_ms : INT32_MAX);
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    const struct fetch_response *response = body;
    struct partition *partition;
    (void)arena;
    if (is_failed_call(self, err) || !(partition = partition_of(self)))
        return;
    const struct fetch_response_partition *theirs =
        response->topics.count == 1 && response->topics.items[0].partitions.count == 1
            ? &response->topics.items[0].partitions.items[0]
            : &(struct fetch_response_partition){.error_code = KE_OFFSET_NOT_AVAILABLE};
    int16_t error = response->error_code ? response->error_code : theirs->error_code;
    int64_t from = self->response->first_offset;
    throttle(self, response, theirs->records.size);
    if (!error)
        self->response->source_end_offset = theirs->high_watermark;
    if (error && error != KE_OFFSET_OUT_OF_RANGE)
        fail_at_source(self, error);
    else if (from >= self->response->end_offset)
        finish(self);
    else if (error)
        ask_start(self);
    else if (from < partition->log->start_offset)
        skip_to(self, partition->log->start_offset);
    else if (from >= theirs->high_watermark)
        differ(self, from, SOURCE_ENDS);
    else
        compare(self, partition, theirs);
}

static void fetch(struct verification *self)
{
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->max_bytes = self->chunk_bytes;
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic = self->topic;
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    struct fetch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    partition->partition = self->asked->partition;
    partition->fetch_offset = self->response->first_offset;
    partition->partition_max_bytes = self->chunk_bytes;
    call_source(self, self->source_leader,
                (struct call){.on_reply = on_fetched, .key = API_FETCH, .version = FETCH_MAX}, FETCH_MIN,
                &arena, request);
}

static int32_t leader_in(const struct metadata_response_topic *topic, int32_t index)
{
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].partition_index == index)
            return topic->partitions.items[i].leader_id;
    return -1;
}

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct verification *self = context;
    const struct metadata_response *response = body;
    (void)arena;
    if (is_failed_call(self, err))
        return;
    const char *bound =
        image_config(self->mirrors->view->image, RESOURCE_MIRROR, self->asked->name, MIRROR_KEY_CLUSTER);
    const struct metadata_response_topic *topic =
        response->topics.count == 1
            ? &response->topics.items[0]
            : &(struct metadata_response_topic){.error_code = KE_UNKNOWN_SERVER_ERROR};
    self->source_leader = leader_in(topic, self->asked->partition);
    if (bound && !str_is(response->cluster_id.size < 0 ? STR("") : response->cluster_id, bound))
        fail(self, KE_INCONSISTENT_CLUSTER_ID,
             STR("bootstrap.servers does not lead to this mirror's source"));
    else if (topic->error_code)
        fail_at_source(self, topic->error_code);
    else if (!uuid_is_zero(self->source_id) && !uuid_is_zero(topic->topic_id) &&
             !uuid_eq(self->source_id, topic->topic_id))
        differ(self, self->response->first_offset, "the topic was deleted and created again at the source");
    else if (!source_take_brokers(self->mirror->verifier, response) ||
             !source_knows_broker(self->mirror->verifier, self->source_leader))
        fail(self, KE_LEADER_NOT_AVAILABLE, STR("the partition has no leader at the source"));
    else
        fetch(self);
}

static void locate(struct verification *self)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    request->allow_auto_topic_creation = false;
    wire_array(&arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = self->topic;
    if (!self->mirror->verifier)
        self->mirror->verifier = source_new(self->request->server, self->mirror->access);
    call_source(self, SOURCE_ANY,
                (struct call){.on_reply = on_metadata, .key = API_METADATA, .version = METADATA_MAX},
                METADATA_MIN, &arena, request);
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

static void begin(struct verification *self, struct partition *partition, const struct mirrored_topic *topic)
{
    struct verify_mirror_response *response = self->response;
    const struct verify_mirror_request *asked = self->asked;
    bool was_mirrored = !topic->promoted_epoch || partition->index < topic->promoted_partitions;
    int64_t end = was_mirrored ? mirrored_end(partition, topic) : 0, rate = self->mirror->rate_limit;
    int64_t from =
        asked->offset > partition->log->start_offset ? asked->offset : partition->log->start_offset;
    response->end_offset = asked->end_offset >= 0 && asked->end_offset < end ? asked->end_offset : end;
    response->first_offset = response->next_offset =
        from < response->end_offset ? from : response->end_offset;
    self->topic = arena_str(&self->request->arena, str_of(partition->topic));
    self->source_id = topic->source_id;
    self->leader_epoch = partition->state.leader_epoch;
    self->cuts = partition->log->cuts;
    self->chunk_bytes =
        rate > 0 && rate / 4 < CHUNK_BYTES ? (int32_t)(rate / 4) + CHUNK_BYTES_MIN : CHUNK_BYTES;
    response->wait_ms = self->mirrors->verifications > VERIFY_MAX
                            ? BUSY_MS
                            : (int32_t)partition_cold_wait_ms(partition, from, self->chunk_bytes);
    if (response->wait_ms || !was_mirrored)
        finish(self);
    else
        locate(self);
}

void mirrors_verify(struct mirrors *mirrors, struct request *request)
{
    const struct verify_mirror_request *asked = request->body;
    const struct topic *topic = image_topic_by_id(mirrors->view->image, asked->topic_id);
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
