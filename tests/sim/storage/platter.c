/* platter.c - see platter.h. */
#include "tests/sim/storage/platter.h"

#include "broker/core/replica/journals.h"
#include "broker/core/replica/strays.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/excuses.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/undelete.h"

#include <stdio.h>

struct watched { /* A log, as of the last turn. */
    uint64_t number;
    const struct plog *log; /* NULL: it was not open. */
    struct place place;
    const struct inode *dir;
    const struct log_dir *log_dir;
    bool gaps;       /* It is compacted. */
    int64_t flushed; /* Up to here it was found on the platter... */
    int64_t kept;    /* ...and up to here that was committed, too. */
    int64_t watermark;
    int64_t journaled; /* Up to here it was found there or in the journal, which then had this tail. */
    int64_t journal_tail;
    int64_t end_max;  /* No replay may make it longer. */
    uint32_t changes; /* Cuts and swaps. */
    bool leads;
};
typedef VEC(struct watched) watched_list;

struct platter { /* Of one machine. */
    struct watched metadata;
    watched_list logs;   /* In the order of the node's partitions. */
    watched_list former; /* What the last process has left, until the next one is seen. */
    struct map owners;   /* Directory -> id of its topic. */
};

void platter_init(struct world *world)
{
    world->truth->platters = mem_zalloc((MACHINES_MAX + 1) * sizeof(struct platter));
}

void platter_free(struct world *world)
{
    for (int i = 0; i <= MACHINES_MAX; i++) {
        struct platter *platter = &world->truth->platters[i];
        struct uuid *owner;
        for (size_t at = 0; map_next(&platter->owners, &at, &owner);)
            mem_free(owner);
        map_free(&platter->owners);
        vec_free(&platter->logs);
        vec_free(&platter->former);
    }
    mem_free(world->truth->platters);
}

/* ---- what is flushed ---- */

/* What the path would lead to if the power failed now and nothing more got through. */
static const struct inode *find_path_on_platter(const struct sim_disk *disk, const char *path)
{
    const struct inode *inode = disk->root;
    while (inode && *path) {
        path += strspn(path, "/");
        struct str name = {path, (int32_t)strcspn(path, "/")};
        path += name.size;
        inode = map_get_str(&inode->platter_names, name);
    }
    return inode;
}

/* A start finds a replica by its topic's id, so its directory may have any replica's name on the platter. */
static const struct inode *find_on_platter(const struct sim_disk *disk, const char *path)
{
    const struct inode *found = find_path_on_platter(disk, path);
    if (found || !plan_has(&disk->machine->world->plan, WITH_UNDELETE))
        return found;

    char dir_path[SEGMENT_PATH_MAX + 8];
    const char *file = strrchr(path, '/');
    text_join(dir_path, sizeof dir_path, (struct str){path, (int32_t)(file - path)}, "");
    const struct inode *dir = undelete_find_file(disk, dir_path);
    *strrchr(dir_path, '/') = 0;

    const struct inode *parent = find_path_on_platter(disk, dir_path), *child;
    struct str name;
    for (size_t at = 0; parent && map_next_key(&parent->platter_names, &at, &name, &child);)
        if (child == dir && strays_index_of(name) >= 0)
            return map_get_str(&dir->platter_names, str_of(file + 1));
    return NULL;
}

/* The next start gives such a one its name. */
static bool is_swapped_in(const struct sim_disk *disk, const char *path)
{
    char swap[SEGMENT_PATH_MAX + 8];
    snprintf(swap, sizeof swap, "%s.swap", path);
    return find_on_platter(disk, swap) != NULL;
}

struct claim { /* Records in [from, to) are safe. */
    int64_t from, to;
    bool gaps; /* A compacted segment need not have its name yet, while those that it replaces have theirs. */
    const char *as;
    const struct place *place; /* Its records may be in the journal; NULL: they may not. */
};

/* A replay needs the topic id, and cannot repeat a truncation. */
static bool is_journaled(const struct machine *machine, const struct log_walk *walk,
                         const struct place *place)
{
    char path[SEGMENT_PATH_MAX + 32];
    const struct inode *file = container_of(walk->bytes, struct inode, cache);
    if (!place || !journal_has_batch(machine, walk->log, *place, &walk->batch))
        return false;

    for (size_t i = 0; i < file->changes.count; i++)
        if (file->changes.items[i].truncate && (int64_t)file->platter.size > file->changes.items[i].pos)
            return false;

    snprintf(path, sizeof path, "%s/partition.metadata", walk->log->dir);
    const struct inode *metadata = find_on_platter(&machine->disk, path);
    return metadata && metadata->platter.size > 0;
}

