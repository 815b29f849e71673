/*
 * taker.h - a command as a member of a share group (KIP-932).
 *
 * Nobody owns a partition there. Each leader lends us records, which go to the reader's on_record at once,
 * and the next question tells it what becomes of them. What it is not told of comes again, to us or to
 * others: so nothing is lost when one side dies, and little is doubled.
 *
 * The other half of the work, talking to the coordinator, is that of any member (member.h).
 */
#ifndef BROKER_CLIENT_TAKER_H
#define BROKER_CLIENT_TAKER_H

#include "broker/tools/client/member.h"

enum fate { FATE_GAP, FATE_ACCEPT, FATE_RELEASE, FATE_REJECT }; /* Of a record, as in the request. */

struct lent { /* Records whose leader has to be told. */
    int64_t first, last;
    enum fate fate;
};

struct stand {              /* A partition that is read. */
    struct reading reading; /* What on_record is told of it. */
    int32_t broker;         /* In whose session it is; -1: in none. */
    bool wanted;
    VEC(struct lent) lent;
};

struct taker {
    struct member member; /* Set its `flush`: what was printed is told only then. */
    VEC(struct stand *) stands;
    struct map places;   /* struct partition_key -> struct stand */
    struct map sessions; /* Broker id -> struct session */
    int32_t records_max; /* In one answer. May get less, when only so many are wanted. */
    enum fate fate;      /* Of the record in on_record, which may change it. */
};

void taker_init(struct taker *taker, struct reader *reader, const char *group);
void taker_subscribe(struct taker *taker, const char *topic);
void taker_turn(struct taker *taker);             /* Does what is due. */
int64_t taker_due_ms(const struct taker *taker);  /* When taker_turn() has something to do. */
void taker_leave(struct taker *taker, bool tell); /* `tell` what became of the last records; frees it. */

#endif
