/*
 * mirror_consumer.c - a read_committed consumer of the mirrored topics (L5), with one request in flight.
 *
 * It reads each partition to its end, and now and then seeks back. It also watches the offsets of the group
 * of mirror_offsets.h. Once that may move, it goes on from the group's offset and commits for it.
 */
#include "tests/sim/controller/brokers.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/mirror/mirror_offsets.h"
#include "tests/sim/txn/ledger.h"

#include "protocol/list_offsets.h"
#include "tests/sim/excuses.h"

enum { CALL_MS = 2000, WAIT_MS = 200 };

struct position {
    int64_t next;
    bool out_of_range;
    bool moved;   /* The group reads this partition here. */
    bool checked; /* The group's offset was read after the promotion and after its last commit. */
    int64_t committed;
};

struct consumer {
    struct client client; /* First. */
    struct timer next;
    struct position positions[SOURCE_TOPICS][SOURCE_PARTITIONS];

    /* The request in flight. */
    int16_t key;
    int64_t asked_us;
    struct source_partition *source;
    struct position *position;
    struct place place;
    bool promoted;
};

static struct world *world_of(const struct consumer *consumer)
{
    return consumer->client.process.world;
}

/* ---- responses ---- */

/* Does a listed transaction begin after its producer's last marker, and not after this batch? */
static bool is_hidden(const struct fetch_response_partition *told, const struct record_batch *batch,
                      const struct map *marker_ends)
{
    int64_t from = (intptr_t)map_get_int(marker_ends, batch->producer_id);

    for (int32_t i = 0; (batch->attributes & BATCH_TRANSACTIONAL) && i < told->aborted_transactions.count;
         i++) {
        const struct fetch_response_aborted_transaction *txn = &told->aborted_transactions.items[i];
        if (txn->producer_id == batch->producer_id && txn->first_offset >= from &&
            txn->first_offset <= batch_last_offset(batch))
            return true;
    }
    return false;
}

static void check_batch(struct consumer *consumer, const struct record_batch *batch, bool hidden,
                        bool is_first)
{
    struct world *world = world_of(consumer);
    const char *host = consumer->client.process.machine->host;
    int64_t from = consumer->position->next;

    if (!batch_crc_ok(batch))
        world_fail(world, "L5", "%s gets a corrupt batch of %s", host, truth_name(world, consumer->place));
    if (mirror_check_read(world, consumer->place,
                          &(struct mirror_read){host, from, batch, hidden, is_first})) {
        world_exercise(world, WITH_MIRROR);
        return;
    }

    /* The copy of a compacted topic may end in a gap. */
    const struct committed *known = truth_batch(world, consumer->place, from);
    if (consumer->source->topic->policy == SOURCE_COMPACTS && known && known->base > from)
        from = known->base;
    truth_read(world, consumer->place, from, batch, host);
    ledger_read(world, consumer->place, batch, hidden, host);
    if (consumer->position->moved && plan_has(&world->plan, WITH_PROMOTION))
        world_exercise(world, WITH_PROMOTION);
}

static void take_records(struct consumer *consumer, const struct fetch_response_partition *told)
{
    const struct records *records = &told->records;
    struct record_batch batch;
    struct map marker_ends = {0};

    consumer->position->out_of_range = told->error_code == KE_OFFSET_OUT_OF_RANGE;
    for (int32_t at = 0;
         at < records->size && !batch_view(records->data + at, (size_t)(records->size - at), &batch);
         at += batch.size) {
        if (!batch_crc_ok(&batch)) {
            rot_check_sent(world_of(consumer), consumer->place, consumer->asked_us);
            break;
        }
        if (batch.attributes & BATCH_CONTROL)
            map_put_int(&marker_ends, batch.producer_id, (void *)(intptr_t)batch_next_offset(&batch));
        if (batch_last_offset(&batch) < consumer->position->next)
            continue;

        check_batch(consumer, &batch, is_hidden(told, &batch, &marker_ends), at == 0);
        consumer->position->next = batch_next_offset(&batch);
    }
    map_free(&marker_ends);
}

static void take_start(struct consumer *consumer, const struct list_offsets_response_partition *told)
{
    if (told->error_code)
        return;

    mirror_check_start(world_of(consumer), consumer->place, told->offset);
    consumer->position->next = told->offset;
    consumer->position->out_of_range = false;
}

