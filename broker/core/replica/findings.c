/*
 * findings.c - what lies in the data directories when a broker starts; see replicas.h.
 *
 * THREADS. Logs know nothing of each other, and after a crash the end of each has to be read. So they are
 * opened side by side, by num.recovery.threads.per.data.dir threads for each directory, while the node's own
 * stands still. It then takes them in the order of their names, whichever thread was quicker.
 */
#include "broker/core/replica/replicas.h"

#include "broker/base/metadata/backups.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/strays.h"
#include "common/minmax.h"
#include "storage/partition_metadata.h"
#include "storage/plog_holes.h"

#include <stdio.h>

enum { THREADS_MOST = 64 };

static const char metadata_topic[] = "__cluster_metadata-0";

struct finding {
    struct replicas *replicas;
    struct log_dir *dir;
    bool trusted;
    enum err err;                    /* Something could not be seen. The disk is not to blame... */
    const struct log_dir *unseen_in; /* ...of this one. */
};

struct found { /* What is called like the directory of a replica. */
    char *name;
    int32_t topic_size, index;
    struct uuid topic_id; /* Zero: it is none, or nobody has seen which. */
    enum err unseen;      /* Why not. */
    enum arrival arrival;
    bool has_foreign_offsets; /* It is not opened until the node's own thread has dropped them. */
    struct opened_log opened;
    bool done; /* Or no thread has come to it, or another one had the descriptors at that moment. */
};

struct shelf { /* Those of one data directory. */
    struct replicas *replicas;
    struct log_dir *dir;
    VEC(struct found) found;
    VEC(char *) futures; /* Names of its -future directories. */
    size_t next;         /* The first that no thread has taken yet. */
};

struct opener {
    struct job job;
    struct shelf *shelf;
    struct logger logger; /* The node's, but for this: */
    struct log_budget budget;
};

/* Which of two logs of one replica knows more? As in an election, the later epoch counts first. */
static bool knows_more(const struct plog *a, const struct plog *b)
{
    if (!a || !b)
        return a != NULL;
    int32_t epoch_a = epochs_last(&a->epochs), epoch_b = epochs_last(&b->epochs);

    /* A log whose records are all deleted may name no epoch, and must not go back to an earlier end. */
    if ((epoch_a < 0 || epoch_b < 0) && a->end_offset != b->end_offset)
        return a->end_offset > b->end_offset;
    if (epoch_a != epoch_b)
        return epoch_a > epoch_b;

    /* An interrupted `mv` leaves one copy without some of its files. */
    return a->end_offset != b->end_offset ? a->end_offset > b->end_offset : plog_size(a) > plog_size(b);
}

static bool is_part_of(const struct plog *part, const struct plog *whole)
{
    if (!part || !whole)
        return false;
    int64_t last = part->end_offset - 1;
    bool empty = part->start_offset == part->end_offset;
    return last < whole->start_offset ||
           (last < whole->end_offset &&
            (empty || epochs_at(&part->epochs, last) == epochs_at(&whole->epochs, last)));
}

static bool is_either_moved_by_hand(const struct partition *a, const struct partition *b)
{
    return a->assignment.arrival != ARRIVAL_NONE || b->assignment.arrival != ARRIVAL_NONE;
}

/* A directory that was missing at the last registration has only what the other copy has replaced. */
static bool is_current(const struct partition *a, const struct partition *b)
{
    int64_t epoch_a = a->dir->stamp.stamp >> STAMP_EPOCH_SHIFT,
            epoch_b = b->dir->stamp.stamp >> STAMP_EPOCH_SHIFT;
    return epoch_a != epoch_b && !is_either_moved_by_hand(a, b) ? epoch_a > epoch_b
                                                                : knows_more(a->log, b->log);
}

/* The records below it were deleted. That a copy lacks its first segments is no proof of that. */
static int64_t recorded_start(const struct partition *partition, const char *name)
{
    const struct plog *log = partition->log;
    int64_t start = max_of(log_dir_offset(partition->dir, CHECKPOINT_START, name, 0), log->marked_start);
    return min_of(start, log->start_offset);
}

/*
 * A crash at the end of a move left both (move.c), an operator has copied one, or one began anew while the
 * other's disk was not mounted.
 */
