/* backlog_test.c - replicas are created and deleted by a background job, in order. */
#include "broker/core/replica/replicas.h"
#include "storage/partition_metadata.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { NODE = 1, SLICE = 4, MANY = 30, LOOP = 0, JOB = 1 };

static struct {
    struct env env;
    const struct disk_ops *real;
    struct disk_ops counting;
    struct config config;
    struct timers timers;
    struct image *image;
    struct settings settings;
    struct replicas replicas;
    VEC(struct job *) jobs;
    int64_t now_ms;
    uint64_t draws;
    int thread;         /* LOOP or JOB */
    int renames[2];     /* Of replica directories, by thread. */
    int ids[2];         /* partition.metadata files written, by thread. */
    int checkpoints[2]; /* Recovery point checkpoints written, by thread. */
    int64_t rename_ms;  /* How long each rename takes. */
    bool internal;
    bool job_is_out; /* Of descriptors. */
} world;

static int64_t get_time(struct env *env)
{
    (void)env;
    return world.now_ms;
}

static void draw(struct env *env, void *out, size_t size)
{
    (void)env;
    memset(out, (int)++world.draws, size);
}

static void submit(struct env *env, struct job *job)
{
    (void)env;
    vec_push(&world.jobs, job);
}

static enum err count_rename(struct disk *disk, const char *from, const char *to)
{
    world.renames[world.thread] += text_ends_with(to, "-delete");
    world.ids[world.thread] += text_ends_with(to, "/partition.metadata");
    world.checkpoints[world.thread] += text_ends_with(to, "/recovery-point-offset-checkpoint");
    world.now_ms += world.rename_ms;
    return world.real->rename(disk, from, to);
}

static enum err open_file(struct disk *disk, const char *path, int flags, struct file **file)
{
    return world.thread == JOB && world.job_is_out ? ERR_SCARCE : world.real->open(disk, path, flags, file);
}

static void begin(void)
{
    static const struct env_ops env_ops = {
        .now_ms = get_time, .wall_ms = get_time, .submit = submit, .random = draw};
    static const struct logger quiet;
    struct disk *disk = disk_begin(1);
    struct buf why = {0};
    bool trusted;
    world.env = (struct env){.ops = &env_ops, .disk = disk};
    world.image = image_new();
    world.settings = (struct settings){&world.config, world.image, NODE};
    world.replicas = (struct replicas){.env = &world.env,
                                       .timers = &world.timers,
                                       .logger = &quiet,
                                       .settings = &world.settings,
                                       .node_id = NODE};
    cr_assert_eq(log_dir_open(disk, &quiet, "/a", NODE, UUID_ZERO, vec_add(&world.replicas.dirs), &why), OK);
    cr_assert_eq(log_dir_open(disk, &quiet, "/b", NODE, UUID_ZERO, vec_add(&world.replicas.dirs), &why), OK);
    cr_assert_eq(replicas_init(&world.replicas, &trusted, &why), OK);
    replicas_drop_strays(&world.replicas);
    world.replicas.backlog.slice_max = SLICE;
    world.real = disk->ops;
    world.counting = *disk->ops;
    world.counting.rename = count_rename;
    world.counting.open = open_file;
    disk->ops = &world.counting;
}

/* One event loop iteration. The jobs that were submitted before it end in it. */
static void iterate(void)
{
    size_t count = world.jobs.count;
    for (size_t i = 0; i < count; i++) {
        struct job *job = world.jobs.items[i];
        world.thread = JOB;
        job->work(job);
        world.thread = LOOP;
        job->done(job);
    }
    for (size_t i = count; i < world.jobs.count; i++)
        world.jobs.items[i - count] = world.jobs.items[i];
    world.jobs.count -= count;
    timers_fire(&world.timers, ++world.now_ms);
    replicas_settle(&world.replicas);
    backlog_check(&world.replicas);
}

static void drain(void)
{
    for (int i = 0; i < 4 * MANY; i++)
        iterate();
    cr_assert_not(backlog_has_work_below(&world.replicas, INT64_MAX));
}

