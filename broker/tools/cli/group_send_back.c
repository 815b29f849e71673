/*
 * group_send_back.c - `cairn group send-back`; see operations/send_back.h.
 *
 * The consumer group GROUP.send-back holds the progress in the dead-letter topic. It commits after each
 * write, so an interruption doubles at most one record and loses none. It passes a dead letter that was not
 * sent only if this run has sent the same original, or with --skip if the cause is not temporary.
 */
#include "broker/base/metadata/dead_letters.h"
#include "broker/front/operations/reset.h"
#include "broker/front/operations/send_back.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/group_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAUSE_MS = 100, HEAL_MS = 10000 };

struct run {
    struct client *client;
    struct group_view progress; /* Its arena lasts for the whole run. */
    struct str group;
    bool execute, skips, allows_unverified;
    struct map topics;  /* Name -> struct metadata_response_topic. */
    struct map sent;    /* Its keys are the ids of originals. */
    struct map sources; /* Its keys are the topics that a dry run has checked for compaction. */
    struct table table;
    int64_t written;
    bool has_stopped, suggests_skip;
    bool may_double; /* A record may be written, and the progress does not say so. */
};

static const char *dead_letter_topic(struct run *run)
{
    struct arena *arena = &run->progress.arena;
    struct str key = STR(DLQ_TOPIC_NAME);
    struct describe_configs_request_resource resource = {RESOURCE_GROUP, run->group, {&key, 1}};
    const struct describe_configs_response *response =
        client_must_ask(run->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4,
                        &(struct describe_configs_request){.resources = {&resource, 1}}, arena);

    const struct describe_configs_response_result *result = client_first(response->results);
    if (client_complain("cannot read the configs of group", run->group, result->error_code,
                        result->error_message))
        exit(1);
    if (result->configs.count > 0 && !str_empty(result->configs.items[0].value))
        return arena_str(arena, result->configs.items[0].value).data;

    fprintf(stderr, "cairn: the group has no " DLQ_TOPIC_NAME "; name its dead-letter topic with --topic\n");
    exit(1);
}

/* Without DescribeConfigs on the topic, there is no warning. */
static void warn_if_compacted(struct run *run, struct str topic, struct arena *arena)
{
    struct str key = STR("cleanup.policy");
    struct describe_configs_request_resource resource = {RESOURCE_TOPIC, topic, {&key, 1}};
    void *body;
    if (map_put_str(&run->sources, topic, run) ||
        client_ask(run->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4,
                   &(struct describe_configs_request){.resources = {&resource, 1}}, arena, &body))
        return;

    const struct describe_configs_response *response = body;
    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->configs.count > 0 && str_contains_any_case(result->configs.items[0].value, STR("compact")))
        fprintf(stderr,
                "cairn: warning: topic %.*s is compacted, so a record that is sent back replaces any newer "
                "value of its key\n",
                STR_ARG(topic));
}

static struct send_back_topic find(void *context, struct topic_partition_id id)
{
    struct run *run = context;
    const struct metadata_response_topic *topic = map_get_str(&run->topics, id.topic);
    if (!topic) {
        struct metadata_request_topic asked = {.name = id.topic};
        void *body;
        if (client_ask(run->client, ANY_BROKER, API_METADATA, 12,
                       &(struct metadata_request){.topics = {&asked, 1}}, &run->progress.arena, &body))
            return (struct send_back_topic){.error = KE_NETWORK_EXCEPTION};

        const struct metadata_response *response = body;
        for (int32_t i = 0; i < response->brokers.count; i++)
            client_learn(run->client, response->brokers.items[i].node_id, response->brokers.items[i].host,
                         response->brokers.items[i].port);
        topic = client_first(response->topics);
        map_put_str(&run->topics, id.topic, (void *)(uintptr_t)topic);
    }

    struct send_back_topic found = {.error = topic->error_code, .id = topic->topic_id, .leader = -1};
    for (int32_t p = 0; p < topic->partitions.count; p++)
        if (topic->partitions.items[p].partition_index == id.index) {
            found.has_partition = true;
            found.leader = topic->partitions.items[p].leader_id;
        }
    return found;
}

static void ask_all(struct run *run, struct send_back *letter)
{
    while (letter->request.body) {
        void *response;
        enum err err = client_ask(run->client, letter->broker, letter->request.key, letter->request.version,
                                  letter->request.body, letter->arena, &response);
        send_back_take(letter, err ? NULL : response);
    }
}

/* Reads are repeated while leaders change. A write never is. */
static void examine(struct run *run, struct send_back *letter)
{
    const struct send_back fresh = *letter;
    int64_t until_ms = client_now(run->client) + HEAL_MS;

    for (;; cluster_pause(run->client, PAUSE_MS)) {
        *letter = fresh;
        send_back_begin(letter);
        ask_all(run, letter);
        if (letter->state != SEND_BACK_FAILED || !routes_heal(letter->error) ||
            client_now(run->client) > until_ms)
            return;
        map_free(&run->topics);
    }
}

static bool commit(struct run *run, struct topic_partition_id id, int64_t offset, struct arena *arena)
{
    struct reset plan = {0};
    struct str why;
    reset_add(&plan, id, -1)->offset = offset;
    struct reset_commit made = reset_commit(&plan, str_of(run->progress.name), false, arena);
    vec_free(&plan.partitions);

    void *response;
    int16_t error = KE_NETWORK_EXCEPTION;
    if (!client_ask(run->client, run->progress.coordinator, made.key, made.version, made.request, arena,
                    &response))
        error = reset_commit_error(false, response, &why);
    return !client_complain("cannot store the progress in group", str_of(run->progress.name), error,
                            STR_NULL);
}

