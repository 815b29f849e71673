/* send_back.c - see send_back.h. */
#include "broker/front/operations/send_back.h"

#include "broker/base/metadata/settings.h"
#include "common/check.h"
#include "protocol/kafka_error.h"
#include "protocol/record_batch.h"

#define PREFIX "__dlq.errors."

enum { SEARCH_MS = 5000, SCAN_BYTES = 64 << 20, ACKS_MS = 10000, INDEX_DIGITS = 9, OFFSET_DIGITS = 18 };

typedef struct search_records_response_record found_record;

static struct str text_of(struct bytes bytes)
{
    return (struct str){(const char *)bytes.data, bytes.size};
}

static struct bytes bytes_of_text(struct str text)
{
    return (struct bytes){(const uint8_t *)text.data, text.size};
}

static bool is_same(struct bytes a, struct bytes b)
{
    return a.size == b.size && (a.size <= 0 || memcmp(a.data, b.data, (size_t)a.size) == 0);
}

/* A search truncates very large records. */
static bool is_whole(const found_record *record)
{
    bool whole = record->key.size >= record->key_size && record->value.size >= record->value_size &&
                 record->headers.count == record->header_count;

    for (int32_t i = 0; whole && i < record->headers.count; i++)
        whole = record->headers.items[i].name.size >= record->headers.items[i].name_size &&
                record->headers.items[i].value.size >= record->headers.items[i].value_size;
    return whole;
}

static void skip(struct send_back *self, struct str note)
{
    self->state = SEND_BACK_SKIPPED;
    self->note = note;
}

static void fail(struct send_back *self, int16_t error)
{
    struct topic_partition_id id = self->state == SEND_BACK_LETTER ? self->letters : self->source;

    self->note =
        arena_printf(self->arena, "Cannot %s %.*s-%d", self->state == SEND_BACK_WRITING ? "write to" : "read",
                     STR_ARG(id.topic), id.index);
    self->state = SEND_BACK_FAILED;
    self->error = error;
}

static struct search_records_request *search(struct send_back *self, struct topic_partition_id id,
                                             int64_t from, int64_t until)
{
    struct search_records_request *request = wire_new(self->arena, search_records_request);

    request->topic = id.topic;
    request->topic_id = self->target.id;
    request->partition = id.index;
    request->begin_offset = from;
    request->end_offset = until;
    request->isolation_level = self->state == SEND_BACK_COMMITTED;
    request->max_records = 1;
    request->max_bytes = INT32_MAX;
    request->max_scan_bytes = SCAN_BYTES;
    request->max_time_ms = SEARCH_MS;

    self->broker = self->target.leader;
    self->request = (struct groups_request){API_SEARCH_RECORDS, 0, request};
    return request;
}

/* ---- the original ---- */

static void read_original(struct send_back *self, enum send_back_state state)
{
    self->state = state;
    search(self, self->source, self->source_offset, self->source_offset + 1);
}

/* A null key with a null value means that nothing was copied, so it is never sent as a tombstone. */
static bool has_copy(const found_record *letter)
{
    return letter->key.size >= 0 || letter->value.size >= 0;
}

/* `doubt` is null if the content is verified. */
static void choose(struct send_back *self, found_record content, const char *note, struct str doubt)
{
    if (!is_whole(&content)) {
        skip(self, STR("The record is too large to be sent back."));
        return;
    }
    if (doubt.size >= 0 && !self->allows_unverified) {
        skip(self, doubt);
        return;
    }

    char text[UUID_TEXT];
    uuid_print(self->target.id, text);
    self->original_id =
        arena_printf(self->arena, "%s %d %lld", text, self->source.index, (long long)self->source_offset);
    self->state = SEND_BACK_READY;
    self->content = content;
    self->note = doubt.size < 0 ? str_of(note) : arena_printf(self->arena, "%s %.*s", note, STR_ARG(doubt));
}

static void choose_copy(struct send_back *self, const char *why)
{
    found_record copy = *self->letter;
    copy.headers.count = copy.header_count = 0;

    if (has_copy(&copy))
        choose(self, copy, "The copy, without headers.",
               arena_printf(self->arena, "%s, so the copy is unverified.", why));
    else
        skip(self, arena_printf(self->arena, "%s, and the dead letter holds no copy.", why));
}

