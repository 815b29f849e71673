/*
 * table_rows.c - compares the rows of each commit with the history of its topic; see table.h.
 *
 *   W1  a commit adds one row for each committed record that its positions pass, and none for a marker or
 *       for an open or aborted transaction. It may begin at the log start offset, and leave out what
 *       compaction has removed. It records all other missing or lost records as gaps, and each gap has a
 *       cause. A merge or a conversion changes no row, and only iceberg.retention.ms removes any
 *
 * In an upsert table a tombstone adds no row. The records that a commit passes go into the map of
 * table_upserts.c.
 */
#include "common/minmax.h"
#include "common/sort.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/storage/keys.h"
#include "tests/sim/table/table.h"

struct walk { /* Through one partition, from its last position to its next. */
    struct world *world;
    struct checked_table *table;
    bool has_upserts;
    struct place place;
    const struct history *history;         /* NULL: none was seen, or the partition is that of unclean.h. */
    const struct source_partition *source; /* NULL: it was never mirrored. */
    const struct table_rows *added;
    size_t row;      /* The first one in `added` that has not been matched. */
    int64_t offset;  /* The next one to be compared. */
    bool is_leading; /* The table has had no position, row or gap of this partition. */
};

_Noreturn static void fail_at(const struct walk *walk, const char *what, int64_t offset)
{
    world_fail(walk->world, "W1", "commit %lld of %s %s at offset %lld of partition %d",
               (long long)walk->table->record.commit.sequence, walk->table->prefix, what, (long long)offset,
               walk->place.index);
}

static bool is_unclean(const struct walk *walk)
{
    return unclean_is_at(walk->world, walk->place);
}

static bool may_be_unseen(const struct walk *walk)
{
    return walk->history ? truth_may_go_on(walk->world, walk->place)
                         : truth_is_gone(walk->world, walk->place);
}

static bool is_deleted_below(const struct walk *walk, int64_t end)
{
    const struct unclean *unclean = walk->world->truth->unclean;
    if (is_unclean(walk))
        return end <= unclean->highest_start;
    if (walk->source && end <= walk->source->highest_start)
        return true;

    return end <= deletions_start(walk->world, walk->place) ||
           excused(may_be_unseen(walk), "W1: a leader may have deleted records unseen");
}

/* NULL: all of the partition's rows have been matched. */
static const struct table_row *next_row(struct walk *walk)
{
    for (; walk->row < walk->added->list.count; walk->row++)
        if (walk->added->list.items[walk->row].partition == walk->place.index)
            return &walk->added->list.items[walk->row];
    return NULL;
}

/* ---- single offsets ---- */

/* Returns where the records begin that were produced in this cluster. */
static int64_t own_start(const struct walk *walk)
{
    return walk->source ? mirror_extent(walk->world, walk->source).own_start : 0;
}

/* A source can leave out billions of offsets. */
static int64_t next_to_compare(struct walk *walk, int64_t end)
{
    const struct table_row *row = next_row(walk);
    int64_t next = own_start(walk) < end ? own_start(walk) : end;
    if (walk->offset >= next)
        return walk->offset;

    if (row && row->offset >= walk->offset && row->offset < next)
        next = row->offset;
    int64_t of_source = table_mirrored_next(walk->source, walk->offset);
    return of_source < next ? of_source : next;
}

/* Every offset of that topic has a record in some history. */
static void check_unclean_offset(const struct walk *walk, bool has_row)
{
    if (!has_row && !(walk->is_leading && is_deleted_below(walk, walk->offset + 1)) &&
        !excused(walk->world->plan.compact, "W1: a topic with unclean elections is compacted"))
        fail_at(walk, "lacks the record", walk->offset);
}

/* The source's batches are followed by the markers of the promotion. */
static void check_mirrored_offset(const struct walk *walk, bool has_row)
{
    bool is_marker = walk->offset >= mirror_extent(walk->world, walk->source).copied_end;
    if (is_marker ? !has_row : table_mirrored_allows(walk->source, walk->offset, has_row))
        return;

    fail_at(walk, has_row ? "has a row for no committed record of the source" : "lacks the record",
            walk->offset);
}

