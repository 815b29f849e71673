/* topics.c - `kafka-topics`: create, list, describe, alter and delete topics. */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/config.h"

#include <stdlib.h>

enum { RESOURCE_TOPIC = 2, SOURCE_DEFAULT = 5, CONFIGS_AT_ONCE = 200 };

#define NO_CONFIGS "(To alter topic configurations, the kafka-configs tool can be used.)"
#define ACTIONS "alter create describe list delete"
#define REPORTS \
    "under-replicated-partitions under-min-isr-partitions at-min-isr-partitions unavailable-partitions"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"list", NULL, "Print the names of all topics"},
    {"create", NULL, "Create --topic"},
    {"describe", NULL, "Show topics and their partitions"},
    {"alter", NULL, "Add partitions to topics"},
    {"delete", NULL, "Delete topics with all their records"},
    {"topic", "NAME", "Which topic; a regular expression but with --create"},
    {"topic-id", "ID", "Describe the topic with this id"},
    {"partitions", "N", "How many partitions it has afterwards"},
    {"replication-factor", "N", "On how many brokers each partition stands"},
    {"replica-assignment", "1:2,2:3", "On which brokers: partitions by commas, replicas by colons"},
    {"config", "NAME=VALUE", "A setting of the new topic; may come again"},
    {"delete-config", "NAME", "~it has none in Kafka either"},
    {"if-exists", NULL, "Missing topics are no error"},
    {"if-not-exists", NULL, "A topic that is there is no error"},
    {"exclude-internal", NULL, "Without the cluster's own topics"},
    {"topics-with-overrides", NULL, "Only topics with settings of their own"},
    {"under-replicated-partitions", NULL, "Only partitions that lack a replica"},
    {"under-min-isr-partitions", NULL, "Only partitions with fewer than min.insync.replicas in sync"},
    {"at-min-isr-partitions", NULL, "Only partitions with just min.insync.replicas in sync"},
    {"unavailable-partitions", NULL, "Only partitions without a living leader"},
    {"partition-size-limit-per-response", "N", "~pages are put together"},
    {0}};

/* ---- create ---- */

struct assignment {
    int32_t count;
    struct create_topics_request_assignment *items;
};

/* "1:2,2:3" */
static struct assignment read_assignment(struct admin *admin)
{
    struct assignment out = {0};
    const char *text = opts_text(admin->opts, "replica-assignment");
    if (!text || !*text)
        return out;
    out.items = arena_zalloc(&admin->arena, (strlen(text) + 1) * sizeof *out.items);
    for (const char *at = text;; at++) {
        struct create_topics_request_assignment *partition = &out.items[out.count];
        size_t left = strcspn(at, ",");
        partition->partition_index = out.count++;
        partition->broker_ids.items = arena_alloc(&admin->arena, (left + 1) * sizeof(int32_t));
        for (const char *end = at + left;; at++) {
            size_t size = strcspn(at, ":,");
            int32_t id = opts_id(admin->opts, at, size);
            for (int32_t i = 0; i < partition->broker_ids.count; i++)
                if (partition->broker_ids.items[i] == id)
                    opts_fail(admin->opts, "Partition replica lists may not contain duplicate entries: %d",
                              id);
            partition->broker_ids.items[partition->broker_ids.count++] = id;
            at += size;
            if (at == end)
                break;
        }
        if (partition->broker_ids.count != out.items[0].broker_ids.count) {
            struct buf ids = {0};
            for (int32_t i = 0; i < partition->broker_ids.count; i++)
                buf_printf(&ids, "%s%d", i ? ", " : "", partition->broker_ids.items[i]);
            opts_fail(admin->opts, "Partition %d has different replication factor: [%.*s]",
                      partition->partition_index, (int)ids.size, (char *)ids.data);
        }
        if (!*at)
            return out;
    }
}

