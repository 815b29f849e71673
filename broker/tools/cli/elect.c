/* elect.c - `cairn topic elect-leaders` (KIP-460); see elect.h. */
#include "broker/tools/cli/elect.h"

#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/routes.h"

#include <stdio.h>

enum { ELECTION_UNCLEAN = 1 };

static int take_result(const struct elect_leaders_request *request, struct str topic,
                       const struct elect_leaders_response_partition_result *result, struct table *elected)
{
    if (result->error_code == KE_ELECTION_NOT_NEEDED)
        return 0;
    if (result->error_code)
        return client_complain("cannot elect a leader in", topic, result->error_code, result->error_message);
    if (!elected)
        return 0;

    table_text(elected, topic);
    table_int(elected, result->partition_id);
    if (request->election_type == ELECTION_UNCLEAN)
        table_text(elected, result->error_message);
    return 0;
}

int cluster_elect(struct client *client, const struct elect_leaders_request *request, struct table *elected)
{
    struct arena arena = {0};
    const struct elect_leaders_response *response =
        client_must_ask(client, ANY_BROKER, API_ELECT_LEADERS, 2, request, &arena);
    int status = client_complain("cannot elect", STR("leaders"), response->error_code, STR_NULL);

    for (int32_t t = 0; t < response->replica_election_results.count; t++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results.items[t];
        for (int32_t p = 0; p < topic->partition_result.count; p++)
            status |= take_result(request, topic->topic, &topic->partition_result.items[p], elected);
    }
    arena_free(&arena);
    return status;
}

static int32_t count_values(const struct args *args, const char *option)
{
    int32_t count = 0;
    for (int at = 0; option ? arg_next(args, option, &at) : arg_operand(args, &at);)
        count++;
    return count;
}

static const char *find_misuse(const struct args *args)
{
    bool has_topics = count_values(args, NULL) > 0, is_for_all = arg_flag(args, "--all");

    if (has_topics && is_for_all)
        return "name topics or give --all, not both";
    if (!has_topics && count_values(args, "--partition"))
        return "--partition needs a topic";
    if (!has_topics && !is_for_all && arg_flag(args, "--unclean"))
        return "--unclean can lose records; name the topics, or give --all";
    return NULL;
}

/* Those of --partition; without it, none. */
static void read_partitions(const struct args *args, struct arena *arena,
                            struct elect_leaders_request_topic_partition *asked)
{
    asked->partitions.count = count_values(args, "--partition");
    asked->partitions.items = arena_alloc(arena, (size_t)asked->partitions.count * sizeof(int32_t));

    int at = 0;
    for (int32_t i = 0; i < asked->partitions.count; i++)
        asked->partitions.items[i] =
            (int32_t)arg_number("--partition", arg_next(args, "--partition", &at), 0, INT32_MAX);
}

static void name_all_partitions(const struct routed_topic *topic, struct arena *arena,
                                struct elect_leaders_request_topic_partition *asked)
{
    asked->partitions.count = topic->count;
    asked->partitions.items = arena_alloc(arena, (size_t)topic->count * sizeof(int32_t));
    for (int32_t i = 0; i < topic->count; i++)
        asked->partitions.items[i] = i;
}

static void name_topics(const struct args *args, struct client *client, struct arena *arena,
                        struct elect_leaders_request *request)
{
    struct routes routes;
    int32_t count = count_values(args, NULL);
    request->topic_partitions.count = -1;
    if (count == 0)
        return;

    routes_init(&routes, client);
    routes.needs_no_leaders = true;
    wire_array(arena, &request->topic_partitions, elect_leaders_request_topic_partition, count);
    struct elect_leaders_request_topic_partition named = {0};
    read_partitions(args, arena, &named);

    int at = 0;
    for (int32_t i = 0; i < count; i++) {
        struct elect_leaders_request_topic_partition *asked = &request->topic_partitions.items[i];
        const char *name = arg_operand(args, &at);
        *asked = named;
        asked->topic = str_of(name);
        if (named.partitions.count == 0)
            name_all_partitions(routes_find(&routes, name, false), arena, asked);
    }
    routes_free(&routes);
}

int cli_topic_elect(const struct args *args)
{
    struct arena arena = {0};
    bool is_unclean = arg_flag(args, "--unclean");
    const char *misuse = find_misuse(args);
    if (misuse) {
        (void)fprintf(stderr, "cairn: %s\n", misuse);
        return 2;
    }

    struct client *client = client_open(args);
    struct elect_leaders_request *request = wire_new(&arena, elect_leaders_request);
    request->election_type = is_unclean ? ELECTION_UNCLEAN : 0;
    name_topics(args, client, &arena, request);

    struct table table = table_of(args, is_unclean ? "topic partition result" : "topic partition");
    int status = cluster_elect(client, request, &table);
    if (is_unclean && !status && table.cells.count == 0)
        (void)fprintf(stderr, "cairn: nothing was elected: all of these partitions have a leader\n");
    if (is_unclean && table.cells.count > 0)
        table_print(&table);
    else
        table_print_if_json(&table);

    client_close(client);
    arena_free(&arena);
    return status;
}
