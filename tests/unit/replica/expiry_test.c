/* expiry_test.c - a partition remembers producers for a day, unless there are too many: see expiry.c. */
#include "broker/core/replica/replicas.h"

#include <criterion/criterion.h>

enum { MINUTE_MS = 60 * 1000, DAY_MS = 24 * 60 * MINUTE_MS, MANY = 200000 };

static struct config config;
static struct image *image;
static struct settings settings = {.config = &config};
static struct logger quiet;
static struct plog log_of_t;
static int64_t clock_ms;

static int64_t read_clock(struct env *env)
{
    (void)env;
    return clock_ms;
}

static const struct env_ops ops = {.now_ms = read_clock, .wall_ms = read_clock};
static struct env clocks = {.ops = &ops};
static struct replicas replicas = {.env = &clocks, .settings = &settings, .logger = &quiet, .settled = true};
static struct partition partition = {.replicas = &replicas, .log = &log_of_t};

static void begin(void)
{
    settings.image = image = image_new();
    image->next_producer_id = 1000000;
}

static void end(void)
{
    producers_clear(&log_of_t.producers);
    image_free(image);
    config_free(&config);
}

static void write_one(int64_t id, int64_t now)
{
    struct ended_txn ended;
    struct record_batch batch = {.producer_id = id, .max_timestamp = now, .count = 1};
    producers_note(&log_of_t.producers, &batch, now, &ended);
}

static void pass(int64_t *now, int64_t ms)
{
    for (int64_t until = *now + ms; *now < until; *now += MINUTE_MS) {
        clock_ms = *now;
        expiry_measure(&replicas, log_of_t.producers.by_id.count, *now);
        expiry_hurry(&partition, *now);
    }
}

Test(expiry, takes_the_longest_silent_when_there_are_too_many, .init = begin, .fini = end)
{
    const struct producers *producers = &log_of_t.producers;
    int64_t now = DAY_MS;
    for (int64_t id = 0; id < MANY; id++)
        write_one(id, now);
    pass(&now, 10 * 60 * MINUTE_MS);
    cr_assert_eq(producers->by_id.count, MANY, "as many as there may be");

    write_one(MANY, now);
    pass(&now, 14 * MINUTE_MS);
    cr_assert_eq(producers->by_id.count, 1, "the others have been silent for hours");
    cr_assert_not_null(producers_find(producers, MANY));
}

Test(expiry, takes_nobody_who_may_still_repeat_a_batch, .init = begin, .fini = end)
{
    const struct producers *producers = &log_of_t.producers;
    int64_t now = DAY_MS;
    write_one(INT64_MAX, now); /* Nobody was given this one. */
    pass(&now, 20 * MINUTE_MS);
    for (int64_t id = 0; id < 2 * MANY; id++)
        write_one(id, now);
    pass(&now, 14 * MINUTE_MS);
    cr_assert_eq(producers->by_id.count, 2 * MANY);
    pass(&now, 3 * MINUTE_MS);
    cr_assert_eq(producers->by_id.count, 0);
}

Test(expiry, remembers_for_the_full_time_again_when_few_are_left, .init = begin, .fini = end)
{
    int64_t now = DAY_MS;
    expiry_measure(&replicas, MANY + 1, now);
    write_one(1, now);
    pass(&now, DAY_MS - MINUTE_MS);
    cr_assert_not_null(producers_find(&log_of_t.producers, 1));
}

Test(expiry, lets_new_ones_come_slowly_when_there_are_too_many, .init = begin, .fini = end)
{
    int64_t now = DAY_MS;
    expiry_measure(&replicas, MANY - 1, now);
    cr_assert_eq(expiry_pause_ms(&replicas, now), 0);
    cr_assert_eq(expiry_pause_ms(&replicas, now), 2);
    cr_assert_eq(expiry_pause_ms(&replicas, now), 4, "They stand in line.");
    cr_assert_eq(expiry_pause_ms(&replicas, now + 1000), 2);
    expiry_measure(&replicas, 10, now);
    cr_assert_eq(expiry_pause_ms(&replicas, now), 0);
}
