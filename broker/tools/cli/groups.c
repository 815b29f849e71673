/*
 * groups.c - `cairn group list|describe|delete`: who reads what, and how far behind.
 *
 * The lag in seconds is the age of the first record that the group has not read: exact, and it does not jump
 * when a topic is written in bursts.
 */
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/group_view.h"
#include "broker/tools/cli/lag.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

#define OFFSET_COLUMNS "group topic partition committed end lag lag_s member client host"
#define TO_KEEP_THEM "To get them, set the group config share.auto.offset.reset=earliest first.\n"

static struct str join(struct arena *arena, struct str list, struct str item)
{
    return list.size < 0 ? item : arena_printf(arena, "%.*s,%.*s", STR_ARG(list), STR_ARG(item));
}

/* Several members of a share group may read one partition: "A,B". Without a member, the texts are null. */
static struct described_member owners_of(struct group_view *view, struct topic_partition_id id)
{
    const struct described_group *group = &view->described;
    const struct group_assignment *one = group_first_assignment(group, id);
    struct described_member owners = {.id = STR_NULL, .client_id = STR_NULL, .host = STR_NULL};
    for (; one && one <= &vec_last(&group->assignments) && !compare_partition_ids(one, &id); one++) {
        const struct described_member *member = &group->members.items[one->member];
        owners.id = join(&view->arena, owners.id, member->id);
        owners.client_id = join(&view->arena, owners.client_id, member->client_id);
        owners.host = join(&view->arena, owners.host, member->host);
    }
    return owners;
}

static void put_topic(struct group_view *view, struct routes *routes, struct str name, struct table *table)
{
    struct routed_topic *topic = routes_find(routes, arena_str(&view->arena, name).data, false);
    int64_t *ends = arena_alloc(&view->arena, ((size_t)topic->count + 1) * sizeof *ends);
    int64_t *starts = arena_alloc(&view->arena, ((size_t)topic->count + 1) * sizeof *starts);
    int64_t now_ms = env_wall(&view->client->shell.env);
    routes_offsets(routes, topic, OFFSET_EARLIEST, starts);
    routes_offsets(routes, topic, OFFSET_LATEST, ends);
    for (int32_t p = 0; p < topic->count; p++) {
        struct topic_partition_id id = {name, p};
        struct described_partition *partition = group_find_partition(&view->described, id);
        struct described_member owners = owners_of(view, id);
        if (partition) {
            partition->log_start = max_of(starts[p], 0);
            group_set_end(&view->described, partition, ends[p]);
        }
        if (!partition || (partition->committed < 0 && owners.id.size < 0))
            continue;

        int64_t since =
            partition->lag > 0 ? lag_time_at(routes, topic, p, first_lagging_offset(partition)) : -1;
        struct waiting_sum waiting = group_waiting(&view->described, partition, 1);

        table_text(table, str_of(view->name));
        table_text(table, name);
        table_int(table, p);
        table_int(table, partition->committed);
        table_int_if(table, partition->end >= 0, partition->end);
        table_int_if(table, partition->lag >= 0, partition->lag);
        table_int_if(table, partition->lag >= 0 && since != LAG_UNREADABLE,
                     since < 0 || since > now_ms ? 0 : (now_ms - since) / 1000);
        table_text(table, owners.id);
        table_text(table, owners.client_id);
        table_text(table, owners.host);
        table_int_if(table, waiting.records >= 0, waiting.records);
        table_time(table, waiting.next_due_ms);
    }
}

/* The records in partitions that the share group has been given, but has never fetched. */
static int64_t count_unfetched(struct group_view *view, struct routes *routes, struct str name)
{
    struct routed_topic *topic = routes_find(routes, arena_str(&view->arena, name).data, false);
    int64_t count = 0;

    for (int32_t p = 0; p < topic->count; p++) {
        const struct described_partition *partition =
            group_find_partition(&view->described, (struct topic_partition_id){name, p});
        if (!partition || partition->committed >= 0 || partition->end <= 0)
            continue;

        count += max_of(partition->end - partition->log_start, 0);
    }
    return count;
}

/* A group that does not exist has configs all the same. A cluster may not know this request. */
static void ask_as_share_group(struct group_view *view)
{
    struct groups_request request =
        groups_offsets_request(GROUP_TYPE_SHARE, &view->described.id, 1, &view->arena);
    struct groups_reader reader = {.arena = &view->arena, .only = &view->described};
    void *response;

    if (!client_ask(view->client, view->coordinator, request.key, request.version, request.body, &view->arena,
                    &response))
        groups_take(&reader, request.key, response);
}

