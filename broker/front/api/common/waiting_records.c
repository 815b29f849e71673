/*
 * waiting_records.c - the leader's part of a share group's lag.
 *
 * A group's coordinator asks each leader for the end offset with ListOffsets. For a group with a back-off,
 * a delay or a dead-letter topic it names the group in a tagged field. The response then also says how many
 * records wait, and why dead letters fail.
 *
 * THREAD: the control loop.
 */
#include "broker/front/api/common/api_common.h"

#include "broker/coordinators/share/dlq_counts.h"
#include "broker/coordinators/share/wait_reports.h"
#include "broker/front/api/common/access.h"

static void describe_topic(const struct api_common *common, struct str group, struct str fault,
                           struct list_offsets_response_topic *out)
{
    const struct topic *topic = image_topic(common->view->image, out->name);

    for (int32_t p = 0; topic && p < out->partitions.count; p++) {
        struct list_offsets_response_partition *partition = &out->partitions.items[p];
        if (partition->error_code || !topic_partition(topic, partition->partition_index))
            continue;

        partition->dead_letter_fault = fault;
        struct share_id id = {.group = group, .topic_id = topic->id, .partition = partition->partition_index};
        const struct wait_report *report = wait_report_find(common->coordinators, id);
        if (!report)
            continue;

        struct share_figures figures = wait_report_figures(report);
        partition->waiting = figures.waiting;
        partition->next_due_ms = figures.next_due_ms;
        partition->lag_offset = figures.lag_offset;
    }
}

void waiting_records_describe(struct request *request, struct list_offsets_response *response)
{
    const struct list_offsets_request *body = request->body;
    if (str_empty(body->share_group))
        return;
    if (!may_quietly(request, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME) &&
        !may_quietly(request, ACL_DESCRIBE, ACL_GROUP, body->share_group))
        return;

    const char *fault = dlq_fault(api_common_of(request)->coordinators, body->share_group);
    struct str copy = arena_str(&request->arena, str_of(fault ? fault : ""));
    for (int32_t t = 0; t < response->topics.count; t++)
        describe_topic(api_common_of(request), body->share_group, copy, &response->topics.items[t]);
}
