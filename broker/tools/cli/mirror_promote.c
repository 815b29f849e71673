/* mirror_promote.c - `cairn mirror promote|delete`. The brokers do the promotion; the command only waits. */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"
#include "common/minmax.h"

#include <stdio.h>

enum { TIMEOUT_SECONDS = 300, TIMEOUT_SECONDS_MAX = 7 * 86400, REPORT_FIRST_MS = 1000, REPORT_MS = 5000 };

struct promotion {
    struct client *client;
    struct alter_mirror_request request;
    struct map topics;   /* Those that it promotes, as keys. */
    struct map problems; /* As keys: the mirror's, when the promotion last had to wait. */
    struct map warned;   /* Those that were printed. */
    struct mirror_view view;
    struct arena arena;
    int64_t timeout_ms;
    int64_t metadata_offset; /* Of the request's records. */
};

static bool covers(const struct promotion *self, const struct describe_mirrors_response_topic *topic)
{
    return map_get_str(&self->topics, topic->name) != NULL;
}

/* A mirror that is promoted lists none any more, so they are kept for the report. */
static void note_problems(struct promotion *self)
{
    if (!self->view.mirrors.count || !self->view.mirrors.items[0].from_sync_broker)
        return;

    const struct describe_mirrors_response_mirror *about = self->view.mirrors.items[0].about;
    /* During a forced promotion, a source that does not respond hides what the mirror knew before. */
    if (!self->request.force)
        map_free(&self->problems);
    for (int32_t i = 0; i < about->problems.count; i++)
        map_put_str(&self->problems, about->problems.items[i], self);
}

/* Such as a topic or a share group that stays behind. */
static void warn_of_problems(struct promotion *self, bool with_waits)
{
    struct str text;
    void *unused;

    for (size_t at = 0; map_next_key(&self->problems, &at, &text, &unused);)
        if ((with_waits || !mirror_problem_is_promotion(text)) && !map_put_str(&self->warned, text, self))
            fprintf(stderr, "cairn: warning: %.*s\n", TERMINAL_ARG(text));
}

static struct str describe_wait(const struct viewed_partition *partition, struct arena *arena)
{
    if (viewed_problem(partition).size > 0)
        return viewed_problem(partition);
    if (!viewed_has_lag(partition))
        return STR("the source has not told its end offset");
    if (partition->status->lag_records > 0)
        return arena_printf(arena, "%lld records are not copied yet; stop the producers at the source",
                            (long long)partition->status->lag_records);
    if (!partition->status->settled)
        return STR("a transaction is open, or the replicas here have not caught up");
    return STR_NULL;
}

/* Null: all topics are promoted. */
static struct str find_wait(struct promotion *self)
{
    struct arena *arena = &self->view.arena;
    if (!self->view.mirrors.count)
        return STR("a broker that describes the mirror");
    if (self->view.metadata_offset < self->metadata_offset)
        return STR("the brokers to apply the request");
    const struct viewed_mirror *mirror = &self->view.mirrors.items[0];
    struct str reason = STR_NULL;
    int32_t waiting = 0;
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        const struct viewed_partition *partition = &mirror->partitions[i];
        /* A leader that still reports it has not learnt of the promotion, and refuses producers. */
        if (!covers(self, partition->topic) || (viewed_is_promoted(partition) && !partition->status))
            continue;
        waiting++;
        struct str own = reason.size < 0 ? describe_wait(partition, arena) : STR_NULL;
        if (own.size > 0)
            reason = arena_printf(arena, "%.*s-%d: %.*s", STR_ARG(partition->topic->name), partition->index,
                                  STR_ARG(own));
    }
    for (int32_t i = 0; reason.size < 0 && i < mirror->about->problems.count; i++)
        if (mirror_problem_is_promotion(mirror->about->problems.items[i]))
            reason = mirror->about->problems.items[i];
    if (reason.size < 0 && mirror->about->problems.count > 0)
        reason = mirror->about->problems.items[0];
    if (reason.size < 0)
        reason = STR("checking that the source's end offsets stay the same, and copying group offsets");
    return waiting ? arena_printf(arena, "%d partition%s; %.*s", waiting, waiting == 1 ? "" : "s",
                                  STR_ARG(reason))
                   : STR_NULL;
}

