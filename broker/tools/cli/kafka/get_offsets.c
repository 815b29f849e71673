/* get_offsets.c - `kafka-get-offsets`: where partitions begin, end, or were at a time. */
#include "broker/tools/cli/kafka/places.h"
#include "broker/tools/cli/kafka/tools.h"

#include <errno.h>
#include <stdlib.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"topic", "REGEX", "Which topics; without it, all"},
    {"partitions", "0,1,...", "Which partitions of them; without it, all"},
    {"topic-partitions", "REGEX:1,REGEX:2-4,...", "Both at once; the upper limit is not in"},
    {"time", "WHEN",
     "Milliseconds since 1970, or -1 latest, -2 earliest, -3 max-timestamp, -4 earliest-local, -5 "
     "latest-tiered, "
     "-6 earliest-pending-upload"},
    {"exclude-internal-topics", NULL, "Without the cluster's own topics"},
    {0}};

static int64_t read_time(const struct opts *opts)
{
    static const char *const names[] = {"latest",         "earliest",      "max-timestamp",
                                        "earliest-local", "latest-tiered", "earliest-pending-upload"};
    const char *text = opts_text(opts, "time");
    char *end = "";
    for (size_t i = 0; i < countof(names); i++)
        if (!text || strcmp(text, names[i]) == 0)
            return -1 - (int64_t)i;
    errno = 0;
    long long time = strtoll(text, &end, 10);
    if (errno || *end || end == text)
        opts_fail(
            opts,
            "Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / "
            "-4 or earliest-local / -5 or latest-tiered / -6 or earliest-pending-upload, or a specified "
            "long format timestamp",
            text);
    return time;
}

/* Adds what --partitions lets through of these topics. */
static void add_topics(struct places *places, struct admin *admin, const struct metadata_response *all)
{
    const char *partitions = opts_text(admin->opts, "partitions");
    struct names topics = admin_select(admin, all, opts_text(admin->opts, "topic"),
                                       !opts_has(admin->opts, "exclude-internal-topics"));
    if (partitions && partitions[strspn(partitions, "0123456789,")])
        opts_fail(admin->opts,
                  "--partitions expects a comma separated list of numeric partition ids, but received: %s",
                  partitions);
    for (int32_t t = 0; t < topics.count; t++) {
        const struct metadata_response_topic *topic = admin_find_topic(all, topics.items[t]);
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            int32_t index = topic->partitions.items[p].partition_index;
            bool wanted = !partitions || !*partitions;
            for (const char *at = partitions; !wanted && at && *at; at += strcspn(at, ","), at += *at == ',')
                wanted = opts_id(admin->opts, at, strcspn(at, ",")) == index;
            if (wanted)
                places_add(places, topic->name, index);
        }
    }
}

/* One of "topic", "topic:3", "topic:1-3", "topic:-3", ":3": the part behind the colon. */
static bool is_within(const struct opts *opts, const char *range, int32_t partition)
{
    const char *dash = strchr(range, '-');
    if (!dash)
        return !*range || opts_id(opts, range, strlen(range)) == partition;
    int32_t first = dash == range ? 0 : opts_id(opts, range, (size_t)(dash - range));
    return partition >= first && (!dash[1] || partition < opts_id(opts, dash + 1, strlen(dash + 1)));
}

static void add_ranges(struct places *places, struct admin *admin, const struct metadata_response *all,
                       const char *rules)
{
    for (const char *at = rules; *at; at += *at == ',') {
        size_t size = strcspn(at, ",");
        const char *rule = arena_str(&admin->arena, (struct str){at, (int32_t)size}).data,
                   *colon = strchr(rule, ':');
        int32_t name = colon ? (int32_t)(colon - rule) : (int32_t)size;
        if (colon && colon[1 + strspn(colon + 1, "0123456789-")])
            opts_fail(admin->opts, "org.apache.kafka.tools.TerseException: Invalid rule specification: %s",
                      rule);
        struct names topics =
            admin_select(admin, all, name ? arena_str(&admin->arena, (struct str){rule, name}).data : NULL,
                         !opts_has(admin->opts, "exclude-internal-topics"));
        for (int32_t t = 0; t < topics.count; t++) {
            const struct metadata_response_topic *topic = admin_find_topic(all, topics.items[t]);
            for (int32_t p = 0; p < topic->partitions.count; p++) {
                int32_t index = topic->partitions.items[p].partition_index;
                bool is_wanted = is_within(admin->opts, colon ? colon + 1 : "", index);
                if (is_wanted && (at == rules || !places_find(places, topic->name, index)))
                    places_add(places, topic->name, index);
            }
        }
        at += size;
    }
}

/* As text: t-10 stands before t-2. */
static int by_text(const void *a, const void *b)
{
    const struct place *first = a, *second = b;
    char one[280], other[280];
    snprintf(one, sizeof one, "%.*s-%d", STR_ARG(first->topic), first->partition);
    snprintf(other, sizeof other, "%.*s-%d", STR_ARG(second->topic), second->partition);
    return strcmp(one, other);
}

static int run(struct opts *opts)
{
    struct admin admin;
    struct places places = {0};
    opts_need(opts, "bootstrap-server");
    const char *rules = opts_text(opts, "topic-partitions");
    if (rules && (opts_has(opts, "topic") || opts_has(opts, "partitions")))
        opts_fail(opts, "--topic-partitions cannot be used with --topic or --partitions");
    int64_t time = read_time(opts);
    admin_open(&admin, opts);
    if (rules)
        add_ranges(&places, &admin, admin_topics(&admin), rules);
    else
        add_topics(&places, &admin, admin_topics(&admin));
    if (!places.items.count)
        opts_fail(opts, "Could not match any topic-partitions with the specified filters");
    places_ask(&admin, &places, time, false);
    qsort(places.items.items, places.items.count, sizeof *places.items.items, by_text);
    for (size_t i = 0; i < places.items.count; i++) {
        const struct place *place = &places.items.items[i];
        if (place->error)
            fprintf(stderr, "Skip getting offsets for topic-partition %.*s-%d due to error: %s\n",
                    STR_ARG(place->topic), place->partition, kafka_error_name(place->error));
        else if (place->offset >= 0)
            printf("%.*s:%d:%lld\n", STR_ARG(place->topic), place->partition, (long long)place->offset);
    }
    places_free(&places);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_get_offsets = {.name = "kafka-get-offsets",
                                       .run = run,
                                       .help = "Show offsets of partitions.",
                                       .flags = flags,
                                       .failure = "Error occurred: ",
                                       .terse = true};
