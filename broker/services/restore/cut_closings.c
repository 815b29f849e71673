/*
 * cut_closings.c - what the brokers' last checkpoints add if the whole cluster was shut down; see closing.h.
 *
 * Tails count only if no broker can have gone on. If each partition has one, the cut is after all of them,
 * and a transaction without its markers is committed if its coordinator had decided so. Otherwise the tails
 * only add records, as any upload after the cut does.
 *
 * Brokers and partitions are judged by their last known states. Those are in the metadata, unless a broker
 * without the encryption key has stopped after it was written.
 */
#include "broker/services/restore/cut.h"

#include "broker/base/metadata/cut_topics.h"
#include "common/marks.h"
#include "common/minmax.h"

/* The checkpoint with leaders that are later than the metadata; NULL: there is none. */
static const struct tier_checkpoint *find_later_leaders(const struct cut *cut)
{
    const struct tier_checkpoint *latest = NULL;
    int64_t offset = cut->stamp.metadata_offset;

    for (size_t i = 0; i < cut->set->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &cut->set->checkpoints.items[i].content;
        if (checkpoint->leaders && checkpoint->stamp.metadata_offset > offset) {
            latest = checkpoint;
            offset = checkpoint->stamp.metadata_offset;
        }
    }
    return latest;
}

const struct image *cut_last_leaders(const struct cut *cut)
{
    const struct tier_checkpoint *later = find_later_leaders(cut);
    return later ? later->leaders : cut->settings.image;
}

/* The checkpoints are in order, so a broker's first state is its newest. */
const struct tier_checkpoint *cut_closing_of(const struct cut *cut, int32_t broker_id)
{
    const struct meta_broker *broker = image_broker(cut_last_leaders(cut), broker_id);
    for (size_t i = 0; broker && i < cut->set->checkpoints.count; i++) {
        const struct loaded_checkpoint *loaded = &cut->set->checkpoints.items[i];
        if (loaded->name.broker_id == broker->id && loaded->name.kind == CHECKPOINT_STATE)
            return loaded->content.is_closing && loaded->content.broker_epoch == broker->epoch
                       ? &loaded->content
                       : NULL;
    }
    return NULL;
}

static bool has_later_state(const struct cut *cut)
{
    const struct tier_checkpoint *later = find_later_leaders(cut);
    int64_t offset = later ? later->stamp.metadata_offset : cut->stamp.metadata_offset;

    for (size_t i = 0; i < cut->set->checkpoints.count; i++)
        if (cut->set->checkpoints.items[i].content.stamp.metadata_offset > offset)
            return true;
    return false;
}

/* Fills `closings` by broker id. Returns whether all other brokers are out of service. */
static bool find_closings(const struct cut *cut, struct map *closings)
{
    const struct image *leaders = cut_last_leaders(cut);
    const struct image_broker *broker;
    for (size_t at = 0; map_next(&leaders->brokers, &at, &broker);) {
        const struct tier_checkpoint *closing = cut_closing_of(cut, broker->info.id);
        if (closing)
            map_put_int(closings, broker->info.id, (void *)closing);
        else if (!broker->info.fenced && !broker->info.in_shutdown)
            return false;
    }
    return closings->count > 0 && !has_later_state(cut);
}

/* A follower may have records that its last leader lacks. */
static bool is_better(const struct checkpoint_tail *tail, const struct checkpoint_tail *other)
{
    if (!other || tail->last_epoch != other->last_epoch)
        return !other || tail->last_epoch > other->last_epoch;
    return tail->end > other->end;
}

