/* replay.c - see replay.h. */
#include "broker/core/cluster/replay.h"
#include "protocol/record_iter.h"

enum err quorum_replay(struct image *image, const struct record_batch *batch,
                       void (*apply)(void *context, const struct meta_record *record), void *context)
{
    enum err err = OK;
    if (!(batch->attributes & BATCH_CONTROL)) {
        struct record_iter iter;
        struct record record;
        struct arena arena = {0};
        err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
        while (!err && record_next(&iter, &record)) {
            struct meta_record change;
            size_t size = record.value.size > 0 ? (size_t)record.value.size : 0;
            err = meta_decode(record.value.data, size, &arena, &change);
            if (!err && !image_fits(image, &change))
                err = ERR_CORRUPT;
            if (!err && apply)
                apply(context, &change);
            else if (!err)
                image_apply(image, &change);
            arena_free(&arena);
        }
        if (!err && iter.in.bad)
            err = ERR_CORRUPT;
        record_iter_free(&iter);
    }
    /* Data loops read it, and a batch without metadata records does not pause them. */
    __atomic_store_n(&image->next_offset, batch_next_offset(batch), __ATOMIC_RELAXED);
    image->epoch = batch->leader_epoch;
    return err;
}
