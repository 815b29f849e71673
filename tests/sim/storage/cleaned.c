/* cleaned.c - D3 and D4; see cleaned.h. */
#include "tests/sim/storage/cleaned.h"

#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/keys.h"

struct commit_time {
    int64_t end, at_ms;
};

struct cleaned {
    VEC(struct commit_time) commits;
    size_t expired_count;
    int64_t removed_end; /* The offset after the last record that any replica was seen to lack. */
    int64_t skew_min_ms, skew_max_ms; /* Of all clocks that the replicas have had. */
    struct {
        uint32_t swaps;
        bool is_behind; /* Its high watermark was below `removed_end`. */
    } replicas[MACHINES_MAX + 1];
};

void cleaned_free(struct history *history)
{
    if (history->cleaned)
        vec_free(&history->cleaned->commits);
    mem_free(history->cleaned);
}

/* One replica's clock sets a delete horizon, and that of a replica which has copied the batch may pass it. */
void cleaned_note_clock(const struct machine *machine, struct history *history)
{
    const struct world *world = machine->world;
    if (!history->compacted || !world->plan.compact)
        return;
    if (!history->cleaned)
        history->cleaned = mem_copy(&(struct cleaned){.skew_min_ms = INT64_MAX, .skew_max_ms = INT64_MIN},
                                    sizeof(struct cleaned));

    struct cleaned *cleaned = history->cleaned;
    if (machine->skew_ms < cleaned->skew_min_ms)
        cleaned->skew_min_ms = machine->skew_ms;
    if (machine->skew_ms > cleaned->skew_max_ms)
        cleaned->skew_max_ms = machine->skew_ms;

    /* Any replica's clock may set the horizon, so D3 allows for the difference between them. */
    if (world->plan.delete_retention_ms && cleaned->skew_max_ms > cleaned->skew_min_ms)
        excuses_note("D3: the replicas' clocks differ");
    int64_t expired_ms =
        world_wall_ms(world) - world->plan.delete_retention_ms + cleaned->skew_max_ms - cleaned->skew_min_ms;
    while (cleaned->expired_count < cleaned->commits.count &&
           cleaned->commits.items[cleaned->expired_count].at_ms <= expired_ms)
        history->horizon_end = cleaned->commits.items[cleaned->expired_count++].end;
}

/* ---- one replica's log ---- */

struct log_check {
    struct world *world;
    const char *host;
    const struct history *history;
    int64_t next;    /* The offset after the last record that was found. */
    bool *has_value; /* By key: the last record that was found is no tombstone. */
    struct map open; /* Producer ids with transactional records and no marker after them. */
};

static void check_missing(struct log_check *check, int64_t end)
{
    const struct history *history = check->history;
    for (; check->next < end; check->next++) {
        struct keyed known = keys_at(history, check->next);
        if (check->next >= history->cleaned->removed_end)
            history->cleaned->removed_end = check->next + 1;
        if (known.key && plan_has_topic(history->topic))
            world_exercise(check->world, WITH_COMPACTION);
        if (known.key && plan_has(&check->world->plan, WITH_TINY_CLEANER))
            world_exercise(check->world, WITH_TINY_CLEANER);

        if (keys_is_last_tombstone(history, check->next) && check->has_value[known.key])
            world_fail(check->world, "D4",
                       "%s: %s lacks the tombstone at %lld, and has an earlier value of its key",
                       history->name, check->host, (long long)check->next);
        if (known.is_marker && map_get_int(&check->open, known.producer_id))
            world_fail(check->world, "D4",
                       "%s: %s lacks the marker at %lld, and has records of its transaction", history->name,
                       check->host, (long long)check->next);
    }
}

static void check_records(struct log_check *check, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        if (record.offset < check->next)
            continue;
        check_missing(check, record.offset);
        check->next++;

        struct keyed known = keys_at(check->history, record.offset);
        check->has_value[known.key] = !known.is_tombstone;
        if (known.is_marker)
            map_remove_int(&check->open, batch->producer_id);
        else if (batch->attributes & BATCH_TRANSACTIONAL)
            map_put_int(&check->open, batch->producer_id, check);

        if (known.is_tombstone && (batch->attributes & BATCH_DELETE_HORIZON) &&
            plan_has_topic(check->history->topic))
            world_exercise(check->world, WITH_TOMBSTONES);
    }
    record_iter_free(&iter);
    check_missing(check, batch_next_offset(batch));
}

static void check_log(const struct machine *machine, const struct plog *log, const struct history *history,
                      int64_t end)
{
    struct log_check check = {.world = machine->world,
                              .host = machine->host,
                              .history = history,
                              .next = log->start_offset,
                              .has_value = mem_zalloc((history->latest.count + 1) * sizeof(bool))};
    bool may_be_corrupt = rot_was_in(check.world, history->place);
    struct log_walk walk;

    log_walk_init(&walk, machine, log, log->start_offset);
    while (log_walk_next(&walk) && batch_next_offset(&walk.batch) <= end) {
        if (excused(may_be_corrupt && !batch_crc_ok(&walk.batch),
                    "D4: a log is not checked after bit rot (also C1, C2)"))
            break;
        int64_t from = check.next;
        check_records(&check, &walk.batch);
        keys_check(check.world, history, from, &walk.batch, check.host);
    }

    mem_free(check.has_value);
    map_free(&check.open);
}

void cleaned_watch(const struct machine *machine, const struct partition *partition, struct history *history)
{
    const struct world *world = machine->world;
    struct cleaned *cleaned = history->cleaned;
    if (!cleaned)
        return;

    int64_t noted_end = cleaned->commits.count ? vec_last(&cleaned->commits).end : 0;
    if (world->plan.delete_retention_ms && history->end > noted_end)
        vec_push(&cleaned->commits, ((struct commit_time){history->end, world_wall_ms(world)}));

    int64_t watermark = partition->isr.high_watermark;
    bool is_behind = watermark < cleaned->removed_end;
    bool has_changed = cleaned->replicas[machine->number].swaps != partition->log->swaps ||
                       (cleaned->replicas[machine->number].is_behind && !is_behind);
    cleaned->replicas[machine->number].swaps = partition->log->swaps;
    cleaned->replicas[machine->number].is_behind = is_behind;

    if (has_changed && !truth_is_gone(world, history->place))
        check_log(machine, partition->log, history, watermark);
}
