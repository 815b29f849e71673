/* group_world.c - see group_world.h. The linker puts the functions named __wrap_ in the place of the real
 * ones, which they call when a test has no such world. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

struct group_world group_world;
static struct group_world *const world = &group_world;
static struct replicas replicas; /* For its clock. */

bool __wrap_coordinator_writable(const struct shard *shard);
void __wrap_coordinator_write(struct shard *shard);
void __wrap_coordinator_reply(struct shard *shard, struct request *request, const void *response);
void __wrap_coordinator_reply_all(struct shard **shards, int32_t count, struct request *request,
                                  const void *response);
void __wrap_request_reply(struct request *request, const void *response);
void __wrap_coordinator_wait(struct shard *shard, struct shard_wait *wait);
bool __wrap_pattern_matches_in(const struct pattern *pattern, struct str name, int *steps);

bool __real_coordinator_writable(const struct shard *shard);
void __real_coordinator_write(struct shard *shard);
void __real_coordinator_wait(struct shard *shard, struct shard_wait *wait);
void __real_coordinator_reply(struct shard *shard, struct request *request, const void *response);
void __real_coordinator_reply_all(struct shard **shards, int32_t count, struct request *request,
                                  const void *response);
void __real_request_reply(struct request *request, const void *response);
bool __real_pattern_matches_in(const struct pattern *pattern, struct str name, int *steps);

bool __wrap_coordinator_writable(const struct shard *shard)
{
    return world->groups ? !world->stuck : __real_coordinator_writable(shard);
}

void __wrap_coordinator_write(struct shard *shard)
{
    struct buf bytes = {0};
    struct batch_meta meta = BATCH_META_NONE;
    if (!world->groups)
        __real_coordinator_write(shard);
    if (!world->groups || shard->batch.count == 0)
        return;
    meta.base_offset = world->log.end_offset;
    world->log.end_offset += shard->batch.count;
    batch_finish(&shard->batch, &meta, &bytes);
    vec_push(&world->batches, bytes);
}

void __wrap_coordinator_reply(struct shard *shard, struct request *request, const void *response)
{
    if (!world->groups) {
        __real_coordinator_reply(shard, request, response);
        return;
    }
    __wrap_coordinator_write(shard);
    __wrap_request_reply(request, response);
}

void __wrap_coordinator_reply_all(struct shard **shards, int32_t count, struct request *request,
                                  const void *response)
{
    if (!world->groups) {
        __real_coordinator_reply_all(shards, count, request, response);
        return;
    }
    for (int32_t i = 0; i < count; i++)
        __wrap_coordinator_write(shards[i]);
    __wrap_request_reply(request, response);
}

void __wrap_request_reply(struct request *request, const void *response)
{
    if (!world->groups) {
        __real_request_reply(request, response);
        return;
    }
    world->reply = response;
    if (world->on_reply)
        world->on_reply(request, response);
}

void __wrap_coordinator_wait(struct shard *shard, struct shard_wait *wait)
{
    if (!world->groups) {
        __real_coordinator_wait(shard, wait);
        return;
    }
    __wrap_coordinator_write(shard);
    world->late = wait;
    if (!world->commits_late)
        wait->done(wait, KE_NONE);
}

bool __wrap_pattern_matches_in(const struct pattern *pattern, struct str name, int *steps)
{
    int before = *steps;
    bool matches = __real_pattern_matches_in(pattern, name, steps);
    world->steps += world->helping ? 0 : before - *steps;
    return matches;
}

/* ---- the world ---- */

static int64_t get_time(struct env *env)
{
    return ((struct group_world *)(void *)env)->now_ms;
}

static void get_random(struct env *env, void *data, size_t size)
{
    (void)env;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = (uint8_t)prng_next(&world->prng);
}

static void submit(struct env *env, struct job *job)
{
    (void)env;
    job->next = world->jobs;
    world->jobs = job;
}

