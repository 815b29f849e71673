/* shares.c - share-partitions whose state is reset, and dead letters that cannot be written; see script.h. */
#include "tests/sim/script/script.h"

#include "broker/coordinators/share/share.h"
#include "tests/sim/aimed/aimed.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/tier/store.h"

#define GROUP "sharers"
#define STATE_TOPIC "__share_group_state"
#define SETTINGS "share.coordinator.state.topic.num.partitions=1\ngroup.share.record.lock.duration.ms=2000\n"

enum { LEAVE_EPOCH = -1, LOCK_MS = 2000, FETCH_MS = 200, FAR = 100000 };

static const struct script_api heartbeat_api = {API_SHARE_GROUP_HEARTBEAT, 1};
static struct str topic = {SCRIPT_TOPIC, sizeof SCRIPT_TOPIC - 1};

/* ---- a member ---- */

const struct share_group_heartbeat_request *script_share_heartbeat(struct script_run *run, const char *member,
                                                                   int32_t epoch)
{
    struct share_group_heartbeat_request *request = wire_new(&run->arena, share_group_heartbeat_request);
    request->group_id = STR(GROUP);
    request->member_id = str_of(member);
    request->member_epoch = epoch;
    request->subscribed_topic_names.items = &topic;
    request->subscribed_topic_names.count = 1;
    return request;
}

static void join(struct script_run *run)
{
    for (;;) {
        const struct share_group_heartbeat_response *response =
            script_ask_leader(run, SCRIPT_OFFSETS, heartbeat_api, script_share_heartbeat(run, "a", 0));
        if (response->assignment && response->assignment->topic_partitions.count > 0)
            return;
        script_retry(run, "a share group's assignment");
    }
}

static void leave(struct script_run *run)
{
    script_ask_leader(run, SCRIPT_OFFSETS, heartbeat_api, script_share_heartbeat(run, "a", LEAVE_EPOCH));
}

/* It opens a session. */
static struct script_call *send_fetch(struct script_run *run)
{
    struct share_fetch_request_partition partition = {0};
    struct share_fetch_request_topic entry = {script_place(run, SCRIPT_TOPIC).topic_id, {&partition, 1}};
    struct share_fetch_request request = {.group_id = STR(GROUP),
                                          .member_id = STR("a"),
                                          .max_wait_ms = FETCH_MS,
                                          .min_bytes = 1,
                                          .max_bytes = FAR,
                                          .max_records = 1,
                                          .batch_size = 1,
                                          .share_acquire_mode = 1,
                                          .topics = {&entry, 1}};

    return script_send(run, script_leader(run, SCRIPT_TOPIC)->number, (struct script_api){API_SHARE_FETCH, 2},
                       &request);
}

/* Returns the offset of the one record that it acquires, or -1. */
static int64_t await_fetch(struct script_call *call)
{
    const struct share_fetch_response *response = script_await(call);
    if (!response || response->responses.count < 1)
        return -1;

    const struct share_fetch_response_partition *got = &response->responses.items[0].partitions.items[0];
    return got->acquired_records.count > 0 ? got->acquired_records.items[0].first_offset : -1;
}

static int64_t fetch(struct script_run *run)
{
    return await_fetch(send_fetch(run));
}

static void expect_record(struct script_run *run, int64_t expected)
{
    int64_t offset = fetch(run);
    for (; offset < 0; offset = fetch(run))
        script_retry(run, "a share group's record");

    if (offset != expected)
        world_fail(run->world, "Q2", "a share group is at offset %lld, and gets %lld", (long long)expected,
                   (long long)offset);
}

static void reject(struct script_run *run, int64_t offset)
{
    int8_t type = ACK_REJECT;
    struct share_acknowledge_request_acknowledgement_batche batch = {offset, offset, {&type, 1}};
    struct share_acknowledge_request_partition partition = {0, {&batch, 1}};
    struct share_acknowledge_request_topic entry = {script_place(run, SCRIPT_TOPIC).topic_id,
                                                    {&partition, 1}};

    script_ask_leader(
        run, SCRIPT_TOPIC, (struct script_api){API_SHARE_ACKNOWLEDGE, 2},
        &(struct share_acknowledge_request){
            .group_id = STR(GROUP), .member_id = STR("a"), .share_session_epoch = 1, .topics = {&entry, 1}});
}

