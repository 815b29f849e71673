/* delays.c - which of the records that a read has found are not due; see sight.h. */
#include "broker/coordinators/share/sight.h"

#include "broker/coordinators/share/share_waits.h"
#include "common/marks.h"
#include "common/minmax.h"
#include "protocol/record_iter.h"

/* A batch that is larger, in the file or decompressed, is left to a job. */
enum { LOOP_BYTES = 64 * 1024, LOOP_UNPACKED_BYTES = 256 * 1024 };

struct finder {
    struct share_leader *leader;
    struct sight *sight;
    int32_t *looks;
    struct batch_times own; /* The timestamps that were read on this loop. */
};

int64_t delays_timestamp_max(const struct share *share)
{
    return share->limits.waits.has_delay ? share->clock.wall_ms - share->limits.waits.delay_ms : INT64_MAX;
}

static void add_delayed(struct finder *finder, const struct batch_times *times, int64_t from)
{
    int64_t timestamp_max = delays_timestamp_max(&finder->leader->share);

    for (size_t i = 0; i < times->ranges.count; i++) {
        struct share_delayed range = times->ranges.items[i];
        if (range.timestamp <= timestamp_max || range.last < from)
            continue;

        range.first = max_of(range.first, from);
        vec_push(&finder->sight->delayed, range);
    }
    *finder->looks -= (int32_t)(times->ranges.count * sizeof *times->ranges.items / LOOK_BYTES);
}

static void start_job(struct share_leader *leader, const struct times_source *source, int64_t from)
{
    const struct coordinators *coordinators = leader->leaders->coordinators;
    struct str topic = str_of(share_leader_partition(leader)->topic);
    int64_t record_max = topic_setting_int(coordinators->settings, topic, "max.decompressed.message.bytes");

    times_reader_start(&leader->times, coordinators->env, coordinators->loop->loops, source,
                       (struct times_want){from, BATCH_UNPACKED_MAX, (int32_t)record_max});
}

/* ERR_LIMIT: they have to be read by a job. */
static enum err find_times(struct finder *finder, const struct times_source *source, int64_t from,
                           const struct batch_times **times)
{
    struct times_reader *reader = &finder->leader->times;
    *times = &finder->own;
    if (batch_has_one_time(&source->header)) {
        batch_times_of_header(&source->header, &finder->own);
        return OK;
    }

    if (times_reader_has(reader, &source->header, from)) {
        enum err err = reader->err;
        *times = &reader->times;
        reader->has_result = !err; /* A corrupt batch may be repaired. */
        return err;
    }

    if (source->header.size > LOOP_BYTES)
        return ERR_LIMIT;
    *finder->looks -= (batch_codec(&source->header) ? LOOP_BYTES : source->header.size) / LOOK_BYTES;
    return batch_times_load(source, &(struct times_want){from, LOOP_UNPACKED_BYTES, 0}, &finder->own);
}

/* It may end the sight at this batch or within it. Only the first batch's error counts. */
static enum err examine(struct finder *finder, const struct early_batch *batch, int64_t from)
{
    struct sight *sight = finder->sight;
    struct share_found *found = &sight->found.items[batch->index];
    const struct batch_times *times;

    from = share_next_from(&finder->leader->share, max_of(from, found->first));
    if (found->hidden || from > found->last)
        return OK;

    bool has_room = *finder->looks > 0 && sight->delayed.count < SHARE_UNFINISHED_MAX;
    enum err err =
        has_room || batch->index == 0 ? find_times(finder, &batch->source, from, &times) : ERR_LIMIT;
    if (err) {
        sight->found.count = batch->index;
        if (err == ERR_LIMIT && batch->index == 0)
            start_job(finder->leader, &batch->source, from);
        return err == ERR_LIMIT || batch->index > 0 ? OK : err;
    }

    add_delayed(finder, times, from);
    if (times->last < found->last) {
        found->last = times->last;
        sight->found.count = batch->index + 1;
    }
    return OK;
}

enum err delays_find(struct share_leader *leader, int64_t from, int32_t *looks, struct sight *sight)
{
    struct finder finder = {.leader = leader, .sight = sight};
    enum err err = OK;
    finder.looks = looks;

    for (size_t i = 0; i < sight->early.count && sight->early.items[i].index < sight->found.count; i++)
        err = examine(&finder, &sight->early.items[i], from);

    mark_if(sight->delayed.count > 0, "share-waits", "a fetch finds records that are not due");
    vec_free(&finder.own.ranges);
    return err;
}
