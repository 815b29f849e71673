/*
 * backup_restore.c - runs the restore of broker/services/restore/, and checks V2, V9 and V10; see backup.h.
 *
 *   V1  a restore succeeds; each restored record is the committed one at its offset, and no aborted
 *       transaction is committed; u0 gets records of one history
 *   V2  every partition, batch and transaction that was committed before the cut is restored
 *   V9  a restore reaches the published restore point with no doubtful partition, unless a topic's backup or
 *       tiered storage was switched since; a partition may be doubtful if it has joined the cut or got its
 *       first record since; on a healed cluster every partition is covered
 *   V10 after a controlled shutdown of all nodes with a healthy store, also if a broker has missed the last
 *       claim, unless steady uploads of the smallest segments outlast its timeout, the cut is after it, so
 *       V2 to V5 cover all that is committed, and each transaction whose PrepareCommit record is
 */
#include "broker/base/metadata/cut_topics.h"
#include "storage/tier_batches.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/tier/store.h"

#include <stdio.h>
#include <stdlib.h>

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
    struct tier_place place = cut_place(self->cut, log->topic, log->place.index);
    struct tier_access access;
    if (log->known->is_backup || tier_segment_count(&log->known->segments.kept) == 0)
        return;

    tier_access_init(&access, store_direct(self->world), &place, &log->known->segments.kept);
    expect(self, tier_each_chunk(&access, put_batches, &log->batches), "read remote segments", &access.why);
    tier_access_free(&access);
}

/* ---- what the cut promises ---- */

static bool is_covered(const struct cut_partition *known)
{
    return known->covered_ms && known->covered_ms >= known->untiered_ms;
}

/* The oldest segments leave an intact store too, by retention. */
static bool reports_loss(const struct restoring *self, const struct cut_partition *known)
{
    if (self->demand == RESTORE_DAMAGED && plan_has(&self->world->plan, WITH_LOST_OBJECTS))
        return known->base.losses.count || known->segments.losses.count;

    for (size_t i = 0; i < known->segments.losses.count; i++)
        if (known->segments.losses.items[i].kind != LOSS_OLDEST)
            return true;
    return false;
}

/* V2 to V6 do not apply to a partition that the cut reports as doubtful, not covered, or left out. */
static bool is_promised(const struct restoring *self, const struct topic *topic,
                        const struct cut_partition *known)
{
    const struct cut *cut = self->cut;
    if (excused(reports_loss(self, known), "V2: the cut reports lost segments (also V3 to V6)"))
        return false;
    return !excused(!is_covered(known) && !cut->is_shut_down && !cut->is_past,
                    "V2: a partition is not covered (also V3 to V6)") &&
           !excused(known->is_doubtful, "V2: a partition is doubtful (also V3 to V6)") &&
           !excused(cut_reason_to_pass_over(cut, topic),
                    "V2: the cut leaves out a topic (also V3 to V6, V9)");
}

static void restore_partition(struct restoring *self, const struct topic *topic, int32_t index)
{
    struct world *world = self->world;
    struct place place = {topic->id, index};
    const struct cut_partition *known = cut_partition_of(self->cut, topic->id, index);
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    struct restored_log log = {.restoring = self,
                               .topic = topic,
                               .place = place,
                               .known = known,
                               .history = history && !history->mirrored ? history : NULL,
                               .noted = backup_log_of(world, place),
                               .is_promised = is_promised(self, topic, known),
                               .start = known->start};
    world_say(world, "    %s-%d from %lld to %lld, covered until %lld%s", topic->name, index,
              (long long)known->start, (long long)known->end, (long long)known->covered_ms,
              known->is_doubtful ? ", doubtful" : "");
    if (self->demand > RESTORE_DAMAGED && !log.is_promised && !cut_reason_to_pass_over(self->cut, topic))
        world_fail(world, "V9", "the backup has caught up, and %s-%d cannot be restored to the cut",
                   topic->name, index);

    read_kept(&log);
    backup_disk_read(&log);
    if (self->cut->is_past)
        backup_check_nothing_later(&log);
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
    if (excused(self->cut->cut_ms <= world->truth->backup->switched_ms,
                "V2: some uploads were switched since the cut"))
        return;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        const struct topic *topic = image_topic_by_id(brokers_image(world), history->place.topic_id);
        const struct noted_log *noted = backup_log_of(world, history->place);
        bool is_due = topic && image_is_uploaded(brokers_image(world), topic) && noted->batches.count &&
                      noted->batches.items[0].at_ms < self->due_ms;
        if (is_due && !cut_partition_of(self->cut, topic->id, history->place.index))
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
    const struct cut *cut = self->cut;
    int64_t point_ms = image_restore_point(brokers_image(world)).cut_ms;
    const struct cut_partition *known;
    const struct topic *topic;
    if (point_ms <= world->truth->backup->switched_ms + world->plan.skew_ms) {
        if (point_ms)
            excuses_note("V9: some uploads were switched since the restore point");
        return;
    }

    if (cut->cut_ms < point_ms)
        world_fail(world, "V9", "the restore point is %lld, and a restore cuts at %lld", (long long)point_ms,
                   (long long)cut->cut_ms);
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++) {
            bool is_new = was_empty_at(world, (struct place){topic->id, i}, point_ms);
            bool has_joined_since = image_joined_cut_ms(cut->settings.image, str_of(topic->name)) >= point_ms;
            /* A partition may be doubtful if it has joined the cut or got its first record since. */
            if (known->is_doubtful && is_covered(known) &&
                !excused(is_new, "V9: a doubtful partition was empty at the restore point") &&
                !excused(has_joined_since, "V9: a doubtful partition has joined the cut since"))
                world_fail(world, "V9",
                           "the restore point is %lld, and %s-%d has no backup that fits the cut",
                           (long long)point_ms, topic->name, i);
        }
}