/* The next start gives such a file its name: see plog_recover_prepared(). NULL: it has no prepared name. */
static const struct inode *find_prepared(const struct machine *machine, const struct log_walk *walk)
{
    const struct inode *dir = find_path_on_platter(&machine->disk, walk->log->dir), *file;
    struct str name;

    for (size_t at = 0; dir && map_next_key(&dir->platter_names, &at, &name, &file);) {
        char text[SEGMENT_PATH_MAX];
        text_join(text, sizeof text, name, "");
        if (&file->cache == walk->bytes && plog_is_prepared_name(text))
            return file;
    }
    return NULL;
}

static void check_claim(const struct world *world, const struct machine *machine, const struct plog *log,
                        struct claim claim)
{
    const struct inode *file = NULL;
    struct log_walk walk;
    claim.from = claim.from > log->start_offset ? claim.from : log->start_offset;
    if (claim.from >= claim.to)
        return;
    log_walk_init(&walk, machine, log, claim.from);
    while (log_walk_next(&walk) && batch_next_offset(&walk.batch) <= claim.to) {
        if (walk.is_stand_in) /* The simulator has taken these records from the platter. */
            continue;

        const char *path = log->segments.items[walk.segment]->path;
        if (!file || &file->cache != walk.bytes) {
            file = find_on_platter(&machine->disk, path);
            if (claim.gaps && (file || is_swapped_in(&machine->disk, path))) {
                if (!file || &file->cache != walk.bytes)
                    excuses_note("S1: the name of a compacted segment is not durable yet");
                file = log_segment_inode(&machine->disk, log->segments.items[walk.segment]);
            }
        }
        if (!file && claim.place &&
            excused(plog_changes_are_broken(log), "S1: a new segment could not be renamed"))
            file = find_prepared(machine, &walk);

        bool has_name = file && &file->cache == walk.bytes;
        bool has_batch = has_name && (int64_t)file->platter.size >= walk.pos &&
                         !memcmp(file->platter.data + walk.pos - walk.batch.size, walk.batch.data,
                                 (size_t)walk.batch.size);
        if (!has_batch && !is_journaled(machine, &walk, claim.place))
            world_fail(world, "S1", "%s: %lld of %s counts as %s, and %s not on the platter", machine->host,
                       (long long)walk.batch.base_offset, path, claim.as, has_name ? "is" : "that name is");
    }
}

static void note_flushed(const struct world *world, const struct machine *machine, struct watched *watched,
                         int64_t flushed)
{
    if (flushed > watched->flushed)
        check_claim(world, machine, watched->log,
                    (struct claim){watched->flushed, flushed, watched->gaps, "flushed", NULL});
    watched->flushed = flushed;
}

static int64_t durable_end(const struct partition *partition)
{
    const struct plog *log = partition->log;
    bool counts = partition->durable && partition->journal_run.cuts == log->cuts;
    return counts && partition->flushed_end > log->recovery_point ? partition->flushed_end
                                                                  : log->recovery_point;
}

/* When the journal drops rounds, their records have to be in the segments. */
static void note_journaled(const struct world *world, const struct machine *machine, struct watched *watched,
                           const struct partition *partition)
{
    const struct dir_journal *journal = partition->dir->journal;
    int64_t end = durable_end(partition), tail = journal ? journal->journal.tail : 0;
    int64_t from = watched->flushed;
    if (tail == watched->journal_tail && watched->journaled > from)
        from = watched->journaled;

    check_claim(world, machine, watched->log,
                (struct claim){from, end, watched->gaps, "journaled", &watched->place});
    watched->journaled = end;
    watched->journal_tail = tail;
    watched->end_max = journal_has_latest_run(partition) ? watched->log->end_offset : INT64_MAX;
}

