/* source_log.c - the source's partitions, and what happens to them; see source.h. */
#include "tests/sim/mirror/source.h"

#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"
#include "tests/sim/mirror/mirror_offsets.h"

enum { HISTORIES_MAX = 6, BATCHES_MAX = 400 };

static const struct source_release releases[] = {
    {"2.1", 7, 4, 2, 10, 2, false, false}, {"2.4", 9, 5, 3, 11, 2, false, true},
    {"2.7", 9, 5, 3, 12, 3, false, true},  {"2.8", 11, 6, 4, 12, 4, true, true},
    {"3.5", 12, 8, 4, 15, 4, true, true},  {"4.1", 13, 10, 4, 18, 4, true, true},
};

/* ---- reading ---- */

struct source_topic *source_topic(const struct world *world, struct str name)
{
    for (int i = 0; world->source && i < world->source->topic_count; i++)
        if (str_is(name, world->source->topics[i].name))
            return &world->source->topics[i];
    return NULL;
}

bool source_has_gaps(const struct world *world, const char *topic)
{
    const struct source_topic *known = source_topic(world, str_of(topic));
    return known && known->policy != SOURCE_DELETES;
}

size_t source_batch_at(const struct source_partition *partition, int64_t offset)
{
    size_t index = partition->log.count;
    while (index > 0 && partition->log.items[index - 1]->next > offset)
        index--;
    return index;
}

enum fate source_fate(const struct source_partition *partition, size_t index)
{
    const struct source_batch *batch = partition->log.items[index];
    for (; batch->transactional && index < partition->log.count; index++) {
        const struct source_batch *later = partition->log.items[index];
        if (later->marker && later->producer == batch->producer)
            return later->commit ? FATE_COMMITTED : FATE_ABORTED;
    }
    return batch->transactional ? FATE_OPEN : FATE_COMMITTED;
}

const struct source_batch *source_marker(const struct source_partition *partition,
                                         const struct source_batch *batch, uint32_t history)
{
    for (size_t i = 0; i < partition->all.count; i++) {
        const struct source_batch *other = partition->all.items[i];
        if (other->marker && other->producer == batch->producer && other->base > batch->base &&
            (other->histories & history))
            return other;
    }
    return NULL;
}

int64_t source_compacted_txns(const struct source_partition *partition, int64_t end)
{
    int64_t first = INT64_MAX;
    unsigned open = 0;
    bool compacted = partition->topic->policy == SOURCE_COMPACTS && partition->cleaned_end > end;

    for (size_t i = 0; i < partition->log.count && partition->log.items[i]->base < end; i++) {
        const struct source_batch *batch = partition->log.items[i];
        const struct source_batch *marker = source_marker(partition, batch, partition->history);
        if (!batch->transactional || batch->marker || (marker && marker->base < end))
            continue;

        first = batch->base < first ? batch->base : first;
        open |= 1U << batch->producer;
    }
    return compacted && (open & (open - 1)) ? first : INT64_MAX;
}

struct source_partition *source_any_partition(struct world *world)
{
    struct source_topic *topic =
        &world->source->topics[world_draw(world, (uint64_t)world->source->topic_count)];
    return &topic->partitions[world_draw(world, (uint64_t)topic->partition_count)];
}

static const struct source_batch *last_of(const struct source_partition *partition, int producer)
{
    for (size_t i = partition->log.count; i > 0; i--)
        if (partition->log.items[i - 1]->producer == producer)
            return partition->log.items[i - 1];
    return NULL;
}

bool source_is_open(const struct source_partition *partition, int producer)
{
    const struct source_batch *last = last_of(partition, producer);
    return last && last->transactional && !last->marker;
}

bool source_has_deleted_open_txn(const struct source_cluster *source,
                                 const struct source_partition *partition, const struct record_batch *marker)
{
    const struct source_batch *last = NULL;
    for (size_t i = 0; i < partition->log.count; i++) {
        const struct source_batch *batch = partition->log.items[i];
        if (batch->transactional && batch->next <= marker->base_offset &&
            source->producer_ids[batch->producer] == marker->producer_id)
            last = batch;
    }
    return last && !last->marker && last->next <= partition->start;
}

