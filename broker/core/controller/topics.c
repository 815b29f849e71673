/* topics.c - creating and deleting topics, and giving them more partitions. */
#include "broker/core/controller/controller.h"
#include "broker/core/controller/maintenance.h"
#include "broker/core/controller/policy.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/core/controller/absent_racks.h"
#include "broker/core/controller/created_configs.h"
#include "broker/core/controller/default_factor.h"
#include "common/minmax.h"

/* What one request creates has to fit into one piece of the metadata log, and into memory. */
enum { PARTITIONS_PER_REQUEST_MAX = 10000 };
enum { FILE_NAME_MAX = 255 };
#define TOO_MANY STR("Excessively large number of partitions per request.")
#define TWICE STR("Duplicate topic name.")

/* Metrics write '.' as '_', so names that differ only there would be mixed up. */
static struct topic *look_alike(const struct controller *controller, struct str name)
{
    struct topic *topic;
    if (!memchr(name.data, '.', (size_t)name.size) && !memchr(name.data, '_', (size_t)name.size))
        return NULL;
    uint64_t look = topic_look(name);
    if (!map_get_int(&controller->looks, (int64_t)look))
        return NULL;
    for (size_t at = 0; map_next(&controller->image->topics, &at, &topic);) {
        size_t i = 0;
        if (topic->look != look)
            continue;
        while (
            i < (size_t)name.size && topic->name[i] &&
            (topic->name[i] == name.data[i] || (strchr("._", topic->name[i]) && strchr("._", name.data[i]))))
            i++;
        if (i == (size_t)name.size && !topic->name[i])
            return topic;
    }
    return NULL;
}

struct plan {
    struct next_topic topic;
    struct id_list *placed;
};

static int16_t refuse(struct str *message, int16_t error, struct str why)
{
    *message = why;
    return error;
}

static void count_name(struct map *times, struct str name)
{
    map_put_str(times, name, (void *)((intptr_t)map_get_str(times, name) + 1));
}

static int16_t check_replicas(const struct controller *controller, const int32_t *ids, int32_t count,
                              struct arena *arena, struct id_list *list, struct str *message)
{
    const char *why = assignment_read(controller->image, ids, count, arena, list);
    return why ? refuse(message, KE_INVALID_REPLICA_ASSIGNMENT, str_of(why)) : KE_NONE;
}

static int16_t plan_manual(const struct controller *controller,
                           const struct create_topics_request_topic *asked, struct arena *arena,
                           struct plan *plan, struct str *message)
{
    if (asked->num_partitions != -1 || asked->replication_factor != -1)
        return refuse(message, KE_INVALID_REQUEST,
                      STR("A manual partition assignment was specified, so the number of partitions and the "
                          "replication factor must be -1."));
    plan->placed = arena_zalloc(arena, (size_t)plan->topic.partition_count * sizeof *plan->placed);
    for (int32_t i = 0; i < plan->topic.partition_count; i++) {
        const struct create_topics_request_assignment *assignment = &asked->assignments.items[i];
        int32_t index = assignment->partition_index;
        if (index < 0 || index >= plan->topic.partition_count || plan->placed[index].count)
            return refuse(message, KE_INVALID_REPLICA_ASSIGNMENT,
                          STR("Partitions should be a consecutive 0-based integer sequence."));
        int16_t error = check_replicas(controller, assignment->broker_ids.items, assignment->broker_ids.count,
                                       arena, &plan->placed[index], message);
        if (error)
            return error;
    }
    for (int32_t i = 0; i < plan->topic.partition_count; i++)
        if (plan->placed[i].count != plan->topic.replication_factor)
            return refuse(message, KE_INVALID_REPLICA_ASSIGNMENT,
                          STR("All partitions must have the same number of replicas."));
    return KE_NONE;
}