static void end(void)
{
    drain();
    world.env.disk->ops = world.real;
    replicas_free(&world.replicas);
    for (size_t i = 0; i < world.replicas.dirs.count; i++)
        log_dir_close(world.replicas.dirs.items[i]);
    vec_free(&world.replicas.dirs);
    vec_free(&world.timers.heap);
    vec_free(&world.jobs);
    image_free(world.image);
    config_free(&world.config);
    disk_end();
}

TestSuite(backlog, .init = begin, .fini = end);

static struct uuid id_of(uint8_t number)
{
    return (struct uuid){{number}};
}

static void assign(uint8_t topic, int32_t index, int32_t broker, int32_t epoch)
{
    struct meta_record record = {
        .type = META_PARTITION,
        .partition = {.topic_id = id_of(topic), .index = index, .leader = broker, .leader_epoch = epoch}};
    record.partition.partition_epoch = epoch;
    ids_add(&record.partition.replicas, broker);
    ids_add(&record.partition.isr, broker);
    image_apply(world.image, &record);
    replicas_update(&world.replicas, &record.partition);
}

/* Every topic is called "t", unless it is internal. */
static void create_topic(uint8_t topic)
{
    struct meta_record record = {.type = META_TOPIC};
    record.topic.id = id_of(topic);
    record.topic.name = world.internal ? STR("__consumer_offsets") : STR("t");
    image_apply(world.image, &record);
    for (int32_t i = 0; i < MANY; i++)
        assign(topic, i, NODE, 0);
    world.image->next_offset++;
}

static void delete_topic(uint8_t topic)
{
    struct meta_record record = {.type = META_TOPIC_GONE};
    struct topic *gone = topic_ref(image_topic_by_id(world.image, id_of(topic)));
    record.topic.id = gone->id;
    image_apply(world.image, &record);
    replicas_topic_gone(&world.replicas, gone);
    topic_unref(gone);
    world.image->next_offset++;
}

struct counting {
    const char *ending;
    int count;
};

static void count_name(void *context, const char *name)
{
    struct counting *counting = context;
    counting->count += strncmp(name, "t-", 2) == 0 && text_ends_with(name, counting->ending);
}

static int directories(const char *ending)
{
    struct counting counting = {ending, 0};
    cr_assert_eq(world.real->list(world.env.disk, "/a", count_name, &counting), OK);
    cr_assert_eq(world.real->list(world.env.disk, "/b", count_name, &counting), OK);
    return counting.count;
}

static void expect_all_lead(uint8_t topic)
{
    cr_assert_eq(world.replicas.partitions.count, MANY);
    for (int32_t i = 0; i < MANY; i++) {
        const struct partition *partition = replicas_find(&world.replicas, id_of(topic), i);
        struct uuid stored;
        cr_assert(partition && partition->log && partition->role == PARTITION_LEADER);
        cr_assert_eq(partition_metadata_read(world.env.disk, partition->log->dir, NULL, &stored), OK);
        cr_expect(uuid_eq(stored, id_of(topic)));
    }
}

Test(backlog, the_job_creates_all_replicas_a_few_at_a_time)
{
    create_topic(1);
    cr_expect_eq(world.replicas.partitions.count, 0);
    cr_expect_not(backlog_has_work_below(&world.replicas, 0));
    for (size_t count = 0; count < MANY; count = world.replicas.partitions.count) {
        cr_assert(backlog_has_work_below(&world.replicas, 1));
        iterate();
        cr_assert_leq(world.replicas.partitions.count, count + SLICE);
        cr_assert_not(world.replicas.offline_changed);
    }
    expect_all_lead(1);
    cr_expect_eq(world.ids[LOOP], 0);
    cr_expect_eq(world.ids[JOB], MANY);
    cr_expect_eq(world.replicas.dirs.items[0]->partition_count, MANY / 2);
    cr_expect_eq(world.replicas.dirs.items[1]->partition_count, MANY / 2);
}

