/* topics.c - `cairn topic create|list|describe|add-partitions|offsets|delete`. */
#include "broker/front/operations/topics.h"
#include "broker/tools/cli/ask_connections.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/deleted_topics.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/routes.h"
#include "protocol/list_offsets.h"

#include <stdio.h>

/* false: one of them is wrong, which is printed. */
static bool read_topic_options(const struct args *args, struct arena *arena,
                               struct create_topics_request_topic *topic)
{
    const char *setting;
    topic->num_partitions = (int32_t)arg_int(args, "--partitions", -1, 1, 1000000);
    topic->replication_factor = (int16_t)arg_int(args, "--replication-factor", -1, 1, 12);
    wire_array(arena, &topic->configs, create_topics_request_config, args->argc);
    topic->configs.count = 0;

    for (int at = 0; (setting = arg_next(args, "--config", &at));) {
        const char *equals = strchr(setting, '=');
        if (!equals) {
            fprintf(stderr, "cairn: --config must be NAME=VALUE, not %s\n", setting);
            return false;
        }

        struct create_topics_request_config *config = &topic->configs.items[topic->configs.count++];
        config->name = (struct str){setting, (int32_t)(equals - setting)};
        config->value = str_of(equals + 1);
        for (const struct create_topics_request_config *other = topic->configs.items; other < config; other++)
            if (str_eq(other->name, config->name)) {
                fprintf(stderr, "cairn: %.*s is given more than once\n", STR_ARG(config->name));
                return false;
            }
    }
    return true;
}

int cli_topic_create(const struct args *args)
{
    struct arena arena = {0};
    struct create_topics_request *request = wire_new(&arena, create_topics_request);
    struct create_topics_request_topic common = {0};
    const char *name;
    if (!read_topic_options(args, &arena, &common)) {
        arena_free(&arena);
        return 2;
    }

    wire_array(&arena, &request->topics, create_topics_request_topic, args->argc);
    request->topics.count = 0;
    for (int at = 0; (name = arg_operand(args, &at));) {
        common.name = str_of(name);
        request->topics.items[request->topics.count++] = common;
    }

    struct client *client = client_open(args);
    struct create_topics_response *response =
        client_must_ask(client, ANY_BROKER, API_CREATE_TOPICS, 7, request, &arena);
    int status = 0;
    struct table table = table_of(args, "topic partitions replicas id");
    for (int32_t i = 0; i < response->topics.count; i++) {
        const struct create_topics_response_topic *topic = &response->topics.items[i];
        char id[UUID_TEXT];
        status |= client_complain("cannot create", topic->name, topic->error_code, topic->error_message);
        if (topic->error_code)
            continue;
        table_text(&table, topic->name);
        table_int(&table, topic->num_partitions);
        table_int(&table, topic->replication_factor);
        table_text(&table, str_of(uuid_print(topic->topic_id, id)));
    }
    if (table.cells.count || table.json)
        table_print(&table);
    client_close(client);
    arena_free(&arena);
    return status;
}

int cluster_topics(struct client *client, const struct str *names, int32_t count, topic_visitor *visit,
                   void *context)
{
    struct arena arena = {0};
    struct describe_topic_partitions_request *request = wire_new(&arena, describe_topic_partitions_request);
    int status = 0;
    wire_array(&arena, &request->topics, describe_topic_partitions_request_topic, count);
    for (int32_t i = 0; i < count; i++)
        request->topics.items[i].name = names[i];
    do {
        struct describe_topic_partitions_response *response =
            client_must_ask(client, ANY_BROKER, API_DESCRIBE_TOPIC_PARTITIONS, 0, request, &arena);
        for (int32_t i = 0; i < response->topics.count; i++) {
            status |= client_complain("topic", response->topics.items[i].name,
                                      response->topics.items[i].error_code, STR_NULL);
            if (!response->topics.items[i].error_code)
                visit(context, &response->topics.items[i]);
        }
        request->cursor = NULL;
        if (response->next_cursor) {
            request->cursor = wire_new(&arena, describe_topic_partitions_request_cursor);
            request->cursor->topic_name = response->next_cursor->topic_name;
            request->cursor->partition_index = response->next_cursor->partition_index;
        }
    } while (request->cursor);
    arena_free(&arena);
    return status;
}