static void begin(struct script_run *run)
{
    script_create_offsets(run);
    script_configure(run, RESOURCE_GROUP, GROUP, "share.auto.offset.reset=by_duration:PT1H");
    join(run);
}

/* ---- an operator ---- */

static void reset(struct script_run *run, int64_t offset)
{
    struct alter_share_group_offsets_request_partition partition = {0, offset};
    struct alter_share_group_offsets_request_topic entry = {topic, {&partition, 1}};
    leave(run);

    for (;;) {
        const struct alter_share_group_offsets_response *response =
            script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_ALTER_SHARE_GROUP_OFFSETS, 0},
                              &(struct alter_share_group_offsets_request){STR(GROUP), {&entry, 1}});
        if (!response->error_code && !response->responses.items[0].partitions.items[0].error_code)
            return;
        script_retry(run, "a reset of share offsets");
    }
}

static bool delete_offsets(struct script_run *run)
{
    struct delete_share_group_offsets_request_topic entry = {topic};
    const struct delete_share_group_offsets_response *response =
        script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_DELETE_SHARE_GROUP_OFFSETS, 0},
                          &(struct delete_share_group_offsets_request){STR(GROUP), {&entry, 1}});
    return !response->error_code && !response->responses.items[0].error_code;
}

/* ---- the scripts ---- */

static void reset_offsets(struct script_run *run)
{
    int64_t end = truth_end(run->world, script_place(run, SCRIPT_TOPIC));
    int64_t offset = world_between(run->world, 2, end - 1);
    begin(run);
    expect_record(run, 0);

    /* The member has left, and its acknowledgement comes after the reset. */
    reset(run, offset);
    reject(run, 0);
    join(run);
    expect_record(run, offset);

    /* This is the state that an unclean election can leave. */
    reset(run, end + FAR);
    script_pause(run, 2 * (int64_t)LOCK_MS);
    join(run);
    fetch(run);
    script_write(run, LOCK_MS);
    expect_record(run, end);
}

/* It stands for a late request of a former group of the same name. */
static void leave_stale_state(struct script_run *run)
{
    struct initialize_share_group_state_request_partition partition = {.state_epoch = FAR, .start_offset = 5};
    struct initialize_share_group_state_request_topic entry = {script_place(run, SCRIPT_TOPIC).topic_id,
                                                               {&partition, 1}};

    script_ask_leader(run, STATE_TOPIC, (struct script_api){API_INITIALIZE_SHARE_GROUP_STATE, 0},
                      &(struct initialize_share_group_state_request){STR(GROUP), {&entry, 1}});
}

static void fail_deletion(struct script_run *run)
{
    begin(run);
    reset(run, 3);
    script_fail_reads(run, STATE_TOPIC);
    script_elect(run, STATE_TOPIC);
    bool is_deleted = delete_offsets(run);

    script_mend(run);
    while (!is_deleted && !delete_offsets(run))
        script_retry(run, "the deletion of share offsets");
    leave_stale_state(run);
    join(run);
    expect_record(run, 0);
}

static void fail_start_offset(struct script_run *run)
{
    begin(run);
    script_fail_reads(run, SCRIPT_TOPIC);
    fetch(run);

    script_mend(run);
    expect_record(run, 0);
}

static void plan_tiers(struct plan *plan, struct prng *prng)
{
    plan_add_store(plan, prng);
    plan->tier.faults.error_percent = plan->tier.faults.slow_percent = plan->tier.faults.outage_percent = 0;
    plan->tier.is_tiered = true;
    plan->readers++;
    plan->clients++;
    plan->tier.local_bytes = 0;
    plan->tier.upload_ms = 200;
    plan->segment_bytes = 2000;

    /* Slow loops make a search last. */
    plan->loops = SIM_LOOPS_MAX;
    plan->turn_max_us = 30000;
}

