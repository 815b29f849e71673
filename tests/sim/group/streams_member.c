/*
 * streams_member.c - a thread of a Kafka Streams application (StreamsGroupHeartbeat, KIP-1071).
 *
 * The application reads each topic by itself, so its tasks are partitions. Some applications count what they
 * read, too: then the cluster has to make topics for that first. The coordinator says who does what: what is
 * missing there the thread gives up, and says so at once.
 */
#include "tests/sim/group/member.h"

enum { CALL_MS = 5000, EPOCH_LEAVE = -1 };

typedef struct streams_group_heartbeat_request beat;
typedef struct streams_group_heartbeat_request_subtopology part;

/* Sorted by id, as the coordinator has it. */
static topology_value *make_topology(const struct member *member, struct arena *arena)
{
    static struct str passed = {"w-passed", 8};
    int32_t topics, counts = member->client.process.world->plan.counts;
    struct str *names = member_topics(member, arena, &topics);
    struct streams_group_heartbeat_request_topology *topology =
        wire_new(arena, streams_group_heartbeat_request_topology);
    wire_array(arena, &topology->subtopologies, streams_group_heartbeat_request_subtopology, counts + topics);
    part *parts = topology->subtopologies.items;
    for (int32_t i = 0; i < topics; i++) {
        parts[counts + i].subtopology_id = names[i];
        parts[counts + i].source_topics.items = &names[i];
        parts[counts + i].source_topics.count = 1;
    }
    if (counts) {
        parts[0].subtopology_id = STR("counts");
        wire_array(arena, &parts[0].repartition_source_topics,
                   streams_group_heartbeat_request_repartition_source_topic, 1);
        wire_array(arena, &parts[0].state_changelog_topics,
                   streams_group_heartbeat_request_state_changelog_topic, 1);
        parts[0].repartition_source_topics.items[0].name = passed;
        parts[0].state_changelog_topics.items[0].name = STR("w-counts");
        parts[1].repartition_sink_topics.items = &passed;
        parts[1].repartition_sink_topics.count = 1;
    }
    _Static_assert(sizeof *topology == sizeof(topology_value), "another layout");
    return (topology_value *)(void *)topology;
}

/* It may have to do something of which its metadata do not know yet. */
static void take_partitions(struct member *member, const topology_value *topology)
{
    const struct client *client = &member->client;
    const struct partition_set *tasks = &member->tasks.of[TASK_ACTIVE];
    struct partition_set set = {0};
    for (size_t t = 0; t < tasks->list.count; t++) {
        int32_t subtopology = task_subtopology(tasks->list.items[t]);
        for (size_t i = 0; i < client->partitions.count; i++) {
            const struct known *known = client->partitions.items[i];
            if (known->place.index == tasks->list.items[t].index &&
                topology_part_reads(topology, subtopology, str_of(known->topic)))
                pset_add(&set, partition_of(known->place.topic_id, known->place.index));
        }
    }
    member_has(member, &set);
}

static void take_answer(struct member *member, const struct streams_group_heartbeat_response *response,
                        struct arena *arena)
{
    const topology_value *topology = make_topology(member, arena);
    struct task_set tasks = {0};
    member->epoch = response->member_epoch;
    member->told = true;
    member_heard(member);
    if (response->active_tasks.count >= 0) {
        TASKS_READ(&tasks.of[TASK_ACTIVE], topology, response->active_tasks);
        TASKS_READ(&tasks.of[TASK_STANDBY], topology, response->standby_tasks);
        member->told = tasks_equal(&tasks, &member->tasks);
        tasks_take(&member->tasks, &tasks);
    }
    take_partitions(member, topology);
    member_speak(member, member->told ? response->heartbeat_interval_ms : 0);
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct streams_group_heartbeat_response *response = body;
    if (member->leaving) {
        member->asking = false;
        member_ends(member);
        return;
    }
    if (!member_answered(member, err, err ? KE_NONE : response->error_code)) {
        member->told = false; /* It says everything again. */
        return;
    }
    switch (response->error_code) {
    case KE_NONE: take_answer(member, response, arena); break;
    case KE_UNKNOWN_MEMBER_ID:
    case KE_FENCED_MEMBER_EPOCH:
        member_falls_out(member, 0);
        member_speak(member, 0);
        break;
    default:
        world_fail(member->client.process.world, "G7", "%s: %s got %s in epoch %d: %.*s",
                   plan_group(member->group), member->client.process.machine->host,
                   kafka_error_name(response->error_code), member->epoch, STR_ARG(response->error_message));
    }
}

static void speak(struct member *member)
{
    const struct machine *machine = member->client.process.machine;
    struct arena arena = {0};
    topology_value *topology = make_topology(member, &arena);
    beat *request = wire_new(&arena, streams_group_heartbeat_request);
    member_name_itself(member);
    if (member->leaving)
        member_falls_out(member, EPOCH_LEAVE);
    take_partitions(member, topology);
    request->group_id = str_of(plan_group(member->group));
    request->member_id = str_of(member->id);
    request->member_epoch = member->epoch;
    if (!member->told && !member->leaving) {
        TASKS_WRITE(&member->tasks.of[TASK_ACTIVE], topology, &arena, request->active_tasks);
        TASKS_WRITE(&member->tasks.of[TASK_STANDBY], topology, &arena, request->standby_tasks);
        request->warmup_tasks.count = 0;
    }
    if (member->epoch == 0) {
        request->rebalance_timeout_ms = machine->world->plan.rebalance_ms;
        request->process_id = str_of(machine->host);
        request->topology = (void *)topology;
    }
    member_ask(member, &(struct call){on_answer, member, API_STREAMS_GROUP_HEARTBEAT, 0, CALL_MS}, request);
    arena_free(&arena);
}

const struct member_protocol streams_protocol = {speak};
