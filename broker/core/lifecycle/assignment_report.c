/* assignment_report.c - see assignment_report.h. */
#include "broker/core/lifecycle/lifecycle.h"

#include "broker/core/quorum/channel.h"
#include "broker/core/replica/replicas.h"

enum {
    CALL_TIMEOUT_MS = 4000,
    RETRY_MS = 100,
    /* A replica that gives up its directory creates a log on the loop as soon as that is committed. */
    UNASSIGNS_PER_REQUEST = 64,
    REPORTS_PER_REQUEST = 1000,
};

static void on_timer(struct timer *timer);

static void report_in(struct registration *registration, int64_t ms)
{
    struct assignment_reporter *reporter = &registration->assignments;
    if (reporter->is_reporting || timer_is_set(&reporter->timer) ||
        list_empty(&registration->replicas->assignments.to_report))
        return;

    reporter->timer.fire = on_timer;
    timer_set(&registration->runtime->timers, &reporter->timer, env_now(registration->runtime->env) + ms);
}

void assignment_report_soon(struct registration *registration)
{
    report_in(registration, 0);
}

/* After a success the metadata changes, or has changed, and that makes each partition review itself. */
static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct registration *registration = context;
    struct assignments *assignments = &registration->replicas->assignments;
    const struct assign_replicas_to_dirs_response *response = body;
    bool has_failed = err || response->error_code;
    (void)arena;

    list_each_safe(&assignments->reported, link) {
        list_unlink(link);
        if (has_failed)
            list_push(&assignments->to_report, link);
    }

    registration->assignments.is_reporting = false;
    if (registration->runtime->state != NODE_STOPPED)
        report_in(registration, has_failed ? RETRY_MS : 0);
}

static struct uuid directory_of(const struct partition *partition, enum assignment_report report)
{
    switch (report) {
    case ASSIGN_BLANK: return DIRECTORY_BLANK;
    case ASSIGN_NONE: return DIRECTORY_UNASSIGN;
    case ASSIGN_MOVING: return DIRECTORY_MOVING;
    default: return partition->dir->id;
    }
}

static void add_report(struct assign_replicas_to_dirs_request *request, struct arena *arena,
                       const struct partition *partition, enum assignment_report report)
{
    struct assign_replicas_to_dirs_request_directory *directory =
        &request->directories.items[request->directories.count++];
    directory->id = directory_of(partition, report);

    wire_array(arena, &directory->topics, assign_replicas_to_dirs_request_topic, 1);
    struct assign_replicas_to_dirs_request_topic *topic = &directory->topics.items[0];
    topic->topic_id = partition->topic_id;

    wire_array(arena, &topic->partitions, assign_replicas_to_dirs_request_partition, 1);
    topic->partitions.items[0].partition_index = partition->index;
}

static void fill_request(struct assignments *assignments, struct arena *arena,
                         struct assign_replicas_to_dirs_request *request)
{
    int32_t unassigns = 0;
    wire_array(arena, &request->directories, assign_replicas_to_dirs_request_directory, REPORTS_PER_REQUEST);
    request->directories.count = 0;

    list_each_safe(&assignments->to_report, link) {
        struct partition *partition = container_of(link, struct partition, assignment.link);
        if (request->directories.count == REPORTS_PER_REQUEST || unassigns == UNASSIGNS_PER_REQUEST)
            return;

        enum assignment_report report = assignment_report_of(partition);
        list_unlink(link);
        if (report == ASSIGN_NOTHING)
            continue;

        list_push(&assignments->reported, link);
        partition->assignment.is_told |= report == ASSIGN_DIRECTORY;
        unassigns += report == ASSIGN_NONE;
        add_report(request, arena, partition, report);
    }
}

static void on_timer(struct timer *timer)
{
    struct registration *registration = container_of(timer, struct registration, assignments.timer);
    struct arena arena = {0};
    if (registration->runtime->state == NODE_STOPPED || registration->parting)
        return;

    struct assign_replicas_to_dirs_request *request = wire_new(&arena, assign_replicas_to_dirs_request);
    request->broker_id = registration->runtime->id;
    request->broker_epoch = registration->replicas->broker_epoch;
    fill_request(&registration->replicas->assignments, &arena, request);

    registration->assignments.is_reporting = request->directories.count > 0;
    if (registration->assignments.is_reporting)
        channel_call(registration->quorum,
                     &(struct call){.on_reply = on_reported,
                                    .context = registration,
                                    .key = API_ASSIGN_REPLICAS_TO_DIRS,
                                    .timeout_ms = CALL_TIMEOUT_MS},
                     request);
    arena_free(&arena);
}
