/* wall_clock_test.c - a node that has no other clock to compare with: see wall_clock.c. */
#include "broker/replica/wall_clock.h"

#include "broker/replica/replicas.h"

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

Test(wall_clock, a_jump_is_ignored_until_it_is_confirmed, .init = begin, .fini = end)
{
    replicas.time.source = TIME_OWN;
    replicas_review_wall(&replicas);

    error_ms = 30 * DAY_MS;
    for (; now_ms < 400 * DAY_MS; now_ms += DAY_MS / 2) {
        replicas_review_wall(&replicas);
        cr_assert_eq(replicas_wall(&replicas), START_MS + now_ms);
    }

    confirm();
    replicas_review_wall(&replicas);
    cr_expect_eq(replicas_wall(&replicas), read_wall(&clocks));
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
    cr_expect_eq(wall_clock_if_full(&replicas, &log), START_MS);

    confirm();
    cr_expect_eq(wall_clock_if_full(&replicas, &log), read_wall(&clocks));
}