static void read_configs(struct admin *admin, struct create_topics_request_topic *topic)
{
    const char *text;
    int32_t count = 0;
    for (int at = 0; opts_next(admin->opts, "config", &at);)
        count++;
    wire_array(&admin->arena, &topic->configs, create_topics_request_config, count);
    topic->configs.count = 0;
    for (int at = 0; (text = opts_next(admin->opts, "config", &at));) {
        struct create_topics_request_config *config = &topic->configs.items[topic->configs.count++];
        size_t name = strcspn(text, "=");
        if (!text[name] || !text[name + 1])
            opts_fail(admin->opts, "requirement failed: Invalid topic config: all configs to be added must "
                                   "be in the format \"key=val\".");
        config->value = str_of(text + name + 1 + strspn(text + name + 1, " "));
        while (name && text[name - 1] == ' ')
            name--;
        config->name = (struct str){text, (int32_t)name};
        if (!topic_option(config->name))
            opts_fail(admin->opts, "Unknown topic config name: %.*s", STR_ARG(config->name));
    }
}

static void create(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    const char *name = opts_text(opts, "topic");
    struct create_topics_request *request = wire_new(&admin->arena, create_topics_request);
    struct assignment assignment = read_assignment(admin);
    int64_t partitions = opts_int(opts, "partitions", -1),
            replicas = opts_int(opts, "replication-factor", -1);
    wire_array(&admin->arena, &request->topics, create_topics_request_topic, 1);
    request->timeout_ms = CALL_MS;
    struct create_topics_request_topic *topic = &request->topics.items[0];
    read_configs(admin, topic);
    if (strpbrk(name, "._"))
        puts("WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') "
             "could collide. To avoid issues it is best to use either, but not both.");
    if (opts_has(opts, "replication-factor") && (replicas < 1 || replicas > INT16_MAX))
        opts_fail(opts, "The replication factor must be between 1 and %d inclusive", INT16_MAX);
    if (opts_has(opts, "partitions") && (partitions < 1 || partitions > INT32_MAX))
        opts_fail(opts, "The partitions must be greater than 0");
    topic->name = str_of(name);
    topic->num_partitions = (int32_t)partitions;
    topic->replication_factor = (int16_t)replicas;
    topic->assignments.items = assignment.items;
    topic->assignments.count = assignment.count;
    const struct create_topics_response *response =
        admin_ask(admin, ANY_BROKER, API_CREATE_TOPICS, 7, request);
    const struct create_topics_response_topic *made = client_first(response->topics);
    if (!made->error_code)
        printf("Created topic %s.\n", name);
    else if (made->error_code != KE_TOPIC_ALREADY_EXISTS || !opts_has(opts, "if-not-exists"))
        opts_refuse(opts, made->error_code, made->error_message);
}

/* ---- alter and delete ---- */

/* Those that --topic names; that there is none may be an error. */
static struct names select_topics(struct admin *admin, const struct metadata_response *all)
{
    const char *pattern = opts_text(admin->opts, "topic");
    struct names names = admin_select(admin, all, pattern, !opts_has(admin->opts, "exclude-internal"));
    if (pattern && *pattern && names.count == 0 && !opts_has(admin->opts, "if-exists"))
        opts_fail(admin->opts, "Topic '%s' does not exist as expected", pattern);
    return names;
}

static int32_t partitions_of(const struct metadata_response *all, struct str name)
{
    const struct metadata_response_topic *topic = admin_find_topic(all, name);
    return topic ? topic->partitions.count : 0;
}

static void alter(struct admin *admin)
{
    const struct metadata_response *all = admin_topics(admin);
    struct assignment assignment = read_assignment(admin);
    struct names names = select_topics(admin, all);
    struct create_partitions_request *request = wire_new(&admin->arena, create_partitions_request);
    wire_array(&admin->arena, &request->topics, create_partitions_request_topic, names.count);
    request->timeout_ms = CALL_MS;
    for (int32_t i = 0; i < names.count; i++) {
        struct create_partitions_request_topic *topic = &request->topics.items[i];
        int32_t old = partitions_of(all, names.items[i]);
        topic->name = names.items[i];
        int32_t count = opts_int32(admin->opts, "partitions", 0);
        topic->count = count;
        topic->assignments.count = -1;
        if (assignment.count == 0)
            continue;
        wire_array(&admin->arena, &topic->assignments, create_partitions_request_assignment,
                   assignment.count > old ? assignment.count - old : 0);
        for (int32_t p = old; p < assignment.count; p++) {
            topic->assignments.items[p - old].broker_ids.items = assignment.items[p].broker_ids.items;
            topic->assignments.items[p - old].broker_ids.count = assignment.items[p].broker_ids.count;
        }
    }
    if (names.count == 0)
        return;
    const struct create_partitions_response *response =
        admin_ask(admin, ANY_BROKER, API_CREATE_PARTITIONS, 3, request);
    for (int32_t i = 0; i < response->results.count; i++)
        if (response->results.items[i].error_code)
            opts_refuse(admin->opts, response->results.items[i].error_code,
                        response->results.items[i].error_message);
}

