/* findings_tiers.c - partitions that are stuck with the store, or have lost a segment; see findings.h. */
#include "broker/front/diagnosis/findings.h"

#include "protocol/tier_stuck.h"

static const struct {
    const char *text, *meaning;
} kinds[STUCK_KINDS] = {
    [STUCK_UPLOAD] =
        {"uploads to the remote store are stuck",
         "A restore would lack the newest records. A tiered partition keeps its local segments until "
         "they are uploaded or expire, so the disks fill up."},
    [STUCK_RETENTION] = {"retention in the remote store is stuck",
                         "Expired and deleted records stay in the store."},
    [STUCK_RESUME] = {"a replica cannot load its state from the remote store",
                      "Until it can, it may neither catch up as a follower nor accept records as a leader."},
    [STUCK_LOST] = {"a remote segment is missing or damaged",
                    "Consumers stop at its records. Uploads and retention go on."},
};

static struct str cure_of(struct arena *arena, const struct describe_log_dirs_response_stuck_tier *row)
{
    if (row->kind != STUCK_LOST)
        return arena_printf(arena, "the broker retries until this is fixed: %.*s", STR_ARG(row->error));
    return arena_printf(
        arena,
        "put the object back (%.*s), or give up all records up to its end with kafka-delete-records "
        "and this --offset-json-file: "
        "{\"partitions\":[{\"topic\":\"%.*s\",\"partition\":%d,\"offset\":%lld}]}",
        STR_ARG(row->error), STR_ARG(row->topic), row->partition, (long long)row->offset);
}

void diagnose_stuck_tiers(struct diagnosis *diagnosis, int32_t broker,
                          const struct describe_log_dirs_response *response)
{
    struct arena *arena = &diagnosis->arena;
    for (int32_t i = 0; i < response->stuck_tiers.count; i++) {
        const struct describe_log_dirs_response_stuck_tier *row = &response->stuck_tiers.items[i];
        if (row->kind < 0 || row->kind >= STUCK_KINDS)
            continue;

        struct str others =
            row->partitions > 1 ? arena_printf(arena, " and %d more", row->partitions - 1) : STR("");
        diagnosis_add(diagnosis,
                      arena_printf(arena, "%s: partition %.*s-%d%.*s on broker %d", kinds[row->kind].text,
                                   STR_ARG(row->topic), row->partition, STR_ARG(others), broker),
                      kinds[row->kind].meaning, cure_of(arena, row));
    }
}