bool source_ends_at(const struct source_partition *partition, int64_t offset)
{
    if (offset >= partition->end || offset > partition->start)
        return offset == partition->end;

    for (size_t i = 0; i < partition->log.count; i++)
        if (partition->log.items[i]->next > offset && !partition->log.items[i]->marker)
            return false;
    return true;
}

int64_t source_stable_offset(const struct source_partition *partition)
{
    int64_t stable = partition->end;
    unsigned ended = 0;
    for (size_t i = partition->log.count; i > 0; i--) {
        const struct source_batch *batch = partition->log.items[i - 1];
        if (batch->marker)
            ended |= 1U << batch->producer;
        else if (batch->transactional && !(ended >> batch->producer & 1))
            stable = batch->base;
    }
    return stable > partition->start ? stable : partition->start;
}

/* As Kafka's leader epoch cache answers: it forgets the epochs that end below the start offset. */
struct epoch_start source_end_of_epoch(const struct source_partition *partition, int32_t epoch)
{
    const struct epoch_start *list = partition->epochs.items;
    size_t first = 0, count = partition->epochs.count;
    if (epoch < 0 || epoch >= partition->epoch)
        return epoch == partition->epoch ? (struct epoch_start){epoch, partition->end}
                                         : (struct epoch_start){-1, -1};
    while (first + 1 < count && list[first + 1].offset <= partition->start)
        first++;
    size_t next = first;
    while (list[next].epoch <= epoch)
        next++;
    if (next > first)
        return (struct epoch_start){list[next - 1].epoch, list[next].offset};
    return (struct epoch_start){epoch,
                                list[next].offset > partition->start ? list[next].offset : partition->start};
}

/* ---- writing ---- */

static void add_record(struct batch_writer *writer, const struct source_batch *batch, int index, int64_t ms)
{
    uint8_t value[40] = {0};
    put_be32(value, (uint32_t)batch->serial);
    struct bytes text = {value, batch->tombstones >> index & 1 ? -1 : 4 + batch->serial % 37};
    batch_add_at(writer, index, &(struct record_data){ms, {&batch->keys[index], 1}, text, NULL, 0});
}

static void encode(const struct source_cluster *source, struct source_batch *batch)
{
    struct world *world = source->world;
    int64_t ms = world_wall_ms(world);
    int32_t count = (int32_t)(batch->next - batch->base);
    struct batch_meta meta = BATCH_META_NONE;
    struct batch_writer writer = {0};
    struct buf *out = vec_add(&batch->versions);
    if (batch->producer >= 0)
        meta = (struct batch_meta){.attributes = batch->transactional ? BATCH_TRANSACTIONAL : 0,
                                   .producer_id = source->producer_ids[batch->producer],
                                   .producer_epoch = batch->producer_epoch,
                                   .base_sequence = batch->next_sequence - count};
    meta.attributes |= (int16_t)world->plan.codec;
    if (batch->marker) {
        txn_marker_write(meta.producer_id, meta.producer_epoch, (struct txn_marker){batch->commit, 1000}, ms,
                         out);
    } else {
        for (int i = 0; i < count; i++)
            add_record(&writer, batch, i, ms);
        batch_finish(&writer, &meta, out);
        buf_free(&writer.records);
    }
    batch_stamp(out->data, batch->base, batch->epoch);
}

