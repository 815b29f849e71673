/*
 * meta_record.h - one change of the cluster's metadata, as plain C.
 *
 * The controller yields these, the metadata log carries them (meta_codec.c turns them into protobuf
 * and back), and image_apply() makes them true. Pointers are borrowed from the maker or the arena.
 */
#ifndef BROKER_METADATA_META_RECORD_H
#define BROKER_METADATA_META_RECORD_H

#include "broker/base/acl/acl.h"
#include "common/arena.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/uuid.h"

enum { REPLICAS_MAX = 12, BROKER_ENDPOINTS_MAX = 16, BROKER_DIRECTORIES_MAX = 64, BROKER_FEATURES_MAX = 64 };

/* Kafka's id for the directory of a replica whose disk has failed. */
#define DIRECTORY_LOST ((struct uuid){{[15] = 2}})
/* Our own, from the hundred that Kafka never gives to a directory: its disk is full. */
#define DIRECTORY_FULL ((struct uuid){{[15] = 99}})
/* The replica has damaged records, and needs all of them anew from another one. */
#define DIRECTORY_DAMAGED ((struct uuid){{[15] = 98}})
/* The only replica has so much damage that it stays offline until an operator wants what is in front of it.
 */
#define DIRECTORY_UNREADABLE ((struct uuid){{[15] = 97}})
/* The broker does not have the log that the metadata expects. */
#define DIRECTORY_BLANK ((struct uuid){{[15] = 96}})
/* A replica that was offline can be used again. */
#define DIRECTORY_ONLINE ((struct uuid){{[15] = 95}})
/* A blank replica gives up its directory, to fetch all records from the leader. */
#define DIRECTORY_UNASSIGN ((struct uuid){{[15] = 94}})
/* The replica is about to move to another directory of its broker. */
#define DIRECTORY_MOVING ((struct uuid){{[15] = 93}})

struct id_list { /* Broker ids. */
    int32_t count;
    int32_t ids[REPLICAS_MAX];
};

static inline bool ids_has(const struct id_list *list, int32_t id)
{
    for (int32_t i = 0; i < list->count; i++)
        if (list->ids[i] == id)
            return true;
    return false;
}

static inline void ids_add(struct id_list *list, int32_t id)
{
    if (ids_has(list, id))
        return;
    verify(list->count < REPLICAS_MAX);
    list->ids[list->count++] = id;
}

static inline void ids_remove(struct id_list *list, int32_t id)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < list->count; i++)
        if (list->ids[i] != id)
            list->ids[kept++] = list->ids[i];
    list->count = kept;
}

static inline bool ids_eq(const struct id_list *a, const struct id_list *b)
{
    return a->count == b->count && memcmp(a->ids, b->ids, (size_t)a->count * sizeof a->ids[0]) == 0;
}

struct endpoint {
    struct str listener, host;
    int32_t port;
    int32_t security; /* 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL */
};

struct broker_feature { /* Levels that a broker can do. */
    struct str name;
    int32_t min, max;
};

struct meta_broker {
    int32_t id;
    struct uuid incarnation; /* A new one at each start of the process. */
    int64_t epoch;           /* Offset of the registration's record. */
    struct endpoint *endpoints;
    int32_t endpoint_count;
    struct str rack; /* Null: none. */
    struct uuid *directories;
    int32_t directory_count;
    uint16_t directory_numbers[BROKER_DIRECTORIES_MAX]; /* Of `directories`: see directories.h. 0: none. */
    struct uuid former;                                 /* One of those before it came with none of them. */
    struct broker_feature *features;
    int32_t feature_count;
    bool fenced, in_shutdown;
    bool cordoned; /* All its directories are: it gets no new replicas (KIP-1066). */
    /* See balancing.h. */
    bool removing, in_maintenance;
    int64_t repairs_held_until_ms; /* Since 1970; 0: no maintenance holds them. */
};

static inline bool meta_broker_has_endpoints(const struct meta_broker *broker,
                                             const struct endpoint *endpoints, int32_t count)
{
    bool same = broker->endpoint_count == count;
    for (int32_t i = 0; same && i < count; i++) {
        const struct endpoint *own = &broker->endpoints[i];
        same = str_eq(own->listener, endpoints[i].listener) && str_eq(own->host, endpoints[i].host) &&
               own->port == endpoints[i].port && own->security == endpoints[i].security;
    }
    return same;
}