static void delete (struct admin *admin)
{
    struct names names = select_topics(admin, admin_topics(admin));
    struct delete_topics_request *request = wire_new(&admin->arena, delete_topics_request);
    wire_array(&admin->arena, &request->topics, delete_topics_request_topic, names.count);
    request->timeout_ms = CALL_MS;
    for (int32_t i = 0; i < names.count; i++)
        request->topics.items[i].name = names.items[i];
    if (names.count == 0)
        return;
    const struct delete_topics_response *response =
        admin_ask(admin, ANY_BROKER, API_DELETE_TOPICS, 6, request);
    for (int32_t i = 0; i < response->responses.count; i++)
        if (response->responses.items[i].error_code)
            opts_refuse(admin->opts, response->responses.items[i].error_code,
                        response->responses.items[i].error_message);
}

/* ---- describe ---- */

struct facts { /* What the settings of a topic say. */
    struct str overrides;
    bool overridden;
    int32_t min_isr;
};

struct description {
    struct admin *admin;
    const struct metadata_response *all;
    struct map facts; /* By topic. */
    struct map moves; /* "TOPIC/N" -> struct list_partition_reassignments_response_partition */
    bool topics, partitions;
};

static void take_configs(struct description *to, const struct describe_configs_response_result *result)
{
    struct admin *admin = to->admin;
    struct facts *facts = arena_zalloc(&admin->arena, sizeof *facts);
    size_t count = result->configs.count > 0 ? (size_t)result->configs.count : 0;
    struct str *names = mem_alloc((count + 1) * sizeof *names);
    int32_t *order = mem_alloc((count + 1) * sizeof *order);
    struct buf text = {0};
    for (size_t i = 0; i < count; i++)
        names[i] = result->configs.items[i].name;
    java_order(names, (int32_t)count, false, order);
    for (size_t i = 0; i < count; i++) {
        const struct describe_configs_response_config *config = &result->configs.items[order[i]];
        if (str_is(config->name, "min.insync.replicas") && config->value.size > 0)
            facts->min_isr = atoi(arena_str(&admin->arena, config->value).data);
        if (config->config_source == SOURCE_DEFAULT)
            continue;
        buf_printf(&text, "%s%.*s=%.*s", text.size ? "," : "", STR_ARG(config->name), STR_ARG(config->value));
        facts->overridden = true;
    }
    facts->overrides = arena_str(&admin->arena, (struct str){(char *)text.data, (int32_t)text.size});
    map_put_str(&to->facts, result->resource_name, facts);
    buf_free(&text);
    mem_free(names);
    mem_free(order);
}

static void ask_configs(struct description *to, const struct names *names)
{
    for (int32_t at = 0; at < names->count; at += CONFIGS_AT_ONCE) {
        struct arena arena = {0};
        void *answer;
        int32_t count = names->count - at < CONFIGS_AT_ONCE ? names->count - at : CONFIGS_AT_ONCE;
        struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
        wire_array(&arena, &request->resources, describe_configs_request_resource, count);
        for (int32_t i = 0; i < count; i++) {
            request->resources.items[i].resource_type = RESOURCE_TOPIC;
            request->resources.items[i].resource_name = names->items[at + i];
            request->resources.items[i].configuration_keys.count = -1;
        }
        if (client_ask(to->admin->client, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request, &arena, &answer))
            opts_fail(to->admin->opts, "No answer to DescribeConfigs");
        const struct describe_configs_response *response = answer;
        for (int32_t i = 0; i < response->results.count; i++)
            take_configs(to, &response->results.items[i]);
        arena_free(&arena);
    }
}

