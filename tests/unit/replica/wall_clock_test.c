/* wall_clock_test.c - the time by which a node deletes: see wall_clock.h. */
#include "broker/core/replica/wall_clock.h"

#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/visits.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define DAY_MS INT64_C(86400000)
#define START_MS INT64_C(1800000000000)

static int64_t now_ms, error_ms;

static int64_t read_now(struct env *env)
{
    (void)env;
    return now_ms;
}

static int64_t read_wall(struct env *env)
{
    return START_MS + read_now(env) + error_ms;
}

static const struct env_ops ops = {.now_ms = read_now, .wall_ms = read_wall};
static struct env clocks = {.ops = &ops};
static struct config config;
static struct image *image;
static struct settings settings = {.config = &config};
static struct logger quiet;
static struct replicas replicas = {.env = &clocks, .settings = &settings, .logger = &quiet};

static void begin(void)
{
    settings.image = image = image_new();
    cluster_time_init(&replicas.time, now_ms);
}

static void end(void)
{
    image_free(image);
    config_free(&config);
}

static void confirm(void)
{
    char text[32];
    struct buf why = {0};

    snprintf(text, sizeof text, "%lld", (long long)read_wall(&clocks));
    cr_assert_eq(config_set(&config, STR("clock.confirmed.ms"), str_of(text), &why), OK);
}

static void record(const char *key, const char *value)
{
    image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                             .config = {.type = RESOURCE_CLOCKS,
                                                        .name = STR(""),
                                                        .key = str_of(key),
                                                        .value = str_of(value)}});
}

Test(wall_clock, a_confirmation_closes_the_gaps_before_it_and_no_later_one, .init = begin, .fini = end)
{
    replicas.time.source = TIME_OWN;
    record(CLOCKS_KEY_RECORDED, "1800000000000");

    error_ms = 30 * DAY_MS;
    cr_expect_eq(replicas_wall(&replicas), read_wall(&clocks));
    cr_expect_eq(wall_clock_for_retention(&replicas, DAY_MS), START_MS);

    confirm();
    cr_expect_eq(wall_clock_for_retention(&replicas, DAY_MS), read_wall(&clocks));

    error_ms = 31 * DAY_MS;
    cr_expect_eq(wall_clock_for_retention(&replicas, DAY_MS), START_MS + 30 * DAY_MS);

    error_ms = 20 * DAY_MS;
    cr_expect_eq(wall_clock_for_retention(&replicas, DAY_MS), START_MS, "it is too far in the future");
}

Test(wall_clock, a_full_disk_waits_for_no_gap, .init = begin, .fini = end)
{
    replicas.time.source = TIME_OWN;
    record(CLOCKS_KEY_RECORDED, "1800000000000");
    record(CLOCKS_KEY_GAPS, "1800000000000,86400000");

    cr_expect_eq(wall_clock_for_retention(&replicas, 1), START_MS - DAY_MS);
    cr_expect_eq(wall_clock_if_full(&replicas, &(struct plog){0}), START_MS);
}

Test(wall_clock, among_older_nodes_a_clock_far_ahead_of_the_controllers_is_ignored, .init = begin,
     .fini = end)
{
    replicas.time.source = TIME_OWN;
    for (int32_t id = 1; id <= 2; id++)
        image_apply(image, &(struct meta_record){.type = META_BROKER, .broker = {.id = id}});

    error_ms = 30 * DAY_MS;
    replicas_compare_wall(&replicas, START_MS);
    cr_expect_eq(replicas_wall(&replicas), START_MS);

    replicas_compare_wall(&replicas, read_wall(&clocks));
    cr_expect_eq(replicas_wall(&replicas), read_wall(&clocks));
}

Test(wall_clock, timestamps_of_clocks_that_were_ahead_age_by_the_cut, .init = begin, .fini = end)
{
    int64_t written_ms = START_MS + 400 * DAY_MS;
    replicas.time.source = TIME_OWN;
    cut_clock_raise(&replicas.time.cut, now_ms, written_ms);

    now_ms = 2 * DAY_MS;
    cr_expect_not(time_span_has(wall_clock_expired_ahead(&replicas, DAY_MS), written_ms));

    now_ms += 2;
    cr_expect(time_span_has(wall_clock_expired_ahead(&replicas, DAY_MS), written_ms));
    cr_expect_not(time_span_has(wall_clock_expired_ahead(&replicas, -1), written_ms));
    cr_expect_not(time_span_has(wall_clock_expired_ahead(&replicas, DAY_MS), START_MS + 30 * DAY_MS));
}

Test(wall_clock, a_full_disk_is_no_reason_to_believe_a_clock, .init = begin, .fini = end)
{
    struct segment written = {.max_timestamp = START_MS}, empty = {.max_timestamp = -1};
    struct segment *segments[] = {&written, &empty};
    struct plog log = {.segments = {.items = segments, .count = countof(segments)}};
    cr_expect_eq(wall_clock_if_full(&replicas, &log), 0, "it first waits for the other nodes");

    now_ms = DAY_MS / 2;
    cr_expect_eq(wall_clock_if_full(&replicas, &log), read_wall(&clocks));

    error_ms = 30 * DAY_MS;
    cr_expect_eq(wall_clock_if_full(&replicas, &log), START_MS + now_ms);

    confirm();
    cr_expect_eq(wall_clock_if_full(&replicas, &log), read_wall(&clocks));
}

static bool is_always_informed(const struct replicas *unused)
{
    (void)unused;
    return true;
}

/* A broker learns the agreed time before the metadata, which alone shows that the cluster was down. */
Test(wall_clock, no_producer_expires_before_a_broker_has_the_metadata, .init = begin, .fini = end)
{
    const struct record_batch batch = {.producer_id = 1, .count = 1, .max_timestamp = START_MS};
    struct plog log = {0};
    struct tiered tier = {0};
    struct ended_txn ended;

    /* A data loop leaves the retention of a tiered log to the control loop. */
    struct partition partition = {
        .replicas = &replicas, .log = &log, .tier = &tier, .loop = CONTROL_LOOP + 1};
    producers_note(&log.producers, &batch, 0, &ended);
    replicas.time.source = TIME_OWN;
    replicas.is_informed = is_always_informed;
    error_ms = 2 * DAY_MS;

    partition_expire(&partition, DAY_MS);
    cr_expect_not_null(producers_find(&log.producers, batch.producer_id));

    replicas.settled = true;
    partition_expire(&partition, DAY_MS);
    cr_expect_null(producers_find(&log.producers, batch.producer_id));
    producers_clear(&log.producers);
}
