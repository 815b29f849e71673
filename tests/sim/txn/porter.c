/*
 * porter.c - copies what a member reads into another topic, exactly once.
 *
 * In one transaction it writes down up to where it has copied each partition, and commits these offsets for
 * its group. It speaks either generation of the protocol: the older names the partitions to the coordinator
 * first, for the newer one the brokers do that, and each transaction has an epoch of its own (KIP-890).
 *
 *     INIT -> IDLE -> ADD -> PRODUCE ... -> ADD_OFFSETS -> OFFSETS -> END -> IDLE
 *      ^                                                               |
 *      +--- fenced, or out of the group: a new life, and begin where the group has committed
 *
 * After it has aborted something it may go on in a new epoch, as older clients do after an error (KIP-360).
 *
 * Whatever may pass is asked again. When the topic that it writes to was deleted and made anew it begins a
 * new life, since its sequences count for the old one. TxnOffsetCommit goes by names too, so it aborts if a
 * topic that it has read was deleted before that request was answered. After that, it commits.
 *
 * ZOMBIES. Nobody but time may fence it, or who takes over its transactional id. That happens often: a
 * process that starts may take another one's for dead, while that one only stands still, is cut off or even
 * well. Of the two the later one is the producer (T4): the other may do nothing any more, and then takes an
 * id that is free.
 */
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/group/member.h"
#include "tests/sim/txn/ledger.h"
#include "tests/sim/txn/porter_state.h"
#include "tests/sim/txn/reign.h"

#include <stdio.h>

enum { CALL_MS = 3000, RETRY_MS = 50, LINGER_MS = 1200 };

static struct world *world_of(const struct porter *porter)
{
    return porter->member->client.process.world;
}

static void go_on(struct porter *porter, int64_t in_ms)
{
    struct client *client = &porter->member->client;
    timer_set(&client->timers, &porter->timer, client_now(client) + in_ms);
}

/* The group has others in mind for these partitions. */
static bool is_out(int16_t error)
{
    return error == KE_UNKNOWN_MEMBER_ID || error == KE_ILLEGAL_GENERATION ||
           error == KE_FENCED_INSTANCE_ID || error == KE_REBALANCE_IN_PROGRESS;
}

/* A new life ends the old transaction, unless its end was decided before. */
static void begin_anew(struct porter *porter)
{
    if (!porter->ending)
        parts_settle_commits(porter, COMMIT_REFUSED);
    porter->count = 0;
    porter->goes_on = porter->outdated = false;
    porter->step = STEP_INIT;
    member_starts_over(porter->member);
    go_on(porter, RETRY_MS);
}

static const struct known *find_output(const struct porter *porter, int32_t index)
{
    const struct client *client = &porter->member->client;
    for (size_t i = 0; i < client->partitions.count; i++)
        if (client->partitions.items[i]->place.index == index &&
            strcmp(client->partitions.items[i]->topic, porter_output_topic(porter)) == 0)
            return client->partitions.items[i];
    return NULL;
}

/* Its topic may be another by now, to which this producer is new. */
static bool has_lost_output(const struct porter *porter)
{
    return porter->step == STEP_PRODUCE &&
           (porter->may_have_strayed ||
            truth_is_deleted(world_of(porter), (struct place){porter->output, 0}));
}

/* One that nobody has, or just any. */
static void take_id(struct porter *porter, bool any)
{
    struct world *world = world_of(porter);
    reign_choose(world, &porter->claim, any);
    snprintf(porter->id, sizeof porter->id, "p-%s", world->machines[porter->claim.number].host);
    porter->producer_id = -1;
    porter->coordinator = 0;
}

static bool is_fenced(int16_t error)
{
    return error == KE_INVALID_PRODUCER_EPOCH || error == KE_PRODUCER_FENCED ||
           error == KE_INVALID_PRODUCER_ID_MAPPING;
}

/* ---- what answers mean ---- */

