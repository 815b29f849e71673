/* stamps.c - see stamps.h. */
#include "broker/core/safety/stamps.h"

#include "broker/core/cluster/dirs.h"
#include "broker/core/replica/replicas.h"
#include "common/minmax.h"

enum { START_WAIT_MS = 3000, SHUTDOWN_WAIT_MS = 500 };

struct stamp_job {
    struct job job;
    struct stamps *stamps;
    struct log_dir *dir;
    struct dir_stamp stamp;
    bool syncs_name;
    enum err err;
};

static void stamp_work(struct job *base)
{
    struct stamp_job *job = container_of(base, struct stamp_job, job);
    job->err = dir_stamp_write(job->dir->disk, job->dir->path, &job->stamp, job->syncs_name);
}

/* It is written again before the next heartbeat, even if no log changes. */
static void note_failure(const struct stamp_job *job)
{
    struct stamps *stamps = job->stamps;
    stamps->progress = UINT64_MAX;

    if (job->dir->is_stamped || stamps->is_awaited)
        log_event(&stamps->runtime->logger, LOG_WARN, "replica",
                  "cannot write the stamp of a log directory; retrying. Until then an older copy of the "
                  "directory would not be recognized",
                  "dir=%s error=\"%s\"", job->dir->path, err_text(job->err));
}

static void stamp_done(struct job *base)
{
    struct stamp_job *job = container_of(base, struct stamp_job, job);
    struct stamps *stamps = job->stamps;

    if (job->err && job->err != ERR_IO)
        note_failure(job);

    job->dir->stamping = false;
    job->dir->is_stamped = !job->err;
    if (!job->err)
        job->dir->stamp = job->stamp;
    if (job->err == ERR_IO)
        replicas_dir_failed(stamps->replicas, job->dir, ERR_IO);
    mem_free(job);

    if (--stamps->jobs > 0)
        return;

    stamps->on_written(stamps);
    stamps->is_awaited = false;
}

/* A directory whose last job still runs is left out. It has no new records that are durable either. */
static void start_jobs(struct stamps *stamps)
{
    struct replicas *replicas = stamps->replicas;
    int64_t least = replicas->broker_epoch << STAMP_EPOCH_SHIFT;

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        uint16_t number = assignment_number_of(replicas, dir);
        if (!number || dir->failed || dir->stamping)
            continue;

        struct stamp_job *job = mem_zalloc(sizeof *job);
        job->job = (struct job){.work = stamp_work, .done = stamp_done, .lane = dir};
        job->stamps = stamps;
        job->dir = dir;
        job->syncs_name = !dir->is_stamped;
        job->stamp = (struct dir_stamp){
            .stamp = max_of(dir->stamp.stamp, least) + 1, .number = number, .slot = !dir->stamp.slot};
        dir->stamping = true;
        stamps->jobs++;
        replicas->env->ops->submit(replicas->env, &job->job);
    }
}

static uint64_t measure_progress(const struct replicas *replicas)
{
    const struct partition *partition;
    uint64_t sum = 0;

    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->log) {
            struct partition_figures figures = partition_figures(partition);
            sum += (uint64_t)figures.end_offset + (uint64_t)figures.start_offset;
        }
    return sum;
}

static bool has_numbers(const struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (assignment_number_of(replicas, replicas->dirs.items[i]))
            return true;
    return false;
}

void stamps_raise(struct stamps *stamps)
{
    struct replicas *replicas = stamps->replicas;
    int64_t now = env_now(replicas->env);
    if (!stamps->runtime->published || !has_numbers(replicas)) {
        stamps->broker_epoch = -1;
        return;
    }

    bool is_first = stamps->broker_epoch != replicas->broker_epoch;
    bool is_last = stamps->runtime->state == NODE_LEAVING && !stamps->is_last;
    int64_t interval_ms = config_int(stamps->runtime->config, "broker.heartbeat.interval.ms");
    if (!is_first && !is_last && (stamps->is_last || now - stamps->begun_ms < interval_ms / 2))
        return;

    /* A job that is running has begun before the last records, so the shutdown needs one after it. */
    if (is_last && stamps->jobs > 0) {
        stamps->is_awaited = true;
        return;
    }

    uint64_t progress = measure_progress(replicas);
    stamps->is_last |= is_last;
    if (!is_first && progress == stamps->progress)
        return;

    if (is_first)
        assignments_review_all(replicas);
    stamps->broker_epoch = replicas->broker_epoch;
    stamps->progress = progress;
    stamps->begun_ms = now;
    start_jobs(stamps);
    stamps->is_awaited = stamps->jobs > 0 && (is_first || is_last || stamps->is_awaited);
}

bool stamps_delay_start(const struct stamps *stamps)
{
    return stamps->is_awaited && env_now(stamps->runtime->env) - stamps->begun_ms < START_WAIT_MS;
}

bool stamps_delay_shutdown(const struct stamps *stamps, int64_t leaving_ms)
{
    return stamps->is_awaited && env_now(stamps->runtime->env) - leaving_ms < SHUTDOWN_WAIT_MS;
}

void stamps_put_registration(const struct log_dirs *log_dirs, struct arena *arena,
                             struct broker_registration_request *request)
{
    wire_array(arena, &request->directory_stamps, broker_registration_request_directory_stamp,
               (int32_t)log_dirs->dirs.count);

    for (size_t i = 0; i < log_dirs->dirs.count; i++) {
        const struct log_dir *dir = log_dirs->dirs.items[i];
        request->directory_stamps.items[i] = (struct broker_registration_request_directory_stamp){
            dir->id, (int16_t)dir->stamp.number, dir->stamp.stamp};
    }
}

void stamps_put_heartbeat(const struct log_dirs *log_dirs, struct arena *arena,
                          struct broker_heartbeat_request *request)
{
    wire_array(arena, &request->directory_stamps, broker_heartbeat_request_directory_stamp,
               (int32_t)log_dirs->dirs.count);
    request->directory_stamps.count = 0;

    for (size_t i = 0; i < log_dirs->dirs.count; i++) {
        const struct log_dir *dir = log_dirs->dirs.items[i];
        if (dir->is_stamped)
            request->directory_stamps.items[request->directory_stamps.count++] =
                (struct broker_heartbeat_request_directory_stamp){dir->id, (int16_t)dir->stamp.number,
                                                                  dir->stamp.stamp};
    }
}
