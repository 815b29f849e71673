/*
 * names.h - may a topic be auto-created, or will a mirror copy one of that name?
 *
 * WHY. An empty, writable topic would keep the mirror from copying the source's, and split its producers
 * between two clusters. A mirror usually selects every name, and the source may have created the topic a
 * moment ago, so the broker that is about to create it asks the source.
 *
 *     PENDING --the source shows the mirror no such topic-->  FREE
 *     PENDING --it has the topic, or does not respond-->      RESERVED
 *
 * Both results expire. INVARIANTS (mirror_names_check). The number of names is bounded, and the timer is set
 * while there are any. OWNER: struct mirror. THREAD: the control loop.
 */
#ifndef BROKER_MIRROR_NAMES_H
#define BROKER_MIRROR_NAMES_H

#include "broker/services/mirror/mirrors.h"

/* Is the result known for this name? If not, the sources are asked. */
bool mirror_names_know(struct mirrors *mirrors, struct str topic);
/* NULL: the topic may be auto-created now. Otherwise why not; the caller tries again later. */
const char *mirror_names_refusal(struct mirrors *mirrors, struct str topic);

void mirror_names_close(struct mirror *mirror); /* Before mirror->access goes. */
void mirror_names_check(const struct mirror *mirror);

#endif