static const char *const step_names[] = {"init",        "idle",           "add", "produce",
                                         "add offsets", "commit offsets", "end"};

/*
 * A healed link can deliver an abandoned request after its transaction has ended. Before KIP-890 the epoch is
 * still the same, so the request begins a transaction that no client ends. Its timeout fences the producer.
 */
static bool may_have_begun_another(struct porter *porter)
{
    const struct world *world = world_of(porter);
    const struct abandoned_add *add = &porter->abandoned;
    bool is_same_epoch = add->at_us && add->producer_id == porter->producer_id && add->epoch == porter->epoch;
    return !porter->newer && is_same_epoch && (world->now_us - add->at_us) / 1000 >= world->plan.txn_ms;
}

/* An answer that ends a producer: did it have to come? */
static void check_refusal(struct porter *porter, int16_t error)
{
    struct world *world = world_of(porter);
    int64_t since_ms = (world->now_us - porter->begun_us) / 1000;
    if (porter->outdated && is_fenced(error))
        return;
    if ((porter->step != STEP_INIT || porter->goes_on) &&
        (since_ms >= world->plan.txn_ms || excused(has_lost_output(porter), "T4: its topic may be deleted") ||
         is_out(error) || (is_fenced(error) && reign_may_be_over(world, &porter->claim))))
        return;
    if (is_fenced(error) &&
        excused(may_have_begun_another(porter), "T4: an abandoned add may have come late"))
        return;
    world_fail(world, "T4", "%s (%s, producer %lld, epoch %d) is told %s to %s, %lld ms after it began",
               porter->id, porter->member->client.process.machine->host, (long long)porter->producer_id,
               porter->epoch, kafka_error_name(error), step_names[porter->step], (long long)since_ms);
}

static void wait_and_ask_again(struct porter *porter, int16_t error)
{
    if (porter->step == STEP_PRODUCE)
        client_refresh(&porter->member->client, 0);
    else if (porter->step == STEP_OFFSETS)
        porter->member->coordinator = 0;
    else if (error != KE_CONCURRENT_TRANSACTIONS)
        porter->coordinator = 0;
    go_on(porter, RETRY_MS);
}

/* With `busy-topics` a transaction stays open for long enough that the admin client meets it. */
static void next_step(struct porter *porter, enum step step)
{
    struct world *world = world_of(porter);
    bool may_linger = plan_has(&world->plan, WITH_BUSY_TOPICS) && step >= STEP_OFFSETS && !world->mended;

    porter->step = step;
    go_on(porter, may_linger && world_draw(world, 2) ? world_between(world, 1, LINGER_MS) : 0);
}

/* true: the step is done. */
static bool answered(struct porter *porter, enum err err, int16_t error)
{
    struct world *world = world_of(porter);
    porter->busy = false;
    porter->repeated |= err && porter->step == STEP_END;
    if (err && (porter->step == STEP_ADD || porter->step == STEP_ADD_OFFSETS))
        porter->abandoned = (struct abandoned_add){world->now_us, porter->producer_id, porter->epoch};
    if (porter->member->client.process.dead)
        return false;
    error = err ? KE_NETWORK_EXCEPTION : error;
    if (!error && porter->replaced)
        world_fail(world, "T4",
                   "%s (%s, producer %lld, epoch %d) may %s, though somebody else has become its producer",
                   porter->id, porter->member->client.process.machine->host, (long long)porter->producer_id,
                   porter->epoch, step_names[porter->step]);
    if (!error)
        return true;
    world_say(world, "%s (%s): to %s it is told %s", porter->id, porter->member->client.process.machine->host,
              step_names[porter->step], kafka_error_name(error));
    if (client_error_passes(error)) {
        wait_and_ask_again(porter, error);
        return false;
    }
    check_refusal(porter, error);
    if (world->now_us - porter->begun_us >= (int64_t)world->plan.txn_ms * 1000 && porter->count > 1)
        porter->most = porter->count / 2; /* Or with slow disks each one would take too long, for ever. */
    /* Kafka's producer aborts then. If only its time was over it goes on, in the next epoch. */
    if (porter->newer && porter->step == STEP_PRODUCE && error == KE_INVALID_PRODUCER_EPOCH &&
        !has_lost_output(porter)) {
        porter->abort = porter->outdated = true;
        next_step(porter, STEP_END);
        return false;
    }
    begin_anew(porter);
    if (is_fenced(error) && reign_is_shared(world, &porter->claim))
        take_id(porter, false);
    return false;
}

