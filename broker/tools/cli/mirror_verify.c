/* mirror_verify.c - `cairn mirror verify`: has the leaders compare their partitions with the source. */
#include "broker/base/metadata/mirrors.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/minmax.h"
#include "protocol/verify_keys.h"

#include <stdio.h>
#include <unistd.h>

enum { AT_ONCE = 4, CHUNK_TIMEOUT_MS = 120000, RETRY_MS = 250, PROGRESS_MS = 1000 };
enum { READ_MS_MIN = 5000 }; /* A leader gets so long to read a chunk, whatever the timeout is. */
enum { TIMEOUT_SECONDS = 30, TIMEOUT_SECONDS_MAX = 86400 };

struct unmatched { /* The last record of a key so far, which only one side has. */
    int64_t offset;
    bool is_here;
};

struct check { /* Of one partition. */
    struct run *run;
    const struct describe_mirrors_response_topic *topic;
    int32_t index, leader;
    int32_t source_partitions; /* Of the topic. */
    int64_t from, next;        /* The offsets that were compared. */
    int64_t end;               /* Fixed by the first response, so that it ends under load; -1 before. */
    int64_t source_end, source_start;
    int64_t start, high_watermark; /* Of this cluster's log; -1: its leader is too old to tell. */
    int64_t skipped;               /* Offsets that are here, and below the source's log start offset. */
    struct map unmatched;          /* The hash of a key -> struct unmatched */
    bool keys_unchecked;           /* Some record that only one side has may be the last of its key. */
    int64_t records, only_here, only_source;
    int64_t difference_offset; /* -1: none. */
    struct str detail;         /* The difference, or the error that ended it. */
    int64_t due_ms, progress_ms;
    bool in_flight, needs_leader, done, failed;
};

struct run {
    struct client *client;
    struct str name;
    struct arena arena;
    VEC(struct check) checks;
    int64_t timeout_ms; /* Without progress. */
    bool unreachable;   /* A partition has timed out: the others get one attempt. */
    bool lists_topics;  /* No topic was named, and no leader has listed the source's yet. */
    int32_t missing_topic_count;
    struct str missing_topics;
};

static bool may_pass(int16_t error)
{
    return error != KE_CLUSTER_AUTHORIZATION_FAILED && error != KE_TOPIC_AUTHORIZATION_FAILED &&
           error != KE_INCONSISTENT_CLUSTER_ID;
}

static void retry(struct check *check, int16_t error, struct str why)
{
    struct run *run = check->run;
    int64_t now = client_now(run->client);
    check->needs_leader = true;
    check->due_ms = now + RETRY_MS;
    if (may_pass(error) && now - check->progress_ms < run->timeout_ms && !run->unreachable)
        return;
    run->unreachable |= may_pass(error);
    check->done = check->failed = true;
    check->detail = arena_printf(&run->arena, "%s (%.*s)", kafka_error_name(error), STR_ARG(why));
}

/* ---- compacted topics: see verify_keys.h ---- */

static void take_keys(struct check *check, struct bytes keys)
{
    for (int32_t at = 0; keys.size - at >= KEY_ENTRY_SIZE; at += KEY_ENTRY_SIZE) {
        const uint8_t *entry = keys.data + at;
        struct unmatched record = {(int64_t)get_be64(entry + KEY_ENTRY_OFFSET_AT),
                                   entry[KEY_ENTRY_KIND_AT] == KEY_ONLY_HERE};
        mem_free(map_remove(&check->unmatched, entry, KEY_ENTRY_OFFSET_AT));
        if (entry[KEY_ENTRY_KIND_AT] == KEY_SETTLED)
            continue;

        if (check->unmatched.count < KEY_ENTRIES_MAX)
            map_put(&check->unmatched, entry, KEY_ENTRY_OFFSET_AT, mem_copy(&record, sizeof record));
        else
            check->keys_unchecked = true;
    }

    if (keys.size / KEY_ENTRY_SIZE >= KEY_ENTRIES_MAX) {
        check->keys_unchecked = true;
        map_free_with_values(&check->unmatched);
    }
}

