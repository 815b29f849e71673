/*
 * undelete.c - a topic is deleted, created again and undeleted, while nodes are killed; see script.h.
 *
 * Two topics take turns under one name. Each has a log start offset above 0, a group's offset, and at times a
 * transaction that is open when it is deleted.
 *
 *   Z1  no response shows a deleted topic
 *   Z3  an undeleted topic has each acknowledged record at its offset, and no deleted one
 *   Z4  it has its groups' offsets
 *   Z5  a transaction that was open at its deletion has ended in it, as it was decided
 *   Z6  a deleted topic that is offline holds up no transaction
 */
#include "tests/sim/script/script.h"

#include "broker/base/metadata/deleted_topics.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"

#define TOPIC "undone"
#define TXN_TOPIC "__transaction_state"
#define SETTINGS                                                                           \
    "transaction.state.log.num.partitions=1\ntransaction.state.log.replication.factor=3\n" \
    "offsets.topic.num.partitions=1\noffsets.topic.replication.factor=3\n"

enum { ROUNDS = 4, RECORDS = 3, CALL_MS = 5000, PAUSE_MS_MAX = 60, MARKER_TRIES = 400, TXN_MS = 600000 };
enum { HELD_TRIES = 6 }; /* Each waits for 5 s, and a marker that is under way for 10 s. */

struct twin { /* One of the two topics. */
    struct uuid id;
    int64_t start, committed;
    VEC(int64_t) offsets; /* Of its acknowledged records. Each has its number in this list as its value. */
};

struct producer_id {
    int64_t id;
    int16_t epoch;
};

/* Not an isolated one, which would forward a deletion after the undelete. */
static int32_t any_broker(struct script_run *run)
{
    for (;; script_retry(run, "an unfenced broker")) {
        int32_t node = (int32_t)world_between(run->world, SCRIPT_CONTROLLER + 1, run->world->plan.nodes);
        if (image_broker_alive(brokers_image(run->world), node))
            return node;
    }
}

static const struct topic *visible(const struct script_run *run)
{
    return image_topic(brokers_image(run->world), STR(TOPIC));
}

/* Within the next milliseconds, in which directories are renamed and offsets move. */
static void kill_one(struct script_run *run)
{
    struct world *world = run->world;
    script_pause(run, (int64_t)world_draw(world, PAUSE_MS_MAX));
    if (world_draw(world, 4) == 0)
        return;

    struct machine *machine = &world->machines[world_between(world, 1, world->plan.nodes)];
    faults_crash(machine, world_draw(world, 2) == 0);
}

/* ---- records ---- */

static void *produce_request(struct script_run *run, const struct twin *twin,
                             const struct producer_id *producer)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct str value = arena_printf(&run->arena, "%zu", twin->offsets.count);
    if (producer)
        meta = (struct batch_meta){.attributes = BATCH_TRANSACTIONAL,
                                   .producer_id = producer->id,
                                   .producer_epoch = producer->epoch};

    batch_add(&writer, &(struct record_data){.timestamp = world_wall_ms(run->world),
                                             .key = {NULL, -1},
                                             .value = {(const uint8_t *)value.data, value.size}});
    batch_finish(&writer, &meta, &batch);

    struct produce_request *request = wire_new(&run->arena, produce_request);
    request->acks = -1;
    request->timeout_ms = CALL_MS;
    request->transactional_id = producer ? STR(TOPIC) : STR_NULL;
    wire_array(&run->arena, &request->topics, produce_request_topic, 1);
    request->topics.items[0].name = STR(TOPIC);
    wire_array(&run->arena, &request->topics.items[0].partitions, produce_request_partition, 1);

    struct str kept = arena_str(&run->arena, (struct str){(char *)batch.data, (int32_t)batch.size});
    request->topics.items[0].partitions.items[0].records =
        (struct records){.data = (const uint8_t *)kept.data, .size = kept.size};
    buf_free(&batch);
    buf_free(&writer.records);
    return request;
}

static void produce(struct script_run *run, struct twin *twin, const struct producer_id *producer)
{
    for (;; script_retry(run, "an acknowledgement")) {
        const struct produce_response *response = script_ask_leader(
            run, TOPIC, (struct script_api){API_PRODUCE, 12}, produce_request(run, twin, producer));
        const struct produce_response_partition *result = &response->topics.items[0].partitions.items[0];
        if (!result->error_code) {
            vec_push(&twin->offsets, result->base_offset);
            return;
        }
    }
}

