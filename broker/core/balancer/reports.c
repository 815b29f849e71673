/* reports.c - collects the pages of the brokers' reports; see lifecycle/usage.h for the other end. */
#include "broker/base/metadata/reach.h"
#include "broker/core/balancer/state.h"
#include "common/minmax.h"

/* Of one report. A broker may still have replicas of topics that were deleted. */
enum { REPORT_REPLICAS_MAX = 1000000, DELETED_REPLICAS_MAX = 100000 };
/* Sums of a million sizes, and of 64 disks, stay far from overflowing. */
static const int64_t REPLICA_BYTES_MAX = (int64_t)1 << 42, DISK_BYTES_MAX = (int64_t)1 << 55;

void watched_forget_reports(struct watched_broker *watched)
{
    usage_report_unref(watched->report);
    usage_report_unref(watched->incoming);
    watched->report = watched->incoming = NULL;
}

struct usage_report *watched_recent_report(const struct balancer *balancer,
                                           const struct watched_broker *watched, int64_t now_ms)
{
    int64_t age_max = balancer_interval_ms(balancer, INT64_MAX) + balancer->controller->session_ms;
    return watched->report && now_ms - watched->report->taken_ms <= age_max ? watched->report : NULL;
}

bool balancer_has_reports_since(const struct balancer *balancer, int64_t since_ms)
{
    const struct watched_broker *watched;
    for (size_t at = 0; map_next(&balancer->brokers, &at, &watched);)
        if (watched->down_ms < 0 && (!watched->report || watched->report->taken_ms < since_ms ||
                                     broker_awaits_check(balancer->controller->image, watched->id)))
            return false;
    return true;
}

static int64_t clamp(int64_t value, int64_t most)
{
    if (value < 0)
        return 0;
    return min_of(value, most);
}

static struct usage_report *begin_report(const struct broker_heartbeat_request *page, int64_t now_ms)
{
    struct usage_report *report = mem_alloc(sizeof *report);
    *report = (struct usage_report){
        .refs = 1, .serial = page->usage_serial, .taken_ms = now_ms, .total = page->usage_total};

    for (int32_t i = 0; i < page->usage_disks.count; i++) {
        reported_disk disk = page->usage_disks.items[i];
        disk.total_bytes = clamp(disk.total_bytes, DISK_BYTES_MAX);
        disk.usable_bytes = clamp(disk.usable_bytes, disk.total_bytes);
        disk.freeing_bytes = clamp(disk.freeing_bytes, disk.total_bytes);
        vec_push(&report->disks, disk);
    }
    return report;
}

static bool add_page(struct usage_report *report, const struct broker_heartbeat_request *page)
{
    int32_t count = page->usage_replicas.count, left = report->total - (int32_t)report->replicas.count;
    if (page->usage_serial != report->serial || (size_t)page->usage_first != report->replicas.count ||
        count > left || (count <= 0 && left > 0))
        return false;

    for (int32_t i = 0; i < count; i++) {
        reported_replica replica = page->usage_replicas.items[i];
        if (replica.disk < 0 || (size_t)replica.disk >= report->disks.count)
            return false;
        replica.size = clamp(replica.size, REPLICA_BYTES_MAX);
        vec_push(&report->replicas, replica);
    }
    return true;
}

/* Returns false if the page is invalid, or does not continue the report. */
static bool take_page(struct balancer *balancer, struct watched_broker *watched,
                      const struct broker_heartbeat_request *page, int64_t now_ms)
{
    int64_t total_max =
        clamp(balancer->controller->image->partition_count + DELETED_REPLICAS_MAX, REPORT_REPLICAS_MAX);
    if (page->usage_total > total_max || page->usage_disks.count > BROKER_DIRECTORIES_MAX)
        return false;

    if (page->usage_first == 0) {
        usage_report_unref(watched->incoming);
        watched->incoming = begin_report(page, now_ms);
    }
    if (!watched->incoming || !add_page(watched->incoming, page))
        return false;
    if (watched->incoming->replicas.count < (size_t)watched->incoming->total)
        return true;

    balancer->is_plan_due |= !watched_recent_report(balancer, watched, now_ms);
    usage_report_unref(watched->report);
    watched->report = watched->incoming;
    watched->incoming = NULL;
    return true;
}

int32_t balancer_on_heartbeat(struct balancer *balancer, const struct broker_heartbeat_request *request,
                              int64_t now_ms)
{
    struct watched_broker *watched = balancer_watched(balancer, request->broker_id);
    if (!watched || watched->down_ms >= 0)
        return -1;

    /* A broker sends a page that is asked for at once. So after a page, the next report waits for the next
     * regular heartbeat. */
    if (request->usage_total >= 0) {
        if (!take_page(balancer, watched, request, now_ms)) {
            usage_report_unref(watched->incoming);
            watched->incoming = NULL;
        }
        return watched->incoming ? (int32_t)watched->incoming->replicas.count : -1;
    }

    int64_t since_ms = now_ms - balancer_interval_ms(balancer, now_ms);
    if (inquiry_needs_trial(balancer) && balancer->inquiry.opened_ms > since_ms)
        since_ms = balancer->inquiry.opened_ms;
    return !watched->report || watched->report->taken_ms < since_ms ? 0 : -1;
}