/* Returns whether the record is a tombstone. */
static bool take_upsert(const struct walk *walk, bool has_row)
{
    const struct sent_record *sent = table_sent_record(walk->world, walk->place, walk->offset);
    bool deletes = sent && sent->value.size < 0;
    if (deletes && has_row)
        fail_at(walk, "has a row for a tombstone", walk->offset);

    bool may_be_unread = keys_may_miss(walk->history, walk->offset) ||
                         (walk->is_leading && is_deleted_below(walk, walk->offset + 1));
    if (sent && (has_row || deletes))
        table_map_take(walk->table,
                       (struct table_row){.partition = walk->place.index, .offset = walk->offset}, sent,
                       has_row || !may_be_unread);
    return deletes;
}

static void check_offset(const struct walk *walk, bool has_row)
{
    int64_t offset = walk->offset;
    const struct committed *batch = truth_batch(walk->world, walk->place, offset);
    bool is_decided = batch && batch->base <= offset && batch->fate != FATE_OPEN;
    bool is_visible = is_decided && !batch->is_marker && batch->fate == FATE_COMMITTED;
    bool deletes = is_visible && walk->has_upserts && take_upsert(walk, has_row);
    if (!has_row && walk->is_leading && is_deleted_below(walk, offset + 1))
        return;

    if (offset < own_start(walk)) {
        check_mirrored_offset(walk, has_row);
        return;
    }

    if (!is_decided) {
        if (!excused(may_be_unseen(walk),
                     "W1: a leader may have committed unseen records or markers (also W8)"))
            fail_at(walk, "passes what is uncommitted or in an open transaction", offset);
        walk->table->has_unseen_records = true;
        return;
    }

    if (has_row && !is_visible)
        fail_at(walk, "has a row for a marker or an aborted record", offset);
    if (!has_row && is_visible && !deletes && !keys_may_miss(walk->history, offset))
        fail_at(walk, "lacks the record", offset);
}

static void walk_to(struct walk *walk, int64_t end)
{
    if (end < walk->offset)
        fail_at(walk, "goes back without a gap", end);

    for (; (walk->offset = next_to_compare(walk, end)) < end; walk->offset++) {
        const struct table_row *row = next_row(walk);
        bool has_row = row && row->offset == walk->offset;
        if (is_unclean(walk))
            check_unclean_offset(walk, has_row);
        else
            check_offset(walk, has_row);

        walk->row += has_row;
        walk->is_leading &= !has_row;
    }
}

/* ---- gaps ---- */

static void pass_gap(struct walk *walk, const struct table_state_gap *gap)
{
    bool goes_back = gap->reason == GAP_TRUNCATED;
    walk_to(walk, goes_back ? gap->end_offset : gap->first_offset);

    bool may_lose = is_unclean(walk) || (walk->source && mirror_extent(walk->world, walk->source).was_cut);
    if (goes_back && !may_lose)
        fail_at(walk, "reports a truncation that its topic has not had", gap->first_offset);
    if (!goes_back && (gap->reason != GAP_DELETED || !is_deleted_below(walk, gap->end_offset)))
        fail_at(walk, "skips records that the topic has, up to the one", gap->end_offset - 1);

    walk->offset = goes_back ? gap->first_offset : gap->end_offset;
    walk->is_leading = false;
}

/* NULL: the position does not say which batch precedes it. */
static const struct branch *branch_before(const struct walk *walk, struct table_state_position position)
{
    if (position.epoch < 0)
        return NULL;
    return branch_at(unclean_epoch(walk->world->truth->unclean, position.epoch)->tip, position.offset - 1);
}

/* The rows before `kept`, which no gap names, are of the history in which the table goes on. */
static void check_one_history(const struct walk *walk, struct table_state_position last,
                              struct table_state_position next, int64_t kept)
{
    const struct branch *old = branch_at(branch_before(walk, last), kept - 1);
    const struct branch *same = branch_at(branch_before(walk, next), kept - 1);

    if (old && same && old != same &&
        !excused(walk->world->plan.compact,
                 "W1: a lost epoch of a compacted topic looks like one that was cleaned"))
        fail_at(walk, "goes on in another history without a gap", kept);
}

/* ---- commits ---- */