static void take_offset(struct consumer *consumer, const struct offset_fetch_response_partition *told)
{
    struct position *position = consumer->position;
    if (told->error_code ||
        !mirror_offsets_check(world_of(consumer), consumer->source, told, consumer->promoted))
        return;

    if (!position->moved)
        position->next = position->committed = told->committed_offset > 0 ? told->committed_offset : 0;
    position->moved = true;
    position->checked = consumer->promoted;
}

static void take_commit(struct consumer *consumer, int16_t error)
{
    struct source_partition *source = consumer->source;

    world_say(world_of(consumer), "commit %zu of %s-%d is %lld here: %s", source->commit_in_flight + 1,
              source->topic->name, source->index, (long long)consumer->position->next,
              kafka_error_name(error));
    if (error)
        return;

    source->commits.items[source->commit_in_flight].acknowledged = true;
    consumer->position->committed = consumer->position->next;
}

static void take_response(struct consumer *consumer, const void *body)
{
    const struct fetch_response *fetched = body;
    const struct list_offsets_response *listed = body;
    const struct offset_fetch_response *offsets = body;
    const struct offset_commit_response *committed = body;

    if (consumer->key == API_FETCH && fetched->topics.count > 0)
        take_records(consumer, fetched->topics.items[0].partitions.items);
    else if (consumer->key == API_LIST_OFFSETS)
        take_start(consumer, listed->topics.items[0].partitions.items);
    else if (consumer->key == API_OFFSET_FETCH && !offsets->error_code)
        take_offset(consumer, offsets->topics.items[0].partitions.items);
    else if (consumer->key == API_OFFSET_COMMIT)
        take_commit(consumer, committed->topics.items[0].partitions.items[0].error_code);
}

static void wait_for_next(struct consumer *consumer, int64_t most_ms)
{
    timer_set(&consumer->client.timers, &consumer->next,
              client_now(&consumer->client) + world_between(world_of(consumer), 1, most_ms));
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct consumer *consumer = context;

    (void)arena;
    if (consumer->client.process.dead)
        return;

    if (!err)
        take_response(consumer, body);
    wait_for_next(consumer, 80);
}

/* ---- requests ---- */

static void send(struct consumer *consumer, int32_t node, struct call call, const void *request)
{
    consumer->key = call.key;
    consumer->asked_us = world_of(consumer)->now_us;
    peer_call(client_peer(&consumer->client, node),
              &(struct call){on_response, consumer, call.key, call.version, CALL_MS}, request);
}

static void fetch(struct consumer *consumer, const struct meta_partition *state, struct arena *arena)
{
    struct world *world = world_of(consumer);
    struct fetch_request *request = wire_new(arena, fetch_request);

    if (!world->quiet && world_draw(world, 10) == 0)
        consumer->position->next = world_between(world, 0, consumer->position->next);

    request->isolation_level = 1;
    request->min_bytes = 1;
    request->max_wait_ms = WAIT_MS;
    wire_array(arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = state->topic_id;
    wire_array(arena, &request->topics.items[0].partitions, fetch_request_partition, 1);

    struct fetch_request_partition *partition = request->topics.items[0].partitions.items;
    partition->partition = state->index;
    partition->current_leader_epoch = state->leader_epoch;
    partition->fetch_offset = consumer->position->next;
    partition->partition_max_bytes = world_draw(world, 3) ? 1 << 20 : 300;
    send(consumer, state->leader, (struct call){.key = API_FETCH, .version = 17}, request);
}

static void ask_start(struct consumer *consumer, const struct meta_partition *state)
{
    struct list_offsets_request_partition partition = {state->index, state->leader_epoch, OFFSET_EARLIEST};
    struct list_offsets_request_topic topic = {str_of(consumer->source->topic->name), {&partition, 1}};

    send(consumer, state->leader, (struct call){.key = API_LIST_OFFSETS, .version = 7},
         &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}});
}