static void take_tails(struct cut *cut, const struct map *closings, int32_t broker_id,
                       const struct checkpoint_tail **txn_tails)
{
    const struct image *leaders = cut_last_leaders(cut);
    const struct tier_checkpoint *closing = map_get_int(closings, broker_id);
    for (size_t i = 0; closing && i < closing->tails.count; i++) {
        const struct checkpoint_tail *tail = &closing->tails.items[i];
        const struct topic *topic = image_topic_by_id(cut->settings.image, tail->topic_id);
        if (!topic_partition(topic, tail->index))
            continue;

        const struct meta_partition *state =
            topic_partition(image_topic_by_id(leaders, tail->topic_id), tail->index);
        bool has_all = state && (ids_has(&state->isr, broker_id) || ids_has(&state->eligible, broker_id));
        if (!has_all || (state->leader >= 0 && !map_get_int(closings, state->leader)))
            continue;

        struct cut_partition *known = cut_partition_of(cut, tail->topic_id, tail->index);
        if (known && is_better(tail, known->tail))
            known->tail = tail;
        else if (strcmp(topic->name, CLOSING_TXN_TOPIC) == 0 && is_better(tail, txn_tails[tail->index]))
            txn_tails[tail->index] = tail;
    }

    if (closing && closing->stamp.written_ms > cut->closed_ms)
        cut->closed_ms = closing->stamp.written_ms;
}

static bool lists_partition(const struct tier_checkpoint *checkpoint, const struct meta_partition *state)
{
    for (size_t i = 0; i < checkpoint->topics.count; i++)
        if (uuid_eq(checkpoint->topics.items[i].id, state->topic_id))
            return state->index < checkpoint->topics.items[i].partition_count;
    return false;
}

/* An eligible replica has all committed records, so there are none if its broker never heard of it. */
static bool was_unknown_to_eligible(const struct map *closings, const struct meta_partition *state)
{
    for (int32_t i = 0; i < state->eligible.count; i++) {
        const struct tier_checkpoint *closing = map_get_int(closings, state->eligible.ids[i]);
        if (closing && !lists_partition(closing, state))
            return true;
    }
    return false;
}

/*
 * A partition that is created while its brokers shut down gets no leader, and so no records. A restored one
 * begins in the same state, so an earlier checkpoint has to show that it is new.
 */
static bool was_never_written(const struct cut *cut, const struct map *closings, const struct topic *topic,
                              int32_t index)
{
    const struct image *image = cut->settings.image;
    const struct image *leaders = cut_last_leaders(cut);
    const struct meta_partition *state = topic_partition(image_topic_by_id(leaders, topic->id), index);
    if (!state)
        return false;

    const struct cut_partition *known = cut_partition_of(cut, topic->id, index);
    bool is_new = !known || known->was_added ||
                  (known->untiered_ms && !image_joined_cut_ms(image, str_of(topic->name)));

    /* The partition epoch also rises without an election, as when a broker reports its directory. */
    bool is_unled = state->partition_epoch == 0 ||
                    (state->leader_epoch == leaders->fresh_epoch && was_unknown_to_eligible(closings, state));
    return is_new && state->leader < 0 && is_unled;
}

static const struct checkpoint_tail *empty_tail(struct cut *cut, const struct topic *topic, int32_t index)
{
    struct checkpoint_tail *tail = arena_alloc(&cut->arena, sizeof *tail);
    *tail = (struct checkpoint_tail){.topic_id = topic->id, .index = index, .last_epoch = -1};
    return tail;
}

static bool has_all_tails(struct cut *cut, const struct map *closings,
                          const struct checkpoint_tail **txn_tails)
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);) {
        bool is_of_txns = strcmp(topic->name, CLOSING_TXN_TOPIC) == 0;
        bool is_outside = topic->is_deleted || cut_reason_to_pass_over(cut, topic);
        if (!is_of_txns && (!cut_partition_of(cut, topic->id, 0) || is_outside))
            continue;

        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct checkpoint_tail **tail =
                is_of_txns ? &txn_tails[i] : &cut_partition_of(cut, topic->id, i)->tail;
            if (!*tail && was_never_written(cut, closings, topic, i))
                *tail = empty_tail(cut, topic, i);
            if (*tail)
                continue;

            mark_reached("backup", "a restore finds a shutdown without its last uploads");
            vec_push(&cut->notes,
                     arena_printf(&cut->arena,
                                  "the cluster was shut down without the last uploads of %s-%d, so "
                                  "the cut is before the shutdown",
                                  topic->name, i)
                         .data);
            return false;
        }
    }
    return true;
}

