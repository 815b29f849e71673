/*
 * aside_dir.h - a directory of records that a replica has set aside instead of erasing them.
 *
 * DIR/TOPIC-N.ID-stray/OFFSET.log             segments, which kafka-dump-log reads
 * DIR/TOPIC-N.ID-stray/set-aside.properties   the manifest: which records they are
 *
 * The name is that of a stray replica, which neither Cairn nor Kafka takes for a replica. The manifest names
 * its directory, so a directory that was renamed is an ordinary stray, and nothing deletes it.
 *
 * THREAD: any, unless said otherwise. The rules are in broker/core/replica/aside.h.
 */
#ifndef STORAGE_ASIDE_DIR_H
#define STORAGE_ASIDE_DIR_H

#include "common/uuid.h"
#include "storage/plog.h"

#define ASIDE_MANIFEST "set-aside.properties"

enum aside_state {
    ASIDE_LOST,        /* The partition may lack acknowledged records that are here. */
    ASIDE_UNCOMMITTED, /* Nothing says that these records were committed. */
    ASIDE_REPLACED,    /* They are fetched again, and compared once the replica is in sync. */
    ASIDE_STATES
};

enum { ASIDE_NAME_MAX = 256 };

struct aside_manifest {
    char directory[ASIDE_NAME_MAX]; /* Its name, without a path. */
    char topic[ASIDE_NAME_MAX];
    struct uuid topic_id;
    int32_t partition;
    enum aside_state state;
    int64_t first_offset;
    int64_t end_offset;      /* After the last record; -1: the log was corrupt, and its end is not known. */
    int64_t high_watermark;  /* The replica knew that the records below it were committed. */
    int32_t committed_epoch; /* The leader epoch of the record before the high watermark; -1: not known. */
    int32_t last_epoch;      /* The leader epoch of the last record; -1: not known. */
    int64_t time_ms;         /* When they were set aside, since 1970. */
};

const char *aside_state_name(enum aside_state state);
void aside_manifest_put(const struct aside_manifest *manifest, struct buf *out);
bool aside_manifest_parse(struct str text, struct aside_manifest *manifest); /* false: it is corrupt. */

/* `path` is the directory. ERR_MISSING: it has no manifest of its own. ERR_CORRUPT: that is damaged. */
NODISCARD enum err aside_manifest_read(struct disk *disk, const char *path, struct aside_manifest *manifest);
/* The file is on the disk when this returns. */
NODISCARD enum err aside_manifest_write(struct disk *disk, const char *path,
                                        const struct aside_manifest *manifest);

struct aside_part { /* The bytes of one segment that are kept. */
    char *path;
    int64_t base, pos, end_pos;
    bool is_linked; /* The segment is complete and flushed, and a truncation would remove it as a whole. */
};

struct aside_copy { /* Makes such a directory from the end of a log, which it does not change. */
    struct disk *disk;
    struct aside_manifest manifest;
    char draft[SEGMENT_PATH_MAX]; /* The directory until it is complete. The caller removes it on an error. */
    char path[SEGMENT_PATH_MAX];  /* The directory from then on. */
    VEC(struct aside_part) parts;
    int64_t copied_size; /* The disk space that it takes at once. */
};

/* On the log's thread. Lists the parts that hold the records from manifest.first_offset on. */
NODISCARD enum err aside_copy_plan(struct aside_copy *copy, struct plog *log);
/*
 * May block. On success the directory is on the disk. It is valid only if the log was neither truncated nor
 * compacted since the plan. ERR_MISSING, ERR_RANGE: a segment is no longer what was planned.
 */
NODISCARD enum err aside_copy_work(const struct aside_copy *copy);
void aside_copy_free(struct aside_copy *copy);

#endif