static const struct fetch_response_partition *fetch(struct script_run *run, int32_t node, struct uuid id,
                                                    int64_t offset)
{
    struct fetch_request *request = wire_new(&run->arena, fetch_request);
    request->session_epoch = -1;
    request->isolation_level = 1;
    wire_array(&run->arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = id;
    wire_array(&run->arena, &request->topics.items[0].partitions, fetch_request_partition, 1);
    request->topics.items[0].partitions.items[0].fetch_offset = offset;
    request->topics.items[0].partitions.items[0].partition_max_bytes = 1;

    const struct fetch_response *response =
        script_ask(run, node, (struct script_api){API_FETCH, 15}, request);
    return response && response->topics.count > 0 ? &response->topics.items[0].partitions.items[0] : NULL;
}

static bool has_value(const struct fetch_response_partition *fetched, int64_t offset, struct str value)
{
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    if (batch_view(fetched->records.data, (size_t)fetched->records.size, &batch) ||
        record_iter_init(&iter, &batch, SIZE_MAX))
        return false;

    bool has_it = record_next(&iter, &record) && record.offset == offset &&
                  str_eq((struct str){(const char *)record.value.data, record.value.size}, value);
    record_iter_free(&iter);
    return has_it;
}

static void check_record(struct script_run *run, const struct twin *twin, size_t number)
{
    int64_t offset = twin->offsets.items[number];

    for (int tries = 0;; script_retry(run, "a record of the undeleted topic")) {
        const struct fetch_response_partition *fetched =
            fetch(run, script_leader(run, TOPIC)->number, twin->id, offset);
        bool is_out_of_range = fetched && fetched->error_code == KE_OFFSET_OUT_OF_RANGE;
        if (!fetched || (fetched->error_code && !is_out_of_range))
            continue;

        if (is_out_of_range != (offset < twin->start))
            world_fail(run->world, "Z3", "the record at %lld is %s, and the log start offset was %lld",
                       (long long)offset, is_out_of_range ? "gone" : "back", (long long)twin->start);
        if (is_out_of_range)
            return;

        if (fetched->records.size > 0) {
            if (!has_value(fetched, offset, arena_printf(&run->arena, "%zu", number)))
                world_fail(run->world, "Z3", "the undeleted topic has another record at %lld",
                           (long long)offset);
            return;
        }
        if (fetched->high_watermark > offset && ++tries == MARKER_TRIES)
            world_fail(run->world, "Z5", "a transaction stays open at %lld",
                       (long long)fetched->last_stable_offset);
    }
}

static void delete_first(struct script_run *run, struct twin *twin)
{
    twin->start = twin->offsets.items[1];
    struct delete_records_request_partition partition = {0, twin->start};
    struct delete_records_request_topic entry = {STR(TOPIC), {&partition, 1}};

    for (;; script_retry(run, "DeleteRecords")) {
        const struct delete_records_response *response =
            script_ask_leader(run, TOPIC, (struct script_api){API_DELETE_RECORDS, 2},
                              &(struct delete_records_request){{&entry, 1}, CALL_MS});
        if (!response->topics.items[0].partitions.items[0].error_code)
            return;
    }
}

/* ---- the group ---- */

static void commit(struct script_run *run, struct twin *twin)
{
    twin->committed = (int64_t)world_draw(run->world, INT32_MAX);
    struct offset_commit_request_partition partition = {.committed_offset = twin->committed};
    struct offset_commit_request_topic entry = {.topic_id = twin->id, .partitions = {&partition, 1}};
    struct offset_commit_request request = {
        .group_id = STR(TOPIC), .generation_id_or_member_epoch = -1, .topics = {&entry, 1}};

    for (;; script_retry(run, "an offset commit")) {
        const struct offset_commit_response *response =
            script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_OFFSET_COMMIT, 10}, &request);
        if (!response->topics.items[0].partitions.items[0].error_code)
            return;
    }
}

static void check_offset(struct script_run *run, const struct twin *twin)
{
    int32_t index = 0;
    struct offset_fetch_request_group_topic entry = {.topic_id = twin->id, .partition_indexes = {&index, 1}};
    struct offset_fetch_request_group group = {
        .group_id = STR(TOPIC), .member_id = STR_NULL, .member_epoch = -1, .topics = {&entry, 1}};

    for (;; script_retry(run, "the group coordinator")) {
        const struct offset_fetch_response *response =
            script_ask_leader(run, SCRIPT_OFFSETS, (struct script_api){API_OFFSET_FETCH, 10},
                              &(struct offset_fetch_request){.groups = {&group, 1}});
        const struct offset_fetch_response_group *out = &response->groups.items[0];
        if (out->error_code || out->topics.items[0].partitions.items[0].error_code)
            continue;

        int64_t offset = out->topics.items[0].partitions.items[0].committed_offset;
        if (offset != twin->committed)
            world_fail(run->world, "Z4", "a group has committed %lld, and gets %lld",
                       (long long)twin->committed, (long long)offset);
        return;
    }
}

/* ---- the transaction ---- */

