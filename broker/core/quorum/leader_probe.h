/*
 * leader_probe.h - a follower tells a quorum leader that hangs from one behind a bad link.
 *
 * WHY. Both leave a fetch without a response. But the kernel of a process that hangs still accepts
 * connections at once, and over a slow, lossy or cut link connecting is as slow as the fetch. So while a
 * response is overdue the follower opens one connection after another to the leader. If the last of them is
 * accepted and the response is still missing, the leader hangs (raft/hang.c). In all other cases
 * controller.quorum.fetch.timeout.ms decides.
 *
 *     fetch sent   response due                             leader given up
 *         |------------|----x----x----x----x----x----x----x----x        x: a probe connects
 *             250 ms                 8 x 80 ms
 *
 * So a pause of less than 640 ms never causes an election, and a hang causes one within 900 ms.
 *
 * LOAD. The interval grows to the longest recent delay of a response, of a probe, or of this node's own
 * timer: where things were 200 ms late, the leader gets 1.6 s. A probe that is much later than that starts
 * the count again, because this node may have been paused together with the leader.
 *
 * A probe sends nothing, so it works with any version and any security protocol.
 *
 * OWNER: struct quorum, by value. THREAD: the quorum's.
 */
#ifndef BROKER_QUORUM_LEADER_PROBE_H
#define BROKER_QUORUM_LEADER_PROBE_H

#include "common/timers.h"

struct quorum;
struct socket;

/* How long a metadata fetch waits at the leader. The short wait is that of voters that probe. */
enum { FETCH_WAIT_MS = 500, FETCH_WAIT_SHORT_MS = 250 };
/* The least time from sending a fetch to giving up the leader. */
enum { LEADER_PROBE_SILENCE_MS = 890 };

struct leader_probe {
    struct timer timer;    /* Until the next probe. */
    struct socket *socket; /* The probe that is connecting; NULL: none. */
    int64_t asked_ms;      /* When the fetch was sent. */
    int64_t counting_ms;   /* When the count of probes began. */
    int64_t due_ms;        /* When the last probe was to start. */
    int accepted;
};

bool leader_probe_is_enabled(const struct quorum *quorum);
/* The max_wait_ms of this node's next metadata fetch. */
int32_t leader_probe_fetch_wait_ms(const struct quorum *quorum);
/*
 * A node whose fetches wait for `wait_ms` is due back this much sooner than the default of
 * broker.hang.timeout.ms allows for, so it can be fenced this much sooner. 0 if that config is set.
 */
int64_t leader_probe_early_ms(const struct quorum *quorum, int32_t wait_ms);

void leader_probe_start(struct quorum *quorum, int32_t wait_ms); /* A fetch was just sent. */
void leader_probe_stop(struct quorum *quorum); /* It has ended, or no longer counts. Twice is fine. */

#endif
