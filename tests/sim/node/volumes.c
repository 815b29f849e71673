/*
 * volumes.c - volumes that are not what the broker had; see mistakes.h.
 *
 * Among the faults, one broker is struck while the others have all that it has, and gets its own volume back
 * at once or after its replicas were copied again. On the calm cluster the mistake may strike all brokers at
 * once. Then nothing but the return of the volumes brings the records back, and no operator helps.
 */
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/faults.h"
#include "tests/sim/node/mistakes.h"

#include <stdio.h>

enum { LOG_DIRS = 2, STEP_US = 200000, PAUSE_US = 8000000, WRITING_US = 1500000, STAMP_US = 40000000 };

enum kind { MISSING, ROLLED_BACK, REMOVED_PARTITION, SWAPPED, KINDS };

static const char *const kind_names[KINDS] = {"is missing", "is rolled back", "is removed", "is swapped"};
static const char *const paths[LOG_DIRS] = {"/data", "/more"};

struct snapshot {
    struct inode *copy; /* NULL: there is none. */
    struct inode *root; /* Of the disk that it belongs to. */
    struct uuid id;
    uint16_t number;
    int64_t stamp; /* Not below that of the copy. */
};

struct shelved { /* What belongs at a path. */
    char path[SEGMENT_PATH_MAX];
    struct inode *inode;
};

struct victim {
    struct snapshot snapshots[LOG_DIRS];
    struct shelved shelf[LOG_DIRS];
    int shelved_count;
    bool is_foreign;  /* It has another broker's volume. */
    bool is_harmless; /* Its own volumes get no records meanwhile, or all of them. */
};

struct volumes {
    struct world *world;
    struct timer timer;
    struct victim victims[MACHINES_MAX + 1];
    int struck; /* Brokers whose volumes are wrong. */
};

static struct victim *victim_of(const struct machine *machine)
{
    return &machine->world->truth->volumes->victims[machine->number];
}

bool volumes_are_wrong(const struct world *world)
{
    return world->truth->volumes && world->truth->volumes->struck > 0;
}

bool volumes_are_foreign(const struct machine *machine)
{
    return volumes_are_wrong(machine->world) && victim_of(machine)->is_foreign;
}

/* ---- snapshots ---- */

static void take_snapshots(struct machine *machine)
{
    const struct node *node = broker_node(machine);

    for (int i = 0; node && i < machine->world->plan.disks && i < LOG_DIRS; i++) {
        const struct log_dir *dir = node->log_dirs.dirs.items[i];
        const struct inode *volume = sim_disk_find(&machine->disk, paths[i]);
        if (!dir->failed && !dir->stamping && dir->is_stamped)
            victim_of(machine)->snapshots[i] =
                (struct snapshot){sim_disk_copy(&machine->disk, volume), machine->disk.root, dir->id,
                                  dir->stamp.number, dir->stamp.stamp};
    }
}

/* A newer one cannot be told from a power failure, which is a fault of its own. */
static bool is_outdated(const struct machine *machine, int index)
{
    const struct snapshot *snapshot = &victim_of(machine)->snapshots[index];
    struct known_directory known =
        image_directory(brokers_image(machine->world), machine->number, snapshot->number);
    return snapshot->copy && snapshot->root == machine->disk.root && uuid_eq(known.id, snapshot->id) &&
           known.stamp > snapshot->stamp;
}

/* ---- making a mistake, and undoing it ---- */

static void shelve(struct machine *machine, const char *path, struct inode *replacement, enum kind kind)
{
    struct victim *victim = victim_of(machine);
    struct shelved *shelved = &victim->shelf[victim->shelved_count];
    world_say(machine->world, "--- %s of %s %s", path, machine->host, kind_names[kind]);

    snprintf(shelved->path, sizeof shelved->path, "%s", path);
    shelved->inode = sim_disk_replace(&machine->disk, path, replacement);
    machine->world->truth->volumes->struck += victim->shelved_count++ == 0;
}

static void remove_partition(struct machine *machine, struct place place)
{
    const struct topic *topic = image_topic_by_id(brokers_image(machine->world), place.topic_id);
    const struct meta_partition *state = topic_partition(topic, place.index);
    if (!state || !directory_is_recorded(replica_directory_of(state, machine->number)))
        return;

    for (int i = 0; i < LOG_DIRS; i++) {
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%s/%s-%d", paths[i], topic->name, place.index);
        if (sim_disk_find(&machine->disk, path))
            shelve(machine, path, NULL, REMOVED_PARTITION);
    }
}

