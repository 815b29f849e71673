/*
 * move.c - moving a replica to another data directory of its broker (KIP-113).
 *
 * A second log, NAME-N.RANDOM-future, is filled there from the first one, which goes on being used. Once it
 * has everything and all of it is on the platter, it takes the first one's place between two turns. After a
 * crash the move begins anew; if that left two whole logs, the start keeps the one that knows more.
 *
 * It ends only once the metadata allows the replica in both directories: see assignment.h.
 *
 * Pieces are read and synced on helper threads. When the first log is cut, the second one starts over.
 *
 * Where there is no room the move is given up. To wait for some would keep that disk full with half a copy,
 * and the first log from being compacted.
 */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

enum { PIECE_BYTES = 1024 * 1024, AGAIN_MS = 1000, CONTROLLER_WAIT_MS = 50 };
enum { DIRTY_MOST = 16 }; /* Files: each holds a descriptor until it is flushed. */

struct move {
    struct job job;              /* First. */
    struct partition *partition; /* NULL: it was stopped while the job was under way. */
    struct log_dir *dir;
    char *path;
    struct plog *log;
    struct timer timer;
    bool working, begun;
    bool level;    /* The flush under way began when it had all records. */
    bool flushed;  /* All but the last few records are on the platter. */
    uint32_t cuts; /* Of the first log, when this one began. */
    struct plog_slice slice;
    struct buf piece;
    struct plog_flush flush;
    enum err err;
};

/* ---- pieces, on a helper thread ---- */

static void work(struct job *job)
{
    struct move *move = (struct move *)(void *)job;
    struct file *file = move->slice.file;
    size_t size = (size_t)move->slice.size;
    if (!file) {
        plog_flush_work(&move->flush);
        return;
    }
    move->piece.size = 0;
    buf_reserve(&move->piece, size);
    move->err = file->ops->read(file, move->slice.pos, move->piece.data, size, &move->piece.size);
}

static void go_on(struct move *move);

static void free_move(struct move *move)
{
    buf_free(&move->piece);
    mem_free(move);
}

void partition_stop_move(struct partition *partition)
{
    struct move *move = partition->move;
    if (!move)
        return;
    partition->move = NULL;
    move->partition = NULL;
    timer_cancel(partition->replicas->timers, &move->timer);
    if (move->log)
        plog_close(move->log);
    if (move->path && !move->dir->failed)
        replicas_remove_later(partition->replicas, move->path, 0);
    mem_free(move->path);
    if (!move->working)
        free_move(move);
    assignment_review(partition);
}

static void come_again(struct move *move)
{
    struct replicas *replicas = move->partition->replicas;
    timer_set(replicas->timers, &move->timer, env_now(replicas->env) + AGAIN_MS);
}

static void give_up(struct move *move, struct log_dir *dir, enum err err)
{
    struct partition *partition = move->partition;
    struct replicas *replicas = partition->replicas;
    log_event(replicas->logger, LOG_ERROR, "replica",
              "cannot move a replica to another log directory; it stays in the current one",
              "topic=%s partition=%d to=%s error=\"%s\"", partition->topic, partition->index, move->dir->path,
              err_text(err));
    partition_stop_move(partition);
    if (err == ERR_IO)
        replicas_dir_failed(replicas, dir, err);
}

static void fail(struct move *move, struct log_dir *dir, enum err err)
{
    bool no_room = err == ERR_FULL && dir == move->dir;
    if (err_may_pass(err) && !no_room)
        come_again(move);
    else
        give_up(move, dir, err);
}

static enum err take_piece(struct move *move)
{
    size_t whole;
    struct record_batch first;
    enum err err = batches_whole(move->piece.data, move->piece.size, &whole);
    if (!err && !whole)
        err = ERR_CORRUPT;
    if (!err)
        err = batch_view(move->piece.data, whole, &first);
    if (!err) /* A refusal would make the disk full for all, and this move is about to give its room back. */
        err = (int64_t)whole > __atomic_load_n(&move->dir->room, __ATOMIC_RELAXED)
                  ? ERR_FULL
                  : log_dir_take_room(move->dir, whole);
    if (!err && first.base_offset < move->log->end_offset) /* Only part of the first one still counts. */
        err = plog_restart(move->log, first.base_offset);
    return err ? err
               : plog_append(move->log, move->piece.data, whole, env_now(move->partition->replicas->env));
}

