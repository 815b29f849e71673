/*
 * safety.h - the state of the checks that the quorum calls, and what they share; README.md lists them.
 *
 * Each check is explained at the top of the file of its name.
 *
 * OWNER: the node, which hands it and SAFETY_CHECKS to its quorum. THREAD: the control loop.
 */
#ifndef BROKER_SAFETY_SAFETY_H
#define BROKER_SAFETY_SAFETY_H

#include "broker/core/quorum/quorum.h"
#include "broker/core/safety/committed_batch.h"

enum { CLAIM_ADDRESS_MAX = HOST_MAX + sizeof ":65535" };

struct id_claim {
    struct uuid process_id; /* Unlike the incarnation id, it stays when the broker registers again. */
    bool has_history;       /* The metadata log had records when the process started. */
    struct peer leader;     /* A second connection to the quorum leader. */
    struct timer timer;     /* For the next call on that connection. */
    int64_t rejected_ms; /* Since when registrations are rejected as duplicates, plus one; 0: they are not. */
    int64_t log_again_ms; /* When to log that the leader lets this process wait; 0: it does not. */
};

struct id_holders {
    struct map ids; /* Node id -> struct held_id. */
    int32_t epoch;  /* In which this node has led while it collected them. */
    int64_t epoch_ms;
};

#define SECOND_CLUSTER_FILE "second-cluster"

/* The error of a Fetch response by which a controller stops the other nodes of its cluster. */
enum { SECOND_CLUSTER_ERROR = KE_INVALID_REGISTRATION };

struct second_cluster {
    int64_t first_batch_ms;  /* The timestamp of the log's first batch; 0: a snapshot has replaced it. */
    bool is_founder;         /* This process began with an empty log, and is among the first voters. */
    bool was_late_voter;     /* This cluster's own log has had this node as a voter without a directory. */
    bool has_stopped_caller; /* It has told a node of a newer cluster to shut down. */
    bool is_stopping;
    struct timer timer; /* Ends the process. */
};

enum founding_state { FOUNDING_MEMBER, FOUNDING_LISTENING, FOUNDING_FREE, FOUNDING_CALLED };

struct founding {
    enum founding_state state;
    struct timer timer;
    int64_t wait_left_ms; /* Counted in steps of the timer, so that a stalled process loses none of it. */
    uint64_t rounds;      /* How often this node has called unreachable controllers. */
    int64_t conflict_until_ms; /* Until this time the node reports that another cluster is calling it. */
    bool is_forbidden;         /* The config or the marker file says that the cluster exists already. */
    bool is_marked;            /* The marker file is up to date. */
    int64_t mark_again_ms;     /* When to try again to write the marker file; 0: no attempt has failed. */
};

enum { CLOCKS_OFF_MAX = 16 };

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

struct safety {
    struct quorum *quorum;
    struct buf offered_snapshot; /* What has arrived of it; see recovered.h. */
    struct committed_batch committed_batch;
    struct id_claim claim;
    struct id_holders holders;
    struct second_cluster second_cluster;
    struct founding founding;
    struct clocks clocks;
};

extern const struct safety_check *const SAFETY_CHECKS[]; /* It ends with NULL. */
extern const struct safety_check RECOVERED_CHECK, COMMITTED_BATCH_CHECK, ID_CLAIM_CHECK, ID_HOLDERS_CHECK,
    SECOND_CLUSTER_CHECK, OTHER_RESTORE_CHECK, FOUNDING_CHECK, MOVED_METADATA_CHECK, CLOCKS_CHECK;

/* Does the request name a cluster id, and this node has another? */
bool safety_is_other_cluster(const struct quorum *quorum, struct str cluster_id);

/* A MARKER is a file in the metadata directory that keeps the node from starting. */
bool safety_write_marker(const struct quorum *quorum, const char *name, char path[SEGMENT_PATH_MAX]);
/* ERR_INVALID: it exists, and `why` has its path for the caller to go on. Another error: it may exist. */
NODISCARD enum err safety_refuse_marker(const struct quorum *quorum, const char *name, struct buf *why);

/* ---- id_claim.c ---- */
struct str id_claim_address(struct str host, int port, char text[static CLAIM_ADDRESS_MAX]);
struct str id_claim_own_address(const struct quorum *quorum, struct arena *arena);
/* Introduces this process to the quorum leader, on a connection where no fetch is waiting. */
void id_claim_call_leader(struct quorum *quorum);
/* The controller's response to a broker registration. It may end the process. */
void id_claim_on_registration(struct quorum *quorum, int16_t error);

/* ---- founding.c, formation_marker.c ---- */
/* Sees a fetch before its cluster id is checked. An error: the sender has another log, and has to keep it. */
int16_t founding_on_fetch(struct quorum *quorum, struct request *request);
const char *formation_marker_path(const struct quorum *quorum); /* NULL: this node keeps no marker. */
/* Sets `founding.is_forbidden`. An error: the file may exist, and cannot be read. */
NODISCARD enum err formation_marker_open(struct quorum *quorum, struct buf *why);
/* Writes the file once the cluster has an id, and tries again every ten seconds if that fails. */
void formation_marker_settle(struct quorum *quorum);
void formation_marker_findings(struct quorum *quorum, const struct safety_report *report);

#endif
