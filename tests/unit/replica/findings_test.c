/* findings_test.c - a start that cannot see or open everything. */
#include "broker/core/replica/replicas.h"
#include "storage/partition_metadata.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>
#include <stdio.h>

static const struct disk_ops *real;
static const char *scarce; /* The ending of files for which there are only... */
static int left;           /* ...so many descriptors. */

static bool once; /* After one refusal there are enough again. */

static struct {
    struct env env;
    struct disk_ops poor;
    struct config config;
    struct timers timers;
    struct image *image;
    struct settings settings;
    struct replicas replicas;
    struct buf why;
} start;

static void fill_random(struct env *env, void *data, size_t size)
{
    (void)env;
    memset(data, 1, size);
}

static int64_t get_time(struct env *env)
{
    (void)env;
    return 1;
}

static enum err open_few(struct disk *disk, const char *path, int flags, struct file **file)
{
    bool refused = text_ends_with(path, scarce) && (once ? left-- == 0 : left-- <= 0);
    return refused ? ERR_SCARCE : real->open(disk, path, flags, file);
}

static size_t threads;

/* Whichever is the quickest. */
static void finish(struct env *env, struct job *const *jobs, size_t count, int64_t ms)
{
    (void)env;
    cr_expect_lt(ms, 0, "one that was left behind would go on opening logs");
    for (threads = count; count > 0; count--) {
        jobs[count - 1]->work(jobs[count - 1]);
        jobs[count - 1]->done(jobs[count - 1]);
    }
}

/* A broker that is about to look into a directory with three replicas. */
static void begin(void)
{
    static const struct env_ops env_ops = {
        .now_ms = get_time, .wall_ms = get_time, .random = fill_random, .finish = finish};
    static const struct logger quiet;
    struct disk *disk = disk_begin(1);
    start.env = (struct env){.ops = &env_ops, .disk = disk};
    start.image = image_new();
    start.settings = (struct settings){&start.config, start.image, 1};
    start.replicas = (struct replicas){
        .env = &start.env, .timers = &start.timers, .logger = &quiet, .settings = &start.settings};
    for (int i = 0; i < 3; i++) {
        char path[20];
        snprintf(path, sizeof path, "/a/t-%d", i);
        cr_assert_eq(disk->ops->make_dir(disk, path), OK);
        cr_assert_eq(partition_metadata_write(disk, path, (struct uuid){{7}}), OK);
    }
    cr_assert_eq(log_dir_open(disk, &quiet, "/a", 1, UUID_ZERO, vec_add(&start.replicas.dirs), &start.why),
                 OK);
    real = disk->ops;
    start.poor = *real;
    start.poor.open = open_few;
    disk->ops = &start.poor;
}

static void end(void)
{
    start.env.disk->ops = real;
    replicas_free(&start.replicas);
    log_dir_close(start.replicas.dirs.items[0]);
    vec_free(&start.replicas.dirs);
    vec_free(&start.timers.heap);
    image_free(start.image);
    buf_free(&start.why);
    config_free(&start.config);
    disk_end();
}

TestSuite(findings, .init = begin, .fini = end);

Test(findings, a_disk_is_not_to_blame_for_a_want_of_descriptors)
{
    bool trusted;
    scarce = "/partition.metadata";
    left = 2;
    cr_expect_eq(replicas_init(&start.replicas, &trusted, &start.why), ERR_SCARCE);
    buf_put_u8(&start.why, 0);
    cr_expect(strstr((char *)start.why.data, "/a: ") && strstr((char *)start.why.data, "ulimit -n"));
    cr_expect_not(trusted);
    cr_expect_not(start.replicas.dirs.items[0]->failed);
}

Test(findings, logs_are_opened_by_as_many_threads_as_the_setting_says_and_there_is_work_for)
{
    bool trusted;
    scarce = "nothing";
    cr_assert_eq(config_parse(&start.config, STR("num.recovery.threads.per.data.dir=8"), &start.why), OK);
    cr_assert_eq(replicas_init(&start.replicas, &trusted, &start.why), OK);
    cr_expect_eq(threads, 3);
    for (int32_t i = 0; i < 3; i++) {
        const struct partition *partition = replicas_find(&start.replicas, (struct uuid){{7}}, i);
        cr_assert(partition && partition->log);
        cr_expect_eq(partition->log->logger, start.replicas.logger, "that of the thread is gone");
    }
}

Test(findings, what_another_thread_left_no_descriptor_for_is_opened_afterwards)
{
    bool trusted;
    scarce = "/partition.metadata";
    once = true;
    cr_assert_eq(replicas_init(&start.replicas, &trusted, &start.why), OK);
    cr_expect_eq(start.replicas.partitions.count, 3);
}

/* The records do not tell all that it says, and it would be written over. */
Test(findings, a_list_of_epochs_that_cannot_be_opened_now_is_not_taken_for_lost)
{
    bool trusted;
    scarce = "/leader-epoch-checkpoint";
    cr_assert_eq(replicas_init(&start.replicas, &trusted, &start.why), OK);
    cr_expect(replicas_find(&start.replicas, (struct uuid){{7}}, 0)->waiting);
}

/* By the defaults it would keep records for a week, whatever its topic says. */
Test(findings, a_log_that_is_opened_late_deletes_nothing_before_its_settings_are_known)
{
    bool trusted;
    scarce = ".log";
    cr_assert_eq(replicas_init(&start.replicas, &trusted, &start.why), OK);
    struct partition *partition = replicas_find(&start.replicas, (struct uuid){{7}}, 0);
    cr_assert(partition && !partition->log);
    left = 100;
    partition_reopen(partition);
    cr_assert(partition->log);
    cr_expect_eq(partition->log->config.retention_ms, -1);
    cr_expect_not(partition->configured, "or the metadata would not be asked when it is there");
}
