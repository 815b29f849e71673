/* metrics_backup.c - the status of the continuous backup, which every broker reports; see admin.h. */
#include "broker/base/telemetry/exposition.h"
#include "broker/core/replica/replicas.h"
#include "broker/front/diagnosis/backup_status.h"
#include "broker/front/http/metrics/metrics.h"
#include "broker/services/remote/remote.h"

static void put_state(const struct backup_status *status, struct buf *out)
{
    const char *name = "cairn_backup_state";
    struct buf labels = {0};

    metric_begin(out, name, "gauge", "1 for the state that the continuous backup is in");
    for (enum backup_health health = 0; health < BACKUP_HEALTHS; health++, labels.size = 0) {
        label_put(&labels, "state", str_of(backup_health_name(health)));
        metric_put(out, name, &labels, health == status->health);
    }
    buf_free(&labels);
}

static void put_limit(const struct backup_status *status, struct buf *out)
{
    const char *name = "cairn_backup_limit";
    struct buf labels = {0};

    metric_begin(out, name, "gauge", "1 for the reason that the restorable point is not later");
    for (int limit = 0; limit < CUT_LIMITS; limit++, labels.size = 0) {
        label_put(&labels, "reason", str_of(backup_limit_name(limit)));
        metric_put(out, name, &labels, limit == status->facts->limit);
    }
    buf_free(&labels);
}

static void put_status(const struct backup_status *status, struct buf *out)
{
    const struct describe_node_response_backup *facts = status->facts;
    put_state(status, out);
    metric_gauge(out, "cairn_backup_enabled", "1 if the cluster has a continuous backup",
                 facts->since_ms > 0);
    metric_gauge(out, "cairn_backup_excluded_topics", "Topics for which the restorable point does not hold",
                 facts->excluded);

    if (status->limit) {
        put_limit(status, out);
        metric_gauge(out, "cairn_backup_size_bytes",
                     "Size of the batches that the store has of backed-up and tiered topics", facts->bytes);
    }
    if (status->age_ms >= 0) {
        metric_gauge(out, "cairn_backup_point_timestamp_seconds", "Time of the newest restorable point",
                     facts->cut_ms / 1000);
        metric_gauge(out, "cairn_backup_point_age_seconds", "Age of the newest restorable point",
                     status->age_ms / 1000);
    }
}

void metrics_of_backup(const struct admin *admin, struct buf *out)
{
    /* Without the metadata, a backup would look as if it were off. */
    if (!admin->runtime->roles.broker || !admin->runtime->published)
        return;

    struct arena arena = {0};
    struct describe_node_response node = {.node_id = admin->runtime->id,
                                          .now_ms = env_wall(admin->runtime->env)};
    const struct describe_node_response *const nodes[] = {&node};
    struct backup_status status;

    backup_facts_collect(&admin->view->settings, &arena, &node.backup);
    node.backup.ahead_ms = replicas_cut_time(admin->replicas) - node.now_ms;
    node.started_ms = node.now_ms - health_uptime_ms(&admin->health);

    const char *problem = remote_problem(admin->remote);
    if (problem)
        node.backup.store_problem = str_of(problem);

    if (backup_status_judge(nodes, countof(nodes), &arena, &status))
        put_status(&status, out);
    arena_free(&arena);
}