static bool await_promotion(struct promotion *self)
{
    const char *name = self->request.name.data;
    int64_t begin = client_now(self->client), report_ms = begin + REPORT_FIRST_MS;
    for (;; cluster_pause(self->client, MIRROR_POLL_MS)) {
        mirror_view_load(&self->view, self->client, name);
        if (client_complain("the promotion goes on, but cannot be watched", STR(""), self->view.error,
                            STR_NULL))
            return false;
        struct str wait = find_wait(self);
        int64_t now = client_now(self->client);
        if (wait.size < 0)
            return true;
        note_problems(self);
        if (now - begin >= self->timeout_ms) {
            fprintf(stderr,
                    "cairn: timed out waiting for %.*s\ncairn: the promotion goes on in the brokers. `cairn "
                    "mirror describe %s` shows it%s\n",
                    TERMINAL_ARG(wait), name,
                    self->request.force ? "" : "; --force ends it without the records that are not copied");
            return false;
        }
        if (now >= report_ms) {
            fprintf(stderr, "Waiting for %.*s\n", TERMINAL_ARG(wait));
            report_ms = now + REPORT_MS;
        }
    }
}

static int32_t warn_of(struct promotion *self, const struct describe_mirrors_response_topic *topic,
                       enum mirror_note kind)
{
    int32_t count = 0;
    for (int32_t i = 0; i < topic->notes.count; i++) {
        const struct describe_mirrors_response_note *note = &topic->notes.items[i];
        if (!str_is(note->kind, mirror_note_name(kind)))
            continue;
        struct str words = mirror_note_explain(note, &self->arena);
        fprintf(stderr, "cairn: warning: %.*s-%d: %.*s\n", TERMINAL_ARG(topic->name), note->partition,
                TERMINAL_ARG(words));
        count++;
    }
    return count;
}

/* The counts are of partitions. */
static void report(struct promotion *self, struct table *table)
{
    const struct describe_mirrors_response_mirror *about =
        self->view.mirrors.count ? self->view.mirrors.items[0].about : NULL;
    for (int32_t i = 0; about && i < about->topics.count; i++) {
        const struct describe_mirrors_response_topic *topic = &about->topics.items[i];
        if (!covers(self, topic))
            continue;
        table_text(table, topic->name);
        table_text(table, topic->state);
        table_int(table, topic->partition_count);
        table_int(table, warn_of(self, topic, NOTE_MISSING));
        table_int(table, warn_of(self, topic, NOTE_ABORTED));
        warn_of(self, topic, NOTE_GAP);
        warn_of(self, topic, NOTE_STALE);
    }
}

/* Null: a whole sync has succeeded since the metadata had that offset. */
static struct str find_sync_wait(const struct promotion *self, int64_t metadata_offset)
{
    if (!self->view.mirrors.count || self->view.metadata_offset < metadata_offset)
        return STR("the brokers have not applied the request");
    const struct describe_mirrors_response_mirror *about = self->view.mirrors.items[0].about;
    if (about->synced || !str_is(about->state, mirror_state_name(MIRROR_MIRRORING)))
        return STR_NULL;
    return about->problems.count > 0 ? about->problems.items[0] : STR("the source has not responded");
}