static void keep_one(struct replicas *replicas, struct partition *first, struct partition *second)
{
    char name[PARTITION_NAME];
    struct partition *kept = is_current(second, first) ? second : first;
    struct partition *other = kept == first ? second : first;
    struct log_dir *dir = other->dir;
    struct partition_key key = {kept->topic_id, kept->index};
    snprintf(name, sizeof name, "%s-%d", kept->home, kept->index);

    /* It may have the only copy of what the kept one lacks. Once it is closed, it is set aside as lost. */
    if (kept->log && kept->log->found_holes)
        partition_close_log(other);

    bool same = is_part_of(other->log, kept->log);
    int64_t start = same ? recorded_start(other, name) : 0;
    if (kept->log && start > kept->log->start_offset && start <= kept->log->end_offset)
        plog_cut_start(kept->log, start); /* What was deleted there does not come back. */
    log_event(replicas->logger, LOG_WARN, "replica",
              "found the same replica in two log directories; removing the duplicate",
              "replica=%s kept=%s removed=%s", name, kept->dir->path, dir->path);
    /* A log that ends before the other one's start may be of another history. */
    bool is_needless = same && (other->log->end_offset > kept->log->start_offset ||
                                other->log->start_offset == other->log->end_offset);
    /* Nothing has compared their bytes, and an operator may have made the copy because a disk is failing. */
    bool becomes_stray = is_either_moved_by_hand(first, second);
    if (!is_needless && !dir->failed)
        aside_replace_log(other, true);
    partition_close(other);
    map_put(&replicas->partitions, &key, sizeof key, kept);
    replicas_note_gone(replicas, name);
    if (is_needless && !dir->failed)
        replicas_set_aside(replicas, dir, name, becomes_stray);
}

/* An empty log would take the place of one that is passed over. */
static void note_unseen(struct finding *finding, enum err err)
{
    finding->trusted = false;
    if (!err_may_pass(err)) {
        replicas_dir_failed(finding->replicas, finding->dir, err);
        return;
    }
    finding->err = err;
    finding->unseen_in = finding->dir;
}

/* ---- the names in a directory ---- */

static void note_name(void *context, const char *name)
{
    struct shelf *shelf = context;
    struct replicas *replicas = shelf->replicas;
    char path[SEGMENT_PATH_MAX];
    const char *dash = strrchr(name, '-');
    snprintf(path, sizeof path, "%s/%s", shelf->dir->path, name);
    if (!dash || dash == name || strcmp(name, metadata_topic) == 0)
        return;
    if (strays_has_suffix(name, "-delete")) {
        replicas_remove_later(replicas, path, 0);
        return;
    }
    if (strays_has_suffix(name, "-stray")) {
        aside_found(replicas, shelf->dir, name);
        return;
    }
    if (strays_has_suffix(name, "-future")) { /* It begins anew once its log is known. */
        vec_push(&shelf->futures, mem_copy_text(name, strlen(name)));
        return;
    }
    int32_t index = strays_index_of(str_of(name));
    if (index >= 0)
        vec_push(&shelf->found, ((struct found){.name = mem_copy_text(name, strlen(name)),
                                                .topic_size = (int32_t)(dash - name),
                                                .index = index,
                                                .arrival = arrivals_examine(replicas, shelf->dir, name)}));
}

/* ---- on other threads ---- */

/* false: it is no use to go on in this directory. */
static bool open_found(const struct shelf *shelf, const struct logger *logger, struct found *found)
{
    const struct log_dir *dir = shelf->dir;
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", dir->path, found->name);
    enum err err = partition_metadata_read(dir->disk, path, logger, &found->topic_id);
    if (err)
        found->topic_id = UUID_ZERO;
    found->unseen = err == ERR_CORRUPT ? OK : err;
    found->done = !err_may_pass(err);
    if (uuid_is_zero(found->topic_id))
        return !found->unseen;

    found->has_foreign_offsets = arrivals_has_foreign_offsets(dir, found->name, found->topic_id);
    if (found->has_foreign_offsets)
        return true;

    bool is_clean = dir->clean && found->arrival == ARRIVAL_NONE;
    found->opened = replica_open_log(shelf->replicas, dir,
                                     &(struct log_to_open){.name = found->name,
                                                           .key = {found->topic_id, found->index},
                                                           .clean = is_clean,
                                                           .logger = logger});
    found->done = !err_may_pass(found->opened.err);
    /* There may be more logs than descriptors. One that needs no flush can do without until it is wanted. */
    if (found->opened.log && is_clean)
        plog_close_files(found->opened.log);
    return found->opened.err != ERR_IO;
}

