/* records_page.c - see records_page.h. */
#include "broker/front/http/routes/records_page.h"

#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_decoder.h"
#include "broker/front/http/routes/records_export.h"
#include "broker/front/http/routes/records_json.h"
#include "common/minmax.h"
#include "protocol/list_offsets.h"
#include "protocol/search_records.h"

enum { PAGE_BYTES = 8 << 20, ROUND_BYTES = 2 << 20, WAITING_BYTES = 16 << 20, REQUEST_BYTES_MIN = 4096 };
enum { ROUND_REQUESTS = 64, ROUND_MS = 1000, RETRY_PAUSE_MS = 100, RESPONSE_MS = SEARCH_GRACE_MS + 1000 };
enum { UNFILTERED_RECORDS = 10000 }; /* Of a response that this node filters. */

static void locate(struct rest_call *call);
static void search(struct rest_call *call);

static int32_t index_of(const struct records_page *page, const struct page_partition *partition)
{
    return page->first + (int32_t)(partition - page->partitions.items);
}

#define each_partition(page, it)                                  \
    for (struct page_partition * (it) = (page)->partitions.items; \
         (it) != NULL && (it) < (page)->partitions.items + (page)->partitions.count; (it)++)

/* ---- a partition's state ---- */

static int64_t remaining(const struct records_page *page, const struct page_partition *partition)
{
    if (partition->position == POSITION_UNKNOWN || partition->end < 0)
        return 0;
    return max_of(0, page->backwards ? min_of(partition->position, partition->end) - partition->start
                                     : partition->end - max_of(partition->position, partition->start));
}

static bool has_waiting(const struct page_partition *partition)
{
    return partition->taken < partition->waiting.count;
}

/* Might it still have the record that comes next? */
static bool is_open(const struct records_page *page, const struct page_partition *partition)
{
    return !partition->is_given_up && !has_waiting(partition) &&
           (partition->error || remaining(page, partition));
}

static void note_error(struct rest_call *call, struct page_partition *partition, int16_t error)
{
    struct records_page *page = call->state;
    partition->error = error;
    if (!error)
        return;
    if (error == KE_TOPIC_AUTHORIZATION_FAILED || error == KE_INVALID_REQUEST)
        rest_fails_with(call, error, STR_NULL);
    if (page->first_error_ms < 0)
        page->first_error_ms = rest_now(call);
    partition->is_given_up =
        error == KE_CORRUPT_MESSAGE || rest_now(call) - page->first_error_ms >= page->retry_ms;
}

/* ---- merging ---- */

static void take_record(struct records_page *page, struct page_partition *partition)
{
    const struct page_record *record = &partition->waiting.items[partition->taken++];
    if (page->count++)
        buf_put_u8(&page->json, ',');
    buf_put(&page->json, partition->json.data + record->pos, record->size);
    if (has_waiting(partition))
        return;
    partition->waiting.count = partition->taken = 0;
    buf_free(&partition->json);
}

static bool is_full(const struct records_page *page)
{
    return page->count >= page->limit || page->json.size >= PAGE_BYTES;
}

/* `is_last`: also while a partition may have an earlier record. */
static void merge(struct records_page *page, bool is_last)
{
    while (!is_full(page)) {
        struct page_partition *best = NULL;
        int64_t best_time = 0;
        each_partition(page, partition)
        {
            if (!is_last && is_open(page, partition))
                return;
            if (!has_waiting(partition))
                continue;
            int64_t time = partition->waiting.items[partition->taken].timestamp;
            if (!best || (page->backwards ? time >= best_time : time < best_time)) {
                best = partition;
                best_time = time;
            }
        }
        if (!best)
            return;
        take_record(page, best);
    }
}

/* The next page finds the records that wait again. */
static void end_page(struct rest_call *call)
{
    struct records_page *page = call->state;
    merge(page, true);
    each_partition(page, partition)
    {
        if (has_waiting(partition)) {
            int64_t position = partition->waiting.items[partition->taken].offset + page->backwards;
            page->scanned_records -=
                page->backwards ? position - partition->position : partition->position - position;
            partition->position = position;
        }
        partition->waiting.count = partition->taken = 0;
        buf_free(&partition->json);
    }
    verify(page->count <= page->limit);
    page->on_page(call);
}

