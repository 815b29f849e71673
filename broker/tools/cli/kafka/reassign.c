/* reassign.c - `kafka-reassign-partitions`: moves partitions to other brokers and directories. */
#include "broker/tools/cli/kafka/reassign.h"

#include "broker/core/controller/controller.h"
#include "broker/tools/cli/kafka/tools.h"
#include "common/minmax.h"
#include "common/sort.h"

#include <stdlib.h>

#define ACTIONS "--generate, --execute, --verify, --cancel, --list"

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    {"bootstrap-controller", "HOST:PORT,...", "Its controllers, which are enough for --list and --cancel"},
    FLAG_CONFIG("command-config"),
    {"generate", NULL, "Propose places for the topics of --topics-to-move-json-file on --broker-list"},
    {"execute", NULL, "Start what --reassignment-json-file says"},
    {"verify", NULL, "Show how far it is; when it is done, lift the throttles"},
    {"cancel", NULL, "Go back"},
    {"list", NULL, "Show what moves"},
    {"reassignment-json-file", "FILE",
     "{\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"replicas\":[1,2],\"log_dirs\":["
     "\"any\",\"any\"]}]}"},
    {"topics-to-move-json-file", "FILE", "{\"version\":1,\"topics\":[{\"topic\":\"t\"}]}"},
    {"broker-list", "ID,...", "Where they may go"},
    {"disable-rack-aware", NULL, "Let racks not count"},
    {"throttle", "BYTES", "Copy no more between brokers in a second"},
    {"replica-alter-log-dirs-throttle", "BYTES", "Copy no more between directories in a second"},
    {"timeout", "MS", "How long a move to a directory may wait for its beginning; 10000"},
    {"additional", NULL, "Though others are moving"},
    {"preserve-throttles", NULL, "Leave the throttles as they are"},
    {"disallow-replication-factor-change", NULL, "Refuse to give a partition more or fewer replicas"},
    {0}};

/* ---- files ---- */

int moves_compare(const void *a, const void *b)
{
    const struct move *first = a, *second = b;
    int order = str_cmp(first->topic, second->topic);
    return order ? order : first->partition - second->partition;
}

static struct move read_move(struct admin *admin, const struct json_list *list, size_t index)
{
    struct places place = {0};
    struct place *where = places_add_json(&place, admin, list, index);
    struct move move = {.topic = where->topic, .partition = where->partition};
    const json_t *item = json_array_get(list->items, index);
    const json_t *replicas = json_object_get(item, "replicas"), *dirs = json_object_get(item, "log_dirs");
    size_t count = json_array_size(replicas);
    int64_t id = 0;
    move.replicas = arena_alloc(&admin->arena, (count + 1) * sizeof *move.replicas);
    move.dirs = arena_alloc(&admin->arena, (count + 1) * sizeof *move.dirs);
    for (size_t i = 0; i < count; i++) {
        if (!json_int(json_array_get(replicas, i), 0, INT32_MAX, &id) || (dirs && i >= json_array_size(dirs)))
            places_json_fail(admin, list, index,
                             "\"replicas\" has to be a list of broker ids, and \"log_dirs\" as long");
        struct str dir = json_text(&admin->arena, json_array_get(dirs, i));
        move.dirs[move.count] = str_is(dir, "any") ? STR_NULL : dir;
        move.replicas[move.count++] = (int32_t)id;
    }
    places_free(&place);
    return move;
}

static void read_moves(struct admin *admin, struct moves *moves)
{
    struct json_list list =
        places_json(admin, opts_text(admin->opts, "reassignment-json-file"), "partitions");
    for (size_t i = 0; i < json_array_size(list.items); i++)
        vec_push(&moves->items, read_move(admin, &list, i));
    json_decref(list.items);
    if (moves->items.count)
        qsort(moves->items.items, moves->items.count, sizeof *moves->items.items, moves_compare);
}

