/*
 * log_world.h - a log that many kinds of producers write to, and what a reader of it gets.
 *
 * Records have few keys; plain, idempotent and transactional producers write them, tombstones and aborted
 * transactions among them. A reader of committed data goes through the log as stock clients do. The twin is
 * a second log to which the same happens: a test does to one of them what it wants to prove harmless.
 */
#ifndef TESTS_UNIT_LOG_WORLD_H
#define TESTS_UNIT_LOG_WORLD_H

#include "common/prng.h"
#include "storage/plog.h"
#include "tests/unit/memory_disk.h"

enum { KEYS = 12, PRODUCERS = 6, RETENTION_MS = 100000, TOMBSTONE = -1 };
enum { FIRST_TRANSACTIONAL = 3 }; /* Producer 0 is plain, those between are idempotent. */

struct seen {
    int64_t offset, timestamp;
    int key, value;
};
typedef VEC(struct seen) seen_list;

struct world {
    struct prng prng;
    struct memory_disk disk;
    struct plog *log, *twin;
    struct plog_config config;
    int64_t wall_ms;
    int next_value, refused;
    int32_t epoch;
    bool tight; /* The first try of a write often finds no room for the log. */
    struct {
        int32_t sequence;
        int16_t epoch;
        bool open; /* A transaction. */
    } producers[PRODUCERS];
};

int draw(struct world *world, int limit);

void begin_world(struct world *world, uint64_t seed);
void end_world(struct world *world);
enum err open_log(struct world *world, const char *dir, int64_t recovery_point, struct plog **log);

void write_some(struct world *world, int batches);
/* Ends all transactions and begins a segment, so that all that was written can be compacted. */
void settle(struct world *world);

int64_t stable_offset(struct plog *log); /* Everything is replicated. */
/* What a read_committed consumer gets from `from` on. */
void read_committed(struct plog *log, int64_t from, seen_list *seen);
/* As a consumer does who believes anything; yields where the first error came. Each batch must be the twin's.
 */
int64_t consume(struct world *world, int64_t next, int32_t max_bytes);

/* How many places it finds; `between` may change the log. */
int scrub_all(struct world *world, void (*between)(struct world *world));
enum err try_compaction(struct world *world, struct plog *log);
void compact_all(struct world *world, struct plog *log); /* It must succeed. */

#endif