static void choose_original(struct send_back *self, const found_record *original)
{
    const found_record *letter = self->letter;
    if (has_copy(letter) &&
        !(is_same(letter->key, original->key) && is_same(letter->value, original->value))) {
        skip(self, STR("The copy differs from the original. The headers are forged, or the topic was created "
                       "again."));
        return;
    }

    bool is_newer = !has_copy(letter) && original->timestamp > letter->timestamp;
    choose(self, *original,
           original->value.size < 0 ? "The original, which is a tombstone."
                                    : "The original, with its headers.",
           is_newer ? STR("The record at that offset is newer than the dead letter, so it is unverified.")
                    : STR_NULL);
}

static void take_original(struct send_back *self, const struct search_records_response *response)
{
    int64_t offset = self->source_offset;
    bool is_unsearched =
        offset >= response->begin_offset && offset < response->end_offset && response->next_offset <= offset;

    /* A read of committed records ends at the last stable offset. */
    bool is_undecided = self->state == SEND_BACK_COMMITTED && offset >= response->end_offset;
    bool is_denied = response->error_code == KE_TOPIC_AUTHORIZATION_FAILED;
    self->is_temporary = is_undecided || is_denied;

    if (is_denied)
        choose_copy(self, "You may not read the original");
    else if (response->error_code)
        fail(self, response->error_code);
    else if (response->records.count > 0 && self->state == SEND_BACK_ORIGINAL)
        read_original(self, SEND_BACK_COMMITTED);
    else if (response->records.count > 0)
        choose_original(self, &response->records.items[0]);
    else if (is_unsearched)
        fail(self, KE_REQUEST_TIMED_OUT);
    else if (is_undecided)
        skip(self,
             STR("A transaction at or before the original is still open. Try again when it has ended."));
    else if (self->state == SEND_BACK_COMMITTED)
        skip(self, STR("The original is not committed: its transaction was aborted."));
    else if (offset >= response->end_offset)
        skip(self, STR("The partition ends before that offset. The headers are forged, or the topic was "
                       "created again."));
    else
        choose_copy(self, "The original has been deleted");
}

/* ---- the dead letter ---- */

static bool is_number(struct str text, int digits_max, int64_t *number)
{
    *number = 0;
    if (text.size < 1 || text.size > digits_max)
        return false;

    for (int32_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        *number = *number * 10 + (text.data[i] - '0');
    }
    return true;
}

/* Reads a number of up to `digits_max` digits, or with 0 a topic's name. false: the letter is skipped. */
static bool read_header(struct send_back *self, const char *name, int digits_max, struct str *text,
                        int64_t *number)
{
    int count = 0;
    for (int32_t i = 0; i < self->letter->headers.count; i++)
        if (str_is(text_of(self->letter->headers.items[i].name), name)) {
            *text = text_of(self->letter->headers.items[i].value);
            count++;
        }

    const char *fault = NULL;
    if (count != 1)
        fault = count ? "repeated" : "missing";
    else if (digits_max ? !is_number(*text, digits_max, number) : str_empty(*text) || topic_name_fault(*text))
        fault = "not valid";

    if (fault)
        skip(self, arena_printf(self->arena, "The header %s is %s.", name, fault));
    return !fault;
}