static int print_topics(const struct args *args, struct table *table, topic_visitor *put)
{
    struct client *client = client_open(args);
    VEC(struct str) names = {0};
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));)
        vec_push(&names, str_of(name));
    int status = cluster_topics(client, names.items, (int32_t)names.count, put, table);
    vec_free(&names);
    client_close(client);
    if (table->cells.count || table->json)
        table_print(table);
    return status;
}

static void list_one(void *table, const struct describe_topic_partitions_response_topic *topic)
{
    bool first = topic->partitions.count == 0 || topic->partitions.items[0].partition_index == 0;
    if (!first) /* The rest of a topic that was cut by a page. */
        return;
    table_text(table, topic->name);
}

int cli_topic_list(const struct args *args)
{
    if (arg_flag(args, "--deleted"))
        return cli_topic_list_deleted(args);

    struct table table = table_of(args, "topic");
    return print_topics(args, &table, list_one);
}

static void describe_one(void *table, const struct describe_topic_partitions_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const struct describe_topic_partitions_response_partition *partition = &topic->partitions.items[i];
        table_text(table, topic->name);
        table_int(table, partition->partition_index);
        table_int(table, partition->leader_id);
        table_int(table, partition->leader_epoch);
        table_ids(table, partition->replica_nodes.items, partition->replica_nodes.count);
        table_ids(table, partition->isr_nodes.items, partition->isr_nodes.count);
        table_ids(table, partition->eligible_leader_replicas.items,
                  partition->eligible_leader_replicas.count);
        table_ids(table, partition->offline_replicas.items, partition->offline_replicas.count);
    }
}

int cli_topic_describe(const struct args *args)
{
    struct table table = table_of(args, "topic partition leader epoch replicas isr eligible offline");
    return print_topics(args, &table, describe_one);
}

int cli_topic_add(const struct args *args)
{
    struct arena arena = {0};
    struct table table = table_of(args, "topic partitions");
    struct create_partitions_request *request = wire_new(&arena, create_partitions_request);
    struct map asked = {0}; /* Name -> its part of the request. */
    int32_t more = (int32_t)arg_int(args, "--count", 1, 1, 1000000);
    struct client *client = client_open(args);
    struct routes routes;
    const char *name;
    int status = 0;
    routes_init(&routes, client);
    wire_array(&arena, &request->topics, create_partitions_request_topic, args->argc);
    request->topics.count = 0;
    request->timeout_ms = CALL_MS;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct create_partitions_request_topic *topic = &request->topics.items[request->topics.count++];
        topic->name = str_of(name);
        topic->count = routes_find(&routes, name, false)->count + more;
        topic->assignments.count = -1;
        map_put_str(&asked, topic->name, topic);
    }
    const struct create_partitions_response *response =
        client_must_ask(client, ANY_BROKER, API_CREATE_PARTITIONS, 3, request, &arena);
    for (int32_t i = 0; i < response->results.count; i++) {
        const struct create_partitions_response_result *result = &response->results.items[i];
        status |= client_complain("cannot add partitions to", result->name, result->error_code,
                                  result->error_message);
        if (result->error_code)
            continue;
        table_text(&table, result->name);
        const struct create_partitions_request_topic *topic = map_get_str(&asked, result->name);
        table_int(&table, topic ? topic->count : -1);
    }
    table_print_if_json(&table);
    map_free(&asked);
    routes_free(&routes);
    client_close(client);
    arena_free(&arena);
    return status;
}

