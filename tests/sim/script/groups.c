/* groups.c - coordinators that cannot write, cannot load, or have been replaced; see script.h. */
#include "tests/sim/script/script.h"

#include "tests/sim/broker.h"

#define SETTINGS                                                                            \
    "group.consumer.assignment.interval.ms=2500\ngroup.share.assignment.interval.ms=2500\n" \
    "group.streams.initial.rebalance.delay.ms=2500\ngroup.initial.rebalance.delay.ms=100\n" \
    "share.coordinator.state.topic.num.partitions=1\n"

enum { SESSION_MS = 30000, DELAY_MS = 3000 };

static const struct script_api share_api = {API_SHARE_GROUP_HEARTBEAT, 1}, sync_api = {API_SYNC_GROUP, 2};
static struct str topic = {SCRIPT_TOPIC, sizeof SCRIPT_TOPIC - 1};

/* ---- offsets ---- */

static void commit(struct script_run *run, int64_t offset)
{
    struct offset_commit_request_partition partition = {.committed_offset = offset};
    struct offset_commit_request_topic entry = {.name = topic, .partitions = {&partition, 1}};
    struct offset_commit_request request = {
        .group_id = STR("offsets"), .generation_id_or_member_epoch = -1, .topics = {&entry, 1}};

    for (;;) {
        const struct offset_commit_response *response =
            script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_OFFSET_COMMIT, 5}, &request);
        if (!response->topics.items[0].partitions.items[0].error_code)
            return;
        script_retry(run, "an offset commit");
    }
}

/* false: the coordinator is not available. */
static bool check_offset(struct script_run *run, int64_t expected)
{
    int32_t index = 0;
    struct offset_fetch_request_topic entry = {topic, {&index, 1}};
    const struct offset_fetch_response *response =
        script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_OFFSET_FETCH, 5},
                          &(struct offset_fetch_request){.group_id = STR("offsets"), .topics = {&entry, 1}});
    if (response->error_code)
        return false;

    int64_t offset = response->topics.items[0].partitions.items[0].committed_offset;
    if (offset != expected)
        world_fail(run->world, "G1", "a group has committed %lld, and gets %lld", (long long)expected,
                   (long long)offset);
    return true;
}

static void begin(struct script_run *run)
{
    script_create_offsets(run);
    commit(run, 1);
}

static void finish(struct script_run *run)
{
    script_mend(run);
    while (!check_offset(run, 1))
        script_retry(run, "the group coordinator");
    commit(run, 2);
}

/* ---- members ---- */

static const struct consumer_group_heartbeat_response *
consumer_heartbeat(struct script_run *run, const char *member, int32_t epoch, const char *subscribed)
{
    struct str name = str_of(subscribed);
    struct consumer_group_heartbeat_request *request =
        wire_new(&run->arena, consumer_group_heartbeat_request);
    request->group_id = STR("consumers");
    request->member_id = str_of(member);
    request->member_epoch = epoch;
    request->rebalance_timeout_ms = SESSION_MS;
    request->subscribed_topic_names.items = &name;
    request->subscribed_topic_names.count = 1;
    request->topic_partitions.count = epoch ? -1 : 0;

    for (;;) {
        const struct consumer_group_heartbeat_response *response = script_ask_leader(
            run, SCRIPT_OFFSETS, (struct script_api){API_CONSUMER_GROUP_HEARTBEAT, 1}, request);
        if (!response->error_code)
            return response;
        script_retry(run, "a successful ConsumerGroupHeartbeat");
    }
}

static const struct streams_group_heartbeat_response *streams_heartbeat(struct script_run *run,
                                                                        const char *member, int32_t epoch)
{
    struct streams_group_heartbeat_request_subtopology part = {.subtopology_id = topic,
                                                               .source_topics = {&topic, 1}};
    struct streams_group_heartbeat_request_topology topology = {.subtopologies = {&part, 1}};
    struct streams_group_heartbeat_request *request = wire_new(&run->arena, streams_group_heartbeat_request);
    request->group_id = STR("streams");
    request->member_id = str_of(member);
    request->member_epoch = epoch;

    if (epoch == 0) {
        request->process_id = str_of(member);
        request->rebalance_timeout_ms = SESSION_MS;
        request->active_tasks.count = request->standby_tasks.count = request->warmup_tasks.count = 0;
        request->topology = arena_alloc(&run->arena, sizeof topology);
        *request->topology = topology;
    }
    return script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_STREAMS_GROUP_HEARTBEAT, 0},
                             request);
}