static void find_source(struct send_back *self)
{
    struct str topic = self->source.topic;
    self->target = self->find(self->context, self->source);
    self->state = SEND_BACK_ORIGINAL;
    self->is_temporary = self->target.error == KE_TOPIC_AUTHORIZATION_FAILED && !topic_is_internal(topic);

    if (topic_is_internal(topic))
        skip(self, STR("The headers name an internal topic."));
    else if (str_eq(topic, self->letters.topic))
        skip(self, STR("The headers name the dead-letter topic itself."));
    else if (self->target.error == KE_TOPIC_AUTHORIZATION_FAILED)
        skip(self,
             arena_printf(self->arena, "You are not authorized to describe topic %.*s.", STR_ARG(topic)));
    else if (self->target.error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        skip(self, arena_printf(self->arena, "Topic %.*s does not exist.", STR_ARG(topic)));
    else if (self->target.error)
        fail(self, self->target.error);
    else if (!self->target.has_partition)
        skip(self, arena_printf(self->arena, "Topic %.*s has no partition %d.", STR_ARG(topic),
                                self->source.index));
    else if (self->target.leader < 0)
        fail(self, KE_LEADER_NOT_AVAILABLE);
    else
        read_original(self, SEND_BACK_ORIGINAL);
}

static void take_letter(struct send_back *self, const struct search_records_response *response)
{
    if (response->error_code) {
        fail(self, response->error_code);
        return;
    }

    if (response->records.count <= 0) {
        self->next = max_of(response->next_offset, response->begin_offset);
        if (self->next > self->from || self->from >= response->end_offset)
            self->state = SEND_BACK_ABSENT;
        else
            fail(self, KE_REQUEST_TIMED_OUT);
        return;
    }

    struct str topic = STR_NULL, text = STR_NULL;
    int64_t index = 0;
    self->letter = &response->records.items[0];
    self->next = self->letter->offset + 1;
    if (self->letter->headers.count < self->letter->header_count) {
        skip(self, STR("It has too many headers for a dead letter."));
    } else if (read_header(self, PREFIX "topic", 0, &topic, NULL) &&
               read_header(self, PREFIX "partition", INDEX_DIGITS, &text, &index) &&
               read_header(self, PREFIX "offset", OFFSET_DIGITS, &text, &self->source_offset)) {
        self->source = (struct topic_partition_id){topic, (int32_t)index};
        find_source(self);
    }
}

void send_back_begin(struct send_back *self)
{
    self->state = SEND_BACK_LETTER;
    self->source.topic = self->original_id = STR_NULL;
    self->target = self->find(self->context, self->letters);

    if (self->target.error) {
        fail(self, self->target.error);
    } else if (!self->target.has_partition) {
        fail(self, KE_UNKNOWN_TOPIC_OR_PARTITION);
    } else if (self->target.leader < 0) {
        fail(self, KE_LEADER_NOT_AVAILABLE);
    } else {
        struct search_records_request *request = search(self, self->letters, self->from, self->until);
        if (self->group.size >= 0) {
            request->header_name = bytes_of_text(STR(PREFIX "group"));
            request->header_value = bytes_of_text(self->group);
        }
    }
}

/* ---- writing ---- */

static struct records batch_of(const found_record *content, int64_t now_ms, struct arena *arena)
{
    struct record_header *headers = arena_alloc(arena, ((size_t)content->header_count + 1) * sizeof *headers);
    struct batch_writer writer = {0};
    struct buf batch = {0};

    for (int32_t i = 0; i < content->header_count; i++)
        headers[i] =
            (struct record_header){text_of(content->headers.items[i].name), content->headers.items[i].value};
    batch_add(&writer,
              &(struct record_data){now_ms, content->key, content->value, headers, content->header_count});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);

    struct records records = {.data = memcpy(arena_alloc(arena, batch.size), batch.data, batch.size),
                              .size = (int32_t)batch.size};
    buf_free(&writer.records);
    buf_free(&batch);
    return records;
}

void send_back_write(struct send_back *self, int64_t now_ms)
{
    verify(self->state == SEND_BACK_READY);
    struct produce_request *request = wire_new(self->arena, produce_request);
    wire_array(self->arena, &request->topics, produce_request_topic, 1);
    struct produce_request_topic *topic = request->topics.items;
    wire_array(self->arena, &topic->partitions, produce_request_partition, 1);

    request->transactional_id = STR_NULL;
    request->acks = -1;
    request->timeout_ms = ACKS_MS;
    topic->topic_id = self->target.id;
    topic->partitions.items[0] =
        (struct produce_request_partition){self->source.index, batch_of(&self->content, now_ms, self->arena)};

    self->state = SEND_BACK_WRITING;
    self->may_be_written = true;
    self->request = (struct groups_request){API_PRODUCE, 13, request};
}

/* A leader returns these only before it appends. */
static bool is_refusal(int16_t error)
{
    return error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_MESSAGE_TOO_LARGE ||
           error == KE_RECORD_LIST_TOO_LARGE || error == KE_INVALID_RECORD || error == KE_INVALID_TIMESTAMP ||
           error == KE_NOT_ENOUGH_REPLICAS || error == KE_POLICY_VIOLATION;
}

static void take_written(struct send_back *self, const struct produce_response *response)
{
    if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1) {
        fail(self, KE_UNKNOWN_SERVER_ERROR);
        return;
    }

    const struct produce_response_partition *result = response->topics.items[0].partitions.items;
    if (result->error_code) {
        self->may_be_written = !is_refusal(result->error_code);
        fail(self, result->error_code);
        return;
    }
    self->state = SEND_BACK_SENT;
    self->sent_offset = result->base_offset;
    self->note = arena_printf(self->arena, "It is now at offset %lld.", (long long)result->base_offset);
}

void send_back_take(struct send_back *self, const void *response)
{
    verify(self->request.body);
    self->request.body = NULL;

    if (!response)
        fail(self, KE_NETWORK_EXCEPTION);
    else if (self->state == SEND_BACK_LETTER)
        take_letter(self, response);
    else if (self->state == SEND_BACK_WRITING)
        take_written(self, response);
    else
        take_original(self, response);
}
