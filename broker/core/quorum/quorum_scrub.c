/*
 * quorum_scrub.c - bits that flip in the metadata on this node's disk: found in the background, and mended.
 *
 * The log and the snapshot are read through as often as those of partitions (replica/scrubbing.c). What is
 * committed stands in memory too, so nobody has to be asked: a new snapshot takes the place of the damaged
 * one, and of the log in front of it. A voter could not just cut its log and fetch it anew, since the others
 * count on what it has confirmed. A leader first makes way for another one, whose disk is well as far as
 * anybody knows.
 */
#include "broker/core/cluster/dirs.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"
#include "storage/plog_changes.h"
#include "storage/scrub.h"

enum { LOOK_MS = 60000, SUSPECT_MS = 1000, LOOKOUT_MS = 1000, PIECE_BYTES = 1024 * 1024 };

struct look {
    struct job job;        /* First. */
    struct quorum *quorum; /* NULL: the node has ended. */
    struct scrub scrub;    /* Of the log, which comes first... */
    struct file *file;     /* ...then the snapshot... */
    struct metadata_snapshot id;
    int64_t pos, size; /* ...up to where it was good. */
    int64_t moved, piece_ms;
    bool unfinished; /* The snapshot has a header, and what was read of it does not end with a footer. */
    enum err err;
};

/* ---- reading ---- */

static void work(struct job *job)
{
    struct look *look = (struct look *)(void *)job;
    struct batch_scan scan;
    struct record_batch batch;
    if (!look->file) {
        scrub_work(&look->scrub);
        look->moved = look->scrub.moved;
        return;
    }
    int64_t from = look->pos;
    scan_init(&scan, look->file, from, look->size, true);
    while (!look->err && scan.pos < scan.end && scan.pos - from < PIECE_BYTES) {
        bool first = scan.pos == 0;
        look->err = scan_next(&scan, &batch);
        if (!look->err && (batch.attributes & BATCH_CONTROL))
            look->unfinished = first;
    }
    if (!look->err && scan.pos == scan.end && (look->unfinished || look->size == 0))
        look->err = ERR_CORRUPT;
    look->pos = scan.pos;
    look->moved = scan.pos - from;
    scan_free(&scan);
}

static void done(struct job *job)
{
    struct look *look = (struct look *)(void *)job;
    if (!look->quorum) {
        scrub_free(&look->scrub);
        file_unref(look->file);
        mem_free(look);
        return;
    }
    struct quorum *quorum = look->quorum;
    timer_set(&quorum->runtime->timers, &look->quorum->scrubber.timer,
              scrubbing_go_on_ms(quorum->replicas, look->piece_ms, look->moved));
}

static void found(struct quorum *quorum, const char *path, int64_t offset, int64_t pos)
{
    quorum->replicas->rot_found++;
    quorum->scrubber.damaged++;
    log_event(&quorum->runtime->logger, LOG_ERROR, "storage", "found corrupt metadata on disk",
              "topic=%s partition=0 offset=%lld file=%s position=%lld", METADATA_TOPIC, (long long)offset,
              path, (long long)pos);
}

static void finish(struct look *look, enum err err)
{
    struct quorum *quorum = look->quorum;
    quorum->scrubber.busy = NULL;
    scrub_free(&look->scrub);
    file_unref(look->file);
    mem_free(look);
    if (err == ERR_IO)
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    else if (err)
        log_event(&quorum->runtime->logger, LOG_WARN, "storage",
                  "cannot scan the metadata log for corruption", "error=\"%s\"", err_text(err));
}

/* What became of the last piece of the snapshot? false: there is no more. */
static bool judge_snapshot(struct look *look)
{
    struct quorum *quorum = look->quorum;
    bool rotten = look->err && look->err != ERR_IO && !err_may_pass(look->err);
    char path[SEGMENT_PATH_MAX];
    if (!rotten)
        return !look->err && look->pos < look->size;
    look->err = OK;
    if (look->id.offset == quorum->snapshot.offset && !quorum->scrubber.snapshot_rotten) {
        quorum->scrubber.snapshot_rotten = true;
        snapshot_path(quorum, look->id, path);
        found(quorum, path, look->id.offset, look->pos);
    }
    return false;
}