/* Only a closing that is later than the metadata can name one. */
static bool names_new_partition(const struct cut *cut, const struct tier_checkpoint *closing)
{
    if (closing->stamp.metadata_offset <= cut->stamp.metadata_offset)
        return false;

    for (size_t i = 0; i < closing->topics.count; i++) {
        const struct checkpoint_topic *listed = &closing->topics.items[i];
        if (!cut_partition_of(cut, listed->id, listed->partition_count - 1))
            return true;
    }

    for (size_t i = 0; i < closing->tails.count; i++) {
        const struct checkpoint_tail *tail = &closing->tails.items[i];
        if (!topic_partition(image_topic_by_id(cut->settings.image, tail->topic_id), tail->index))
            return true;
    }
    return false;
}

/* A cut after the shutdown would commit transactions without their part in a partition that is missing. */
static bool has_all_partitions(struct cut *cut, const struct map *closings)
{
    const struct tier_checkpoint *closing;
    for (size_t at = 0; map_next(closings, &at, &closing);)
        if (names_new_partition(cut, closing)) {
            vec_push(&cut->notes, "partitions were added after the last broker with the encryption key had "
                                  "stopped, so the cut is before the shutdown");
            return false;
        }
    return true;
}

void cut_take_closings(struct cut *cut)
{
    const struct topic *txns = image_topic(cut->settings.image, STR(CLOSING_TXN_TOPIC));
    int32_t txn_count = txns ? txns->partition_count : 0;
    const struct checkpoint_tail **txn_tails =
        arena_zalloc(&cut->arena, (size_t)(txn_count + 1) * sizeof(void *));
    const struct image *leaders = cut_last_leaders(cut);
    const struct image_broker *broker;
    struct map closings = {0};

    if (find_closings(cut, &closings)) {
        for (size_t at = 0; map_next(&leaders->brokers, &at, &broker);)
            take_tails(cut, &closings, broker->info.id, txn_tails);
        cut->is_shut_down = has_all_partitions(cut, &closings) && has_all_tails(cut, &closings, txn_tails);
    }
    map_free(&closings);
    if (!cut->is_shut_down)
        return;

    for (int32_t i = 0; i < txn_count; i++)
        for (struct cursor in = txn_tails[i]->committing; cursor_left(&in) && !in.bad;)
            vec_push(&cut->committing, (int64_t)cursor_u64(&in));
    cut->cut_ms = cut->closed_ms + cut_margin(cut) + 1;
}

/*
 * After a shutdown they are from the next start. Its first transactions may be decided within the cut's
 * margin, or have a producer whose commit the closing names, and would stay committed in only some
 * partitions.
 */
bool cut_takes_newer(const struct cut *cut)
{
    return !cut->is_shut_down;
}

enum err cut_add_tail(struct cut_partition *known, struct tier_access *access, bool *is_whole)
{
    const struct checkpoint_tail *tail = known->tail;
    *is_whole = tail && known->end >= tail->end;
    if (!tail || *is_whole || tail->is_whole_log)
        return OK;

    /* Of a tiered partition, all records before its tail may have expired. */
    bool replaces = !known->is_backup && tail->start >= tail->segments.first_base && tail->start > known->end;
    bool is_empty = known->start == known->end && !known->runs.count;
    if (!tier_segment_count(&tail->segments) || (tail->segments.first_base > known->end && !replaces)) {
        *is_whole = !known->is_backup && tail->start >= tail->end;
        return OK;
    }

    struct tier_cut list = {.cut_ms = INT64_MAX};
    access->state = tail->segments;
    enum err err = tier_plan_cut(access, &list);
    *is_whole = !err && !list.losses.count;
    tier_cut_free(&list);
    if (!*is_whole)
        return err;

    if (!known->is_backup && (replaces || is_empty)) {
        known->start = replaces ? tail->start : known->start;
        known->segments.kept =
            (struct tier_state){.version = known->segments.kept.version, .start = known->start};
        known->runs.count = 0;
    }

    struct tier_state run = tail->segments;
    run.start = max_of(known->start, run.start);
    vec_push(&known->runs, run);
    known->end = run.head.end;
    return OK;
}