static void ask(struct porter *porter, struct peer *peer, const struct call *call, const void *request)
{
    porter->busy = true;
    porter->replaced = call->key != API_FIND_COORDINATOR && reign_is_over(world_of(porter), &porter->claim);
    peer_call(peer, call, request);
}

/* ---- the coordinator ---- */

static void on_coordinator(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct find_coordinator_response *response = body;
    (void)arena;
    if (!answered(porter, err, err ? KE_NONE : response->coordinators.items[0].error_code))
        return;
    porter->coordinator = response->coordinators.items[0].node_id;
    peer_move(&porter->link, world_of(porter)->machines[porter->coordinator].host, BROKER_PORT);
    go_on(porter, 0);
}

static void find(struct porter *porter, struct arena *arena)
{
    struct client *client = &porter->member->client;
    struct find_coordinator_request *request = wire_new(arena, find_coordinator_request);
    struct str key = str_of(porter->id);
    request->key_type = COORDINATOR_TXN;
    request->coordinator_keys.items = &key;
    request->coordinator_keys.count = 1;
    ask(porter, client_peer(client, client_any_node(client)),
        &(struct call){on_coordinator, porter, API_FIND_COORDINATOR, 4, CALL_MS}, request);
}

/* T9: no epoch of an id is used twice, and after the last one there is another id. */
static void become(struct porter *porter, int64_t producer_id, int16_t epoch)
{
    bool same = producer_id == porter->producer_id;
    if (epoch > world_of(porter)->plan.last_epoch || (same && epoch <= porter->epoch))
        world_fail(world_of(porter), "T9",
                   "%s is to go on as producer %lld in epoch %d; it was %lld in epoch %d", porter->id,
                   (long long)producer_id, epoch, (long long)porter->producer_id, porter->epoch);
    porter->producer_id = producer_id;
    porter->epoch = epoch;
    porter->output = UUID_ZERO;
    porter->may_have_strayed = false;
    memset(porter->sequences, 0, sizeof porter->sequences);
}

static void on_init(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct init_producer_id_response *response = body;
    bool new_life = !porter->goes_on;
    (void)arena;
    if (new_life && err && !porter->link.refused && !porter->member->client.process.dead)
        reign_lost(world_of(porter), &porter->claim);
    if (!answered(porter, err, err ? KE_NONE : response->error_code))
        return;
    if (new_life)
        reign_begin(world_of(porter), &porter->claim);
    become(porter, response->producer_id, response->producer_epoch);
    porter->goes_on = false;
    porter->step = STEP_IDLE;
}

static void init(struct porter *porter, struct arena *arena)
{
    struct init_producer_id_request *request = wire_new(arena, init_producer_id_request);
    request->transactional_id = str_of(porter->id);
    request->transaction_timeout_ms = world_of(porter)->plan.txn_ms;
    request->producer_id = porter->goes_on ? porter->producer_id : -1;
    request->producer_epoch = porter->goes_on ? porter->epoch : -1;
    if (!porter->goes_on)
        reign_ask(world_of(porter), &porter->claim);
    ask(porter, &porter->link, &(struct call){on_init, porter, API_INIT_PRODUCER_ID, 5, 4 * CALL_MS},
        request);
}

/* ---- the older generation: partitions and offsets are named first ---- */