/* Returns the epoch in which member a is told of its tasks. */
static int32_t await_task(struct script_run *run, int32_t epoch)
{
    for (;;) {
        const struct streams_group_heartbeat_response *response = streams_heartbeat(run, "a", epoch);
        if (!response->error_code && response->active_tasks.count > 0)
            return response->member_epoch;
        if (!response->error_code)
            epoch = response->member_epoch;
        script_retry(run, "a streams member's task");
    }
}

/* Two members join. Returns the SyncGroup request of the one that does not lead. */
static struct sync_group_request join_classic(struct script_run *run)
{
    const struct script_api api = {API_JOIN_GROUP, 3};
    struct join_group_request_protocol protocol = {.name = STR("any")};
    struct join_group_request request = {.group_id = STR("classic"),
                                         .session_timeout_ms = SESSION_MS,
                                         .rebalance_timeout_ms = SESSION_MS,
                                         .protocol_type = STR("any"),
                                         .protocols = {&protocol, 1}};

    struct script_call *first = script_send(run, script_leader(run, SCRIPT_OFFSETS)->number, api, &request);
    const struct join_group_response *joined = script_ask_leader(run, SCRIPT_OFFSETS, api, &request);
    if (str_eq(joined->leader, joined->member_id))
        joined = script_await(first);
    if (!joined || joined->error_code)
        world_fail(run->world, "G7", "a classic member cannot join a new group");

    return (struct sync_group_request){
        .group_id = request.group_id, .generation_id = joined->generation_id, .member_id = joined->member_id};
}

/* Kafka's clients end on any other error. */
static void expect_rejoin(const struct script_run *run, const struct sync_group_response *response)
{
    if (!response)
        world_fail(run->world, "G7", "a SyncGroup request gets no response");

    int16_t error = response->error_code;
    if (error != KE_NOT_COORDINATOR && error != KE_COORDINATOR_NOT_AVAILABLE &&
        error != KE_REBALANCE_IN_PROGRESS && error != KE_UNKNOWN_MEMBER_ID)
        world_fail(run->world, "G7", "SyncGroup gets %s before the leader's assignment",
                   kafka_error_name(error));
}

/* ---- the scripts ---- */

static void desert_before_assignments(struct script_run *run)
{
    begin(run);
    struct sync_group_request sync = join_classic(run);
    script_ask_leader(run, SCRIPT_OFFSETS, share_api, script_share_heartbeat(run, "a", 0));
    script_ask_leader(run, SCRIPT_OFFSETS, share_api, script_share_heartbeat(run, "b", 0));
    consumer_heartbeat(run, "a", 0, SCRIPT_TOPIC);
    consumer_heartbeat(run, "b", 0, SCRIPT_TOPIC);
    int32_t epoch = streams_heartbeat(run, "a", 0)->member_epoch;

    script_desert(run, SCRIPT_OFFSETS);
    script_send(run, script_leader(run, SCRIPT_OFFSETS)->number, share_api,
                script_share_heartbeat(run, "c", 0));
    script_pause(run, DELAY_MS);
    expect_rejoin(run, script_ask_leader(run, SCRIPT_OFFSETS, sync_api, &sync));

    finish(run);
    await_task(run, epoch);
}

static void fail_write(struct script_run *run)
{
    begin(run);
    struct machine *coordinator = script_leader(run, SCRIPT_OFFSETS);
    struct sync_group_request sync = join_classic(run);
    struct script_call *waiting = script_send(run, coordinator->number, sync_api, &sync);
    script_pause(run, world_between(run->world, 20, 100));

    script_fill(coordinator, "/data/" SCRIPT_OFFSETS);
    script_ask(run, coordinator->number, share_api, script_share_heartbeat(run, "a", 0));
    expect_rejoin(run, script_await(waiting));
    expect_rejoin(run, script_ask(run, coordinator->number, sync_api, &sync));
    finish(run);
}