/* Two volumes of one broker change places, or it gets that of another one and has to refuse to start. */
static void swap(struct machine *machine)
{
    struct world *world = machine->world;
    struct victim *victim = victim_of(machine);
    const struct machine *other = mistakes_any_broker(world);

    /* The volume that another broker has by mistake may be a copy of this one's own. */
    if (other != machine && !victim_of(other)->is_foreign &&
        sim_disk_find(&other->disk, "/data/meta.properties")) {
        victim->is_foreign = victim->is_harmless = true;
        shelve(machine, paths[0], sim_disk_copy(&machine->disk, sim_disk_find(&other->disk, paths[0])),
               SWAPPED);
    } else if (world->plan.disks > 1) {
        struct inode *second = sim_disk_replace(&machine->disk, paths[1], NULL);
        sim_disk_replace(&machine->disk, paths[1], second);
        victim->is_harmless = true;
        shelve(machine, paths[0], second, SWAPPED);
        shelve(machine, paths[1], victim->shelf[0].inode, SWAPPED);
    }
}

struct mistake {
    enum kind kind;
    unsigned volumes; /* A bit for each of `paths`. */
    struct place place;
};

static struct mistake draw_mistake(struct world *world)
{
    struct mistake mistake = {.kind = (enum kind)world_draw(world, KINDS), .volumes = 1};
    const struct map *topics = &brokers_image(world)->topics;
    const struct topic *topic;
    uint64_t left = topics->count ? world_draw(world, topics->count) : 0;
    if (world->plan.disks > 1)
        mistake.volumes += (unsigned)world_draw(world, 3);

    for (size_t at = 0; map_next(topics, &at, &topic);)
        if (left-- == 0)
            mistake.place =
                (struct place){topic->id, (int32_t)world_draw(world, (uint64_t)topic->partition_count)};
    return mistake;
}

static void make(struct machine *machine, const struct mistake *mistake)
{
    struct victim *victim = victim_of(machine);
    verify(!machine->process && victim->shelved_count == 0);

    if (mistake->kind == REMOVED_PARTITION)
        remove_partition(machine, mistake->place);
    if (mistake->kind == SWAPPED)
        swap(machine);

    for (int i = 0; i < LOG_DIRS; i++) {
        if (!(mistake->volumes >> i & 1))
            continue;
        if (mistake->kind == MISSING)
            shelve(machine, paths[i], NULL, MISSING);
        if (mistake->kind == ROLLED_BACK && is_outdated(machine, i)) {
            shelve(machine, paths[i], victim->snapshots[i].copy, ROLLED_BACK);
            victim->snapshots[i].copy = NULL;
        }
    }
}

static void forget(struct machine *machine)
{
    struct victim *victim = victim_of(machine);
    machine->world->truth->volumes->struck -= victim->shelved_count > 0;
    victim->shelved_count = 0;
    victim->is_foreign = victim->is_harmless = false;
}

/* A partition's directory is put back only where the broker has made no new one. */
static void undo(struct machine *machine)
{
    struct victim *victim = victim_of(machine);
    verify(!machine->process);

    for (int i = 0; i < victim->shelved_count; i++) {
        const struct shelved *shelved = &victim->shelf[i];
        const char *name = strrchr(shelved->path, '/');
        char path[SEGMENT_PATH_MAX];
        bool is_taken = false;
        for (int dir = 0; name != shelved->path && dir < LOG_DIRS; dir++) {
            snprintf(path, sizeof path, "%s%s", paths[dir], name);
            is_taken |= sim_disk_find(&machine->disk, path) != NULL;
        }
        if (is_taken)
            continue;

        world_say(machine->world, "--- %s of %s is back", shelved->path, machine->host);
        sim_disk_replace(&machine->disk, shelved->path, shelved->inode);
    }
    forget(machine);
}

/* ---- among the faults ---- */

static struct machine *find_struck(struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (victim_of(&world->machines[i])->shelved_count > 0)
            return &world->machines[i];
    return NULL;
}

/* The volume that stood in for its own takes along what it has got. */
static bool may_undo(const struct machine *machine)
{
    return victim_of(machine)->is_harmless ? faults_may_kill(machine->world)
                                           : faults_may_lose_records(machine->world);
}

static void on_timer(struct timer *timer)
{
    struct world *world = container_of(timer, struct volumes, timer)->world;
    struct machine *machine = find_struck(world);
    timer_set(&world->events, timer,
              world->now_us + world_between(world, 1, world_draw(world, 2) ? PAUSE_US : STEP_US));

    if (machine && may_undo(machine)) {
        process_kill(machine);
        undo(machine);
    } else if (!machine && world_draw(world, 3) == 0) {
        take_snapshots(mistakes_any_broker(world));
    } else if (!machine && faults_may_lose_records(world)) {
        struct mistake mistake = draw_mistake(world);
        machine = mistakes_any_broker(world);
        process_kill(machine);
        make(machine, &mistake);
    }
}

void volumes_begin(struct world *world)
{
    struct volumes *volumes = world->truth->volumes = mem_zalloc(sizeof *volumes);
    volumes->world = world;
    volumes->timer.fire = on_timer;
    timer_set(&world->events, &volumes->timer, world_between(world, 1, PAUSE_US));
}

