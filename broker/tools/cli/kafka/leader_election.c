/* leader_election.c - `kafka-leader-election`: gives the lead back to first replicas, or to one that lacks
 * records. */
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"

#include <strings.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"admin.config", "FILE", "The old name of --command-config"},
    {"election-type", "TYPE",
     "preferred: the first replica; unclean: any living one, when there is no leader"},
    {"topic", "TOPIC", "Which topic, with --partition"},
    {"partition", "N", "Which partition of it"},
    {"all-topic-partitions", NULL, "All partitions"},
    {"path-to-json-file", "FILE", "{\"partitions\":[{\"topic\":\"t\",\"partition\":0}]}"},
    {0}};

static void check(const struct opts *opts)
{
    int ways = opts_has(opts, "topic") + opts_has(opts, "all-topic-partitions") +
               opts_has(opts, "path-to-json-file");
    if (!opts_has(opts, "bootstrap-server") || !opts_has(opts, "election-type"))
        opts_fail(opts, "Missing required option(s): %s%s%s",
                  opts_has(opts, "bootstrap-server") ? "" : "bootstrap-server",
                  opts_has(opts, "bootstrap-server") || opts_has(opts, "election-type") ? "" : ", ",
                  opts_has(opts, "election-type") ? "" : "election-type");
    if (ways != 1)
        opts_fail(opts, "One and only one of the following options is required: topic, all-topic-partitions, "
                        "path-to-json-file");
    if (opts_has(opts, "topic") && !opts_has(opts, "partition"))
        opts_fail(opts, "Missing required option(s): partition");
    if (!opts_has(opts, "topic") && opts_has(opts, "partition"))
        opts_fail(opts, "Option partition is only allowed if topic is used");
}

static void read_partitions(struct places *places, struct admin *admin)
{
    const char *topic = opts_text(admin->opts, "topic"), *path = opts_text(admin->opts, "path-to-json-file");
    if (topic)
        places_add(places, str_of(topic), opts_int32(admin->opts, "partition", 0));
    if (!path)
        return;
    struct json_list list = places_json(admin, path, "partitions");
    if (!list.items)
        opts_fail(admin->opts, "Replica election data is missing \"partitions\" field");
    for (size_t i = 0; i < json_array_size(list.items); i++)
        places_add_json(places, admin, &list, i);
    json_decref(list.items);
    places_refuse_twins(places, admin, "Replica election data contains duplicate partitions: ");
}

static const struct elect_leaders_response *ask(struct admin *admin, int8_t type, const struct places *places)
{
    struct elect_leaders_request *request = wire_new(&admin->arena, elect_leaders_request);
    request->election_type = type;
    request->timeout_ms = CALL_MS / 2;
    if (!opts_has(admin->opts, "all-topic-partitions")) /* An empty list means none. */
        wire_array(&admin->arena, &request->topic_partitions, elect_leaders_request_topic_partition,
                   (int32_t)places->items.count);
    else
        request->topic_partitions.count = -1;
    for (size_t i = 0; i < places->items.count; i++) {
        request->topic_partitions.items[i].topic = places->items.items[i].topic;
        request->topic_partitions.items[i].partitions.items = &places->items.items[i].partition;
        request->topic_partitions.items[i].partitions.count = 1;
    }
    const struct elect_leaders_response *response =
        admin_ask(admin, ANY_BROKER, API_ELECT_LEADERS, 2, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, STR_NULL);
    return response;
}

/* The partitions whose result is this, in one line. */
static void print_results(const struct elect_leaders_response *response, int16_t error, const char *text)
{
    bool any = false;
    for (int32_t t = 0; t < response->replica_election_results.count; t++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results.items[t];
        for (int32_t p = 0; p < topic->partition_result.count; p++)
            if (topic->partition_result.items[p].error_code == error) {
                printf("%s%.*s-%d", any ? ", " : text, STR_ARG(topic->topic),
                       topic->partition_result.items[p].partition_id);
                any = true;
            }
    }
    if (any)
        putchar('\n');
}

static int print_failures(struct admin *admin, const struct elect_leaders_response *response,
                          const char *type)
{
    int failed = 0;
    for (int32_t t = 0; t < response->replica_election_results.count; t++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results.items[t];
        for (int32_t p = 0; p < topic->partition_result.count; p++) {
            const struct elect_leaders_response_partition_result *result = &topic->partition_result.items[p];
            if (!result->error_code || result->error_code == KE_ELECTION_NOT_NEEDED)
                continue;
            printf("Error completing leader election (%s) for partition: %.*s-%d: %.*s\n", type,
                   STR_ARG(topic->topic), result->partition_id,
                   STR_ARG(exception_text(&admin->arena, result->error_code, result->error_message)));
            failed++;
        }
    }
    return failed;
}

static int run(struct opts *opts)
{
    static const char *const types[] = {"PREFERRED", "UNCLEAN"};
    struct admin admin;
    struct places places = {0};
    int8_t type = 0;
    check(opts);
    const char *wanted = opts_text(opts, "election-type");
    while (type < (int)countof(types) && strcasecmp(types[type], wanted) != 0)
        type++;
    if (type == (int)countof(types))
        opts_fail(opts, "Cannot parse argument '%s' of option election-type", wanted);
    admin_open_by(&admin, opts, opts_renamed(opts, "command-config", "admin.config", "Option"));
    read_partitions(&places, &admin);
    const struct elect_leaders_response *response = ask(&admin, type, &places);
    print_results(response, KE_NONE,
                  type ? "Successfully completed leader election (UNCLEAN) for partitions "
                       : "Successfully completed leader election (PREFERRED) for partitions ");
    print_results(response, KE_ELECTION_NOT_NEEDED, "Valid replica already elected for partitions ");
    int failed = print_failures(&admin, response, types[type]);
    if (failed)
        fprintf(stderr, "%d replica(s) could not be elected\n", failed);
    places_free(&places);
    admin_close(&admin);
    return failed > 0;
}

const struct tool kafka_leader_election = {
    .name = "kafka-leader-election", .run = run, .help = "Elect leaders of partitions.", .flags = flags};
