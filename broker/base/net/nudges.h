/*
 * nudges.h - a connection between nodes that loses packets is kept busy.
 *
 * WHY. TCP notices a loss at once if something that was sent later arrives (RFC 8985). But nodes take turns:
 * a question, its answer, the next question. So what gets lost is often the last that was said, and TCP waits
 * for its time-out (shell/tcp.h), twice as long the next time, and afterwards it begins with one packet.
 * Where much is lost a line then stands still nearly all the time.
 *
 * A nudge is a request that means nothing (ApiVersions), sent when an answer is waited for and nothing comes.
 * It tells the other side what has arrived, and it and its answer are that "something later" in both
 * directions. They are ordinary bytes: the kernel's congestion control still decides what leaves.
 *
 * COST. Each packet that was lost pays for some nudges, and nothing else does. So a good line has none, and
 * they soon die out where less than one in NUDGES_A_LOSS is lost. No quota counts them; the metrics of
 * requests do, with the time for which their answers stood behind another.
 *
 * PURE arithmetic; peer.c sends them.
 */
#ifndef BROKER_NET_NUDGES_H
#define BROKER_NET_NUDGES_H

#include "common/env.h"

enum {
    NUDGE_ID = -1,             /* Their correlation id, which no call has. */
    NUDGE_VERSION = INT16_MAX, /* One that nobody has gets the shortest answer (KIP-511). */
    NUDGE_MS = 20, /* So long a silence lasts, and a millisecond more for each that was in vain. */
    NUDGES_A_LOSS = 20,
    NUDGES_SAVED_MAX = 250,
    NUDGES_IN_VAIN_MAX = 100, /* They may wait behind a call, and a node takes 128 requests at a time. */
};

struct nudges {
    int paid; /* So many may be sent. */
    int unanswered;
    int in_vain;       /* Sent since anything came; the owner sets it back. */
    uint32_t losses;   /* What the socket said... */
    int64_t looked_ms; /* ...at that time. */
};

/* A silence begins. Yields when it is long enough for a nudge; INT64_MAX: there is to be none. */
int64_t nudges_due_ms(struct nudges *nudges, struct socket *socket, int64_t now_ms);
void nudges_note_sent(struct nudges *nudges);
bool nudges_note_answer(struct nudges *nudges); /* false: none was asked for. */
/* The connection has ended. The next one goes over the same line, so what is paid stays so. */
void nudges_note_end(struct nudges *nudges);

#endif
