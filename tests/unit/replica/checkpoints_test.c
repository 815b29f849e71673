/* checkpoints_test.c - what is flushed on one disk is noted there, whatever the other disks do. */
#include "broker/core/replica/offset_checkpoints.h"
#include "broker/core/replica/replicas.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { TURNS = 20, TURN_MS = 1000 };

static const char noted[] = "/b/recovery-point-offset-checkpoint";
static const char starts[] = "/b/log-start-offset-checkpoint";
static const char *const paths[] = {"/a", "/b"};

static struct world {
    struct env env;
    struct job *jobs;
    const void *stuck; /* Jobs of this lane do not end. */
    int64_t now_ms;
} world;

static void fill_random(struct env *env, void *data, size_t size)
{
    (void)env;
    memset(data, 1, size);
}

static int64_t get_time(struct env *env)
{
    (void)env;
    return world.now_ms;
}

static void submit(struct env *env, struct job *job)
{
    (void)env;
    job->next = world.jobs;
    world.jobs = job;
}

static void run_jobs(void)
{
    struct job *job = world.jobs, *next;
    for (world.jobs = NULL; job; job = next) {
        next = job->next;
        if (world.stuck && job->lane == world.stuck) {
            submit(&world.env, job);
            continue;
        }
        job->work(job);
        job->done(job);
    }
}

static void pass(struct replicas *replicas)
{
    for (int i = 0; i < TURNS; i++) {
        replicas->checkpoint_due = true;
        world.now_ms += TURN_MS;
        timers_fire(replicas->timers, world.now_ms);
        run_jobs();
    }
}

static void begin(struct replicas *replicas, uint64_t seed)
{
    static const struct env_ops env_ops = {
        .now_ms = get_time, .wall_ms = get_time, .random = fill_random, .submit = submit};
    static const struct logger quiet;
    static struct config config;
    static struct settings settings;
    struct disk *disk = disk_begin(seed);
    struct buf why = {0};
    bool trusted;
    settings = (struct settings){&config, image_new(), 1};
    *replicas = (struct replicas){.env = &world.env,
                                  .timers = mem_zalloc(sizeof *replicas->timers),
                                  .logger = &quiet,
                                  .settings = &settings};
    world.env = (struct env){.ops = &env_ops, .disk = disk};
    for (size_t i = 0; i < countof(paths); i++)
        cr_assert_eq(log_dir_open(disk, &quiet, paths[i], 1, UUID_ZERO, vec_add(&replicas->dirs), &why), OK);
    cr_assert_eq(replicas_init(replicas, &trusted, &why), OK);
}

static void end(struct replicas *replicas)
{
    while (world.jobs)
        run_jobs();
    replicas_free(replicas);
    for (size_t i = 0; i < countof(paths); i++)
        log_dir_close(replicas->dirs.items[i]);
    vec_free(&replicas->dirs);
    vec_free(&replicas->timers->heap);
    mem_free(replicas->timers);
    image_free((struct image *)replicas->settings->image);
    disk_end();
}

Test(checkpoints, a_disk_that_does_not_answer_holds_up_its_own)
{
    struct replicas replicas;
    begin(&replicas, 1);
    struct disk *disk = world.env.disk;
    world.stuck = &replicas.dirs.items[0]->preparing;
    pass(&replicas);
    cr_assert_not_null(disk_file(noted));
    cr_assert_eq(disk->ops->remove(disk, noted), OK);
    pass(&replicas);
    cr_expect_not_null(disk_file(noted), "nothing is noted any more");

    cr_expect_null(disk_file("/a/replication-offset-checkpoint"), "the event loop has written it");
    world.stuck = NULL;
    end(&replicas);
}

/* Or all records that were ever deleted would be back. */
Test(checkpoints, the_power_does_not_take_the_starts_of_logs)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct replicas replicas;
        begin(&replicas, seed);
        pass(&replicas);
        disk_restart(true);
        const struct buf *text = disk_file(starts);
        cr_assert(text && text->size, "seed %llu", (unsigned long long)seed);
        end(&replicas);
    }
}

