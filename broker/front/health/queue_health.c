/* queue_health.c - metrics and findings about share groups' waiting records and dead letters. */
#include "broker/front/health/node_health.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/coordinators/share/dlq_counts.h"
#include "broker/coordinators/share/wait_reports.h"

enum { LISTED_MAX = 10 };  /* Findings of each kind that name a partition. */
enum { FAULTS_MAX = 100 }; /* Groups whose dead-letter topic is reported. */

static const struct wait_reports *reports_of(const struct health *health)
{
    static const struct wait_reports none;
    return health->coordinators && health->coordinators->wait_reports ? health->coordinators->wait_reports
                                                                      : &none;
}

struct dead_letter_fault {
    struct str group;
    const char *topic, *cause;
};

/* Steps through the groups whose dead-letter topic does not work. `at` begins at 0. */
static bool next_fault(const struct health *health, size_t *at, struct dead_letter_fault *fault)
{
    const struct config_set *set;
    while (health->coordinators && map_next(&health->view->image->configs, at, &set)) {
        const char *cause =
            set->type == RESOURCE_GROUP ? dlq_fault(health->coordinators, str_of(set->name)) : NULL;
        if (cause) {
            *fault = (struct dead_letter_fault){str_of(set->name),
                                                map_get_str(&set->values, STR(DLQ_TOPIC_NAME)), cause};
            return true;
        }
    }
    return false;
}

/* ---- findings ---- */

struct finder {
    const struct health *health;
    struct arena *arena;
    struct describe_node_response *response;
};

static void add_more(const struct finder *finder, int64_t count, const char *what)
{
    if (count <= LISTED_MAX)
        return;

    struct str text = arena_printf(finder->arena, "broker %d leads %lld more share-partitions %s",
                                   finder->health->runtime->id, (long long)count - LISTED_MAX, what);
    node_health_add_finding(finder->arena, finder->response, text, STR("Only the first ones are listed."),
                            STR("look at each share group with: cairn group describe GROUP"));
}

static void find_limits(const struct finder *finder)
{
    const struct wait_report *report;
    int64_t count = 0;

    for (size_t at = 0; map_next(&reports_of(finder->health)->by_key, &at, &report);) {
        const struct topic *topic = image_visible_topic(finder->health->view->image, report->id.topic_id);
        struct share_figures figures = wait_report_figures(report);
        if (!topic || !figures.is_at_limit || ++count > LISTED_MAX)
            continue;

        node_health_add_finding(
            finder->arena, finder->response,
            arena_printf(
                finder->arena, "share group %.*s is at its limit of waiting records in %s-%d: %lld wait",
                STR_ARG(report->id.group), topic->name, report->id.partition, (long long)figures.waiting),
            STR("The group gets no new records of this partition until waiting ones are due. None is lost."),
            STR("if the consumers release records, fix what makes them fail; otherwise raise the "
                "group's " SHARE_WAITING_MAX ", or add partitions"));
    }
    add_more(finder, count, "at their limit of waiting records");
}

static void find_losses(const struct finder *finder)
{
    const struct wait_reports *reports = reports_of(finder->health);
    int64_t now_ms = env_now(finder->health->runtime->env), count = 0;

    for (size_t i = reports->losses.count; i-- > 0;) {
        const struct wait_loss *loss = &reports->losses.items[i];
        const struct topic *topic = image_visible_topic(finder->health->view->image, loss->id.topic_id);
        if (!topic || now_ms - loss->at_ms >= WAIT_LOSS_KEPT_MS || ++count > LISTED_MAX)
            continue;

        node_health_add_finding(
            finder->arena, finder->response,
            arena_printf(finder->arena, "share group %.*s has lost %lld waiting record%s of %s-%d",
                         STR_ARG(loss->id.group), (long long)loss->records, loss->records == 1 ? "" : "s",
                         topic->name, loss->id.partition),
            STR("Retention or DeleteRecords deleted records while they waited for a back-off or a delay. "
                "This "
                "is reported for an hour."),
            STR("raise the topic's retention.ms and retention.bytes, so that records outlast their wait"));
    }
    add_more(finder, count, "that have lost waiting records");
}

static void find_faults(const struct finder *finder)
{
    struct dead_letter_fault fault;
    size_t at = 0;

    for (int count = 0; count < FAULTS_MAX && next_fault(finder->health, &at, &fault); count++)
        node_health_add_finding(
            finder->arena, finder->response,
            arena_printf(finder->arena, "the dead-letter topic %s of share group %.*s does not work: %s",
                         fault.topic, STR_ARG(fault.group), fault.cause),
            STR("Records that cannot be written stay in flight, until the group gets no more from their "
                "partition."),
            STR("remove the cause, or unset the group's " DLQ_TOPIC_NAME " to drop those records"));
}

