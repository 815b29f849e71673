/* elections.c - elections on demand, and the slow way back to the preferred leaders. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/large.h"
#include "broker/core/controller/controller.h"
#include "broker/core/controller/maintenance.h"
#include "broker/core/controller/policy.h"
#include "common/vec.h"

static int16_t elect_one(struct controller *controller, struct str name, int32_t index, bool unclean,
                         struct arena *arena, const char **why)
{
    const struct topic *topic = image_topic(controller->image, name);
    if (!topic || index < 0 || index >= topic->partition_count) {
        *why = "No such topic or partition.";
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    }
    struct meta_partition next = topic->partitions[index];
    if (unclean ? next.leader >= 0 : next.leader == next.replicas.ids[0]) {
        *why = "Leader election not needed for topic partition.";
        return KE_ELECTION_NOT_NEEDED;
    }
    if (unclean)
        policies_ask(*why, controller, why_no_unclean_election, name, &next);
    if (*why)
        return KE_POLICY_VIOLATION;
    const struct meta_partition before = next;
    controller_settle(controller, topic, &next, unclean ? ELECT_UNCLEAN : ELECT_PREFERRED);
    if (unclean && next.leader >= 0) {
        *why = data_loss_describe(controller, &before, next.leader, arena).data;
        policies_call(controller, on_data_loss, name);
    }
    if (unclean ? next.leader >= 0 : next.leader == next.replicas.ids[0])
        return KE_NONE;
    *why = unclean ? data_loss_obstacle(controller, &before) : NULL;
    if (*why)
        return KE_ELIGIBLE_LEADERS_NOT_AVAILABLE;
    *why = unclean ? "Eligible topic partition leaders are not available: no replica is on an active broker "
                     "with a working log directory."
                   : "The preferred leader was not available: the preferred replica is not in the ISR, or "
                     "its broker is not active.";
    return unclean ? KE_ELIGIBLE_LEADERS_NOT_AVAILABLE : KE_PREFERRED_LEADER_NOT_AVAILABLE;
}

static void elect_all(struct controller *controller, bool unclean, struct arena *arena,
                      struct elect_leaders_response *response)
{
    struct topic *topic;
    int32_t count = 0;
    wire_array(arena, &response->replica_election_results, elect_leaders_response_replica_election_result,
               (int32_t)controller->image->topics.count);
    for (size_t at = 0; image_next_visible(controller->image, &at, &topic);) {
        struct elect_leaders_response_replica_election_result *result =
            &response->replica_election_results.items[count];
        struct str name = arena_str(arena, str_of(topic->name));
        int32_t partitions = topic->partition_count, changed = 0;
        result->topic = name;
        wire_array(arena, &result->partition_result, elect_leaders_response_partition_result, partitions);
        for (int32_t i = 0; i < partitions; i++) {
            const char *why = NULL;
            int16_t error = elect_one(controller, name, i, unclean, arena, &why);
            if (error == KE_ELECTION_NOT_NEEDED)
                continue;
            result->partition_result.items[changed++] =
                (struct elect_leaders_response_partition_result){i, error, str_of(why)};
        }
        result->partition_result.count = changed;
        count += changed > 0;
    }
    response->replica_election_results.count = count;
}

void controller_elect(struct controller *controller, const struct elect_leaders_request *request,
                      struct arena *arena, struct elect_leaders_response *response)
{
    bool unclean = request->election_type == 1;
    if (request->election_type < 0 || request->election_type > 1) {
        response->error_code = KE_INVALID_REQUEST;
        return;
    }
    if (request->topic_partitions.count < 0) {
        elect_all(controller, unclean, arena, response);
        return;
    }
    wire_array(arena, &response->replica_election_results, elect_leaders_response_replica_election_result,
               request->topic_partitions.count);
    for (int32_t t = 0; t < request->topic_partitions.count; t++) {
        const struct elect_leaders_request_topic_partition *asked = &request->topic_partitions.items[t];
        struct elect_leaders_response_replica_election_result *result =
            &response->replica_election_results.items[t];
        result->topic = asked->topic;
        wire_array(arena, &result->partition_result, elect_leaders_response_partition_result,
                   asked->partitions.count);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            const char *why = NULL;
            int16_t error =
                elect_one(controller, asked->topic, asked->partitions.items[p], unclean, arena, &why);
            result->partition_result.items[p] = (struct elect_leaders_response_partition_result){
                asked->partitions.items[p], error, str_of(why)};
        }
    }
}

/* Does the broker lead too few of the partitions that it should lead? */
struct balance {
    int32_t wanted, missing;
    int32_t in_sync; /* The number of the missing partitions in whose ISR it is. */
    bool is_chosen;  /* It gets its partitions back in this check. */
};

/* One check takes no further broker once it has planned this many elections. */
enum { BALANCE_ELECTIONS_MAX = 5000 };

/* A partition that is not led by its preferred replica, and for which an election may change that. */
struct candidate {
    struct uuid topic_id;
    int32_t index;
    struct balance *balance; /* That of the preferred replica's broker. */
};

struct leader_counts {
    struct map balances; /* Broker id -> struct balance, in the arena. */
    struct arena arena;
    VEC(struct candidate) candidates;
};

static void count_leaders(const struct topic *topic, struct leader_counts *counts)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = topic_scan_leaders(topic, i);
        int32_t preferred = partition->replicas.ids[0];
        struct balance *balance = map_get_int(&counts->balances, preferred);
        if (!balance) {
            balance = arena_zalloc(&counts->arena, sizeof *balance);
            map_put_int(&counts->balances, preferred, balance);
        }

        balance->wanted++;
        if (partition->leader == preferred)
            continue;

        bool is_in_sync = ids_has(&partition->isr, preferred);
        balance->missing++;
        balance->in_sync += is_in_sync;
        if (is_in_sync || partition->leader < 0)
            vec_push(&counts->candidates, ((struct candidate){topic->id, i, balance}));
    }
}

bool controller_balance(struct controller *controller)
{
    const struct topic *topic;
    struct leader_counts counts = {0};
    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);)
        count_leaders(topic, &counts);

    int64_t percent = config_int(controller->settings.config, "leader.imbalance.per.broker.percentage");
    int64_t planned = 0;
    bool has_elected = false, has_postponed = false;
    for (size_t i = 0; i < counts.candidates.count; i++) {
        const struct candidate *candidate = &counts.candidates.items[i];
        struct balance *balance = candidate->balance;
        if ((int64_t)balance->missing * 100 <= percent * balance->wanted)
            continue;
        if (!balance->is_chosen && planned >= BALANCE_ELECTIONS_MAX) {
            has_postponed = true;
            continue;
        }

        topic = image_topic_by_id(controller->image, candidate->topic_id);
        struct meta_partition next = topic->partitions[candidate->index];
        if (!balance->is_chosen && !maintenance_has(controller->image, next.replicas.ids[0]))
            planned += balance->in_sync;
        balance->is_chosen = true;
        has_elected |= controller_settle(controller, topic, &next, ELECT_PREFERRED);
    }

    map_free(&counts.balances);
    arena_free(&counts.arena);
    vec_free(&counts.candidates);
    return has_elected && has_postponed;
}
