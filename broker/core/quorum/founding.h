/*
 * founding.h - keeps a controller with an empty metadata log from forming a second cluster beside its own.
 *
 * WHY. The config of a cluster's first node often names no other controller. After the loss of its disk,
 * nothing on that node tells a replacement from a first start. Only the other nodes know. So they keep
 * calling the controllers that they cannot reach, and an empty controller listens before it forms a quorum.
 *
 *   LISTENING --controller.quorum.formation.wait.ms without a call--> FREE: it may form a quorum
 *   LISTENING, FREE --a node that has metadata calls before the first election--> CALLED: it may not
 *   CALLED --a leader calls it by its node id--> it follows that leader as an observer
 *   MEMBER: the process started with an epoch on disk, or the wait is 0
 *
 * An empty controller begins as CALLED if formation_marker.h says that its cluster exists.
 *
 * A call can come too late. If the caller proves that its cluster is the older one, second_cluster.h stops
 * the new one. Without that proof, a node that has formed a quorum of one in this process stops while its
 * cluster has no topic and no other broker. Any other cluster only reports the call.
 *
 * OWNER: struct quorum. THREAD: the control loop. INVARIANTS: founding_check().
 */
#ifndef BROKER_QUORUM_FOUNDING_H
#define BROKER_QUORUM_FOUNDING_H

#include "common/buf.h"
#include "common/err.h"
#include "common/timers.h"
#include "common/uuid.h"

struct quorum;
struct request;

enum founding_state { FOUNDING_MEMBER, FOUNDING_LISTENING, FOUNDING_FREE, FOUNDING_CALLED };

struct founding {
    enum founding_state state;
    struct timer timer;
    int64_t wait_left_ms; /* Counted in steps of the timer, so that a stalled process loses none of it. */
    uint64_t rounds;      /* How often this node has called unreachable controllers. */
    int64_t conflict_until_ms; /* Until this time the node reports that another cluster is calling it. */
    bool names_only_itself;    /* The config names no other controller. */
    bool is_forbidden;         /* The config or the marker file says that the cluster exists already. */
    bool is_marked;            /* The marker file is up to date. */
    int64_t mark_again_ms;     /* When to try again to write the marker file; 0: no attempt has failed. */
};

/* After raft_init() and voters_scan(). ERR_INVALID: the directory is that of a second cluster. */
NODISCARD enum err founding_open(struct quorum *quorum, struct buf *why);
void founding_settle(struct quorum *quorum);
void founding_check(const struct quorum *quorum);

/* These see each request before its cluster id is checked. */
void founding_on_vote(struct quorum *quorum, const struct request *request);
void founding_on_begin(struct quorum *quorum, const struct request *request);
/* false: the sender has another metadata log than this quorum's, and must be rejected to keep it. */
bool founding_on_fetch(struct quorum *quorum, const struct request *request);

/* Does this node have no metadata, and form no quorum because another node has some? */
bool founding_is_blocked(const struct quorum *quorum);
/* Is this node a quorum of one, and has another cluster lately taken it for one of its controllers? */
bool founding_has_conflict(const struct quorum *quorum);
/* Does the quorum have other voters, while this controller's config names none of them? */
bool founding_config_is_outdated(const struct quorum *quorum);

#endif
