/* group_reset.c - `cairn group reset-offsets`. */
#include "broker/base/acl/acl.h"
#include "broker/base/metadata/settings.h"
#include "broker/front/operations/reset.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/group_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/routes.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

/* The coordinator would commit the other topics if it refused one, so this ends the command first. */
static void require_read(struct group_view *view, const char *topic)
{
    struct metadata_request *request = wire_new(&view->arena, metadata_request);
    wire_array(&view->arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = str_of(topic);
    request->allow_auto_topic_creation = false;
    request->include_topic_authorized_operations = true;

    const struct metadata_response *response =
        client_must_ask(view->client, view->coordinator, API_METADATA, 12, request, &view->arena);
    int32_t allowed = client_first(response->topics)->topic_authorized_operations;
    if (allowed >= 0 && !(allowed & 1 << ACL_READ))
        exit(client_complain("topic", str_of(topic), KE_TOPIC_AUTHORIZATION_FAILED,
                             STR("a reset needs Read on each topic; nothing was changed")));
}

static bool has_share_configs(struct group_view *view)
{
    struct describe_configs_request_resource resource = {RESOURCE_GROUP, str_of(view->name), {NULL, -1}};
    const struct describe_configs_response *response =
        client_must_ask(view->client, view->coordinator, API_DESCRIBE_CONFIGS, 4,
                        &(struct describe_configs_request){.resources = {&resource, 1}}, &view->arena);

    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->error_code == KE_GROUP_AUTHORIZATION_FAILED)
        fprintf(stderr,
                "cairn: warning: without DescribeConfigs on it, the new group %s becomes a consumer group, "
                "not a share group\n",
                terminal_name(view->name));

    for (int32_t i = 0; i < result->configs.count; i++)
        if (result->configs.items[i].config_source == SETTING_GROUP &&
            reset_config_means_share(result->configs.items[i].name))
            return true;
    return false;
}

static void warn_if_moved(const struct reset_partition *partition, const char *to)
{
    static const char *const reasons[] = {
        [RESET_BEFORE_START] = "is before the first offset; using the start",
        [RESET_AFTER_END] = "is beyond the last offset; using the end",
        [RESET_NO_LATER_RECORD] = "is later than every record; using the end",
    };
    if (partition->outcome == RESET_AS_ASKED)
        return;

    fprintf(stderr, "cairn: warning: %.*s-%d: --to %s %s, offset %lld%s\n", STR_ARG(partition->id.topic),
            partition->id.index, to, reasons[partition->outcome], (long long)partition->offset,
            partition->outcome == RESET_AFTER_END ? " (write a timestamp as @MILLISECONDS)" : "");
}

static void print_plan(struct table *table, const char *group, const struct reset *plan)
{
    for (size_t i = 0; i < plan->partitions.count; i++) {
        const struct reset_partition *partition = &plan->partitions.items[i];
        table_text(table, str_of(group));
        table_text(table, partition->id.topic);
        table_int(table, partition->id.index);
        table_int(table, partition->committed);
        table_int(table, partition->offset);
    }
    table_print(table);
}

static int commit(struct group_view *view, const struct reset *plan)
{
    bool is_share = view->described.type == GROUP_TYPE_SHARE;
    struct reset_commit made = reset_commit(plan, str_of(view->name), is_share, &view->arena);
    const void *response =
        client_must_ask(view->client, view->coordinator, made.key, made.version, made.request, &view->arena);

    struct str why;
    int16_t error = reset_commit_error(is_share, response, &why);
    if (reset_error_means_members(error))
        why = STR("offsets can be reset only while the group has no active members");
    return client_complain("cannot reset the offsets of group", str_of(view->name), error, why);
}

int cli_group_reset(const struct args *args)
{
    const char *name, *to = arg_text(args, "--to", NULL);
    bool execute = arg_flag(args, "--execute");
    if (!to || !arg_text(args, "--topic", NULL)) {
        fprintf(stderr, "cairn: --topic and --to are required\n");
        return 2;
    }

    struct table table = table_of(args, "group topic partition committed new");
    struct client *client = client_open(args);
    struct when when = when_parse("--to", to, env_wall(&client->shell.env));
    struct group_view view;
    bool is_new = group_view_look_any(&view, client, arg_operand(args, &(int){0})) == KE_GROUP_ID_NOT_FOUND;
    if (is_new && has_share_configs(&view))
        view.described.type = GROUP_TYPE_SHARE;
    if (client_complain("cannot fetch the committed offsets of group", str_of(view.name),
                        group_view_offsets(&view), STR_NULL))
        exit(1);

    struct routes routes;
    struct reset plan = {0};
    routes_init(&routes, client);
    for (int at = 0; (name = arg_next(args, "--topic", &at));) {
        if (map_get_str(&routes.topics, str_of(name)))
            continue;
        routes_plan(&routes, routes_find(&routes, name, false), when, &plan);
        if (execute)
            require_read(&view, name);
    }
    for (size_t i = 0; i < plan.partitions.count; i++) {
        struct reset_partition *partition = &plan.partitions.items[i];
        partition->committed =
            group_committed_offset(&view.described, partition->id.topic, partition->id.index);
        warn_if_moved(partition, to);
    }

    int status = execute ? commit(&view, &plan) : 0;
    print_plan(&table, view.name, &plan);
    if (!execute)
        fprintf(stderr, "Dry run: nothing was changed. Add --execute to apply the changes.\n");
    if (!execute && view.described.members.count)
        fprintf(stderr,
                "cairn: warning: group %s has active members, so --execute would be refused; stop its "
                "consumers first\n",
                terminal_name(view.name));

    vec_free(&plan.partitions);
    group_view_free(&view);
    routes_free(&routes);
    client_close(client);
    return status;
}