void records_page_continue(struct rest_call *call)
{
    struct records_page *page = call->state;
    bool can_search = false, has_error = false;
    size_t waiting_bytes = 0;
    rest_forget_answers(call);
    if (call->ended)
        return;
    merge(page, false);
    each_partition(page, partition)
    {
        can_search |= is_open(page, partition) && !partition->error;
        has_error |= is_open(page, partition) && partition->error;
        waiting_bytes += partition->json.size;
    }
    int64_t pause_ms = max_of(page->throttled_until_ms - rest_now(call), can_search ? 0 : RETRY_PAUSE_MS);
    bool is_late = rest_now(call) + pause_ms >= page->deadline_ms && (page->rounds > 0 || !can_search);
    if (is_full(page) || !(can_search || has_error) || is_late || waiting_bytes >= WAITING_BYTES)
        end_page(call);
    else
        rest_then_after(call, pause_ms, can_search ? search : locate);
}

/* ---- responses ---- */

const struct search_records_response *records_page_take_answer(struct rest_call *call,
                                                               struct page_partition *partition)
{
    struct records_page *page = call->state;
    const struct search_records_response *response = partition->answer->response;
    int16_t error = response ? response->error_code : records_error_of(partition->answer);
    partition->answer = NULL;
    note_error(call, partition, error);
    if (error || !response)
        return NULL;

    page->scanned_bytes += response->scanned_bytes;
    page->throttled_until_ms = max_of(page->throttled_until_ms, rest_now(call) + response->throttle_time_ms);
    return response;
}

void records_page_advance(struct records_page *page, struct page_partition *partition,
                          const struct search_records_response *response, int32_t passed)
{
    int64_t next = response->next_offset;
    partition->position =
        passed < response->records.count ? response->records.items[passed].offset + page->backwards : next;
    partition->start = response->begin_offset;
    partition->end = min_of(partition->end, response->end_offset);

    int64_t left = page->backwards ? partition->position - next : next - partition->position;
    page->scanned_records += max_of(0, response->scanned_records - left);
}

static void take_response(struct rest_call *call, struct page_partition *partition)
{
    struct records_page *page = call->state;
    const struct search_records_response *response = records_page_take_answer(call, partition);
    if (!response)
        return;
    for (int32_t i = 0; i < response->records.count; i++) {
        const struct search_records_response_record *record = &response->records.items[i];
        size_t pos = partition->json.size;
        if (page->form == RECORDS_EXPORTED)
            records_export_put(&partition->json, call->params[0], index_of(page, partition), record, NULL);
        else
            records_json_put(&partition->json, index_of(page, partition), record,
                             page->form == RECORDS_DECODED);
        vec_push(&partition->waiting,
                 ((struct page_record){record->offset, record->timestamp, pos, partition->json.size - pos}));
    }
    records_page_advance(page, partition, response, response->records.count);
}

static void on_searched(struct rest_call *call)
{
    struct records_page *page = call->state;
    each_partition(page, partition) if (partition->answer) take_response(call, partition);
    page->rounds++;
    records_page_continue(call);
}

/* ---- searching ---- */

static struct search_records_request request_of(const struct rest_call *call)
{
    const struct records_page *page = call->state;
    int64_t unfinished = 0, wanted = page->limit - page->count;
    each_partition(page, partition) unfinished += has_waiting(partition) || is_open(page, partition);
    verify(unfinished > 0 && wanted > 0);
    return (struct search_records_request){
        .topic = call->params[0],
        .topic_id = page->topic_id,
        .backwards = page->backwards,
        .isolation_level = page->read_committed,
        .contains = page->filter.contains,
        .key = page->filter.key,
        .header_name = page->filter.header_name,
        .header_value = page->filter.header_value,
        .max_records = (int32_t)min_of(wanted, 2 * wanted / unfinished + 16),
        .max_bytes = (int32_t)max_of(ROUND_BYTES / unfinished, REQUEST_BYTES_MIN),
        .max_field_bytes = page->fetched_field_bytes,
        .max_scan_bytes = INT64_MAX,
        .max_time_ms = (int32_t)max_of(1, min_of(page->deadline_ms - rest_now(call), ROUND_MS))};
}