/* Without write caching. What a replica takes for durable was looked at in its own turn. */
static void check_committed(const struct world *world, const struct partition *leader, bool gaps)
{
    const struct image *image = brokers_image(world);
    const struct meta_partition *state =
        topic_partition(image_topic_by_id(image, leader->topic_id), leader->index);
    for (int32_t i = 0; state && state->leader_epoch == leader->state.leader_epoch && i < state->isr.count;
         i++) {
        const struct machine *machine = &world->machines[state->isr.ids[i]];
        const struct node *node = broker_node(machine);
        if (!node || machine->process->dead ||
            node->replicas.broker_epoch != image_broker(image, node->runtime.id)->epoch)
            continue; /* Another process, which the controller has not heard of. */
        if (excused(!ids_has(&leader->state.isr, node->runtime.id), "S1: the leader knows another ISR"))
            continue; /* It has just come, or it has gone by a decision that was not seen yet. */
        const struct partition *own = replicas_find(&node->replicas, leader->topic_id, leader->index);
        if (own && own->log)
            check_claim(world, machine, own->log,
                        (struct claim){durable_end(own), leader->isr.high_watermark, gaps, "committed",
                                       &(struct place){own->topic_id, own->index}});
    }
}

/* ---- what is opened ---- */

static void check_batches(const struct world *world, const struct machine *machine,
                          const struct watched *watched)
{
    const struct plog *log = watched->log;
    bool rotted = machine->had_rot && rot_was_in(world, watched->place);
    int64_t next = log->start_offset;
    struct log_walk walk;
    log_walk_init(&walk, machine, log, next);
    for (bool first = true; log_walk_next(&walk); first = false) {
        const struct record_batch *batch = &walk.batch;
        if (batch->base_offset > next ? !excused(watched->gaps, "S2: a gap in a log that may be compacted")
                                      : batch->base_offset < next && !first)
            world_fail(world, "S2", "%s has opened %s, where %lld follows on %lld", machine->host, log->dir,
                       (long long)batch->base_offset, (long long)next - 1);
        if (!batch_crc_ok(batch) && !excused(rotted, "S2: the replica has had bit rot"))
            world_fail(world, "S2", "%s has opened %s with a damaged batch at %lld", machine->host, log->dir,
                       (long long)batch->base_offset);
        next = batch_next_offset(batch);
        if (!walk.is_stand_in && epochs_at(&log->epochs, next - 1) != batch->leader_epoch)
            world_fail(world, "S3", "%s has opened %s, and takes the epoch %d at %lld for %d", machine->host,
                       log->dir, batch->leader_epoch, (long long)next - 1, epochs_at(&log->epochs, next - 1));
    }
    const struct buf *last = log_segment_bytes(&machine->disk, vec_last(&log->segments));
    if (next != log->end_offset || (last ? (int64_t)last->size : 0) != vec_last(&log->segments)->size)
        world_fail(world, "S2", "%s has opened %s up to %lld; its batches end at %lld, or its file does not",
                   machine->host, log->dir, (long long)log->end_offset, (long long)next);
}

static void check_owner(const struct world *world, const struct machine *machine,
                        const struct watched *watched)
{
    struct map *owners = &world->truth->platters[machine->number].owners;
    const struct uuid *id = &watched->place.topic_id;
    const struct uuid *owner = map_get_int(owners, (intptr_t)watched->dir);
    if (!owner)
        map_put_int(owners, (intptr_t)watched->dir, mem_copy(id, sizeof *id));
    else if (!uuid_eq(*owner, *id))
        world_fail(world, "M5", "%s has opened %s for a new topic, with %lld records of an earlier one",
                   machine->host, watched->log->dir,
                   (long long)(watched->log->end_offset - watched->log->start_offset));
}

