/* last_values.c - L1: a copy has the source's transaction outcomes and last values; see mirror.h. */
#include "tests/sim/mirror/mirror.h"

#include "broker/core/replica/mirrored.h"
#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/replication.h"

struct replica {
    const struct machine *machine;
    struct plog *log;
    const struct source_partition *source;
};

static _Noreturn void fail(const struct replica *replica, const char *what, int64_t offset)
{
    world_fail(replica->machine->world, "L1", "%s-%d: %s %s (offset %lld)", replica->source->topic->name,
               replica->source->index, replica->machine->host, what, (long long)offset);
}

struct table { /* For each key the offset of its value, plus one; 0: it has none. */
    int64_t at[SOURCE_KEYS];
    bool is_removed[SOURCE_KEYS]; /* The source's cleaner has removed that record. */
};

static void table_put(struct table *table, const struct source_batch *batch, int64_t offset, int64_t start)
{
    int64_t index = offset - batch->base;
    if (offset < start)
        return;

    table->at[batch->keys[index]] = batch->tombstones >> index & 1 ? 0 : offset + 1;
    table->is_removed[batch->keys[index]] = !(batch->kept >> index & 1);
}

static void check_outcome(const struct replica *replica, const struct record_batch *batch, enum fate fate)
{
    aborted_list list = {0};
    bool hidden = false;
    if (excused(plog_aborted(replica->log, batch->base_offset, batch_next_offset(batch), &list),
                "L1: the aborted transactions could not be read"))
        return;
    for (size_t i = 0; i < list.count; i++)
        hidden |= list.items[i].producer_id == batch->producer_id;
    vec_free(&list);
    if (hidden != (fate == FATE_ABORTED))
        fail(replica, "has another outcome of a transaction than the source", batch->base_offset);
}

static void read_table(const struct replica *replica, struct table *table)
{
    const struct source_partition *source = replica->source;
    struct log_walk walk;
    log_walk_init(&walk, replica->machine, replica->log, source->start);
    while (log_walk_next(&walk) && walk.batch.base_offset < source->end) {
        size_t index = source_batch_at(source, walk.batch.base_offset);
        const struct source_batch *batch = source->log.items[index];
        struct record_iter iter;
        struct record record;
        if (walk.batch.count == 0 || batch_is_filler(&walk.batch) || batch->marker)
            continue;
        enum fate fate = source_fate(source, index);
        /* Nothing tells the outcome of a transaction whose records the source has all removed. */
        if (batch->transactional && !excused(!batch->kept && fate != FATE_ABORTED,
                                             "L1: the source has removed a transaction's batch"))
            check_outcome(replica, &walk.batch, fate);
        enum err err = record_iter_init(&iter, &walk.batch, BATCH_UNPACKED_MAX);
        while (!err && fate == FATE_COMMITTED && record_next(&iter, &record))
            table_put(table, batch, record.offset, source->start);
        record_iter_free(&iter);
    }
}

void last_values_check(const struct machine *machine, struct plog *log, const struct source_partition *source)
{
    const struct replica *replica = &(struct replica){machine, log, source};
    struct table ours = {0}, theirs = {0};
    read_table(replica, &ours);
    /* Here the cleaner may have removed a record for one that the source lost later, as in a Kafka replica.
     */
    if (excused(source->topic->policy == SOURCE_COMPACTS && source->history > 1,
                "L1: a compacted source has lost records"))
        return;
    for (size_t i = 0; i < source->log.count; i++) {
        const struct source_batch *batch = source->log.items[i];
        for (int64_t offset = batch->base; !batch->marker && offset < batch->next; offset++)
            if (source_fate(source, i) == FATE_COMMITTED)
                table_put(&theirs, batch, offset, source->start);
    }
    for (int key = 0; key < SOURCE_KEYS; key++)
        if (ours.at[key] != theirs.at[key] &&
            !excused(source->history > 1 && theirs.is_removed[key],
                     "L1: the source has removed a key's last value for records that it then lost"))
            fail(replica, "has another last value of a key than the source",
                 (ours.at[key] ? ours.at[key] : theirs.at[key]) - 1);
}