void queue_health_describe(const struct health *health, struct arena *arena,
                           struct describe_node_response *response)
{
    const struct finder finder = {health, arena, response};
    find_limits(&finder);
    find_losses(&finder);
    find_faults(&finder);
}

/* ---- metrics ---- */

struct queue { /* The partitions of one topic in one group. */
    int64_t waiting;
    int64_t next_due_ms, due_since_ms; /* INT64_MAX: there is none. */
};

struct queues {
    struct map by_labels;
    struct arena arena;
    size_t label_bytes;
    int64_t at_limit;
};

static int64_t earlier(int64_t known_ms, int64_t other_ms)
{
    return other_ms >= 0 && other_ms < known_ms ? other_ms : known_ms;
}

/* NULL: the series have reached their size limit. */
static struct queue *queue_of(struct queues *queues, const struct buf *labels)
{
    struct queue *queue = map_get(&queues->by_labels, labels->data, labels->size);
    if (queue || queues->label_bytes > EXPOSITION_MAX / 8)
        return queue;

    queue = arena_alloc(&queues->arena, sizeof *queue);
    *queue = (struct queue){0, INT64_MAX, INT64_MAX};
    map_put(&queues->by_labels, labels->data, labels->size, queue);
    queues->label_bytes += labels->size;
    return queue;
}

static void sum_up(const struct health *health, struct queues *queues)
{
    const struct wait_report *report;
    struct buf labels = {0};

    for (size_t at = 0; map_next(&reports_of(health)->by_key, &at, &report);) {
        const struct topic *topic = image_visible_topic(health->view->image, report->id.topic_id);
        struct share_figures figures = wait_report_figures(report);
        if (!topic)
            continue;

        labels.size = 0;
        label_put(&labels, "group", report->id.group);
        label_put(&labels, "topic", str_of(topic->name));
        queues->at_limit += figures.is_at_limit;

        struct queue *queue = queue_of(queues, &labels);
        if (queue)
            *queue = (struct queue){queue->waiting + figures.waiting,
                                    earlier(queue->next_due_ms, figures.next_due_ms),
                                    earlier(queue->due_since_ms, figures.due_since_ms)};
    }
    buf_free(&labels);
}

static void put_queues(const struct queues *queues, int64_t wall_ms, struct buf *out)
{
    static const char *const metrics[][2] = {
        {"cairn_share_waiting_records", "Records that wait for a share group's back-off or delay"},
        {"cairn_share_next_due_timestamp_seconds", "When the first waiting record is due"},
        {"cairn_share_overdue_seconds", "How long a record that has waited has been due without a delivery"}};
    struct buf labels = {0};
    const struct queue *queue;
    struct str key;

    for (size_t m = 0; m < countof(metrics) && queues->by_labels.count > 0; m++) {
        metric_begin(out, metrics[m][0], "gauge", metrics[m][1]);
        for (size_t at = 0; map_next_key(&queues->by_labels, &at, &key, &queue);) {
            const double values[] = {
                (double)queue->waiting,
                queue->next_due_ms == INT64_MAX ? -1 : (double)queue->next_due_ms / 1000,
                queue->due_since_ms < wall_ms ? (double)(wall_ms - queue->due_since_ms) / 1000 : 0};
            labels.size = 0;
            buf_put(&labels, key.data, (size_t)key.size);
            if (values[m] >= 0)
                metric_put_real(out, metrics[m][0], &labels, values[m]);
        }
    }
    buf_free(&labels);
}

static void put_faults(const struct health *health, struct buf *out)
{
    static const char name[] = "cairn_share_dead_letter_fault";
    struct dead_letter_fault fault;
    struct buf labels = {0};
    size_t at = 0;

    metric_begin(out, name, "gauge", "1 while a share group's dead-letter topic does not work");
    for (int count = 0; count < FAULTS_MAX && next_fault(health, &at, &fault); count++) {
        labels.size = 0;
        label_put(&labels, "group", fault.group);
        label_put(&labels, "topic", str_of(fault.topic));
        label_put(&labels, "cause", str_of(fault.cause));
        metric_put(out, name, &labels, 1);
    }
    if (labels.size == 0)
        metric_put(out, name, &labels, 0);
    buf_free(&labels);
}

void queue_health_put_metrics(const struct health *health, struct buf *out)
{
    struct queues queues = {0};
    sum_up(health, &queues);

    put_queues(&queues, env_wall(health->runtime->env), out);
    put_faults(health, out);
    metric_gauge(out, "cairn_share_partitions_at_waiting_limit",
                 "Share-partitions that take in no new records because of " SHARE_WAITING_MAX,
                 queues.at_limit);
    metric_counter(out, "cairn_share_waiting_records_deleted_total",
                   "Records that were deleted while they waited for a share group's back-off or delay",
                   (uint64_t)reports_of(health)->deleted_total);

    map_free(&queues.by_labels);
    arena_free(&queues.arena);
}