/* The first that is seen of a replica in this process, and the last in the one before. */
static void check_kept(const struct world *world, const struct machine *machine, const struct watched *former)
{
    const struct partition *partition =
        replicas_find(&broker_node(machine)->replicas, former->place.topic_id, former->place.index);
    char path[SEGMENT_PATH_MAX];
    bool rotted = machine->had_rot && rot_was_in(world, former->place);
    if (!partition || !former->log)
        return;
    snprintf(path, sizeof path, "%s/%s-%d", partition->dir->path, partition->home, partition->index);
    if (sim_disk_find(&machine->disk, path) != former->dir)
        return; /* Another disk, or it had moved or begun anew. */
    if (partition->damaged && !excused(rotted, "S4: a log is damaged, and the replica has had bit rot"))
        world_fail(world, "S4", "%s takes %s for damaged, and nothing that was flushed is", machine->host,
                   path);
    /* Such rot may be where no checkpoint says yet that it was flushed: then it looks like a torn end. */
    if (partition->log && partition->log->end_offset < former->kept &&
        !excused(rotted && world->plan.faults[FAULT_ROT],
                 "S4: a log is shorter, and the replica has had bit rot"))
        world_fail(world, "S4", "%s has cut %s at %lld, and %lld were flushed and committed", machine->host,
                   path, (long long)partition->log->end_offset, (long long)former->kept);
    if (partition->log && partition->log->end_offset > former->end_max)
        world_fail(world, "S9", "%s has opened %s up to %lld, and it ended at %lld after its truncation",
                   machine->host, path, (long long)partition->log->end_offset, (long long)former->end_max);
}

static void note_opened(const struct world *world, const struct machine *machine, struct watched *watched)
{
    watched->dir = undelete_find_file(&machine->disk, watched->log->dir);
    /* What was mended may not be flushed again yet. */
    watched->flushed =
        excused(machine->had_rot && rot_was_in(world, watched->place), "S1: the replica has had bit rot")
            ? watched->log->recovery_point
            : 0;
    check_owner(world, machine, watched);
    check_batches(world, machine, watched);
}

static bool lacks_records(const struct machine *machine, const struct plog *log)
{
    int64_t next = log->start_offset;
    struct log_walk walk;

    for (log_walk_init(&walk, machine, log, next); log_walk_next(&walk);
         next = batch_next_offset(&walk.batch))
        if (walk.batch.base_offset > next || walk.batch.count != walk.batch.last_offset_delta + 1)
            return true;
    return next < log->end_offset;
}

static bool has_placeholder(const struct machine *machine, const struct plog *log)
{
    for (size_t i = 0; i < log->segments.count; i++)
        if (log->segments.items[i]->size <= 1 && rot_stand_in(&machine->disk, log->segments.items[i]))
            return true;
    return false;
}

static void check_replay(const struct world *world, const struct machine *machine,
                         const struct watched *watched, int64_t watermark)
{
    int64_t committed = truth_end(world, watched->place);
    const struct topic *topic = image_topic_by_id(brokers_image(world), watched->place.topic_id);
    int32_t own_epoch = topic ? mirror_own_epoch(world, topic->name) : 0;
    /*
     * A log forgets the source's producers once its node has the promotion in its metadata. The source may
     * delete the beginning of a transaction.
     */
    if (excused(own_epoch != INT32_MAX && own_epoch != watched->log->config.promoted_epoch,
                "I2: a log has not learned of its promotion (also I5)"))
        return;

    /* No snapshot need have the producers of a removed segment. Such a log is fetched again as a whole. */
    if (has_placeholder(machine, watched->log)) {
        excuses_note("I2: a log lacks a removed segment");
        return;
    }

    bool has_gaps = watched->gaps && lacks_records(machine, watched->log);
    replay_check(world, machine, watched->log, has_gaps || (own_epoch && watched->log->start_offset > 0));
    /* A replay needs every batch and marker, which compaction or corruption may have taken. */
    if (world->plan.copiers &&
        !excused(has_gaps && world->plan.compact, "I5: compaction has removed records of the log") &&
        !excused(machine->had_rot && rot_was_in(world, watched->place), "I5: the replica has had bit rot"))
        replay_check_txns(machine, watched->log, committed > watermark ? committed : watermark);
}

/* ---- watching the nodes ---- */