/* What no cluster could do. */
static void check_moves(const struct admin *admin, const struct moves *moves)
{
    if (!moves->items.count)
        opts_fail(admin->opts, "Partition reassignment list cannot be empty");
    for (size_t i = 0; i < moves->items.count; i++) {
        const struct move *move = &moves->items.items[i];
        if (!move->count)
            opts_fail(admin->opts, "Partition replica list cannot be empty");
        if (i && moves_compare(move - 1, move) == 0)
            opts_fail(admin->opts, "Partition reassignment contains duplicate topic partitions: %.*s-%d",
                      STR_ARG(move->topic), move->partition);
        for (int32_t a = 0; a < move->count; a++)
            for (int32_t b = 0; b < a; b++)
                if (move->replicas[a] == move->replicas[b])
                    opts_fail(admin->opts,
                              "Partition replica lists may not contain duplicate entries: %.*s-%d contains "
                              "multiple entries for %d",
                              STR_ARG(move->topic), move->partition, move->replicas[a]);
    }
    for (size_t i = 0; i < moves->items.count; i++)
        for (int32_t r = 0; r < moves->items.items[i].count; r++)
            if (!client_peer(admin->client, moves->items.items[i].replicas[r]))
                opts_fail(admin->opts, "Unknown broker id %d", moves->items.items[i].replicas[r]);
}

/* ---- how things are ---- */

int32_t *moves_current(const struct metadata_response *all, const struct move *move, int32_t *count)
{
    const struct metadata_response_topic *topic = admin_find_topic(all, move->topic);
    int32_t size = topic ? topic->partitions.count : 0;
    *count = -1;

    /* A broker may list the partitions in any order, but mostly each is at its own index. */
    for (int32_t i = 0; move->partition >= 0 && i < size; i++) {
        const struct metadata_response_partition *partition =
            &topic->partitions.items[(move->partition % size + i) % size];
        if (partition->partition_index == move->partition) {
            *count = partition->replica_nodes.count;
            return partition->replica_nodes.items;
        }
    }
    return NULL;
}

static int compare_active_topics(const void *a, const void *b)
{
    const struct list_partition_reassignments_response_topic *one = a, *other = b;
    return str_cmp(one->name, other->name);
}

static int compare_active_moves(const void *a, const void *b)
{
    return compare_ints(((const active_move *)a)->partition_index, ((const active_move *)b)->partition_index);
}

/* Sorted by topic and partition. */
static const struct list_partition_reassignments_response *ask_active(struct admin *admin)
{
    struct list_partition_reassignments_request *request =
        wire_new(&admin->arena, list_partition_reassignments_request);
    request->topics.count = -1;
    const struct list_partition_reassignments_response *response =
        admin_ask(admin, ANY_BROKER, API_LIST_PARTITION_REASSIGNMENTS, 0, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);

    sort_array(&response->topics, compare_active_topics);
    for (int32_t t = 0; t < response->topics.count; t++)
        sort_array(&response->topics.items[t].partitions, compare_active_moves);
    return response;
}

const active_move *moves_active(const struct list_partition_reassignments_response *active,
                                const struct move *move)
{
    const struct list_partition_reassignments_response_topic named = {.name = move->topic}, *topic;
    const active_move numbered = {.partition_index = move->partition};

    topic = sort_find(&named, active->topics.items, (size_t)max_of(active->topics.count, 0), sizeof named,
                      compare_active_topics);
    if (!topic || topic->partitions.count <= 0)
        return NULL;
    return sort_find(&numbered, topic->partitions.items, (size_t)topic->partitions.count, sizeof numbered,
                     compare_active_moves);
}

static void print_ids(const char *before, const int32_t *ids, int32_t count, const char *after)
{
    printf("%s", before);
    for (int32_t i = 0; i < count; i++)
        printf("%s%d", i ? "," : "", ids[i]);
    printf("%s", after);
}

