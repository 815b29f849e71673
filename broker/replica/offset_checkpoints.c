/* offset_checkpoints.c - see offset_checkpoints.h. */
#include "broker/replica/offset_checkpoints.h"

struct checkpoint_round {
    struct job job;
    struct replicas *replicas;
    struct log_dir *dir;
    struct arena names; /* The entries' topics, which may be deleted during the round. */
    VEC(struct checkpoint_entry) entries[CHECKPOINT_COUNT];
    unsigned prepared; /* A bit for each file that has a durable NAME.next. */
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

static void end_round(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
    verify(round->dir->preparing);
    round->dir->preparing = false;
    round->dir->adopting = 0;

    round->replicas->checkpoint_due |= round->err && round->err != ERR_IO;
    replicas_note_failure(round->replicas, round->dir, round->err);

    for (int which = 0; which < CHECKPOINT_COUNT; which++)
        vec_free(&round->entries[which]);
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
        end_round(job);
        return;
    }

    round->prepared &= ~dir->superseded;
    dir->adopting = round->prepared;
    submit(round, adopt, end_round);
}

static void prepare(struct job *job)
{
    struct checkpoint_round *round = round_of(job);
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

static void add_partition(struct checkpoint_round *round, struct partition *partition)
{
    const char *topic = arena_str(&round->names, str_of(partition->topic)).data;
    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT; which++) {
        int64_t value = partition_checkpoint_value(partition, which);
        if (value >= 0)
            vec_push(&round->entries[which], ((struct checkpoint_entry){topic, partition->index, value}));
    }
}

static void begin_round(struct replicas *replicas, struct log_dir *dir)
{
    struct checkpoint_round *round = mem_zalloc(sizeof *round);
    round->replicas = replicas;
    round->dir = dir;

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
            begin_round(replicas, dir);
    }
}
