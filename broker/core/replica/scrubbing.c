/*
 * scrubbing.c - which log is read through next in search of rotten records, and how fast.
 *
 * One log after the other, beginning with the node, and each again log.scrub.interval.ms later. The pause
 * after each piece keeps the broker below log.scrub.bytes.per.second. Where a reader came upon something that
 * cannot be right, that part of the log is read at once, beside all this. What is found is mended by
 * replication/mend.c. The metadata has a scrubber of its own, quorum/quorum_scrub.c.
 */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "storage/scrub.h"

/* A piece costs the disk at least as much as this many bytes. */
enum { LOOK_MS = 60000, SEEK_BYTES = 64 * 1024 };

struct scrubbing {
    struct job job;            /* First. */
    struct scrubber *scrubber; /* NULL: the node has ended. */
    struct scrub_turn *turn;   /* NULL: the partition is closed, and so is its log. */
    struct scrub scrub;
    int64_t piece_ms;
};

static void tell(struct partition *partition, const struct rot *rot)
{
    struct replicas *replicas = partition->replicas;
    const struct plog *log = partition->log;
    replicas->rot_found++;
    log_event(replicas->logger, LOG_ERROR, "storage", "found corrupt records on disk",
              "topic=%s partition=%d offset=%lld file=%s position=%lld", partition->topic, partition->index,
              (long long)rot->offset, log->segments.items[plog_segment_at(log, rot->base)]->path,
              (long long)rot->pos);
    if (replicas->on_rot)
        replicas->on_rot(replicas, partition);
}

