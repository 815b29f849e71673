/*
 * durable.h - seeds without write caching, whose log directories have a journal (storage/journal.h).
 *
 * Beside the faults of any seed, any set of machines loses power: at once, or when one of them is in a round,
 * a sync of the file system, a replay, a retirement or a truncation. With `caching-changes` a topic has
 * write.caching for a while, and faults.h then allows only what caching survives. With `version-changes`
 * cairn.version falls below CAIRN_JOURNAL and rises again.
 *
 *   S6  a journal is reported as corrupt if and only if it has had bit rot    journal_file.c
 *
 * platter.h has S1, S4 and S9. What other files call does nothing in a seed without the feature.
 */
#ifndef TESTS_SIM_DURABLE_DURABLE_H
#define TESTS_SIM_DURABLE_DURABLE_H

#include "tests/sim/truth.h"

enum caching { CACHING_OFF, CACHING_ON, CACHING_ENDING };

struct durable {
    struct world *world;
    bool has_large_appends;
    struct timer cut;
    unsigned moments; /* Power cuts wait for these: see power_cuts.c. */

    struct timer change;
    enum caching caching;
    int topic;          /* That has it. */
    int64_t asked_us;   /* When the request that is under way was sent; 0: there is none. */
    bool may_come_late; /* A request that switches caching on may still take effect. */

    int rotten_machine; /* Its journal is corrupt; 0: none is. */
    bool is_rot_reported;
};

/* ---- power_cuts.c ---- */

void durable_settings(const struct plan *plan, struct buf *out); /* For any seed. */
void durable_begin(struct world *world);
void durable_on_call(struct machine *machine, enum disk_call call, const char *path);
void durable_ending(struct world *world, void (*get_well)(struct world *world)); /* On the calm cluster. */
void durable_free(struct world *world);

/* ---- changes.c ---- */

void durable_changes_begin(struct durable *self);
/* With write caching, a former leader loses power before its truncation is flushed. */
void durable_cut_truncation(struct durable *self, void (*get_well)(struct world *world));

/* ---- journal_file.c: the journal on the platter ---- */

/* It is in a needed round, in its partition's latest run. */
bool journal_has_batch(const struct machine *machine, const struct plog *log, struct place place,
                       const struct record_batch *batch);
/* The node has written an entry since the log's last truncation. */
bool journal_has_latest_run(const struct partition *partition);
void journal_check_opened(const struct machine *machine); /* Its process has just started. */
/* Flips a bit in a needed round before the last. false: there is none. The machine has no power. */
bool journal_rot(struct machine *machine);

#endif