/* ---- the whole ---- */

/* A single broker's cut has no margin, and is by its own clock. */
static int64_t cut_in_world_ms(const struct restoring *self)
{
    const struct cut *cut = self->cut;
    int64_t ahead_ms = cut_margin(cut) ? 0 : self->world->machines[cut->set->writers.items[0]].skew_ms;
    return ahead_ms > 0 ? cut->cut_ms - ahead_ms : cut->cut_ms;
}

/* The cut after a shutdown is a little later than that, and the cluster may have started again by then. */
static void set_due_time(struct restoring *self)
{
    const struct cut *cut = self->cut;
    self->due_ms = cut->is_shut_down ? cut->closed_ms - self->world->plan.skew_ms : cut_in_world_ms(self);
    if (self->demand != RESTORE_SHUT_DOWN)
        return;

    if (!cut->is_shut_down)
        world_fail(self->world, "V10", "all nodes were shut down, and a restore cuts before that: %s",
                   cut->notes.count ? cut->notes.items[0] : "it takes a broker to be running");
    self->due_ms = INT64_MAX;
}

static void check_restore(struct restoring *self, struct restore_draft *draft)
{
    const struct cut *cut = self->cut;
    const struct topic *topic;
    world_say(self->world, "a restore cuts at %lld", (long long)cut->cut_ms);
    world_note(self->world, (uint64_t)cut->cut_ms);
    if (cut->set->damaged.count)
        world_fail(self->world, "V1", "a restore cannot read the checkpoint %s", cut->set->damaged.items[0]);
    if (cut->slowest && cut->slowest->is_deleted)
        world_fail(self->world, "Z7", "the deleted topic %s holds the cut back", cut->slowest->name);

    set_due_time(self);
    self->disk = backup_disk_write(self);

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; cut_partition_of(cut, topic->id, i); i++)
            restore_partition(self, topic, i);
    check_topics(self);
    if (!excused(self->demand == RESTORE_DAMAGED, "V9: objects were taken from the store"))
        check_point(self);
    backup_check_cluster(self);
    backup_check_checkpointed(self, draft);

    backup_disk_free(self->disk);
    map_free(&self->transactions);
    arena_free(&self->arena);
}

/* The time is by no broker's clock, and a marker of a clock that is ahead ends a partition early. */
static void check_earlier_restore(struct restoring *self)
{
    const struct cut *cut = self->cut;
    const struct topic *topic;
    world_say(self->world, "a restore goes back to %lld", (long long)self->restore->plan.time.at_ms);

    self->due_ms = self->restore->plan.time.at_ms - self->world->plan.skew_ms;
    self->disk = backup_disk_write(self);
    backup_check_earlier_topics(self);
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; cut_partition_of(cut, topic->id, i); i++)
            restore_partition(self, topic, i);
    backup_check_cluster(self);

    backup_disk_free(self->disk);
    map_free(&self->transactions);
    arena_free(&self->arena);
}