/* Each reader who fails has it looked at again. */
static void complain(struct partition *partition, enum err err)
{
    int64_t now = env_now(partition->replicas->env);
    if (now < partition->scrub_quiet_ms)
        return;
    partition->scrub_quiet_ms = now + LOOK_MS;
    log_event(partition->replicas->logger, LOG_WARN, "storage", "cannot scan a log for corrupt records",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
}

static void finish(struct scrubbing *scrubbing)
{
    struct partition *partition = scrubbing->turn ? scrubbing->turn->partition : NULL;
    enum err err = scrubbing->scrub.err;
    scrub_free(&scrubbing->scrub);
    if (scrubbing->scrubber)
        scrubbing->scrubber->busy = NULL;
    if (partition)
        scrubbing->turn->busy = NULL;
    mem_free(scrubbing);
    if (partition && err == ERR_MISSING)
        lookout_log(partition);
    if (partition && err == ERR_IO)
        replicas_dir_failed(partition->replicas, partition->dir, err);
    else if (partition && err)
        complain(partition, err);
}

/* The next piece of the log in hand; false: that was all of it. */
static bool go_on(struct scrubbing *scrubbing)
{
    struct partition *partition = scrubbing->turn ? scrubbing->turn->partition : NULL;
    struct env *env = scrubbing->scrubber->replicas->env;
    if (partition_defer_timer(partition, &scrubbing->scrubber->timer))
        return true;
    if (partition && scrub_seeks_start(&scrubbing->scrub, partition->log)) {
        int64_t wait_ms = partition_cold_wait_ms(partition, partition->log->start_offset, 0);
        if (wait_ms) {
            timer_set(partition->replicas->timers, &scrubbing->scrubber->timer, env_now(env) + wait_ms);
            return true;
        }
    }
    const struct rot *found = NULL;
    bool more = partition && scrub_next(&scrubbing->scrub, partition->log, &found);
    if (partition)
        partition_publish(partition);
    if (found)
        tell(partition, found);
    if (!more) {
        finish(scrubbing);
        return false;
    }
    scrubbing->piece_ms = env_now(env);
    env->ops->submit(env, &scrubbing->job);
    return true;
}

static void work(struct job *job)
{
    scrub_work(&((struct scrubbing *)(void *)job)->scrub);
}

int64_t scrubbing_go_on_ms(struct replicas *replicas, int64_t begun_ms, int64_t bytes)
{
    int64_t rate = broker_setting_int(replicas->settings, "log.scrub.bytes.per.second");
    double rest_ms = (double)(bytes + SEEK_BYTES) * 1000 / (double)rate;
    replicas->scrubbed_bytes += (uint64_t)bytes;
    /* A slow disk needs no rest; and a timer that is set to the past looks as if the node had slept. */
    int64_t now = env_now(replicas->env), next = begun_ms + (rest_ms < LOOK_MS ? (int64_t)rest_ms : LOOK_MS);
    return next > now ? next : now;
}

static void done(struct job *job)
{
    struct scrubbing *scrubbing = (struct scrubbing *)(void *)job;
    if (!scrubbing->scrubber) {
        finish(scrubbing);
        return;
    }
    struct replicas *replicas = scrubbing->scrubber->replicas;
    int64_t now = env_now(replicas->env);
    int64_t next_ms = scrubbing_go_on_ms(replicas, scrubbing->piece_ms, scrubbing->scrub.moved);
    timer_set(replicas->timers, &scrubbing->scrubber->timer,
              now < scrubbing->scrubber->hurries_until_ms ? now : next_ms);
}

/* ---- all of them ---- */

/* INT64_MAX: never. */
static int64_t due_ms(const struct scrubber *scrubber, const struct partition *partition)
{
    int64_t interval = broker_setting_int(scrubber->replicas->settings, "log.scrub.interval.ms");
    if (scrubber->kind == SCRUB_SUSPECT)
        return 0;
    if (interval < 0)
        return INT64_MAX;
    if (!partition->scrubbed_ms)
        return 0;
    return interval < INT64_MAX - partition->scrubbed_ms ? partition->scrubbed_ms + interval : INT64_MAX;
}

/* true: it is being read. */
static bool begin(struct scrubber *scrubber, struct scrub_turn *turn)
{
    struct partition *partition = turn->partition;
    int64_t from = 0, to = INT64_MAX;
    list_unlink(&turn->link);
    if (scrubber->kind == SCRUB_ALL) {
        partition->scrubbed_ms = env_now(scrubber->replicas->env) + 1;
        list_push(&scrubber->queue, &turn->link);
    } else {
        from = partition->suspect_from;
        to = partition->suspect_to;
    }
    if (!partition->log)
        return false;
    struct scrubbing *scrubbing = mem_zalloc(sizeof *scrubbing);
    scrubbing->job = (struct job){.work = work, .done = done};
    scrubbing->scrubber = scrubber;
    scrubbing->turn = turn;
    scrubber->busy = turn->busy = scrubbing;
    scrub_begin(&scrubbing->scrub, partition->log, from, to);
    scrubbing->scrub.replicated = partition->state.replicas.count > 1;
    return go_on(scrubbing);
}

static void on_timer(struct timer *timer)
{
    struct scrubber *scrubber = container_of(timer, struct scrubber, timer);
    int64_t now = env_now(scrubber->replicas->env), next = INT64_MAX;
    if (scrubber->busy && go_on(scrubber->busy))
        return;
    while (!list_empty(&scrubber->queue)) {
        struct scrub_turn *turn = (struct scrub_turn *)(void *)scrubber->queue.next;
        next = due_ms(scrubber, turn->partition);
        if (next > now)
            break;
        if (partition_defer_timer(turn->partition, timer) || begin(scrubber, turn))
            return;
    }
    /* The interval may change, and new partitions come. */
    timer_set(scrubber->replicas->timers, timer, next - now < LOOK_MS ? next : now + LOOK_MS);
}

void partition_suspect(struct partition *partition, int64_t from, int64_t to)
{
    struct scrubber *scrubber = &partition->replicas->scrubbers[SCRUB_SUSPECT];
    struct scrub_turn *turn = &partition->scrub_turns[SCRUB_SUSPECT];
    if (partition_defers(partition)) {
        struct partition_report *report = &partition->report;
        bool any = report->suspect_to > report->suspect_from;
        report->suspect_from = any && report->suspect_from < from ? report->suspect_from : from;
        report->suspect_to = any && report->suspect_to > to ? report->suspect_to : to;
        return;
    }
    bool waits = turn->link.next != NULL;
    partition->suspect_from = waits && partition->suspect_from < from ? partition->suspect_from : from;
    partition->suspect_to = waits && partition->suspect_to > to ? partition->suspect_to : to;
    if (!waits)
        list_push(&scrubber->queue, &turn->link);
    if (!scrubber->busy)
        timer_set(partition->replicas->timers, &scrubber->timer, env_now(partition->replicas->env));
}

void scrubbing_hurry(struct replicas *replicas)
{
    enum { HURRY_MS = 30000, CALM_MS = 10 * HURRY_MS };
    struct scrubber *scrubber = &replicas->scrubbers[SCRUB_SUSPECT];
    int64_t now = env_now(replicas->env);
    bool in_vain = scrubber->hurries_until_ms && scrubber->found_before == replicas->rot_found;
    if (in_vain && now < scrubber->hurries_until_ms + CALM_MS)
        return;
    scrubber->hurries_until_ms = now + HURRY_MS;
    scrubber->found_before = replicas->rot_found;
    if (timer_is_set(&scrubber->timer))
        timer_set(replicas->timers, &scrubber->timer, now);
}

bool partition_is_worthless(const struct partition *partition)
{
    for (size_t i = 0; partition->log && i < partition->log->rotten.count; i++)
        if (partition->log->rotten.items[i].unfit)
            return true;
    return false;
}

void scrubbing_join(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    struct scrubber *scrubber = &replicas->scrubbers[SCRUB_ALL];
    for (int kind = 0; kind < SCRUB_KINDS; kind++)
        partition->scrub_turns[kind].partition = partition;
    list_push(&scrubber->queue, &partition->scrub_turns[SCRUB_ALL].link);
    if (!scrubber->busy && timer_is_set(&scrubber->timer))
        timer_set(replicas->timers, &scrubber->timer, env_now(replicas->env));
}

void scrubbing_stop_reading(struct partition *partition)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        struct scrub_turn *turn = &partition->scrub_turns[kind];
        if (turn->busy)
            turn->busy->turn = NULL;
        turn->busy = NULL;
    }
}

