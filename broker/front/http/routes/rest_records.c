/*
 * rest_records.c - reading, searching, exporting and tailing a topic's records; see openapi/records.json.
 *
 * A page covers as many partitions as a cursor holds, and `next` then leads to the following ones. A tail is
 * a series of pages over all partitions. It begins no page while the client has not taken the last ones.
 */
#include "broker/base/metadata/settings.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_page.h"
#include "broker/front/http/routes/rest_routes.h"
#include "common/minmax.h"
#include "protocol/search_records.h"

enum { FILTER_MAX = 4096, PAGE_RETRY_MS = 3000 };
enum { TAIL_POLL_MS = 200, TAIL_SILENCE_MS = 4000, TAIL_PAGE_MS = 500, TAIL_PAGE_RECORDS = 1000 };
enum { TAIL_UNSENT_MAX = 256 * 1024, TAIL_UNSENT_MS = 20 };

struct tail {
    struct records_page page; /* First. */
    int64_t records_left, end_ms;
    int64_t begun_wall_ms;
    int64_t event_ms; /* Of the last one; -1: there was none. */
};

#define INVALID(call, ...) rest_fail(call, 400, "INVALID_REQUEST", __VA_ARGS__)

/* ---- parameters; an empty one counts as not given ---- */

static struct bytes read_filter(struct rest_call *call, const char *name)
{
    struct str text = rest_query_bytes(call, name);
    if (text.size > FILTER_MAX)
        INVALID(call, "%s is longer than %d bytes", name, FILTER_MAX);
    return text.size > 0 ? (struct bytes){(const uint8_t *)text.data, text.size} : (struct bytes){NULL, -1};
}

static void read_filters(struct rest_call *call, struct record_filter *filter)
{
    *filter = RECORD_FILTER_ALL;
    filter->contains = read_filter(call, "contains");
    filter->key = read_filter(call, "key");
    struct bytes header = filter->header_name = read_filter(call, "header");
    const uint8_t *equals = header.size > 0 ? memchr(header.data, '=', (size_t)header.size) : NULL;
    if (equals) {
        filter->header_name.size = (int32_t)(equals - header.data);
        filter->header_value = (struct bytes){equals + 1, header.size - filter->header_name.size - 1};
    }
}

static bool read_choice(struct rest_call *call, const char *name, const char *const no_and_yes[2],
                        bool fallback)
{
    struct str text = rest_query_bytes(call, name);
    if (str_empty(text))
        return fallback;
    if (!str_is(text, no_and_yes[0]) && !str_is(text, no_and_yes[1]))
        INVALID(call, "%s must be %s or %s", name, no_and_yes[0], no_and_yes[1]);
    return str_is(text, no_and_yes[1]);
}

/* From `cursor`, or else from `from`, `order` and `partition`. */
static void read_start(struct rest_call *call, bool is_tail, struct records_cursor *start)
{
    struct str cursor = rest_query_bytes(call, "cursor"), from = rest_query_bytes(call, "from");
    int64_t partition = rest_query_int(call, "partition", (struct rest_range){0, INT32_MAX, -1});
    *start = (struct records_cursor){.whole_topic = partition < 0,
                                     .from.kind = is_tail ? FROM_LATEST : FROM_EARLIEST,
                                     .first = partition < 0 ? 0 : (int32_t)partition,
                                     .count = partition >= 0,
                                     .positions = {POSITION_UNKNOWN}};
    if (!str_empty(from) && !records_from_parse(from, env_wall(call->admin->runtime->env), &start->from))
        INVALID(call, "from must be earliest, latest, an offset, or a time such as @1767225600000, "
                      "2026-01-31T12:30:00Z or -15m");
    start->backwards = !is_tail && read_choice(call, "order", (const char *[]){"oldest", "newest"},
                                               start->from.kind == FROM_LATEST);
    if (!str_empty(cursor) && !records_cursor_parse(cursor, start))
        INVALID(call, "cursor must be the value of `next` in an earlier response");
    else if (is_tail && start->backwards)
        INVALID(call, "a tail cannot continue a cursor whose order is newest first");
}

static void read_form(struct rest_call *call, struct records_page *page)
{
    bool is_export = page->form == RECORDS_EXPORTED;
    struct rest_range field_bytes = {1, SEARCH_BYTES_MAX, is_export ? SEARCH_BYTES_MAX : 64 * 1024};
    page->max_field_bytes = (int32_t)rest_query_int(call, "maxFieldBytes", field_bytes);

    bool decodes = !is_export && read_choice(call, "decode", (const char *[]){"false", "true"}, false);
    if (decodes && str_is(call->params[0], "__consumer_offsets"))
        page->form = RECORDS_DECODED;
}

static void read_schema_use(struct rest_call *call, struct records_page *page)
{
    bool decodes = read_choice(call, "schemas", (const char *[]){"false", "true"}, false);
    bool matches = read_choice(call, "match", (const char *[]){"stored", "decoded"}, false);
    if (matches && !decodes)
        INVALID(call, "match=decoded needs schemas=true");

    page->decodes_line = page->form == RECORDS_EXPORTED &&
                         read_choice(call, "decodeLine", (const char *[]){"false", "true"}, false);
    if (page->decodes_line && !decodes)
        INVALID(call, "decodeLine=true needs schemas=true");

    /* The keys of an internal topic begin with the byte 0, but name no schema. */
    page->uses_schemas = decodes && !topic_is_internal(call->params[0]);
    page->matches_decoded =
        page->uses_schemas && matches && (page->filter.contains.size >= 0 || page->filter.key.size >= 0);
}