static void list(struct admin *admin)
{
    const struct list_partition_reassignments_response *active = ask_active(admin);
    if (!active->topics.count)
        puts("No partition reassignments found.");
    else
        puts("Current partition reassignments:");
    struct moves moves = {0};
    for (int32_t t = 0; t < active->topics.count; t++)
        for (int32_t p = 0; p < active->topics.items[t].partitions.count; p++) {
            int32_t index = active->topics.items[t].partitions.items[p].partition_index;
            vec_push(&moves.items,
                     ((struct move){.topic = active->topics.items[t].name, .partition = index}));
        }
    if (moves.items.count)
        qsort(moves.items.items, moves.items.count, sizeof *moves.items.items, moves_compare);
    for (size_t i = 0; i < moves.items.count; i++) {
        const active_move *move = moves_active(active, &moves.items.items[i]);
        printf("%.*s-%d: ", STR_ARG(moves.items.items[i].topic), move->partition_index);
        print_ids("replicas: ", move->replicas.items, move->replicas.count, ".");
        if (move->adding_replicas.count)
            print_ids(" adding: ", move->adding_replicas.items, move->adding_replicas.count, ".");
        if (move->removing_replicas.count)
            print_ids(" removing: ", move->removing_replicas.items, move->removing_replicas.count, ".");
        putchar('\n');
    }
    vec_free(&moves.items);
}

static void verify_moves(struct admin *admin)
{
    struct moves moves = {0};
    read_moves(admin, &moves);
    const struct list_partition_reassignments_response *active = ask_active(admin);
    const struct metadata_response *all = admin_topics(admin);
    puts("Status of partition reassignment:");
    for (size_t i = 0; i < moves.items.count; i++) {
        const struct move *move = &moves.items.items[i];
        int32_t count;
        const int32_t *now = moves_current(all, move, &count);
        count = count < 0 ? 0 : count;
        if (moves_active(active, move)) {
            printf("Reassignment of partition %.*s-%d is still in progress.\n", STR_ARG(move->topic),
                   move->partition);
        } else if (count == move->count && memcmp(now, move->replicas, (size_t)count * sizeof *now) == 0) {
            printf("Reassignment of partition %.*s-%d is completed.\n", STR_ARG(move->topic),
                   move->partition);
        } else {
            printf("There is no active reassignment of partition %.*s-%d, but replica set is ",
                   STR_ARG(move->topic), move->partition);
            print_ids("", now, count, " rather than ");
            print_ids("", move->replicas, move->count, ".\n");
        }
    }
    bool done = moves_dirs_report(admin, &moves);
    if (done && !active->topics.count && !opts_has(admin->opts, "preserve-throttles"))
        moves_throttle_clear(admin, &moves);
    vec_free(&moves.items);
}

/* ---- changes ---- */

/* Prints the partitions in one line: "t-0,t-1". */
static void print_places(const struct moves *moves)
{
    for (size_t i = 0; i < moves->items.count; i++)
        printf("%s%.*s-%d", i ? "," : "", STR_ARG(moves->items.items[i].topic),
               moves->items.items[i].partition);
    putchar('\n');
}

/* `back`: they stay where they were. */
static void alter(struct admin *admin, const struct moves *moves, bool back, const char *complaint)
{
    struct alter_partition_reassignments_request *request =
        wire_new(&admin->arena, alter_partition_reassignments_request);
    request->allow_replication_factor_change = !opts_has(admin->opts, "disallow-replication-factor-change");
    wire_array(&admin->arena, &request->topics, alter_partition_reassignments_request_topic,
               (int32_t)moves->items.count);
    request->topics.count = 0;
    for (size_t i = 0; i < moves->items.count; i++) {
        const struct move *move = &moves->items.items[i];
        reassign_add(&admin->arena, request, move->topic, move->partition, move->replicas,
                     back ? -1 : move->count);
    }
    const struct alter_partition_reassignments_response *response =
        admin_ask(admin, ANY_BROKER, API_ALTER_PARTITION_REASSIGNMENTS, 1, request);
    bool failed = false;
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, response->error_message);
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            const struct alter_partition_reassignments_response_partition *result =
                &response->responses.items[t].partitions.items[p];
            struct str why = result->error_message;
            if (!result->error_code)
                continue;
            if (!failed)
                puts(complaint);
            failed = true;
            printf("%.*s-%d: %.*s\n", STR_ARG(response->responses.items[t].name), result->partition_index,
                   STR_ARG(why.size > 0 ? why : str_of(kafka_error_name(result->error_code))));
        }
    if (failed)
        exit(1);
}

