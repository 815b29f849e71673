/*
 * report.c - UpdateTier: new states and start offsets go to the controller, one request at a time.
 *
 * Whether one was taken shows only in the metadata. Until it does, each pass reports it again.
 */
#include "broker/tier/work.h"

#include "broker/quorum/channel.h"
#include "broker/replica/ownership.h"

enum { REPORT_MS = 10000, RETRY_MS = 200, PARTITIONS_MAX = 2048 };

static void on_reported(void *context, enum err err, void *body, struct arena *arena)
{
    struct tiers *tiers = context;
    const struct update_tier_response *response = body;
    (void)arena;
    tiers->is_reporting = false;
    if (err || response->error_code)
        tiers->report_ms = env_now(tiers->runtime->env) + RETRY_MS;
    if (!tiers->runtime->closing && (!list_empty(&tiers->reporting) || backups_have_report(tiers)))
        tiers_go_soon(tiers);
}

static void put_partition(const struct tier_work *work, struct arena *arena,
                          struct update_tier_request_partition *out)
{
    const struct partition *partition = work->partition;
    struct buf text = {0};
    out->topic_id = partition->topic_id;
    out->index = partition->index;
    out->leader_epoch = work->leader_epoch;
    out->start = partition->tier->wanted_start;
    if (work->proposed.version <= partition->tier->state.version)
        return;
    tier_state_print(&work->proposed, &text);
    out->state = arena_str(arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

void tiers_report(struct tiers *tiers)
{
    struct arena arena = {0};
    int32_t count = 0;
    if (tiers->is_reporting || env_now(tiers->runtime->env) < tiers->report_ms ||
        (list_empty(&tiers->reporting) && !tiers->deletions.count && !backups_have_report(tiers)))
        return;
    struct update_tier_request *request = wire_new(&arena, update_tier_request);
    list_each(&tiers->reporting, link)
        count += count < PARTITIONS_MAX;
    wire_array(&arena, &request->partitions, update_tier_request_partition, count);
    for (request->partitions.count = 0; count > 0; count--) {
        struct tier_work *work = container_of(tiers->reporting.next, struct tier_work, in_reporting);
        list_unlink(&work->in_reporting);
        if (partition_try_pause(work->partition) && work_has_report(work))
            put_partition(work, &arena, &request->partitions.items[request->partitions.count++]);
    }
    deletions_put_swept(tiers, &arena, request);
    bool has_backups = backups_put_reports(tiers, &arena, request);
    request->broker_id = tiers->runtime->id;
    request->broker_epoch = tiers->replicas->broker_epoch;
    tiers->is_reporting = request->partitions.count > 0 || request->swept.count > 0 || has_backups;
    if (tiers->is_reporting)
        channel_call(tiers->quorum, &(struct call){on_reported, tiers, API_UPDATE_TIER, 0, REPORT_MS},
                     request);
    arena_free(&arena);
}