int cli_topic_offsets(const struct args *args)
{
    const char *name, *time = arg_text(args, "--time", NULL);
    struct client *client = client_open(args);
    struct table table =
        table_of(args, time ? "topic partition earliest latest at_time" : "topic partition earliest latest");
    struct when when = when_parse("--time", time ? time : "latest", env_wall(&client->shell.env));
    struct routes routes;
    routes_init(&routes, client);
    routes.partial = true;
    for (int at = 0; (name = arg_operand(args, &at));) {
        struct routed_topic *topic = routes_find(&routes, name, false);
        size_t size = (size_t)topic->count * sizeof(int64_t);
        int64_t *first = mem_alloc(size), *end = mem_alloc(size), *then = mem_alloc(size);
        int32_t count = topic->count;
        routes_offsets(&routes, topic, OFFSET_EARLIEST, first);
        routes_offsets(&routes, topic, OFFSET_LATEST, end);
        if (time)
            routes_places(&routes, topic, when, then);
        for (int32_t p = 0; p < count; p++) {
            table_text(&table, str_of(name));
            table_int(&table, p);
            table_int_if(&table, first[p] >= 0, first[p]);
            table_int_if(&table, end[p] >= 0, end[p]);
            if (time)
                table_int_if(&table, then[p] >= 0, then[p]);
        }
        mem_free(first);
        mem_free(end);
        mem_free(then);
    }
    table_print(&table);
    routes_free(&routes);
    client_close(client);
    return 0;
}

static void warn_of_internal(const struct args *args)
{
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));) {
        const char *objection = topic_deletion_objection(str_of(name));
        if (objection)
            fprintf(stderr, "cairn: warning: deleting %s, although %s\n", name, objection);
    }
}

static void warn_of_clients(const struct args *args)
{
    struct str *names = mem_alloc(((size_t)args->argc + 1) * sizeof *names);
    int32_t count = 0;
    const char *name = NULL;
    for (int at = 0; (name = arg_operand(args, &at));)
        names[count++] = str_of(name);

    struct client *client = client_open(args);
    connections_warn_of_clients(client, names, count);
    client_close(client);
    mem_free(names);
}

int cli_topic_delete(const struct args *args)
{
    warn_of_internal(args);
    bool has_id = arg_text(args, "--id", NULL) != NULL;
    if (has_id && !arg_flag(args, "--permanent")) {
        fputs("cairn: --id names a deleted topic, so it needs --permanent\n", stderr);
        return 2;
    }
    if (!has_id)
        warn_of_clients(args);
    if (arg_flag(args, "--permanent") && (has_id || cli_cluster_keeps_topics(args)))
        return cli_topic_delete_permanently(args);

    struct arena arena = {0};
    struct delete_topics_request *request = wire_new(&arena, delete_topics_request);
    const char *name;
    for (int at = 0; arg_operand(args, &at);)
        request->topics.count++;
    wire_array(&arena, &request->topics, delete_topics_request_topic, request->topics.count);
    for (int at = 0, i = 0; (name = arg_operand(args, &at)); i++)
        request->topics.items[i].name = str_of(name);
    request->timeout_ms = CALL_MS;
    struct client *client = client_open(args);
    struct delete_topics_response *response =
        client_must_ask(client, ANY_BROKER, API_DELETE_TOPICS, 6, request, &arena);
    int status = 0;
    struct table table = table_of(args, "topic id");
    for (int32_t i = 0; i < response->responses.count; i++) {
        const struct delete_topics_response_response *topic = &response->responses.items[i];
        char id[UUID_TEXT];
        status |= client_complain("cannot delete", topic->name, topic->error_code, topic->error_message);
        if (topic->error_code)
            continue;
        table_text(&table, topic->name);
        table_text(&table, str_of(uuid_print(topic->topic_id, id)));
    }
    table_print_if_json(&table);
    client_close(client);
    arena_free(&arena);
    return status;
}
