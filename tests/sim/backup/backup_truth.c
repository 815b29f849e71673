/*
 * backup_truth.c - when things were committed, V7 and V11; see backup.h.
 *
 *   V11 a new base has every batch of the compacted part of its leader's log
 */
#include "broker/base/metadata/cut_topics.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/backup/backup_work.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/txn/markers.h"

#include <stdlib.h>

enum { RESTORE_US = 2000000, HEALED_RESTORE_US = 8000000, PURGE_WAIT_US = 4990000 };

static void on_restore(struct timer *timer)
{
    struct backup_truth *self = container_of(timer, struct backup_truth, restore);
    struct world *world = self->world;
    uint64_t most_us = world->quiet ? HEALED_RESTORE_US : RESTORE_US;

    backup_restore(world, RESTORE_ANY);
    lost_objects_restore(world);
    timer_set(&world->events, timer, world->now_us + 1 + (int64_t)prng_below(&self->prng, most_us));
}

void backup_truth_begin(struct world *world)
{
    if (!world->plan.backup.seed)
        return;

    struct backup_truth *self = world->truth->backup = mem_zalloc(sizeof *self);
    self->world = world;
    self->prng.state = world->plan.backup.seed;
    if (plan_has(&world->plan, WITH_SCHEMAS))
        verify(config_set(&self->config, STR("schema.registry.listeners"), STR("http://restore:8081"),
                          &(struct buf){0}) == OK);

    self->restore.fire = on_restore;
    timer_set(&world->events, &self->restore, RESTORE_US);
    backup_admin_begin(world);
}

static void noted_log_free(struct noted_log *noted)
{
    struct noted_commits *commits;
    for (size_t at = 0; map_next(&noted->commits, &at, &commits);) {
        vec_free(&commits->all);
        mem_free(commits);
    }

    map_free(&noted->commits);
    map_free(&noted->named_commits);
    vec_free(&noted->batches);
    vec_free(&noted->open);
    vec_free(&noted->starts);
    mem_free(noted);
}

void backup_truth_end(struct world *world)
{
    struct backup_truth *self = world->truth->backup;
    struct noted_log *noted;
    if (!self)
        return;

    for (size_t at = 0; map_next(&self->logs, &at, &noted);)
        noted_log_free(noted);
    map_free(&self->logs);
    map_free(&self->heads);
    vec_free(&self->late_times);
    config_free(&self->config);
    mem_free(self);
}

struct noted_log *backup_log_of(const struct world *world, struct place place)
{
    struct map *logs = &world->truth->backup->logs;
    struct noted_log *noted = map_get(logs, &place, sizeof place);
    if (!noted) {
        noted = mem_zalloc(sizeof *noted);
        map_put(logs, &place, sizeof place, noted);
    }
    return noted;
}

/* ---- batches ---- */

static void end_transaction(struct noted_log *noted, int64_t producer_id)
{
    for (size_t i = noted->open.count; i-- > 0;) {
        struct noted_batch *batch = &noted->batches.items[noted->open.items[i]];
        if (batch->producer_id != producer_id)
            continue;

        batch->marker = noted->batches.count;
        vec_remove(&noted->open, i);
    }
}

/* A late duplicate may be committed after its transaction's decision, so the first batch names it. */
static int64_t transaction_of(const struct world *world, const struct history *history,
                              const struct noted_log *noted, int64_t producer_id)
{
    for (size_t i = 0; i < noted->open.count; i++)
        if (noted->batches.items[noted->open.items[i]].producer_id == producer_id)
            return noted->batches.items[noted->open.items[i]].transaction;
    return history->unseen ? -1 : markers_transaction_of(world, producer_id);
}

void backup_note_batch(struct world *world, const struct history *history, const struct record_batch *batch)
{
    if (!world->truth->backup || history == &world->truth->metadata)
        return;

    struct noted_log *noted = backup_log_of(world, history->place);
    struct noted_batch next = {.at_ms = world_wall_ms(world),
                               .is_marker = batch->attributes & BATCH_CONTROL,
                               .producer_id =
                                   batch->attributes & BATCH_TRANSACTIONAL ? batch->producer_id : -1,
                               .transaction = -1};
    if (next.is_marker) {
        end_transaction(noted, batch->producer_id);
    } else if (next.producer_id >= 0) {
        next.transaction = transaction_of(world, history, noted, next.producer_id);
        vec_push(&noted->open, noted->batches.count);
    }

    if (!next.is_marker && strcmp(history->topic, BACKUP_OFFSETS_TOPIC) == 0)
        backup_note_commits(noted, batch);
    vec_push(&noted->batches, next);
}

