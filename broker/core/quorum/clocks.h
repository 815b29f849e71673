/*
 * clocks.h - the quorum leader compares the nodes' clocks, and tells each node the agreed time.
 *
 * Every metadata fetch has its sender's wall clock. Every response has the range of replica/cluster_time.h
 * and the clocks that are off. Both are tagged fields, which older nodes ignore. A delay only makes a time
 * seem earlier, so it deletes nothing. Both also have the bound of replica/cut_clock.h while it is ahead.
 *
 * WHOSE CLOCKS COUNT. Those of a majority of the voters. Fewer than three voters cannot outvote one of their
 * own, so there the registered brokers count too, and it takes a majority of the nodes that are fetching.
 *
 * THE RECORDED TIME. The agreed time follows those clocks at once, however far they step. The controller
 * writes it to the metadata (clock_record.h) at intervals and after a step, which is how metadata/time_gaps.h
 * learns of gaps.
 *
 * AN ONLY VOTER can lead while all other nodes are down. After a restart it then goes on from the recorded
 * time, which it also writes when the last other node stops fetching. Its retention is late by the time that
 * it missed, until another node is back.
 *
 * LIMITS. One clock for each voter and registered broker. A response names CLOCKS_OFF_MAX at most.
 * OWNER: struct quorum, by value. THREAD: the control loop.
 */
#ifndef BROKER_QUORUM_CLOCKS_H
#define BROKER_QUORUM_CLOCKS_H

#include "common/arena.h"
#include "common/map.h"

enum { CLOCKS_OFF_MAX = 16 };

struct quorum;
struct fetch_request;
struct fetch_response;

struct clock_off {
    int32_t node_id;
    int64_t ahead_ms; /* Of the earliest agreed time; negative if it is behind. */
    bool is_disputed; /* As many clocks agree with it as disagree. */
};

struct clocks {
    struct map samples; /* On the leader: node id -> the clock in its last fetch. */
    int64_t review_ms;  /* When the leader next compares them. */
    bool had_others;    /* Another node's clock has counted since the time was last recorded. */
    bool is_own_off;    /* It was logged that this node's clock is off. */
    struct clock_off off[CLOCKS_OFF_MAX];
    size_t off_count;
};

/* On the leader. */
void clocks_on_fetch(struct quorum *quorum, int32_t node_id, const struct fetch_request *request);
void clocks_on_controller_start(struct quorum *quorum); /* Before its first decision. */
void clocks_brief_controller(const struct quorum *quorum);
void clocks_brief_deletions(const struct quorum *quorum); /* Before deleted topics are reviewed. */
void clocks_put(const struct quorum *quorum, struct arena *arena, struct fetch_response *response);

/* On a follower. */
void clocks_ask(const struct quorum *quorum, struct fetch_request *request);
/* Takes the leader's response to a fetch that was sent at `asked_ms`. */
void clocks_on_response(struct quorum *quorum, const struct fetch_response *response, int64_t asked_ms);

/* Has this node's clock passed the agreed time by more than the tolerance, or is no time agreed? */
bool clocks_own_may_be_ahead(const struct quorum *quorum);

void clocks_settle(struct quorum *quorum); /* It may append metadata. */
void clocks_free(struct clocks *clocks);

#endif
