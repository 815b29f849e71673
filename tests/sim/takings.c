/* takings.c - see takings.h. */
#include "tests/sim/takings.h"

#include "common/config.h"
#include "protocol/record_iter.h"

struct taking {          /* Of one record. */
    int64_t accepted_us; /* 0: not that anybody was told. */
    int deliveries;      /* The highest count that anybody saw. */
    int lost;            /* Answers that nobody had got by then. */
    bool perhaps;        /* Somebody accepted it and never heard whether that counted. */
    bool dead_lettered;
};

struct takings {
    struct place place;
    VEC(struct taking) records;
};

static struct taking *record_at(struct world *world, struct place place, int64_t offset)
{
    struct takings *takings = map_get(&world->truth->takings, &place, sizeof place);
    if (!takings) {
        takings = mem_zalloc(sizeof *takings);
        takings->place = place;
        map_put(&world->truth->takings, &place, sizeof place, takings);
    }
    while (takings->records.count <= (size_t)offset)
        vec_push(&takings->records, (struct taking){0});
    return &takings->records.items[offset];
}

void takings_given(struct world *world, const char *who, struct place place, const struct taken *taken)
{
    world_say(world, "%s takes %lld to %lld of %s from n%d, delivery %d", who, (long long)taken->first,
              (long long)taken->last, truth_name(world, place), taken->node, taken->deliveries);
    /* One who has been replaced and has not heard of it knows nothing of what others accepted since. */
    bool leads = truth_leader(world, place) == taken->node;
    for (int64_t offset = taken->first; offset <= taken->last; offset++) {
        struct taking *record = record_at(world, place, offset);
        if (record->accepted_us && record->accepted_us < taken->asked_us && leads)
            world_fail(world, "Q1", "%s gets %lld of %s, which was accepted before he asked", who,
                       (long long)offset, truth_name(world, place));
        if (taken->deliveries > record->deliveries)
            record->deliveries = taken->deliveries;
        record->lost = world->truth->lost_takings;
    }
}

void takings_lost(struct world *world)
{
    world->truth->lost_takings++;
}

void takings_ended(struct world *world, struct place place, int64_t first, int64_t last, enum taking_end end)
{
    world_say(world, "%lld to %lld of %s are %saccepted", (long long)first, (long long)last,
              truth_name(world, place), end == TAKING_UNKNOWN ? "perhaps " : "");
    for (int64_t offset = first; offset <= last; offset++) {
        struct taking *record = record_at(world, place, offset);
        if (end == TAKING_UNKNOWN)
            record->perhaps = true;
        else if (!record->accepted_us)
            record->accepted_us = world->now_us;
    }
}

/* NULL: no such partition has committed anything. */
static const struct history *history_named(const struct world *world, struct str topic, int32_t index)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (str_is(topic, history->topic) && history->place.index == index)
            return history;
    return NULL;
}

static void note_dead_letter(struct world *world, struct record *record)
{
    struct str values[3] = {0}; /* Of the first headers: topic, partition and offset. */
    struct record_header header;
    int32_t index, offset;
    for (size_t i = 0; i < countof(values) && record_next_header(record, &header); i++)
        values[i] = (struct str){(const char *)header.value.data, header.value.size};
    const struct history *source = item_number(values[1], &index) && item_number(values[2], &offset)
                                       ? history_named(world, values[0], index)
                                       : NULL;
    if (!source || offset >= source->end || record->value.size < 0)
        world_fail(world, "Q3", "offset %lld of the dead-letter topic is no copy of a committed record",
                   (long long)record->offset);
    world_say(world, "%d of %s is in the dead-letter topic", offset, source->name);
    record_at(world, source->place, offset)->dead_lettered = true;
}

void takings_dead_lettered(struct world *world, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    verify(record_iter_init(&iter, batch, BATCH_UNPACKED_MAX) == OK);
    while (record_next(&iter, &record))
        note_dead_letter(world, &record);
    record_iter_free(&iter);
}

bool takings_are_all(const struct world *world, struct buf *why)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);) {
        const struct takings *takings =
            map_get(&world->truth->takings, &history->place, sizeof history->place);
        if (!plan_has_topic(history->topic) || truth_is_deleted(world, history->place))
            continue;
        for (int64_t offset = 0; offset < history->end; offset++) {
            const struct taking *record =
                takings && (size_t)offset < takings->records.count ? &takings->records.items[offset] : NULL;
            if (record && (record->accepted_us || record->perhaps || record->dead_lettered))
                continue;
            /* Each answer that was lost may have been a delivery of it. */
            if (record && !world->plan.dlq &&
                record->deliveries + world->truth->lost_takings - record->lost >= world->plan.deliveries)
                continue;
            buf_printf(why, "nobody has accepted %lld of %s", (long long)offset, history->name);
            return false;
        }
    }
    return true;
}

void takings_free(struct world *world)
{
    struct takings *takings;
    for (size_t at = 0; map_next(&world->truth->takings, &at, &takings);) {
        vec_free(&takings->records);
        mem_free(takings);
    }
    map_free(&world->truth->takings);
}