/* Producer -1 has no id. */
static void append(struct source_cluster *source, struct source_partition *partition, int producer, bool ends)
{
    struct world *world = source->world;
    const struct source_batch *last = producer < 0 ? NULL : last_of(partition, producer);
    struct source_batch *batch = mem_zalloc(sizeof *batch);
    bool open = producer >= 0 && source_is_open(partition, producer);
    bool bumps = last && !open && world_draw(world, 10) == 0;
    int count = ends || world_draw(world, 2) ? 1 : (int)world_between(world, 1, SOURCE_RECORDS);
    *batch = (struct source_batch){.base = partition->end,
                                   .next = partition->end + count,
                                   .epoch = partition->epoch,
                                   .histories = partition->history,
                                   .serial = ++source->serial,
                                   .producer = producer,
                                   .producer_epoch = (int16_t)(last ? last->producer_epoch + bumps : 0),
                                   .next_sequence =
                                       (last && !bumps ? last->next_sequence : 0) + (ends ? 0 : count),
                                   .transactional = open || (producer >= 0 && world_draw(world, 2)),
                                   .marker = ends,
                                   .commit = world_draw(world, 3) > 0,
                                   .kept = (1U << count) - 1};
    for (int i = 0; i < count && !ends; i++) {
        batch->keys[i] = (uint8_t)world_draw(world, 1 + world_draw(world, SOURCE_KEYS));
        batch->tombstones |= (unsigned)(world_draw(world, 6) == 0) << i;
    }
    encode(source, batch);
    vec_push(&partition->all, batch);
    vec_push(&partition->log, batch);
    partition->end = batch->next;
}

static void produce(struct source_cluster *source, struct source_partition *partition)
{
    struct world *world = source->world;
    int producer = (int)world_draw(world, SOURCE_PRODUCERS + 1) - 1;
    bool open = producer >= 0 && source_is_open(partition, producer);
    bool stopped = partition->topic->stopped || world->quiet || partition->all.count >= BATCHES_MAX;
    if (open && world_draw(world, 3) == 0)
        append(source, partition, producer, true);
    else if (!stopped && (producer < 0 || source->producer_ids[producer] >= 0))
        append(source, partition, producer, false);
}

/* ---- compaction ---- */

static void keep_records(struct source_batch *batch, unsigned kept)
{
    struct record_batch first;
    struct batch_writer writer = {0};
    struct buf out = {0};
    verify(batch_view(batch->versions.items[0].data, batch->versions.items[0].size, &first) == OK);
    for (int i = 0; i < SOURCE_RECORDS; i++)
        if (kept >> i & 1)
            add_record(&writer, batch, i, first.base_timestamp);
    int16_t attributes = (int16_t)(kept ? first.attributes : first.attributes & ~BATCH_CODEC);
    batch_rewrite(&first,
                  &(struct batch_change){attributes, 0, kept ? first.base_timestamp : -1, first.max_timestamp,
                                         writer.count, writer.records.data, writer.records.size},
                  &out);
    buf_free(&writer.records);
    vec_push(&batch->versions, out);
    batch->kept = kept;
}

struct cleaning {
    int64_t latest[SOURCE_KEYS];
    bool has_records[SOURCE_PRODUCERS]; /* In the transaction so far. */
    bool expires;                       /* Tombstones and markers do. */
};

static unsigned records_to_keep(const struct source_cluster *source, struct cleaning *cleaning,
                                struct source_batch *batch, enum fate fate)
{
    int64_t now = source->world->now_us;
    bool expired = batch->cleaned_us && now - batch->cleaned_us > 1000 * source->delete_retention_ms &&
                   cleaning->expires;
    unsigned kept = fate == FATE_ABORTED && !batch->marker ? 0 : batch->kept;
    if (!batch->cleaned_us && !(batch->marker && cleaning->has_records[batch->producer]))
        batch->cleaned_us = now;
    if (batch->marker) {
        cleaning->has_records[batch->producer] = false;
        return expired ? 0 : kept;
    }
    for (int i = 0; i < SOURCE_RECORDS; i++)
        if (cleaning->latest[batch->keys[i]] != batch->base + i || (expired && batch->tombstones >> i & 1))
            kept &= ~(1U << i);
    if (batch->transactional)
        cleaning->has_records[batch->producer] |= batch->kept != 0;
    return kept;
}