static struct producer_id init_producer(struct script_run *run)
{
    struct str key = STR(TOPIC);
    while (!script_partition(run, TXN_TOPIC)) {
        script_ask(run, any_broker(run), (struct script_api){API_FIND_COORDINATOR, 4},
                   &(struct find_coordinator_request){.key_type = 1, .coordinator_keys = {&key, 1}});
        script_retry(run, TXN_TOPIC);
    }

    struct init_producer_id_request request = {
        .transactional_id = key, .transaction_timeout_ms = TXN_MS, .producer_id = -1, .producer_epoch = -1};
    for (int tries = 0;; script_retry(run, "a producer id")) {
        const struct init_producer_id_response *response =
            script_ask_leader(run, TXN_TOPIC, (struct script_api){API_INIT_PRODUCER_ID, 4}, &request);
        if (!response->error_code)
            return (struct producer_id){response->producer_id, response->producer_epoch};

        bool is_held = response->error_code == KE_CONCURRENT_TRANSACTIONS && !visible(run);
        if (is_held && ++tries == HELD_TRIES)
            world_fail(run->world, "Z6", "a deleted topic holds up a transaction");
    }
}

static void end_transaction(struct script_run *run, struct producer_id producer, bool commits)
{
    struct end_txn_request request = {.transactional_id = STR(TOPIC),
                                      .producer_id = producer.id,
                                      .producer_epoch = producer.epoch,
                                      .committed = commits};

    for (;; script_retry(run, "the end of a transaction")) {
        const struct end_txn_response *response =
            script_ask_leader(run, TXN_TOPIC, (struct script_api){API_END_TXN, 5}, &request);
        if (!response->error_code)
            return;
    }
}

static void check_ended(struct script_run *run, const struct twin *twin)
{
    enum { STEP_MS = 100, STEPS_MAX = 600 };
    const struct place place = {twin->id, 0};
    const struct history *history = map_get(&run->world->truth->partitions, &place, sizeof place);

    for (int steps = 0; history && history->open.count > 0; steps++) {
        if (steps == STEPS_MAX)
            world_fail(run->world, "Z5", "a committed transaction stays open in a deleted topic");
        script_pause(run, STEP_MS);
    }
}

/* ---- the topics ---- */

/* A broker that has not heard of it would take requests by name for the other topic. */
static void await_brokers(struct script_run *run, const struct twin *twin)
{
    for (int i = SCRIPT_CONTROLLER + 1; i <= run->world->plan.nodes;) {
        const struct node *node = broker_node(&run->world->machines[i]);
        if (node && image_visible_topic(node->view.image, twin->id))
            i++;
        else
            script_retry(run, "all brokers to know the topic");
    }
}

static void create(struct script_run *run, struct twin *twin, int16_t replicas)
{
    struct create_topics_request_topic topic = {
        .name = STR(TOPIC), .num_partitions = 1, .replication_factor = replicas};

    for (; !visible(run); script_retry(run, "the topic"))
        script_ask(run, any_broker(run), (struct script_api){API_CREATE_TOPICS, 7},
                   &(struct create_topics_request){.topics = {&topic, 1}});
    twin->id = visible(run)->id;

    await_brokers(run, twin);
    for (int i = 0; i < RECORDS; i++)
        produce(run, twin, NULL);
    delete_first(run, twin);
    commit(run, twin);
}

static void delete_topic(struct script_run *run, const struct twin *twin)
{
    struct delete_topics_request_topic topic = {.name = STR_NULL, .topic_id = twin->id};
    struct uuid id = twin->id;
    truth_delete(run->world, TOPIC, &id);

    for (; visible(run); script_retry(run, "the deletion"))
        script_ask(run, any_broker(run), (struct script_api){API_DELETE_TOPICS, 6},
                   &(struct delete_topics_request){.topics = {&topic, 1}});
}

static void undelete(struct script_run *run, const struct twin *twin)
{
    struct alter_deleted_topic_request request = {.action = DELETED_TOPIC_UNDELETE,
                                                  .name = STR(TOPIC),
                                                  .topic_id = twin->id,
                                                  .new_name = STR_NULL,
                                                  .replace = true};
    struct uuid replaced = visible(run) ? visible(run)->id : UUID_ZERO;
    truth_delete(run->world, TOPIC, &replaced);

    for (; image_is_deleted(brokers_image(run->world), twin->id); script_retry(run, "the undelete"))
        script_ask(run, any_broker(run), (struct script_api){API_ALTER_DELETED_TOPIC, 0}, &request);
}