static bool has_metadata(const struct world *world, uint64_t generation)
{
    struct checkpoint_set set = {0};
    struct buf why = {0};
    char prefix[STORE_KEY_MAX];

    checkpoint_prefix(brokers_image(world)->cluster_id, generation, prefix);
    if (checkpoint_set_load(&set, store_direct(world), prefix, LOAD_ALL, &why) || set.damaged.count)
        world_fail(world, "V1", "a restore cannot read all checkpoints: %.*s", WHY_ARG(why));
    bool has_one = set.metadata != NULL;

    checkpoint_set_free(&set);
    buf_free(&why);
    return has_one;
}

/* A restore may refuse only before the first metadata checkpoint. */
static void check_refusal(const struct world *world, uint64_t generation, const struct findings *findings)
{
    if (has_metadata(world, generation))
        world_fail(world, "V1", "a restore refuses: %s", findings->refusals.items[0]);
    if (image_restore_point(brokers_image(world)).cut_ms)
        world_fail(world, "V9", "there is a restore point, and no metadata checkpoint");
}

struct attempt {
    struct findings findings;
    struct voters_record_voter voter;
    struct voters_record voters;
    struct restore restore;
    struct restore_source source;
    struct restore_draft draft;
};

/* The new cluster has one node, which therefore gets every partition. false: the restore refuses. */
static bool attempt_plan(struct attempt *self, struct world *world, const struct restore *given)
{
    *self = (struct attempt){.voter = {.voter_id = given->node_id}};
    self->voters = (struct voters_record){.voters = {.items = &self->voter, .count = 1}};
    self->restore = (struct restore){.store = store_direct(world),
                                     .config = given->config,
                                     .file = "server.properties",
                                     .node_id = given->node_id,
                                     .roles = {.broker = true, .controller = true},
                                     .voters = &self->voters,
                                     .now_ms = world_wall_ms(world),
                                     .generation = world->plan.backup.seed,
                                     .options = given->options,
                                     .findings = &self->findings};
    vec_push(&self->restore.brokers, given->node_id);

    return restore_draft_make(&self->restore, &self->source, &self->draft) &&
           restore_plan_make(&self->restore, &self->draft);
}

static void attempt_free(struct attempt *self)
{
    restore_draft_free(&self->draft);
    restore_source_free(&self->source);
    restore_free(&self->restore);
    findings_free(&self->findings);
}

bool backup_plan_restore(struct world *world, const struct config *config, int32_t node_id, struct buf *why)
{
    struct attempt attempt;
    bool good = attempt_plan(&attempt, world, &(struct restore){.config = config, .node_id = node_id});
    if (!good)
        buf_printf(why, "%s", attempt.findings.refusals.items[0]);

    attempt_free(&attempt);
    return good;
}

void backup_run_restore(struct world *world, enum restore_demand demand, const struct config *config,
                        struct restore_options options)
{
    struct attempt attempt;
    bool good =
        attempt_plan(&attempt, world, &(struct restore){.config = config, .node_id = 1, .options = options});
    struct restoring restoring = {
        .world = world, .demand = demand, .restore = &attempt.restore, .cut = &attempt.draft.cut};

    if (good && options.time.is_set) {
        check_earlier_restore(&restoring);
    } else if (good) {
        check_restore(&restoring, &attempt.draft);
        backup_restore_earlier(world, &attempt.restore, &attempt.draft.cut);
        if (demand != RESTORE_DAMAGED)
            backup_reads_check(world, &attempt.restore, &attempt.source);
    } else if (options.time.is_set) {
        world_say(world, "a restore to %lld refuses: %s", (long long)options.time.at_ms,
                  attempt.findings.refusals.items[0]);
        excuses_note("V16: a restore refuses a time for which the store is not complete");
    } else {
        check_refusal(world, strtoull(options.from, NULL, 16), &attempt.findings);
    }

    attempt_free(&attempt);
}

void backup_restore_with(struct world *world, enum restore_demand demand, struct restore_options options)
{
    struct tier_generations generations = image_tier_generations(brokers_image(world));
    if (!generations.count)
        return;

    /* Until a new generation has a checkpoint, an operator finds only the one before it. */
    uint64_t generation = generations.ids[generations.count > 1 && !has_metadata(world, generations.ids[0])];
    char from[NUMBER_TEXT];
    snprintf(from, sizeof from, "%016llx", (unsigned long long)generation);

    options.from = from;
    options.allow_weaker_security = true;
    backup_run_restore(world, demand, &world->truth->backup->config, options);
}

void backup_restore(struct world *world, enum restore_demand demand)
{
    backup_restore_with(world, demand, (struct restore_options){0});
}
