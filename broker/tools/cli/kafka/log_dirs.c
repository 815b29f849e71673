/* log_dirs.c - `kafka-log-dirs`: what each broker keeps in which directory. */
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"

#include <stdlib.h>

static const struct flag flags[] = {FLAG_BOOTSTRAP,
                                    FLAG_CONFIG("command-config"),
                                    {"describe", NULL, "Print it as JSON"},
                                    {"topic-list", "TOPIC,...", "Only these topics"},
                                    {"broker-list", "ID,...", "Only these brokers"},
                                    {0}};

/* The words of an option with commas, as the keys of a map. */
static struct map words_of(const char *list)
{
    struct map words = {0};
    for (const char *at = list ? list + strspn(list, ",") : ""; *at; at += strspn(at, ",")) {
        size_t size = strcspn(at, ",");
        map_put(&words, at, size, (void *)list);
        at += size;
    }
    return words;
}

/* An empty list stands for all. */
static bool is_listed(const struct map *words, struct str word)
{
    return words->count == 0 || map_get_str(words, word);
}

static void print_directory(struct admin *admin, const struct describe_log_dirs_response_result *directory,
                            const struct map *topics)
{
    struct buf out = {0};
    const char *comma = "";
    buf_printf(&out, "{\"partitions\":[");
    for (int32_t t = 0; t < directory->topics.count; t++) {
        const struct describe_log_dirs_response_topic *topic = &directory->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count && is_listed(topics, topic->name); p++, comma = ",")
            buf_printf(&out, "%s{\"partition\":\"%.*s-%d\",\"size\":%lld,\"offsetLag\":%lld,\"isFuture\":%s}",
                       comma, STR_ARG(topic->name), topic->partitions.items[p].partition_index,
                       (long long)topic->partitions.items[p].partition_size,
                       (long long)topic->partitions.items[p].offset_lag,
                       topic->partitions.items[p].is_future_key ? "true" : "false");
    }
    buf_printf(&out, "],\"error\":");
    if (directory->error_code) {
        struct str text = exception_text(&admin->arena, directory->error_code, STR_NULL);
        text.size = (int32_t)strcspn(text.data, ":");
        buf_put_json(&out, text);
    } else {
        buf_printf(&out, "null");
    }
    buf_printf(&out, ",\"logDir\":");
    buf_put_json(&out, directory->log_dir);
    printf("%.*s}", (int)out.size, (char *)out.data);
    buf_free(&out);
}

/* Ends the command when --broker-list names one that is not there. */
static void check_brokers(struct admin *admin, const char *brokers)
{
    for (const char *at = brokers; *at; at += strspn(at, ",")) {
        size_t size = strcspn(at, ",");
        bool found = false;
        for (int32_t i = 0; i < admin->cluster->brokers.count; i++)
            found |= admin->cluster->brokers.items[i].broker_id == opts_id(admin->opts, at, size);
        if (!found) {
            fprintf(
                stderr,
                "ERROR: The given brokers do not exist from --broker-list: %.*s. Current existent brokers: ",
                (int)size, at);
            for (int32_t i = 0; i < admin->cluster->brokers.count; i++)
                fprintf(stderr, "%s%d", i ? "," : "", admin->cluster->brokers.items[i].broker_id);
            fputc('\n', stderr);
            exit(1);
        }
        at += size;
    }
}

static int run(struct opts *opts)
{
    struct admin admin;
    const char *list = opts_text(opts, "broker-list");
    opts_need(opts, "bootstrap-server");
    opts_need(opts, "describe");
    admin_open(&admin, opts);
    check_brokers(&admin, list ? list : "");
    struct map topics = words_of(opts_text(opts, "topic-list")), brokers = words_of(list);
    struct describe_log_dirs_request *request = wire_new(&admin.arena, describe_log_dirs_request);
    request->topics.count = -1;
    puts("Querying brokers for log directories information");
    VEC(const struct describe_log_dirs_response *) answers = {0};
    VEC(int32_t) ids = {0};
    for (int32_t i = 0; i < admin.cluster->brokers.count; i++) {
        int32_t id = admin.cluster->brokers.items[i].broker_id;
        if (!is_listed(&brokers, arena_printf(&admin.arena, "%d", id)))
            continue;
        vec_push(&ids, id);
        vec_push(&answers, admin_ask(&admin, id, API_DESCRIBE_LOG_DIRS, 4, request));
    }
    printf("Received log directory information from brokers ");
    for (size_t i = 0; i < ids.count; i++)
        printf("%s%d", i ? "," : "", ids.items[i]);
    printf("\n{\"brokers\":[");
    for (size_t i = 0; i < ids.count; i++) {
        printf("%s{\"broker\":%d,\"logDirs\":[", i ? "," : "", ids.items[i]);
        for (int32_t d = 0; d < answers.items[i]->results.count; d++) {
            printf("%s", d ? "," : "");
            print_directory(&admin, &answers.items[i]->results.items[d], &topics);
        }
        printf("]}");
    }
    printf("],\"version\":1}\n");
    map_free(&topics);
    map_free(&brokers);
    vec_free(&ids);
    vec_free(&answers);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_log_dirs = {
    .name = "kafka-log-dirs", .run = run, .help = "Show what stands in which directory.", .flags = flags};