static void search(struct rest_call *call)
{
    struct records_page *page = call->state;
    const struct topic *topic = records_page_topic(call);
    if (!topic)
        return;
    struct search_records_request request = request_of(call);
    if (page->decoder)
        page->decoder->max_matches = (size_t)request.max_records;
    if (page->matches_decoded) {
        request.contains = request.key = (struct bytes){NULL, -1};
        request.max_records = UNFILTERED_RECORDS;
    }

    int64_t room = max_of(1, min_of(ROUND_REQUESTS, SEARCH_BYTES_MAX / page->fetched_field_bytes));
    call->timeout_ms = request.max_time_ms + RESPONSE_MS;
    for (size_t seen = 0; seen < page->partitions.count && room > 0; seen++) {
        struct page_partition *partition = &page->partitions.items[page->turn++ % page->partitions.count];
        if (!is_open(page, partition) || partition->error)
            continue;
        request.partition = index_of(page, partition);
        request.begin_offset = page->backwards ? 0 : partition->position;
        request.end_offset = page->backwards ? min_of(partition->position, partition->end) : partition->end;
        partition->answer =
            rest_ask(call, records_leader(topic, request.partition), API_SEARCH_RECORDS, 0, &request);
        room--;
    }
    rest_then(call, page->decoder ? records_page_decode : on_searched);
}

/* ---- locating ---- */

static int64_t first_position(const struct records_page *page, const struct page_partition *partition)
{
    int64_t value = page->from.value;
    switch (page->from.kind) {
    case FROM_EARLIEST: return page->backwards ? partition->end : partition->start;
    case FROM_OFFSET: return page->backwards ? min_of(value, partition->end - 1) + 1 : value;
    case FROM_TIME:
        verify(partition->by_time);
        return partition->by_time->offset >= 0 ? partition->by_time->offset : partition->end;
    default: return partition->end;
    }
}

static void take_offsets(struct rest_call *call, struct page_partition *partition)
{
    const struct records_page *page = call->state;
    const struct offset_lookup *lookups[] = {partition->earliest, partition->latest, partition->by_time};
    int16_t error = KE_NONE;
    for (size_t i = 0; i < countof(lookups) && !error; i++)
        error = lookups[i] ? lookups[i]->error : KE_NONE;
    note_error(call, partition, error);
    if (error)
        return;
    partition->start = partition->earliest ? partition->earliest->offset : partition->start;
    partition->end = partition->latest->offset;
    if (partition->position == POSITION_UNKNOWN)
        partition->position = first_position(page, partition);
}

static void on_located(struct rest_call *call)
{
    struct records_page *page = call->state;
    records_offsets_take(&page->lookups);
    each_partition(page, partition)
    {
        if (partition->latest)
            take_offsets(call, partition);
        partition->earliest = partition->latest = partition->by_time = NULL;
    }
    records_page_continue(call);
}

static const struct offset_lookup *add_lookup(struct rest_call *call, struct offset_query *query,
                                              struct offset_lookup lookup)
{
    const struct records_page *page = call->state;
    if (!query->items)
        query->items = arena_alloc(&call->answers, page->partitions.count * sizeof lookup);

    query->read_committed = page->read_committed;
    query->items[query->count] = lookup;
    return &query->items[query->count++];
}

/* The latest offset is asked for first, so that no record between the two is taken for one before a time. */
static void locate(struct rest_call *call)
{
    struct records_page *page = call->state;
    const struct topic *topic = records_page_topic(call);
    struct offset_query latest = {.timestamp = OFFSET_LATEST}, earliest = {.timestamp = OFFSET_EARLIEST},
                        by_time = {.timestamp = page->from.value};
    if (!topic)
        return;
    each_partition(page, partition)
    {
        int32_t index = index_of(page, partition);
        if (partition->is_given_up || (partition->end >= 0 && !partition->error))
            continue;
        struct offset_lookup lookup = records_lookup(call, topic, index);
        partition->latest = add_lookup(call, &latest, lookup);
        if (partition->start < 0)
            partition->earliest = add_lookup(call, &earliest, lookup);
        if (partition->position == POSITION_UNKNOWN && page->from.kind == FROM_TIME)
            partition->by_time = add_lookup(call, &by_time, lookup);
    }
    call->timeout_ms = by_time.count ? REST_TIMEOUT_MS : RESPONSE_MS;
    records_offsets_ask(call, &latest, &call->answers, &page->lookups);
    records_offsets_ask(call, &earliest, &call->answers, &page->lookups);
    records_offsets_ask(call, &by_time, &call->answers, &page->lookups);
    rest_then(call, on_located);
}

/* ---- for the routes ---- */

