/*
 * keys.h - compacted topics: what may be missing from them, and what not.
 *
 *   C1  the last committed record of each key stays, whatever died while the log was cleaned
 *   C2  what stays is as it was, at the offset that it had
 */
#ifndef TESTS_SIM_KEYS_H
#define TESTS_SIM_KEYS_H

#include "tests/sim/truth.h"

struct keyed {    /* By offset. */
    uint32_t key; /* 0: no record stands there, or one that nobody will miss. */
    uint32_t crc;
    bool is_tombstone, is_marker;
    int64_t producer_id;
};

struct keyed keys_at(const struct history *history, int64_t offset);
bool keys_is_last_tombstone(const struct history *history, int64_t offset);

void keys_note(struct history *history, const struct record_batch *batch); /* It is committed. */
void keys_decided(struct history *history, const struct committed *batch); /* So is its transaction. */
/* `who` gets this batch as the next one after what ended before `from`. */
void keys_check(const struct world *world, const struct history *history, int64_t from,
                const struct record_batch *batch, const char *who);
bool keys_may_miss(const struct history *history, int64_t offset); /* Compaction may have removed it. */
void keys_free(struct history *history);

#endif
