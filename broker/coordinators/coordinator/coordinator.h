/*
 * coordinator.h - the runtime of all coordinators: state that is the replay of one replicated partition.
 *
 * WHY ONE. Groups and transactions differ in what they decide, not in how a decision survives. Each kind
 * keeps its state in an internal topic; whoever leads a partition of it coordinates the keys that hash
 * there. A request is checked against the state, what it changes is made true at once and written as
 * records, and the reply leaves when the records are committed. When leadership goes, or when a write
 * fails, the shard is thrown away with its state, and so is everything that was not committed; what comes
 * after it replays the log before it answers anybody (G5).
 *
 * READS wait as well: a reply that shows what is not committed yet could show what never happened (G1). So
 * every reply goes through coordinator_reply().
 *
 * THREAD: the partition's loop, see owners.h. A kind is a pure core: it gets events with the time, and yields
 * records.
 */
#ifndef BROKER_COORDINATOR_COORDINATOR_H
#define BROKER_COORDINATOR_COORDINATOR_H

#include "broker/base/net/conn.h"
#include "broker/base/net/peer.h"
#include "broker/core/replica/replicas.h"
#include "protocol/record_iter.h"

struct shard;

struct coordinator_kind {
    const char *topic; /* "__consumer_offsets" */
    void *(*create)(struct shard *shard);
    void (*destroy)(struct shard *shard, void *state); /* Answers whoever waits in it: NOT_COORDINATOR. */
    /* One record of the log, in order. A null value removes the key. `batch` tells producer and epoch. */
    void (*replay)(void *state, const struct record *record, const struct record_batch *batch);
    /* A transaction that wrote into the log has ended. May be NULL. */
    void (*on_marker)(void *state, int64_t producer_id, int16_t epoch, bool commit);
    void (*loaded)(void *state); /* All is replayed: timers may start. */
};

/* Numbers are those of FindCoordinator. */
enum coordinator_type { COORDINATOR_GROUP, COORDINATOR_TXN, COORDINATOR_SHARE, COORDINATOR_TYPES };

/* The part of a kind's state that lives in one partition. */
struct shard {
    struct coordinators *coordinators;
    const struct coordinator_kind *kind;
    enum coordinator_type type;
    struct partition *partition;
    int32_t leader_epoch;
    void *state;
    bool loading;
    bool lost;                 /* The state is ahead of what could be written. It starts anew. */
    enum codec codec;          /* Of the batches that it writes. */
    struct batch_writer batch; /* In hand, see coordinator_put(). */
    int64_t next_offset;       /* To be replayed. */
    int64_t last_offset;       /* One past the last record that this shard wrote. */
    struct timer timer;        /* Of the replay, or of a new start. */
    struct list replies;       /* That wait for a commit. */
};

/* What stays for days, under names that clients choose. */
enum lasting {
    LASTING_OFFSETS,
    LASTING_PENDING /* Offsets of open transactions. */,
    LASTING_TXNS,
    LASTING_LEDGERS,
    LASTING_KINDS
};

enum { MEMBER_MEMORY = LASTING_KINDS, MEMORY_KINDS };

struct coordinators {  /* Of one event loop. */
    struct loop *loop; /* NULL: there are no others. */
    struct env *env;
    struct timers *timers;
    const struct logger *logger;
    struct replicas *replicas;
    struct settings *settings;
    void *node;         /* What ask_broker() is called with. */
    int16_t last_epoch; /* After it a transactional producer needs a new id. The simulator makes it small. */
    const struct acl_rules *acl_rules; /* NULL: everybody may do everything. */
    struct matches *matches;           /* Of groups, see group/matches.h; NULL: none yet. */
    const struct budget *budget;       /* Of requests, by which others are measured. */
    int64_t told_bytes;                /* In memory, of members of groups: see group/room.h, */
    int64_t complain_ms;               /* which says until then no more that there is none. */
    int64_t lasting_bytes[LASTING_KINDS];
    int64_t published_bytes[MEMORY_KINDS]; /* This loop's part of the next. */
    int64_t total_bytes[MEMORY_KINDS];     /* Only the control loop's are used. Atomic. */
    int loading;                           /* Shards. Atomic. */
    struct map dlq_counts;                 /* For metrics; see share/dlq.h. */
    struct wait_reports *wait_reports;     /* Only the control loop's; see share/wait_reports.h. */
    struct map retention_questions;        /* The same; see share/retention_questions.h. */
    /* Asks another broker, or this one. */
    void (*ask_broker)(void *node, int32_t id, const struct call *call, const void *request);
    /* Why a mirror keeps a topic from being auto-created; NULL: none does. For the control loop. */
    struct mirrors *mirrors;
    const char *(*creation_refusal)(struct mirrors *mirrors, struct str topic);
    const struct coordinator_kind *kinds[COORDINATOR_TYPES]; /* NULL: not built. */
    struct map shards[COORDINATOR_TYPES];                    /* Partition -> struct shard. */
};