static void warn_of_queue(struct group_view *view, struct routes *routes)
{
    const struct described_group *group = &view->described;
    struct str topic;
    void *unused;

    if (!str_empty(group->dead_letter_fault))
        fprintf(stderr, "cairn: warning: the group's dead-letter topic does not work: %s\n",
                terminal_name(arena_str(&view->arena, group->dead_letter_fault).data));
    int64_t missed = group_lag_bounds(group->partitions.items, group->partitions.count, STR_NULL).missed;
    if (missed > 0)
        fprintf(stderr, "cairn: warning: %lld record%s deleted before the group had consumed %s\n",
                (long long)missed, missed == 1 ? " was" : "s were", missed == 1 ? "it" : "them");
    if (group->starts_at_end && view->topics.count == 0)
        fprintf(stderr,
                "A new share group of this name skips the records that are already there. " TO_KEEP_THEM);

    for (size_t at = 0; group->starts_at_end && map_next_key(&view->topics, &at, &topic, &unused);) {
        int64_t count = count_unfetched(view, routes, topic);
        if (count > 0)
            fprintf(stderr,
                    "cairn: warning: the group will skip %lld record%s already in %.*s. " TO_KEEP_THEM,
                    (long long)count, count == 1 ? "" : "s", STR_ARG(topic));
    }
}

static void put_rebalances(struct group_view *view, struct table *table)
{
    struct str lines = view->described.rebalances;
    for (struct group_rebalance rebalance; group_next_rebalance(&lines, &rebalance);) {
        table_text(table, str_of(view->name));
        table_text(table, arena_printf(&view->arena, "%lld", (long long)rebalance.at_ms));
        table_text(table, rebalance.reason);
    }
}

int cli_group_describe(const struct args *args)
{
    struct client *client = client_open(args);
    struct routes routes;
    bool shows_rebalances = arg_flag(args, "--rebalances");
    struct table table =
        table_of(args, shows_rebalances ? "group time reason" : OFFSET_COLUMNS " waiting next_due");
    bool has_share_group = false;
    const char *name;
    int status = 0;
    routes_init(&routes, client);
    routes.partial = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct group_view view;
        int16_t error = group_view_look_any(&view, client, name);
        int failed = client_complain("group", str_of(name), error, STR_NULL);
        if (!failed && client_complain("cannot fetch the committed offsets of group", str_of(name),
                                       group_view_offsets(&view), STR_NULL))
            exit(1);

        struct str topic;
        void *unused;
        if (shows_rebalances)
            put_rebalances(&view, &table);
        else
            for (size_t t = 0; map_next_key(&view.topics, &t, &topic, &unused);)
                put_topic(&view, &routes, topic, &table);

        if (!failed && !table.json)
            fprintf(stderr, "%s: %.*s, %zu member%s\n", terminal_name(name), STR_ARG(view.described.state),
                    view.described.members.count, view.described.members.count == 1 ? "" : "s");
        if (error == KE_GROUP_ID_NOT_FOUND)
            ask_as_share_group(&view);
        warn_of_queue(&view, &routes);
        status |= failed;
        has_share_group |= !failed && view.described.type == GROUP_TYPE_SHARE;
        group_view_free(&view);
    }
    if (!has_share_group && !shows_rebalances)
        table_narrow(&table, OFFSET_COLUMNS);
    table_print(&table);
    routes_free(&routes);
    client_close(client);
    return status;
}

int cli_group_list(const struct args *args)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct table table = table_of(args, "group type protocol state coordinator");
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, &arena);
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &cluster->brokers.items[i];
        const struct list_groups_response *response = client_must_ask(
            client, broker->broker_id, API_LIST_GROUPS, 5, wire_new(&arena, list_groups_request), &arena);
        for (int32_t g = 0; g < response->groups.count; g++) {
            table_text(&table, response->groups.items[g].group_id);
            table_text(&table, response->groups.items[g].group_type);
            table_text(&table, response->groups.items[g].protocol_type);
            table_text(&table, response->groups.items[g].group_state);
            table_int(&table, broker->broker_id);
        }
    }
    table_print(&table);
    client_close(client);
    arena_free(&arena);
    return 0;
}

int cli_group_delete(const struct args *args)
{
    struct client *client = client_open(args);
    struct table table = table_of(args, "group");
    const char *name;
    int status = 0;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct group_view view;
        struct str key = str_of(name);
        group_view_find(&view, client, name);
        struct delete_groups_request *request = wire_new(&view.arena, delete_groups_request);
        request->groups_names.items = &key;
        request->groups_names.count = 1;
        const struct delete_groups_response *response =
            client_must_ask(client, view.coordinator, API_DELETE_GROUPS, 2, request, &view.arena);
        if (client_complain("cannot delete", key, client_first(response->results)->error_code, STR_NULL))
            status = 1;
        else
            table_text(&table, key);
        group_view_free(&view);
    }
    table_print_if_json(&table);
    client_close(client);
    return status;
}