/* NULL: the call has ended. */
static const struct topic *prepare(struct rest_call *call, struct records_page *page, bool is_tail)
{
    struct records_cursor start;
    call->state = page;
    call->on_free = records_page_free;
    read_start(call, is_tail, &start);
    read_filters(call, &page->filter);
    page->read_committed =
        read_choice(call, "isolation", (const char *[]){"read_uncommitted", "read_committed"}, true);
    read_form(call, page);
    read_schema_use(call, page);
    page->topic_id = start.topic_id;
    const struct topic *topic = records_page_topic(call);
    if (topic && (int64_t)start.first + (start.count ? start.count : 1) > topic->partition_count)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %s has partitions 0 to %d", topic->name,
                  topic->partition_count - 1);
    if (!topic || call->ended)
        return NULL;
    page->topic_id = topic->id;
    page->from = start.from;
    page->backwards = start.backwards;
    page->whole_topic = start.whole_topic;
    page->first = start.first;
    page->retry_ms = PAGE_RETRY_MS;
    for (int32_t i = 0; i < start.count; i++)
        records_page_add(page, start.positions[i]);
    int32_t count = start.count ? 0 : topic->partition_count - start.first;
    for (int32_t i = 0; i < count && (is_tail || i < CURSOR_PARTITIONS_MAX); i++)
        records_page_add(page, POSITION_UNKNOWN);
    return topic;
}

/* ---- a page ---- */

static void on_page(struct rest_call *call)
{
    const struct records_page *page = call->state;
    const struct topic *topic = records_page_topic(call);
    struct records_cursor next;
    records_page_require_progress(call);
    if (!topic || call->ended)
        return;
    records_page_cursor(page, &next);
    bool has_next = !records_page_is_complete(page);
    if (!has_next && page->whole_topic && next.first + next.count < topic->partition_count) {
        next.first += next.count;
        next.count = 0;
        has_next = true;
    }
    records_page_put(call, has_next ? &next : NULL);
    rest_reply(call, 200);
}

static void begin_page(struct rest_call *call, enum records_form form)
{
    struct records_page *page = arena_zalloc(&call->arena, sizeof *page);
    page->limit = rest_query_int(call, "limit", (struct rest_range){1, 10000, 100});
    page->deadline_ms =
        rest_now(call) + rest_query_int(call, "timeoutMs", (struct rest_range){1, 60000, 10000});
    page->form = form;
    page->on_page = on_page;
    if (prepare(call, page, false))
        records_page_begin(call);
}

static void get_records(struct rest_call *call)
{
    begin_page(call, RECORDS_PLAIN);
}

static void export_records(struct rest_call *call)
{
    begin_page(call, RECORDS_EXPORTED);
}

/* ---- the tail ---- */

static void continue_tail(struct rest_call *call)
{
    struct tail *tail = call->state;
    struct records_page *page = &tail->page;
    const struct topic *topic = records_page_topic(call);
    if (!topic)
        return;
    if (tail->event_ms >= 0 && rest_now(call) >= tail->end_ms) {
        rest_reply(call, 200);
        return;
    }
    if (rest_unsent(call) > TAIL_UNSENT_MAX) {
        rest_then_after(call, TAIL_UNSENT_MS, continue_tail);
        return;
    }
    while (page->whole_topic && page->first + (int32_t)page->partitions.count < topic->partition_count)
        records_page_add(page, 0); /* All records of a new partition are new. */
    page->limit = min_of(tail->records_left, TAIL_PAGE_RECORDS);
    page->deadline_ms = rest_now(call) + TAIL_PAGE_MS;
    records_page_begin(call);
}

static void on_tail_page(struct rest_call *call)
{
    struct tail *tail = call->state;
    struct records_page *page = &tail->page;
    struct records_cursor next;
    int64_t now = rest_now(call), throttle_ms = page->throttled_until_ms - now;
    bool has_cursor = page->partitions.count <= CURSOR_PARTITIONS_MAX;
    /* A partition that had no leader begins at the time of the request: its later end is past new records. */
    if (page->from.kind == FROM_LATEST)
        page->from = (struct records_from){FROM_TIME, tail->begun_wall_ms};
    if (has_cursor)
        records_page_cursor(page, &next);
    if (page->count > 0 || tail->event_ms < 0 || now - tail->event_ms >= TAIL_SILENCE_MS) {
        records_page_put(call, has_cursor ? &next : NULL);
        rest_send_event(call, "records");
        tail->event_ms = now;
    }
    page->retry_ms = 0; /* The next page tries again, and the other partitions do not wait. */
    tail->records_left -= page->count;
    int64_t pause_ms = page->scanned_records > 0 && records_page_remaining(page) > 0 ? 0 : TAIL_POLL_MS;
    if (tail->records_left == 0)
        rest_reply(call, 200);
    else
        rest_then_after(call, max_of(throttle_ms, pause_ms), continue_tail);
}

static void tail_records(struct rest_call *call)
{
    struct tail *tail = arena_zalloc(&call->arena, sizeof *tail);
    int64_t timeout_ms = rest_query_int(call, "timeoutMs", (struct rest_range){1, 86400000, -1});
    tail->records_left = rest_query_int(call, "limit", (struct rest_range){1, INT32_MAX, INT64_MAX});
    tail->end_ms = timeout_ms < 0 ? INT64_MAX : rest_now(call) + timeout_ms;
    tail->begun_wall_ms = env_wall(call->admin->runtime->env);
    tail->event_ms = -1;
    tail->page.on_page = on_tail_page;
    if (prepare(call, &tail->page, true))
        continue_tail(call);
}

const struct rest_route rest_records_routes[] = {
    {"GET", "/v1/topics/{topic}/records", get_records},
    {"GET", "/v1/topics/{topic}/records/export", export_records},
    {"GET", REST_TAIL_PATH, tail_records},
    {NULL, NULL, NULL},
};