static void check_hidden(struct script_run *run, const struct twin *twin)
{
    for (int32_t node = SCRIPT_CONTROLLER + 1; node <= run->world->plan.nodes; node++) {
        const struct fetch_response_partition *fetched = fetch(run, node, twin->id, twin->start);
        if (fetched && fetched->error_code != KE_UNKNOWN_TOPIC_ID)
            world_fail(run->world, "Z1", "n%d answers a Fetch for a deleted topic with %s", node,
                       kafka_error_name(fetched->error_code));
    }
}

/* `leaving` has the name, and `coming` gets it. */
static void change_places(struct script_run *run, struct twin *leaving, struct twin *coming)
{
    bool has_transaction = world_draw(run->world, 3) > 0;
    struct producer_id producer = has_transaction ? init_producer(run) : (struct producer_id){0};
    produce(run, leaving, has_transaction ? &producer : NULL);
    commit(run, leaving);

    bool is_new = uuid_is_zero(coming->id);
    if (is_new || world_draw(run->world, 2) == 0) {
        delete_topic(run, leaving);
        kill_one(run);
    }
    if (is_new)
        create(run, coming, 3);
    else
        undelete(run, coming);

    kill_one(run);
    if (has_transaction)
        end_transaction(run, producer, true);
    check_ended(run, leaving);
    check_offset(run, coming);
    for (size_t i = 0; i < coming->offsets.count; i++)
        check_record(run, coming, i);

    run->get_well(run->world);
    check_hidden(run, leaving);
}

static void take_turns(struct script_run *run)
{
    struct twin twins[2] = {0};
    script_create_offsets(run);
    create(run, &twins[0], 3);

    for (int round = 0; round < ROUNDS; round++)
        change_places(run, &twins[round % 2], &twins[1 - round % 2]);

    vec_free(&twins[0].offsets);
    vec_free(&twins[1].offsets);
}

/* ---- a topic that is deleted while it is offline ---- */

static void check_outcome(struct script_run *run, const struct twin *twin, size_t number, bool commits)
{
    int64_t offset = twin->offsets.items[number];
    check_record(run, twin, number);

    for (;; script_retry(run, "the aborted transactions")) {
        const struct fetch_response_partition *fetched =
            fetch(run, script_leader(run, TOPIC)->number, twin->id, offset);
        if (!fetched || fetched->error_code || fetched->records.size <= 0)
            continue;

        bool is_aborted = false;
        for (int32_t i = 0; i < fetched->aborted_transactions.count; i++)
            is_aborted |= fetched->aborted_transactions.items[i].first_offset == offset;
        if (is_aborted == commits)
            world_fail(run->world, "Z5", "the transaction at %lld has not ended as it was decided",
                       (long long)offset);
        return;
    }
}

static void delete_offline(struct script_run *run, struct twin *twin)
{
    struct world *world = run->world;
    bool commits = world_draw(world, 2) == 0;
    bool ends_first = world_draw(world, 2) == 0;
    struct producer_id producer = init_producer(run);
    size_t first = twin->offsets.count;
    produce(run, twin, &producer);

    while (script_partition(run, TXN_TOPIC)->isr.count < 3)
        script_retry(run, "the coordinator's followers");
    script_isolate(script_leader(run, TOPIC));
    if (ends_first)
        end_transaction(run, producer, commits);
    while (script_partition(run, TOPIC)->leader >= 0)
        script_retry(run, "the topic to be offline");
    delete_topic(run, twin);
    if (!ends_first)
        end_transaction(run, producer, commits);
    producer = init_producer(run);

    /* The producer's next transaction races with the marker, which a new coordinator may have to send. */
    undelete(run, twin);
    if (world_draw(world, 2) == 0)
        faults_crash(script_leader(run, TXN_TOPIC), false);
    script_mend(run);
    produce(run, twin, &producer);
    end_transaction(run, producer, !commits);

    check_outcome(run, twin, first, commits);
    check_outcome(run, twin, first + 1, !commits);
    run->get_well(world);
}

static void lose_and_return(struct script_run *run)
{
    struct twin twin = {0};
    script_create_offsets(run);
    create(run, &twin, 1);

    for (int round = 0; round < 2; round++)
        delete_offline(run, &twin);
    vec_free(&twin.offsets);
}

static void plan_undelete(struct plan *plan, struct prng *prng)
{
    enum { FEW_RECORDS_BYTES = 2048 };
    plan->features |= FEATURE_BIT(WITH_UNDELETE);
    if (prng_below(prng, 2))
        plan->snapshot_bytes = FEW_RECORDS_BYTES;
}

/* Under a new producer id the next transaction would not meet the marker. */
static void plan_offline(struct plan *plan, struct prng *prng)
{
    plan_undelete(plan, prng);
    plan->last_epoch = INT16_MAX - 1;
}

const struct script undelete_scripts[] = {
    {"undelete", take_turns, plan_undelete, SETTINGS},
    {"undelete-offline", lose_and_return, plan_offline, SETTINGS},
    {0},
};
