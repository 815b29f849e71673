/*
 * rare.h - faults and requests that lead into the product's error paths, under the usual invariants.
 *
 *     disk_errors.c        single disk operations fail in a running cluster, the rarest ones first
 *     lost_files.c         a replica's files are removed, cut short, moved or copied while its node is down
 *     broken_logs.c        a closed segment is removed, or gets a flipped bit in a batch's header
 *     last_losses.c        a corrupt log is elected; all replicas lose the markers of uploaded transactions
 *     requests.c           invalid batches, and the rarer kinds of ListOffsets
 *     rewritten_batches.c  topics with compression.type or LogAppendTime
 *     rare_plan.c          a log cleaner with tiny limits; a source that throttles, or sends corrupt batches
 *     lost_objects.c       restores from a store that lacks some objects
 *     backup_reads.c       what `cairn backup read` and `cairn backup verify` make of the store
 *
 * Others are in storage/truncation.c, mirror/final_gap.c, table/table_shared.c and script/guards.c.
 *
 * Each is a part of the feature `rare-paths`, so that one name leaves out all. `make sim-gaps` shows what
 * they reach. A function does nothing in a seed without its part.
 */
#ifndef TESTS_SIM_RARE_H
#define TESTS_SIM_RARE_H

#include "tests/sim/truth.h"

struct create_topics_request_topic;
struct fetch_response;
struct produce_response_partition;
struct restore;
struct restore_source;

struct rare {
    struct world *world;
    struct prng prng;
    struct timer request, repair;

    struct map operations; /* How often each kind of disk operation has run. */
    uint32_t last_operation[MACHINES_MAX + 1];
    int64_t next_error_us;
    int errors_left; /* Of a burst, which lasts until the next error is due. */
    int failing;     /* The machine that has the burst. */
    enum flaw_kind burst_kind;

    int codec; /* The compression.type of the plan's topics; -1: the producer's. */
    bool has_append_time;
};

struct victim { /* A replica. It stays valid while the node is down. */
    struct machine *machine;
    struct place place;
    char topic[64];
    char log_dir[16];
    char path[SEGMENT_PATH_MAX];
};

enum record_loss { LOSES_ALL, LOSES_LAST, IS_CUT_SHORT, RECORD_LOSSES };

void rare_begin(struct world *world); /* After the other faults have chosen their flaws. */
void rare_end(struct world *world);
void rare_settings(const struct plan *plan, struct buf *out);
void rare_exercise(struct world *world, enum sim_feature part);
uint64_t rare_draw(struct world *world, uint64_t limit); /* From a stream of its own. */

void disk_errors_begin(struct rare *self);
/* Whether its node is right to exit. `runs`: it had started. */
bool disk_errors_explain_exit(const struct machine *machine, bool runs);

void lost_files_ending(struct world *world, void (*get_well)(struct world *world));
/* Draws one of the replicas of a random broker that `fits` accepts. false: there is none. */
bool victim_choose(struct world *world,
                   bool (*fits)(const struct world *world, const struct partition *partition),
                   struct victim *victim);
bool victim_has_spares(const struct world *world, const struct partition *partition);
struct inode *victim_dir(const struct victim *victim); /* NULL: it is gone. */
/* Removes the files whose names begin with an offset from `first` to `last`, and end in `ending`. */
void victim_remove_files(const struct victim *victim, int64_t first, int64_t last, const char *ending);
void victim_note_rot(const struct victim *victim);
/* Returns false if no checkpoint shows that the last segment had records. */
bool victim_lose_records(const struct victim *victim, enum record_loss loss);

void broken_logs_ending(struct world *world, void (*get_well)(struct world *world));
void last_losses_ending(struct world *world, void (*get_well)(struct world *world)); /* Nothing may follow. */

void rewritten_begin(struct rare *self);
void rewritten_add_configs(const struct world *world, struct arena *arena,
                           struct create_topics_request_topic *topic);
/* It is equal for a batch as its producer sends it and as it is stored. Without the part it is the CRC. */
uint32_t rewritten_sent_crc(const struct world *world, const struct record_batch *batch);
void rewritten_check(struct world *world, const struct history *history, const struct record_batch *batch);
void rewritten_check_time(const struct world *world, struct place place,
                          const struct produce_response_partition *response);

void odd_requests_begin(struct rare *self);
void faulty_source_change(struct world *world, struct fetch_response *response); /* Before it is sent. */

/* These two take no simulated time, and leave the world's hash and random stream as they were. */
void lost_objects_restore(struct world *world);
/* After a restore of the latest state from a store that has all its objects. */
void backup_reads_check(struct world *world, struct restore *restore, const struct restore_source *source);

#endif
