/*
 * reign.h - which copier is the producer of a transactional id, and who was before.
 *
 * Copiers take each other's ids. Whoever asks to be the producer of one fences all who were before him (T4):
 * they may not write, commit or end anything in its name any more, however late they come back. Nobody else
 * is fenced, unless his time is over.
 */
#ifndef TESTS_SIM_REIGN_H
#define TESTS_SIM_REIGN_H

#include "tests/sim/truth.h"

struct claim {        /* Of a copier. */
    int number;       /* Of the id: the machine after which it is named; 0: it has none. */
    bool asks;        /* It wants to be the producer... */
    int64_t asked_us; /* ...and has asked for it then... */
    int64_t since_us; /* ...or it is since then... */
    int told;         /* ...the how manieth to hear so, if nobody else came in between. */
};

/* Takes an id that nobody has, or just `any`. */
void reign_choose(struct world *world, struct claim *claim, bool any);
bool reign_is_shared(const struct world *world, const struct claim *claim);

void reign_ask(struct world *world, struct claim *claim);        /* Before each time that it asks. */
void reign_lost(struct world *world, const struct claim *claim); /* No answer, but it may have got there. */
void reign_begin(struct world *world, struct claim *claim);      /* It is told that it is the producer. */
void reign_end(struct world *world, struct claim *claim);        /* It gives the id up, or is gone. */

/* Is somebody else the producer by now? When both have asked at a time, nobody can tell who was first. */
bool reign_is_over(const struct world *world, const struct claim *claim);
bool reign_may_be_over(struct world *world, const struct claim *claim);

#endif
