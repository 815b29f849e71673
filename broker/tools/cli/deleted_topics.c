/* deleted_topics.c - see deleted_topics.h. */
#include "broker/tools/cli/deleted_topics.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/mirror_view.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

enum { USAGE = 2, RETRY_MS = 200 };

/* Kafka and older releases would close the connection. */
bool cli_cluster_keeps_topics(const struct args *args)
{
    struct client *client = client_open(args);
    bool keeps = mirror_level(client).supported >= CAIRN_NODE_CHECKS;

    client_close(client);
    return keeps;
}

static struct client *open_cluster(const struct args *args)
{
    if (cli_cluster_keeps_topics(args))
        return client_open(args);

    (void)fputs("cairn: this cluster keeps no deleted topics: it is Kafka, or an older Cairn\n", stderr);
    exit(1);
}

/* ---- listing ---- */

static void put_deleted(struct table *table, const struct describe_deleted_topics_response_topic *topic)
{
    char id[UUID_TEXT];

    table_text(table, topic->name);
    table_text(table, str_of(uuid_print(topic->topic_id, id)));
    table_int(table, topic->partition_count);
    table_int(table, topic->offline_count);
    table_time(table, topic->deleted_ms);
    table_time(table, topic->expires_ms);
    table_text(table, str_empty(topic->principal) ? STR_NULL : topic->principal);
}

static void note(struct str text)
{
    (void)fprintf(stderr, "cairn: %.*s\n", TERMINAL_ARG(text));
}

static struct describe_deleted_topics_response *describe(struct client *client, struct arena *arena)
{
    for (int64_t until_ms = client_now(client) + CALL_MS;; cluster_pause(client, RETRY_MS)) {
        struct describe_deleted_topics_response *response =
            client_must_ask(client, ANY_BROKER, API_DESCRIBE_DELETED_TOPICS, 0,
                            wire_new(arena, describe_deleted_topics_request), arena);
        if (response->error_code != KE_NOT_CONTROLLER || client_now(client) >= until_ms)
            return response;
    }
}

int cli_topic_list_deleted(const struct args *args)
{
    struct arena arena = {0};
    struct table table = table_of(args, "topic id partitions offline deleted expires user");
    struct client *client = open_cluster(args);
    const struct describe_deleted_topics_response *response = describe(client, &arena);
    int status =
        client_complain("cannot list", STR("deleted topics"), response->error_code, response->error_message);

    for (int32_t i = 0; i < response->topics.count; i++)
        put_deleted(&table, &response->topics.items[i]);
    if (!status && (table.cells.count || table.json))
        table_print(&table);

    if (!status && response->retention_ms == 0)
        note(STR("This cluster keeps no deleted topics, since " DELETED_RETENTION " is 0."));
    if (!str_empty(response->full_disk))
        note(response->full_disk);

    client_close(client);
    arena_free(&arena);
    return status;
}

/* ---- changing ---- */

static bool read_id(const struct args *args, struct alter_deleted_topic_request *request)
{
    const char *id = arg_text(args, "--id", NULL);
    if (!id || (uuid_parse(str_of(id), &request->topic_id) && !uuid_is_zero(request->topic_id)))
        return true;

    note(STR("--id must be a topic id, as `cairn topic list --deleted` shows it"));
    return false;
}

static bool read_configs(const struct args *args, struct arena *arena,
                         struct alter_deleted_topic_request *request)
{
    const char *setting;
    int32_t count = 0;

    for (int at = 0; arg_next(args, "--config", &at);)
        count++;
    wire_array(arena, &request->configs, alter_deleted_topic_request_config, count);

    for (int at = 0, i = 0; (setting = arg_next(args, "--config", &at)); i++) {
        const char *equals = strchr(setting, '=');
        if (!equals) {
            note(arena_printf(arena, "--config must be NAME=VALUE, not %s", setting));
            return false;
        }
        request->configs.items[i].name = (struct str){setting, (int32_t)(equals - setting)};
        request->configs.items[i].value = str_of(equals + 1);
    }
    return true;
}

