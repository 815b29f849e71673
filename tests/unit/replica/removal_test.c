/* removal_test.c - directories of deleted partitions go, even if there was no descriptor to look into them.
 */
#include "broker/core/replica/replicas.h"

#include <criterion/criterion.h>

enum { TURNS = 100, TURN_MS = 1000 };

static struct world {
    struct env env;
    struct disk disk;
    struct job *jobs;
    int64_t now_ms;
    int failures; /* So many times there is no descriptor. */
    int files;    /* In the directory. */
    bool renamed; /* On the platter. */
    bool gone;
} world;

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

static enum err list_files(struct disk *disk, const char *path, void (*each)(void *context, const char *name),
                           void *context)
{
    (void)disk;
    (void)path;
    if (world.failures > 0) {
        world.failures--;
        return ERR_SCARCE;
    }
    for (int i = 0; i < world.files; i++)
        each(context, "some.log");
    return OK;
}

static enum err sync_names(struct disk *disk, const char *path)
{
    (void)disk;
    world.renamed |= strcmp(path, "/data") == 0;
    return OK;
}

static enum err remove_one(struct disk *disk, const char *path)
{
    (void)disk;
    if (text_ends_with(path, "some.log")) {
        cr_expect(world.renamed, "a power failure would bring back half a replica");
        world.files--;
        return OK;
    }
    world.gone = world.files == 0;
    return world.gone ? OK : ERR_EXISTS;
}

static void run_jobs(void)
{
    while (world.jobs) {
        struct job *job = world.jobs;
        world.jobs = job->next;
        job->work(job);
        job->done(job);
    }
}

static enum err rename_one(struct disk *disk, const char *from, const char *to)
{
    (void)disk;
    (void)from;
    (void)to;
    return OK;
}

static void draw(struct env *env, void *out, size_t size)
{
    (void)env;
    memset(out, 1, size);
}

Test(removal, is_tried_again_when_there_was_no_descriptor)
{
    static const struct disk_ops disk_ops = {
        .list = list_files, .remove = remove_one, .sync_dir = sync_names};
    static const struct env_ops env_ops = {.now_ms = get_time, .wall_ms = get_time, .submit = submit};
    world =
        (struct world){.env = {&env_ops, &world.disk}, .disk = {.ops = &disk_ops}, .failures = 2, .files = 3};
    struct config config = {0};
    struct timers timers = {0};
    struct image *image = image_new();
    struct settings settings = {&config, image, 1};
    struct replicas replicas = {
        .env = &world.env, .timers = &timers, .logger = &(struct logger){0}, .settings = &settings};
    bool trusted;
    struct buf why = {0};
    cr_assert_eq(replicas_init(&replicas, &trusted, &why), OK);
    replicas_remove_later(&replicas, "/data/t-0.0123-delete", 0);
    for (int i = 0; i < TURNS && !world.gone; i++) {
        world.now_ms += TURN_MS;
        timers_fire(&timers, world.now_ms);
        run_jobs();
    }
    cr_assert(world.gone);
    replicas_free(&replicas);
    image_free(image);
    vec_free(&timers.heap);
}

/* Who deletes a topic since the disk is full has no time to start the broker again. */
Test(removal, waits_as_long_as_the_setting_says_by_now)
{
    static const struct disk_ops disk_ops = {
        .list = list_files, .remove = remove_one, .sync_dir = sync_names, .rename = rename_one};
    static const struct env_ops env_ops = {
        .now_ms = get_time, .wall_ms = get_time, .submit = submit, .random = draw};
    world = (struct world){.env = {&env_ops, &world.disk}, .disk = {.ops = &disk_ops}, .files = 3};
    struct config config = {0};
    struct timers timers = {0};
    struct image *image = image_new();
    struct settings settings = {&config, image, 1};
    struct replicas replicas = {
        .env = &world.env, .timers = &timers, .logger = &(struct logger){0}, .settings = &settings};
    struct meta_record record = {.type = META_CONFIG};
    struct log_dir dir = {.path = "/data", .disk = &world.disk};
    bool trusted;
    struct buf why = {0};
    cr_assert_eq(replicas_init(&replicas, &trusted, &why), OK);
    record.config.type = RESOURCE_BROKER;
    record.config.key = STR("log.segment.delete.delay.ms");
    record.config.value = STR("0");
    image_apply(image, &record);
    replicas_set_aside(&replicas, &dir, "t-0", false);
    world.now_ms += 2 * TURN_MS;
    timers_fire(&timers, world.now_ms);
    run_jobs();
    cr_assert(world.gone);
    replicas_free(&replicas);
    image_free(image);
    vec_free(&timers.heap);
}
