/*
 * recovery.c - who leads when all that had everything have crashed: the one with the best log (KIP-966).
 *
 * WHY. That a broker had everything before it crashed does not say what it has now. The power may have taken
 * the end of its log, or somebody its directory, or an old backup stands in its place; and it cannot know.
 * If it led, the others would cut their logs to fit. So the logs are compared first.
 *
 * HOW. While a partition has no leader its logs stand still, and each report of a broker says how they end.
 * That is kept in memory only: the next controller hears it again. The election waits for the brokers that
 * are in service or on their way there, and for no other.
 */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/mirrors.h"
#include "common/bugs.h"

enum { STUCK_MS = 5000 }; /* However short a session is, a fetch of metadata may fail and be tried again. */

struct log_key {
    struct uuid topic_id;
    int32_t index;
};

void controller_forget_logs(struct live_broker *live)
{
    map_free(&live->logs);
    mem_free(live->told);
    live->logs = (struct map){0};
    live->told = NULL;
    live->mute = false;
}

void controller_note_logs(struct live_broker *live, const struct broker_heartbeat_request *request)
{
    int32_t count = request->idle_logs.count;
    controller_forget_logs(live);
    live->mute = count < 0;
    if (count > 0)
        live->told = mem_copy(request->idle_logs.items, (size_t)count * sizeof *live->told);
    for (int32_t i = 0; i < count; i++) {
        struct log_key key = {live->told[i].topic_id, live->told[i].partition_index};
        map_put(&live->logs, &key, sizeof key, &live->told[i]);
    }
}

/* What it told under another epoch may have changed since. */
const idle_log *controller_reported_log(const struct controller *controller,
                                        const struct meta_partition *partition, int32_t id)
{
    const struct live_broker *live = map_get_int(&controller->live, id);
    struct log_key key = {partition->topic_id, partition->index};
    const idle_log *log = live ? map_get(&live->logs, &key, sizeof key) : NULL;
    return log && log->leader_epoch == partition->leader_epoch ? log : NULL;
}

/* NULL: it cannot lead, or has not told. */
static const idle_log *log_of(const struct controller *controller, const struct meta_partition *partition,
                              int32_t id)
{
    return controller_is_able(controller, partition, id) ? controller_reported_log(controller, partition, id)
                                                         : NULL;
}

/* Is it worth waiting for? One that has crashed with everything may have registered with another controller.
 */
static bool is_coming(const struct controller *controller, const struct meta_partition *partition, int32_t id)
{
    const struct meta_broker *broker = image_broker(controller->image, id);
    const struct live_broker *live = map_get_int(&controller->live, id);
    if (!broker || !live || live->mute || broker->in_shutdown || ids_has(&partition->offline, id) ||
        ids_has(&partition->blank, id))
        return false;
    if (live->waits && !live->cut_off)
        return true;
    int64_t patience = controller->session_ms > STUCK_MS ? controller->session_ms : STUCK_MS;
    if (live->stuck_ms && controller->report_ms - live->stuck_ms >= patience)
        return false; /* It will not hear that it is wanted. */
    if (!broker->fenced)
        return true;
    return (live->met || ids_has(&partition->last_eligible, id)) && !live->cut_off && !live->hung &&
           controller->report_ms - live->heard_ms < controller->session_ms;
}

bool controller_awaits_logs(const struct controller *controller, const struct meta_partition *partition)
{
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        if (!log_of(controller, partition, id) && is_coming(controller, partition, id))
            return true;
    }
    return false;
}

bool controller_sees_no_records(const struct controller *controller, const struct meta_partition *partition)
{
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        const idle_log *log = log_of(controller, partition, id);
        if (log ? log->end_offset > 0 : controller_is_able(controller, partition, id))
            return false;
    }
    return true;
}

/* The later epoch counts first. A log whose records are all deleted may name none, and lack nothing. */
bool controller_log_is_better(const idle_log *a, const idle_log *b)
{
    if (a->last_epoch != b->last_epoch && a->last_epoch >= 0 && b->last_epoch >= 0)
        return a->last_epoch > b->last_epoch;
    return a->end_offset > b->end_offset;
}

static int32_t best_among(const struct controller *controller, const struct meta_partition *partition,
                          const struct id_list *among, int32_t best)
{
    for (int32_t i = 0; i < among->count; i++) {
        const idle_log *log = log_of(controller, partition, among->ids[i]);
        if (log && controller_log_is_better(log, log_of(controller, partition, best)))
            best = among->ids[i];
    }
    return best;
}

