/* backup_restore.c - does what `cairn restore` does with the store, and checks V2, V9 and V10; see backup.h.
 */
#include "broker/metadata/cut_topics.h"
#include "storage/tier_batches.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/tier/store.h"

static void expect(const struct restoring *self, enum err err, const char *what, const struct buf *why)
{
    if (err)
        world_fail(self->world, "V1", "a restore cannot %s: %s: %.*s", what, err_text(err), WHY_ARG(*why));
}

/* ---- one partition's batches ---- */

static enum err put_batches(void *context, const struct buf *batches)
{
    buf_put(context, batches->data, batches->size);
    return OK;
}

/* Those of a tiered partition that stay in the store. */
static void read_kept(struct restored_log *log)
{
    struct restoring *self = log->restoring;
    struct tier_place place = cut_place(&self->cut, log->topic, log->place.index);
    struct tier_access access;
    if (log->known->is_backup || tier_segment_count(&log->known->segments.kept) == 0)
        return;

    tier_access_init(&access, store_direct(self->world), &place, &log->known->segments.kept);
    expect(self, tier_each_chunk(&access, put_batches, &log->batches), "read remote segments", &access.why);
    tier_access_free(&access);
}

/* As write_tail() in broker/cli/restore/restore_target.c. */
static void copy_runs(const struct restored_log *log, struct plog *local)
{
    struct restoring *self = log->restoring;
    const tier_runs *runs = &log->known->runs;
    struct tier_place place = cut_place(&self->cut, log->topic, log->place.index);
    struct tier_state first = runs->count ? runs->items[0] : (struct tier_state){.start = log->known->start};
    struct tier_tail tail = {.cut_ms = self->cut.cut_ms,
                             .leader_epoch = self->cut.leader_epoch,
                             .committing = self->cut.committing,
                             .is_backup = log->known->is_backup};
    struct tier_access access;
    if (!tail.is_backup)
        tail.kept = log->known->segments.kept;
    for (size_t i = 1; i < runs->count; i++)
        vec_push(&tail.later, runs->items[i]);

    tier_access_init(&access, store_direct(self->world), &place, &first);
    expect(self, tier_copy_tail(&access, &tail, local), "copy a partition", &access.why);
    tier_access_free(&access);
    vec_free(&tail.later);
}

/* Those that a restore copies into a local log, which is on a machine outside the cluster here. */
static void read_copied(struct restored_log *log)
{
    struct process process = {0};
    struct machine machine = {.world = log->restoring->world, .host = "restore", .process = &process};
    struct disk *disk = &machine.disk.disk;
    struct logger logger = {0};
    const struct plog_config config = {.segment_bytes = 1 << 30,
                                       .segment_ms = INT64_MAX,
                                       .segment_index_bytes = 1 << 20,
                                       .index_interval_bytes = 4096,
                                       .retention_ms = -1,
                                       .retention_bytes = -1};
    const struct plog_how how = {.disk = disk, .logger = &logger, .dir = "/restored-0", .config = &config};
    struct plog *local;
    struct log_walk walk;
    if (!log->known->is_backup && !log->known->runs.count)
        return;

    sim_disk_init(&machine.disk, &machine);
    expect(log->restoring, plog_open(&how, &local), "create a log", &(struct buf){0});
    copy_runs(log, local);

    if (log->known->is_backup)
        log->start = local->start_offset;
    for (log_walk_init(&walk, &machine, local, local->start_offset); log_walk_next(&walk);)
        buf_put(&log->batches, walk.batch.data, (size_t)walk.batch.size);

    plog_close(local);
    sim_disk_free(&machine.disk);
}

/* ---- what the cut promises ---- */

static bool is_covered(const struct cut_partition *known)
{
    return known->covered_ms && known->covered_ms >= known->untiered_ms;
}

static bool is_promised(const struct cut *cut, const struct topic *topic, const struct cut_partition *known)
{
    for (size_t i = 0; i < known->segments.losses.count; i++)
        if (known->segments.losses.items[i].kind != LOSS_OLDEST)
            return false;
    return (is_covered(known) || cut->is_shut_down) && !known->is_doubtful &&
           !cut_reason_to_pass_over(cut, topic);
}

static void restore_partition(struct restoring *self, const struct topic *topic, int32_t index)
{
    struct world *world = self->world;
    struct place place = {topic->id, index};
    const struct cut_partition *known = cut_partition_of(&self->cut, topic->id, index);
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    struct restored_log log = {.restoring = self,
                               .topic = topic,
                               .place = place,
                               .known = known,
                               .history = history && !history->mirrored ? history : NULL,
                               .noted = backup_log_of(world, place),
                               .is_promised = is_promised(&self->cut, topic, known),
                               .start = known->start};
    world_say(world, "    %s-%d from %lld to %lld, covered until %lld%s", topic->name, index,
              (long long)known->start, (long long)known->end, (long long)known->covered_ms,
              known->is_doubtful ? ", doubtful" : "");
    if (self->demand != RESTORE_ANY && !log.is_promised && !cut_reason_to_pass_over(&self->cut, topic))
        world_fail(world, "V9", "the backup has caught up, and %s-%d cannot be restored to the cut",
                   topic->name, index);

    read_kept(&log);
    read_copied(&log);
    backup_check_records(&log);
    if (log.history && log.is_promised && strcmp(topic->name, BACKUP_OFFSETS_TOPIC) == 0)
        backup_check_offsets(&log);
    buf_free(&log.batches);
    mem_free(log.outcomes);
}

