/*
 * epochs.h - where each leader's epoch begins in a log (KIP-101, KIP-279).
 *
 * WHY. After a change of leader two logs may differ at their ends. Comparing the epochs' end offsets
 * finds the last point that they share, which a high watermark cannot do.
 *
 * INVARIANTS: epochs and start offsets both ascend strictly.
 */
#ifndef COMMON_EPOCHS_H
#define COMMON_EPOCHS_H

#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

struct epoch_start {
    int32_t epoch;
    int64_t offset; /* Of the first record of the epoch. */
};

struct epochs {
    VEC(struct epoch_start) list;
};

/* A record of `epoch` stands at `offset`. Most calls change nothing; true: this one did. */
bool epochs_note(struct epochs *epochs, int32_t epoch, int64_t offset);

/*
 * The end of the largest epoch that is not above `epoch`, in a log that ends at `log_end`.
 * Below the first one: that one's start, since what came before it is gone. {-1, -1}: above the last one.
 */
struct epoch_start epochs_end_of(const struct epochs *epochs, int32_t epoch, int64_t log_end);

/* May a record of `epoch` not follow one of `last`? Records without an epoch (below 0) come before all
 * others. */
static inline bool epoch_falls(int32_t last, int32_t epoch)
{
    return last >= 0 && epoch < last;
}

int32_t epochs_at(const struct epochs *epochs, int64_t offset); /* -1: unknown. */
int32_t epochs_last(const struct epochs *epochs);               /* -1: none. */
bool epochs_cut_end(struct epochs *epochs, int64_t end);        /* true: something went. */
/* The last one that begins there or before stays as it is: of which epoch the deleted records were still
 * counts. */
bool epochs_cut_start(struct epochs *epochs, int64_t start);
bool epochs_eq(const struct epochs *a, const struct epochs *b);
void epochs_free(struct epochs *epochs);

#endif