/* The controller's messages are also those of the HTTP API, so they name no flags. */
static const char *hint_for(const struct alter_deleted_topic_request *request,
                            const struct alter_deleted_topic_response *response)
{
    switch (response->error_code) {
    case KE_TOPIC_ALREADY_EXISTS: return "use --as NEW or --replace";
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID: return "see cairn topic list --deleted";
    case KE_DUPLICATE_RESOURCE:
        return "use --id ID; `cairn topic list --deleted` shows when each was deleted";
    case KE_INVALID_CONFIG:
        return request->configs.count == 0 ? "use --config retention.ms=MS, or -1 to keep all records" : NULL;
    case KE_REQUEST_TIMED_OUT: return "it may have been done; see cairn topic list --deleted";
    default: return NULL;
    }
}

/* Returns NULL after an error, which it has printed. */
static const struct alter_deleted_topic_response *
alter(struct client *client, const struct alter_deleted_topic_request *request, struct arena *arena)
{
    const struct alter_deleted_topic_response *response =
        client_must_ask(client, ANY_BROKER, API_ALTER_DELETED_TOPIC, 0, request, arena);
    const char *what = request->action == DELETED_TOPIC_UNDELETE ? "cannot undelete" : "cannot delete";

    for (int32_t i = 0; i < response->warnings.count; i++)
        note(response->warnings.items[i]);
    if (!client_complain(what, request->name, response->error_code, response->error_message))
        return response;

    if (hint_for(request, response))
        note(str_of(hint_for(request, response)));
    return NULL;
}

static void print_undeleted(const struct args *args, const struct alter_deleted_topic_response *response)
{
    struct table table = table_of(args, "topic partitions id replaced");
    char id[UUID_TEXT];

    table_text(&table, response->name);
    table_int(&table, response->partition_count);
    table_text(&table, str_of(uuid_print(response->topic_id, id)));
    table_text(&table, uuid_is_zero(response->replaced_id) ? STR_NULL
                                                           : str_of(uuid_print(response->replaced_id, id)));
    table_print(&table);
}

int cli_topic_undelete(const struct args *args)
{
    struct arena arena = {0};
    struct alter_deleted_topic_request *request = wire_new(&arena, alter_deleted_topic_request);
    int at = 0;

    request->action = DELETED_TOPIC_UNDELETE;
    request->name = str_of(arg_operand(args, &at));
    request->new_name = str_of(arg_text(args, "--as", NULL));
    request->replace = arg_flag(args, "--replace");
    (void)arg_json(args);
    if (!read_id(args, request) || !read_configs(args, &arena, request)) {
        arena_free(&arena);
        return USAGE;
    }

    struct client *client = open_cluster(args);
    const struct alter_deleted_topic_response *response = alter(client, request, &arena);
    if (response)
        print_undeleted(args, response);

    client_close(client);
    arena_free(&arena);
    return response ? 0 : 1;
}

int cli_topic_delete_permanently(const struct args *args)
{
    struct alter_deleted_topic_request request = {.action = DELETED_TOPIC_DELETE_PERMANENTLY,
                                                  .new_name = STR_NULL};
    struct table table = table_of(args, "topic id");
    if (!read_id(args, &request))
        return USAGE;

    struct arena arena = {0};
    struct client *client = open_cluster(args);
    const char *name;
    char id[UUID_TEXT];
    int status = 0;

    for (int at = 0; (name = arg_operand(args, &at));) {
        request.name = str_of(name);
        const struct alter_deleted_topic_response *response = alter(client, &request, &arena);
        status |= !response;
        if (!response)
            continue;

        table_text(&table, response->name);
        table_text(&table, str_of(uuid_print(response->topic_id, id)));
    }

    table_print_if_json(&table);
    client_close(client);
    arena_free(&arena);
    return status;
}
