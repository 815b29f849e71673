/* group_reset.c - `cairn group reset-offsets`. */
#include "broker/cli/cli.h"
#include "broker/cli/connect.h"
#include "broker/cli/group_view.h"
#include "broker/cli/table.h"
#include "broker/client/cluster.h"
#include "broker/client/routes.h"

#include <stdio.h>
#include <stdlib.h>

static const struct offset_fetch_response_group *fetch_offsets(struct group_view *view)
{
    int16_t error;
    const struct offset_fetch_response_group *offsets = group_view_offsets(view, &error);
    if (client_complain("cannot fetch the committed offsets of group", str_of(view->name), error, STR_NULL))
        exit(1);
    return offsets;
}

static int move_shared(struct group_view *view, const struct routed_topic *topic, const int64_t *places)
{
    struct alter_share_group_offsets_request *request =
        wire_new(&view->arena, alter_share_group_offsets_request);
    request->group_id = str_of(view->name);
    wire_array(&view->arena, &request->topics, alter_share_group_offsets_request_topic, 1);
    request->topics.items[0].topic_name = str_of(topic->name);
    wire_array(&view->arena, &request->topics.items[0].partitions,
               alter_share_group_offsets_request_partition, topic->count);
    for (int32_t p = 0; p < topic->count; p++) {
        request->topics.items[0].partitions.items[p].partition_index = p;
        request->topics.items[0].partitions.items[p].start_offset = places[p];
    }
    const struct alter_share_group_offsets_response *response = client_must_ask(
        view->client, view->coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0, request, &view->arena);
    int16_t error = response->error_code;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; !error && p < response->responses.items[t].partitions.count; p++)
            error = response->responses.items[t].partitions.items[p].error_code;
    return client_complain("cannot reset the offsets of group", str_of(view->name), error, STR_NULL);
}

static int commit(struct group_view *view, const struct routed_topic *topic, const int64_t *places)
{
    struct offset_commit_request *request = wire_new(&view->arena, offset_commit_request);
    request->group_id = str_of(view->name);
    wire_array(&view->arena, &request->topics, offset_commit_request_topic, 1);
    request->topics.items[0].name = str_of(topic->name);
    wire_array(&view->arena, &request->topics.items[0].partitions, offset_commit_request_partition,
               topic->count);
    for (int32_t p = 0; p < topic->count; p++) {
        request->topics.items[0].partitions.items[p].partition_index = p;
        request->topics.items[0].partitions.items[p].committed_offset = places[p];
    }
    const struct offset_commit_response *response =
        client_must_ask(view->client, view->coordinator, API_OFFSET_COMMIT, 9, request, &view->arena);
    const struct offset_commit_response_topic *moved = client_first(response->topics);
    for (int32_t p = 0; p < moved->partitions.count; p++)
        if (moved->partitions.items[p].error_code)
            return client_complain("cannot reset the offsets of group", str_of(view->name),
                                   moved->partitions.items[p].error_code,
                                   STR("offsets can be reset only while the group has no active members"));
    return 0;
}

int cli_group_reset(const struct args *args)
{
    struct client *client = client_open(args);
    struct routes routes;
    struct table table = table_of(args, "group topic partition committed new");
    const char *name, *to = arg_text(args, "--to", NULL);
    bool execute = arg_flag(args, "--execute");
    int status = 0;
    if (!to || !arg_text(args, "--topic", NULL)) {
        fprintf(stderr, "cairn: --topic and --to are required\n");
        return 2;
    }
    struct when when = when_parse("--to", to, env_wall(&client->shell.env));
    routes_init(&routes, client);
    struct group_view group, *view = &group;
    group_view_look_shared(view, client,
                           arg_operand(args, &(int){0})); /* If it is none, `shared` is false. */
    const struct offset_fetch_response_group *offsets = fetch_offsets(view);
    for (int at = 0; (name = arg_next(args, "--topic", &at));) {
        struct routed_topic *topic = routes_find(&routes, name, false);
        int64_t *places = arena_alloc(&view->arena, ((size_t)topic->count + 1) * sizeof *places);
        routes_places(&routes, topic, when, places);
        for (int32_t p = 0; p < topic->count; p++) {
            table_text(&table, str_of(view->name));
            table_text(&table, str_of(name));
            table_int(&table, p);
            table_int(&table, cluster_committed(offsets, str_of(name), p));
            table_int(&table, places[p]);
        }
        if (execute)
            status |= (view->shared ? move_shared : commit)(view, topic, places);
    }
    table_print(&table);
    if (!execute)
        fprintf(stderr, "Dry run: nothing was changed. Add --execute to apply the changes.\n");
    group_view_free(view);
    routes_free(&routes);
    client_close(client);
    return status;
}
