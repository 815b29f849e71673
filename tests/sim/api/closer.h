/*
 * closer.h - an operator who lists clients' connections and closes them, while they migrate and fail over.
 *
 *     list --some of the ids, or all of the broker--> close --> list those ids again
 *
 * No listing has a connection twice, and none that a broker has reported as closed is open afterwards. The
 * other invariants tell whether closing loses anything. All of this needs the feature `closed-connections`.
 */
#ifndef TESTS_SIM_CLOSER_H
#define TESTS_SIM_CLOSER_H

#include "tests/sim/client.h"

enum { CLOSER_IDS_MAX = 16, CLOSER_ID_TEXT = 48 };

struct closer {
    struct client *client;
    struct timer next;
    int32_t broker;
    int id_count;
    char ids[CLOSER_IDS_MAX][CLOSER_ID_TEXT];
};

void closer_start(struct closer *closer, struct client *client);

#endif
