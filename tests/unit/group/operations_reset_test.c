/* operations_reset_test.c - the plan of an offset reset, and its commit. */
#include "broker/front/operations/reset.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

/* Returns a number near 0 or near INT64_MAX. */
static int64_t draw(struct prng *prng)
{
    int64_t small = (int64_t)prng_below(prng, 12);
    return prng_below(prng, 4) ? small : INT64_MAX - small;
}

/* Returns what was asked for, in numbers that cannot overflow. */
static __int128_t exact_offset(const struct reset *reset, const int64_t *log)
{
    __int128_t committed = reset->partitions.items[0].committed, end = log[RESET_END];
    const __int128_t by_target[] = {
        [RESET_EARLIEST] = log[RESET_START],
        [RESET_LATEST] = end,
        [RESET_OFFSET] = reset->value,
        [RESET_TIMESTAMP] = log[RESET_BY_TIME] < 0 ? end : log[RESET_BY_TIME],
        [RESET_SHIFT] = committed + reset->value,
        [RESET_LAST] = end - reset->value,
        [RESET_CURRENT] = committed < 0 ? end : committed,
    };
    return by_target[reset->target];
}

static void check_plan(const struct reset *reset, const int64_t *log, int seed)
{
    const struct reset_partition *planned = reset->partitions.items;
    __int128_t exact = exact_offset(reset, log);
    bool is_low = exact<log[RESET_START], is_high = exact> log[RESET_END];
    if (reset->target == RESET_CURRENT || (!is_low && !is_high))
        cr_assert(planned->offset == exact, "seed %d", seed);
    else
        cr_assert_eq(planned->offset, log[is_low ? RESET_START : RESET_END], "seed %d", seed);

    bool is_explicit = reset->target == RESET_OFFSET || reset->target == RESET_SHIFT;
    bool is_late = reset->target == RESET_TIMESTAMP && log[RESET_BY_TIME] < 0;
    cr_assert_eq(planned->outcome == RESET_BEFORE_START, is_explicit && is_low, "seed %d", seed);
    cr_assert_eq(planned->outcome == RESET_AFTER_END, is_explicit && is_high, "seed %d", seed);
    cr_assert_eq(planned->outcome == RESET_NO_LATER_RECORD, is_late, "seed %d", seed);
}

Test(operations_reset, the_plan_is_the_nearest_offset_that_exists)
{
    for (int seed = 0; seed < 20000; seed++) {
        struct prng prng = {(uint64_t)seed};
        int64_t log[RESET_LOOKUPS] = {draw(&prng) / 2}, timestamp;
        log[RESET_END] = log[RESET_START] + draw(&prng) / 2;
        log[RESET_BY_TIME] = draw(&prng) - 1;
        struct reset reset = {.target = (enum reset_target)(seed % (RESET_CURRENT + 1)),
                              .value = draw(&prng)};
        if (reset.target != RESET_LAST && prng_below(&prng, 2))
            reset.value = -reset.value - 1;

        /* What the plan does not claim to need is filled with noise. */
        struct reset_partition *added =
            reset_add(&reset, (struct topic_partition_id){STR("t"), 0}, draw(&prng) - 1);
        for (enum reset_lookup kind = RESET_START; kind < RESET_LOOKUPS; kind++) {
            added->found[kind] = reset_needs(&reset, kind, &timestamp) ? log[kind] : draw(&prng);
            cr_assert_eq(timestamp >= 0, kind == RESET_BY_TIME);
        }

        bool is_refused = reset.target == RESET_SHIFT && added->committed < 0;
        cr_assert_eq(reset_find_unshiftable(&reset), is_refused ? added : NULL, "seed %d", seed);
        if (!is_refused) {
            reset_plan(&reset);
            check_plan(&reset, log, seed);
        }
        vec_free(&reset.partitions);
    }
}

