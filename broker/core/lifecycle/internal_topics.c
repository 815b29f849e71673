/* internal_topics.c - see internal_topics.h. */
#include "broker/core/lifecycle/internal_topics.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/absent_racks.h"
#include "broker/core/controller/default_factor.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/replicas.h"
#include "common/minmax.h"
#include "messages.h"

enum { CHECK_MS = 1000, RETRY_MS = 60000, TIMEOUT_MS = 10000 };
enum { MOVES_MAX = 200 }; /* Of one check, so that many partitions do not stall the controller. */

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

/* The moves of one check. */
struct plan {
    struct internal_growth *growth;
    struct arena arena;
    struct candidates candidates;
    struct broker_group absent_racks;
    VEC(topic_moves) topics;
    int32_t moving; /* The partitions in `topics`. */
};

struct target {
    int32_t factor;
    int32_t reached;    /* No step up to this is taken again. */
    const char *config; /* It would set the factor. */
};

/* Each partition and topic begins its search at another broker, which spreads them. */
static void add_candidates(const struct plan *plan, const struct meta_partition *partition, int32_t wanted,
                           bool may_share_rack, struct id_list *replicas)
{
    int32_t first = partition->index + partition->topic_id.bytes[0];
    for (int32_t i = 0; i < plan->candidates.count && replicas->count < wanted; i++) {
        const struct meta_broker *broker = plan->candidates.brokers[(first + i) % plan->candidates.count];
        if (!ids_has(replicas, broker->id) &&
            (may_share_rack || !replicas_have_rack(plan->growth->view->image, replicas, broker->rack)))
            ids_add(replicas, broker->id);
    }
}

/* Other racks come first. A place stays free for each absent rack, if that leaves a replica to spare. */
static struct id_list grow(const struct plan *plan, const struct meta_partition *partition, int32_t factor,
                           int32_t min_isr_setting)
{
    struct id_list replicas = partition->replicas;
    int32_t wanted = min_of(plan->candidates.count, factor), limit = factor;
    add_candidates(plan, partition, wanted, false, &replicas);

    for (int32_t i = 0; i < plan->absent_racks.count; i++)
        limit -=
            !replicas_have_rack(plan->growth->view->image, &replicas, plan->absent_racks.brokers[i]->rack);
    while (limit < wanted && limit <= min_isr_for(min_isr_setting, limit))
        limit++;
    add_candidates(plan, partition, min_of(limit, wanted), true, &replicas);

    verify(replicas.count >= min_of(limit, wanted));
    verify(replicas.ids[0] == partition->replicas.ids[0]);
    return replicas;
}

/* Plans the partitions that this broker leads. Returns the fewest replicas that a partition has, or 0. */
static int32_t plan_topic(struct plan *plan, const struct topic *topic, struct target target)
{
    const struct internal_growth *growth = plan->growth;
    int32_t wanted = min_of(plan->candidates.count, target.factor);
    int32_t min_isr_setting = min_isr_config(&growth->view->settings, str_of(topic->name));
    /* With no replica to spare, writes would need every one of these brokers. */
    if (wanted < target.factor && wanted <= min_isr_for(min_isr_setting, wanted))
        return 0;

    topic_moves moves = {.name = str_of(topic->name)};
    int32_t fewest = INT32_MAX, count = 0;
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = &topic->partitions[i];
        int32_t has = partition->replicas.count - partition->removing.count;
        fewest = min_of(has, fewest);
        if (wanted <= target.reached || has >= wanted || partition->leader != growth->runtime->id ||
            meta_is_moving(partition) || plan->moving == MOVES_MAX)
            continue;

        struct id_list grown = grow(plan, partition, target.factor, min_isr_setting);
        if (grown.count == has)
            continue;

        if (count == 0)
            wire_array(&plan->arena, &moves.partitions, alter_partition_reassignments_request_partition,
                       topic->partition_count - i);
        struct id_list *replicas = arena_alloc(&plan->arena, sizeof *replicas);
        *replicas = grown;
        moves.partitions.items[count++] =
            (struct alter_partition_reassignments_request_partition){i, {replicas->ids, replicas->count}};
        plan->moving++;
    }

    if (count == 0)
        return fewest;
    moves.partitions.count = count;
    vec_push(&plan->topics, moves);
    log_event(&growth->runtime->logger, LOG_INFO, "broker",
              "adding replicas to a topic; set its replication factor to keep another number",
              "topic=%s partitions=%d replicas=%d config=%s", topic->name, count, wanted, target.config);
    return fewest;
}