/* Does anybody know that more was committed than this one has? */
static bool lacks_committed(const struct controller *controller, const struct meta_partition *partition,
                            int32_t id)
{
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        const idle_log *log = log_of(controller, partition, partition->replicas.ids[i]);
        if (log && log->high_watermark > log_of(controller, partition, id)->end_offset)
            return true;
    }
    return false;
}

/* Has `a` all that counts of `b`, and more? */
static bool goes_beyond(const idle_log *a, const idle_log *b)
{
    return a->end_offset > b->end_offset &&
           (b->end_offset == 0 || a->last_epoch == b->last_epoch || a->high_watermark > b->end_offset);
}

/* Does it end in an epoch of a mirror's source? */
static bool is_copy(const struct controller *controller, const idle_log *log)
{
    const struct topic *topic = image_topic_by_id(controller->image, log->topic_id);
    struct mirrored_topic mirrored = image_mirrored_topic(controller->image, str_of(topic->name));
    return mirrored.set && (!mirrored.detached_epoch || log->last_epoch < mirrored.detached_epoch);
}

/*
 * A mirror truncates committed records, so the high watermark of a log with the source's epochs proves
 * nothing against a log with a later epoch.
 */
static bool missed_truncation(const struct controller *controller, const idle_log *log, const idle_log *best)
{
    return is_copy(controller, log) && log->last_epoch >= 0 && log->last_epoch < best->last_epoch;
}

/*
 * A replica that fell out of sync earlier may end in a later epoch and yet lack what was committed, since a
 * leader commits records of earlier epochs without writing any (figure 8 of the Raft paper). So it is a
 * candidate only when those who had everything are proved to have it no more, and nothing of theirs is lost
 * by it.
 */
int32_t controller_best_log(const struct controller *controller, const struct meta_partition *partition,
                            int32_t last)
{
    if (!log_of(controller, partition, last) || has_bug(BUG_LOGS_UNCOMPARED))
        return last;
    int32_t best = best_among(controller, partition, &partition->last_eligible, last);
    if (!lacks_committed(controller, partition, best))
        return best;
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        const idle_log *log = log_of(controller, partition, partition->replicas.ids[i]);
        const idle_log *best_log = log_of(controller, partition, best);
        if (log && goes_beyond(log, best_log) && !missed_truncation(controller, log, best_log))
            best = partition->replicas.ids[i];
    }
    return best;
}

/*
 * A high watermark proves nothing if its records may have been given up on purpose: by a mirror, or by an
 * unclean election that the replica has missed.
 */
bool controller_sees_loss(const struct controller *controller, const struct meta_partition *partition,
                          int32_t leader)
{
    const idle_log *elected = controller_reported_log(controller, partition, leader);

    for (int32_t i = 0; elected && i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        const idle_log *log = controller_reported_log(controller, partition, id);
        if (!log || log->high_watermark <= elected->end_offset || is_copy(controller, log))
            continue;

        bool precedes_unclean = partition->unclean_epoch > 0 && log->last_epoch < partition->unclean_epoch;
        if (!precedes_unclean || meta_counts_on(partition, id))
            return true;
    }
    return has_bug(BUG_CRASH_IS_LOSS);
}

/*
 * An eligible replica has all committed records, but may be down for good. A crashed one that had flushed all
 * that it confirmed has them too, unless another log shows that it is an older copy. -1: there is none.
 */
static int32_t best_flushed_log(const struct controller *controller, const struct meta_partition *partition)
{
    bool awaits_eligible = partition->isr.count == 0 && partition->eligible.count > 0;
    if (!awaits_eligible || controller_awaits_logs(controller, partition))
        return -1;

    struct id_list flushed = {0};
    for (int32_t i = 0; i < partition->last_eligible.count; i++) {
        const idle_log *log = log_of(controller, partition, partition->last_eligible.ids[i]);
        if (log && log->has_flushed_all)
            ids_add(&flushed, partition->last_eligible.ids[i]);
    }
    if (flushed.count == 0)
        return -1;

    int32_t best = best_among(controller, partition, &flushed, flushed.ids[0]);
    return lacks_committed(controller, partition, best) ? -1 : best;
}

void controller_review_logs(struct controller *controller, const struct live_broker *live)
{
    const idle_log *log;
    for (size_t at = 0; map_next(&live->logs, &at, &log);) {
        const struct topic *topic = image_topic_by_id(controller->image, log->topic_id);
        const struct meta_partition *now = topic_partition(topic, log->partition_index);
        if (!now || now->leader >= 0)
            continue;

        struct meta_partition next = *now;
        int32_t flushed = best_flushed_log(controller, now);
        if (flushed >= 0) {
            ids_remove(&next.last_eligible, flushed);
            ids_add(&next.eligible, flushed);
        }
        controller_settle(controller, topic, &next, ELECT_NEEDED);
    }
}
