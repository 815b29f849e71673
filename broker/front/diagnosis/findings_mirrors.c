/* findings_mirrors.c - see findings.h. One cause is one finding, with one partition as its example. */
#include "broker/front/diagnosis/findings.h"
#include "broker/front/diagnosis/mirror_merge.h"

enum { LAG_MS = 60000 };

struct examples {
    const struct viewed_partition *failed, *troubled, *slowest;
    int32_t troubled_count;
};

/* Partitions without a leader are a finding of their own already. */
static struct examples find_examples(const struct viewed_mirror *mirror)
{
    struct examples found = {0};
    for (int32_t i = 0; i < mirror->partition_count; i++) {
        const struct viewed_partition *partition = &mirror->partitions[i];
        if (!partition->status || viewed_is_promoted(partition))
            continue;
        if (str_is(partition->status->state, mirror_state_name(MIRROR_FAILED))) {
            found.failed = found.failed ? found.failed : partition;
        } else if (partition->status->problem.size > 0) {
            found.troubled = found.troubled ? found.troubled : partition;
            found.troubled_count++;
        } else if (!found.slowest || partition->status->lag_ms > found.slowest->status->lag_ms) {
            found.slowest = partition;
        }
    }
    return found;
}

static void diagnose_problem(struct diagnosis *diagnosis, const char *name, struct str problem)
{
    struct arena *arena = &diagnosis->arena;
    struct str what = arena_printf(arena, "mirror %s: %.*s", name, STR_ARG(problem));

    if (mirror_problem_is_promotion(problem))
        diagnosis_add(
            diagnosis, what, "The topic rejects producers until its promotion ends.",
            arena_printf(
                arena,
                "remove the cause, and the promotion goes on. `cairn mirror alter --help` shows how to "
                "change a setting. To drop --deny-writes, repeat the promotion of mirror %s without it",
                name));
    else
        diagnosis_add(
            diagnosis, what, "Some topics, configs, ACLs or group offsets of the source are not copied.",
            arena_printf(
                arena,
                "fix the cause at the source, or change the settings. To see them: cairn mirror describe %s",
                name));
}

void diagnose_mirror(struct diagnosis *diagnosis, const struct viewed_mirror *mirror)
{
    struct arena *arena = &diagnosis->arena;
    const struct describe_mirrors_response_mirror *about = mirror->about;
    const char *name = arena_str(arena, about->name).data;
    struct mirror_totals totals = viewed_totals(mirror);
    struct examples found = find_examples(mirror);
    bool paused = str_is(about->state, mirror_state_name(MIRROR_PAUSED));
    for (int32_t i = 0; i < about->problems.count; i++)
        diagnose_problem(diagnosis, name, about->problems.items[i]);
    if (found.failed)
        diagnosis_add(
            diagnosis,
            arena_printf(arena, "mirror %s has %d failed partitions, for example %.*s-%d: %.*s", name,
                         totals.failed, STR_ARG(found.failed->topic->name), found.failed->index,
                         STR_ARG(found.failed->status->problem)),
            "They are not copied until the mirror is resumed. Their records stay readable.",
            arena_printf(
                arena,
                "`cairn mirror describe %s` shows each cause; fix it, then run: cairn mirror resume %s", name,
                name));
    if (found.troubled)
        diagnosis_add(diagnosis,
                      arena_printf(arena, "mirror %s cannot copy %lld %s, for example %.*s-%d: %.*s", name,
                                   COUNTED(found.troubled_count, "partition", "partitions"),
                                   STR_ARG(found.troubled->topic->name), found.troubled->index,
                                   STR_ARG(found.troubled->status->problem)),
                      "They fall behind the source. The mirror keeps trying.",
                      arena_printf(arena, "`cairn mirror describe %s` shows each cause", name));
    if (found.slowest && found.slowest->status->lag_ms > LAG_MS)
        diagnosis_add(
            diagnosis,
            arena_printf(arena, "mirror %s has a lag of %lld seconds in %.*s-%d (%lld records in all)", name,
                         (long long)(found.slowest->status->lag_ms / 1000),
                         STR_ARG(found.slowest->topic->name), found.slowest->index,
                         (long long)totals.lag_records),
            "A failover would lose these records, and the source may delete them before they are copied.",
            paused
                ? arena_printf(arena, "it is paused: cairn mirror resume %s", name)
                : arena_printf(arena,
                               "wait if the mirror is new; otherwise check the network, the source's quotas "
                               "and the throttle (`cairn mirror alter %s --throttle -1`)",
                               name));
}