/* Like Kafka, it keeps an empty batch for the last one of a producer, and at the end of a round. */
static void compact(struct source_cluster *source, struct source_partition *partition)
{
    struct cleaning cleaning = {.expires = partition->topic->policy == SOURCE_COMPACTS};
    size_t end = source_batch_at(partition, source_stable_offset(partition));
    size_t active = 1 + (size_t)world_draw(source->world, 5);
    end = end > active ? end - active : 0;
    if (end == 0 || partition->log.items[end - 1]->next < partition->cleaned_end)
        return;
    for (size_t i = 0; i < end; i++) {
        const struct source_batch *batch = partition->log.items[i];
        for (int r = 0; !batch->marker && r < batch->next - batch->base; r++)
            if (source_fate(partition, i) == FATE_COMMITTED)
                cleaning.latest[batch->keys[r]] = batch->base + r;
    }
    for (size_t i = 0; i < end; i++) {
        struct source_batch *batch = partition->log.items[i];
        unsigned kept = records_to_keep(source, &cleaning, batch, source_fate(partition, i));
        if (kept != batch->kept)
            keep_records(batch, kept);
        batch->removed |=
            !kept && i + 1 < end && (batch->producer < 0 || last_of(partition, batch->producer) != batch);
    }
    partition->cleaned_end = partition->log.items[end - 1]->next;
    if (partition->cleaned_end > partition->highest_cleaned)
        partition->highest_cleaned = partition->cleaned_end;
    world_say(source->world, "source: %s-%d is compacted up to %lld", partition->topic->name,
              partition->index, (long long)partition->cleaned_end);
}

/* As if billions of records had been written and removed. */
static void jump(struct source_cluster *source, struct source_partition *partition)
{
    partition->end += world_between(source->world, 1, 3LL << 31);
    append(source, partition, -1, false);
    partition->cleaned_end = partition->end;
    world_say(source->world, "source: %s-%d continues at %lld", partition->topic->name, partition->index,
              (long long)partition->end);
}

/* ---- elections, truncation and deletion ---- */

static void elect(struct source_cluster *source, struct source_partition *partition)
{
    struct world *world = source->world;
    partition->former_leader = partition->leader;
    partition->former_epoch = partition->epoch;
    partition->leader =
        source_last_machine(world) - (int)world_draw(world, (uint64_t)world->plan.source_brokers);
    partition->epoch += world_draw(world, 4) ? 1 : (int32_t)world_between(world, 2, 30);
    partition->stale_until_us = world->now_us + (int64_t)world_draw(world, 1000000);
    partition->behind_until_us = 0;
    while (partition->epochs.count && vec_last(&partition->epochs).offset >= partition->end)
        partition->epochs.count--;
    vec_push(&partition->epochs, ((struct epoch_start){partition->epoch, partition->end}));
    world_say(world, "source: %s leads %s-%d in epoch %d from %lld on",
              world->machines[partition->leader].host, partition->topic->name, partition->index,
              partition->epoch, (long long)partition->end);
}

static void elect_cleanly(struct source_cluster *source, struct source_partition *partition)
{
    elect(source, partition);
    if (!partition->log.count || partition->topic->stopped ||
        vec_last(&partition->log)->base < partition->start)
        return;
    partition->behind_watermark = vec_last(&partition->log)->base;
    partition->behind_until_us = partition->stale_until_us;
}

static void begin_history(struct source_partition *partition, size_t kept)
{
    partition->history <<= 1;
    partition->log.count = kept;
    for (size_t i = 0; i < kept; i++)
        partition->log.items[i]->histories |= partition->history;
}

static void elect_uncleanly(struct source_cluster *source, struct source_partition *partition)
{
    size_t lost = 1 + (size_t)world_draw(source->world, 15);
    size_t kept = partition->log.count > lost ? partition->log.count - lost : 0;
    int64_t end = kept < partition->log.count ? partition->log.items[kept]->base : -1;
    if (end < partition->start || end < partition->cleaned_end || partition->history >> HISTORIES_MAX)
        return;
    world_say(source->world, "--- source: %s-%d loses %lld to %lld", partition->topic->name, partition->index,
              (long long)end, (long long)partition->end - 1);
    begin_history(partition, kept);
    partition->end = end;
    elect(source, partition);
}