static void done(struct job *job)
{
    struct move *move = (struct move *)(void *)job;
    struct file *file = move->slice.file;
    if (partition_defer_job(move->partition, job))
        return;
    bool stopped = !move->partition, still_good = !stopped && move->cuts == move->partition->log->cuts;
    move->working = false;
    move->slice.file = NULL;
    if (!file)
        plog_flush_end(stopped ? NULL : move->log, &move->flush);
    file_unref(file);
    if (stopped) {
        free_move(move);
        return;
    }
    if (file && move->err) {
        fail(move, move->partition->dir, move->err);
        return;
    }
    enum err err = !file ? move->flush.err : still_good ? take_piece(move) : OK;
    move->flushed |= !file && !err && move->level;
    if (!file && !err)
        plog_close_files(move->log);
    if (err)
        fail(move, move->dir, err);
    else
        go_on(move);
}

/* ---- step by step ---- */

/* Both logs hold the same, so what is known of producers and epochs goes over as it is. */
static enum err finish_log(struct move *move)
{
    struct plog *from = move->partition->log, *to = move->log;
    struct producers producers = to->producers;
    struct epochs epochs = to->epochs;
    plog_cut_start(to, from->start_offset);
    to->producers = from->producers;
    to->epochs = from->epochs;
    enum err err = plog_save(to);
    to->producers = producers;
    to->epochs = epochs;
    return err ? err : plog_flush_now(to, true); /* It is little. */
}

static void finish(struct move *move)
{
    struct partition *partition = move->partition;
    struct log_dir *from = partition->dir;
    enum err err = finish_log(move);
    if (err) {
        fail(move, move->dir, err);
        return;
    }
    plog_close(move->log);
    move->log = NULL;
    err = partition_change_dir(partition, move->dir, move->path);
    if (err) { /* With its log closed there is no second try. */
        give_up(move, move->dir, err);
        return;
    }
    mem_free(move->path); /* It has another name now. */
    move->path = NULL;
    log_event(partition->replicas->logger, LOG_INFO, "replica", "moved a replica to another log directory",
              "topic=%s partition=%d from=%s to=%s", partition->topic, partition->index, from->path,
              move->dir->path);
    partition_stop_move(partition);
}

static void submit(struct move *move)
{
    struct env *env = move->partition->replicas->env;
    move->working = true;
    env->ops->submit(env, &move->job);
}

/* The next piece, unless this broker copies faster than it may. */
static enum err read_piece(struct move *move)
{
    struct partition *partition = move->partition;
    struct replicas *replicas = partition->replicas;
    struct plog *from = partition->log;
    int64_t wait_ms = partition_copy_wait_ms(partition, COPY_ASIDE, replicas->node_id);
    if (wait_ms <= 0)
        wait_ms = partition_cold_wait_ms(partition, move->log->end_offset, 0);
    if (wait_ms > 0) { /* The rate may change meanwhile. */
        timer_set(replicas->timers, &move->timer,
                  env_now(replicas->env) + (wait_ms < AGAIN_MS ? wait_ms : AGAIN_MS));
        return OK;
    }
    int64_t most = from->config.segment_bytes < PIECE_BYTES ? from->config.segment_bytes : PIECE_BYTES;
    struct plog_want want = {move->log->end_offset, INT64_MAX, (int32_t)most, true, .careful = true};
    enum err err = plog_read(from, &want, &move->slice);
    if (err || !move->slice.size)
        return err ? err : ERR_CORRUPT;
    partition_copied(partition, COPY_ASIDE, move->slice.size);
    submit(move);
    return OK;
}

static void go_on(struct move *move)
{
    struct plog *from = move->partition->log, *to = move->log;
    enum err err = OK;
    if (partition_defer_timer(move->partition, &move->timer))
        return;
    if (move->dir->failed) {
        fail(move, move->dir, ERR_IO);
        return;
    }
    if (!move->begun && move->partition->compaction) { /* None begins while this is under way. */
        come_again(move);
        return;
    }
    if (!move->begun || move->cuts != from->cuts || to->end_offset < from->start_offset) {
        move->begun = true;
        move->flushed = false;
        move->cuts = from->cuts;
        err = plog_restart(to, from->start_offset);
    }
    move->level = to->end_offset >= from->end_offset;
    if (err) {
        fail(move, move->dir, err);
    } else if (!move->level && to->dirty.count <= DIRTY_MOST) {
        err = read_piece(move);
        if (err)
            fail(move, move->partition->dir, err);
    } else if (!move->level || !move->flushed) {
        plog_flush_begin(to, &move->flush, move->level);
        submit(move);
    } else if (!assignment_allows_move(move->partition, move->dir)) {
        struct replicas *replicas = move->partition->replicas;
        timer_set(replicas->timers, &move->timer, env_now(replicas->env) + CONTROLLER_WAIT_MS);
    } else if (!loops_defer_timer(move->partition->replicas->loops, ALL_LOOPS, &move->timer)) {
        finish(move);
    }
}