static void execute(struct admin *admin)
{
    struct moves moves = {0};
    read_moves(admin, &moves);
    const struct list_partition_reassignments_response *active = ask_active(admin);
    if (!opts_has(admin->opts, "additional") && active->topics.count) {
        puts(
            "Cannot execute because there is an existing partition assignment.  Use --additional to override "
            "this and create a new partition assignment in addition to the existing one. The --additional "
            "flag can also be used to change the throttle by resubmitting the current reassignment.");
        exit(1);
    }
    check_moves(admin, &moves);
    const struct metadata_response *all = admin_topics(admin);
    for (size_t i = 0; i < moves.items.count; i++) {
        int32_t count;
        if (!moves_current(all, &moves.items.items[i], &count))
            opts_fail(admin->opts, "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: %.*s-%d",
                      STR_ARG(moves.items.items[i].topic), moves.items.items[i].partition);
    }
    printf("Current partition replica assignment\n\n");
    moves_dirs_print(admin, &moves, true);
    printf("\nSave this to use as the --reassignment-json-file option during rollback\n");
    moves_throttle_set(admin, &moves, all, active);
    alter(admin, &moves, false, "Error reassigning partition(s):");
    printf("Successfully started partition reassignment%s for ", moves.items.count == 1 ? "" : "s");
    print_places(&moves);
    moves_dirs_move(admin, &moves, false);
    vec_free(&moves.items);
}

static void cancel(struct admin *admin)
{
    struct moves moves = {0}, moving = {0};
    read_moves(admin, &moves);
    const struct list_partition_reassignments_response *active = ask_active(admin);
    for (size_t i = 0; i < moves.items.count; i++)
        if (moves_active(active, &moves.items.items[i]))
            vec_push(&moving.items, moves.items.items[i]);
    if (moving.items.count) {
        alter(admin, &moving, true, "Error cancelling partition reassignment for:");
        printf("Successfully cancelled partition reassignment%s for: ", moving.items.count == 1 ? "" : "s");
        print_places(&moving);
    } else {
        puts("None of the specified partition reassignments are active.");
    }
    moves_dirs_move(admin, &moves, true);
    if (!opts_has(admin->opts, "preserve-throttles"))
        moves_throttle_clear(admin, &moves);
    vec_free(&moves.items);
    vec_free(&moving.items);
}

/* ---- proposals ---- */

static int32_t read_brokers(struct admin *admin, struct meta_broker *brokers)
{
    const char *list = opts_text(admin->opts, "broker-list");
    bool racks = !opts_has(admin->opts, "disable-rack-aware"), with = false, without = false;
    int32_t count = 0;
    for (int32_t i = 0; i < admin->cluster->brokers.count; i++) {
        const struct describe_cluster_response_broker *broker = &admin->cluster->brokers.items[i];
        bool wanted = false;
        for (const char *at = list; *at; at += strcspn(at, ","), at += *at == ',')
            wanted |= opts_id(admin->opts, at, strcspn(at, ",")) == broker->broker_id;
        if (!wanted)
            continue;
        brokers[count++] =
            (struct meta_broker){.id = broker->broker_id, .rack = racks ? broker->rack : STR_NULL};
        with |= broker->rack.size >= 0;
        without |= broker->rack.size < 0;
    }
    if (racks && with && without)
        opts_fail(admin->opts,
                  "Not all brokers have rack information. Add --disable-rack-aware in command line "
                  "to make replica assignment without rack information.");
    return count;
}

static void propose(struct admin *admin, const struct metadata_response_topic *topic,
                    const struct meta_broker *brokers, int32_t count, struct moves *now, struct moves *then)
{
    size_t partitions = (size_t)topic->partitions.count;
    int32_t replicas = partitions ? topic->partitions.items[0].replica_nodes.count : 0;
    const struct meta_broker **ring = arena_alloc(&admin->arena, ((size_t)count + 1) * sizeof *ring);
    struct id_list *placed = arena_zalloc(&admin->arena, (partitions + 1) * sizeof *placed);
    uint32_t draw;
    for (int32_t i = 0; i < count; i++)
        ring[i] = &brokers[i];
    if (replicas > count)
        opts_fail(admin->opts,
                  "The target replication factor of %d cannot be reached because only %d broker(s) are "
                  "registered.",
                  replicas, count);
    admin->client->shell.env.ops->random(&admin->client->shell.env, &draw, sizeof draw);
    place_partitions(
        ring, count,
        &(struct placement){0, topic->partitions.count, replicas, (int32_t)(draw % (uint32_t)count)}, placed);
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        int32_t index = topic->partitions.items[p].partition_index;
        vec_push(&now->items, ((struct move){.topic = topic->name,
                                             .partition = index,
                                             .replicas = topic->partitions.items[p].replica_nodes.items,
                                             .count = topic->partitions.items[p].replica_nodes.count}));
        vec_push(&then->items, ((struct move){.topic = topic->name,
                                              .partition = index,
                                              .replicas = placed[index % (int32_t)partitions].ids,
                                              .count = replicas}));
    }
}

