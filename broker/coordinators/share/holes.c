/*
 * holes.c - the offsets that compaction has removed from within batches; see sight.h.
 *
 * A member usually acquires them like records, and acknowledges them as gaps. But under
 * share.member.max.records it may get nothing else, and librdkafka then acknowledges nothing: the member
 * would be at its limit until the lock expires. So in such a group the leader archives them itself.
 */
#include "broker/coordinators/share/sight.h"

#include "protocol/record_iter.h"

enum { UNPACKED_BYTES = 8 << 20 }; /* The holes of a larger batch are left to the client. */

static void add_hole(struct sight *sight, int64_t first, int64_t last)
{
    if (first <= last)
        vec_push(&sight->holes, ((struct share_found){first, last, true}));
}

size_t holes_add(struct sight *sight, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    size_t known = sight->holes.count;
    int64_t next = batch->base_offset;

    enum err err = record_iter_init(&iter, batch, UNPACKED_BYTES);
    while (!err && record_next(&iter, &record)) {
        if (record.offset < next || record.offset > batch_last_offset(batch)) {
            err = ERR_CORRUPT;
            break;
        }
        add_hole(sight, next, record.offset - 1);
        next = record.offset + 1;
    }
    add_hole(sight, next, batch_last_offset(batch));
    if (err || iter.in.bad || !batch_crc_ok(batch))
        sight->holes.count = known;

    size_t bytes = err ? UNPACKED_BYTES : iter.unpacked.size;
    record_iter_free(&iter);
    return bytes;
}

void holes_find(const struct plog_slice *slice, int32_t *looks, struct sight *sight)
{
    for (size_t s = 0; s < sight->sparse.count && sight->sparse.items[s] < sight->found.count; s++) {
        size_t i = sight->sparse.items[s];
        int32_t begin = i > 0 ? sight->ends.items[i - 1] : 0;
        size_t size = (size_t)(sight->ends.items[i] - begin), got = 0, work = size;
        if (i > 0 && *looks <= 0) {
            sight->found.count = i;
            return;
        }
        if (sight->found.items[i].hidden || size > UNPACKED_BYTES)
            continue;

        uint8_t *data = mem_alloc(size);
        struct record_batch batch;
        if (!slice->file->ops->read(slice->file, slice->pos + begin, data, size, &got) &&
            !batch_view(data, got, &batch))
            work += holes_add(sight, &batch);
        mem_free(data);

        int32_t cost = (int32_t)(work / LOOK_BYTES);
        *looks = cost < *looks ? *looks - cost : 0;
    }
}
