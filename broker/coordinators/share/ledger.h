/*
 * ledger.h - the share coordinator: how far each share group has come in each partition (KIP-932).
 *
 * WHY IT IS APART. The leader of a partition knows who holds which record, and forgets it when it dies. What
 * has to outlive him stands here, in the shard of __share_group_state that the share partition hashes to, in
 * Kafka's own records: a snapshot, then what has changed since.
 *
 * TWO EPOCHS keep the dead quiet. A leader says his own with all he does, and a later one locks him out. The
 * state's rises when a group begins anew, and then whoever still goes by the old state is locked out.
 *
 * PURE. OWNER: the shard.
 */
#ifndef BROKER_SHARE_LEDGER_H
#define BROKER_SHARE_LEDGER_H

#include "broker/base/metadata/former_topics.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/coordinators/coordinator/topic_index.h"
#include "broker/coordinators/share/share.h"

/* A partition as one share group sees it. */
struct share_id {
    struct str group;
    struct uuid topic_id;
    int32_t partition;
};
enum { SHARE_KEY_MAX = sizeof(struct uuid) + 4 + INT16_MAX };
size_t share_map_key(struct share_id id, uint8_t key[SHARE_KEY_MAX]); /* For maps. */
/* What it is hashed by: GROUP:TOPIC-ID:PARTITION. */
struct str share_id_key(struct share_id id, struct arena *arena);

struct ledger {
    char *group;
    struct uuid topic_id;
    int32_t partition;
    int32_t snapshot_epoch, state_epoch;
    int32_t leader_epoch; /* -1: nobody has led since it was begun. */
    int64_t start;        /* -1: nobody has read yet, and share.auto.offset.reset will tell. */
    int32_t done;         /* Records from there on that need no delivery; -1: not known. */
    share_batches batches;
    int64_t created_ms, written_ms; /* Since 1970. */
    int32_t updates;                /* Since the last snapshot, */
    int64_t snapshot;               /* which stands here in the log... */
    int64_t committed;              /* ...and before it, while it is not committed, the last one that was. */
    struct list by_topic;
};

/* The state of one shard. */
struct ledgers {
    struct shard *shard;
    struct map by_key;
    struct topic_index by_topic; /* By id. */
    int64_t pruned_end;          /* Of the log, when it was last freed of what nobody needs. */
};

extern const struct coordinator_kind share_kind;

struct ledger *ledger_find(const struct ledgers *ledgers, struct share_id id); /* NULL: none. */

/* ---- what requests do; each yields Kafka's error code ---- */

/*
 * Begins anew at `start`; -1: where the first leader says. One of the same epoch goes on where it is if
 * somebody has led it, and for -1 in any case.
 */
int16_t ledger_begin(struct ledgers *ledgers, struct share_id id, int32_t state_epoch, int64_t start);
/* A leader takes over: those before him may not write any more. -1: nobody does, it is only a look. */
int16_t ledger_lead(struct ledgers *ledgers, struct share_id id, int32_t leader_epoch, struct ledger **found);

struct ledger_news {
    int32_t state_epoch, leader_epoch;
    int64_t start;
    int32_t done;
    const struct share_batch *batches;
    size_t count;
};
int16_t ledger_write(struct ledgers *ledgers, struct share_id id, const struct ledger_news *news);
int16_t ledger_end(struct ledgers *ledgers, struct share_id id); /* One that is not there is fine. */

void ledgers_topics_gone(struct coordinators *coordinators, const struct former_topics *gone);

/* Batches in records and messages have generated types, whose layout is that of ours. */
#define SHARE_BATCHES_OUT(list, from, size)                                                   \
    do {                                                                                      \
        _Static_assert(sizeof *(list).items == sizeof(struct share_batch), "another layout"); \
        (list).items = (void *)(uintptr_t)(from);                                             \
        (list).count = (int32_t)(size);                                                       \
    } while (0)

#endif
