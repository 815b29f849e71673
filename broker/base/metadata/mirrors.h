/*
 * mirrors.h - what the metadata says of mirrors: links that copy topics from another cluster.
 *
 * It is kept in Config records of resource types that no request can name, from cairn.version 1 on.
 * RESOURCE_MIRROR has a mirror's settings and the keys MIRROR_KEY_*. RESOURCE_MIRROR_TOPIC has the keys
 * MIRRORED_KEY_* and the notes of a topic; it stays after the promotion, and goes with the topic.
 *
 * A TOPIC is promoted in three steps, and none is undone:
 *
 *     MIRRORING --promote--> STOPPING, still copying --detach--> STOPPING, detached --open--> STOPPED
 *
 * A mirrored log has the source's leader epochs and none of this cluster's. The last two steps each give all
 * partitions of the topic one new leader epoch, so a replica tells its phase from its leader epoch alone.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_MIRRORS_H
#define BROKER_METADATA_MIRRORS_H

#include "broker/base/metadata/image.h"
#include "common/arena.h"

#define CAIRN_FEATURE "cairn.version"
enum { CAIRN_HTTP_API = 3 }; /* Its level that has ActAs, SearchRecords and DescribeNode. */
enum { CAIRN_MIRRORS = 1 };  /* The level of it that has mirrors. */

enum { MIRRORS_MAX = 16, MIRROR_NAME_MAX = 64, MIRROR_NOTE_MAX = 2048, MIRROR_NOTE_KEY = 32 };
/* Leader epochs of a source above this are refused, so that ours cannot overflow. */
enum { MIRROR_EPOCH_MAX = 1 << 30 };

#define MIRROR_CLIENT_ID "cairn-mirror" /* In its requests to the source. */

#define MIRROR_KEY_ID "@id"
#define MIRROR_KEY_STATE "@state"       /* A name of enum mirror_state. */
#define MIRROR_KEY_REVISION "@revision" /* Changes with each MIRROR_ALTER, which so begins a new sync. */
#define MIRROR_KEY_CLUSTER "@source.cluster.id"

#define MIRRORED_KEY_MIRROR "mirror"             /* Its name; removed when the mirror is deleted. */
#define MIRRORED_KEY_SOURCE_ID "source.topic.id" /* Absent: the source has no topic ids. */
#define MIRRORED_KEY_PROMOTE "promote"           /* "planned" or "forced" */
#define MIRRORED_KEY_DENY "deny.writes"          /* The promotion adds a DENY ACL at the source. */
#define MIRRORED_KEY_DETACHED "detached.epoch"
#define MIRRORED_KEY_PROMOTED "promoted.epoch"
#define MIRRORED_KEY_PARTITIONS "promoted.partitions" /* Those that were added later were never mirrored. */

/* In DescribeMirrors, the problem of a promotion that does not advance begins with this and the topic. */
#define MIRROR_PROMOTION_WAITS "the promotion of topic "
bool mirror_problem_is_promotion(struct str problem);

/* The states of KIP-1279. A mirror is one of the first three; a topic or partition any. */
enum mirror_state { MIRROR_MIRRORING, MIRROR_PAUSED, MIRROR_STOPPED, MIRROR_STOPPING, MIRROR_FAILED };
const char *mirror_state_name(enum mirror_state state);

enum mirror_action { /* Of AlterMirror. */
                     MIRROR_CREATE,
                     MIRROR_ALTER,
                     MIRROR_PAUSE,
                     MIRROR_RESUME,
                     MIRROR_PROMOTE,
                     MIRROR_DELETE,
};

/* In CommitMirrorOffsets: a group's offset at the source, beside the one that the sender delivered last. */
enum offset_change { OFFSET_FIRST_SEEN, OFFSET_UNCHANGED, OFFSET_MOVED };

enum mirror_phase {
    PHASE_LOCAL,    /* An ordinary partition, perhaps a promoted one. */
    PHASE_COPYING,  /* Only the mirror appends. */
    PHASE_DETACHED, /* Nothing is copied; the leader aborts open transactions. Producers are still refused. */
};

/* What happened to a partition, under the key KIND.PARTITION. A range is "FIRST-LAST". */
enum mirror_note {
    NOTE_FAILED,    /* Why copying has stopped, in words. `resume` removes it. */
    NOTE_GAP,       /* The range that the source deleted before it was copied. */
    NOTE_TRUNCATED, /* The range that was removed because the source had lost it. */
    NOTE_RECOPIED,  /* The range that was read again because tombstones or markers may have been missed. */
    NOTE_ABORTED,   /* Transactions that the promotion aborted: "PRODUCER_ID@FIRST_OFFSET,...". */
    NOTE_MISSING,   /* The range that the source had and a promotion did not get. */
    NOTE_STALE,     /* Tombstones may have been missed: stale_note.h. It becomes a NOTE_RECOPIED. */
    NOTE_KINDS,
};
const char *mirror_note_name(enum mirror_note kind);
struct str mirror_note_key(enum mirror_note kind, int32_t index, char key[MIRROR_NOTE_KEY]);

/* ---- mirrors. Texts live as long as the metadata stays as it is. ---- */

const struct config_set *image_mirror(const struct image *image, struct str name); /* NULL: none. */
/* size_t at = 0; while ((mirror = image_next_mirror(image, &at))) ... */
const struct config_set *image_next_mirror(const struct image *image, size_t *at);
struct uuid mirror_id(const struct config_set *mirror);
enum mirror_state mirror_state(const struct config_set *mirror);
/* The broker that copies topics, configs, ACLs and group offsets, and drives promotions; -1: none is up. */
int32_t mirror_sync_broker(const struct image *image);

/* Appends the key under which RESOURCE_MIRROR_ACL lists an ACL that the mirror has made. */
void mirror_acl_key(const struct acl *acl, struct buf *key);

/* The configs of a share group that are copied: they decide which records it gets, when, and where the failed
 * ones go. */
enum { MIRROR_GROUP_CONFIGS = 11 };
extern const char *const mirror_group_configs[MIRROR_GROUP_CONFIGS];
/* The key under which RESOURCE_MIRROR has the source's last value of one. Absent: the default. */
struct str mirror_group_config_key(struct str group, const char *name, struct arena *arena);

/* ---- topics ---- */

struct mirrored_topic {
    const struct config_set *set; /* NULL: it was never mirrored. */
    const char *mirror;           /* NULL: none has it. */
    struct uuid source_id;        /* Zero: none. */
    bool promoting, forced, deny_writes;
    int32_t detached_epoch, promoted_epoch; /* 0: not yet. */
    int32_t promoted_partitions;
};

struct mirrored_topic image_mirrored_topic(const struct image *image, struct str topic);
/* Steps through the topics of a mirror, promoted ones included, like image_next_mirror(). */
const struct topic *image_next_mirrored(const struct image *image, struct str mirror, size_t *at);
enum mirror_phase mirrored_phase(const struct mirrored_topic *topic, const struct meta_partition *partition);
enum mirror_state mirrored_state(const struct image *image, const struct mirrored_topic *topic);
/* NULL: there is none. */
const char *mirrored_note(const struct mirrored_topic *topic, enum mirror_note kind, int32_t index);

/* Does it refuse producers? */
static inline bool mirrored_is_read_only(const struct mirrored_topic *topic)
{
    return topic->set && !topic->promoted_epoch;
}

#endif
