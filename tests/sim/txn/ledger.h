/*
 * ledger.h - transactions as the committed logs have them, and whether they keep their promise.
 *
 * Copiers write down which records of which partition they have copied. Read in order, without what was
 * aborted, these notes must go on where the last one ended: no record is missing, and none is there twice.
 * That can only be so if outputs and offsets became visible together, or not at all, and no zombie wrote.
 *
 *   T1  exactly once                      T3  every transaction ends, and readers of committed data see the
 * end T2  readers of committed data see     T4  a producer is fenced by a later life or by time, not before
 *       that, and all of it
 */
#ifndef TESTS_SIM_LEDGER_H
#define TESTS_SIM_LEDGER_H

#include "tests/sim/truth.h"

struct copied { /* What a copier's record says, and nothing else stands in it. */
    struct place from;
    uint8_t first[8], next[8]; /* Offsets, big endian. */
};

void ledger_note(struct world *world, struct history *history, const struct record_batch *batch);
/* A reader of committed data was shown this batch, or told to pass over it. */
void ledger_read(struct world *world, struct place place, const struct record_batch *batch, bool hidden,
                 const char *who);
bool ledger_is_closed(const struct world *world, struct buf *why); /* No transaction is open. */
void ledger_free(struct history *history);

#endif