static void commit(struct consumer *consumer, int32_t node, struct arena *arena)
{
    int64_t offset = consumer->position->next;
    struct offset_commit_request_partition partition = {
        .partition_index = consumer->source->index,
        .committed_offset = offset,
        .committed_metadata = mirror_offsets_commit(consumer->source, offset, arena)};
    struct offset_commit_request_topic topic = {.name = str_of(consumer->source->topic->name),
                                                .partitions = {&partition, 1}};

    consumer->position->checked = false;
    send(consumer, node, (struct call){.key = API_OFFSET_COMMIT, .version = 5},
         &(struct offset_commit_request){
             .group_id = STR(MOVING_GROUP), .generation_id_or_member_epoch = -1, .topics = {&topic, 1}});
}

static void call_coordinator(struct consumer *consumer, struct arena *arena)
{
    struct offset_fetch_request_topic topic = {str_of(consumer->source->topic->name),
                                               {&consumer->source->index, 1}};
    const struct position *position = consumer->position;
    int32_t node = mirror_coordinator(world_of(consumer), "__consumer_offsets", STR(MOVING_GROUP));

    if (!node)
        send(consumer, client_any_node(&consumer->client), (struct call){.key = API_FIND_COORDINATOR},
             &(struct find_coordinator_request){.key = STR(MOVING_GROUP)});
    else if (position->moved && position->committed != position->next && world_draw(world_of(consumer), 2))
        commit(consumer, node, arena);
    else
        send(consumer, node, (struct call){.key = API_OFFSET_FETCH, .version = 5},
             &(struct offset_fetch_request){.group_id = STR(MOVING_GROUP), .topics = {&topic, 1}});
}

/* ---- what to do next ---- */

static bool has_group(const struct world *world)
{
    return plan_has(&world->plan, WITH_MIRRORED_OFFSETS) || plan_has(&world->plan, WITH_PROMOTION);
}

static bool is_at_end(const struct world *world, const struct position *position,
                      const struct meta_partition *state)
{
    return position->next == truth_end(world, (struct place){state->topic_id, state->index});
}

static bool has_committed(const struct world *world, const struct position *position)
{
    return !has_group(world) || (position->checked && position->committed == position->next);
}

static void on_next(struct timer *timer)
{
    struct consumer *consumer = container_of(timer, struct consumer, next);
    struct world *world = world_of(consumer);
    struct source_partition *source = consumer->source = source_any_partition(world);
    struct position *position = &consumer->positions[source->topic - world->source->topics][source->index];
    const struct meta_partition *state = mirror_partition(world, source);
    struct arena arena = {0};

    if (!state || state->leader < 0) {
        wait_for_next(consumer, 200);
        return;
    }

    consumer->position = position;
    consumer->place = (struct place){state->topic_id, state->index};
    consumer->promoted = mirror_own_epoch(world, source->topic->name) != INT32_MAX;

    bool idle = world->quiet && is_at_end(world, position, state);
    if (idle && has_committed(world, position))
        wait_for_next(consumer, 100);
    else if (idle || (has_group(world) && world_draw(world, 2)))
        call_coordinator(consumer, &arena);
    else if (position->out_of_range)
        ask_start(consumer, state);
    else
        fetch(consumer, state, &arena);
    arena_free(&arena);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct consumer *consumer = (const struct consumer *)(const void *)machine->process;
    const struct world *world = machine->world;

    for (int t = 0; t < world->source->topic_count; t++)
        for (int32_t p = 0; p < SOURCE_PARTITIONS; p++) {
            const struct position *position = &consumer->positions[t][p];
            const struct source_topic *topic = &world->source->topics[t];
            const struct meta_partition *state = mirror_partition(world, &topic->partitions[p]);

            /* The admin client reports a topic that is not promoted. */
            if (!state || mirror_own_epoch(world, topic->name) == INT32_MAX ||
                (is_at_end(world, position, state) && has_committed(world, position)))
                continue;

            buf_printf(why, "the consumer of %s-%d is at %lld, and has committed %lld", topic->name, p,
                       (long long)position->next, (long long)position->committed);
            return false;
        }
    return true;
}

static void turn(struct client *client)
{
    (void)client;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {.turn = turn};
    struct consumer *consumer = mem_zalloc(sizeof *consumer);

    client_start(&consumer->client, machine, &ops);
    consumer->next.fire = on_next;
    wait_for_next(consumer, 200);
}

const struct role mirror_consumer_role = {start, is_done, false};
