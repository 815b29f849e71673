/* offset_checkpoints.c - see offset_checkpoints.h. */
#include "broker/core/replica/offset_checkpoints.h"

struct checkpoint_round {
    struct job job;
    struct replicas *replicas;
    struct log_dir *dir;
    uint64_t number;
    struct arena names; /* The entries' topics, which may be deleted during the round. */
    checkpoint_entries entries[CHECKPOINT_COUNT];
    VEC(const char *) changing; /* The directories of logs whose pending changes it waits for. */
    unsigned prepared;          /* A bit for each file that has a durable NAME.next. */
    bool is_adopted;
    enum err err;
};

static struct checkpoint_round *round_of(struct job *job)
{
    return container_of(job, struct checkpoint_round, job);
}

/* The lane is not the directory's own, in which thousands of flushes may be waiting. */
static void submit(struct checkpoint_round *round, void (*work)(struct job *), void (*done)(struct job *))
{
    round->job = (struct job){.work = work, .done = done, .lane = &round->dir->preparing};
    round->replicas->env->ops->submit(round->replicas->env, &round->job);
}

/* 0: it has ended well, but a later copy has replaced one of its files, and may have failed. */
static uint64_t decided_round(const struct checkpoint_round *round)
{
    return round->err || (round->is_adopted && !round->dir->superseded) ? round->number : 0;
}

static void end_round(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
    struct replicas *replicas = round->replicas;
    struct log_dir *dir = round->dir;
    uint64_t decided = decided_round(round);
    bool needs_pause = dir->points_unsaved || checkpoint_waits_are_due(replicas, dir, decided);
    if (needs_pause && loops_defer_job(replicas->loops, ALL_LOOPS, job))
        return;

    verify(dir->preparing);
    dir->preparing = false;
    dir->adopting = 0;
    if (decided && !round->err) {
        dir->saved_round = decided;
        if (dir->points_unsaved)
            dir->points_unsaved = false;
        replicas_forget_saved_names(replicas);
    }

    replicas->checkpoint_due |= round->err && round->err != ERR_IO;
    replicas_note_failure(replicas, dir, round->err);
    checkpoint_waits_end(replicas, dir, decided, round->err);

    for (int which = 0; which < CHECKPOINT_COUNT; which++)
        vec_free(&round->entries[which]);
    vec_free(&round->changing);
    arena_free(&round->names);
    mem_free(round);
}

static void adopt(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
    round->err = err_worse(round->err, log_dir_adopt_checkpoints(round->dir, round->prepared));
}

static void on_prepared(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
    struct log_dir *dir = round->dir;
    verify(dir->preparing);
    verify(dir->adopting == 0);
    if (round->err == ERR_IO || dir->failed || dir->is_final) {
        job->done = end_round;
        end_round(job);
        return;
    }

    round->prepared &= ~dir->superseded;
    round->is_adopted = true;
    dir->adopting = round->prepared;
    submit(round, adopt, end_round);
}

/* A partition's own directory has to show its log start offset, since it may be moved after a crash. */
static enum err sync_changed_logs(const struct checkpoint_round *round)
{
    struct disk *disk = round->dir->disk;
    for (size_t i = 0; i < round->changing.count; i++)
        disk_finish(disk, round->changing.items[i]);

    for (size_t i = 0; i < round->changing.count; i++)
        if (disk->ops->sync_dir(disk, round->changing.items[i]) == ERR_IO)
            return ERR_IO;
    return OK;
}

static void prepare(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
    round->err = sync_changed_logs(round);

    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT && round->err != ERR_IO; which++) {
        struct buf text = {0};
        bool is_prepared;
        checkpoint_text_put(round->entries[which].items, round->entries[which].count, &text);
        round->err =
            err_worse(round->err, log_dir_prepare_checkpoint(round->dir, which, &text, &is_prepared));
        round->prepared |= (unsigned)is_prepared << which;
        buf_free(&text);
    }
}

void partition_add_checkpoint_entries(struct partition *partition, enum checkpoint which, const char *home,
                                      const char *other_home, checkpoint_entries *entries)
{
    struct checkpoint_entry entry = {.topic = home,
                                     .partition = partition->index,
                                     .offset = partition_checkpoint_value(partition, which),
                                     .topic_id = which == CHECKPOINT_START ? partition->topic_id : UUID_ZERO};
    if (entry.offset < 0)
        return;

    vec_push(entries, entry);
    entry.topic = other_home;
    if (other_home)
        vec_push(entries, entry);
}

static void add_partition(struct checkpoint_round *round, struct partition *partition)
{
    const char *topic = arena_str(&round->names, str_of(partition->home)).data;
    const char *other = partition_other_home(partition);
    if (other)
        other = arena_str(&round->names, str_of(other)).data;

    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT; which++)
        partition_add_checkpoint_entries(partition, which, topic, other, &round->entries[which]);

    if (!partition->checkpoint.has_new_start)
        return;

    partition->checkpoint.has_new_start = false;
    if (partition->log)
        vec_push(&round->changing, arena_str(&round->names, str_of(partition->log->dir)).data);
}

void offset_checkpoints_begin_in(struct replicas *replicas, struct log_dir *dir)
{
    verify(!dir->preparing);
    struct checkpoint_round *round = mem_zalloc(sizeof *round);
    round->replicas = replicas;
    round->dir = dir;
    round->number = ++replicas->checkpoint_waits.rounds;

    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->dir == dir)
            add_partition(round, partition);

    dir->preparing = true;
    dir->superseded = 0;
    submit(round, prepare, on_prepared);
}

void offset_checkpoints_begin(struct replicas *replicas)
{
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];

        /* gcc would read the flags as one word, together with one that data loops write. */
        if (__atomic_load_n(&dir->failed, __ATOMIC_RELAXED) || dir->is_final)
            continue;

        if (dir->preparing)
            replicas->checkpoint_due = true;
        else
            offset_checkpoints_begin_in(replicas, dir);
    }
}
