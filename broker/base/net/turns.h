/*
 * turns.h - how long clients may keep a node busy before it looks after everything else again.
 *
 * WHY. One thread answers all requests of a node. A client that asks for much at a time, or for what is dear,
 * would hold up heartbeats, replicas and everybody else. So each connection has a share of a turn, and all of
 * them together have an end. Who still has something to say then stands in a line, is not read, and goes on
 * in one of the next turns. His requests are answered in their order, as ever.
 *
 * EACH AMONG HIS LIKE. There is a line for each rank of what a visit has lately cost, and each line has time
 * of its own in every turn. So a modest request waits for one share of each dearer line, however many clients
 * stand there; and who makes himself cheap enough to stand beside it has little time left to take from it.
 * With two ranks only, a crowd just below the border would hold up the modest for all its shares. So would
 * one that was modest and then asks for much at a time: such a visit is ended early, and goes on a rank
 * lower. What is left: ranks go by the past, so who asks for one dear thing among many cheap ones is heard as
 * a modest one.
 *
 * The time of a single request says little, as the machine may have turned to something else meanwhile. It
 * likes to do so when an answer is sent, which is why that is not counted. And who is cheap as a rule is
 * excused now and then: or one interruption would make him wait behind a whole crowd, visit after visit,
 * until it is forgotten. Fair queueing would not help him there: he may well need as much time in all as each
 * of the crowd gets.
 *
 * Brokers at a listener of their own, and controllers, never wait here. Large requests and responses also
 * take turns by their bytes: see bulk.h.
 */
#ifndef BROKER_NET_TURNS_H
#define BROKER_NET_TURNS_H

#include "common/list.h"

#include <stdbool.h>
#include <stdint.h>

enum rank { RANK_MODEST, RANK_MIDDLING, RANK_DEAR, RANKS };

struct conn;
struct server;

struct turns {
    int64_t begun_ns;     /* When the first client spoke in this turn; 0: nobody has. */
    struct conn *speaker; /* Who is heard now, or called to speak... */
    int64_t asked_ns;     /* ...when his request came; 0: he has the answer... */
    int64_t spent_ns;     /* ...and what was spent on those before... */
    int asked_count;      /* ...together with this one. */
    int64_t longest_ns;   /* Of one of them. */
    /* Who came when the turn was over, had more to say than fits into a share, or is dear. */
    struct list lines[RANKS];
};

void turns_init(struct turns *turns);
void turns_welcome(struct conn *conn); /* It is new. */
/* It has something to say. false: it has to wait, and must not be read until its line has brought it here. */
bool turns_admit(struct conn *conn);
void turns_ask(struct conn *conn, int64_t now_ns);    /* A request has come... */
void turns_answer(struct conn *conn, int64_t now_ns); /* ...and all is done for it but to send the answer. */
void turns_check(struct conn *conn);                  /* Was that enough for now? */
void turns_end(struct conn *conn);                    /* It has said what it could. */
/* At the end of each turn. true: somebody was heard, so there may be more to settle. */
bool turns_go_on(struct server *server);

/* Does anybody stand in a line? */
static inline bool turns_wait(const struct turns *turns)
{
    return !list_empty(&turns->lines[RANK_MODEST]) || !list_empty(&turns->lines[RANK_MIDDLING]) ||
           !list_empty(&turns->lines[RANK_DEAR]);
}

#endif
