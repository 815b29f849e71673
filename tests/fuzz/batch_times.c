/* batch_times.c - a batch whose timestamps, and missing offsets, are read for a share group. */
#include "broker/coordinators/share/batch_times.h"
#include "broker/coordinators/share/sight.h"
#include "common/check.h"
#include "common/mem.h"
#include "tests/fuzz/fuzz.h"

enum { UNPACKED_MAX = 1 << 20 };

static void check_holes(const struct record_batch *batch)
{
    struct sight sight = {0};
    int64_t next = batch->base_offset;
    (void)holes_add(&sight, batch);

    for (size_t i = 0; i < sight.holes.count; i++) {
        const struct share_found *hole = &sight.holes.items[i];
        verify(hole->first >= next && hole->first <= hole->last);
        next = hole->last + 1;
    }

    verify(next <= batch_last_offset(batch) + 1);
    vec_free(&sight.holes);
}

void fuzz_batch_times(const uint8_t *data, size_t size)
{
    uint8_t *source = fuzz_sign_all(data, size);
    struct record_batch batch;
    struct batch_times times = {0};

    /* A log has only batches with such offsets. */
    bool is_stored = !batch_view(source, size, &batch) && batch.base_offset >= 0 &&
                     batch.base_offset < INT64_MAX / 2 && batch.last_offset_delta >= 0;
    if (is_stored && !batch_times_read(&batch, &(struct times_want){.unpacked_max = UNPACKED_MAX}, &times)) {
        int64_t next = batch.base_offset;
        for (size_t i = 0; i < times.ranges.count; i++) {
            const struct share_delayed *range = &times.ranges.items[i];
            verify(range->first >= next && range->first <= range->last && range->timestamp >= 0);
            next = range->last + 1;
        }
        verify(next <= times.last + 1 && times.last <= batch_last_offset(&batch));
    }

    if (is_stored)
        check_holes(&batch);

    vec_free(&times.ranges);
    mem_free(source);
}