/* ---- log start offsets ---- */

static void check_purge(const struct machine *machine, const struct partition *partition,
                        const struct history *history)
{
    const struct world *world = machine->world;
    int64_t start = partition->log->start_offset;
    if (!partition->backup || start <= backup_end(&partition->backup->state))
        return;

    /* Retention deletes whole segments, and D1 checks it. O4 and L1 check the next two. */
    bool is_at_segment = start == partition->log->segments.items[0]->base;
    bool may_expire = plan_has(&world->plan, WITH_RETENTION) && !plan_brokers_own(history->topic);
    if (excused(may_expire && is_at_segment, "V7: retention may have deleted a segment") ||
        excused(world->plan.tier.is_tiered && plan_has_topic(history->topic),
                "V7: the topic may be tiered") ||
        excused(history->mirrored, "V7: a mirror follows its source's start offset") ||
        excused(truth_is_gone(world, history->place), "V7: the topic may be deleted"))
        return;

    /* A loop that was blocked may delete the records and then learn of the backup, both in one event. No pass
     * has seen the partition then. */
    const struct backup_work *work = partition->backup->work;
    if (excused(!work->is_examined && !work->hold.period_end_ms,
                "V7: no pass of the backup had seen the partition"))
        return;

    if (world->now_us - deletions_first_request_us(world, history) < PURGE_WAIT_US)
        world_fail(world, "V7", "%s: %s deletes the records before %lld without waiting for their upload",
                   history->name, machine->host, (long long)start);
}

/*
 * An only voter that restarts alone, with a wrong clock, can only go on from a recorded time, which is late.
 * After a step of all clocks, a node ignores its own until the quorum leader tells it that the others agree.
 */
static bool has_late_time(const struct machine *machine, const struct replicas *replicas)
{
    const struct world *world = machine->world;
    if (world->gap_ms)
        return replicas_cut_time(replicas) < world_wall_ms(world) - CLOCK_TOLERANCE_MS;

    return world->plan.controllers == 1 && machine->number == 1 && machine->wrong_clock_ms &&
           replicas->time.latest_ms == LATEST_UNKNOWN;
}

static void note_late_time(const struct machine *machine, const struct replicas *replicas)
{
    const struct world *world = machine->world;
    if (!world->truth->backup || !has_late_time(machine, replicas))
        return;

    struct backup_truth *truth = world->truth->backup;
    struct late_time late = {replicas_cut_time(replicas), world_wall_ms(world)};
    if (!truth->late_times.count || vec_last(&truth->late_times).at_ms != late.at_ms)
        vec_push(&truth->late_times, late);
}

int64_t backup_latest_time_of(const struct world *world, int64_t cut_ms)
{
    const struct backup_truth *truth = world->truth->backup;
    for (size_t i = truth->late_times.count; i-- > 0;) {
        struct late_time late = truth->late_times.items[i];
        if (excused(late.cut_ms < cut_ms && late.at_ms >= cut_ms,
                    "V3: a node dated the cut by a time that was late (also V6, V12)"))
            return late.at_ms + 1;
    }
    return cut_ms;
}

void backup_watch(const struct machine *machine, const struct partition *partition,
                  const struct history *history)
{
    const struct world *world = machine->world;
    int64_t start = partition->log->start_offset;
    note_late_time(machine, partition->replicas);
    if (!world->truth->backup || (start == 0 && history))
        return;

    struct noted_log *noted = backup_log_of(world, (struct place){partition->topic_id, partition->index});
    if (!history && !noted->first_record_ms && partition->isr.high_watermark > 0)
        noted->first_record_ms = world_wall_ms(world);
    if (start == 0)
        return;
    if (noted->starts.count && start <= vec_last(&noted->starts).offset)
        return;

    if (history)
        check_purge(machine, partition, history);
    vec_push(&noted->starts, ((struct noted_start){world_wall_ms(world), start}));
}

