/*
 * plan.h - what a seed draws: the shape of the cluster, tiny limits, the load, and what may go wrong.
 *
 * Each seed has some kinds of faults and not others, and limits so small that what is rare in life (a full
 * segment, a snapshot, a split frame) happens all the time.
 *
 * In three quarters of the seeds a node creates or deletes only one or three replicas in an iteration, and
 * leaves the rest to broker/core/replica/backlog.h.
 */
#ifndef TESTS_SIM_PLAN_H
#define TESTS_SIM_PLAN_H

#include "common/buf.h"
#include "common/prng.h"
#include "tests/sim/backup/backup_plan.h"
#include "tests/sim/balancer/balancer_plan.h"
#include "tests/sim/features.h"
#include "tests/sim/table/table_plan.h"
#include "tests/sim/tier/tier_plan.h"

enum { TOPICS_MAX = 4, GROUPS_MAX = 3, SCHEMA_CLIENTS = 3, COMMITTERS = 3 };

enum fault {
    FAULT_KILL,      /* kill -9 of a node. */
    FAULT_STOP,      /* SIGTERM, and a new start. */
    FAULT_POWER,     /* A machine loses its power. */
    FAULT_KILL_ALL,  /* All nodes at once. */
    FAULT_POWER_ALL, /* The whole room. Only when each acknowledgement waits for the disk. */
    FAULT_DISK_FUSE, /* Death at a random disk operation. */
    FAULT_PAUSE,     /* A process stands still for a while. */
    FAULT_ISOLATE,   /* One machine is cut off... */
    FAULT_HALVES,    /* ...or the network falls in two... */
    FAULT_ONE_WAY,   /* ...or packets get through in one direction only. */
    FAULT_RESET,     /* Connections break. */
    FAULT_SLOW_LINK,
    FAULT_SLOW_DISK,
    FAULT_CLOCK,  /* A wall clock jumps. */
    FAULT_SNIPER, /* Somebody dies at the worst moment, see enum target. */
    FAULT_ROT,    /* A bit flips in what is on a disk. */
    FAULT_SYNC,   /* A sync fails, and what it was about never reaches the disk. */
    FAULT_DISK,   /* A broker gets a new disk, or its old one back. */
    FAULT_COUNT,
};

struct plan {
    bool is_mixed;     /* Its seed has SEED_MIXED. */
    uint64_t features; /* Those that such a seed has drawn. */

    const struct script *script; /* See script.h; NULL in a seed's own run. */
    const char *lossy_topic;     /* That script destroys records of it, and checks it in place of truth.c. */

    int controllers, brokers, nodes; /* nodes < controllers + brokers: some are both. */
    int producers, readers, clients; /* Clients in all: these, an administrator and members. */
    int topics, partitions, replicas, min_isr;
    bool uneven;         /* Every other node's file asks for one more in sync than that. */
    bool garbage;        /* After a power failure, in files that were being written. */
    bool flush;          /* Each acknowledgement waits for the disk. It changes with `caching-changes`. */
    bool lacks_sync_all; /* Without `durable` the disks cannot have a journal. */
    int journal_bytes;
    int64_t segment_bytes, index_bytes, snapshot_bytes, fetch_bytes;
    int heartbeat_ms, session_ms, lag_ms, election_ms, leader_ms;
    int hang_ms; /* broker.hang.timeout.ms */

    int64_t delay_min_us, delay_max_us; /* Of the network, one way. */
    int64_t sync_min_us, sync_max_us;   /* Of a job with the disk. */
    int64_t turn_min_us, turn_max_us;   /* What a turn costs. */
    int64_t skew_ms;
    int window; /* Bytes that a connection holds. */
    bool split; /* Reads and writes take any part of what they could. */

    int pause_ms; /* Between two batches of a producer, on average. */
    int batch_max, record_max;
    bool admin; /* Topics come, go and move during the run. */

    int groups, members; /* None of either, or both. */
    int copiers;         /* Of the members: they are one more group, and write into the last topic. */
    int txn_ms;          /* Time-out of a transaction. */
    int last_epoch;      /* Of a transactional producer's id; then it gets a new one. */

    int takers;     /* Members of a share group, which has no name of these. */
    int deliveries; /* That a record can have there. */
    int lock_ms;    /* So long a taker has it for himself. */
    bool dlq;       /* The group has a dead-letter topic, and its members reject records. */

