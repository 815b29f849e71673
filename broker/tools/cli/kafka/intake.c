/* intake.c - see intake.h. */
#include "broker/tools/cli/kafka/intake.h"

#include "broker/tools/client/member.h"

#include <stdlib.h>
#include <strings.h>

/* As a consumer asks for it: the brokers may create it. */
static bool is_there(struct admin *admin, const char *topic)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    void *answer;
    wire_array(&arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = str_of(topic);
    bool there = !client_ask(admin->client, ANY_BROKER, API_METADATA, 12, request, &arena, &answer) &&
                 !client_first(((const struct metadata_response *)answer)->topics)->error_code;
    arena_free(&arena);
    return there;
}

/* Waits until there is one: whoever writes may come later. */
static struct names find_topics(struct intake *intake)
{
    struct admin *admin = intake->admin;
    const char *topic = opts_text(admin->opts, "topic"), *include = opts_text(admin->opts, "include");
    struct str *name = arena_alloc(&admin->arena, sizeof *name);
    *name = str_of(topic);
    for (bool said = false; !intake->sink.reader->stopped; cluster_pause(admin->client, 200)) {
        struct names found = {name, topic && is_there(admin, topic)};
        if (include)
            found = admin_select(admin, admin_topics(admin), include, intake->internal);
        if (found.count)
            return found;
        if (!said)
            said = fprintf(stderr, "There is no topic %s yet\n", include ? include : topic) > 0;
        if (intake->timeout_ms >= 0 && client_now(admin->client) > intake->heard_ms + intake->timeout_ms)
            break;
    }
    return (struct names){0};
}

/* Without a group, or one partition. */
static void add_alone(struct intake *intake, struct routed_topic *topic)
{
    struct reader *reader = intake->sink.reader;
    int64_t *starts = mem_alloc((size_t)topic->count * sizeof *starts);
    int64_t only = intake->partition;
    routes_places(reader->routes, topic, intake->from, starts);
    for (int32_t i = 0; i < topic->count; i++)
        if (only < 0 || only == i)
            reader_add(reader, topic, i, starts[i], INT64_MAX);
    if (only >= topic->count)
        opts_fail(intake->admin->opts, "There is no partition %lld of %s", (long long)only, topic->name);
    mem_free(starts);
}

/* From now on the routes look for more. */
static void include_more(struct intake *intake)
{
    const char *include = opts_text(intake->admin->opts, "include");
    intake->routes.include = include ? admin_pattern(intake->admin->opts, include) : NULL;
    intake->routes.internal = intake->internal;
}

static void subscribe_included(struct intake *intake, struct member *member)
{
    struct routed_topic *topic;
    routes_refresh(&intake->routes);
    if (intake->routes.topics.count == member->topics.count)
        return;
    for (size_t at = 0; map_next(&intake->routes.topics, &at, &topic);)
        if (topic->included && !member_topic_named(member, str_of(topic->name)))
            member_subscribe(member, topic, false);
}

/* ---- reading ---- */

static int64_t starves_at(const struct intake *intake)
{
    return intake->timeout_ms < 0 ? INT64_MAX : intake->heard_ms + intake->timeout_ms;
}

/* false: nothing came for too long. */
static bool wait_more(struct intake *intake, int64_t due_ms)
{
    struct client *client = intake->admin->client;
    int64_t until = starves_at(intake);
    client_turn(client, due_ms < until ? due_ms : until);
    bool any = intake->sink.data.size;
    sink_flush(&intake->sink);
    if (any) /* The time that the reader of a pipe has taken is not that of a silent topic. */
        intake->heard_ms = client_now(client);
    intake->starved = client_now(client) >= starves_at(intake) && !intake->sink.reader->stopped;
    return !intake->starved;
}

static bool is_over(const struct intake *intake)
{
    return intake->sink.reader->stopped || intake->sink.reader->failure.size;
}

/* Records are lent to several readers at a time. */
static bool take_all(struct intake *intake, const struct names *topics)
{
    struct taker *taker = &intake->taker;
    for (int32_t i = 0; i < topics->count; i++)
        taker_subscribe(taker, arena_str(&intake->admin->arena, topics->items[i]).data);
    do
        taker_turn(taker);
    while (!is_over(intake) && wait_more(intake, taker_due_ms(taker)));
    taker_leave(taker, sink_flush(&intake->sink));
    return true;
}

static struct routed_topic *find_topic(struct intake *intake, struct str name)
{
    return routes_find(&intake->routes, arena_str(&intake->admin->arena, name).data, false);
}