Test(operations_reset, one_request_commits_all_topics)
{
    struct arena arena = {0};
    struct reset reset = {.target = RESET_CURRENT};
    for (int32_t i = 0; i < 4; i++)
        reset_add(&reset, (struct topic_partition_id){str_of(i < 2 ? "a" : "b"), i}, 10 + i);
    reset_plan(&reset);

    const struct offset_commit_request *commit = reset_commit(&reset, STR("g"), false, &arena).request;
    const struct alter_share_group_offsets_request *alter =
        reset_commit(&reset, STR("g"), true, &arena).request;
    cr_assert_eq(commit->generation_id_or_member_epoch, -1);
    cr_assert(commit->topics.count == 2 && str_is(commit->topics.items[1].name, "b"));
    cr_assert(alter->topics.count == 2 && str_is(alter->topics.items[1].topic_name, "b"));
    for (int32_t i = 0; i < 4; i++) {
        cr_assert_eq(commit->topics.items[i / 2].partitions.count, 2);
        cr_assert_eq(commit->topics.items[i / 2].partitions.items[i % 2].committed_offset, 10 + i);
        cr_assert_eq(alter->topics.items[i / 2].partitions.count, 2);
        cr_assert_eq(alter->topics.items[i / 2].partitions.items[i % 2].start_offset, 10 + i);
    }
    vec_free(&reset.partitions);
    arena_free(&arena);
}

Test(operations_reset, an_error_in_a_later_topic_fails_the_commit)
{
    struct offset_commit_response_partition results[] = {{0}, {.error_code = KE_UNKNOWN_MEMBER_ID}};
    struct offset_commit_response_topic topics[] = {{.partitions = {results, 1}},
                                                    {.partitions = {results, 2}}};
    struct offset_commit_response response = {.topics = {topics, 2}};
    struct str message;
    cr_assert_eq(reset_commit_error(false, &response, &message), KE_UNKNOWN_MEMBER_ID);

    response.topics.count = 1;
    cr_assert_eq(reset_commit_error(false, &response, &message), KE_NONE);
}

/* Counts record by record. Bit N of `finished` is set if the group is done with offset N. */
static struct reset_effect count_effect(const struct reset_partition *partition, unsigned finished,
                                        int64_t *unfinished)
{
    struct reset_effect effect = {0};
    *unfinished = 0;
    for (int64_t at = partition->found[RESET_START]; at < partition->found[RESET_END]; at++) {
        bool is_done = at < partition->committed || (finished >> at & 1);
        effect.repeated += is_done && at >= partition->offset;
        effect.skipped += !is_done && at < partition->offset;
        *unfinished += !is_done;
    }
    return effect;
}

Test(operations_reset, the_effect_is_exact_or_an_upper_bound)
{
    for (int seed = 0; seed < 5000; seed++) {
        struct prng prng = {(uint64_t)seed};
        int64_t start = (int64_t)prng_below(&prng, 4), end = start + (int64_t)prng_below(&prng, 8);
        struct reset_partition partition = {
            .committed = (int64_t)prng_below(&prng, 14) - 1,
            .found = {start, end},
            .offset = start + (int64_t)prng_below(&prng, (uint64_t)(end - start + 1))};
        bool is_share = seed % 2 && partition.committed >= 0;

        int64_t unfinished;
        unsigned finished = is_share ? (unsigned)prng_below(&prng, 4096) : 0;
        struct reset_effect truth = count_effect(&partition, finished, &unfinished);
        struct reset_effect told = reset_effect_of(&partition, is_share ? unfinished : INT64_MAX);
        struct reset_effect blind = reset_effect_of(&partition, -1);

        bool is_at_edge = partition.offset == end || partition.offset <= partition.committed;
        cr_assert(told.is_exact || (is_share && !is_at_edge), "seed %d", seed);
        cr_assert(told.repeated >= truth.repeated && told.skipped >= truth.skipped, "seed %d", seed);
        cr_assert(blind.repeated >= truth.repeated && blind.skipped >= truth.skipped, "seed %d", seed);
        if (told.is_exact)
            cr_assert(told.repeated == truth.repeated && told.skipped == truth.skipped, "seed %d", seed);
    }
}