static void put_row(struct run *run, const struct send_back *letter, const char *result)
{
    bool has_source = letter->source.topic.size >= 0;

    table_int(&run->table, letter->letters.index);
    table_int(&run->table, letter->letter->offset);
    table_text(&run->table, letter->source.topic);
    table_int_if(&run->table, has_source, letter->source.index);
    table_int_if(&run->table, has_source, letter->source_offset);
    table_text(&run->table, str_of(result));
    table_text(&run->table, letter->note);
}

enum step { STEP_ON, STEP_STOP, STEP_FAIL };

static enum step decide(struct run *run, struct send_back *letter, bool is_first)
{
    bool is_ready = letter->state == SEND_BACK_READY;
    if (is_ready && map_put_str(&run->sent, letter->original_id, run)) {
        letter->note = STR("An earlier dead letter has the same original.");
        put_row(run, letter, "skip");
        return STEP_ON;
    }

    /* Without the right to commit, each run would send the first record again. */
    if (is_ready && run->execute && is_first && !commit(run, letter->letters, letter->from, letter->arena))
        return STEP_FAIL;
    if (is_ready && run->execute) {
        send_back_write(letter, env_wall(&run->client->shell.env));
        ask_all(run, letter);
        run->written += letter->state == SEND_BACK_SENT;
    } else if (is_ready) {
        warn_if_compacted(run, letter->source.topic, letter->arena);
    }

    bool skips = run->skips && !letter->is_temporary;
    switch (letter->state) {
    case SEND_BACK_READY: put_row(run, letter, "send"); return STEP_ON;
    case SEND_BACK_SENT: put_row(run, letter, "sent"); return STEP_ON;
    case SEND_BACK_ABSENT: return letter->next > letter->from ? STEP_ON : STEP_STOP;
    case SEND_BACK_SKIPPED:
        put_row(run, letter, skips ? "skip" : "stop");
        run->has_stopped |= !skips;
        run->suggests_skip |= !skips && !letter->is_temporary;
        return skips ? STEP_ON : STEP_STOP;
    default:
        fprintf(stderr, "cairn: %.*s: %s\n", STR_ARG(letter->note), kafka_error_name(letter->error));
        return STEP_FAIL;
    }
}

/* Dead letters from `end` on are left, since they may be those of the records that this run sends. */
static bool send_partition(struct run *run, struct topic_partition_id id, int64_t end)
{
    int64_t from = max_of(group_committed_offset(&run->progress.described, id.topic, id.index), 0);
    enum step step = STEP_ON;

    while (step == STEP_ON && from < end) {
        struct arena arena = {0};
        struct send_back letter = {.letters = id,
                                   .from = from,
                                   .until = end,
                                   .group = run->group,
                                   .allows_unverified = run->allows_unverified,
                                   .find = find,
                                   .context = run,
                                   .arena = &arena};
        examine(run, &letter);
        step = decide(run, &letter, run->sent.count == 0);

        from = min_of(letter.next, end);
        if (step == STEP_ON && run->execute && !commit(run, id, from, &arena))
            step = STEP_FAIL;
        run->may_double = step == STEP_FAIL && letter.may_be_written;
        arena_free(&arena);
    }
    return step != STEP_FAIL;
}

int cli_group_send_back(const struct args *args)
{
    struct arena names = {0};
    struct run run = {
        .group = str_of(arg_operand(args, &(int){0})),
        .execute = arg_flag(args, "--execute"),
        .skips = arg_flag(args, "--skip"),
        .allows_unverified = arg_flag(args, "--unverified"),
        .table = table_of(args, "partition offset source source_partition source_offset result note")};
    struct str progress = arena_printf(&names, "%.*s.send-back", STR_ARG(run.group));
    run.client = client_open(args);
    group_view_look(&run.progress, run.client, progress.data);
    if (client_complain("cannot fetch the committed offsets of group", progress,
                        group_view_offsets(&run.progress), STR_NULL))
        exit(1);

    struct routes routes;
    const char *name = arg_text(args, "--topic", NULL);
    routes_init(&routes, run.client);
    struct routed_topic *topic = routes_find(&routes, name ? name : dead_letter_topic(&run), false);
    int64_t *ends = arena_alloc(&names, ((size_t)topic->count + 1) * sizeof *ends);
    routes_offsets(&routes, topic, OFFSET_LATEST, ends);

    bool goes_on = true;
    for (int32_t p = 0; goes_on && p < topic->count; p++)
        goes_on = send_partition(&run, (struct topic_partition_id){str_of(topic->name), p}, ends[p]);

    table_print(&run.table);
    if (run.has_stopped)
        fprintf(stderr, "cairn: a dead letter that cannot be sent stops its partition; %s\n",
                run.suggests_skip ? "see --unverified and --skip"
                                  : "run the command again when the cause in its note has passed");
    if (!goes_on && run.execute)
        fprintf(stderr, "cairn: sent %lld record%s. Run the command again to go on%s.\n",
                (long long)run.written, run.written == 1 ? "" : "s",
                run.may_double ? "; one record may then be doubled" : "");
    if (!run.execute)
        fprintf(stderr, "Dry run: nothing was changed. Add --execute to send the records.\n");

    map_free(&run.topics);
    map_free(&run.sent);
    map_free(&run.sources);
    group_view_free(&run.progress);
    routes_free(&routes);
    client_close(run.client);
    arena_free(&names);
    return !goes_on || run.has_stopped;
}