void coordinators_free(struct coordinators *coordinators);
/* A partition of an internal topic got a role, or has gone (role PARTITION_IDLE). */
void coordinators_on_role(struct coordinators *coordinators, struct partition *partition);

/* An end marker was appended to a partition of an internal topic. */
void coordinators_on_marker(struct coordinators *coordinators, struct partition *partition,
                            int64_t producer_id, int16_t epoch, bool commit);

/* Kafka's rule: the Java hash of the key, modulo the number of partitions. */
int32_t coordinator_partition(struct str key, int32_t partitions);
/* KE_NOT_COORDINATOR, KE_COORDINATOR_LOAD_IN_PROGRESS, or the shard that owns the key. */
int16_t coordinator_find(const struct coordinators *coordinators, enum coordinator_type type, struct str key,
                         struct shard **shard);

/* May there be more of it? Each kind has so many quarters of what requests may take (net/budget.h): one for
 * large things, and more for modest ones, as groups have. What is there already is served in any case, and so
 * is what a shard finds when it loads. */
bool coordinators_may_keep(struct coordinators *coordinators, enum lasting what, int quarters);

/* Is there room, and are enough replicas in sync? Ask before changing the state: what is begun has to be
 * written. */
bool coordinator_writable(const struct shard *shard);

/* All that a request changes becomes one batch of the log, which can be a thousand times larger than the
 * request. To be asked wherever a client can name the same thing again and again. */
static inline bool coordinator_batch_is_full(const struct shard *shard)
{
    return shard->batch.records.size >= 16 * 1024 * 1024;
}
/*
 * Adds a record to the batch in hand and yields the offset that it will have. `value` NULL removes the key.
 * Versions stand before both, as Kafka has it; that of a key is the number of its kind.
 */
int64_t coordinator_put(struct shard *shard, const struct wire_message *key_type, const void *key,
                        const struct wire_message *value_type, int16_t version, const void *value);
/* The way back, for replay: a key or a value. NULL: it is of another type, or not what it should be. */
void *coordinator_decode(const struct wire_message *type, struct bytes bytes, struct arena *arena);
/* Anybody may have written a record (api/data/produce.c), with numbers that no arithmetic stands. */
static inline int64_t coordinator_time(int64_t recorded_ms)
{
    return recorded_ms < 0 ? -1 : span_of(recorded_ms);
}

static inline int32_t epoch_after(int32_t epoch)
{
    return epoch + (epoch < INT32_MAX);
}

/* With as much memory as decoding this record may take. */
struct arena coordinator_arena(const struct record *record, const struct record_batch *batch);
/* Appends the batch in hand, all or nothing. coordinator_reply() does so too. */
void coordinator_write(struct shard *shard);
/* The same under a producer's id, as part of its transaction. */
void coordinator_write_txn(struct shard *shard, int64_t producer_id, int16_t epoch);

/*
 * Answers once everything that this shard has written so far is committed. The response is encoded now. If
 * it cannot come true any more the client hears NOT_COORDINATOR, or its connection is closed: it finds the
 * new coordinator and asks again.
 */
void coordinator_reply(struct shard *shard, struct request *request, const void *response);
/* The same for an answer that several shards had a part in. */
void coordinator_reply_all(struct shard **shards, int32_t count, struct request *request,
                           const void *response);
/* For things other than requests. `done` gets KE_NONE or KE_NOT_COORDINATOR. */
struct shard_wait {
    struct commit_wait wait; /* First. */
    struct list link;
    struct shard *shard;
    void (*done)(struct shard_wait *wait, int16_t error);
};
void coordinator_wait(struct shard *shard, struct shard_wait *wait);

/* ---- coordinator_check.c ---- */

struct coordinators;

void coordinators_check(const struct coordinators *coordinators);

#endif