static void ask_moves(struct description *to)
{
    struct admin *admin = to->admin;
    struct list_partition_reassignments_request *request =
        wire_new(&admin->arena, list_partition_reassignments_request);
    request->topics.count = -1;
    const struct list_partition_reassignments_response *response =
        admin_ask(admin, ANY_BROKER, API_LIST_PARTITION_REASSIGNMENTS, 0, request);
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            struct list_partition_reassignments_response_partition *move =
                &response->topics.items[t].partitions.items[p];
            map_put_str(&to->moves,
                        arena_printf(&admin->arena, "%.*s/%d", STR_ARG(response->topics.items[t].name),
                                     move->partition_index),
                        move);
        }
}

static void print_ids(const char *name, const int32_t *ids, int32_t count)
{
    printf("\t%s: ", name);
    for (int32_t i = 0; i < count; i++)
        printf("%s%d", i ? "," : "", ids[i]);
}

typedef struct describe_topic_partitions_response_partition partition_view;
typedef struct list_partition_reassignments_response_partition move_view;

/* Replicas that a move adds do not count yet. */
static int32_t replicas_of(const partition_view *partition, const move_view *move)
{
    return move ? move->replicas.count - move->adding_replicas.count : partition->replica_nodes.count;
}

static bool is_wanted(const struct description *how, const partition_view *partition, const move_view *move,
                      const struct facts *facts)
{
    const struct opts *opts = how->admin->opts;
    bool led = false;
    for (int32_t i = 0; i < how->admin->cluster->brokers.count; i++)
        led |= how->admin->cluster->brokers.items[i].broker_id == partition->leader_id;
    int32_t in_sync = partition->isr_nodes.count;
    return how->topics ||
           (opts_has(opts, "under-replicated-partitions") && replicas_of(partition, move) > in_sync) ||
           (opts_has(opts, "unavailable-partitions") && !led) ||
           (opts_has(opts, "under-min-isr-partitions") &&
            (partition->leader_id < 0 || in_sync < facts->min_isr)) ||
           (opts_has(opts, "at-min-isr-partitions") && in_sync == facts->min_isr);
}

static void print_partition(struct str topic, const partition_view *partition, const move_view *move)
{
    printf("\tTopic: %.*s\tPartition: %d\tLeader: ", STR_ARG(topic), partition->partition_index);
    if (partition->leader_id < 0)
        printf("none");
    else
        printf("%d", partition->leader_id);
    print_ids("Replicas", partition->replica_nodes.items, partition->replica_nodes.count);
    print_ids("Isr", partition->isr_nodes.items, partition->isr_nodes.count);
    if (move) {
        print_ids("Adding Replicas", move->adding_replicas.items, move->adding_replicas.count);
        print_ids("Removing Replicas", move->removing_replicas.items, move->removing_replicas.count);
    }
    print_ids("Elr", partition->eligible_leader_replicas.items, partition->eligible_leader_replicas.count);
    print_ids("LastKnownElr", partition->last_known_elr.items, partition->last_known_elr.count);
    putchar('\n');
}

static void describe_one(void *context, const struct describe_topic_partitions_response_topic *topic)
{
    const struct description *how = context;
    const struct facts *facts = map_get_str(&how->facts, topic->name);
    static const struct facts none;
    facts = facts ? facts : &none;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_view *partition = &topic->partitions.items[i];
        struct str place =
            arena_printf(&how->admin->arena, "%.*s/%d", STR_ARG(topic->name), partition->partition_index);
        const move_view *move = map_get_str(&how->moves, place);
        char id[UUID_TEXT];
        if (partition->partition_index == 0 && how->topics && (how->partitions || facts->overridden))
            printf("Topic: %.*s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %.*s\n",
                   STR_ARG(topic->name), uuid_print(topic->topic_id, id),
                   partitions_of(how->all, topic->name), replicas_of(partition, move),
                   STR_ARG(facts->overrides));
        if (how->partitions && is_wanted(how, partition, move, facts))
            print_partition(topic->name, partition, move);
    }
}

/* By --topic-id, which counts more than --topic. */
static bool select_by_id(struct admin *admin, const struct metadata_response *all, struct names *names)
{
    const char *text = opts_text(admin->opts, "topic-id");
    struct uuid id = UUID_ZERO;
    if (text && !uuid_parse(str_of(text), &id))
        opts_fail(admin->opts, "Input string `%s` is not a topic id", text);
    if (uuid_is_zero(id))
        return false;
    *names = (struct names){arena_alloc(&admin->arena, sizeof *names->items), 0};
    for (int32_t i = 0; i < all->topics.count; i++)
        if (uuid_eq(all->topics.items[i].topic_id, id))
            names->items[names->count++] = all->topics.items[i].name;
    if (names->count == 0 && !opts_has(admin->opts, "if-exists"))
        opts_fail(admin->opts, "TopicId '%s' does not exist as expected", text);
    return true;
}