/* The start offset may end up inside a batch, or at the end. */
static void trim(struct source_cluster *source, struct source_partition *partition)
{
    struct world *world = source->world;
    partition->start =
        world_draw(world, 4) ? world_between(world, partition->start, partition->end) : partition->end;
    partition->behind_until_us = 0;
    if (partition->start > partition->highest_start)
        partition->highest_start = partition->start;
    world_say(world, "source: %s-%d starts at %lld and ends at %lld", partition->topic->name,
              partition->index, (long long)partition->start, (long long)partition->end);
}

static void create_topic(struct source_cluster *source, struct source_topic *topic)
{
    struct world *world = source->world;
    put_be64(topic->id.bytes, prng_next(&world->prng));
    put_be64(topic->id.bytes + 8, prng_next(&world->prng));
    for (int32_t i = 0; i < SOURCE_PARTITIONS; i++) {
        struct source_partition *partition = &topic->partitions[i];
        partition->topic = topic;
        partition->index = i;
        begin_history(partition, 0);
        partition->history += !partition->history;
        partition->start = partition->end = partition->cleaned_end = 0;
        partition->epoch = -1;
        elect(source, partition);
        partition->stale_until_us = 0;
    }
}

static void recreate(struct source_cluster *source, struct source_topic *topic)
{
    world_say(source->world, "--- source: %s is deleted and created again", topic->name);
    topic->recreated = true;
    topic->absent_until_us = source->world->now_us + (int64_t)world_draw(source->world, 2000000);
    create_topic(source, topic);
}

/* ---- what happens next ---- */

static void disturb(struct source_cluster *source, struct source_partition *partition)
{
    struct world *world = source->world;
    struct source_topic *topic = partition->topic;
    bool gaps = topic->policy != SOURCE_DELETES, changes = !topic->stopped;
    uint64_t what = world_draw(world, 100);
    /* Without epochs or ids a mirror can only compare its last batch, which compaction may have removed. */
    if (what < 25)
        elect_cleanly(source, partition);
    else if (what < 55 && gaps)
        compact(source, partition);
    else if (what >= 55 && what < 70 && changes && source->trims)
        trim(source, partition);
    else if (what >= 70 && what < 78 && changes && source->truncates &&
             !excused(gaps && !source->release->tells_epoch_ends,
                      "L1: no truncation of a topic with gaps without OffsetForLeaderEpoch"))
        elect_uncleanly(source, partition);
    else if (what >= 78 && what < 81 && changes && source->recreates && !topic->recreated &&
             !excused(gaps && !source->release->has_ids,
                      "L1: no recreation of a topic with gaps without topic ids"))
        recreate(source, topic);
    else if (what >= 81 && what < 84 && changes && source->jumps && gaps)
        jump(source, partition);
    else if (what >= 84 && what < 86 && changes && topic->partition_count < SOURCE_PARTITIONS)
        topic->partition_count++;
    else if (what >= 92 && source->has_outages)
        process_kill(&world->machines[partition->leader]);
}

static void on_step(struct timer *timer)
{
    struct source_cluster *source = container_of(timer, struct source_cluster, step);
    struct world *world = source->world;
    struct source_partition *partition = source_any_partition(world);
    if (world->now_us >= partition->topic->absent_until_us) {
        mirror_offsets_step(world, partition);
        if (!world->mended && world_draw(world, 6) == 0)
            disturb(source, partition);
        else
            produce(source, partition);
    }
    for (int i = 0; i < world->plan.source_brokers; i++)
        if (world->machines[source_last_machine(world) - i].process)
            process_wake(world->machines[source_last_machine(world) - i].process, 1);
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, 2 * source->pause_us));
}

void source_stop_writers(struct world *world, struct source_topic *topic)
{
    bool has_gaps =
        plan_has(&world->plan, WITH_LOST_TAILS) && topic->policy == SOURCE_COMPACTS && !topic->stopped;
    topic->stopped = true;

    for (int i = 0; i < SOURCE_PARTITIONS; i++) {
        topic->partitions[i].behind_until_us = 0;
        if (has_gaps)
            final_gap_add(world, &topic->partitions[i]);
    }
}

