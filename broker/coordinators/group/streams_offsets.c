/*
 * streams_offsets.c - how far a member of a streams group has restored its tasks' changelogs.
 *
 * Members report this in their heartbeats. The assignor uses it, and StreamsGroupDescribe shows it. As in
 * Kafka it is kept in memory only. A report for which the groups have no memory left (room.h) is dropped, and
 * so is one of more than TASKS_MAX tasks: the member goes on without it.
 */
#include "broker/coordinators/group/streams.h"

#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/task_assignor.h"

void task_offsets_store(struct streams_member *member, const struct streams_group_heartbeat_request *beat)
{
    if (beat->task_offsets.count < 0 && beat->task_end_offsets.count < 0)
        return;

    struct streams_group_heartbeat_request report = {0};
    if (member->offsets.value)
        report = *(const struct streams_group_heartbeat_request *)member->offsets.value;
    if (beat->task_offsets.count >= 0)
        report.task_offsets = beat->task_offsets;
    if (beat->task_end_offsets.count >= 0)
        report.task_end_offsets = beat->task_end_offsets;

    struct kept next = {0};
    bool is_empty = report.task_offsets.count == 0 && report.task_end_offsets.count == 0;
    if (!is_empty && report.task_offsets.count <= TASKS_MAX && report.task_end_offsets.count <= TASKS_MAX)
        kept_set(&next, &streams_group_heartbeat_request_message, &report);
    if (room_lacks(member->group->groups, kept_room(&member->offsets), kept_room(&next)))
        kept_free(&next);

    kept_free(&member->offsets);
    member->offsets = next;
    streams_count(member);
}

void task_offsets_list(const struct streams_member *member, struct task_worker *worker)
{
    const struct streams_group_heartbeat_request *report = member->offsets.value;
    const topology_value *topology = streams_topology(member->group->streams);

    for (int32_t i = 0; report && i < report->task_offsets.count; i++) {
        const struct streams_group_heartbeat_request_task_offset *one = &report->task_offsets.items[i];
        int32_t part = topology_find(topology, one->subtopology_id);
        if (part >= 0)
            vec_push(&worker->stored, ((struct task_state){task_of(part, one->partition), one->offset}));
    }
}

void task_offsets_show(const struct streams_member *member,
                       struct streams_group_describe_response_member *out)
{
    const struct streams_group_heartbeat_request *report = member->offsets.value;
    _Static_assert(sizeof *out->task_offsets.items == sizeof *report->task_offsets.items &&
                       sizeof *out->task_end_offsets.items == sizeof *report->task_end_offsets.items,
                   "another layout");
    if (!report)
        return;

    out->task_offsets.items = (void *)report->task_offsets.items;
    out->task_offsets.count = report->task_offsets.count;
    out->task_end_offsets.items = (void *)report->task_end_offsets.items;
    out->task_end_offsets.count = report->task_end_offsets.count;
}