/* The mirror takes no new topic once all are promoted, so it first looks at the source once more. */
static bool sync_topics(struct promotion *self)
{
    struct alter_mirror_request request = {.name = self->request.name, .action = MIRROR_ALTER};
    const struct alter_mirror_response *response = mirror_change(self->client, &request, &self->arena);
    int64_t begin = client_now(self->client), report_ms = begin + REPORT_MS;
    int64_t end = begin + max_of(self->timeout_ms, REPORT_MS);
    for (; response; cluster_pause(self->client, MIRROR_POLL_MS)) {
        mirror_view_load(&self->view, self->client, request.name.data);
        struct str wait = find_sync_wait(self, response->metadata_offset);
        note_problems(self);
        if (wait.size < 0)
            break;
        if (client_now(self->client) >= end) {
            map_remove_str(&self->problems, wait);
            warn_of_problems(self, true);
            fprintf(stderr,
                    "cairn: nothing was promoted, because the mirror cannot sync with its source: %.*s\n"
                    "cairn: `cairn mirror alter --help` shows how to change its settings. If the source is "
                    "lost, --force promotes what is here without it\n",
                    TERMINAL_ARG(wait));
            return false;
        }
        if (client_now(self->client) >= report_ms) {
            fprintf(stderr, "Waiting for a sync with the source: %.*s\n", TERMINAL_ARG(wait));
            report_ms += REPORT_MS;
        }
    }
    warn_of_problems(self, false);
    return response != NULL;
}

static bool promote(struct promotion *self, struct table *table)
{
    if (!self->request.force && self->request.topics.count == 0 && !sync_topics(self))
        return false;
    const struct alter_mirror_response *response = mirror_change(self->client, &self->request, &self->arena);
    if (!response)
        return false;
    for (int32_t i = 0; i < response->topics.count; i++)
        map_put_str(&self->topics, response->topics.items[i], self);
    self->metadata_offset = response->metadata_offset;
    bool done = await_promotion(self);
    warn_of_problems(self, !done);
    report(self, table);
    if (done && self->request.force)
        fprintf(stderr, "cairn: warning: a forced promotion does not wait for the source, so records and "
                        "group offsets that were written there last may be missing\n");
    return done;
}

static struct promotion promotion_open(const struct args *args)
{
    int64_t timeout_ms = 1000 * arg_int(args, "--timeout", TIMEOUT_SECONDS, 0, TIMEOUT_SECONDS_MAX);
    return (struct promotion){.client = mirror_client_open(args),
                              .request = {.name = str_of(arg_operand(args, &(int){0})),
                                          .action = MIRROR_PROMOTE,
                                          .force = arg_flag(args, "--force"),
                                          .deny_writes = arg_flag(args, "--deny-writes")},
                              .timeout_ms = timeout_ms};
}

static void promotion_close(struct promotion *self)
{
    map_free(&self->topics);
    map_free(&self->problems);
    map_free(&self->warned);
    mirror_view_free(&self->view);
    arena_free(&self->arena);
    client_close(self->client);
}

#define PROMOTED_COLUMNS "topic state partitions with_missing_records with_aborted_transactions"

int cli_mirror_promote(const struct args *args)
{
    if (arg_flag(args, "--force") && arg_flag(args, "--deny-writes")) {
        fprintf(stderr,
                "cairn: --deny-writes cannot be used with --force, which does not wait for the source\n");
        return 2;
    }
    struct promotion self = promotion_open(args);
    struct table table = table_of(args, PROMOTED_COLUMNS);
    int at = 0;
    self.request.topics.items = arena_alloc(&self.arena, (size_t)args->argc * sizeof(struct str));
    arg_operand(args, &at);
    for (const char *topic; (topic = arg_operand(args, &at));)
        self.request.topics.items[self.request.topics.count++] = str_of(topic);
    bool done = promote(&self, &table);
    if (done || table.cells.count)
        table_print(&table);
    promotion_close(&self);
    return !done;
}

int cli_mirror_delete(const struct args *args)
{
    struct promotion self = promotion_open(args);
    struct table promoted = table_of(args, PROMOTED_COLUMNS), table = table_of(args, "name");
    bool done = !self.request.force || promote(&self, &promoted);
    struct alter_mirror_request request = {.name = self.request.name, .action = MIRROR_DELETE};
    if (!done && promoted.cells.count)
        fprintf(stderr, "cairn: the mirror is not deleted; run this command again\n");
    done = done && mirror_change(self.client, &request, &self.arena);
    promoted.json = false; /* Frees it without printing. */
    table_print_if_json(&promoted);
    if (done)
        table_text(&table, request.name);
    table_print_if_json(&table);
    promotion_close(&self);
    return !done;
}
