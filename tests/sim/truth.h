/*
 * truth.h - what the cluster has promised, and whether it keeps it.
 *
 * The checkers look into the nodes after each of their turns. The first leader whose watermark passes a
 * record makes it history. From then on every log below its watermark, every leader, every acknowledgement
 * and every record that a reader gets has to agree with it. The metadata log is held to the same.
 *
 * README.md lists all invariants, by the ids that failures are reported under.
 *
 *   P10 below its high watermark a follower has the committed batches, without gaps; epochs do not decrease
 *   P11 consumers get exactly the committed records, in order; a leader's log start offset does not decrease
 *   I1  a producer's batches are in a partition once, and their sequence numbers have no gap
 */
#ifndef TESTS_SIM_TRUTH_H
#define TESTS_SIM_TRUTH_H

#include "broker/core/replica/partition.h"
#include "common/uuid.h"
#include "protocol/record_batch.h"
#include "storage/plog.h"
#include "tests/sim/world.h"

struct place {
    struct uuid topic_id;
    int32_t index;
};

enum fate { FATE_COMMITTED, FATE_OPEN, FATE_ABORTED };

struct committed { /* One batch: all replicas have it. */
    int64_t base, next;
    int32_t epoch;
    uint32_t crc;
    uint32_t sent_crc; /* See rewritten_sent_crc(). */
    int64_t max_timestamp;
    enum fate fate;        /* What became of its transaction. */
    int64_t producer_id;   /* Of one with a transaction. */
    int64_t marker_offset; /* Where that has ended; 0: it has not, or there is none. */
    bool is_marker;
};

struct searchable {         /* What stands at one offset. */
    bool is_record, passes; /* The filter of searcher.c. */
    uint32_t crc;           /* Of its key and value. */
};

struct copy;
struct decisions;
struct keyed;
struct watched;

struct history {
    char name[80]; /* "TOPIC-N" */
    char topic[64];
    struct place place;
    VEC(struct committed) batches;
    int64_t end;
    VEC(int32_t) leaders;             /* By epoch; 0: nobody yet. */
    struct map producers;             /* Id -> epoch and next sequence. */
    int64_t agreed[MACHINES_MAX + 1]; /* Up to where each machine's log was compared. */
    int32_t leads[MACHINES_MAX + 1];  /* The epoch in which it was last seen to lead; -1: none. */
    struct watched *watched;          /* By machine; see replication.h. */
    VEC(size_t) open;                 /* Batches whose transactions have not ended; see ledger.h. */
    VEC(struct copy) copies;
    size_t settled; /* Of them. */
    bool mirrored;  /* `batches` has only what was produced after the promotion; see mirror.h. */
    bool compacted;
    VEC(struct keyed) records; /* Of a compacted one; see keys.h. */
    VEC(int64_t) latest;
    struct map keys;
    int64_t allowed_start; /* See deletions_start(). */
    int64_t horizon_end;   /* Tombstones and markers below this offset may have expired; see cleaned.h. */
    struct cleaned *cleaned;
    VEC(struct searchable) searchable; /* By offset; see searcher.h. */
    bool
        unseen; /* A leader died in the middle of a turn: it may have committed more, and have told others. */
};

struct promise { /* An acknowledgement from such a turn, to be looked for later. */
    struct place place;
    struct committed batch;
};

struct spot { /* Where a bit has flipped, and not been mended yet; machine 0: nowhere. */
    int machine;
    int64_t at_us;
    struct place place;
    const struct inode *file; /* Of a partition's batch; NULL: it was something else, or is cut away. */
    size_t pos;
    uint8_t header[BATCH_HEADER]; /* No bit flips in that. */

    /* Of a closed segment that has lost its file or has a corrupt header; see rot_stand_in(). */
    const struct inode *intact; /* A copy of the file as it was. NULL: the damage is of another kind. */
    const struct inode *dir;
    char path[SEGMENT_PATH_MAX];
};

struct reign {        /* Over a transactional id; see reign.h. */
    int copiers;      /* So many have the id... */
    int asking;       /* ...so many of them want to be its producer... */
    int lost;         /* ...so many gave up, and what they have asked for may still come... */
    int told;         /* ...and so many have heard that they are. */
    int64_t asked_us; /* When the latest of those had asked. */
};