/* A side that goes on after the compared offsets may have a later record of the key there. */
static void judge_keys(struct check *check)
{
    const struct unmatched *record, *first = NULL;
    for (size_t at = 0; map_next(&check->unmatched, &at, &record);) {
        if ((record->is_here ? check->source_end : check->high_watermark) > check->end)
            check->keys_unchecked = true;
        else if (!first || record->offset < first->offset)
            first = record;
    }
    if (!first)
        return;

    check->difference_offset = first->offset;
    check->detail = first->is_here
                        ? STR("this cluster has a key that the source has deleted")
                        : STR("the source has the last value of a key there, but this cluster has none");
}

/* ---- responses ---- */

static bool has_note(const struct check *check, enum mirror_note kind)
{
    for (int32_t i = 0; i < check->topic->notes.count; i++)
        if (check->topic->notes.items[i].partition == check->index &&
            str_is(check->topic->notes.items[i].kind, mirror_note_name(kind)))
            return true;
    return false;
}

/* Why a partition without a difference cannot be called equal; NULL: it can. */
static const char *doubt_of(const struct check *check)
{
    bool compared = check->next > check->from;
    if (check->start < 0 && check->from > 0)
        return "its leader has an older version, which does not compare below its local log start offset";
    if (!compared && check->skipped)
        return "the source has deleted all records that were copied";
    if (!compared && (check->source_end > check->end || check->source_start > check->end))
        return "none of the source's records is here yet";
    if (check->only_here && has_note(check, NOTE_STALE))
        return "tombstones may have been missed; see `cairn mirror describe`";
    return NULL;
}

static void conclude(struct check *check)
{
    check->done = true;
    if (check->difference_offset < 0)
        judge_keys(check);

    check->failed = check->difference_offset < 0 && doubt_of(check);
    if (check->failed)
        check->detail = str_of(doubt_of(check));
}

static void take_chunk(struct check *check, const struct verify_mirror_response *response)
{
    int64_t own_next = max_of(response->start_offset, check->next);
    if (response->start_offset >= 0 && response->first_offset > own_next)
        check->skipped += response->first_offset - own_next;
    if (response->first_offset > check->next) /* The source has deleted all that was seen so far. */
        map_free_with_values(&check->unmatched);
    if (check->from == check->next)
        check->from = response->first_offset;

    if (response->source_end_offset >= 0)
        check->source_end = response->source_end_offset;
    check->source_start = response->source_start_offset;
    check->start = response->start_offset;
    check->high_watermark = response->high_watermark;
    check->end = response->end_offset;
    check->next = max_of(response->next_offset, check->next);

    check->records += response->records;
    check->only_here += response->only_here;
    check->only_source += response->only_source;
    check->difference_offset = response->difference_offset;
    check->detail = arena_str(&check->run->arena, response->difference);
    take_keys(check, response->keys);

    if (response->source_partitions > check->source_partitions)
        check->source_partitions = response->source_partitions;
    if (response->missing_topic_count >= 0) {
        check->run->lists_topics = false;
        check->run->missing_topic_count = response->missing_topic_count;
        check->run->missing_topics = arena_str(&check->run->arena, response->missing_topics);
    }
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct check *check = context;
    const struct verify_mirror_response *response = body;
    (void)arena;
    check->in_flight = false;
    if (err || response->error_code) {
        retry(check, err ? KE_NETWORK_EXCEPTION : response->error_code,
              err ? STR("its leader does not respond") : response->error_message);
        return;
    }
    /* A new leader's high watermark can be lower for a moment. That is no reason to end sooner. */
    if (response->end_offset < check->end && response->high_watermark < check->end) {
        retry(check, KE_OFFSET_NOT_AVAILABLE, STR("it was truncated in this cluster meanwhile"));
        return;
    }

    int64_t now = client_now(check->run->client), waited_ms = now - check->progress_ms;
    bool is_put_off = response->wait_ms > 0 && response->source_end_offset < 0 &&
                      response->source_start_offset < 0 && response->difference_offset < 0;
    check->due_ms = now + response->wait_ms;
    if (is_put_off && waited_ms > check->run->timeout_ms && waited_ms > READ_MS_MIN)
        retry(check, KE_REQUEST_TIMED_OUT,
              STR("its leader is busy, or waits for its disk or the remote store"));
    if (is_put_off)
        return;

    /* After a skip to the end, one more request tells what the source has beyond it. */
    bool has_skipped = response->source_start_offset >= 0 && response->next_offset > check->next;
    check->progress_ms = check->due_ms;
    take_chunk(check, response);
    if (check->difference_offset >= 0 || (check->next >= check->end && !has_skipped))
        conclude(check);
}

