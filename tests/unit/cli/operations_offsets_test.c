/* operations_offsets_test.c - ListOffsets by leader. */
#include "broker/front/operations/offsets.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

enum { LOOKUPS_MAX = 40, TIME_MS = 77 };

static int32_t leader_of(struct topic_partition_id id)
{
    return (id.topic.size + id.index) % 4 - 1;
}

static int64_t offset_of(struct topic_partition_id id)
{
    return 100 * id.topic.size + id.index;
}

static void respond(const struct offset_batch *batch, struct topic_partition_id id, int16_t error)
{
    struct list_offsets_response_partition found = {
        .partition_index = id.index, .error_code = error, .offset = offset_of(id)};
    struct list_offsets_response_topic topic = {id.topic, {&found, 1}};
    offsets_take(batch, &(struct list_offsets_response){.topics = {&topic, 1}});
}

/* Answers as a leader would, and returns the number of partitions in the request. */
static size_t serve(const struct offset_batch *batch)
{
    struct topic_partition_id last = {STR(""), 0};
    size_t count = 0;
    for (int32_t t = 0; t < batch->request.topics.count; t++) {
        const struct list_offsets_request_topic *topic = &batch->request.topics.items[t];
        cr_assert_not(str_eq(topic->name, last.topic));
        for (int32_t p = 0; p < topic->partitions.count; p++, count++) {
            struct topic_partition_id id = {topic->name, topic->partitions.items[p].partition_index};
            cr_assert_lt(compare_partition_ids(&last, &id), 0);
            cr_assert_eq(leader_of(id), batch->leader);
            cr_assert_eq(topic->partitions.items[p].timestamp, TIME_MS);
            respond(batch, id, KE_NONE);
            last = id;
        }
    }
    return count;
}

Test(operations_offsets, each_partition_gets_the_answer_of_its_leader)
{
    for (int seed = 0; seed < 300; seed++) {
        struct prng prng = {(uint64_t)seed};
        struct arena arena = {0};
        struct offset_lookup items[LOOKUPS_MAX];
        struct offset_query query = {items, prng_below(&prng, LOOKUPS_MAX), TIME_MS, seed % 2,
                                     (size_t)seed % 5};
        for (size_t i = 0; i < query.count; i++) {
            int32_t number = (int32_t)prng_below(&prng, 30);
            struct topic_partition_id id = {{"abc", 1 + number % 3}, number / 3};
            items[i] = offsets_lookup(id, leader_of(id));
        }

        for (const struct offset_batch *batch = offsets_plan(&query, &arena); batch; batch = batch->next) {
            cr_assert_leq(serve(batch), query.batch_max ? query.batch_max : query.count, "seed %d", seed);
            cr_assert(query.batch_max || !batch->next || batch->leader < batch->next->leader);
            cr_assert_eq(batch->request.isolation_level, seed % 2);
        }

        for (size_t i = 0; i < query.count; i++) {
            cr_assert_eq(items[i].offset, items[i].leader < 0 ? -1 : offset_of(items[i].id), "seed %d", seed);
            cr_assert_eq(items[i].error, items[i].leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NONE);
        }
        cr_assert_null(offsets_plan(&query, &arena));
        arena_free(&arena);
    }
}

Test(operations_offsets, a_retry_asks_only_for_what_is_missing)
{
    struct arena arena = {0};
    struct offset_lookup items[3];
    struct offset_query query = {.items = items, .count = 3};
    for (int32_t i = 0; i < 3; i++)
        items[i] = offsets_lookup((struct topic_partition_id){STR("t"), i}, i / 2);

    const struct offset_batch *batch = offsets_plan(&query, &arena);
    respond(batch, items[0].id, KE_NONE);
    respond(batch, items[1].id, KE_NOT_LEADER_OR_FOLLOWER);
    respond(batch, items[2].id, KE_NONE); /* This broker was not asked for it. */
    offsets_take(batch->next, NULL);
    cr_assert(items[0].offset == 100 && items[1].offset == -1 && items[2].offset == -1);

    items[1].leader = 1;
    batch = offsets_plan(&query, &arena);
    cr_assert(batch->leader == 1 && batch->count == 2 && !batch->next);
    arena_free(&arena);
}