void source_share_ids(struct source_cluster *source, int64_t first, int64_t second)
{
    source->producer_ids[0] = first;
    source->producer_ids[1] = second;
    timer_set(&source->world->events, &source->step, source->world->now_us + 1);
}

void source_begin(struct world *world)
{
    struct source_cluster *source = world->source = mem_zalloc(sizeof *source);
    source->world = world;
    source->producer_ids[2] =
        plan_has(&world->plan, WITH_PROMOTION) ? -1 : 1LL << 40; /* See mirror_txns.c. */
    source->step.fire = on_step;
    source->release = &releases[world_draw(world, countof(releases))];
    source->topic_count = 1 + (int)world_draw(world, SOURCE_TOPICS);
    source->truncates = world_draw(world, 2) && !plan_has(&world->plan, WITH_ORDINARY);
    source->recreates = world_draw(world, 6) == 0 && !plan_has(&world->plan, WITH_ORDINARY);
    source->trims = world_draw(world, 2);
    source->jumps = world_draw(world, 4) == 0;
    source->has_outages = world_draw(world, 3) == 0;
    source->pause_us = world_draw(world, 2) ? 30000 : 100000;
    source->delete_retention_ms = (const int64_t[]){200, 1000, 5000, 86400000}[world_draw(world, 4)];
    /* A mirror that misses markers truncates and copies again, and then reports those records as lost. */
    if (excused(plan_has(&world->plan, WITH_ORDINARY), "H3: a mirror's source keeps its markers for a day"))
        source->delete_retention_ms = 86400000;
    world_say(world, "source: Kafka %s, delete.retention.ms=%lld", source->release->name,
              (long long)source->delete_retention_ms);
    for (int i = 0; i < source->topic_count; i++) {
        struct source_topic *topic = &source->topics[i];
        topic->name = i ? "m1" : "m0";
        topic->partition_count = 1 + (int32_t)world_draw(world, 2);
        topic->policy = world_draw(world, 8) == 0 ? SOURCE_ONCE_COMPACTED : SOURCE_DELETES;
        if (world->plan.compact && world_draw(world, 4))
            topic->policy = SOURCE_COMPACTS;
        world_say(world, "source: %s has policy %d", topic->name, (int)topic->policy);
        create_topic(source, topic);
    }
}

static void free_partition(struct source_partition *partition)
{
    for (size_t i = 0; i < partition->all.count; i++) {
        struct source_batch *batch = partition->all.items[i];
        for (size_t v = 0; v < batch->versions.count; v++)
            buf_free(&batch->versions.items[v]);
        vec_free(&batch->versions);
        mem_free(batch);
    }
    vec_free(&partition->all);
    vec_free(&partition->log);
    vec_free(&partition->epochs);
    vec_free(&partition->commits);
}

void source_end(struct world *world)
{
    for (int t = 0; t < SOURCE_TOPICS; t++)
        for (int p = 0; p < SOURCE_PARTITIONS; p++)
            free_partition(&world->source->topics[t].partitions[p]);
    timer_cancel(&world->events, &world->source->step);
    mem_free(world->source);
    world->source = NULL;
}

bool source_is_part_of(const struct record_batch *batch, const struct source_batch *of)
{
    struct record_iter iter;
    struct record record;
    struct record_batch first;
    verify(batch_view(of->versions.items[0].data, of->versions.items[0].size, &first) == OK);
    bool same = batch->producer_id == first.producer_id && batch->producer_epoch == first.producer_epoch &&
                batch->base_sequence == first.base_sequence && batch->max_timestamp == first.max_timestamp;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && same && !of->marker && record_next(&iter, &record)) {
        int64_t index = record.offset - of->base;
        same = record.key.size == 1 && record.key.data[0] == of->keys[index] &&
               (of->tombstones >> index & 1 ? record.value.size < 0
                                            : get_be32(record.value.data) == (uint32_t)of->serial);
    }
    record_iter_free(&iter);
    return same && !err;
}