static void on_timer(struct timer *timer)
{
    go_on(container_of(timer, struct move, timer));
}

const struct log_dir *partition_move_target(const struct partition *partition)
{
    return partition->move ? partition->move->dir : NULL;
}

const struct plog *partition_moving_to(const struct partition *partition, const struct log_dir *dir)
{
    return partition->move && partition->move->dir == dir ? partition->move->log : NULL;
}

/* ---- beginning, and calling off ---- */

/* Its room is wanted at once. An empty directory keeps its name, should this start not get far. */
void replicas_found_future(struct replicas *replicas, struct log_dir *dir, const char *name)
{
    char replica[PARTITION_NAME], path[SEGMENT_PATH_MAX], aside[SEGMENT_PATH_MAX];
    snprintf(replica, sizeof replica, "%.*s", (int)(strrchr(name, '.') - name), name);
    snprintf(path, sizeof path, "%s/%s", dir->path, name);
    replicas_want_dir(replicas, replica, dir);
    bool keep = strays_future_is_orphan(replicas, dir, name);
    enum err err = keep ? replicas_set_aside(replicas, dir, name, true)
                        : replicas_rename_aside(replicas, dir, name, "delete", aside);
    if (!keep)
        replicas_remove_later(replicas, err ? path : aside, 0);
    if (!err && !dir->disk->ops->make_dir(dir->disk, path))
        map_put_str(&replicas->futures, str_of(path), dir);
}

void replicas_drop_futures(struct replicas *replicas)
{
    struct str key;
    struct log_dir *dir;
    for (size_t at = 0; map_next_key(&replicas->futures, &at, &key, &dir);) {
        char path[SEGMENT_PATH_MAX];
        text_join(path, sizeof path, key, "");
        if (!dir->failed && dir->disk->ops->remove(dir->disk, path))
            replicas_remove_later(replicas, path, 0);
    }
    map_free(&replicas->futures);
}

/*
 * A start takes up what is named -future, and the removal may come too late for that. It is the removal that
 * syncs the new name, on a helper thread: a disk that hangs is a good reason to call a move off.
 */
static enum err call_off(struct move *move)
{
    char to[SEGMENT_PATH_MAX];
    struct log_dir *dir = move->dir;
    struct str stem = {move->path, (int32_t)(strrchr(move->path, '-') - move->path)};
    size_t size = text_join(to, sizeof to, stem, "-delete");
    enum err err = dir->failed ? ERR_IO : dir->disk->ops->rename(dir->disk, move->path, to);
    if (err) {
        give_up(move, dir, err);
        return err;
    }
    mem_free(move->path);
    move->path = mem_copy_text(to, size);
    partition_stop_move(move->partition);
    return OK;
}

enum err partition_start_move(struct partition *partition, struct log_dir *dir)
{
    struct replicas *replicas = partition->replicas;
    if (partition_moving_to(partition, dir))
        return OK;
    enum err err = partition->move ? call_off(partition->move) : OK; /* It was bound for somewhere else. */
    if (err || partition->dir == dir)
        return err;
    char path[SEGMENT_PATH_MAX];
    uint64_t random;
    replicas->env->ops->random(replicas->env, &random, sizeof random);
    int size = snprintf(path, sizeof path, "%s/%.220s-%d.%016llx-future", dir->path, partition->topic,
                        partition->index, (unsigned long long)random);
    struct move *move = mem_zalloc(sizeof *move);
    move->job = (struct job){.work = work, .done = done};
    move->timer.fire = on_timer;
    move->partition = partition;
    move->dir = dir;
    move->path = mem_copy_text(path, (size_t)size);
    partition->move = move;
    assignment_review(partition);
    struct plog_how how = {
        .disk = dir->disk, .logger = replicas->logger, .dir = path, .config = &partition->log->config};
    err = plog_open(&how, &move->log);
    if (!err)
        err = partition_metadata_write(dir->disk, path, partition->topic_id);
    if (err)
        give_up(move, dir, err);
    else
        go_on(move);
    return err;
}