static void describe(struct admin *admin)
{
    const struct opts *opts = admin->opts;
    struct description how = {.admin = admin, .all = admin_topics(admin)};
    struct names names;
    how.topics = !opts_has(opts, "unavailable-partitions") &&
                 !opts_has(opts, "under-replicated-partitions") &&
                 !opts_has(opts, "under-min-isr-partitions") && !opts_has(opts, "at-min-isr-partitions");
    how.partitions = !opts_has(opts, "topics-with-overrides");
    if (!select_by_id(admin, how.all, &names))
        names = select_topics(admin, how.all);
    if (names.count == 0)
        return;
    ask_configs(&how, &names);
    ask_moves(&how);
    cluster_topics(admin->client, names.items, names.count, describe_one, &how);
    map_free(&how.facts);
    map_free(&how.moves);
}

/* ---- the command ---- */

static void check(const struct opts *opts)
{
    int actions = opts_has(opts, "list") + opts_has(opts, "describe") + opts_has(opts, "create") +
                  opts_has(opts, "alter") + opts_has(opts, "delete");
    if (actions != 1)
        opts_usage(opts, "Command must include exactly one action: --list, --describe, --create, --alter or "
                         "--delete");
    if (!opts_has(opts, "bootstrap-server"))
        opts_usage(opts, "--bootstrap-server must be specified");
    if (opts_has(opts, "describe") && opts_has(opts, "if-exists") && !opts_has(opts, "topic") &&
        !opts_has(opts, "topic-id"))
        opts_usage(opts, "--topic or --topic-id is required to describe a topic");
    if (!opts_has(opts, "list") && !opts_has(opts, "describe"))
        opts_need(opts, "topic");
    if (opts_has(opts, "alter") && opts_has(opts, "config"))
        opts_usage(opts, "Option combination \"[[config], [bootstrap-server]]\" can't be used with option "
                         "\"[alter]\" " NO_CONFIGS);
    if (opts_has(opts, "alter"))
        opts_need(opts, "partitions");
    opts_exclude(opts, "config", "describe list delete");
    opts_exclude(opts, "partitions", "describe list delete");
    opts_exclude(opts, "replication-factor", "alter describe list delete");
    opts_exclude(opts, "replica-assignment", "describe list delete");
    if (opts_has(opts, "create"))
        opts_exclude(opts, "replica-assignment", "partitions replication-factor");
    opts_exclude(opts, "under-replicated-partitions", "alter create list delete topics-with-overrides");
    opts_exclude(opts, "under-min-isr-partitions", "alter create list delete topics-with-overrides");
    opts_exclude(opts, "at-min-isr-partitions", "alter create list delete topics-with-overrides");
    opts_exclude(opts, "unavailable-partitions", "alter create list delete topics-with-overrides");
    opts_exclude(opts, "topics-with-overrides", "alter create list delete " REPORTS);
    opts_exclude(opts, "if-exists", "create list");
    opts_exclude(opts, "if-not-exists", "alter describe list delete");
    opts_exclude(opts, "exclude-internal", "alter create delete");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "create"))
        create(&admin);
    else if (opts_has(opts, "alter"))
        alter(&admin);
    else if (opts_has(opts, "delete"))
        delete (&admin);
    else if (opts_has(opts, "describe"))
        describe(&admin);
    else {
        struct names names = admin_select(&admin, admin_topics(&admin), opts_text(opts, "topic"),
                                          !opts_has(opts, "exclude-internal"));
        for (int32_t i = 0; i < names.count; i++)
            printf("%.*s\n", STR_ARG(names.items[i]));
        if (names.count == 0)
            putchar('\n');
    }
    admin_close(&admin);
    return 0;
}

const struct tool kafka_topics = {.name = "kafka-topics",
                                  .run = run,
                                  .help = "Create, list, describe, change and delete topics.",
                                  .flags = flags,
                                  .failure = "Error while executing topic command : ",
                                  .fails_on_stdout = true};
