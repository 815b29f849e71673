/*
 * batch_times.h - the timestamps of a batch's records, for a share group with a delay.
 *
 * A producer puts records with different timestamps into one batch, and each is due at its own time. A small
 * batch is read on the partition's loop. A large one is read and decompressed by a job, whose result the
 * share-partition keeps until it needs another.
 *
 * OWNER: struct share_leader. THREAD: the partition's loop, except for the job.
 */
#ifndef BROKER_SHARE_BATCH_TIMES_H
#define BROKER_SHARE_BATCH_TIMES_H

#include "broker/coordinators/share/share.h"
#include "common/env.h"
#include "protocol/record_batch.h"

typedef VEC(struct share_delayed) share_delays;

struct batch_times {
    int64_t first, last; /* The offsets that were examined. A batch may need several reads. */
    share_delays ranges; /* Of the records with a timestamp, which is rounded up to WAIT_STEP_MS. */
};

struct times_want {
    int64_t from;        /* The first offset that matters. */
    size_t unpacked_max; /* Bytes of the decompressed records. */
    int32_t record_max;  /* max.decompressed.message.bytes; 0: there is no limit. */
};

/* Is the batch due as a whole, for a clock that shows `timestamp_max` plus the delay? */
bool batch_is_due(const struct record_batch *header, int64_t timestamp_max);

/*
 * Do all records wait for the header's largest timestamp? That is exact for some batches. For any other it is
 * never early, and so serves those whose records cannot be read.
 */
bool batch_has_one_time(const struct record_batch *header);
void batch_times_of_header(const struct record_batch *header, struct batch_times *times);

/* PURE. ERR_LIMIT: the records are larger than `want` allows. ERR_CORRUPT: the checksum is wrong. */
NODISCARD enum err batch_times_read(const struct record_batch *batch, const struct times_want *want,
                                    struct batch_times *times);

/* ---- in a file ---- */

struct times_source {
    struct file *file;
    int64_t pos;
    struct record_batch header;
};

NODISCARD enum err batch_times_load(const struct times_source *source, const struct times_want *want,
                                    struct batch_times *times);

struct times_reader {
    struct times_job *job; /* NULL: none is under way. */
    void (*done)(struct times_reader *reader);

    bool has_result;
    int64_t base_offset; /* With the checksum, it identifies the batch of the result. */
    uint32_t crc;
    enum err err;
    struct batch_times times;
};

bool times_reader_has(const struct times_reader *reader, const struct record_batch *header, int64_t from);
/* It does nothing while a job is under way. Jobs with the same `lane` take turns. */
void times_reader_start(struct times_reader *reader, struct env *env, const void *lane,
                        const struct times_source *source, struct times_want want);
void times_reader_clear(struct times_reader *reader); /* The result of a running job is ignored. */

#endif