static void generate(struct admin *admin)
{
    struct json_list list = places_json(admin, opts_text(admin->opts, "topics-to-move-json-file"), "topics");
    const struct metadata_response *all = admin_topics(admin);
    struct meta_broker *brokers =
        arena_zalloc(&admin->arena, ((size_t)admin->cluster->brokers.count + 1) * sizeof *brokers);
    int32_t count = read_brokers(admin, brokers);
    struct moves now = {0}, then = {0};
    for (size_t i = 0; i < json_array_size(list.items); i++) {
        struct str name = json_text(&admin->arena, json_object_get(json_array_get(list.items, i), "topic"));
        if (name.size < 0)
            places_json_fail(admin, &list, i, "Each topic needs its name: {\"topic\": \"NAME\"}");
        const struct metadata_response_topic *topic = admin_find_topic(all, name);
        if (!topic)
            opts_fail(
                admin->opts,
                "org.apache.kafka.common.errors.UnknownTopicOrPartitionException: Topic %.*s not found.",
                STR_ARG(name));
        propose(admin, topic, brokers, count, &now, &then);
    }
    json_decref(list.items);
    if (now.items.count) {
        qsort(now.items.items, now.items.count, sizeof *now.items.items, moves_compare);
        qsort(then.items.items, then.items.count, sizeof *then.items.items, moves_compare);
    }
    puts("Current partition replica assignment");
    moves_dirs_print(admin, &now, true);
    puts("\nProposed partition reassignment configuration");
    moves_dirs_print(admin, &then, false);
    vec_free(&now.items);
    vec_free(&then.items);
}

/* ---- the command ---- */

static void check(const struct opts *opts)
{
    if (opts_has(opts, "generate") + opts_has(opts, "execute") + opts_has(opts, "verify") +
            opts_has(opts, "cancel") + opts_has(opts, "list") !=
        1)
        opts_usage(opts, "Command must include exactly one action: " ACTIONS);
    bool controllers = opts_has(opts, "bootstrap-controller");
    if (controllers && opts_has(opts, "bootstrap-server"))
        opts_usage(opts, "Please don't specify both --bootstrap-server and --bootstrap-controller");
    if (!controllers && !opts_has(opts, "bootstrap-server"))
        opts_usage(opts, "Please specify either --bootstrap-server or --bootstrap-controller");
    if (opts_has(opts, "generate")) {
        opts_need(opts, "topics-to-move-json-file");
        opts_need(opts, "broker-list");
    } else if (!opts_has(opts, "list")) {
        opts_need(opts, "reassignment-json-file");
    }
    static const char *const of_brokers[] = {"generate", "execute", "verify"};
    for (size_t i = 0; controllers && i < countof(of_brokers); i++)
        if (opts_has(opts, of_brokers[i]))
            opts_usage(opts, "Option \"[bootstrap-controller]\" can't be used with action \"[%s]\"",
                       of_brokers[i]);
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "generate"))
        generate(&admin);
    else if (opts_has(opts, "execute"))
        execute(&admin);
    else if (opts_has(opts, "verify"))
        verify_moves(&admin);
    else if (opts_has(opts, "cancel"))
        cancel(&admin);
    else
        list(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_reassign_partitions = {.name = "kafka-reassign-partitions",
                                               .run = run,
                                               .help = "Move partitions to other brokers and directories.",
                                               .flags = flags,
                                               .failure = "Error: ",
                                               .fails_on_stdout = true,
                                               .names_errors = true};