const struct topic *records_page_topic(struct rest_call *call)
{
    const struct records_page *page = call->state;
    if (call->ended || !rest_authorize(call, ACL_READ, ACL_TOPIC, call->params[0]))
        return NULL;
    const struct topic *topic = image_topic(call->admin->view->image, call->params[0]);
    if (!topic)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %.*s does not exist",
                  STR_ARG(call->params[0]));
    else if (!uuid_is_zero(page->topic_id) && !uuid_eq(page->topic_id, topic->id))
        rest_fail(call, 409, "UNKNOWN_TOPIC_ID",
                  "the cursor is of another topic, or topic %s was deleted and created again; start without "
                  "a cursor",
                  topic->name);
    return call->ended ? NULL : topic;
}

void records_page_add(struct records_page *page, int64_t position)
{
    vec_push(&page->partitions, ((struct page_partition){.position = position, .start = -1}));
}

void records_page_begin(struct rest_call *call)
{
    struct records_page *page = call->state;
    verify(page->limit > 0 && page->on_page);
    page->count = page->scanned_records = page->scanned_bytes = page->rounds = 0;
    page->first_error_ms = -1;
    page->fetched_field_bytes = page->max_field_bytes;
    if (page->uses_schemas)
        records_page_prepare_decoder(call);
    buf_free(&page->json);
    each_partition(page, partition)
    {
        partition->end = -1;
        partition->error = KE_NONE;
        partition->is_given_up = false;
    }
    locate(call);
}

void records_page_free(struct rest_call *call)
{
    struct records_page *page = call->state;
    each_partition(page, partition)
    {
        vec_free(&partition->waiting);
        buf_free(&partition->json);
    }
    if (page->decoder)
        schema_job_release(&page->decoder->job);
    vec_free(&page->partitions);
    buf_free(&page->json);
}

int64_t records_page_remaining(const struct records_page *page)
{
    int64_t sum = 0;
    each_partition(page, partition) sum += min_of(remaining(page, partition), INT64_MAX - sum);
    return sum;
}

bool records_page_is_complete(const struct records_page *page)
{
    each_partition(page, partition) if (partition->error || remaining(page, partition)) return false;
    return true;
}

void records_page_require_progress(struct rest_call *call)
{
    const struct records_page *page = call->state;
    const struct page_partition *failed = NULL;
    each_partition(page, partition)
    {
        if (!partition->error && remaining(page, partition))
            return;
        failed = !failed && partition->error ? partition : failed;
    }
    if (!failed || page->count > 0 || page->scanned_records > 0)
        return;
    const char *name = kafka_error_name(failed->error);
    if (failed->error == KE_THROTTLING_QUOTA_EXCEEDED)
        rest_fail(call, 429, name, "too many searches are running on the leader; try again");
    else if (failed->error == KE_CORRUPT_MESSAGE)
        rest_fail(call, 503, name,
                  "partition %d has a corrupt batch next to offset %lld; use `from` to go past it",
                  index_of(page, failed), (long long)failed->position);
    else
        rest_fail(call, failed->error == KE_REQUEST_TIMED_OUT ? 504 : 503, name,
                  "partition %d cannot be read at the moment (%s); try again", index_of(page, failed), name);
}

void records_page_cursor(const struct records_page *page, struct records_cursor *cursor)
{
    verify(page->partitions.count <= CURSOR_PARTITIONS_MAX);
    *cursor = (struct records_cursor){.topic_id = page->topic_id,
                                      .backwards = page->backwards,
                                      .whole_topic = page->whole_topic,
                                      .from = page->from,
                                      .first = page->first};
    each_partition(page, partition) cursor->positions[cursor->count++] = partition->position;
}

void records_page_put(struct rest_call *call, const struct records_cursor *next)
{
    const struct records_page *page = call->state;
    struct json_out *out = &call->out;
    struct buf text = {0};
    if (next)
        records_cursor_print(next, &text);
    json_out_object(out, NULL);
    json_out_array(out, "records");
    buf_put(&out->text, page->json.data, page->json.size);
    json_out_end(out);
    json_out_str(out, "next", next ? (struct str){(const char *)text.data, (int32_t)text.size} : STR_NULL);
    json_out_object(out, "progress");
    json_out_int(out, "scannedRecords", page->scanned_records);
    json_out_int(out, "scannedBytes", page->scanned_bytes);
    json_out_int(out, "remainingRecords", records_page_remaining(page));
    json_out_array(out, "unavailablePartitions");
    each_partition(page, partition) if (partition->error) json_out_int(out, NULL, index_of(page, partition));
    json_out_end(out);
    json_out_end(out);
    json_out_end(out);
    buf_free(&text);
}