static void open_work(struct job *job)
{
    struct opener *opener = container_of(job, struct opener, job);
    struct shelf *shelf = opener->shelf;
    for (size_t i; (i = __atomic_fetch_add(&shelf->next, 1, __ATOMIC_RELAXED)) < shelf->found.count;)
        if (!open_found(shelf, &opener->logger, &shelf->found.items[i]))
            __atomic_store_n(&shelf->next, shelf->found.count, __ATOMIC_RELAXED);
}

/* ---- what has come of it ---- */

static void open_done(struct job *job)
{
    struct opener *opener = container_of(job, struct opener, job);
    const struct logger *logger = opener->shelf->replicas->logger;
    if (logger->budget)
        logger->budget->left_out += opener->budget.left_out;
    mem_free(opener);
}

static void open_all(struct replicas *replicas, struct shelf *shelves)
{
    size_t threads = (size_t)config_int(replicas->settings->config, "num.recovery.threads.per.data.dir");
    VEC(struct job *) jobs = {0};
    for (struct shelf *shelf = shelves; shelf < shelves + replicas->dirs.count; shelf++)
        for (size_t i = 0; i < threads && i < THREADS_MOST && i < shelf->found.count; i++) {
            struct opener *opener = mem_alloc(sizeof *opener);
            *opener = (struct opener){
                .job = {.work = open_work, .done = open_done}, .shelf = shelf, .logger = *replicas->logger};
            opener->logger.budget = &opener->budget;
            vec_push(&jobs, &opener->job);
        }
    env_finish(replicas->env, jobs.items, jobs.count, -1);
    vec_free(&jobs);
}

static void take_found(struct finding *finding, const struct shelf *shelf, struct found *found)
{
    struct replicas *replicas = finding->replicas;
    if (!found->done)
        open_found(shelf, replicas->logger, found);
    if (found->has_foreign_offsets) {
        found->arrival = arrivals_drop_foreign_offsets(replicas, shelf->dir, found->name, found->topic_id);
        open_found(shelf, replicas->logger, found);
    }
    if (found->unseen)
        note_unseen(finding, found->unseen);
    struct str topic = {found->name, found->topic_size};
    struct partition *twin = replicas_find(replicas, found->topic_id, found->index);
    if (uuid_is_zero(found->topic_id) || (twin && !str_is(topic, twin->topic))) {
        if (found->opened.log)
            plog_close(found->opened.log);
        vec_push(&replicas->unclaimed, ((struct unclaimed){finding->dir, mem_copy_str(str_of(found->name)),
                                                           topic.size, found->index, found->topic_id}));
        return;
    }
    map_remove_str(&replicas->missing, str_of(found->name));
    struct partition *partition = partition_add(replicas, finding->dir, topic, found->topic_id, found->index);
    enum err err = partition_take_log(partition, found->opened);
    partition->assignment.is_durable = finding->dir->clean && found->arrival == ARRIVAL_NONE;
    partition->assignment.arrival = found->arrival;
    finding->trusted &= !err && found->arrival != ARRIVAL_UNKNOWN;
    if (err == ERR_IO)
        replicas_dir_failed(replicas, finding->dir, err);
    if (twin)
        keep_one(replicas, twin, partition);
}

static void take_shelf(struct finding *finding, struct shelf *shelf)
{
    finding->dir = shelf->dir;
    for (size_t i = 0; i < shelf->found.count; i++) {
        struct found *found = &shelf->found.items[i];
        if (!finding->err && !shelf->dir->failed)
            take_found(finding, shelf, found);
        else if (found->opened.log)
            plog_close(found->opened.log);
        mem_free(found->name);
    }
    vec_free(&shelf->found);
}

/* Once all replicas are known. */
static void take_futures(const struct finding *finding, struct shelf *shelf)
{
    for (size_t i = 0; i < shelf->futures.count; i++) {
        char *name = shelf->futures.items[i];
        if (!finding->err && !shelf->dir->failed)
            replicas_found_future(shelf->replicas, shelf->dir, name);
        mem_free(name);
    }
    vec_free(&shelf->futures);
}