struct truth {
    struct history metadata;
    struct facts *facts;                          /* See facts.h. */
    struct throttles *throttles;                  /* See throttles.h. */
    struct map fetch_offsets;                     /* See fetch_offsets.h. */
    struct map proposals;                         /* See proposals.h. */
    struct quorum_truth *quorum;                  /* See quorum.h. */
    struct map partitions;                        /* struct place -> struct history */
    VEC(struct history *) seen[MACHINES_MAX + 1]; /* Of each node's partitions, as they came the last time. */
    int64_t applied[MACHINES_MAX + 1];            /* Up to where each node had the metadata then. */
    struct uuid topics[TOPICS_MAX];               /* Those of the plan, by their ids; zero: not there... */
    int64_t topics_at;                            /* ...up to here in the metadata. */
    struct acks1 *acks1;                          /* See acks1.h. */
    struct unclean *unclean;                      /* See unclean.h; NULL: the seed has no such topic. */
    struct map deleted;                           /* Topic ids -> when, in µs. */
    struct map kept, purged;      /* The same for undelete.h, and those that a client has ended. */
    struct map later_names;       /* Its keys are a topic id and a name that the topic has been given. */
    struct map doomed;            /* The same as `deleted`, with the time of the first try. */
    struct map awaited, returned; /* Topic ids: it may be undeleted under its own name; it has been. */
    int64_t undeleted_us;         /* Until then such an undelete may have removed members of groups. */
    bool resets_takings;          /* A client is changing the share group's offsets. */
    VEC(struct promise) promises;
    struct decisions *decisions;             /* See decisions.h. */
    struct map shares;                       /* See shares.h. */
    int64_t counted_on_us[MACHINES_MAX + 1]; /* Until then a group waits for this member. */
    int64_t asked_us[MACHINES_MAX + 1];      /* A static one: when he asked for that. Others: INT64_MAX. */
    uint64_t commits;
    struct reign reigns[MACHINES_MAX + 1]; /* By the machine that the id is named after. */
    struct waits_truth *waits;             /* See waits.h. */
    struct map takings;                    /* See takings.h. */

    struct map progress;                 /* How far each partition was copied; see ledger.h. */
    struct brokers *brokers;             /* See brokers.h. */
    struct platter *platters;            /* By machine; see platter.h. */
    struct deletions *deletions;         /* See deletions.h. */
    struct markers *markers;             /* See markers.h. */
    struct mirror_truth *mirror;         /* See mirror.h. */
    struct tier_holds *holds;            /* See tier_holds.h. */
    struct tier_truth *tier;             /* See tier.h. */
    struct backup_truth *backup;         /* See backup.h; NULL: the seed lacks the feature. */
    struct schemas *schemas;             /* See schemas.h. */
    struct balancer_truth *balancer;     /* See balancer.h; NULL: the seed lacks the feature. */
    struct table_truth *tables;          /* See table.h; NULL: the seed lacks the feature. */
    struct volumes *volumes;             /* See mistakes.h; NULL: the seed lacks the feature. */
    struct files *files;                 /* Likewise. */
    struct mixed_commits *mixed_commits; /* See mixed_commits.h; NULL: there was none yet. */
    struct slowness *slowness;           /* See slowness.h; NULL: nothing is being measured. */
    struct timer wrong_clock;
    int64_t wrong_clock_us; /* When that timer made a clock wrong. */
    struct world *world;
    struct spot rot;
    VEC(struct place) rotted; /* Wherever that was the case. */
};

void truth_init(struct world *world);
void truth_free(struct world *world);
void truth_watch(struct world *world, struct machine *machine); /* After each turn of a node. */
/* A log is about to go in the middle of a turn: what its node has committed as the leader counts. */
void truth_watch_last(struct world *world, struct machine *machine, const struct partition *partition);
void truth_restart(struct world *world, struct machine *machine); /* Its process is gone. */

/* A producer was told that this batch stands at `base`; a reader got it from there. */
void truth_acknowledged(struct world *world, struct place place, int64_t base,
                        const struct record_batch *batch);
/* The next one after what it read before `from`. */
void truth_read(struct world *world, struct place place, int64_t from, const struct record_batch *batch,
                const char *who);
void truth_told(struct world *world, struct place place, int64_t end,
                const char *who); /* That so much is committed. */
void truth_check_promises(struct world *world);
/* NULL: not committed as far as is known. */
const struct committed *truth_batch(const struct world *world, struct place place, int64_t offset);
bool truth_may_go_on(const struct world *world,
                     struct place place);                           /* More may be committed than was seen. */
