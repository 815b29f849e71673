/*
 * state_writer.h - a background thread writes quorum-state, so that the control loop goes on meanwhile.
 *
 * One write is in progress at a time. It has one of three reasons:
 *
 *   - Raft's durable state has changed (raft->save). Until the file has it, this node sends no request of
 *     Raft, responds to no Vote or BeginQuorumEpoch, appends nothing, and its election timer stands still
 * (R2).
 *   - The log is about to be truncated, and neither file may say that it was flushed further. The node does
 *     not fetch meanwhile, and truncates when the leader's next response says the same.
 *   - The log was flushed further, at most every few seconds. Nothing waits for that.
 *
 *   idle --a reason--> WRITING --it has ended--> idle; raft->save stays set if the state has changed again
 *
 * After a failure that may pass, the node resigns, drops what it was about to send, and tries again.
 *
 * INVARIANTS (state_writer_check). Responses are held only while raft->save is set. The log is not flushed
 * while a truncation is being prepared. OWNER: struct quorum, by value. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_STATE_WRITER_H
#define BROKER_QUORUM_STATE_WRITER_H

#include "broker/base/net/conn.h"
#include "common/vec.h"

struct quorum;

enum truncation_step { TRUNCATION_NONE, TRUNCATION_DUE, TRUNCATION_ALLOWED };

struct state_writer {
    struct state_write *write;  /* NULL: it is idle. */
    int64_t begun_ms, ended_ms; /* Of the last write. */
    int64_t complained_ms; /* When a failure was last logged, plus one; 0: the last write has ended well. */
    enum truncation_step truncation;
    int64_t truncation_offset;
    VEC(struct request *) held; /* Their responses are prepared. */
};

/* Begins a write if one is due. false: nothing that builds on Raft's state may happen yet. */
bool state_writer_settle(struct quorum *quorum);
/* Does the node wait for a write that is in progress? */
bool state_writer_is_awaited(const struct quorum *quorum);
/* Has it waited for so long that other brokers should take over? */
bool state_writer_hangs(const struct quorum *quorum);
/* Responds once the current state is durable, or closes the connection. */
void state_writer_reply(struct quorum *quorum, struct request *request, const void *response);

/* May the log be truncated to `offset` at once? false: the files are being prepared. */
bool state_writer_allows_truncation(struct quorum *quorum, int64_t offset);
void state_writer_end_truncation(struct quorum *quorum); /* Also before the log is flushed again. */

/* These two wait for the disk, and need an idle writer: at the start, and for a fetched snapshot. */
NODISCARD enum err state_writer_save_now(struct quorum *quorum);
NODISCARD enum err state_writer_lower_now(struct quorum *quorum, int64_t offset);

void state_writer_free(struct quorum *quorum);
void state_writer_check(const struct quorum *quorum);

#endif