static void check_partition(struct walk *walk, const struct table_state *next)
{
    const struct table_state *last = walk->table->state;
    int32_t index = walk->place.index;
    struct table_state_position from = {.offset = last ? 0 : -1, .epoch = -1},
                                to = next->positions.items[index];
    if (last && index < last->positions.count)
        from = last->positions.items[index];

    walk->is_leading = from.offset < 0;
    walk->offset = walk->is_leading ? 0 : from.offset;
    int64_t kept = from.offset;
    bool was_overtaken = false;

    int64_t new_gaps = next->gap_count - (last ? last->gap_count : 0);
    verify(new_gaps >= 0 && new_gaps <= next->gaps.count);
    for (int64_t i = next->gaps.count - new_gaps; i < next->gaps.count; i++)
        if (next->gaps.items[i].partition == index) {
            pass_gap(walk, &next->gaps.items[i]);
            kept = next->gaps.items[i].first_offset < kept ? next->gaps.items[i].first_offset : kept;
            was_overtaken |=
                next->gaps.items[i].reason == GAP_DELETED && next->gaps.items[i].first_offset == from.offset;
        }

    if (to.offset >= 0 || !walk->is_leading)
        walk_to(walk, to.offset);
    if (next_row(walk))
        fail_at(walk, "has a row twice, out of order or outside its positions", next_row(walk)->offset);

    /* A leader that has deleted the record at the position cannot say what came before it. */
    if (is_unclean(walk) && !was_overtaken)
        check_one_history(walk, from, to, kept);
}

void table_check_appended(struct world *world, struct checked_table *table, const struct table_state *next,
                          const struct table_rows *added)
{
    if (table->state && next->positions.count < table->state->positions.count)
        world_fail(world, "W1", "%s has lost the position of a partition", table->prefix);
    for (size_t i = 0; i < added->list.count; i++)
        if (added->list.items[i].partition < 0 || added->list.items[i].partition >= next->positions.count)
            world_fail(world, "W1", "%s has a row of a partition without a position", table->prefix);

    const struct source_topic *source = source_topic(world, str_of(table->record.first_name));
    for (int32_t i = 0; i < next->positions.count; i++) {
        struct walk walk = {.world = world,
                            .table = table,
                            .has_upserts = state_has_upserts(next),
                            .place = {table->record.topic_id, i},
                            .added = added};
        walk.history = map_get(&world->truth->partitions, &walk.place, sizeof walk.place);
        walk.source = source ? &source->partitions[i] : NULL;
        check_partition(&walk, next);
    }

    if (added->list.count > 0)
        world_exercise(world, WITH_TABLES);
}

int table_compare_rows(const void *one, const void *other)
{
    const struct table_row *a = one, *b = other;
    if (a->partition != b->partition)
        return a->partition - b->partition;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

void table_check_replaced(const struct world *world, const struct checked_table *table,
                          struct table_rows *removed, struct table_rows *added)
{
    size_t count = removed->list.count;
    if (added->list.count != count)
        world_fail(world, "W1", "%s replaces %zu rows by %zu", table->prefix, count, added->list.count);

    sort_items(removed->list.items, (int64_t)count, sizeof(struct table_row), table_compare_rows);
    sort_items(added->list.items, (int64_t)count, sizeof(struct table_row), table_compare_rows);
    for (size_t i = 0; i < count; i++)
        if (table_compare_rows(&removed->list.items[i], &added->list.items[i]) != 0)
            world_fail(world, "W1", "a merge in %s changes the row at offset %lld of partition %d",
                       table->prefix, (long long)removed->list.items[i].offset,
                       removed->list.items[i].partition);
}

bool table_clock_may_be_back(const struct world *world)
{
    bool may_be_back = world->plan.faults[FAULT_CLOCK] || world->machines[1].skew_ms < -world->plan.skew_ms;
    return excused(may_be_back, "W1: a clock may have gone back (also W9)");
}

void table_check_expired(const struct world *world, const struct checked_table *table,
                         const struct table_rows *removed)
{
    int64_t retention_ms = world->plan.tables.retention_ms, latest_ms = 0, newest_ms = 0;
    for (size_t i = 0; i < removed->list.count; i++)
        newest_ms = max_of(newest_ms, removed->list.items[i].time_ms);
    for (int i = 1; i <= world->plan.nodes; i++) {
        int64_t wall_ms = world_wall_ms(world) + world->machines[i].skew_ms;
        latest_ms = wall_ms > latest_ms ? wall_ms : latest_ms;
    }

    bool is_early = latest_ms - newest_ms < retention_ms;
    if (retention_ms < 0 || (is_early && !table_clock_may_be_back(world)))
        world_fail(world, "W1", "%s drops rows that are %lld ms old", table->prefix,
                   (long long)(latest_ms - newest_ms));
}