int64_t truth_start(const struct world *world, struct place place); /* As far as any node knows. */
int64_t truth_end(const struct world *world, struct place place);   /* One past the last committed record. */
int32_t truth_leader(const struct world *world, struct place place);    /* The latest one; 0: none yet. */
bool truth_leads_firmly(const struct world *world, struct place place); /* It has committed something. */
const char *truth_topic(const struct world *world, struct place place); /* NULL: not known, or deleted. */

const char *truth_name(const struct world *world, struct place place); /* "TOPIC-N", also when deleted. */

/* The name under which its topic was created. */
const char *truth_first_name(const struct world *world, const struct partition *partition);

/* From now on this topic may be gone; one with the same name that comes later is another. */
void truth_delete(struct world *world, const char *topic,
                  struct uuid *id); /* `id` stays when nobody has it. */
bool truth_is_deleted(const struct world *world, struct place place);
bool truth_is_gone(const struct world *world, struct place place); /* The same, and it is not kept. */
/* May the node have opened this replica from what a deletion had left of it? It counts as an exception. */
bool truth_is_remnant(const struct machine *machine, struct place place);
bool truth_has_changed(const struct world *world, const char *topic, int64_t since_us); /* Was one deleted? */

/* Clients go on with it: it has its name again, on every node that runs. */
void truth_undelete(struct world *world, struct uuid id);
void truth_await(struct world *world, struct uuid id, bool is_awaited); /* Producers wait for that. */
bool truth_is_awaited(const struct world *world, struct place place);
/*
 * The topic that a request by this name means to this node, if it is sent now and truth_has_changed() is
 * false when it is answered. Zero: that is not certain.
 */
struct uuid truth_named_topic(const struct world *world, const char *topic, int32_t node);

/* health.c. true: every node and partition is well, and all replicas are equal. `why` says what is missing.
 */
bool truth_is_well(struct world *world, struct buf *why);
int64_t truth_stored(struct world *world);    /* Records in logs and uploads: a measure of progress. */
bool truth_is_redundant(struct world *world); /* Every node runs, and every replica is in sync. */

/* writer.c. Adds the producers of acks1.h and unclean.h, as the first and the last one. */
void plan_add_producers(struct plan *plan);
/* writer.c. I4: all that its producer has written to this partition before it is committed, too. */
void writer_committed(const struct world *world, struct place place, const struct record_batch *batch);

/* ---- rot.c ---- */
void rot_watch(struct world *world, const struct machine *machine); /* After each turn of a node. */
void rot_strike(struct world *world, struct machine *machine);      /* If the others have all that it has. */
/* Nobody reads damaged records. `gone`: there are none, not even in front of where a log begins. */
bool rot_is_mended(struct world *world, bool gone);
/* How many of its logs the node with the damage has begun to scrub since then; each counts once. */
int64_t rot_logs_searched(const struct world *world, int64_t since_us);
bool rot_was_in(const struct world *world, struct place place); /* Clients may have got some of it. */
/*
 * The checkers cannot walk through such a segment. As long as the log keeps a place for it, they read the
 * intact copy, which this returns. A log that forgets the segment has a gap, and breaks S2 or P10.
 */
const struct buf *rot_stand_in(const struct sim_disk *disk, const struct segment *segment);
/* A client has got a corrupt batch for a request that it sent at this time: P11 and S8. */
void rot_check_sent(const struct world *world, struct place place, int64_t asked_us);
/* The leader's clock is behind the others', who have deleted by theirs what could replace his damaged
 * records. */
bool rot_is_final(const struct world *world, struct place place, int64_t offset);

/* ---- logs.c: a log as it stands on a machine's disk, without the node's help ---- */

struct log_walk {
    const struct sim_disk *disk;
    const struct plog *log;
    size_t segment;
    const struct buf *bytes; /* Of the segment; NULL: not looked for yet. */
    bool is_stand_in;        /* Those are from rot_stand_in(). */
    int64_t pos;
    struct record_batch batch;
};
/* Both return NULL if the segment has no file. */
const struct inode *log_segment_inode(const struct sim_disk *disk, const struct segment *segment);
const struct buf *log_segment_bytes(const struct sim_disk *disk, const struct segment *segment);

void log_walk_init(struct log_walk *walk, const struct machine *machine, const struct plog *log,
                   int64_t offset);
bool log_walk_next(struct log_walk *walk); /* From the batch that holds `offset` on. */

#endif
