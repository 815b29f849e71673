/* searcher.c - see searcher.h. */
#include "tests/sim/api/searcher.h"

#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/deletions.h"

enum { CALL_MS = 5000, PAUSE_MS = 500 };

static const uint8_t filter = '7'; /* Producers number their records. */

/* ---- what is committed ---- */

static uint32_t crc_with(uint32_t crc, struct bytes field)
{
    crc = crc32c(crc, &field.size, sizeof field.size);
    return field.size > 0 ? crc32c(crc, field.data, (size_t)field.size) : crc;
}

static bool passes(struct bytes field)
{
    return field.size > 0 && memchr(field.data, filter, (size_t)field.size);
}

static struct searchable summary_of(struct record *record)
{
    struct record_header header;
    struct searchable summary = {.is_record = true,
                                 .passes = passes(record->key) || passes(record->value),
                                 .crc = crc_with(crc_with(0, record->key), record->value)};
    while (record_next_header(record, &header))
        summary.passes |=
            passes((struct bytes){(const uint8_t *)header.key.data, header.key.size}) || passes(header.value);
    return summary;
}

void searcher_note(const struct world *world, struct history *history, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    if (!world->plan.searches || history->mirrored || (batch->attributes & BATCH_CONTROL))
        return;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        while ((int64_t)history->searchable.count < record.offset)
            vec_push(&history->searchable, (struct searchable){0});
        vec_push(&history->searchable, summary_of(&record));
    }
    record_iter_free(&iter);
}

/* ---- a response ---- */

struct question {
    struct world *world;
    const struct history *history; /* From the response on. */
    struct place place;
    int64_t begin, end;
    bool backwards, committed_only, filters;
};

static struct searchable record_at(const struct question *question, int64_t offset)
{
    const struct history *history = question->history;
    return offset < (int64_t)history->searchable.count ? history->searchable.items[offset]
                                                       : (struct searchable){0};
}

static enum fate fate_at(const struct question *question, int64_t offset)
{
    return question->committed_only ? truth_batch(question->world, question->place, offset)->fate
                                    : FATE_COMMITTED;
}

/* NULL: the search may return it. */
static const char *find_fault(const struct question *question,
                              const struct search_records_response_record *found)
{
    struct searchable record = record_at(question, found->offset);
    bool may_go_on = truth_may_go_on(question->world, question->place);
    if (found->offset >= question->history->end)
        return excused(may_go_on, "N1: a leader may have committed unseen records") ? NULL
                                                                                    : "is not committed";
    if (!record.is_record || record.crc != crc_with(crc_with(0, found->key), found->value))
        return "is not the one that was committed";
    if (question->filters && !record.passes)
        return "does not pass the filter";
    enum fate fate = fate_at(question, found->offset);
    if (fate == FATE_ABORTED ||
        (fate == FATE_OPEN && !excused(may_go_on, "N1: a leader may have committed unseen markers")))
        return "is of an open or aborted transaction";
    return NULL;
}

static void check_gap(const struct question *question, int64_t begin, int64_t end)
{
    for (int64_t offset = begin; offset < end && offset < question->history->end; offset++) {
        struct searchable record = record_at(question, offset);
        if (record.is_record && (record.passes || !question->filters) &&
            fate_at(question, offset) == FATE_COMMITTED &&
            !deletions_may_lack(question->world, question->place, offset))
            world_fail(question->world, "N2", "%s: a search from %lld to %lld misses the record at %lld",
                       question->history->name, (long long)question->begin, (long long)question->end,
                       (long long)offset);
    }
}

static void check_response(const struct question *question, const struct search_records_response *response)
{
    int64_t from = question->backwards ? response->next_offset : question->begin;
    int64_t to = question->backwards ? question->end : response->next_offset;
    int32_t count = response->records.count;
    to = to < response->end_offset ? to : response->end_offset;
    for (int32_t i = 0; i < count; i++) {
        const struct search_records_response_record *found =
            &response->records.items[question->backwards ? count - 1 - i : i];
        bool is_inside = found->offset >= from && found->offset >= question->begin && found->offset < to &&
                         found->offset < question->end;
        const char *fault = is_inside ? find_fault(question, found) : "is out of order or of range";
        if (fault)
            world_fail(question->world, "N1", "%s: a search returns a record at %lld that %s",
                       question->history->name, (long long)found->offset, fault);
        check_gap(question, from, found->offset);
        from = found->offset + 1;
    }
    check_gap(question, from, to);
}

static void on_searched(void *context, enum err err, void *body, struct arena *arena)
{
    struct question question = *(struct question *)context;
    const struct search_records_response *response = body;
    (void)arena;
    mem_free(context);
    if (err || response->error_code || truth_is_deleted(question.world, question.place))
        return;
    question.history = map_get(&question.world->truth->partitions, &question.place, sizeof question.place);
    if (!question.history || excused(question.history->mirrored, "N1: the partition is mirrored (also N2)"))
        return;
    truth_told(question.world, question.place, response->end_offset, "a search");
    check_response(&question, response);
}

/* ---- a request ---- */

/* Each of the limits is small as often as not, so that searches end everywhere and take many steps. */
static int32_t draw_limit(struct world *world, int32_t small)
{
    return world_draw(world, 2) ? (int32_t)world_between(world, 1, small) : INT32_MAX;
}

static void search(struct client *client, const struct known *known)
{
    struct world *world = client->process.world;
    struct arena arena = {0};
    struct search_records_request *request = wire_new(&arena, search_records_request);
    int64_t end = truth_end(world, known->place);
    struct question question = {.world = world, .place = known->place, .end = INT64_MAX};
    question.begin = world_draw(world, 2) ? world_between(world, 0, end) : 0;
    if (world_draw(world, 2))
        question.end = world_between(world, question.begin, end + 1);
    question.backwards = world_draw(world, 2);
    question.committed_only = world_draw(world, 2);
    question.filters = world_draw(world, 2);
    request->topic = str_of(known->topic);
    request->topic_id = known->place.topic_id;
    request->partition = known->place.index;
    request->begin_offset = question.begin;
    request->end_offset = question.end;
    request->backwards = question.backwards;
    request->isolation_level = (int8_t)question.committed_only;
    request->contains = (struct bytes){&filter, question.filters ? 1 : -1};
    request->max_records = (int32_t)world_between(world, 1, 100);
    request->max_bytes = draw_limit(world, 10000);
    request->max_scan_bytes = draw_limit(world, 20000);
    request->max_time_ms = (int32_t)world_between(world, 1, 500);
    peer_call(
        client_peer(client, known->leader),
        &(struct call){on_searched, mem_copy(&question, sizeof question), API_SEARCH_RECORDS, 0, CALL_MS},
        request);
    arena_free(&arena);
}

static void on_next(struct timer *timer)
{
    struct client *client = container_of(timer, struct searcher, next)->client;
    struct world *world = client->process.world;
    timer_set(&client->timers, timer, client_now(client) + 1 + (int64_t)world_draw(world, PAUSE_MS));
    if (!client->partitions.count || world->quiet)
        return;
    const struct known *known = client->partitions.items[world_draw(world, client->partitions.count)];
    if (known->leader > 0)
        search(client, known);
}

void searcher_start(struct searcher *searcher, struct client *client)
{
    *searcher = (struct searcher){.client = client, .next.fire = on_next};
    if (client->process.world->plan.searches)
        timer_set(&client->timers, &searcher->next, client_now(client) + PAUSE_MS);
}
