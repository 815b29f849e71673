/*
 * pattern.h - regular expressions, as in subscriptions that the coordinator matches.
 *
 * A name must match as a whole. Matching is bounded, since clients choose the pattern: one that would take
 * too long matches nothing. What it takes is counted in steps: one for each item of the pattern that is tried
 * somewhere in the name, which at worst looks through the rest of it.
 */
#ifndef COMMON_PATTERN_H
#define COMMON_PATTERN_H

#include "common/buf.h"

struct pattern;

enum { PATTERN_STEPS = 10000 }; /* As many as a name may take. */

/* NULL: it is not a regular expression; `why` says where it breaks off. */
struct pattern *pattern_new(struct str text, struct buf *why);
bool pattern_matches(const struct pattern *pattern, struct str name);
/* The same with so many steps, of which it takes off what it needed. Below zero: they were not enough. */
bool pattern_matches_in(const struct pattern *pattern, struct str name, int *steps);
/* The memory that it takes: "(a{99}){99}" is short, and means much. */
size_t pattern_room(const struct pattern *pattern);
void pattern_free(struct pattern *pattern);

#endif