    bool takes_committed; /* The share group has share.isolation.level=read_committed. */
    int member_records;   /* Its share.member.max.records, which share_acquire() verifies; 0: it has none. */
    struct {
        int backoff_ms, backoff_ms_max; /* 0: the share group has no back-off. */
        int delay_ms, records_max;
        bool has_delay;
    } waits;

    int codec;          /* Of what producers write. */
    int64_t unpack_max; /* Batches that unfold to more bytes are looked at by helpers. */
    int loops;          /* num.io.threads... */
    bool uneven_loops;  /* ...or each node changes their number now and then. */
    bool blocks;        /* Data loops hang now and then: see blocks.h. */
    int fetchers;       /* num.replica.fetchers */

    int slice_max; /* Replicas that a node creates or deletes in one iteration; 0: the default. */

    int disks; /* Data directories of a node: one, or more. */

    bool trim; /* Records are deleted from the front: now and then by the administrator, and by these two. */
    int64_t retention_bytes, retention_ms;

    bool compact; /* All topics; the coordinators' own have small segments too. */
    int keys, cleaner_ms;
    int cleaner_load_ppm, compaction_lag_ms;    /* Both are 0 in a seed without a tiny cleaner. */
    int tombstone_percent, delete_retention_ms; /* Both are 0 in a seed without tombstones. */
    enum protocols { PROTOCOLS_CLASSIC, PROTOCOLS_NEW, PROTOCOLS_BOTH } protocols;
    bool streams; /* The first group is a Streams application... */
    bool counts;  /* ...that needs topics of its own. */
    int group_session_ms, rebalance_ms;
    int group_logs; /* Partitions of __consumer_offsets. */

    int scrub_ms;     /* How often brokers look for damage; 0: as seldom as in life. */
    int cold_percent; /* Of the places in files, which are not in memory when a node looks. */
    bool proves_all;  /* Even fresh records are checked before they are sent. */
    bool searches;    /* Readers search as well; see searcher.h. */

    uint64_t late_seed;       /* Of the random stream of late.h; 0: no request is late. */
    bool reregisters;         /* The run ends with late_reregister(). */
    uint64_t truncation_seed; /* Of the random stream of truncation.h; 0: that is left out. */

    int source_brokers; /* Of the cluster that is mirrored, the last machines; 0: there is none. */

    struct tier_plan tier;
    struct backup_plan backup;
    struct balancer_plan balancer;
    struct table_plan tables;

    int chaos_ms; /* How long things go wrong... */
    int fault_ms; /* ...and how often, on average; 0: never by chance. */
    bool faults[FAULT_COUNT];
};

/* A seed with this bit has a mirror. It is written "m7", so that no other seed's plan depends on mirrors. */
#define SEED_MIRROR ((uint64_t)1 << 63)

/* A seed with this bit draws all features independently. It is written "a7". */
#define SEED_MIXED ((uint64_t)1 << 61)

static inline bool plan_has(const struct plan *plan, enum sim_feature feature)
{
    return plan->features & FEATURE_BIT(feature);
}

void plan_draw(struct plan *plan, struct prng *prng); /* The generator's state is the seed. */
void plan_add_features(struct plan *plan, struct prng prng);
int plan_forced_loops(void);
const char *plan_forced_script(void); /* SCRIPT, or NULL. */
void plan_add_tiny_cleaner(struct plan *plan, struct prng *prng);
void plan_add_mirror(struct plan *plan, struct prng *prng);
const char *plan_seed_letter(uint64_t seed); /* That is written before its number. */
uint64_t plan_seed_number(uint64_t seed);
/* The seed that a swarm runs for `number`. `hunted`: an invariant, or NULL. */
uint64_t plan_seed(uint64_t number, const char *hunted);
/* false: this seed lacks the fault that the invariant is about, and a hunt can do without it. */
bool plan_may_break(uint64_t seed, const char *invariant);
void plan_print(const struct plan *plan, struct buf *out);
const char *plan_forced(void); /* What a command needs besides the seed, to draw the same plan. */
int64_t plan_producer_load(const struct plan *plan); /* Roughly the bytes per second of one producer. */
const char *plan_topic(int i);
bool plan_has_topic(const char *topic);   /* Others are the brokers' business. */
bool plan_brokers_own(const char *topic); /* They choose its configs, and no client writes it. */
bool plan_is_for_copies(const struct plan *plan, const char *topic);
const char *plan_group(int i);
const char *fault_name(enum fault fault);

#endif