/* After an orderly end the checkpoint names just those that were here. */
static void expect_logs(struct replicas *replicas, struct log_dir *dir)
{
    struct str name;
    void *offset_plus_one;
    for (size_t at = 0; map_next_key(&dir->offsets[CHECKPOINT_RECOVERY], &at, &name, &offset_plus_one);)
        if (dir->clean && !dir->failed && (intptr_t)offset_plus_one > 1)
            map_put_str(&replicas->missing, name, dir);
}

static void tell_missing(struct finding *finding)
{
    struct str name;
    const struct log_dir *dir;
    for (size_t at = 0; !finding->err && map_next_key(&finding->replicas->missing, &at, &name, &dir);) {
        finding->trusted = false;
        if (!dir->failed)
            log_event(finding->replicas->logger, LOG_ERROR, "replica",
                      "a replica that had records at the last shutdown is missing from its log directory",
                      "dir=%s replica=%.*s", dir->path, STR_ARG(name));
    }
}

static void find_all(struct finding *finding)
{
    struct replicas *replicas = finding->replicas;
    struct shelf *shelves = mem_zalloc(replicas->dirs.count * sizeof *shelves);
    for (size_t i = 0; i < replicas->dirs.count && !finding->err; i++) {
        struct log_dir *dir = finding->dir = replicas->dirs.items[i];
        shelves[i] = (struct shelf){.replicas = replicas, .dir = dir};
        finding->trusted &= dir->clean;
        expect_logs(replicas, dir);
        enum err err = dir->failed ? OK : journals_open(replicas, dir);
        if (!err && !dir->failed)
            err = dir->disk->ops->list(dir->disk, dir->path, note_name, &shelves[i]);
        if (err)
            note_unseen(finding, err);
    }
    if (!finding->err)
        open_all(replicas, shelves);
    for (size_t i = 0; i < replicas->dirs.count; i++)
        take_shelf(finding, &shelves[i]);
    for (size_t i = 0; i < replicas->dirs.count; i++)
        take_futures(finding, &shelves[i]);
    mem_free(shelves);
    tell_missing(finding);
}

enum err replicas_init(struct replicas *replicas, bool *trusted, struct buf *why)
{
    struct finding finding = {.replicas = replicas, .trusted = true};
    list_init(&replicas->touched);
    list_init(&replicas->isr_queue);
    backlog_init(replicas);
    renames_init(replicas);
    checkpoint_waits_init(replicas);
    assignments_init(replicas);
    scrubbing_init(replicas);
    replicas->lag_ms = span_of(config_int(replicas->settings->config, "replica.lag.time.max.ms"));
    lookout_dirs(replicas);
    find_all(&finding);
    if (finding.err)
        buf_printf(why,
                   "%s: cannot list the replicas in this log directory: %s. Raise the open file limit "
                   "(ulimit -n, or LimitNOFILE= in the systemd unit)",
                   finding.unseen_in->path, err_text(finding.err));
    replicas_start_jobs(replicas);
    *trusted = finding.trusted;
    return finding.err;
}

/* A backup would delete its copy too, and a mirror would pass for complete. */
static void give_up_missing_start(struct partition *partition)
{
    bool has_other_copy = partition->mirror.phase != PHASE_LOCAL ||
                          image_is_backed_up(partition->replicas->settings->image, str_of(partition->topic));
    if (has_other_copy || !plog_give_up_missing_start(partition->log))
        return;

    partition_touch(partition);
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "the first segments of a partition's only replica were removed; its log begins after them",
              "topic=%s partition=%d start=%lld", partition->topic, partition->index,
              (long long)partition->log->start_offset);
}

void replicas_drop_strays(struct replicas *replicas)
{
    struct partition *partition;
    strays_rename_unclaimed(replicas);
    replicas->settled = true;
    map_free(&replicas->missing);
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        if (partition->damaged && partition->state.replicas.count == 1)
            log_event(replicas->logger, LOG_ERROR, "replica",
                      "the only replica of a partition is corrupt and stays offline. To continue with the "
                      "records before the corruption, elect it uncleanly",
                      "topic=%s partition=%d fix=\"cairn topic elect-leaders --unclean --partition %d %s\"",
                      partition->topic, partition->index, partition->index, partition->topic);
        if (partition->log && partition->state.replicas.count == 1)
            give_up_missing_start(partition);
        struct log_dir *dir = replicas_wanted_dir(replicas, partition->topic, partition->index);
        if (dir && partition->log)
            partition_start_move(partition, dir);
    }
    replicas_drop_futures(replicas);
    journals_review(replicas);
}