enum { DIRECTORY_NUMBER_BITS = 15, DIRECTORY_NUMBER_MAX = (1 << DIRECTORY_NUMBER_BITS) - 1 };

/* The log directory that holds a replica: see directories.h. All zero: it is not recorded. */
struct replica_directory {
    uint32_t first : DIRECTORY_NUMBER_BITS, last : DIRECTORY_NUMBER_BITS; /* It has one of these numbers. */
    uint32_t is_filling : 1;  /* The replica is blank, and is catching up there. */
    uint32_t is_presumed : 1; /* The broker has never reported the replica. No bit is padding. */
};

struct meta_partition {
    struct uuid topic_id;
    int32_t index;
    struct id_list replicas; /* The first is the preferred leader. */
    struct id_list isr;
    struct id_list eligible, last_eligible; /* KIP-966. */
    struct id_list adding, removing;
    struct id_list offline; /* Their brokers live, but the disks below them failed. */
    struct id_list blank;   /* They lack the log that they had, and have not caught up since. */
    int32_t leader;         /* -1: none. */
    int32_t leader_epoch, partition_epoch;
    int32_t unclean_epoch; /* The leader epoch that the last unclean election began; 0: there was none. */
    bool recovering;
    bool damaged; /* Nobody leads, and the first of `offline` has a disk that works: its log is damaged. */
    uint8_t move_reason; /* An enum move_reason of balancing.h. */
    /* The replicas that a reassignment began with, as positions in `replicas`. None: in their order there. */
    uint8_t former_count, former_order[REPLICAS_MAX];
    struct replica_directory directories[REPLICAS_MAX]; /* Of `replicas`, in their order. */
};

/* Might it be the only one that has what was committed? */
static inline bool meta_counts_on(const struct meta_partition *partition, int32_t id)
{
    return ids_has(&partition->isr, id) || ids_has(&partition->eligible, id) ||
           ids_has(&partition->last_eligible, id);
}

/* Whom an operator could let lead with what is left of his log; -1: nobody. */
static inline int32_t meta_damaged(const struct meta_partition *partition)
{
    return partition->damaged && partition->offline.count ? partition->offline.ids[0] : -1;
}

/* Has it no leader, and may the next one have to be found by comparing logs? */
static inline bool meta_needs_logs(const struct meta_partition *partition)
{
    return partition->leader < 0 &&
           (partition->last_eligible.count > 0 || partition->blank.count > 0 || partition->damaged);
}

/* A delegation token: who has it can do what its owner can. Users are named without a type. */
struct meta_token {
    struct str id, owner, requester;
    struct str *renewers; /* Who may renew it beside its owner. */
    int32_t renewer_count;
    int64_t issued_ms, max_ms, expires_ms; /* Since 1970. It can be renewed up to the second one. */
};

enum meta_type {
    META_CLUSTER = 1,
    META_FEATURE,
    META_BROKER,
    META_BROKER_GONE,
    META_TOPIC,
    META_TOPIC_GONE,
    META_PARTITION,
    META_CONFIG,
    META_PRODUCER_IDS,
    META_ACL,
    META_ACL_GONE,
    META_TOKEN,
    META_TOKEN_GONE,
    META_TOPIC_RENAMED,
};

struct meta_record {
    enum meta_type type;
    union {
        struct {
            struct str id;
            int32_t fresh_epoch;
        } cluster;
        struct {
            struct str name;
            int32_t level;
        } feature;
        struct meta_broker broker; /* Of META_BROKER_GONE only id and epoch. */
        struct {
            struct uuid id;
            struct str name;
        } topic;
        struct meta_partition partition;
        struct {
            int32_t type;
            struct str name, key, value; /* A null value removes the key. */
        } config;
        int64_t next_producer_id;
        struct acl acl;
        struct meta_token token; /* Of META_TOKEN_GONE only the id. */
    };
};

void meta_encode(const struct meta_record *record, struct buf *out);
/* ERR_CORRUPT; ERR_UNSUPPORTED: a kind of record that this version does not know. */
NODISCARD enum err meta_decode(const void *data, size_t size, struct arena *arena,
                               struct meta_record *record);
/* The same as JSON, with the names of proto/metadata.proto. false: it is no record that is known here. */
bool meta_print(const void *data, size_t size, struct buf *out);

#endif
