/* disk_calls.c - see disk_calls.h. */
#include "tests/sim/node/disk_calls.h"

#include "tests/sim/broker.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/excuses.h"

/* What a loop is in the middle of, where the names of the files do not tell. */
enum disk_activity {
    SERVING,
    IN_TASK,
    TRUNCATING,
    OPENING,
    SAVING,
    SYNCING,
    ROLLING,
    RESUMING,
    INSTALLING,
    PROMOTING
};

static enum disk_activity activity; /* NOLINT(cppcoreguidelines-avoid-non-const-global-variables) */

/* ---- E4 ---- */

static bool is_in_file(const char *path, const char *part)
{
    const char *name = strrchr(path, '/');
    return name && strstr(name, part);
}

/* It may not exist: a rename is also how a loop finds that out. */
static bool is_partition_dir(const struct machine *machine, const char *path)
{
    const struct inode *inode = sim_disk_find(&machine->disk, path);
    return strchr(path + 1, '/') == strrchr(path, '/') && (!inode || inode->is_dir);
}

static bool is_excused_activity(void)
{
    return excused(activity == TRUNCATING,
                   "E4: a log is truncated for a mirror, a move or a snapshot, or within a batch") ||
           excused(activity == OPENING, "E4: a log is opened for an internal topic, a repair or a move") ||
           excused(activity == SAVING, "E4: a move between log directories ends") ||
           excused(activity == SYNCING, "E4: an append rolls a segment before its truncation is flushed") ||
           excused(activity == ROLLING, "E4: an append rolls a segment before the next one is prepared") ||
           excused(activity == INSTALLING, "E4: a fetched metadata snapshot replaces the log") ||
           excused(activity == PROMOTING,
                   "E4: a promotion ends transactions whose records are all deleted") ||
           excused(activity == RESUMING, "E4: a tiered log takes its producers from the store");
}

static bool is_excused_file(const struct machine *machine, enum disk_call call, const char *path)
{
    const struct spot *rot = &machine->world->truth->rot;
    bool was_removed = rot->machine == machine->number && rot->intact;

    return excused(call == DISK_TRUNCATE && (machine->flaw.struck || was_removed),
                   "E4: a failed append is taken back, or a removed segment gets a placeholder") ||
           excused(call == DISK_CREATE && text_ends_with(path, ".log") &&
                       (machine->flaw.struck || (was_removed && strcmp(path, rot->path) == 0)),
                   "E4: a loop creates a segment after a failed call, or in place of a removed one") ||
           excused(is_in_file(path, ".checkpoint"), "E4: a fetched metadata snapshot is stored") ||
           excused(is_in_file(path, "-offset-checkpoint"),
                   "E4: a repair, a move or a mirror writes the checkpoints") ||
           excused(is_in_file(path, "meta.properties") || is_in_file(path, "committed-batch"),
                   "E4: a node records its identity") ||
           excused(is_in_file(path, "set-aside.properties"), "E4: records are set aside") ||
           excused(is_in_file(path, "partition.metadata") || call == DISK_MAKE_DIR ||
                       (call == DISK_RENAME && is_partition_dir(machine, path)),
                   "E4: a directory is created or renamed for an internal topic, a repair or a move");
}

static void check_call(struct machine *machine, enum disk_call call, const char *path)
{
    static const char *const verbs[] = {
        [DISK_LOOK] = "waits for",     [DISK_CREATE] = "creates",   [DISK_RENAME] = "renames",
        [DISK_REMOVE] = "removes",     [DISK_MAKE_DIR] = "creates", [DISK_SYNC] = "syncs",
        [DISK_TRUNCATE] = "truncates", [DISK_SYNC_DIR] = "syncs"};
    const struct process *process = machine->process;
    const struct node *node = broker_node(machine);
    if (activity == IN_TASK || process->dead || process->current_loop == ENV_NO_LOOP)
        return;
    if (!node || node->runtime.state != NODE_RUNNING)
        return;

    /* A directory is synced only after a change of one of its names, which has been judged. */
    if (call == DISK_SYNC_DIR || is_excused_activity() || is_excused_file(machine, call, path))
        return;
    if (!excused(call == DISK_LOOK, "E4: a loop opens a file while its directory has pending tasks"))
        world_fail(machine->world, "E4", "a loop of %s %s %s", machine->host, verbs[call], path);
}

/* ---- deferred tasks ---- */

struct pending {
    struct job job;
    struct machine *machine;
    char *dir;
    VEC(struct disk_task *) tasks;
    size_t next;
};

static bool has_tasks(const struct pending *pending)
{
    return pending && pending->next < pending->tasks.count;
}