bool group_world_help(void)
{
    timers_fire(&world->timers, world->now_ms);
    struct job *job = world->jobs;
    if (!job)
        return false;
    world->jobs = job->next;
    world->helping = true;
    job->work(job);
    world->helping = false;
    job->done(job);
    return true;
}

static void start(void)
{
    world->shard = (struct shard){
        .coordinators = &world->coordinators, .kind = world->kind, .partition = &world->partition};
    world->groups = world->shard.state = world->kind->create(&world->shard);
    for (size_t i = 0; i < world->batches.count; i++) {
        struct record_batch batch;
        struct record_iter iter;
        struct record record;
        cr_assert_eq(batch_view(world->batches.items[i].data, world->batches.items[i].size, &batch), OK);
        cr_assert_eq(record_iter_init(&iter, &batch, 1 << 20), OK);
        while (record_next(&iter, &record))
            world->kind->replay(world->shard.state, &record, &batch);
        record_iter_free(&iter);
    }
    world->kind->loaded(world->shard.state);
}

static void stop(void)
{
    world->kind->destroy(&world->shard, world->shard.state);
    buf_free(&world->shard.batch.records);
    cr_assert_eq(world->coordinators.told_bytes, 0, "members that have gone are still counted");
}

void group_world_fail_over(void)
{
    stop();
    start();
}

void group_world_set(const char *name, const char *value)
{
    struct buf why = {0};
    cr_assert_eq(config_set(&world->config, str_of(name), str_of(value), &why), OK);
}

void group_world_begin_as(const struct coordinator_kind *kind, uint64_t seed)
{
    static const struct env_ops ops = {
        .now_ms = get_time, .wall_ms = get_time, .random = get_random, .submit = submit};
    *world = (struct group_world){
        .env = {.ops = &ops}, .kind = kind, .seed = seed, .prng = {seed}, .now_ms = 1000000};
    replicas.env = &world->env;
    replicas.settings = &world->settings;
    world->image = image_new();
    world->settings = (struct settings){&world->config, world->image, 1};
    world->partition.log = &world->log;
    world->partition.max_message_bytes = 1024 * 1024;
    world->budget.most = BUDGET_NONE;
    world->coordinators = (struct coordinators){.env = &world->env,
                                                .timers = &world->timers,
                                                .replicas = &replicas,
                                                .logger = &world->logger,
                                                .settings = &world->settings,
                                                .budget = &world->budget};
    /* Most tests do not care for time: targets are made at once. */
    group_world_set("group.consumer.assignment.interval.ms", "0");
    group_world_set("group.share.assignment.interval.ms", "0");
    start();
}

void group_world_begin(uint64_t seed)
{
    group_world_begin_as(&group_kind, seed);
}

void group_world_end(void)
{
    stop();
    matches_free(&world->coordinators);
    while (group_world_help())
        ;
    for (size_t i = 0; i < world->batches.count; i++)
        buf_free(&world->batches.items[i]);
    vec_free(&world->batches);
    vec_free(&world->timers.heap);
    image_free(world->image);
    config_free(&world->config);
}

void group_world_topic(const char *name, int32_t partitions)
{
    const struct topic *topic = image_topic(world->image, str_of(name));
    if (!topic) {
        struct meta_record record = {.type = META_TOPIC};
        get_random(NULL, &record.topic.id, sizeof record.topic.id);
        record.topic.name = str_of(name);
        image_apply(world->image, &record);
        topic = image_topic(world->image, str_of(name));
    }
    for (int32_t i = topic->partition_count; i < partitions; i++)
        image_apply(
            world->image,
            &(struct meta_record){
                .type = META_PARTITION,
                .partition = {
                    .topic_id = topic->id, .index = i, .replicas = {1, {1}}, .isr = {1, {1}}, .leader = 1}});
}

void group_world_pass(int64_t ms)
{
    for (int64_t end = world->now_ms + ms; world->now_ms < end;) {
        int64_t next = timers_next(&world->timers);
        world->now_ms = next <= world->now_ms ? world->now_ms + 1 : next < end ? next : end;
        timers_fire(&world->timers, world->now_ms);
    }
}