/* A volume that may have got records in the meantime stays. */
void volumes_end(struct world *world)
{
    struct machine *machine = find_struck(world);
    timer_cancel(&world->events, &world->truth->volumes->timer);

    if (machine && victim_of(machine)->is_foreign) {
        process_kill(machine);
        undo(machine);
    } else if (machine) {
        forget(machine);
    }
}

/* ---- on the calm cluster ---- */

static void run_until_redundant(struct world *world)
{
    for (int64_t until_us = world->now_us + PAUSE_US; world->now_us < until_us;) {
        world_run(world, world->now_us + STEP_US);
        if (truth_is_redundant(world))
            return;
    }
}

static void outdate_snapshots(struct world *world, int first, int last, get_well_function *get_well)
{
    for (int i = first; i <= last; i++)
        take_snapshots(&world->machines[i]);
    mistakes_write_for(world, WRITING_US);

    /* Without a restart, the controller records the stamps only now and then. */
    bool restarts = world_draw(world, 2);
    for (int i = first; restarts && i <= last; i++)
        process_kill(&world->machines[i]);
    int64_t until_us = world->now_us + STAMP_US;
    for (int i = first; i <= last; i++)
        while (victim_of(&world->machines[i])->snapshots[0].copy && !is_outdated(&world->machines[i], 0) &&
               world->now_us < until_us)
            world_run(world, world->now_us + STEP_US);
    get_well(world);
}

static void crash_some(struct world *world)
{
    for (uint64_t crashes = world_draw(world, 3); crashes > 0; crashes--) {
        world_run(world, world->now_us + world_between(world, 1, WRITING_US));
        process_kill(&world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)]);
    }
}

static bool has_all_topics(const struct world *world)
{
    for (int i = 0; i < world->plan.topics; i++) {
        char name[sizeof "t-2147483648"];
        snprintf(name, sizeof name, "t%d", i);
        if (!image_topic(brokers_image(world), str_of(name)))
            return false;
    }
    return true;
}

/* A topic that is created on the wrong volumes leaves with them, and rightly waits for the operator. */
static void await_topics(struct world *world, get_well_function *get_well)
{
    for (int64_t until_us = world->now_us + PAUSE_US; !has_all_topics(world) && world->now_us < until_us;) {
        excuses_note("P15: the last wrong volume waited until a deleted topic was created again");
        world_run(world, world->now_us + STEP_US);
        get_well(world);
    }
}

/* A volume returns after the tombstones that it has missed are gone from all other replicas. */
static void return_late(struct world *world, get_well_function *get_well)
{
    const struct plan *plan = &world->plan;
    struct machine *machine = mistakes_any_broker(world);
    mistakes_write_for(world, WRITING_US);
    if (!faults_may_lose_records(world))
        return;

    process_kill(machine);
    make(machine, &(struct mistake){.kind = MISSING, .volumes = 1});
    mistakes_write_for(world, PAUSE_US + 1000 * (int64_t)(plan->delete_retention_ms + plan->cleaner_ms));
    get_well(world);

    if (may_undo(machine)) {
        mark_reached("wrong-volumes,tombstones,aimed-faults", "a volume returns after delete.retention.ms");
        process_kill(machine);
        undo(machine);
    }
    forget(machine);
}

void volumes_ending(struct world *world, get_well_function *get_well)
{
    int first = world->plan.nodes - world->plan.brokers + 1, last = world->plan.nodes;
    get_well(world);
    if (plan_has(&world->plan, WITH_TOMBSTONES) && plan_has(&world->plan, WITH_AIMED_FAULTS)) {
        return_late(world, get_well);
        get_well(world);
    }

    await_topics(world, get_well);
    if (!rot_is_mended(world, true))
        return;

    struct mistake mistake = draw_mistake(world);
    if (world_draw(world, 3) == 0)
        first = last = mistakes_any_broker(world)->number;
    if (mistake.kind == ROLLED_BACK)
        outdate_snapshots(world, first, last, get_well);

    bool is_clean = world_draw(world, 2);
    for (int i = first; i <= last; i++)
        mistakes_take_down(&world->machines[i], is_clean);
    for (int i = first; i <= last; i++)
        make(&world->machines[i], &mistake);
    for (int i = first; i <= last; i++)
        mistakes_start(&world->machines[i]);
    if (volumes_are_wrong(world))
        world_exercise(world, WITH_WRONG_VOLUMES);

    crash_some(world);
    run_until_redundant(world);
    mistakes_check_offline(world);

    for (int i = first; i <= last; i++) {
        mistakes_take_down(&world->machines[i], world_draw(world, 2));
        undo(&world->machines[i]);
        mistakes_start(&world->machines[i]);
        run_until_redundant(world);
    }
    get_well(world);
}