static struct next_topic asked_topic(const struct controller *controller,
                                     const struct create_topics_request_topic *asked)
{
    struct next_topic next = next_topic_of(controller, TOPIC_CREATE, asked->name);
    if (asked->assignments.count > 0) {
        next.partition_count = asked->assignments.count;
        next.replication_factor = asked->assignments.items[0].broker_ids.count;
        return next;
    }
    next.partition_count = asked->num_partitions == -1
                               ? (int32_t)broker_setting_int(&controller->settings, "num.partitions")
                               : asked->num_partitions;
    next.replication_factor =
        asked->replication_factor == -1 ? default_factor(&controller->settings) : asked->replication_factor;
    return next;
}

/* Places the topic's partitions from `first` on. Returns why it cannot, or NULL. */
static const char *place(struct controller *controller, const struct next_topic *topic, int32_t first,
                         struct arena *arena, struct id_list *placed)
{
    if (absent_racks_place(controller, topic, first, arena, placed))
        return NULL;
    return controller_place(controller, first, topic->partition_count - first, topic->replication_factor,
                            placed, arena);
}

static int16_t plan_topic(struct controller *controller, const struct create_topics_request_topic *asked,
                          struct arena *arena, struct plan *plan, struct str *message)
{
    if (asked->assignments.count > 0)
        return plan_manual(controller, asked, arena, plan, message);
    if (plan->topic.partition_count <= 0)
        return refuse(message, KE_INVALID_PARTITIONS,
                      STR("Number of partitions was set to an invalid non-positive value."));
    if (plan->topic.replication_factor <= 0)
        return refuse(message, KE_INVALID_REPLICATION_FACTOR,
                      STR("Replication factor must be larger than 0, or -1 to use the default value."));
    plan->placed = arena_zalloc(arena, (size_t)plan->topic.partition_count * sizeof *plan->placed);
    const char *why = place(controller, &plan->topic, 0, arena, plan->placed);
    return why ? refuse(message, KE_INVALID_REPLICATION_FACTOR, str_of(why)) : KE_NONE;
}

/*
 * While too few are in sync nothing is committed, so the others lack nothing either: one of them can lead if
 * the disks of these are lost. As eligible ones they would be waited for even if these come back with all.
 */
static void note_absent(const struct controller *controller, struct meta_partition *partition)
{
    const struct topic *topic = image_topic_by_id(controller->image, partition->topic_id);
    if (partition->isr.count == 0 ||
        image_feature(controller->image, "eligible.leader.replicas.version") == 0 ||
        partition->isr.count >= min_isr_needed(&controller->settings, topic, partition))
        return;
    for (int32_t i = 0; i < partition->replicas.count; i++)
        if (!ids_has(&partition->isr, partition->replicas.ids[i]))
            ids_add(&partition->last_eligible, partition->replicas.ids[i]);
}

static void decide_partition(struct controller *controller, struct uuid topic_id, int32_t index,
                             const struct id_list *replicas)
{
    struct meta_partition partition = {.topic_id = topic_id,
                                       .index = index,
                                       .replicas = *replicas,
                                       .leader = -1,
                                       .leader_epoch = controller->image->fresh_epoch};
    for (int32_t i = 0; i < replicas->count; i++) {
        const struct meta_broker *broker = image_broker(controller->image, replicas->ids[i]);
        if (broker && !broker->fenced && !broker->in_shutdown)
            ids_add(&partition.isr, replicas->ids[i]);
    }
    if (partition.isr.count)
        partition.leader = partition.isr.ids[0];
    else /* Nobody has written yet, so whoever comes first lacks nothing. */
        partition.eligible = *replicas;
    note_absent(controller, &partition);
    maintenance_spare_leader(controller, &partition);
    controller_decide(controller, &(struct meta_record){.type = META_PARTITION, .partition = partition});
}

