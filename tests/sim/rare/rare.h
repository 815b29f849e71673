/*
 * rare.h - faults and requests that lead into the product's error paths, under the usual invariants.
 *
 *     disk_errors.c   single disk operations fail in a running cluster, the rarest ones first
 *     lost_files.c    a replica's files are removed, cut short, moved or copied while its node is down
 *     requests.c      invalid batches, and the rarer kinds of ListOffsets
 *     rare_plan.c     a log cleaner with tiny limits; a source that throttles, or sends corrupt batches
 *     lost_objects.c  restores from a store that lacks some objects
 *     backup_reads.c  what `cairn backup read` and `cairn backup verify` make of the store
 *
 * Each is a part of the feature `rare-paths`, so that one name leaves out all. `make sim-gaps` shows what
 * they reach. A function does nothing in a seed without its part.
 */
#ifndef TESTS_SIM_RARE_H
#define TESTS_SIM_RARE_H

#include "tests/sim/truth.h"

struct fetch_response;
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
};

void rare_begin(struct world *world); /* After the other faults have chosen their flaws. */
void rare_end(struct world *world);
void rare_settings(const struct plan *plan, struct buf *out);
void rare_exercise(struct world *world, enum sim_feature part);
uint64_t rare_draw(struct world *world, uint64_t limit); /* From a stream of its own. */

void disk_errors_begin(struct rare *self);
/* Whether its node is right to exit. `runs`: it had started. */
bool disk_errors_explain_exit(const struct machine *machine, bool runs);

void lost_files_ending(struct world *world, void (*get_well)(struct world *world));
void odd_requests_begin(struct rare *self);
void faulty_source_change(struct world *world, struct fetch_response *response); /* Before it is sent. */

/* These two take no simulated time, and leave the world's hash and random stream as they were. */
void lost_objects_restore(struct world *world);
/* After a restore of the latest state from a store that has all its objects. */
void backup_reads_check(struct world *world, struct restore *restore, const struct restore_source *source);

#endif