void scrubbing_leave(struct partition *partition)
{
    scrubbing_stop_reading(partition);
    for (int kind = 0; kind < SCRUB_KINDS; kind++)
        list_unlink(&partition->scrub_turns[kind].link);
}

void scrubbing_init(struct replicas *replicas)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        struct scrubber *scrubber = &replicas->scrubbers[kind];
        *scrubber = (struct scrubber){
            .replicas = replicas, .kind = (enum scrub_kind)kind, .timer = {.fire = on_timer}};
        list_init(&scrubber->queue);
    }
}

/* With any log. A way round can take days: a node that is started more often would never come to the last. */
void scrubbing_start(struct replicas *replicas)
{
    struct list *queue = &replicas->scrubbers[SCRUB_ALL].queue;
    size_t count = replicas->partitions.count;
    for (size_t passed = count ? (uint64_t)env_wall(replicas->env) % count : 0; passed > 0; passed--) {
        struct list *first = queue->next;
        list_unlink(first);
        list_push(queue, first);
    }
    timer_set(replicas->timers, &replicas->scrubbers[SCRUB_ALL].timer, env_now(replicas->env));
}

void scrubbing_stop(struct replicas *replicas)
{
    for (int kind = 0; kind < SCRUB_KINDS; kind++) {
        struct scrubber *scrubber = &replicas->scrubbers[kind];
        struct scrubbing *busy = scrubber->busy;
        scrubber->busy = NULL;
        if (busy)
            busy->scrubber = NULL;
        if (busy && timer_is_set(&scrubber->timer))
            finish(busy); /* Otherwise it is on a helper thread, and ends when it comes back. */
        timer_cancel(replicas->timers, &scrubber->timer);
    }
}