static void take_leaders(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    struct check *check = context;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].partition_index == check->index)
            check->leader = topic->partitions.items[i].leader_id;
}

static void send_request(struct check *check)
{
    struct client *client = check->run->client;
    if (check->needs_leader) {
        struct arena arena = {0};
        check->leader = -1;
        cluster_brokers(client, false, &arena);
        cluster_topics(client, &check->topic->name, 1, take_leaders, check);
        arena_free(&arena);
    }
    check->needs_leader = false;
    if (!client_peer(client, check->leader)) {
        retry(check, KE_LEADER_NOT_AVAILABLE, STR("it has no leader, or its topic cannot be described"));
        return;
    }
    check->in_flight = true;
    peer_call(client_poller(client, check->leader),
              &(struct call){on_response, check, API_VERIFY_MIRROR, 0, CHUNK_TIMEOUT_MS},
              &(struct verify_mirror_request){check->run->name, check->topic->topic_id, check->index,
                                              check->next, check->end, check->unmatched.count > 0,
                                              check->run->lists_topics});
}

static void run_checks(struct run *run)
{
    struct check *active[AT_ONCE] = {0};
    size_t started = 0, finished = 0;
    bool shows = isatty(STDERR_FILENO);
    for (int64_t shown_ms = client_now(run->client); finished < run->checks.count;) {
        int64_t until = client_now(run->client) + PROGRESS_MS;
        for (size_t i = 0; i < countof(active); i++) {
            if (!active[i] && started < run->checks.count) {
                active[i] = &run->checks.items[started++];
                active[i]->progress_ms = client_now(run->client);
            }
            if (active[i] && !active[i]->in_flight && !active[i]->done &&
                active[i]->due_ms <= client_now(run->client))
                send_request(active[i]);
        }
        for (size_t i = 0; i < countof(active); i++)
            if (active[i] && active[i]->done) {
                map_free_with_values(&active[i]->unmatched);
                active[i] = NULL;
                finished++;
                until = 0;
            } else if (active[i] && !active[i]->in_flight && active[i]->due_ms < until) {
                until = active[i]->due_ms;
            }
        client_turn(run->client, until);
        if (shows && client_now(run->client) - shown_ms >= PROGRESS_MS) {
            shown_ms = client_now(run->client);
            terminal_erase_line();
            fprintf(stderr, "Compared %zu of %zu partitions", finished, run->checks.count);
        }
    }
    if (shows)
        terminal_erase_line();
}

static bool has_topic(const struct viewed_mirror *mirror, const char *name)
{
    for (int32_t i = 0; i < mirror->about->topics.count; i++)
        if (str_is(mirror->about->topics.items[i].name, name))
            return true;
    return false;
}

/* false: an operand is not a topic of the mirror. */
static bool choose_partitions(struct run *run, const struct args *args, const struct viewed_mirror *mirror)
{
    struct map named = {0};
    bool known = true;
    int at = 0;
    arg_operand(args, &at);
    for (const char *topic; (topic = arg_operand(args, &at));) {
        map_put_str(&named, str_of(topic), run);
        if (!has_topic(mirror, topic))
            known = !client_complain("cannot verify", str_of(topic), KE_UNKNOWN_TOPIC_OR_PARTITION,
                                     STR("The mirror has no topic of this name."));
    }
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        const struct viewed_partition *partition = &mirror->partitions[i];
        if (!named.count || map_get_str(&named, partition->topic->name))
            vec_push(&run->checks, ((struct check){.run = run,
                                                   .topic = partition->topic,
                                                   .index = partition->index,
                                                   .leader = partition->leader,
                                                   .needs_leader = partition->leader < 0,
                                                   .end = -1,
                                                   .source_end = -1,
                                                   .difference_offset = -1}));
    }
    run->lists_topics = !named.count;
    map_free(&named);
    return known;
}

