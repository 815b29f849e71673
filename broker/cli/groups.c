/*
 * groups.c - `cairn group list|describe|delete`: who reads what, and how far behind.
 *
 * The lag in seconds is the age of the first record that the group has not read: exact, and it does not jump
 * when a topic is written in bursts.
 */
#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/group_view.h"
#include "broker/cli/lag.h"
#include "broker/cli/table.h"
#include "broker/client/cluster.h"
#include "broker/client/routes.h"
#include "broker/client/terminal.h"
#include "protocol/list_offsets.h"

#include <stdio.h>
#include <stdlib.h>

struct report {
    struct group_view view;
    struct map owners; /* "TOPIC/N" -> struct group_member */
    struct map topics; /* Names of all that the group has anything to do with. */
};

static struct str place_of(struct arena *arena, struct str topic, int32_t partition)
{
    return arena_printf(arena, "%.*s/%d", STR_ARG(topic), partition);
}

static const struct offset_fetch_response_group *fetch_offsets(struct group_view *view)
{
    int16_t error;
    const struct offset_fetch_response_group *offsets = group_view_offsets(view, &error);
    if (client_complain("cannot fetch the committed offsets of group", str_of(view->name), error, STR_NULL))
        exit(1);
    return offsets;
}

/* Several members of a share group read one partition: "A, B". */
static struct group_member *one_more(struct arena *arena, const struct group_member *some,
                                     const struct group_member *other)
{
    struct group_member *both = arena_zalloc(arena, sizeof *both);
    both->id = arena_printf(arena, "%.*s,%.*s", STR_ARG(some->id), STR_ARG(other->id));
    both->client = arena_printf(arena, "%.*s,%.*s", STR_ARG(some->client), STR_ARG(other->client));
    both->host = arena_printf(arena, "%.*s,%.*s", STR_ARG(some->host), STR_ARG(other->host));
    return both;
}

/* Of a share group: records behind its start may be done with already. */
static int64_t told_lag(const struct group_view *view, struct str topic, int32_t partition)
{
    for (int32_t t = 0; t < view->starts->topics.count; t++) {
        const struct describe_share_group_offsets_response_topic *from = &view->starts->topics.items[t];
        for (int32_t p = 0; str_eq(from->topic_name, topic) && p < from->partitions.count; p++)
            if (from->partitions.items[p].partition_index == partition)
                return from->partitions.items[p].lag;
    }
    return -1;
}

/* What the group has, and what it has committed. */
static const struct offset_fetch_response_group *find_topics(struct report *report)
{
    struct group_view *view = &report->view;
    const struct offset_fetch_response_group *offsets = fetch_offsets(view);
    for (int32_t m = 0; m < view->member_count; m++)
        for (int32_t p = 0; p < view->members[m].has.count; p++) {
            const struct group_place *place = &view->members[m].has.items[p];
            struct str key = place_of(&view->arena, place->topic, place->partition);
            const struct group_member *other = map_get_str(&report->owners, key);
            map_put_str(&report->owners, key,
                        other ? one_more(&view->arena, other, &view->members[m]) : &view->members[m]);
            map_put_str(&report->topics, place->topic, report);
        }
    for (int32_t t = 0; t < offsets->topics.count; t++)
        map_put_str(&report->topics, offsets->topics.items[t].name, report);
    return offsets;
}

static void put_known(struct table *table, bool known, int64_t number)
{
    if (known)
        table_int(table, number);
    else
        table_text(table, STR_NULL);
}

static void put_topic(struct report *report, struct routes *routes, struct str name,
                      const struct offset_fetch_response_group *offsets, struct table *table)
{
    struct group_view *view = &report->view;
    struct routed_topic *topic = routes_find(routes, arena_str(&view->arena, name).data, false);
    int64_t *ends = arena_alloc(&view->arena, ((size_t)topic->count + 1) * sizeof *ends);
    int64_t now_ms = env_wall(&view->client->shell.env);
    routes_offsets(routes, topic, OFFSET_LATEST, ends);
    for (int32_t p = 0; p < topic->count; p++) {
        const struct group_member *owner = map_get_str(&report->owners, place_of(&view->arena, name, p));
        int64_t committed = cluster_committed(offsets, name, p);
        int64_t lag = view->shared ? told_lag(view, name, p) : committed < 0 ? ends[p] : ends[p] - committed;
        bool known = ends[p] >= 0; /* It has a leader that can tell. */
        if (committed < 0 && !owner)
            continue;
        int64_t since = lag > 0 ? lag_time_at(routes, topic, p, committed < 0 ? 0 : committed) : -1;
        table_text(table, str_of(view->name));
        table_text(table, name);
        table_int(table, p);
        table_int(table, committed);
        put_known(table, known, ends[p]);
        put_known(table, known && !(view->shared && lag < 0), lag > 0 ? lag : 0);
        put_known(table, known, since < 0 || since > now_ms ? 0 : (now_ms - since) / 1000);
        table_text(table, owner ? owner->id : STR_NULL);
        table_text(table, owner ? owner->client : STR_NULL);
        table_text(table, owner ? owner->host : STR_NULL);
    }
}

int cli_group_describe(const struct args *args)
{
    struct client *client = client_open(args);
    struct routes routes;
    struct table table =
        table_of(args, arg_flag(args, "--rebalances")
                           ? "group time reason"
                           : "group topic partition committed end lag lag_s member client host");
    const char *name;
    int status = 0;
    routes_init(&routes, client);
    routes.partial = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct report report = {0};
        const struct group_view *view = &report.view;
        int16_t error = group_view_look(&report.view, client, name);
        if (error == KE_GROUP_ID_NOT_FOUND) {
            group_view_free(&report.view);
            error = group_view_look_shared(&report.view, client, name);
        }
        if (error == KE_GROUP_ID_NOT_FOUND) {
            group_view_free(&report.view);
            error = group_view_look_streams(&report.view, client, name);
        }
        int failed = client_complain("group", str_of(name), error, STR_NULL);
        const struct offset_fetch_response_group *offsets = failed ? NULL : find_topics(&report);
        struct str topic;
        void *unused;
        for (size_t t = 0;
             offsets && !arg_flag(args, "--rebalances") && map_next_key(&report.topics, &t, &topic, &unused);)
            put_topic(&report, &routes, topic, offsets, &table);
        const char *line = view->history.size > 0 ? view->history.data : "";
        for (const char *end = line + (view->history.size > 0 ? view->history.size : 0);
             arg_flag(args, "--rebalances") && line < end;) {
            size_t size = (size_t)(end - line),
                   length = strcspn(line, "\n") < size ? strcspn(line, "\n") : size;
            const char *space = memchr(line, ' ', length);
            int32_t time = space ? (int32_t)(space - line) : 0;
            table_text(&table, str_of(name));
            table_text(&table, (struct str){line, time});
            table_text(&table, (struct str){line + time + 1, (int32_t)length - time - 1});
            line += length + 1;
        }
        if (!failed && !table.json)
            fprintf(stderr, "%s: %.*s, %d members\n", terminal_name(name), STR_ARG(view->state),
                    view->member_count);
        status |= failed;
        map_free(&report.owners);
        map_free(&report.topics);
        group_view_free(&report.view);
    }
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
