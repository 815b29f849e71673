/* aside_health.c - records that this broker has set aside (replica/aside.h), for `doctor` and the metrics. */
#include "broker/front/health/node_health.h"

#include "broker/base/telemetry/exposition.h"
#include "broker/core/replica/aside.h"
#include "common/shell_word.h"

enum { LISTED_MAX = 20 }; /* Of each kind, so that the node's other findings have room. */

struct report {
    struct arena *arena;
    struct describe_node_response *response;
    int32_t broker;
};

static void describe_lost(const struct report *report, const struct aside *aside)
{
    const struct aside_manifest *manifest = &aside->manifest;
    struct arena *arena = report->arena;
    long long first = manifest->first_offset;
    struct str offsets = manifest->end_offset < 0
                             ? arena_printf(arena, "from %lld on", first)
                             : arena_printf(arena, "%lld-%lld", first, (long long)manifest->end_offset - 1);
    struct str text =
        aside->unreadable
            ? arena_printf(arena, "broker %d has set aside records in %s, and cannot read its %s: %s",
                           report->broker, aside->path, ASIDE_MANIFEST, err_text(aside->unreadable))
            : arena_printf(arena, "broker %d has set aside offsets %.*s of %s-%d in %s", report->broker,
                           STR_ARG(offsets), manifest->topic, manifest->partition, aside->path);

    const char *meaning =
        manifest->end_offset < 0
            ? "This log is corrupt, so it cannot be compared with the one that was elected. The partition "
              "may have all of its records: compare them before you produce any again."
            : "The partition has continued without these records, as after an unclean election. Producers "
              "may have had them acknowledged, and consumers cannot read them.";

    node_health_add_finding(
        arena, report->response, text,
        arena_printf(arena, "%s They are deleted once the topic's retention.ms has passed.", meaning),
        arena_printf(arena,
                     "On broker %d, `cairn set-aside list %s` names the files, whose records kafka-dump-log "
                     "prints with --print-data-log. Produce again what is needed, then "
                     "run: cairn set-aside remove %s",
                     report->broker, shell_word(arena, str_of(aside->dir->path)),
                     shell_word(arena, str_of(aside->path))));
}

static void describe_blocked(const struct report *report, const struct aside_task *task)
{
    const struct aside_manifest *manifest = &task->copy.manifest;
    node_health_add_finding(
        report->arena, report->response,
        arena_printf(report->arena, "broker %d cannot set aside offsets %lld-%lld of %s-%d in %s: %s",
                     report->broker, (long long)manifest->first_offset, (long long)manifest->end_offset - 1,
                     manifest->topic, manifest->partition, task->dir->path, err_text(task->failure)),
        STR("The replica has to truncate these records, and does so only after it has made a copy. Until "
            "then it does not replicate."),
        arena_printf(report->arena,
                     "Fix that error; the copy needs %lld bytes. The broker tries again every second.",
                     (long long)task->copy.copied_size));
}

static struct str list_command(const struct health *health, struct arena *arena)
{
    struct str text = STR("List them on that broker: cairn set-aside list");
    for (size_t i = 0; i < health->replicas->dirs.count; i++)
        text = arena_printf(arena, "%.*s %s", STR_ARG(text),
                            shell_word(arena, str_of(health->replicas->dirs.items[i]->path)));
    return text;
}

void aside_health_describe(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct asides *asides = &health->replicas->asides;
    struct report report = {arena, response, health->replicas->node_id};
    int lost = 0, blocked = 0;

    for (size_t i = 0; i < asides->list.count; i++)
        if (aside_is_reported(asides->list.items[i]) && lost++ < LISTED_MAX)
            describe_lost(&report, asides->list.items[i]);
    if (lost > LISTED_MAX)
        node_health_add_finding(
            arena, response,
            arena_printf(arena, "broker %d has set aside lost records in %d more directories", report.broker,
                         lost - LISTED_MAX),
            STR("Their partitions have continued without them as well."), list_command(health, arena));

    const struct aside_task *task;
    for (size_t at = 0; map_next(&asides->tasks, &at, &task);)
        if (task->failure && blocked++ < LISTED_MAX)
            describe_blocked(&report, task);
}

void aside_health_put_metrics(const struct health *health, struct buf *out)
{
    static const char name[] = "cairn_log_set_aside_directories";
    const struct asides *asides = &health->replicas->asides;
    int64_t counts[ASIDE_STATES] = {0}, blocked = 0;
    for (size_t i = 0; i < asides->list.count; i++)
        counts[asides->list.items[i]->manifest.state]++;

    metric_begin(out, name, "gauge",
                 "Directories of records that replicas have set aside instead of erasing them");
    for (enum aside_state state = 0; state < ASIDE_STATES; state++) {
        struct buf labels = {0};
        label_put(&labels, "state", str_of(aside_state_name(state)));
        metric_put(out, name, &labels, counts[state]);
        buf_free(&labels);
    }

    const struct aside_task *task;
    for (size_t at = 0; map_next(&asides->tasks, &at, &task);)
        blocked += task->failure != OK;
    metric_gauge(out, "cairn_log_set_aside_blocked_replicas",
                 "Replicas that do not truncate, because they cannot set their records aside", blocked);
}