/* ---- metadata ---- */

/* The leader's log can only have lost batches since the base was taken. */
static void check_base(const struct world *world, const struct topic *topic, int32_t index,
                       const struct backup_base *base)
{
    const struct meta_partition *state = &topic->partitions[index];
    const struct machine *machine = &world->machines[state->leader];
    const struct node *node = broker_node(machine);
    const struct partition *partition = node ? replicas_peek(&node->replicas, topic->id, index) : NULL;
    struct log_walk walk;
    if (!partition || !partition->log ||
        excused(partition->state.leader_epoch != state->leader_epoch,
                "V11: the leader is in another epoch") ||
        base->end >= base->clean_offset)
        return;

    log_walk_init(&walk, machine, partition->log, base->end);
    if (log_walk_next(&walk) && batch_next_offset(&walk.batch) <= base->clean_offset)
        world_fail(world, "V11", "%s-%d was compacted up to %lld, and its new base ends at %lld", topic->name,
                   index, (long long)base->clean_offset, (long long)base->end);
}

static void note_state(const struct world *world, const struct meta_record *record)
{
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_any_topic(image, record->config.name);
    struct backup_state next;
    char key[TIER_INDEX_KEY];
    text_join(key, sizeof key, record->config.key, "");
    if (!topic || !backup_state_parse(record->config.value, &next))
        world_fail(world, "V8", "%.*s-%s gets a backup state that is not valid", STR_ARG(record->config.name),
                   key);

    struct place place = {topic->id, (int32_t)strtol(key, NULL, 10)};
    struct backup_state old = image_backup_state(image, record->config.name, place.index);
    bool restarts = next.base.taken_ms != old.base.taken_ms && next.base.taken_ms != old.next.taken_ms;

    world_say(world, "%s-%s is backed up from %lld to %lld%s; base to %lld of %lld, next to %lld of %lld",
              topic->name, key, (long long)next.start, (long long)backup_end(&next), restarts ? ", anew" : "",
              (long long)next.base.end, (long long)next.base.taken_ms, (long long)next.next.end,
              (long long)next.next.taken_ms);
    backup_note_heads(world, place, &next);
    if (backup_newest_base(&next)->taken_ms != backup_newest_base(&old)->taken_ms)
        check_base(world, topic, place.index, backup_newest_base(&next));
}

static bool switches_uploads(const struct meta_record *record)
{
    static const char *const keys[] = {BACKUP_KEY_DEFAULT, BACKUP_KEY_SINCE, BACKUP_ENABLE,
                                       "remote.storage.enable"};
    if (record->type != META_CONFIG)
        return false;

    for (size_t i = 0; i < countof(keys); i++)
        if (str_is(record->config.key, keys[i]))
            return true;
    return false;
}

void backup_note_metadata(struct world *world, const struct meta_record *record)
{
    struct backup_truth *self = world->truth->backup;
    if (!self)
        return;

    bool is_backup = record->type == META_CONFIG && record->config.type == RESOURCE_BACKUP;
    bool is_state =
        is_backup && record->config.name.size > 0 && !str_is(record->config.key, BACKUP_KEY_JOINED);
    if (is_state && record->config.value.size >= 0)
        note_state(world, record);
    else if (is_backup)
        world_say(world, "the backup of \"%.*s\" has %.*s=%.*s", STR_ARG(record->config.name),
                  STR_ARG(record->config.key), STR_ARG(record->config.value));

    if (switches_uploads(record))
        self->switched_ms = world_wall_ms(world);
    if (!is_backup || !str_is(record->config.key, BACKUP_KEY_POINT))
        self->changed_end = brokers_image(world)->next_offset + 1;
}

bool backup_may_have_ended(const struct world *world, const struct image *image, struct uuid topic_id)
{
    return world->truth->backup &&
           !image_is_backed_up(image, str_of(image_topic_by_id(image, topic_id)->name));
}

bool backup_only_point_follows(const struct world *world, const struct image *image)
{
    return world->truth->backup && image->next_offset >= world->truth->backup->changed_end;
}
