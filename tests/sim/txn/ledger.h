/*
 * ledger.h - transactions as the committed logs have them, and whether they keep their promise.
 *
 * Copiers write down which records of which partition they have copied. Without what was aborted, these notes
 * must name each record once. That can only be so if outputs and offsets became visible together, or not at
 * all, and no zombie wrote.
 *
 * Within one output topic the notes are in order. A deleted topic that is kept may show its last ones long
 * after its successor has shown later ones, and one that is gone takes its undecided notes with it. So the
 * copiers also tell the ledger what they have asked to commit.
 *
 *   T1  exactly once
 *   T2  readers of committed data see that, and all of it
 *   T3  every transaction ends, and readers of committed data see the end
 *   T4  a producer is fenced by a later life or by time, not before
 */
#ifndef TESTS_SIM_LEDGER_H
#define TESTS_SIM_LEDGER_H

#include "tests/sim/truth.h"

struct copied { /* What a copier's record says, and nothing else stands in it. */
    struct place from;
    uint8_t first[8], next[8]; /* Offsets, big endian. */
};

struct written_copy { /* As its copier was told. */
    int64_t first, next;
    struct place output;
    int64_t offset;
    bool is_astray; /* Produce goes by the name, and it may be in another topic than `output`. */
};

void ledger_expect(struct world *world, struct place from, struct written_copy copy); /* EndTxn is sent. */
/* The copiers' group may have been set back to this offset, and then copies the rest once more. */
void ledger_rewind(struct world *world, struct place from, int64_t offset);
void ledger_note(struct world *world, struct history *history, const struct record_batch *batch);
/* A reader of committed data was shown this batch, or told to pass over it. */
void ledger_read(struct world *world, struct place place, const struct record_batch *batch, bool hidden,
                 const char *who);
bool ledger_is_closed(const struct world *world, struct buf *why); /* No transaction is open. */
void ledger_free(struct history *history);
void ledger_free_progress(struct world *world);

#endif
