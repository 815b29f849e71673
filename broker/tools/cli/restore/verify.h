/*
 * verify.h - `cairn backup verify`: downloads and checks all that `cairn restore --new` would need.
 *
 *   verify.c           the command, and when it plans again
 *   verify_scope.c     whose backup it has to be, and what it has to have
 *   verify_segments.c  the segments of a plan
 *   verify_read.c      their download (storage/tier_verify.h)
 *   verify_report.c    the result, as text or JSON
 *
 * A RUNNING CLUSTER deletes objects that an earlier checkpoint lists. So if something is absent, the command
 * waits for later checkpoints. What tiered retention has passed by then is not needed any more. For the rest
 * it plans again, and reads only what it has not read yet. An object is missing if the later plan still needs
 * it, or if no later checkpoint appears. Objects never change, so damage needs no second look.
 *
 * INVARIANTS. Nothing is written to the store. An error of the store is never damage, and never success.
 */
#ifndef BROKER_CLI_RESTORE_VERIFY_H
#define BROKER_CLI_RESTORE_VERIFY_H

#include "broker/tools/cli/progress.h"
#include "broker/tools/cli/restore/restore.h"
#include "storage/tier_verify.h"

struct checked_segment {
    const struct tier_place *place;
    const char *topic;
    struct remote_segment segment;
    int plan;     /* The last one that needs it. */
    bool is_read; /* It has verdicts. */
    struct object_verdict verdicts[SEGMENT_OBJECTS];
    int absent_since; /* The first plan in which an object of it was absent; 0: none. */
};

struct verification {
    struct restore_command restore; /* Its refusals say why there is no plan. */
    int64_t max_age_ms;             /* Of --max-age; -1: it is not given. */
    struct progress progress;
    struct arena arena;
    struct map segments; /* The key of the log object -> struct checked_segment, of all plans. */

    int plans;
    struct restore_source source; /* These two are of the latest plan. */
    struct restore_draft draft;
    VEC(struct checked_segment *) needed; /* By that plan. */
    int64_t expired;                      /* Absent segments that the running cluster has deleted. */
    bool has_settled;                     /* No later checkpoint could explain what is absent. */
    struct findings findings;             /* Only `not_examined`. */
};

enum verify_result { VERIFY_INTACT, VERIFY_NOT_EXAMINED, VERIFY_INCOMPLETE, VERIFY_DAMAGED };

static inline bool segment_is_absent(const struct checked_segment *checked)
{
    return checked->verdicts[SEGMENT_INDEX].err == ERR_MISSING ||
           checked->verdicts[SEGMENT_LOG].err == ERR_MISSING;
}

/* ---- verify.c ---- */
int64_t verify_now_ms(void); /* Monotonic. */

/* ---- verify_scope.c ---- */
bool verify_find_owner(
    struct restore_command *restore); /* By the node's directories, if this machine has them. */
void verify_list_lacking(struct verification *self, finding_list *problems); /* They live in the arena. */

/* ---- verify_segments.c ---- */
void verify_segments_collect(struct verification *self); /* Sets `needed`. */
/* Forgets the segments, and the plan's notes about them, that tiered partitions have dropped by `later`. */
void verify_segments_drop_expired(struct verification *self, const struct cut *later);

/* ---- verify_read.c ---- */
void verify_read(
    struct verification *self); /* Those of `needed` that are not known to be intact or damaged. */

/* ---- verify_report.c ---- */
/* What the plan itself lacks, in words. They live in the arena, or in the draft. */
void verify_list_problems(struct verification *self, finding_list *problems);
enum verify_result verify_report(struct verification *self);

#endif