static void tell_unexamined(const struct check *check)
{
    if (check->skipped)
        fprintf(stderr,
                "cairn: %.*s-%d: %lld offsets were not compared, because the source has deleted them\n",
                TERMINAL_ARG(check->topic->name), check->index, (long long)check->skipped);
    if (check->source_end > check->end)
        fprintf(stderr,
                "cairn: %.*s-%d: offsets %lld-%lld were not compared, because only the source has them\n",
                TERMINAL_ARG(check->topic->name), check->index, (long long)check->end,
                (long long)check->source_end - 1);
    if (check->keys_unchecked)
        fprintf(stderr,
                "cairn: %.*s-%d: some records that only one side has were taken for compacted without seeing "
                "a later record of their key\n",
                TERMINAL_ARG(check->topic->name), check->index);
}

/* true: the source has topics or partitions that the mirror lacks. */
static bool tell_missing(const struct run *run)
{
    bool missing = run->missing_topic_count > 0;
    if (run->lists_topics)
        fprintf(stderr, "cairn: not examined: whether the source has topics that the mirror lacks\n");
    if (missing)
        fprintf(stderr,
                "cairn: the mirror lacks %d of the source's topics that it selects, including %.*s. See "
                "`cairn mirror describe`; a mirror that is PAUSED or STOPPED takes no new topics\n",
                run->missing_topic_count, TERMINAL_ARG(run->missing_topics));

    for (size_t i = 0; i < run->checks.count; i++) {
        const struct check *check = &run->checks.items[i];
        if (check->index > 0 || check->source_partitions <= check->topic->partition_count)
            continue;

        missing = true;
        fprintf(stderr, "cairn: %.*s: partitions %d-%d were not compared, because only the source has them\n",
                TERMINAL_ARG(check->topic->name), check->topic->partition_count,
                check->source_partitions - 1);
    }
    return missing;
}

/* false: some partition differs or could not be compared. */
static bool report(const struct run *run, const struct args *args)
{
    struct table table =
        table_of(args, "topic partition result from to records only_here only_source not_copied");
    bool equal = !tell_missing(run);
    for (size_t i = 0; i < run->checks.count; i++) {
        const struct check *check = &run->checks.items[i];
        bool differs = check->difference_offset >= 0;
        table_text(&table, check->topic->name);
        table_int(&table, check->index);
        table_text(&table, differs ? STR("different") : check->failed ? STR("unknown") : STR("equal"));
        table_int(&table, check->from);
        table_int(&table, check->next);
        table_int(&table, check->records);
        table_int(&table, check->only_here);
        table_int(&table, check->only_source);
        if (check->source_end < 0)
            table_text(&table, STR_NULL);
        else
            table_int(&table, check->source_end > check->end ? check->source_end - check->end : 0);
        if (differs)
            fprintf(stderr, "cairn: %.*s-%d differs at offset %lld: %.*s\n", TERMINAL_ARG(check->topic->name),
                    check->index, (long long)check->difference_offset, TERMINAL_ARG(check->detail));
        else if (check->failed)
            fprintf(stderr, "cairn: cannot compare %.*s-%d from offset %lld on: %.*s\n",
                    TERMINAL_ARG(check->topic->name), check->index, (long long)check->next,
                    TERMINAL_ARG(check->detail));
        else
            tell_unexamined(check);
        equal &= !differs && !check->failed;
    }
    table_print(&table);
    return equal;
}

int cli_mirror_verify(const struct args *args)
{
    int64_t timeout_ms = 1000 * arg_int(args, "--timeout", TIMEOUT_SECONDS, 0, TIMEOUT_SECONDS_MAX);
    struct run run = {.client = mirror_client_open(args),
                      .name = str_of(arg_operand(args, &(int){0})),
                      .timeout_ms = timeout_ms};
    struct mirror_view view = {0};
    bool good = mirror_view_require(&view, run.client, run.name.data) &&
                choose_partitions(&run, args, &view.mirrors.items[0]);
    if (good && !run.checks.count) {
        fprintf(stderr,
                "cairn: the mirror has no topics to compare; `cairn mirror describe` shows its problems\n");
        good = false;
    }
    if (good) {
        run_checks(&run);
        good = report(&run, args);
    }
    client_close(run.client);
    mirror_view_free(&view);
    vec_free(&run.checks);
    arena_free(&run.arena);
    return !good;
}
