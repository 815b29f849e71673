/* internal_topics.c - see internal_topics.h. */
#include "broker/lifecycle/internal_topics.h"

#include "broker/metadata/cordons.h"
#include "broker/metadata/registry_topic.h"
#include "broker/quorum/quorum.h"
#include "broker/replica/replicas.h"
#include "messages.h"

enum { CHECK_MS = 1000, RETRY_MS = 60000, TIMEOUT_MS = 10000 };

typedef struct alter_partition_reassignments_request_topic topic_moves;

static const struct internal_topic topics[GROWING_TOPICS] = {
    {"__consumer_offsets", "compact", "offsets.topic.replication.factor", "offsets.topic.num.partitions",
     "offsets.topic.segment.bytes", NULL},
    {"__transaction_state", "compact", "transaction.state.log.replication.factor",
     "transaction.state.log.num.partitions", "transaction.state.log.segment.bytes",
     "transaction.state.log.min.isr"},
    /* The coordinator deletes what is out of date: one key has many records that count. */
    {"__share_group_state", "delete", "share.coordinator.state.topic.replication.factor",
     "share.coordinator.state.topic.num.partitions", "share.coordinator.state.topic.segment.bytes",
     "share.coordinator.state.topic.min.isr"},
    /* registry/create.c creates it. */
    {.name = REGISTRY_TOPIC, .replicas = "offsets.topic.replication.factor"}};

const struct internal_topic *internal_topic_at(int index)
{
    verify(index >= 0 && index < INTERNAL_TOPICS);
    return &topics[index];
}

/* Those that can take a new replica at once. */
struct candidates {
    const struct meta_broker **brokers;
    int32_t count;
};

static struct candidates find_candidates(const struct image *image, struct arena *arena)
{
    struct candidates found = {arena_alloc(arena, (image->brokers.count + 1) * sizeof(void *)), 0};
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, (void *)&broker);)
        if (!broker->info.fenced && !broker->info.in_shutdown && !broker_is_cordoned(image, &broker->info))
            found.brokers[found.count++] = &broker->info;
    return found;
}

static bool has_rack(const struct image *image, const struct id_list *replicas, struct str rack)
{
    for (int32_t i = 0; i < replicas->count && rack.size >= 0; i++) {
        const struct meta_broker *broker = image_broker(image, replicas->ids[i]);
        if (broker && str_eq(broker->rack, rack))
            return true;
    }
    return false;
}

/* Other racks first. Each partition begins its search at another broker, which spreads them. */
static struct id_list grow(const struct image *image, const struct meta_partition *partition,
                           struct candidates candidates, int32_t wanted)
{
    struct id_list replicas = partition->replicas;
    for (int32_t i = 0; i < 2 * candidates.count && replicas.count < wanted; i++) {
        const struct meta_broker *broker = candidates.brokers[(partition->index + i) % candidates.count];
        if (!ids_has(&replicas, broker->id) &&
            (i >= candidates.count || !has_rack(image, &replicas, broker->rack)))
            ids_add(&replicas, broker->id);
    }
    verify(replicas.count == wanted);
    verify(replicas.ids[0] == partition->replicas.ids[0]);
    return replicas;
}

