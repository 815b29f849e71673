/* survey.c - see survey.h. */
#include "broker/front/http/survey.h"

#include "broker/base/metadata/share_waits.h"
#include "broker/front/http/rest.h"

enum { CALL_MS = 2000, FRESH_MS = 1000, PARTITIONS_AT_ONCE = 1000, AGES_AT_ONCE = 32, AGES_MS = 1000 };
enum { AGE_RECORDS = 100 };

struct question {
    struct survey *survey;
    int32_t broker;
    int16_t key;
    const struct offset_batch *batch;      /* Only ListOffsets has one. */
    struct described_partition *partition; /* SearchRecords has this one, and the group's delay. */
    int64_t delay_ms;                      /* -1: the group has none. */
};

static void go_on(struct survey *survey);
static void on_reply(void *context, enum err err, void *response, struct arena *arena);

/* A share group's offsets wait for other brokers, so they have a connection of their own. */
static void send_question(struct question asked, struct groups_request request)
{
    struct survey *survey = asked.survey;
    int64_t key = 2 * (int64_t)asked.broker + (request.key == API_DESCRIBE_SHARE_GROUP_OFFSETS);
    struct peer *peer = map_get_int(&survey->peers, key);
    struct question *question = mem_alloc(sizeof *question);
    *question = asked;
    question->key = request.key;
    survey->open++; /* Before the broker is found to have moved, which fails what it was asked there. */
    if (!peer) {
        peer = mem_zalloc(sizeof *peer);
        node_peer_init(survey->node_peers, peer, REMOTE_BROKER, "cairn-admin");
        map_put_int(&survey->peers, key, peer);
    }
    peer_to_broker(survey->node_peers, peer, asked.broker);
    peer_call(peer, &(struct call){on_reply, question, request.key, request.version, CALL_MS}, request.body);
}

static void ask(struct survey *survey, int32_t broker, struct groups_request request,
                const struct offset_batch *batch)
{
    send_question((struct question){.survey = survey, .broker = broker, .batch = batch}, request);
}

static void ask_offsets(struct survey *survey, struct offset_query *query, int64_t timestamp)
{
    *query = groups_end_lookups(survey->groups.items, survey->groups.count, &survey->memory);
    query->timestamp = timestamp;
    query->batch_max = PARTITIONS_AT_ONCE;
    for (size_t i = 0; i < query->count; i++) {
        struct offset_lookup *end = &query->items[i];
        const struct meta_partition *known =
            topic_partition(image_topic(survey->view->image, end->id.topic), end->id.index);
        end->leader = known ? known->leader : -1;
    }

    for (struct offset_batch *batch = offsets_plan(query, &survey->memory); batch; batch = batch->next)
        ask(survey, batch->leader, (struct groups_request){API_LIST_OFFSETS, 6, &batch->request}, batch);
}

static void ask_ends(struct survey *survey)
{
    for (size_t i = 0; i < survey->groups.count; i++)
        group_sort_partitions(&survey->groups.items[i]);

    survey->open++; /* A question that fails at once must not end this step. */
    ask_offsets(survey, &survey->starts, OFFSET_EARLIEST);
    ask_offsets(survey, &survey->ends, OFFSET_LATEST);
    survey->open--;
}

/* ---- the ages of share groups' records ---- */

static void ask_age(struct survey *survey, struct str group, struct described_partition *partition)
{
    const struct settings *settings = &survey->view->settings;
    const struct topic *topic = image_topic(settings->image, partition->id.topic);
    const struct meta_partition *known = topic_partition(topic, partition->id.index);
    const struct image_broker *leader = known ? map_get_int(&settings->image->brokers, known->leader) : NULL;
    if (partition->lag == 0)
        partition->age_ms = 0;
    if (partition->lag <= 0 || partition->end < 0 || !leader || !rest_is_supported_by(&leader->info))
        return;

    struct search_records_request *request = group_age_request(partition, topic->id, &survey->memory);
    request->max_records = AGE_RECORDS;
    request->isolation_level =
        strcmp(group_setting(settings, group, "share.isolation.level"), "read_committed") == 0;
    send_question((struct question){.survey = survey,
                                    .broker = known->leader,
                                    .partition = partition,
                                    .delay_ms = group_setting_int(settings, group, SHARE_DELAY)},
                  (struct groups_request){API_SEARCH_RECORDS, 0, request});
}

/*
 * A record has been in the log as long as any after it, so the oldest timestamp counts. With a delay, later
 * records may have been due and finished long before it, so those after the first due one do not count.
 */
static void take_age(const struct question *question, struct search_records_response found)
{
    int64_t due_ms = env_wall(question->survey->runtime->env) - max_of(question->delay_ms, 0);

    for (int32_t i = 0; question->delay_ms >= 0 && i < found.records.count; i++)
        if (found.records.items[i].timestamp <= due_ms)
            found.records.count = i + 1;
    group_take_age(question->partition, &found, due_ms);
}

/* A few at a time, since a broker limits the searches of all its clients together. */
static void ask_ages(struct survey *survey)
{
    while (survey->ages.group < survey->groups.count && survey->open < AGES_AT_ONCE) {
        struct described_group *group = &survey->groups.items[survey->ages.group];
        if (group->type == GROUP_TYPE_SHARE && survey->ages.partition < group->partitions.count) {
            ask_age(survey, group->id, &group->partitions.items[survey->ages.partition++]);
        } else {
            survey->ages.group++;
            survey->ages.partition = 0;
        }
    }
}

/* ---- groups ---- */

