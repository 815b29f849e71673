/* reader_session_test.c - a reader's fetch session, against a broker that follows Kafka's rules. */
#include "broker/tools/client/reader_session.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

enum { SEEDS = 200, STEPS = 200, TOPICS = 2, PER_TOPIC = 3, PARTITIONS = TOPICS * PER_TOPIC, ABSENT = -1 };

struct broker {
    int32_t id, epoch; /* Of its one session. Id 0: it has none. */
    int32_t last_id;
    int64_t offsets[PARTITIONS];
    int named; /* In the last request. */
};

static void init_partitions(struct session_partition *partitions)
{
    for (int i = 0; i < PARTITIONS; i++)
        partitions[i] = (struct session_partition){.key = {{{(uint8_t)(i / PER_TOPIC)}}, i % PER_TOPIC}};
}

static int64_t *offset_of(struct broker *broker, struct uuid topic, int32_t index)
{
    return &broker->offsets[topic.bytes[0] * PER_TOPIC + index];
}

static struct fetch_response serve(struct broker *broker, const struct fetch_request *request, bool has_room)
{
    if (request->session_epoch == 0) {
        cr_assert(request->forgotten.count == 0);
        *broker = (struct broker){.last_id = broker->last_id + 1};
        broker->id = has_room ? broker->last_id : 0;
        for (int i = 0; i < PARTITIONS; i++)
            broker->offsets[i] = ABSENT;
    } else if (request->session_id != broker->id) {
        return (struct fetch_response){.error_code = KE_FETCH_SESSION_ID_NOT_FOUND};
    } else {
        cr_assert(request->session_epoch == broker->epoch);
    }

    broker->epoch++;
    broker->named = 0;
    for (int32_t t = 0; t < request->topics.count; t++)
        for (int32_t p = 0; p < request->topics.items[t].partitions.count; p++, broker->named++) {
            const struct fetch_request_partition *asked = &request->topics.items[t].partitions.items[p];
            *offset_of(broker, request->topics.items[t].topic_id, asked->partition) = asked->fetch_offset;
        }
    for (int32_t t = 0; t < request->forgotten.count; t++)
        for (int32_t p = 0; p < request->forgotten.items[t].partitions.count; p++)
            *offset_of(broker, request->forgotten.items[t].topic_id,
                       request->forgotten.items[t].partitions.items[p]) = ABSENT;
    return (struct fetch_response){.session_id = broker->id};
}

static struct fetch_response send_request(struct reader_session *session, struct broker *broker,
                                          bool has_room)
{
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    reader_session_fill(session, 1, &arena, request);
    struct fetch_response response = serve(broker, request, has_room);
    arena_free(&arena);
    return response;
}

static void change_some(struct reader_session *session, struct session_partition *partitions,
                        struct prng *prng)
{
    for (uint64_t left = prng_below(prng, 4); left > 0; left--) {
        struct session_partition *partition = &partitions[prng_below(prng, PARTITIONS)];
        if (prng_below(prng, 2))
            reader_session_put(session, partition, partition->offset + (int64_t)prng_below(prng, 2));
        else
            reader_session_leave(partition);
    }
}

Test(reader_session, the_broker_has_the_readers_offsets_after_each_request_that_it_accepts)
{
    for (int seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {(uint64_t)seed};
        struct reader_session session;
        struct session_partition partitions[PARTITIONS];
        struct broker broker = {0};
        reader_session_init(&session);
        init_partitions(partitions);

        for (int step = 0; step < STEPS; step++) {
            change_some(&session, partitions, &prng);
            if (prng_below(&prng, 20) == 0)
                broker.id = 0; /* It evicts the session. */

            struct fetch_response response = send_request(&session, &broker, prng_below(&prng, 4) > 0);
            for (int i = 0; i < PARTITIONS && !response.error_code; i++)
                if (broker.offsets[i] != (partitions[i].session ? partitions[i].offset : ABSENT))
                    cr_assert_fail("seed %d, step %d", seed, step);

            change_some(&session, partitions, &prng); /* The request is still under way. */
            for (int i = 0; i < PARTITIONS && !response.error_code; i++)
                if (partitions[i].is_known && broker.offsets[i] != partitions[i].offset)
                    cr_assert_fail("seed %d, step %d", seed, step);
            reader_session_advance(&session, prng_below(&prng, 20) ? &response : NULL);
        }
        reader_session_free(&session);
    }
}

Test(reader_session, a_request_names_only_what_has_changed)
{
    struct reader_session session;
    struct session_partition partitions[PARTITIONS];
    struct broker broker = {0};
    reader_session_init(&session);
    init_partitions(partitions);
    for (int i = 0; i < PARTITIONS; i++)
        reader_session_put(&session, &partitions[i], 0);

    static const int named[] = {PARTITIONS, 0, 1, 0};
    for (size_t i = 0; i < countof(named); i++) {
        if (named[i] == 1)
            reader_session_put(&session, &partitions[2], 1);
        struct fetch_response response = send_request(&session, &broker, true);
        reader_session_advance(&session, &response);
        cr_assert_eq(broker.named, named[i]);
    }
    reader_session_free(&session);
}

Test(reader_session, without_a_session_a_partition_that_had_records_comes_last)
{
    struct reader_session session;
    struct session_partition partitions[PARTITIONS];
    struct broker broker = {0};
    reader_session_init(&session);
    init_partitions(partitions);
    for (int i = 0; i < PARTITIONS; i++)
        reader_session_put(&session, &partitions[i], 0);

    struct fetch_response response = send_request(&session, &broker, false);
    reader_session_put(&session, &partitions[0], 1);
    reader_session_advance(&session, &response);
    cr_assert_eq(session.changed.next, &partitions[1].link);
    cr_assert_eq(session.changed.prev, &partitions[0].link);
    reader_session_free(&session);
}