/* Fills `moves` with the partitions of one topic that this broker leads and that need more replicas. */
static void plan_topic(struct internal_growth *growth, int index, struct arena *arena, topic_moves *moves)
{
    const struct internal_topic *own = &topics[index];
    const struct topic *topic = image_topic(growth->view->image, str_of(own->name));
    int32_t *reached = &growth->reached[index];
    int32_t factor = (int32_t)config_int(growth->runtime->config, own->replicas);
    if (!topic || config_given(growth->runtime->config, own->replicas) || *reached >= factor)
        return;
    if (index >= INTERNAL_TOPICS && !topic_is_registry_managed(growth->view->image, str_of(own->name)))
        return;
    struct candidates candidates = find_candidates(growth->view->image, arena);
    int32_t wanted = candidates.count < factor ? candidates.count : factor, fewest = INT32_MAX, count = 0;
    /* With no replica to spare, writes would need every one of these brokers. */
    if (wanted < factor &&
        wanted <= topic_setting_int(&growth->view->settings, str_of(own->name), "min.insync.replicas"))
        return;
    wire_array(arena, &moves->partitions, alter_partition_reassignments_request_partition,
               topic->partition_count);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = &topic->partitions[i];
        int32_t has = partition->replicas.count - partition->removing.count;
        fewest = has < fewest ? has : fewest;
        if (wanted <= *reached || has >= wanted || partition->leader != growth->runtime->id ||
            partition->adding.count || partition->removing.count)
            continue;
        struct id_list *replicas = arena_alloc(arena, sizeof *replicas);
        *replicas = grow(growth->view->image, partition, candidates, wanted);
        moves->partitions.items[count++] =
            (struct alter_partition_reassignments_request_partition){i, {replicas->ids, replicas->count}};
    }
    *reached = fewest > *reached ? fewest : *reached;
    moves->name = str_of(own->name);
    moves->partitions.count = count;
    if (count)
        log_event(&growth->runtime->logger, LOG_INFO, "broker",
                  "adding replicas to an internal topic; set its replication factor to keep another number",
                  "topic=%s partitions=%d replicas=%d config=%s", own->name, count, wanted, own->replicas);
}

static int16_t first_error(const struct alter_partition_reassignments_response *response)
{
    int16_t error = response->error_code;
    for (int32_t t = 0; t < response->responses.count; t++)
        for (int32_t p = 0; p < response->responses.items[t].partitions.count && !error; p++)
            error = response->responses.items[t].partitions.items[p].error_code;
    return error;
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct internal_growth *growth = context;
    int error = err ? KE_NONE : first_error(body);
    bool is_rejected = error && error != KE_NOT_CONTROLLER && error != KE_REQUEST_TIMED_OUT;
    (void)arena;
    verify(growth->is_calling);
    growth->is_calling = false;
    if (is_rejected)
        log_event(&growth->runtime->logger, LOG_WARN, "broker",
                  "the controller rejected more replicas for an internal topic; add them with "
                  "kafka-reassign-partitions",
                  "error=%s", kafka_error_name((int16_t)error));
    if (!growth->runtime->closing)
        timer_set(&growth->runtime->timers, &growth->timer,
                  env_now(growth->runtime->env) + (is_rejected ? RETRY_MS : CHECK_MS));
}

static void check_topics(struct timer *timer)
{
    struct internal_growth *growth = container_of(timer, struct internal_growth, timer);
    struct arena arena = {0};
    topic_moves moves[GROWING_TOPICS] = {0};
    struct alter_partition_reassignments_request request = {
        .timeout_ms = TIMEOUT_MS, .allow_replication_factor_change = true, .topics = {moves, 0}};
    verify(!growth->is_calling);
    for (int i = 0;
         i < GROWING_TOPICS && growth->runtime->state == NODE_RUNNING && quorum_is_fresh(growth->quorum);
         i++) {
        plan_topic(growth, i, &arena, &moves[request.topics.count]);
        request.topics.count += moves[request.topics.count].partitions.count > 0;
    }
    growth->is_calling = request.topics.count > 0;
    if (request.topics.count)
        channel_call(growth->quorum,
                     &(struct call){on_response, growth, API_ALTER_PARTITION_REASSIGNMENTS, 0, TIMEOUT_MS},
                     &request);
    else
        timer_set(&growth->runtime->timers, timer, env_now(growth->runtime->env) + CHECK_MS);
    arena_free(&arena);
}

void internal_growth_start(struct internal_growth *growth)
{
    bool adapts = false;
    for (int i = 0; i < INTERNAL_TOPICS; i++)
        adapts |= !config_given(growth->runtime->config, topics[i].replicas);
    if (growth->timer.fire || !adapts)
        return;
    growth->timer.fire = check_topics;
    timer_set(&growth->runtime->timers, &growth->timer, env_now(growth->runtime->env) + CHECK_MS);
}
