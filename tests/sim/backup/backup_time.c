/*
 * backup_time.c - V16: restores to a time within the window; see backup.h.
 *
 *   V16 a restore to a time equals what a read_committed consumer had seen then: it has every partition with
 *       earlier records, and no record that was written later. V1 to V6 and V12 to V14 hold with that time as
 *       the cut, so it lacks no earlier record, and has exactly the transactions that were committed by then
 *
 * These restores leave the world's random stream as it was, so a seed runs as it would without them.
 */
#include "broker/core/replica/cluster_time.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"

#include <stdio.h>

/* The config of the other restores has the default delay, which is far longer than the seed's. */
static void set_config(const struct world *world, struct config *config)
{
    char delay[NUMBER_TEXT];
    struct buf why = {0};
    snprintf(delay, sizeof delay, "%d", world->plan.backup.delete_delay_ms);

    verify(config_set(config, STR("remote.backup.delete.delay.ms"), str_of(delay), &why) == OK);
    if (plan_has(&world->plan, WITH_SCHEMAS))
        verify(config_set(config, STR("schema.registry.listeners"), STR("http://restore:8081"), &why) == OK);
}

void backup_restore_earlier(struct world *world, const struct restore *latest, const struct cut *cut)
{
    int64_t start_ms = cut->set->newest_ms - world->plan.backup.delete_delay_ms;
    int64_t end_ms = cut->is_shut_down ? cut->closed_ms - 1 : cut->cut_ms;

    /*
     * A restore to a time goes by timestamps where upload times do not decide. With a delay, producers set
     * theirs before or after the time of writing (share/waits.c), so the expected records are not known.
     */
    if (end_ms < start_ms ||
        excused(world->plan.waits.has_delay, "V16: timestamps are not the time of writing"))
        return;

    const struct prng saved = world->prng;
    struct prng own = {.state = world->plan.backup.seed ^ (uint64_t)world->now_us};
    struct restore_options options = latest->options;
    struct config config = {0};
    options.time = (struct restore_time){
        .is_set = true, .at_ms = start_ms + (int64_t)prng_below(&own, (uint64_t)(end_ms - start_ms) + 1)};

    set_config(world, &config);
    backup_run_restore(world, RESTORE_ANY, &config, options);
    config_free(&config);
    world->prng = saved;
}

void backup_check_earlier_topics(const struct restoring *self)
{
    const struct world *world = self->world;
    const struct image *image = self->cut->settings.image;
    const struct history *history;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        const struct topic *topic = image_topic_by_id(brokers_image(world), history->place.topic_id);
        const struct noted_log *noted = backup_log_of(world, history->place);
        bool is_due = topic && image_is_uploaded(brokers_image(world), topic) && noted->batches.count &&
                      noted->batches.items[0].at_ms < self->due_ms;

        if (is_due && !topic_partition(image_topic_by_id(image, topic->id), history->place.index) &&
            !excused(self->cut->stamp.confirmed_ms <= world->truth->backup->switched_ms + world->plan.skew_ms,
                     "V16: some uploads were switched since the metadata of the time"))
            world_fail(world, "V16", "%s has records from before %lld, and is not restored", history->name,
                       (long long)self->restore->plan.time.at_ms);
    }
}

/* A batch that was on its way at the time has an earlier timestamp, and may be restored or not. */
void backup_check_nothing_later(const struct restored_log *log)
{
    const struct world *world = log->restoring->world;
    int64_t at_ms = log->restoring->restore->plan.time.at_ms;
    int64_t latest_ms = backup_latest_time_of(world, at_ms) + world->plan.skew_ms;
    struct record_batch batch;

    /* Its records are replayed, and V5 checks the result. */
    if (!log->history || strcmp(log->topic->name, OFFSETS_TOPIC) == 0)
        return;

    for (size_t pos = 0; pos < log->batches.size; pos += (size_t)batch.size) {
        verify(batch_view(log->batches.data + pos, log->batches.size - pos, &batch) == OK);
        const struct committed *known = truth_batch(world, log->place, batch.base_offset);
        if (!known || (batch.attributes & BATCH_TRANSACTIONAL) || batch.max_timestamp <= at_ms)
            continue;

        int64_t committed_ms = log->noted->batches.items[known - log->history->batches.items].at_ms;

        /*
         * For seconds after a step of all clocks, a broker without a quorum dates its uploads before the
         * step. A timestamp from after the step is later than its upload, so it does not show when it was
         * written.
         */
        bool is_after_step =
            world->gap_ms && batch.max_timestamp > log->restoring->cut->cut_ms + CLOCK_TOLERANCE_MS;
        if (committed_ms > latest_ms &&
            !excused(is_after_step, "V16: an upload is dated before a step of all clocks"))
            world_fail(world, "V16", "%s: a restore to %lld has the batch at %lld, of the time %lld",
                       log->history->name, (long long)at_ms, (long long)batch.base_offset,
                       (long long)committed_ms);
    }
}