/* The leader repeats the search while the store does not answer. */
static void depose_searching_leader(struct script_run *run)
{
    enum { ELECTIONS = 6, FETCHES = 20 };
    struct script_call *calls[FETCHES] = {0};
    script_write(run, LOCK_MS);
    begin(run);
    script_pause(run, LOCK_MS);

    store_set_dead(run->world, true);
    for (int i = 0; i < ELECTIONS; i++) {
        if (fetch(run) == 0)
            break;

        aimed_elect_another(run->world, script_place(run, SCRIPT_TOPIC));
        for (int sent = 0; sent < FETCHES; sent++) {
            calls[sent] = send_fetch(run);
            script_pause(run, 2 * FETCH_MS / FETCHES);
        }
    }

    store_set_dead(run->world, false);
    run->world->plan.turn_max_us = run->world->plan.turn_min_us;

    /* A fetch that still waits may be the one that gets the first record. */
    for (int i = 0; i < FETCHES && calls[i]; i++)
        if (await_fetch(calls[i]) == 0)
            return;
    expect_record(run, 0);
}

/* A new leader loads the share-partition only for a fetch. Returns false if that has taken more records. */
static bool await_dead_letters(struct script_run *run, int64_t count)
{
    int32_t epoch = script_partition(run, SCRIPT_TOPIC)->leader_epoch;
    bool has_fetched = false;
    script_mend(run);
    script_leader(run, TAKERS_DLQ);

    while (truth_end(run->world, script_place(run, TAKERS_DLQ)) < count) {
        has_fetched = script_partition(run, SCRIPT_TOPIC)->leader_epoch != epoch;
        if (has_fetched)
            fetch(run);
        script_retry(run, "a dead-letter record");
    }
    return !has_fetched;
}

static void fail_dead_letters(struct script_run *run)
{
    struct update_features_request_feature_update update = {
        .feature = STR("share.version"), .max_version_level = 2, .upgrade_type = 1};
    script_ask_leader(
        run, SCRIPT_TOPIC, (struct script_api){API_UPDATE_FEATURES, 2},
        &(struct update_features_request){.timeout_ms = LOCK_MS, .feature_updates = {&update, 1}});
    script_configure(run, RESOURCE_BROKER, "", "errors.deadletterqueue.auto.create.topics.enable=true");
    script_configure(run, RESOURCE_GROUP, GROUP, "errors.deadletterqueue.topic.name=" TAKERS_DLQ);
    script_configure(run, RESOURCE_GROUP, GROUP, "errors.deadletterqueue.copy.record.enable=true");
    begin(run);

    /* Without a controller the topic cannot be created. */
    expect_record(run, 0);
    run->world->machines[SCRIPT_CONTROLLER].paused_until_us = run->world->now_us + 22000000;
    reject(run, 0);
    if (!await_dead_letters(run, 1))
        return;
    run->get_well(run->world);

    /* The slow disk keeps the read of the original waiting. */
    for (int64_t offset = 1; offset <= 2; offset++) {
        int64_t count = truth_end(run->world, script_place(run, TAKERS_DLQ));
        expect_record(run, offset);
        script_leader(run, SCRIPT_TOPIC)->slow_us = FETCH_MS * (int64_t)1000;
        reject(run, offset);
        script_pause(run, FETCH_MS / 10);
        script_mend(run);
        if (offset == 1)
            script_fail_reads(run, SCRIPT_TOPIC);
        else
            script_configure(run, RESOURCE_TOPIC, TAKERS_DLQ, "errors.deadletterqueue.group.enable=false");

        script_pause(run, LOCK_MS / 2);
        script_configure(run, RESOURCE_TOPIC, TAKERS_DLQ, "errors.deadletterqueue.group.enable=true");
        await_dead_letters(run, count + 1);
    }
}

const struct script share_scripts[] = {
    {"share-offsets-reset", reset_offsets, NULL, SETTINGS},
    {"share-deletion-fails", fail_deletion, NULL, SETTINGS},
    {"share-start-unreadable", fail_start_offset, NULL, SETTINGS},
    {"share-search-deposed", depose_searching_leader, plan_tiers, SETTINGS},
    {"dead-letters-fail", fail_dead_letters, NULL, SETTINGS},
    {0},
};