static void watch_partition(const struct world *world, const struct machine *machine,
                            const struct partition *partition, struct watched *watched)
{
    const struct plog *log = partition->log;
    bool opened = watched->log != log, leads = partition->role == PARTITION_LEADER;
    int64_t watermark = partition->isr.high_watermark;
    watched->log = log;
    if (!log)
        return;
    if (opened) {
        watched->place = (struct place){partition->topic_id, partition->index};
        watched->gaps = world->plan.compact || plan_brokers_own(partition->topic);
        if (mirror_own_epoch(world, partition->topic))
            watched->gaps = source_has_gaps(world, partition->topic);
        watched->journaled = 0;
        note_opened(world, machine, watched);
    }
    if (opened || watched->changes != log->cuts + log->swaps || (leads && !watched->leads))
        check_replay(world, machine, watched, watermark);
    note_flushed(world, machine, watched, log->recovery_point);
    note_journaled(world, machine, watched, partition);
    /* A mirror that skips to its source's start offset commits no record by that. */
    bool skips = watermark == log->start_offset &&
                 mirror_copies_in(world, partition->topic, partition->state.leader_epoch);
    if (world->plan.flush && leads && watermark > watched->watermark &&
        !excused(skips, "S1: a mirror skipped to its source's start"))
        check_committed(world, partition, watched->gaps);
    watched->changes = log->cuts + log->swaps;
    watched->leads = leads;
    watched->watermark = watermark;
    watched->kept = watermark < watched->journaled ? watermark : watched->journaled;
}

/* Brings what is known of this partition to `index`, where it mostly is. */
static struct watched *find_watched(watched_list *logs, size_t index, uint64_t number)
{
    size_t at = index;
    while (at < logs->count && logs->items[at].number != number)
        at++;
    if (at == logs->count)
        vec_push(logs, ((struct watched){.number = number}));
    if (at != index) {
        struct watched other = logs->items[index];
        logs->items[index] = logs->items[at];
        logs->items[at] = other;
    }
    return &logs->items[index];
}

void platter_watch(struct world *world, const struct machine *machine)
{
    struct platter *platter = &world->truth->platters[machine->number];
    const struct node *node = broker_node(machine);
    const struct partition *partition;
    size_t count = 0;
    if (platter->metadata.log != node->quorum.log) {
        platter->metadata = (struct watched){.log = node->quorum.log, .place = {METADATA_TOPIC_ID, 0}};
        note_opened(world, machine, &platter->metadata);
        journal_check_opened(machine);
    }
    note_flushed(world, machine, &platter->metadata, node->quorum.raft.flushed_offset);
    for (size_t i = 0; i < platter->former.count; i++)
        check_kept(world, machine, &platter->former.items[i]);
    platter->former.count = 0;
    for (size_t at = 0; map_next(&node->replicas.partitions, &at, &partition); count++) {
        struct watched *watched = find_watched(&platter->logs, count, partition->number);
        if (watched->log && watched->log_dir != partition->dir)
            watched->log = NULL; /* It has moved, and the new log may have the old one's address. */
        watched->log_dir = partition->dir;
        watch_partition(world, machine, partition, watched);
        if (watched->watermark > 0 && partition->dir != node->log_dirs.dirs.items[0])
            world_exercise(world, WITH_DISKS);
    }
    platter->logs.count = count;
}

void platter_forget(struct world *world, const struct machine *machine)
{
    struct platter *platter = &world->truth->platters[machine->number];
    for (size_t i = 0; i < platter->former.count; i++) {
        struct watched *former = &platter->former.items[i];
        former->kept = former->kept < former->flushed ? former->kept : former->flushed;
        former->end_max = INT64_MAX;
    }
}

void platter_restart(struct world *world, const struct machine *machine)
{
    struct platter *platter = &world->truth->platters[machine->number];
    for (size_t i = 0; i < platter->logs.count; i++)
        vec_push(&platter->former, platter->logs.items[i]);
    for (size_t i = 0; i < platter->former.count; i++)
        if (machine->blown) /* It may have appended in that turn. */
            platter->former.items[i].end_max = INT64_MAX;
    /* In a turn that nobody saw it may have dropped all its records, as the leader's begin behind them. */
    for (size_t i = 0; machine->blown && i < platter->former.count; i++) {
        const char *topic = truth_topic(world, platter->former.items[i].place);
        if (world->plan.trim || (world->plan.tier.is_tiered && topic && plan_has_topic(topic)) ||
            (topic && (strcmp(topic, "__share_group_state") == 0 || mirror_own_epoch(world, topic))))
            platter->former.items[i].log = NULL;
        if (unclean_is_at(world, platter->former.items[i].place)) /* It may have truncated committed ones. */
            platter->former.items[i].kept = 0;
    }
    platter->logs.count = 0;
    platter->metadata.log = NULL;
}