Test(backlog, the_job_deletes_all_replicas)
{
    create_topic(1);
    drain();
    delete_topic(1);
    cr_expect_eq(world.replicas.partitions.count, 0);
    drain();
    cr_expect_eq(world.renames[LOOP], 0);
    cr_expect_eq(world.renames[JOB], MANY);
    cr_expect_eq(directories("-delete"), MANY);
    cr_expect_eq(world.replicas.garbage.count, MANY);
}

Test(backlog, a_replica_starts_in_the_latest_state)
{
    create_topic(1);
    iterate();
    assign(1, 0, NODE, 5); /* In the job. */
    assign(1, 1, NODE + 1, 5);
    assign(1, MANY - 1, NODE, 7); /* In the queue. */
    assign(1, MANY - 2, NODE + 1, 7);
    drain();
    cr_expect_eq(replicas_find(&world.replicas, id_of(1), 0)->state.leader_epoch, 5);
    cr_expect_eq(replicas_find(&world.replicas, id_of(1), MANY - 1)->state.leader_epoch, 7);
    cr_expect_eq(world.replicas.partitions.count, MANY - 2);
    cr_expect_eq(directories("") - directories("-delete"), MANY - 2);
}

Test(backlog, a_topic_is_created_again_at_any_point_of_its_creation_and_deletion)
{
    create_topic(1);
    for (uint8_t topic = 1; topic < 24; topic++) {
        for (int i = 0; i < topic; i++)
            iterate();
        delete_topic(topic);
        create_topic(topic + 1);
    }
    drain();
    expect_all_lead(24);
    cr_expect_eq(directories("-stray"), 0);
    cr_expect_eq(directories("") - directories("-delete"), MANY);
}

Test(backlog, a_name_is_taken_again_only_after_a_job_has_written_checkpoints_without_it)
{
    create_topic(1);
    drain();
    cr_assert_eq(replicas_checkpoint(&world.replicas), OK);
    world.checkpoints[LOOP] = 0;

    delete_topic(1);
    create_topic(2);
    while (world.ids[JOB] == MANY)
        iterate();
    cr_expect_gt(world.checkpoints[JOB], 0);

    drain();
    expect_all_lead(2);
    cr_expect_eq(world.checkpoints[LOOP], 0);
}

Test(backlog, a_directory_that_has_the_name_is_kept_as_a_stray)
{
    cr_assert_eq(world.real->make_dir(world.env.disk, "/b/t-20"), OK);
    cr_assert_eq(partition_metadata_write(world.env.disk, "/b/t-20", id_of(9)), OK);
    create_topic(1);
    drain();
    expect_all_lead(1);
    cr_expect_eq(directories("-stray"), 1);
}

Test(backlog, the_loop_repeats_what_the_job_could_not_do)
{
    world.job_is_out = true;
    create_topic(1);
    drain();
    expect_all_lead(1);
    cr_expect_eq(world.ids[LOOP], MANY);
    cr_expect_eq(directories("-stray"), 0);
}

Test(backlog, a_shutdown_completes_the_deletions)
{
    create_topic(1);
    drain();
    delete_topic(1);
    replicas_save(&world.replicas, -1);
    cr_expect_eq(directories("-delete"), MANY);
}

Test(backlog, the_regular_pass_takes_slices_and_syncs_no_empty_log)
{
    enum { SECOND_MS = 1000 };
    create_topic(1);
    drain();
    world.now_ms = SECOND_MS;
    iterate();
    cr_expect_gt(world.replicas.pass.at, 0);
    cr_expect_lt(world.replicas.pass.at, MANY);
    iterate();
    cr_expect_eq(world.replicas.pass.at, 0);
    for (int32_t i = 0; i < MANY; i++)
        cr_expect_eq(replicas_find(&world.replicas, id_of(1), i)->flushing_ms, 0);
}

Test(backlog, an_internal_topic_is_created_at_once_on_a_slow_disk)
{
    world.replicas.backlog.slice_max = 1000;
    world.rename_ms = 10;
    world.internal = true;
    create_topic(1);
    cr_expect_eq(world.replicas.partitions.count, MANY);
    cr_expect_eq(world.ids[LOOP], MANY);
}