static void run_task(struct disk_task *task)
{
    enum disk_activity before = activity;
    activity = IN_TASK;
    task->run(task);
    activity = before;
}

/* true: there were tasks. */
static bool run_tasks(struct pending *pending)
{
    bool had_tasks = has_tasks(pending);
    while (has_tasks(pending))
        run_task(pending->tasks.items[pending->next++]);
    return had_tasks;
}

static void run_some(struct job *job)
{
    struct pending *pending = container_of(job, struct pending, job);
    struct world *world = pending->machine->world;
    enum { STOP_PER_MILLE = 100 };

    for (bool goes_on = true; goes_on && has_tasks(pending);
         goes_on = pending->machine->process->dead || !world_chance(world, STOP_PER_MILLE))
        run_task(pending->tasks.items[pending->next++]);
}

static void on_some_run(struct job *job)
{
    struct pending *pending = container_of(job, struct pending, job);
    struct env *env = &pending->machine->process->env;
    if (has_tasks(pending)) {
        env->ops->submit(env, job);
        return;
    }

    map_remove_str(&pending->machine->disk.pending, str_of(pending->dir));
    vec_free(&pending->tasks);
    mem_free(pending->dir);
    mem_free(pending);
}

static void on_call(struct machine *machine, enum disk_call call, const char *path)
{
    const struct map *all = &machine->disk.pending;
    bool has_waited = false;
    durable_on_call(machine, call, path);
    if (all->count && activity != IN_TASK && call != DISK_SYNC && call != DISK_TRUNCATE) {
        const char *slash = strrchr(path, '/');
        has_waited |= slash && run_tasks(map_get(all, path, (size_t)(slash - path)));
        has_waited |= run_tasks(map_get_str(all, str_of(path)));
    }

    if (has_waited || call != DISK_LOOK)
        check_call(machine, call, path);
}

static void defer(struct machine *machine, const char *dir, struct disk_task *task)
{
    struct process *process = machine->process;
    struct pending *pending = map_get_str(&machine->disk.pending, str_of(dir));
    if (process->dead || process->current_loop == ENV_NO_LOOP) {
        run_tasks(pending);
        run_task(task);
        return;
    }

    if (!pending) {
        pending = mem_zalloc(sizeof *pending);
        pending->job = (struct job){.work = run_some, .done = on_some_run};
        pending->machine = machine;
        pending->dir = mem_copy_text(dir, strlen(dir));
        map_put_str(&machine->disk.pending, str_of(dir), pending);
        process->env.ops->submit(&process->env, &pending->job);
    }
    vec_push(&pending->tasks, task);
}

void disk_calls_attach(struct machine *machine)
{
    verify(machine->disk.pending.count == 0);
    machine->disk.on_call = on_call;
    machine->disk.defer = defer;
}

/* ---- the activities: the linker puts these functions in place of the product's ---- */

#define DURING(what, name, parameters, arguments)             \
    enum err real_##name parameters __asm__("__real_" #name); \
    enum err wrap_##name parameters __asm__("__wrap_" #name); \
    enum err wrap_##name parameters                           \
    {                                                         \
        enum disk_activity before = activity;                 \
        activity = before == SERVING ? (what) : before;       \
        enum err err = real_##name arguments;                 \
        activity = before;                                    \
        return err;                                           \
    }

/* clang-format off */
DURING(TRUNCATING, plog_cut_end, (struct plog *log, int64_t offset), (log, offset))
DURING(TRUNCATING, plog_restart, (struct plog *log, int64_t offset), (log, offset))
DURING(INSTALLING, state_writer_lower_now, (struct quorum *quorum, int64_t offset), (quorum, offset))
DURING(OPENING, plog_open, (const struct plog_how *how, struct plog **log), (how, log))
DURING(OPENING, aside_open_corrupt, (struct partition *partition, const char *name, char *path),
       (partition, name, path))
DURING(SAVING, plog_save, (struct plog *log), (log))
DURING(SYNCING, plog_flush_now, (struct plog *log, bool active), (log, active))
DURING(ROLLING, segment_begin, (struct segment *segment), (segment))
DURING(PROMOTING, plog_set_promotion, (struct plog *log, int32_t epoch), (log, epoch))
DURING(RESUMING, plog_resume, (struct plog *log, const struct epochs *epochs, const struct buf *snapshot),
       (log, epochs, snapshot))
DURING(RESUMING, plog_learn_producers, (struct plog *log, int64_t offset, const struct buf *snapshot),
       (log, offset, snapshot))
/* clang-format on */