static bool read_as_member(struct intake *intake, const struct names *topics)
{
    struct member member;
    member_init(&member, &intake->reader, intake->group, intake->from);
    member.flush = sink_flush;
    member.protocol = intake->protocol;
    member.peeks = intake->peeks;
    for (int32_t i = 0; i < topics->count; i++)
        member_subscribe(&member, find_topic(intake, topics->items[i]), false);
    include_more(intake);
    do {
        subscribe_included(intake, &member);
        member.until_ms = starves_at(intake);
        member_turn(&member);
        if (intake->joined_ms < 0 && intake->reader.readings.count)
            intake->joined_ms = client_now(intake->admin->client);
    } while (!is_over(intake) && wait_more(intake, member_due_ms(&member)));
    return member_leave(&member);
}

static bool read_alone(struct intake *intake, const struct names *topics)
{
    for (int32_t i = 0; i < topics->count; i++)
        add_alone(intake, find_topic(intake, topics->items[i]));
    reader_start(&intake->reader);
    include_more(intake);
    intake->joined_ms = client_now(intake->admin->client);
    while (!is_over(intake) && wait_more(intake, INT64_MAX)) {
        if (intake->partition < 0)
            reader_follow(&intake->reader);
    }
    sink_flush(&intake->sink); /* The last ones may have come while topics were looked up. */
    return true;
}

void intake_configure(struct intake *intake, const struct opts *opts, const struct props *props)
{
    const char *protocol = props_get(props, "group.protocol", NULL),
               *age = props_get(props, "metadata.max.age.ms", NULL);
    intake->peeks = !props_is_true(props, "enable.auto.commit", true);
    intake->internal = !props_is_true(props, "exclude.internal.topics", true);
    if (protocol && strcasecmp(protocol, "classic") == 0)
        intake->protocol = MEMBER_CLASSIC;
    else if (protocol && strcasecmp(protocol, "consumer") == 0)
        intake->protocol = MEMBER_CONSUMER;
    else if (protocol)
        opts_fail(opts,
                  "Invalid value %s for configuration group.protocol: String must be one of (case "
                  "insensitive): CLASSIC, CONSUMER",
                  protocol);
    if (!age)
        return;
    char *end;
    int64_t age_ms = strtoll(age, &end, 10);
    if (end == age || *end || age_ms < 0)
        opts_fail(opts, "Invalid value %s for configuration metadata.max.age.ms: Not a number of at least 0",
                  age);
    intake->age_ms = age_ms < LOOK_MS ? LOOK_MS : age_ms;
}

void intake_init(struct intake *intake, struct admin *admin)
{
    intake->admin = admin;
    intake->joined_ms = -1;
    routes_init(&intake->routes, admin->client);
    if (intake->age_ms)
        intake->routes.age_ms = intake->age_ms;
    reader_init(&intake->reader, &intake->routes);
    if (intake->shared) {
        taker_init(&intake->taker, &intake->reader, intake->group);
        intake->taker.member.flush = sink_flush;
    }
    intake->sink.reader = &intake->reader;
    intake->reader.context = intake;
    sink_catch_signals(&intake->sink);
}

bool intake_run(struct intake *intake)
{
    intake->heard_ms = client_now(intake->admin->client);
    struct names topics = find_topics(intake);
    for (int32_t i = 0; i < topics.count; i++)
        routes_add(&intake->routes, topics.items[i]);
    intake->starved = !topics.count && !intake->sink.reader->stopped;
    bool fine = !topics.count || (intake->shared  ? take_all
                                  : intake->group ? read_as_member
                                                  : read_alone)(intake, &topics);
    if (intake->reader.failure.size)
        fprintf(stderr, "%.*s\n", (int)intake->reader.failure.size, (char *)intake->reader.failure.data);
    return fine && !intake->reader.failure.size;
}

const char *intake_group(const struct opts *opts, const struct props *props, const char *file)
{
    const char *group = opts_text(opts, "group"), *set = props_get(props, "group.id", group);
    struct str both[] = {str_of(group), str_of(set)};
    int32_t order[2];
    if (group && strcmp(set, group) != 0) {
        java_order(both, 2, false, order);
        opts_usage(opts,
                   "The group ids provided in different places (directly using '--group', via "
                   "'--consumer-property', or via '--%s') do not match. Detected group ids: '%s', '%s'",
                   file, both[order[0]].data, both[order[1]].data);
    }
    return set;
}

int intake_status(const struct intake *intake, int64_t count, bool fine)
{
    if (intake->starved)
        fprintf(stderr, "org.apache.kafka.common.errors.TimeoutException\n");
    if (intake->sink.closed)
        fprintf(stderr, "Unable to write to standard out, closing consumer.\n");
    fprintf(stderr, "Processed a total of %lld messages\n", (long long)count);
    if (opts_has(intake->admin->opts, "enable-systest-events"))
        puts("shutdown_complete");
    return intake->sink.signal ? 128 + intake->sink.signal : !fine;
}

void intake_free(struct intake *intake)
{
    sink_free(&intake->sink);
    reader_free(&intake->reader);
    routes_free(&intake->routes);
}