static void on_added(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct add_partitions_to_txn_response *response = body;
    int16_t error = KE_NONE;
    (void)arena;
    for (int32_t i = 0;
         !err && i < response->results_by_topic_v3_and_below.items[0].results_by_partition.count; i++) {
        int16_t one = response->results_by_topic_v3_and_below.items[0]
                          .results_by_partition.items[i]
                          .partition_error_code;
        error = one && one != KE_OPERATION_NOT_ATTEMPTED ? one : error;
    }
    if (answered(porter, err, error))
        next_step(porter, STEP_PRODUCE);
}

static void add(struct porter *porter, struct arena *arena)
{
    struct add_partitions_to_txn_request *request = wire_new(arena, add_partitions_to_txn_request);
    int32_t outputs[PLACES_MAX];
    request->v3_and_below_transactional_id = str_of(porter->id);
    request->v3_and_below_producer_id = porter->producer_id;
    request->v3_and_below_producer_epoch = porter->epoch;
    wire_array(arena, &request->v3_and_below_topics, add_partitions_to_txn_request_v3_and_below_topic, 1);
    request->v3_and_below_topics.items[0].name = str_of(porter_output_topic(porter));
    request->v3_and_below_topics.items[0].partitions.items = outputs;
    request->v3_and_below_topics.items[0].partitions.count = (int32_t)porter->count;
    for (size_t i = 0; i < porter->count; i++)
        outputs[i] = porter->parts[i].output;
    ask(porter, &porter->link, &(struct call){on_added, porter, API_ADD_PARTITIONS_TO_TXN, 3, 4 * CALL_MS},
        request);
}

static void on_offsets_added(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct add_offsets_to_txn_response *response = body;
    (void)arena;
    if (answered(porter, err, err ? KE_NONE : response->error_code))
        next_step(porter, STEP_OFFSETS);
}

static void add_offsets(struct porter *porter, struct arena *arena)
{
    struct add_offsets_to_txn_request *request = wire_new(arena, add_offsets_to_txn_request);
    request->transactional_id = str_of(porter->id);
    request->producer_id = porter->producer_id;
    request->producer_epoch = porter->epoch;
    request->group_id = str_of(plan_group(porter->member->group));
    ask(porter, &porter->link,
        &(struct call){on_offsets_added, porter, API_ADD_OFFSETS_TO_TXN, 3, 4 * CALL_MS}, request);
}

/* ---- writing ---- */

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct produce_response *response = body;
    (void)arena;
    const struct produce_response_partition *result =
        err ? NULL : &response->topics.items[0].partitions.items[0];

    porter->may_have_strayed |=
        truth_is_deleted(world_of(porter), (struct place){porter->output, 0}) ||
        truth_has_changed(world_of(porter), porter_output_topic(porter), porter->produced_us);

    /* A deposed leader has not seen the marker that fences it, and acknowledges a retry without writing. */
    if (result && !result->error_code && porter->replaced &&
        excused(result->base_offset < porter->committed_end &&
                    porter->asked_node !=
                        truth_leader(world_of(porter), (struct place){porter->output, result->index}),
                "T4: a deposed leader acknowledged a committed batch again"))
        porter->replaced = false;
    if (!answered(porter, err, result ? result->error_code : KE_NONE))
        return;
    parts_note_written(porter, result->base_offset);
    if (++porter->at == porter->count)
        next_step(porter, porter->newer ? STEP_OFFSETS : STEP_ADD_OFFSETS);
    else
        go_on(porter, 0);
}

