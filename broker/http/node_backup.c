/* node_backup.c - see node_backup.h. */
#include "broker/http/node_backup.h"

#include "broker/remote/stuck.h"

static void add_stuck_uploads(const struct admin *admin, struct arena *arena,
                              struct describe_node_response_backup *facts)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&admin->replicas->partitions, &at, &partition);) {
        const char *why = remote_why_stuck(partition, STUCK_UPLOAD);
        if (!why)
            continue;

        if (partition->index == facts->limit_partition && str_is(facts->limit_topic, partition->topic))
            facts->limit_error = arena_str(arena, str_of(why));
        if (facts->stuck++ > 0)
            continue;

        facts->stuck_topic = arena_str(arena, str_of(partition->topic));
        facts->stuck_partition = partition->index;
        facts->stuck_error = arena_str(arena, str_of(why));
    }
}

void node_backup_describe(const struct admin *admin, struct arena *arena,
                          struct describe_node_response_backup *facts)
{
    const char *problem = remote_problem(admin->remote);
    backup_facts_collect(&admin->view->settings, arena, facts);

    if (problem)
        facts->store_problem = arena_str(arena, str_of(problem));
    add_stuck_uploads(admin, arena, facts);
}
