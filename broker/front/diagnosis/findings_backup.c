/* findings_backup.c - a backup that is not current, and the topics that it leaves out; see findings.h. */
#include "broker/front/diagnosis/backup_status.h"
#include "broker/front/diagnosis/findings.h"

#define TEXT(...) arena_printf(&diagnosis->arena, __VA_ARGS__)

static void note_excluded(struct diagnosis *diagnosis, const struct describe_node_response_backup *facts)
{
    if (facts->since_ms <= 0 || facts->excluded <= 0)
        return;

    struct str example = facts->excluded_topics.count > 0
                             ? TEXT(", for example %.*s", STR_ARG(facts->excluded_topics.items->name))
                             : STR("");
    vec_push(&diagnosis->notes, TEXT("%lld %s not backed up%.*s. To list them: cairn backup status",
                                     COUNTED(facts->excluded, "topic is", "topics are"), STR_ARG(example)));
}

static void report_status(struct diagnosis *diagnosis, const struct backup_status *status)
{
    struct str cure =
        status->problem.size > 0 ? TEXT("fix this: %.*s", STR_ARG(status->problem)) : status->remedy;

    if (status->health == BACKUP_HEALTH_NOT_IN_FORCE)
        diagnosis_add_transient(diagnosis, TEXT("the backup is not in force: %.*s", STR_ARG(status->reason)),
                                "Topics without a remote.backup.enable of their own are not backed up.",
                                status->remedy);
    else if (status->is_starting)
        vec_push(&diagnosis->unchecked,
                 STR("the backup: it has only just begun, and has no restorable point yet"));
    else if (status->health == BACKUP_HEALTH_STARTING)
        vec_push(&diagnosis->unchecked,
                 STR("the backup: the brokers have just started, and it has no recent restorable point yet"));
    else if (status->health == BACKUP_HEALTH_NO_POINT)
        diagnosis_add(diagnosis, TEXT("the backup has no restorable point: %.*s", STR_ARG(status->reason)),
                      "A restore would lack records, and could break transactions.", cure);
    else if (status->health == BACKUP_HEALTH_BEHIND)
        diagnosis_add(diagnosis,
                      TEXT("the backup is %lld s behind: %.*s", (long long)status->age_ms / 1000,
                           STR_ARG(status->reason)),
                      "A restore would abort all later transactions, and may lack later records.", cure);
    else if (status->health == BACKUP_HEALTH_NOT_EXAMINED)
        diagnosis_add(diagnosis, TEXT("the backup has not been examined: %.*s", STR_ARG(status->reason)),
                      "It is not known whether a restore would have the records of that time.", cure);

    if (status->may_catch_up && status->health != BACKUP_HEALTH_STARTING)
        diagnosis->transient++;
}

/* A backup needs cairn.version 7 on all nodes, so brokers that cannot report one have none. */
void diagnose_backup(struct diagnosis *diagnosis)
{
    struct backup_status status;
    if (!backup_status_judge(diagnosis->nodes.items, diagnosis->nodes.count, &diagnosis->arena, &status))
        return;

    report_status(diagnosis, &status);
    note_excluded(diagnosis, status.facts);
}