/* It leaves their values as they are kept, also in `next`. */
static int16_t check_configs(const struct controller *controller,
                             const struct create_topics_request_topic *asked, struct arena *arena,
                             struct next_topic *next, struct str *message)
{
    enum { SPARE = 100 }; /* For those that are there no more, and that are given twice. */
    if (asked->configs.count > (int32_t)topic_option_count + SPARE)
        return refuse(message, KE_INVALID_REQUEST, STR("Too many topic configs."));
    struct config_edit *edits = arena_alloc(arena, (size_t)max_of(asked->configs.count, 0) * sizeof *edits);
    struct buf why = {0};
    int16_t error = KE_NONE;
    next->edits = edits;
    for (int32_t i = 0; i < asked->configs.count && !error; i++) {
        struct create_topics_request_config *config = &asked->configs.items[i];
        config->value = controller_plain_value(RESOURCE_TOPIC, config->name, config->value, arena);
        error = controller_check_topic_config(config->name, config->value, &why);
        edits[next->edit_count++] = (struct config_edit){.key = config->name, .value = config->value};
    }
    if (error)
        *message = arena_str(arena, (struct str){(char *)why.data, (int32_t)why.size});
    buf_free(&why);
    return error ? error : policies_check_topic(controller, next, arena, message);
}

static void create(struct controller *controller, const struct create_topics_request_topic *asked,
                   const struct plan *plan, struct create_topics_response_topic *result)
{
    policies_call(controller, prepare_configs, &plan->topic);
    struct meta_record record = {.type = META_TOPIC};
    record.topic.id = result->topic_id = controller_new_id(controller);
    record.topic.name = asked->name;
    controller_decide(controller, &record);
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const struct create_topics_request_config *config = &asked->configs.items[i];
        controller_tell_retired(controller, asked->name, config->name);
        if (config->value.size >= 0 && topic_option(config->name))
            controller_set_config(controller, RESOURCE_TOPIC, asked->name, config->name, config->value);
    }
    for (int32_t i = 0; i < plan->topic.partition_count; i++)
        decide_partition(controller, result->topic_id, i, &plan->placed[i]);
    if (asked->replication_factor == -1 && asked->assignments.count <= 0)
        default_factor_mark(controller, asked->name);
    policies_call(controller, on_topic_configs, asked->name);
    log_event(controller->logger, LOG_INFO, "controller", "created a topic",
              "topic=%.*s partitions=%d replicas=%d", STR_ARG(asked->name), plan->topic.partition_count,
              plan->topic.replication_factor);
}