static void plan_internal(struct plan *plan, int index)
{
    const struct internal_topic *own = &topics[index];
    const struct config *config = plan->growth->runtime->config;
    const struct image *image = plan->growth->view->image;
    const struct topic *topic = image_topic(image, str_of(own->name));
    int32_t *reached = &plan->growth->reached[index];
    int32_t factor = (int32_t)config_int(config, own->replicas);
    if (!topic || config_given(config, own->replicas) || *reached >= factor)
        return;
    if (index >= INTERNAL_TOPICS && !topic_is_registry_managed(image, str_of(own->name)))
        return;

    int32_t fewest = plan_topic(plan, topic, (struct target){factor, *reached, own->replicas});
    *reached = max_of(fewest, *reached);
}

static void plan_marked(struct plan *plan)
{
    const struct cluster_view *view = plan->growth->view;
    if (plan->candidates.count < 2 || broker_setting_given(&view->settings, DEFAULT_FACTOR_CONFIG))
        return;

    const struct config_set *set;
    for (size_t at = 0; plan->moving < MOVES_MAX && map_next(&view->image->configs, &at, &set);) {
        const struct topic *topic =
            set->type == RESOURCE_GROWING_TOPIC ? image_topic(view->image, str_of(set->name)) : NULL;
        if (topic && !topic->is_deleted)
            plan_topic(plan, topic,
                       (struct target){.factor = image_growing_factor(view->image, str_of(set->name)),
                                       .config = DEFAULT_FACTOR_CONFIG});
    }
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
                  "the controller rejected more replicas for a topic; add them with "
                  "kafka-reassign-partitions",
                  "error=%s", kafka_error_name((int16_t)error));
    if (!growth->runtime->closing)
        timer_set(&growth->runtime->timers, &growth->timer,
                  env_now(growth->runtime->env) + (is_rejected ? RETRY_MS : CHECK_MS));
}

static void check_topics(struct timer *timer)
{
    struct internal_growth *growth = container_of(timer, struct internal_growth, timer);
    struct plan plan = {.growth = growth};
    verify(!growth->is_calling);
    if (growth->runtime->state == NODE_RUNNING && quorum_is_fresh(growth->quorum)) {
        plan.candidates = find_candidates(growth->view->image, &plan.arena);
        plan.absent_racks = attendance_of(growth->view->image, &plan.arena).absent_racks;
        for (int i = 0; i < GROWING_TOPICS; i++)
            plan_internal(&plan, i);
        plan_marked(&plan);
    }

    struct alter_partition_reassignments_request request = {
        .timeout_ms = TIMEOUT_MS,
        .allow_replication_factor_change = true,
        .topics = {plan.topics.items, (int32_t)plan.topics.count}};
    growth->is_calling = request.topics.count > 0;
    if (request.topics.count)
        channel_call(growth->quorum,
                     &(struct call){on_response, growth, API_ALTER_PARTITION_REASSIGNMENTS, 0, TIMEOUT_MS},
                     &request);
    else
        timer_set(&growth->runtime->timers, timer, env_now(growth->runtime->env) + CHECK_MS);
    vec_free(&plan.topics);
    arena_free(&plan.arena);
}

void internal_growth_start(struct internal_growth *growth)
{
    bool adapts = !config_given(growth->runtime->config, DEFAULT_FACTOR_CONFIG);
    for (int i = 0; i < INTERNAL_TOPICS; i++)
        adapts |= !config_given(growth->runtime->config, topics[i].replicas);
    if (growth->timer.fire || !adapts)
        return;
    growth->timer.fire = check_topics;
    timer_set(&growth->runtime->timers, &growth->timer, env_now(growth->runtime->env) + CHECK_MS);
}