/* The log is done. false: there is no snapshot, or none that can be read now. */
static bool take_snapshot(struct look *look)
{
    struct quorum *quorum = look->quorum;
    char path[SEGMENT_PATH_MAX];
    look->id = quorum->snapshot;
    if (look->id.offset == 0)
        return false;
    snapshot_path(quorum, look->id, path);
    look->err = quorum->runtime->env->disk->ops->open(
        quorum->runtime->env->disk, path, FILE_READ_ONLY | FILE_FRESH | FILE_PASSING, &look->file);
    if (look->err)
        look->file = NULL;
    else
        look->size = look->file->ops->size(look->file);
    return !look->err || judge_snapshot(look); /* One that is gone is damaged too. */
}

/* The next piece. */
static void go_on(struct look *look)
{
    struct quorum *quorum = look->quorum;
    const struct rot *rot = NULL;
    bool more = look->file ? judge_snapshot(look) : scrub_next(&look->scrub, quorum->log, &rot);
    if (rot)
        found(quorum, quorum->log->segments.items[plog_segment_at(quorum->log, rot->base)]->path, rot->offset,
              rot->pos);
    if (!more && !look->file && !look->scrub.err)
        more = take_snapshot(look);
    if (!more) {
        finish(look, look->err ? look->err : look->scrub.err);
        return;
    }
    look->piece_ms = env_now(quorum->runtime->env);
    quorum->runtime->env->ops->submit(quorum->runtime->env, &look->job);
}

static bool is_due(const struct quorum_scrubber *scrubber, int64_t interval, int64_t now)
{
    return scrubber->suspicious ||
           (interval >= 0 && (!scrubber->begun_ms || now - (scrubber->begun_ms - 1) >= interval));
}

static void on_timer(struct timer *timer)
{
    struct quorum *quorum = container_of(timer, struct quorum, scrubber.timer);
    struct quorum_scrubber *scrubber = &quorum->scrubber;
    int64_t now = env_now(quorum->runtime->env);
    int64_t interval = broker_setting_int(&quorum->view->settings, "log.scrub.interval.ms");
    if (!scrubber->busy && is_due(scrubber, interval, now)) {
        scrubber->suspicious = false;
        scrubber->begun_ms = now + 1;
        scrubber->busy = mem_zalloc(sizeof *scrubber->busy);
        scrubber->busy->job = (struct job){.work = work, .done = done};
        scrubber->busy->quorum = quorum;
        scrub_begin(&scrubber->busy->scrub, quorum->log, 0, quorum->view->image->next_offset);
        scrubber->busy->scrub.fresh = true;
    }
    if (scrubber->busy)
        go_on(scrubber->busy);
    if (!scrubber->busy) /* The interval may change. */
        timer_set(&quorum->runtime->timers, timer,
                  now + (interval >= 0 && interval < LOOK_MS ? interval + 1 : LOOK_MS));
}

/* Whoever asks twice for the same records could not use them. Or their way was cut, or his disk is full. */
void quorum_scrub_given(struct quorum *quorum, int32_t id, int64_t offset)
{
    struct quorum_scrubber *scrubber = &quorum->scrubber;
    int64_t now = env_now(quorum->runtime->env);
    uintptr_t mark = offset < 0 ? 1 : (uintptr_t)offset + 1; /* A map keeps no zero. */
    if (scrubber->given.count > 10000)                       /* Anybody can name ever new ids. */
        map_free(&scrubber->given);
    if ((uintptr_t)map_put_int(&scrubber->given, id, (void *)mark) != mark || scrubber->busy ||
        now - scrubber->begun_ms < SUSPECT_MS)
        return;
    scrubber->suspicious = true;
    timer_set(&quorum->runtime->timers, &scrubber->timer, now);
}

void quorum_scrub_start(struct quorum *quorum)
{
    quorum->scrubber.timer.fire = on_timer;
    timer_set(&quorum->runtime->timers, &quorum->scrubber.timer, env_now(quorum->runtime->env));
}

void quorum_scrub_stop(struct quorum *quorum)
{
    struct look *busy = quorum->scrubber.busy;
    quorum->scrubber.busy = NULL;
    if (busy)
        busy->quorum = NULL;
    if (busy && timer_is_set(&quorum->scrubber.timer))
        done(&busy->job); /* Otherwise it is on a helper thread, and ends when it comes back. */
    timer_cancel(&quorum->runtime->timers, &quorum->scrubber.timer);
    map_free(&quorum->scrubber.given);
}

/* ---- what somebody removes: see replica/lookout.c ---- */