/* Member a is told to give up its partition, and never confirms that. */
static void fail_load(struct script_run *run)
{
    begin(run);
    int32_t epoch = consumer_heartbeat(run, "a", 0, SCRIPT_TOPIC)->member_epoch;
    script_pause(run, DELAY_MS);
    consumer_heartbeat(run, "a", epoch, "other");

    script_fail_reads(run, SCRIPT_OFFSETS);
    script_elect(run, SCRIPT_OFFSETS);
    script_pause(run, DELAY_MS);
    check_offset(run, 1);
    finish(run);

    const struct consumer_group_heartbeat_response *next = consumer_heartbeat(run, "b", 0, SCRIPT_TOPIC);
    if (next->assignment && next->assignment->topic_partitions.count > 0)
        world_fail(run->world, "G3", "a new coordinator assigns a partition that is still being revoked");
}

static void plan_two_partitions(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->partitions = 2;
}

/* Returns the next epoch of member b. */
static int32_t expect_no_task(struct script_run *run, int32_t epoch)
{
    for (;;) {
        const struct streams_group_heartbeat_response *response = streams_heartbeat(run, "b", epoch);
        if (!response->error_code && response->active_tasks.count > 0)
            world_fail(run->world, "G3", "a streams member gets a task that is still being revoked");
        if (!response->error_code)
            return response->member_epoch;
        script_retry(run, "a successful StreamsGroupHeartbeat");
    }
}

/* Member a is told to give one of its two tasks to b, and never confirms that. */
static void load_revoking_streams(struct script_run *run)
{
    begin(run);
    int32_t first_epoch = await_task(run, 0);
    int32_t second_epoch = expect_no_task(run, 0);
    script_pause(run, DELAY_MS);
    await_task(run, first_epoch);

    script_elect(run, SCRIPT_OFFSETS);
    finish(run);
    expect_no_task(run, expect_no_task(run, second_epoch));
}

static void plan_one_replica(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->replicas = plan->min_isr = 1;
    plan->lossy_topic = SCRIPT_OFFSETS;
}

/* The batch that says who a streams member is has no other copy. Only that member may be lost with it. */
static void corrupt_only_replica(struct script_run *run)
{
    begin(run);
    struct machine *machine = script_leader(run, SCRIPT_OFFSETS);
    struct inode *file = (struct inode *)(uintptr_t)sim_disk_find(
        &machine->disk, "/data/" SCRIPT_OFFSETS "-0/00000000000000000000.log");
    commit(run, 0);
    size_t position = file->cache.size + BATCH_HEADER;
    await_task(run, 0);
    commit(run, 1);

    broker_stop(machine);
    machine->had_rot = true;
    vec_push(&run->world->truth->rotted, script_place(run, SCRIPT_OFFSETS));
    file->cache.data[position] ^= 1;
    script_pause(run, DELAY_MS);

    finish(run);
    await_task(run, 0);
}

static void plan_transactions(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->groups = plan->group_logs = 1;
    plan->copiers = plan->topics = plan->partitions = 2;
    plan->members = plan->groups + plan->copiers;
    plan->clients += plan->members;
    plan->group_session_ms = 1000;
    plan->rebalance_ms = plan->txn_ms = DELAY_MS;
    plan->last_epoch = INT16_MAX - 1;
}

/* A coordinator is isolated with its markers. It gets them through before it hears of its successor. */
static void send_stale_markers(struct script_run *run)
{
    struct world *world = run->world;
    world->quiet = false;
    world->isolates_markers = true;
    while (world->isolates_markers)
        script_retry(run, "a transaction marker");

    int32_t former = script_leader(run, "__transaction_state")->number;
    script_write(run, world_between(world, DELAY_MS / 2, 2 * (int64_t)DELAY_MS));
    script_mend(run);
    world->links[SCRIPT_CONTROLLER][former].cut = true;
    script_write(run, DELAY_MS);
}

const struct script group_scripts[] = {
    {"coordinator-below-min-isr", desert_before_assignments, NULL, SETTINGS},
    {"coordinator-write-fails", fail_write, NULL, SETTINGS},
    {"coordinator-load-fails", fail_load, NULL, SETTINGS},
    {"streams-revocation-loaded", load_revoking_streams, plan_two_partitions, SETTINGS},
    {"coordinator-log-corrupt", corrupt_only_replica, plan_one_replica, SETTINGS},
    {"stale-markers", send_stale_markers, plan_transactions, NULL},
    {0},
};
