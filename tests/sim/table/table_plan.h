/* table_plan.h - what a seed with Iceberg tables draws. */
#ifndef TESTS_SIM_TABLE_PLAN_H
#define TESTS_SIM_TABLE_PLAN_H

#include "broker/services/table/format/upkeep.h"
#include "common/prng.h"
#include "tests/sim/tier/tier_plan.h"

#define TABLE_STORE_URL "s3://tables/"

struct plan;

enum schema_change {
    CHANGE_ADDS,     /* The field `note`. */
    CHANGE_RENAMES,  /* `name` becomes `title`. Only Avro has an alias for that. */
    CHANGE_WIDENS,   /* `count` goes from int to long. */
    CHANGE_RESCALES, /* `amount` gets a larger scale... */
    CHANGE_OUTGROWS, /* ...and another one, with a precision that no long holds. */
    CHANGE_RETYPES,  /* `code` goes from long to string. */
    SCHEMA_CHANGES,
};

enum { SCHEMA_VERSIONS = SCHEMA_CHANGES + 1 };

struct table_plan {
    uint64_t seed; /* Of the random streams of the store and the admin client. 0: there are no tables. */
    struct store_faults faults;
    struct table_limits limits;
    int interval_ms, snapshot_ms;
    int retention_ms; /* -1: rows are kept. */
    bool at_creation; /* The plan's topics are created with their tables. Otherwise they get them later. */
    bool switches;    /* Tables are switched off and on, and dropped. */

    int tombstone_percent; /* Of upsert topics that are not compacted. */
    int erasure_ms;        /* The max.compaction.lag.ms of those that are, or 0. */

    bool uses_registry;                  /* Otherwise schemas are embedded, as by JsonConverter. */
    int change_versions[SCHEMA_CHANGES]; /* The first version of the schema that has each change. */
};

void plan_add_tables(struct plan *plan, struct prng *prng);
void table_plan_print(const struct table_plan *plan, struct buf *out);
void table_plan_settings(const struct table_plan *plan, struct buf *out);

#endif