static void produce(struct porter *porter, struct arena *arena)
{
    const struct part *part = &porter->parts[porter->at];
    const struct known *output = find_output(porter, part->output);
    struct buf bytes = {0};
    if (!output || output->leader <= 0) {
        client_refresh(&porter->member->client, 0);
        go_on(porter, RETRY_MS);
        return;
    }
    bool is_another = !uuid_is_zero(porter->output) && !uuid_eq(porter->output, output->place.topic_id);
    if (is_another || (porter->may_have_strayed && !truth_is_deleted(world_of(porter), output->place))) {
        world_say(world_of(porter), "%s: its output was made anew", porter->id);
        begin_anew(porter);
        return;
    }
    porter->output = output->place.topic_id;
    porter->committed_end = truth_end(world_of(porter), output->place);
    porter->asked_node = output->leader;
    porter->produced_us = world_of(porter)->now_us;
    parts_put_copy(porter, part, &bytes);
    struct produce_request *request = wire_new(arena, produce_request);
    request->transactional_id = str_of(porter->id);
    request->acks = -1;
    request->timeout_ms = CALL_MS / 2;
    wire_array(arena, &request->topics, produce_request_topic, 1);
    request->topics.items[0].name = str_of(output->topic);
    wire_array(arena, &request->topics.items[0].partitions, produce_request_partition, 1);
    request->topics.items[0].partitions.items[0].index = part->output;
    request->topics.items[0].partitions.items[0].records =
        (struct records){.data = bytes.data, .size = (int32_t)bytes.size};
    ask(porter, client_peer(&porter->member->client, output->leader),
        &(struct call){on_produced, porter, API_PRODUCE, porter->newer ? 12 : 11, CALL_MS}, request);
    buf_free(&bytes);
}

/* ---- the offsets ---- */

static void on_offsets(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct txn_offset_commit_response *response = body;
    int16_t error = KE_NONE;
    (void)arena;
    for (int32_t i = 0; !err && i < response->topics.count; i++)
        error = error ? error : response->topics.items[i].partitions.items[0].error_code;
    bool is_done = answered(porter, err, error);
    if (porter->member->client.process.dead || porter->step != STEP_OFFSETS)
        return;

    bool has_lost_input = parts_have_lost_input(porter);
    porter->abort |= has_lost_input;
    porter->repeated |= has_lost_input; /* A lost try must not count for the next transaction. */
    if (is_done || has_lost_input)
        next_step(porter, STEP_END);
}

static void commit_offsets(struct porter *porter, struct arena *arena)
{
    struct member *member = porter->member;
    struct txn_offset_commit_request *request = wire_new(arena, txn_offset_commit_request);
    if (!member->coordinator) {
        go_on(porter, RETRY_MS);
        return;
    }
    request->transactional_id = str_of(porter->id);
    request->group_id = str_of(plan_group(member->group));
    request->producer_id = porter->producer_id;
    request->producer_epoch = porter->epoch;
    request->generation_id = porter->name.epoch;
    request->member_id = str_of(member->id);
    request->group_instance_id = member_instance(member);
    wire_array(arena, &request->topics, txn_offset_commit_request_topic, (int32_t)porter->count);
    for (size_t i = 0; i < porter->count; i++) {
        struct part *part = &porter->parts[i];
        struct txn_offset_commit_request_topic *topic = &request->topics.items[i];
        topic->name = str_of(part->topic);
        wire_array(arena, &topic->partitions, txn_offset_commit_request_partition, 1);
        topic->partitions.items[0].partition_index = part->from.index;
        topic->partitions.items[0].committed_offset = part->next;
        topic->partitions.items[0].committed_leader_epoch = part->epoch;
        topic->partitions.items[0].committed_metadata = STR("");
        if (!part->commit)
            part->commit = shares_commit(world_of(porter), &porter->name, part->from, part->next);
    }
    ask(porter, &member->link,
        &(struct call){on_offsets, porter, API_TXN_OFFSET_COMMIT, porter->newer ? 5 : 4, 2 * CALL_MS},
        request);
}

/* ---- the end ---- */