static struct described_group *find(void *context, struct str id)
{
    struct survey *survey = context;
    size_t number = (size_t)map_get_str(&survey->by_id, id);
    return number ? &survey->groups.items[number - 1] : NULL;
}

/* Asks about the groups of one type from number `first` on, which have the same coordinator. */
static void ask_about(struct survey *survey, size_t first, enum group_type type)
{
    struct arena arena = {0};
    struct str ids[GROUPS_AT_ONCE];
    int32_t count = 0;
    for (size_t i = first; i < survey->groups.count; i++) {
        const struct described_group *group = &survey->groups.items[i];
        if (group->type == type)
            ids[count++] = group->id;

        if (count == GROUPS_AT_ONCE || (count && i + 1 == survey->groups.count)) {
            ask(survey, group->coordinator, groups_describe_request(type, ids, count, &arena), NULL);
            ask(survey, group->coordinator, groups_offsets_request(type, ids, count, &arena), NULL);
            count = 0;
        }
    }
    arena_free(&arena);
}

static void take_listing(struct survey *survey, int32_t broker, const struct list_groups_response *response)
{
    size_t first = survey->groups.count;
    for (int32_t i = 0; i < response->groups.count; i++) {
        struct described_group group = group_from_listing(&response->groups.items[i], broker);
        if (find(survey, group.id))
            continue; /* It is moving to another coordinator. */

        group.id = arena_str(&survey->memory, group.id);
        group.state = arena_str(&survey->memory, group.state);
        group.protocol_type = arena_str(&survey->memory, group.protocol_type);
        vec_push(&survey->groups, group);
        map_put_str(&survey->by_id, group.id, (void *)survey->groups.count);
    }

    ask_about(survey, first, GROUP_TYPE_CLASSIC);
    ask_about(survey, first, GROUP_TYPE_CONSUMER);
    ask_about(survey, first, GROUP_TYPE_STREAMS);
    ask_about(survey, first, GROUP_TYPE_SHARE);
}

static void take(const struct question *question, const void *response)
{
    struct survey *survey = question->survey;
    struct groups_reader reader = {.arena = &survey->memory,
                                   .copies_text = true,
                                   .only_counts_members =
                                       question->key != API_SHARE_GROUP_DESCRIBE || !survey->everywhere,
                                   .find = find,
                                   .context = survey};

    if (question->key == API_LIST_GROUPS)
        take_listing(survey, question->broker, response);
    else if (question->batch)
        offsets_take(question->batch, response);
    else if (question->partition)
        take_age(question, *(const struct search_records_response *)response);
    else
        groups_take(&reader, question->key, response);
}

static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct question *question = context;
    struct survey *survey = question->survey;
    (void)arena;
    if (!err)
        take(question, response);

    mem_free(question);
    survey->open--;
    go_on(survey);
}

/* ---- the whole ---- */

static void forget(struct survey *survey)
{
    for (size_t i = 0; i < survey->groups.count; i++)
        described_group_free(&survey->groups.items[i]);
    vec_free(&survey->groups);
    map_free(&survey->by_id);
    survey->starts = survey->ends = (struct offset_query){0};
    arena_free(&survey->memory);
}

static void start(struct survey *survey)
{
    struct image_broker *broker;
    struct list_groups_request request = {0};
    forget(survey);
    survey->running = true;
    survey->asked_ends = false;
    memset(&survey->ages, 0, sizeof survey->ages);
    for (size_t at = 0; map_next(&survey->view->image->brokers, &at, &broker);)
        if (!broker->info.fenced && (survey->everywhere || broker->info.id == survey->runtime->id))
            ask(survey, broker->info.id, (struct groups_request){API_LIST_GROUPS, 5, &request}, NULL);
    go_on(survey);
}

static void go_on(struct survey *survey)
{
    if (survey->open || !survey->running)
        return;
    if (!survey->asked_ends) {
        survey->asked_ends = true;
        ask_ends(survey);
        if (survey->open)
            return;
    }

    if (!survey->ages.deadline_ms) {
        survey->ages.deadline_ms = env_now(survey->runtime->env) + AGES_MS;
        for (size_t i = 0; i < survey->groups.count; i++) {
            group_take_starts(&survey->groups.items[i], survey->starts.items, survey->starts.count);
            group_take_ends(&survey->groups.items[i], survey->ends.items, survey->ends.count);
        }
    }
    if (!survey->everywhere && env_now(survey->runtime->env) < survey->ages.deadline_ms)
        ask_ages(survey);
    if (survey->open)
        return;

    survey->running = false;
    survey->done_ms = env_now(survey->runtime->env);
    list_each_safe(&survey->waits, link) {
        list_unlink(link);
        ((struct survey_wait *)(void *)link)->done((struct survey_wait *)(void *)link);
    }
}

void survey_init(struct survey *survey, struct peers *peers, bool everywhere)
{
    *survey = (struct survey){.runtime = peers->runtime,
                              .view = peers->view,
                              .node_peers = peers,
                              .everywhere = everywhere,
                              .done_ms = INT64_MIN / 2};
    list_init(&survey->waits);
}

void survey_ask(struct survey *survey, struct survey_wait *wait)
{
    if (!survey->running && env_now(survey->runtime->env) - survey->done_ms < FRESH_MS) {
        wait->done(wait);
        return;
    }
    list_push(&survey->waits, &wait->link);
    if (!survey->running)
        start(survey);
}

void survey_free(struct survey *survey)
{
    struct peer *peer;
    survey->running = false; /* Whoever has not answered yet is let go. */
    for (size_t at = 0; map_next(&survey->peers, &at, &peer);) {
        peer_free(peer);
        mem_free(peer);
    }
    map_free(&survey->peers);
    forget(survey);
}
