/*
 * dump.h - the files of a partition as `kafka-dump-log` prints them, on stdout. Who looks into them has a
 * reason: any bytes may stand there.
 */
#ifndef BROKER_CLI_KAFKA_DUMP_H
#define BROKER_CLI_KAFKA_DUMP_H

#include "broker/tools/cli/kafka/system_records.h"
#include "common/env.h"

struct dump {
    struct disk *disk;
    bool deep, data, bare;             /* Of logs: each record; with its key and value; nothing else of it. */
    const struct system_kind *decoder; /* Of keys and values. NULL: they are printed as they are. */
    int32_t key_width, value_width;    /* Without one: they begin with a number of 4 or 8 bytes; 0: text. */
    bool quiet, sanity;                /* Of indexes: only what is wrong; only whether they can be used. */
    int64_t max_bytes;                 /* Of a log. INT32_MAX: all. */
    struct buf gaps, complaints;       /* What is said at the end, on stderr. */
    struct buf failure;                /* Why it cannot go on; empty: it can. */
};

void dump_file(struct dump *dump, const char *path); /* By the ending of its name. */
void dump_free(struct dump *dump);

/* ---- inside ---- */

struct file *dump_open(struct dump *dump, const char *path); /* NULL: that is a failure. */
/* Reads the batch at `pos` into `data`. false: there is no whole one. */
bool dump_batch(struct file *file, int64_t pos, struct buf *data, struct record_batch *batch);

/* dump_index.c. `base` is the offset in the file's name. */
void dump_offset_index(struct dump *dump, const char *path, struct file *file, int64_t base);
void dump_time_index(struct dump *dump, const char *path, struct file *file, int64_t base);
void dump_txn_index(struct dump *dump, const char *path, struct file *file, int64_t base);
void dump_producers(struct dump *dump, const char *path, struct file *file, int64_t base);

#endif