static void on_ended(void *context, enum err err, void *body, struct arena *arena)
{
    struct porter *porter = context;
    const struct end_txn_response *response = body;
    (void)arena;
    if (!answered(porter, err, err ? KE_NONE : response->error_code))
        return;
    world_say(world_of(porter), "%s: %s a transaction of epoch %d", porter->id,
              porter->abort ? "aborted" : "committed", porter->epoch);
    parts_settle_commits(porter, porter->abort ? COMMIT_REFUSED : COMMIT_DONE);
    if (porter->newer)
        become(porter, response->producer_id, response->producer_epoch);
    /*
     * The first of two requests may still be under way, and would end the next transaction. That is why there
     * is a newer generation (KIP-890); the older one is safe in a new epoch.
     */
    porter->goes_on =
        !porter->newer && (porter->repeated || (porter->abort && world_draw(world_of(porter), 2)));
    porter->repeated = porter->outdated = false;
    next_step(porter, porter->goes_on ? STEP_INIT : STEP_IDLE);
}

static void end(struct porter *porter, struct arena *arena)
{
    struct end_txn_request *request = wire_new(arena, end_txn_request);
    request->transactional_id = str_of(porter->id);
    request->producer_id = porter->producer_id;
    request->producer_epoch = porter->epoch;
    porter->abort |= !porter->ending && parts_are_outdated(porter);
    for (size_t i = 0; !porter->ending && !porter->abort && i < porter->count; i++)
        ledger_expect(world_of(porter), porter->parts[i].from, porter->parts[i].copy);
    porter->ending = request->committed = !porter->abort;
    ask(porter, &porter->link,
        &(struct call){on_ended, porter, API_END_TXN, porter->newer ? 5 : 4, 2 * CALL_MS}, request);
}

/* ---- going on ---- */

static void on_timer(struct timer *timer)
{
    struct porter *porter = container_of(timer, struct porter, timer);
    struct arena arena = {0};
    if (porter->busy)
        return;
    if (!porter->coordinator)
        find(porter, &arena);
    else
        switch (porter->step) {
        case STEP_INIT: init(porter, &arena); break;
        case STEP_IDLE: break;
        case STEP_ADD: add(porter, &arena); break;
        case STEP_PRODUCE: produce(porter, &arena); break;
        case STEP_ADD_OFFSETS: add_offsets(porter, &arena); break;
        case STEP_OFFSETS: commit_offsets(porter, &arena); break;
        case STEP_END: end(porter, &arena); break;
        }
    arena_free(&arena);
}

void porter_work(struct porter *porter)
{
    const struct client *client = &porter->member->client;
    if (porter->step != STEP_IDLE || porter->member->epoch <= 0)
        return;
    for (size_t i = 0; i < client->partitions.count && porter->count < porter->most; i++) {
        const struct holding *holding = member_holding(porter->member, i);
        const struct known *known = holding->lane.known;
        if (!holding->owned || holding->lane.next <= holding->committed)
            continue;
        porter->parts[porter->count++] =
            (struct part){.from = known->place,
                          .output = known->place.index % world_of(porter)->plan.partitions,
                          .turn = holding->turn,
                          .first = holding->committed,
                          .next = holding->lane.next,
                          .epoch = holding->lane.epoch};
        memcpy(porter->parts[porter->count - 1].topic, known->topic, sizeof known->topic);
    }
    if (!porter->count)
        return;
    porter->at = 0;
    porter->name = member_name(porter->member);
    porter->abort = world_draw(world_of(porter), 5) == 0;
    porter->ending = false;
    porter->begun_us = world_of(porter)->now_us;
    next_step(porter, porter->newer ? STEP_PRODUCE : STEP_ADD);
}

struct porter *porter_new(struct member *member)
{
    struct porter *porter = mem_zalloc(sizeof *porter);
    struct client *client = &member->client;
    const struct machine *machine = client->process.machine;
    porter->member = member;
    porter->most = PLACES_MAX;
    porter->newer = world_draw(machine->world, 2);
    porter->timer.fire = on_timer;
    peer_init(&porter->link, &client->process.env, &client->timers, &client->scratch, machine->host, 0,
              machine->host);
    take_id(porter, !machine->world->mended && world_draw(machine->world, 3) == 0);
    go_on(porter, 0);
    return porter;
}

void porter_free(struct porter *porter)
{
    peer_free(&porter->link);
    reign_end(world_of(porter), &porter->claim);
    mem_free(porter);
}