Test(checkpoints, an_unchanged_file_is_not_written)
{
    struct replicas replicas;
    begin(&replicas, 1);
    pass(&replicas);
    const struct buf *before = disk_file(noted);

    pass(&replicas);
    cr_expect_not_null(before);
    cr_expect_eq(disk_file(noted), before, "another file has taken its name");
    end(&replicas);
}

Test(checkpoints, a_round_never_replaces_a_newer_file)
{
    const struct checkpoint_entry newer = {.topic = "t", .offset = 30};
    struct buf text = {0};
    checkpoint_text_put(&newer, 1, &text);

    for (int steps = 0; steps <= 2; steps++) {
        struct replicas replicas;
        begin(&replicas, 1);
        offset_checkpoints_begin(&replicas);
        for (int step = 0; step < steps; step++)
            run_jobs();

        cr_assert_eq(log_dir_checkpoint(replicas.dirs.items[1], CHECKPOINT_RECOVERY, &newer, 1), OK);
        while (world.jobs)
            run_jobs();

        const struct buf *file = disk_file(noted);
        cr_expect(file->size == text.size && !memcmp(file->data, text.data, text.size), "after %d jobs",
                  steps);
        cr_expect_not_null(disk_file(starts));
        cr_expect_not(replicas.dirs.items[1]->failed);
        end(&replicas);
    }
    buf_free(&text);
}

/* ---- waiting for a round ---- */

struct counted_wait {
    struct checkpoint_wait wait;
    int ends;
    enum err err;
};

static void count_end(struct checkpoint_wait *wait, enum err err)
{
    struct counted_wait *self = container_of(wait, struct counted_wait, wait);
    self->ends++;
    self->err = err;
}

static void step(struct replicas *replicas)
{
    timers_fire(replicas->timers, ++world.now_ms);
    run_jobs();
    checkpoint_waits_check(replicas);
}

Test(checkpoints, a_wait_is_not_ended_by_a_round_that_began_before_it)
{
    struct replicas replicas;
    struct counted_wait counted = {.wait.done = count_end};
    begin(&replicas, 1);
    offset_checkpoints_begin(&replicas);
    checkpoint_await(&replicas, replicas.dirs.items[1], &counted.wait);

    step(&replicas);
    step(&replicas);
    cr_assert_not_null(disk_file(noted));
    cr_assert_eq(counted.ends, 0);

    step(&replicas);
    step(&replicas);
    cr_expect_eq(counted.ends, 1);
    cr_expect_eq(counted.err, OK);
    end(&replicas);
}

Test(checkpoints, a_round_that_is_superseded_is_repeated_for_a_wait)
{
    struct replicas replicas;
    struct counted_wait counted = {.wait.done = count_end};
    begin(&replicas, 1);
    checkpoint_await(&replicas, replicas.dirs.items[1], &counted.wait);
    step(&replicas);
    cr_assert_eq(log_dir_checkpoint(replicas.dirs.items[1], CHECKPOINT_START, NULL, 0), OK);

    step(&replicas);
    cr_assert_eq(counted.ends, 0);
    step(&replicas);
    step(&replicas);
    cr_expect_eq(counted.ends, 1);
    end(&replicas);
}

Test(checkpoints, a_wait_depends_only_on_its_own_directory_and_fails_with_it)
{
    struct replicas replicas;
    struct counted_wait stuck = {.wait.done = count_end}, other = stuck;
    begin(&replicas, 1);
    world.stuck = &replicas.dirs.items[0]->preparing;
    checkpoint_await(&replicas, replicas.dirs.items[0], &stuck.wait);
    checkpoint_await(&replicas, replicas.dirs.items[1], &other.wait);
    pass(&replicas);
    cr_expect_eq(other.ends, 1);
    cr_expect_eq(stuck.ends, 0);

    replicas_dir_failed(&replicas, replicas.dirs.items[0], ERR_IO);
    world.stuck = NULL;
    pass(&replicas);
    cr_expect_eq(stuck.ends, 1);
    cr_expect_eq(stuck.err, ERR_IO);
    end(&replicas);
}