static void check_topics(const struct restoring *self)
{
    const struct world *world = self->world;
    const struct history *history;
    if (self->cut.cut_ms <= world->truth->backup->switched_ms)
        return;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        const struct topic *topic = image_topic_by_id(brokers_image(world), history->place.topic_id);
        const struct noted_log *noted = backup_log_of(world, history->place);
        bool is_due = topic && image_is_uploaded(brokers_image(world), topic) && noted->batches.count &&
                      noted->batches.items[0].at_ms < self->due_ms;
        if (is_due && !cut_partition_of(&self->cut, topic->id, history->place.index))
            world_fail(world, "V2", "%s has records from before the cut, and is not restored", history->name);
    }
}

static bool was_empty_at(const struct world *world, struct place place, int64_t ms)
{
    const struct noted_log *noted = backup_log_of(world, place);
    if (unclean_is_at(world, place))
        return noted->first_record_ms == 0 || noted->first_record_ms > ms;
    return !noted->batches.count || noted->batches.items[0].at_ms > ms;
}

/* The point does not speak of topics that were switched or promoted since, or that had no records. */
static void check_point(const struct restoring *self)
{
    const struct world *world = self->world;
    const struct cut *cut = &self->cut;
    int64_t point_ms = image_restore_point(brokers_image(world)).cut_ms;
    const struct cut_partition *known;
    const struct topic *topic;
    if (point_ms <= world->truth->backup->switched_ms + world->plan.skew_ms)
        return;

    if (cut->cut_ms < point_ms)
        world_fail(world, "V9", "the restore point is %lld, and a restore cuts at %lld", (long long)point_ms,
                   (long long)cut->cut_ms);
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++) {
            bool is_new = was_empty_at(world, (struct place){topic->id, i}, point_ms);
            bool has_joined_since = image_joined_cut_ms(cut->settings.image, str_of(topic->name)) >= point_ms;
            if (known->is_doubtful && is_covered(known) && !is_new && !has_joined_since)
                world_fail(world, "V9",
                           "the restore point is %lld, and %s-%d has no backup that fits the cut",
                           (long long)point_ms, topic->name, i);
        }
}

/* ---- the whole ---- */

/* A single broker's cut has no margin, and is by its own clock. */
static int64_t cut_in_world_ms(const struct restoring *self)
{
    const struct cut *cut = &self->cut;
    int64_t ahead_ms = cut_margin(cut) ? 0 : self->world->machines[cut->set->writers.items[0]].skew_ms;
    return ahead_ms > 0 ? cut->cut_ms - ahead_ms : cut->cut_ms;
}

/* The cut after a shutdown is a little later than that, and the cluster may have started again by then. */
static void set_due_time(struct restoring *self)
{
    const struct cut *cut = &self->cut;
    self->due_ms = cut->is_shut_down ? cut->closed_ms - self->world->plan.skew_ms : cut_in_world_ms(self);
    if (self->demand != RESTORE_SHUT_DOWN)
        return;

    if (!cut->is_shut_down)
        world_fail(self->world, "V10", "all nodes were shut down, and a restore cuts before that: %s",
                   cut->notes.count ? cut->notes.items[0] : "it takes a broker to be running");
    self->due_ms = INT64_MAX;
}

static void restore_set(struct world *world, const struct checkpoint_set *set, enum restore_demand demand)
{
    struct restoring self = {.world = world,
                             .demand = demand,
                             .cut = {.set = set,
                                     .settings = {&world->truth->backup->config, set->metadata->image, -1},
                                     .stamp = set->metadata->stamp}};
    struct cut *cut = &self.cut;
    const struct topic *topic;
    struct buf why = {0};

    cut_choose_time(cut);
    int64_t chosen_ms = cut->cut_ms;
    expect(&self, cut_plan(cut, store_direct(world), &why), "plan its cut", &why);
    world_say(world, "a restore cuts at %lld, with all objects at %lld", (long long)cut->cut_ms,
              (long long)chosen_ms);
    world_note(world, (uint64_t)cut->cut_ms);
    set_due_time(&self);

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; cut_partition_of(cut, topic->id, i); i++)
            restore_partition(&self, topic, i);
    check_topics(&self);
    check_point(&self);

    buf_free(&why);
    map_free(&self.transactions);
    arena_free(&self.arena);
    cut_free(cut);
}

void backup_restore(struct world *world, enum restore_demand demand)
{
    const struct image *image = brokers_image(world);
    struct checkpoint_set set = {0};
    struct buf why = {0};
    char prefix[STORE_KEY_MAX];
    if (!image_tier_generations(image).count)
        return;

    checkpoint_prefix(image->cluster_id, image_tier_generations(image).ids[0], prefix);
    if (checkpoint_set_load(&set, store_direct(world), prefix, LOAD_ALL, &why) || set.damaged.count)
        world_fail(world, "V1", "a restore cannot read all checkpoints: %.*s", WHY_ARG(why));

    if (set.metadata)
        restore_set(world, &set, demand);
    else if (image_restore_point(image).cut_ms)
        world_fail(world, "V9", "there is a restore point, and no metadata checkpoint");

    checkpoint_set_free(&set);
    buf_free(&why);
}