static bool may_create(const struct controller *controller, struct str name)
{
    return controller_may_quietly(controller, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
           controller_may(controller, ACL_CREATE, ACL_TOPIC, name);
}

int16_t controller_check_topic_name(const struct controller *controller, struct str name,
                                    const struct topic *replaced, struct arena *arena, struct str *message)
{
    if (str_is(name, METADATA_TOPIC)) /* Its first partition would take the directory of the quorum. */
        return refuse(message, KE_INVALID_REQUEST,
                      STR("Creation of internal topic " METADATA_TOPIC " is prohibited."));
    if (!may_create(controller, name))
        return refuse(message, KE_TOPIC_AUTHORIZATION_FAILED, STR("Authorization failed."));
    const char *bad = topic_name_fault(name);
    if (bad)
        return refuse(message, KE_INVALID_TOPIC_EXCEPTION, str_of(bad));
    if (controller_is_full(controller))
        return refuse(message, KE_POLICY_VIOLATION, STR(TOO_MUCH_TEXT));
    if (image_topic(controller->image, name) != replaced)
        return refuse(message, KE_TOPIC_ALREADY_EXISTS,
                      arena_printf(arena, "Topic '%.*s' already exists.", STR_ARG(name)));
    struct topic *other = replaced ? NULL : look_alike(controller, name);
    if (other)
        return refuse(
            message, KE_INVALID_TOPIC_EXCEPTION,
            arena_printf(arena, "Topic '%.*s' collides with existing topic: %s", STR_ARG(name), other->name));
    return KE_NONE;
}

static int16_t create_topic(struct controller *controller, const struct create_topics_request *request,
                            const struct create_topics_request_topic *asked, struct arena *arena,
                            struct create_topics_response_topic *result)
{
    struct str *message = &result->error_message;
    struct plan plan = {.topic = asked_topic(controller, asked)};
    int16_t error = controller_check_topic_name(controller, asked->name, NULL, arena, message);
    if (!error)
        error = check_configs(controller, asked, arena, &plan.topic, message);
    if (!error)
        error = plan_topic(controller, asked, arena, &plan, message);
    if (!error)
        error = controller_spend(controller, plan.topic.partition_count, message);
    if (error)
        return error;
    if (request->validate_only)
        result->topic_id = controller_new_id(controller); /* As Kafka does; it means nothing. */
    else
        create(controller, asked, &plan, result);
    if (!controller_may_quietly(controller, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, asked->name)) {
        result->topic_config_error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        return KE_NONE;
    }
    result->num_partitions = plan.topic.partition_count;
    result->replication_factor = (int16_t)plan.topic.replication_factor;
    return KE_NONE;
}

static bool is_excessive(const struct controller *controller, const struct create_topics_request *request)
{
    int64_t usual = broker_setting_int(&controller->settings, "num.partitions"), count = 0;
    for (int32_t i = 0; i < request->topics.count; i++) {
        const struct create_topics_request_topic *asked = &request->topics.items[i];
        int64_t wanted = asked->num_partitions == -1 ? usual : asked->num_partitions;
        count += asked->assignments.count > 0 ? asked->assignments.count : wanted > 0 ? wanted : 1;
    }
    return count > PARTITIONS_PER_REQUEST_MAX;
}

void controller_create_topics(struct controller *controller, const struct create_topics_request *request,
                              struct arena *arena, struct create_topics_response *response)
{
    bool excessive = is_excessive(controller, request);
    struct created_configs shared = {0};
    struct map times = {0}; /* How often each name is there. */
    wire_array(arena, &response->topics, create_topics_response_topic, request->topics.count);
    for (int32_t i = 0; i < request->topics.count; i++)
        count_name(&times, request->topics.items[i].name);
    for (int32_t i = 0; i < request->topics.count; i++) {
        struct create_topics_response_topic *result = &response->topics.items[i];
        result->name = request->topics.items[i].name;
        if (excessive)
            result->error_code = refuse(&result->error_message, KE_POLICY_VIOLATION, TOO_MANY);
        else if ((intptr_t)map_get_str(&times, result->name) > 1)
            result->error_code = refuse(&result->error_message, KE_INVALID_REQUEST, TWICE);
        else
            result->error_code = create_topic(controller, request, &request->topics.items[i], arena, result);
        if (result->error_code) {
            result->num_partitions = result->replication_factor = -1;
            result->configs.count = 0;
        } else if (!result->topic_config_error_code) {
            created_configs_put(controller, &shared, &request->topics.items[i], arena, result);
        }
    }
    map_free(&times);
}

/* Whoever may not even describe a topic does not hear whether it is there. */
static int16_t check_deletion(const struct controller *controller, const struct topic *topic, struct str name,
                              struct delete_topics_response_response *result)
{
    bool by_id = name.size < 0;
    if (topic)
        name = str_of(topic->name);
    bool all = controller_may_quietly(controller, ACL_DELETE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    bool seen = all || (by_id && !topic) || controller_may(controller, ACL_DESCRIBE, ACL_TOPIC, name);
    if (!seen)
        return KE_TOPIC_AUTHORIZATION_FAILED;
    if (!topic) {
        result->error_message = STR("This server does not host this topic-partition.");
        return by_id ? KE_UNKNOWN_TOPIC_ID : KE_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (all || controller_may(controller, ACL_DELETE, ACL_TOPIC, name))
        return KE_NONE;
    result->name = name;
    return KE_TOPIC_AUTHORIZATION_FAILED;
}

int16_t controller_check_deletable(const struct controller *controller, const struct topic *topic,
                                   struct str *message)
{
    if (!config_bool(controller->settings.config, "delete.topic.enable"))
        return refuse(message, KE_TOPIC_DELETION_DISABLED,
                      STR("Topic deletion is disabled (delete.topic.enable)."));
    const char *why = NULL;
    policies_ask(why, controller, why_no_deletion, str_of(topic->name));
    return why ? refuse(message, KE_POLICY_VIOLATION, str_of(why)) : KE_NONE;
}

/* How often a request names each topic, by what it names it by. */
struct deletions {
    struct map names, ids;
};

static void count_deletion(struct deletions *deletions, struct str name, struct uuid id)
{
    bool by_id = name.size < 0;
    struct str key = by_id ? (struct str){(char *)id.bytes, sizeof id.bytes} : name;
    count_name(by_id ? &deletions->ids : &deletions->names, key);
}

static int16_t delete_topic(struct controller *controller, const struct deletions *deletions, struct str name,
                            struct uuid id, struct arena *arena,
                            struct delete_topics_response_response *result)
{
    bool by_id = name.size < 0;
    const struct topic *topic =
        by_id ? image_visible_topic(controller->image, id) : image_topic(controller->image, name);
    result->name = name;
    result->topic_id = id;
    if (by_id == uuid_is_zero(id))
        return refuse(&result->error_message, KE_INVALID_REQUEST,
                      by_id ? STR("Neither topic name nor id were specified.")
                            : STR("You may not specify both topic name and topic id."));
    if ((intptr_t)(by_id ? map_get(&deletions->ids, id.bytes, sizeof id.bytes)
                         : map_get_str(&deletions->names, name)) > 1)
        return refuse(&result->error_message, KE_INVALID_REQUEST, by_id ? STR("Duplicate topic id.") : TWICE);
    int16_t error = check_deletion(controller, topic, name, result);
    if (error)
        return error;
    if (map_get_str(&deletions->names, str_of(topic->name)) &&
        map_get(&deletions->ids, topic->id.bytes, sizeof topic->id.bytes))
        return refuse(&result->error_message, KE_INVALID_REQUEST,
                      STR("The provided topic name maps to an ID that was already supplied."));
    error = controller_check_deletable(controller, topic, &result->error_message);
    if (!error)
        error = controller_spend(controller, topic->partition_count, &result->error_message);
    if (error)
        return error;
    result->name = arena_str(arena, str_of(topic->name));
    result->topic_id = topic->id;
    policies_call(controller, delete_topic, topic);
    verify(!image_topic(controller->image, result->name));
    return KE_NONE;
}

void controller_delete_topics(struct controller *controller, const struct delete_topics_request *request,
                              int16_t version, struct arena *arena, struct delete_topics_response *response)
{
    bool old = version < 6; /* There are no ids. */
    int32_t count = old ? request->topic_names.count : request->topics.count;
    struct deletions deletions = {0};
    wire_array(arena, &response->responses, delete_topics_response_response, count);
    for (int32_t i = 0; i < count; i++)
        count_deletion(&deletions, old ? request->topic_names.items[i] : request->topics.items[i].name,
                       old ? UUID_ZERO : request->topics.items[i].topic_id);
    for (int32_t i = 0; i < count; i++) {
        struct delete_topics_response_response *result = &response->responses.items[i];
        result->error_code = delete_topic(controller, &deletions,
                                          old ? request->topic_names.items[i] : request->topics.items[i].name,
                                          old ? UUID_ZERO : request->topics.items[i].topic_id, arena, result);
    }
    map_free(&deletions.names);
    map_free(&deletions.ids);
}

int16_t controller_add_partitions(struct controller *controller,
                                  const struct create_partitions_request *request,
                                  const struct create_partitions_request_topic *asked, struct arena *arena,
                                  struct str *message)
{
    const struct topic *topic = image_topic(controller->image, asked->name);
    if (!topic)
        return refuse(message, KE_UNKNOWN_TOPIC_OR_PARTITION,
                      STR("This server does not host this topic-partition."));
    int32_t old = topic->partition_count;
    if (asked->count <= old)
        return refuse(
            message, KE_INVALID_PARTITIONS,
            asked->count == old
                ? arena_printf(arena, "Topic already has %d partition(s).", old)
                : arena_printf(arena,
                               "The topic %.*s currently has %d partition(s); %d would not be an increase.",
                               STR_ARG(asked->name), old, asked->count));
    if (topic_is_internal(asked->name)) /* Kafka lets it happen, and loses them with the next restart. */
        return refuse(message, KE_INVALID_PARTITIONS,
                      STR("Cannot add partitions to an internal topic: groups and transactions are mapped to "
                          "coordinators by its partition count, so most of their state would be lost."));
    struct next_topic next = next_topic_of(controller, TOPIC_ADD_PARTITIONS, asked->name);
    next.partition_count = asked->count;
    int16_t error = policies_check_topic(controller, &next, arena, message);
    if (error)
        return error;
    if (arena_printf(arena, "%s-%d", topic->name, asked->count - 1).size > FILE_NAME_MAX)
        return refuse(message, KE_INVALID_PARTITIONS,
                      STR("The topic name is too long for this many partitions: the directory name of the "
                          "last partition would exceed 255 bytes."));
    int32_t more = asked->count - old, replicas = next.replication_factor;
    struct id_list *placed = arena_zalloc(arena, (size_t)more * sizeof *placed);
    if (asked->assignments.count >= 0) {
        if (asked->assignments.count != more)
            return refuse(
                message, KE_INVALID_REPLICA_ASSIGNMENT,
                arena_printf(arena, "Attempted to add %d partition(s), but %d assignment(s) were specified.",
                             more, asked->assignments.count));
        for (int32_t i = 0; i < more; i++) {
            const struct create_partitions_request_assignment *assignment = &asked->assignments.items[i];
            error = check_replicas(controller, assignment->broker_ids.items, assignment->broker_ids.count,
                                   arena, &placed[i], message);
            if (error)
                return error;
            if (placed[i].count != replicas)
                return refuse(
                    message, KE_INVALID_REPLICA_ASSIGNMENT,
                    STR("New partitions must have the same replication factor as the existing ones."));
        }
    } else {
        const char *why = place(controller, &next, old, arena, placed);
        if (why)
            return refuse(message, KE_INVALID_REPLICATION_FACTOR, str_of(why));
    }
    error = controller_spend(controller, more, message);
    if (error)
        return error;
    struct uuid id = topic->id;
    for (int32_t i = 0; i < more && !request->validate_only; i++)
        decide_partition(controller, id, old + i, &placed[i]);
    return KE_NONE;
}

static int16_t add_partitions(struct controller *controller, const struct create_partitions_request *request,
                              const struct create_partitions_request_topic *asked, struct arena *arena,
                              struct str *message)
{
    if (!controller_may(controller, ACL_ALTER, ACL_TOPIC, asked->name))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    const char *why = NULL;
    if (image_topic(controller->image, asked->name))
        policies_ask(why, controller, why_no_create_partitions, asked->name);
    if (why)
        return refuse(message, KE_POLICY_VIOLATION, str_of(why));
    return controller_add_partitions(controller, request, asked, arena, message);
}

void controller_create_partitions(struct controller *controller,
                                  const struct create_partitions_request *request, struct arena *arena,
                                  struct create_partitions_response *response)
{
    int64_t count = 0;
    struct map times = {0}; /* How often each name is there. */
    for (int32_t i = 0; i < request->topics.count; i++) {
        const struct topic *topic = image_topic(controller->image, request->topics.items[i].name);
        count_name(&times, request->topics.items[i].name);
        int64_t more = topic ? (int64_t)request->topics.items[i].count - topic->partition_count : 0;
        count += more > 0 ? more : 0;
    }
    wire_array(arena, &response->results, create_partitions_response_result, request->topics.count);
    for (int32_t i = 0; i < request->topics.count; i++) {
        struct create_partitions_response_result *result = &response->results.items[i];
        result->name = request->topics.items[i].name;
        if (count > PARTITIONS_PER_REQUEST_MAX)
            result->error_code = refuse(&result->error_message, KE_POLICY_VIOLATION, TOO_MANY);
        else if ((intptr_t)map_get_str(&times, result->name) > 1)
            result->error_code = refuse(&result->error_message, KE_INVALID_REQUEST, TWICE);
        else
            result->error_code =
                add_partitions(controller, request, &request->topics.items[i], arena, &result->error_message);
    }
    map_free(&times);
}
