/*
 * committed_batch.h - a node follows no quorum leader that lacks metadata which the node knows as committed.
 *
 * WHY. Raft trusts the voters' disks. If one was rolled back, a leader can be elected without committed
 * records, and can even reuse their offsets and epoch. A node that followed it would forget topics and
 * configs, and delete records by an older retention.
 *
 * Each node keeps the offset and the CRC of the last batch that it has applied, in the file `committed-batch`
 * beside its metadata log, and names them in each fetch. The leader compares them with its log once for each
 * connection. A node that it cannot confirm exits, also after a restart, and keeps its logs as they are.
 *
 * The file is written at once and synced a moment later. An older content is still true, and one that is
 * missing, corrupt or of another directory claims nothing. committed_copies.h covers a rollback of the file.
 *
 * OWNER: struct safety. THREAD: the control loop; a job syncs the file.
 */
#ifndef BROKER_SAFETY_COMMITTED_BATCH_H
#define BROKER_SAFETY_COMMITTED_BATCH_H

#include "common/timers.h"
#include "messages.h"
#include "protocol/kafka_error.h"

struct disk;

#define COMMITTED_BATCH_FILE "committed-batch"

enum {
    COMMITTED_BATCH_ERROR = KE_OFFSET_OUT_OF_RANGE,
    BATCH_MARK_LINE_SIZE = sizeof "00000000000000000000 0000000000 0000000000\n",
};

struct batch_mark {
    int64_t offset; /* The batch's base offset; -1: there is none. */
    uint32_t crc;
};

struct committed_batch {
    struct batch_mark last;
    struct committed_copies *copies; /* NULL: this check is not open. */
    bool is_unsaved;
    struct file *file;
    struct timer timer; /* For the next sync. */
    int32_t refused_id; /* As the leader; -1: none. */
};

/* `directory` is the id of the metadata directory. A line is valid only with the same one. */
void batch_mark_format(struct batch_mark mark, struct uuid directory, char line[static BATCH_MARK_LINE_SIZE]);
struct batch_mark batch_mark_parse(struct str text, struct uuid directory);
struct batch_mark batch_mark_read(struct disk *disk, const char *path, struct uuid directory);

#endif
