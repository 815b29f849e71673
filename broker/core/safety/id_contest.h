/*
 * id_contest.h - which of the processes with one node id has it, as the quorum leader sees their fetches.
 *
 * The holder is the process whose fetches count. While it is present, another process is a challenger, which
 * waits. A fetch can arrive long after its process has died, so one fetch proves nothing. A challenger is
 * refused only when it and the holder have fetched in turn, CONTEST_ROUNDS times and for CONTEST_MS. If the
 * holder's connection closes or it falls silent first, the next process to fetch takes its place. A
 * challenger that has overlapped with the holder has to wait for the silence, because the holder may only be
 * restarting.
 *
 * A new leader may hear the wrong process first. So one with a higher rank takes the place at once.
 *
 * PURE. INVARIANT: the holder is never refused, and neither is a process that has not overlapped with one.
 */
#ifndef BROKER_SAFETY_ID_CONTEST_H
#define BROKER_SAFETY_ID_CONTEST_H

#include "common/uuid.h"

enum { CONTEST_ROUNDS = 3, CONTEST_MS = 1000, CONTEST_CHALLENGERS_MAX = 4 };

enum contest_verdict { CONTEST_ACCEPT, CONTEST_WAIT, CONTEST_REFUSE };

struct contest_fetch {
    struct uuid process;
    int rank;
    int64_t now_ms;
    int64_t silence_ms; /* After this time without a fetch, the holder counts as gone. */
    int64_t delay_ms;   /* How long this process leaves a free id to others, from its first fetch on. */
};

struct contest_challenger {
    struct uuid process; /* Zero: the entry is unused. */
    int64_t first_ms, last_ms;
    int64_t overlap_ms;      /* When it first met the present holder. */
    uint64_t holder_fetches; /* The contest's `fetches` at its last fetch. */
    int rounds;              /* How often the holder has fetched between two of its fetches. */
};

/* All zero: nobody holds the id. */
struct id_contest {
    bool is_held;
    struct uuid holder;
    int rank;
    int64_t fetched_ms;
    uint64_t fetches;
    struct contest_challenger challengers[CONTEST_CHALLENGERS_MAX];
};

/* `fetch->process` must not be zero. */
enum contest_verdict id_contest_on_fetch(struct id_contest *contest, const struct contest_fetch *fetch);

#endif