static bool is_given_up(const struct plog *log, const struct segment *segment)
{
    for (size_t i = 0; i < log->rotten.count; i++)
        if (log->rotten.items[i].base == segment->base)
            return true;
    return false;
}

/* The log is small and all of it is open, so nothing has to be lost: not even what is not committed yet. */
static bool put_back(struct quorum *quorum, struct segment *segment)
{
    struct plog *log = quorum->log;
    enum err err = plog_put_back(log, segment);
    log_event(&quorum->runtime->logger, LOG_ERROR, "storage",
              err ? "a metadata log segment was deleted externally and cannot be restored"
                  : "a metadata log segment was deleted externally; restored it from the open file",
              "file=%s result=\"%s\"", segment->path, err_text(err));
    if (err && !err_may_pass(err))
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, err);
    if (err == ERR_FULL && segment->size) { /* A snapshot is much smaller. */
        int64_t offset = segment->base > log->start_offset ? segment->base : log->start_offset;
        vec_push(&log->rotten, ((struct rot){.base = segment->base, .offset = offset}));
        found(quorum, segment->path, offset, 0);
    }
    return !err;
}

/* false: some file is still missing. */
static bool look_out(struct quorum *quorum)
{
    const struct plog *log = quorum->log;
    char path[SEGMENT_PATH_MAX];
    bool whole = true, is_settled = !plog_has_changes(quorum->log);
    for (size_t i = 0; is_settled && i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        if (segment->file && path_is_gone(log->disk, segment->path))
            whole &= !is_given_up(log, segment) && put_back(quorum, segment);
    }
    snapshot_path(quorum, quorum->snapshot, path);
    if (!quorum->snapshot.offset || !path_is_gone(log->disk, path))
        return whole;
    if (!quorum->scrubber.snapshot_rotten)
        found(quorum, path, quorum->snapshot.offset, 0);
    quorum->scrubber.snapshot_rotten = true;
    return false;
}

void quorum_last_look(struct quorum *quorum)
{
    disk_finish(quorum->log->disk, quorum->log->dir);
    if (look_out(quorum))
        return;
    snapshot_make_now(quorum);
    if (!look_out(quorum))
        dirs_metadata_failed(quorum->log_dirs, quorum->dir, ERR_MISSING);
}

/* ---- mending ---- */

/* Only whole segments go, so the snapshot has to reach behind those with damage. */
static int64_t first_good(const struct quorum *quorum)
{
    const struct plog *log = quorum->log;
    int64_t least = quorum->snapshot.offset;
    for (size_t i = 0; i < log->rotten.count; i++) {
        size_t next = plog_segment_at(log, log->rotten.items[i].base) + 1;
        int64_t base = next < log->segments.count ? log->segments.items[next]->base : INT64_MAX;
        least = base > least ? base : least;
    }
    return least;
}

bool quorum_wants_snapshot(const struct quorum *quorum)
{
    return quorum->scrubber.damaged && quorum->view->image->next_offset >= first_good(quorum);
}

void quorum_scrub_settle(struct quorum *quorum)
{
    struct quorum_scrubber *scrubber = &quorum->scrubber;
    int64_t now = env_now(quorum->runtime->env);
    if (now >= scrubber->lookout_ms && !quorum->runtime->failed) {
        scrubber->lookout_ms = now + LOOKOUT_MS;
        look_out(quorum);
    }
    size_t left = quorum->log->rotten.count + scrubber->snapshot_rotten;
    if (!scrubber->damaged)
        return;
    if (left == 0) {
        quorum->replicas->rot_mended += scrubber->damaged;
        log_event(&quorum->runtime->logger, LOG_INFO, "raft", "repaired corrupt metadata",
                  "places=%zu snapshot=%lld", scrubber->damaged, (long long)quorum->snapshot.offset);
        scrubber->damaged = 0;
        scrubber->made_way = false;
        return;
    }
    if (quorum->log->rotten.count && !scrubber->made_way && quorum->raft.role == RAFT_LEADER &&
        raft_majority(&quorum->raft) > 1) {
        scrubber->made_way = true;
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "the local metadata log is corrupt; resigning as quorum leader so that another controller "
                  "takes over",
                  "%s", "");
        raft_resign(&quorum->raft, now);
        return;
    }
    if (first_good(quorum) == INT64_MAX && plog_roll(quorum->log))
        return; /* There is no room, or no descriptor: another turn may do it. */
}
