/* metadata.c - Metadata and DescribeTopicPartitions: where everything is. */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/net/migration.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replication/replication.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/seekers.h"
#include "broker/front/api/data/metadata_api.h"
#include "common/bugs.h"
#include "common/sort.h"

bool broker_is_listed(const struct metadata_api *api, const struct meta_broker *broker)
{
    if (!broker->fenced || has_bug(BUG_FENCED_LISTED))
        return true;
    /* librdkafka forgets a broker that is missing here, coordinator or not, and does not always find back. */
    intptr_t since = (intptr_t)map_get_int(&api->control->fenced_since, broker->id);
    return since && env_now(api->runtime->env) - (since - 1) <
                        config_int(api->runtime->config, "broker.session.timeout.ms");
}

static void put_ids(struct arena *arena, const struct id_list *from, int32_t **items, int32_t *count)
{
    *count = from->count;
    *items = arena_alloc(arena, (size_t)from->count * sizeof(int32_t));
    memcpy(*items, from->ids, (size_t)from->count * sizeof(int32_t));
}

static struct id_list offline_replicas(const struct metadata_api *api, const struct meta_partition *partition)
{
    struct id_list offline = {0};
    for (int32_t i = 0; i < partition->replicas.count; i++)
        if (!image_broker_alive(api->view->image, partition->replicas.ids[i]) ||
            ids_has(&partition->offline, partition->replicas.ids[i]))
            ids_add(&offline, partition->replicas.ids[i]);
    return offline;
}

static void describe_topic(struct metadata_api *api, const struct request *request, const struct topic *topic,
                           struct arena *arena, struct metadata_response_topic *out)
{
    const struct metadata_request *asked = request->body;
    out->name = str_of(topic->name);
    out->topic_id = topic->id;
    out->is_internal = topic_is_internal(out->name);
    if (asked->include_topic_authorized_operations)
        out->topic_authorized_operations = operations_on(request, ACL_TOPIC, out->name);
    wire_array(arena, &out->partitions, metadata_response_partition, topic->partition_count);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = &topic->partitions[i];
        struct metadata_response_partition *to = &out->partitions.items[i];
        struct id_list offline = offline_replicas(api, partition);
        to->partition_index = i;
        to->leader_id = partition->leader;
        to->leader_epoch = partition->leader_epoch;
        to->error_code = partition->leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NONE;
        put_ids(arena, &partition->replicas, &to->replica_nodes.items, &to->replica_nodes.count);
        put_ids(arena, &partition->isr, &to->isr_nodes.items, &to->isr_nodes.count);
        put_ids(arena, &offline, &to->offline_replicas.items, &to->offline_replicas.count);
    }
    if (api->astray.all.count)
        astray_redirect(&api->astray, request, topic, out);
}

static void put_brokers(const struct metadata_api *api, const struct request *request, struct arena *arena,
                        struct metadata_response *response)
{
    struct image_broker *broker;
    int32_t count = 0, alive = 0;
    wire_array(arena, &response->brokers, metadata_response_broker, (int32_t)api->view->image->brokers.count);
    for (size_t at = 0; map_next(&api->view->image->brokers, &at, &broker);) {
        struct endpoint endpoint;
        if (!broker_is_listed(api, &broker->info) ||
            !broker_endpoint(api->common, request->conn, &broker->info, &endpoint))
            continue;
        response->brokers.items[count++] = (struct metadata_response_broker){
            broker->info.id, endpoint.host, endpoint.port, broker->info.rack};
        alive += !broker->info.fenced;
    }
    response->brokers.count = count;
    /* In KRaft any living broker will do: it passes on what is for the controller. */
    response->controller_id = image_broker_alive(api->view->image, api->runtime->id) ? api->runtime->id : -1;
    for (int32_t i = 0; i < count && response->controller_id < 0 && alive; i++)
        if (image_broker_alive(api->view->image, response->brokers.items[i].node_id))
            response->controller_id = response->brokers.items[i].node_id;
}

static bool is_fresh(const struct metadata_api *api)
{
    if (api->quorum)
        return quorum_is_fresh(api->quorum);
    return env_now(api->runtime->env) <
           __atomic_load_n(&api->common->loop->loops->informed_until_ms, __ATOMIC_RELAXED);
}

/*
 * A name that no topic can have is final, or a client would ask for it again and again. Of others only those
 * who hear from the controller can say that they do not exist: librdkafka drops what it has for a topic then,
 * and the broker may just have woken up.
 */
static int16_t unknown_topic_error(const struct metadata_api *api, struct str name)
{
    return topic_name_fault(name) ? KE_INVALID_TOPIC_EXCEPTION
           : is_fresh(api)        ? KE_UNKNOWN_TOPIC_OR_PARTITION
                                  : KE_LEADER_NOT_AVAILABLE;
}

int32_t cluster_operations(const struct request *request)
{
    return may(request, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME)
               ? operations_on(request, ACL_CLUSTER, ACL_CLUSTER_NAME)
               : 0;
}

static const struct topic *asked_topic(const struct metadata_api *api,
                                       const struct metadata_request_topic *asked)
{
    return asked->name.size >= 0 ? image_topic(api->view->image, asked->name)
                                 : image_visible_topic(api->view->image, asked->topic_id);
}

/* true: there is no such topic, and it has to be created. */
static bool describe_named(struct metadata_api *api, struct request *request,
                           const struct metadata_request_topic *asked, bool creates,
                           struct metadata_response_topic *out)
{
    struct str name = asked->name;
    const struct topic *topic = asked_topic(api, asked);
    out->name = name;
    out->topic_id = asked->topic_id;
    if (topic)
        name = str_of(topic->name);
    if (name.size >= 0 && !may(request, ACL_DESCRIBE, ACL_TOPIC, name)) {
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        return false;
    }
    if (topic) {
        describe_topic(api, request, topic, &request->arena, out);
        return false;
    }
    out->error_code = name.size >= 0 ? unknown_topic_error(api, name) : KE_UNKNOWN_TOPIC_ID;
    if (out->error_code == KE_INVALID_TOPIC_EXCEPTION || out->error_code == KE_UNKNOWN_TOPIC_ID || !creates)
        return false;
    if (may_quietly(request, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME) ||
        may(request, ACL_CREATE, ACL_TOPIC, name))
        return true;
    out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
    return false;
}

static bool asks_for_all(const struct request *request)
{
    const struct metadata_request *asked = request->body;
    return asked->topics.count < 0 || (request->version == 0 && asked->topics.count == 0);
}

struct making { /* Topics that come into being because somebody asked for them. In the request's arena. */
    struct str *names;
    int32_t count;
    int32_t decided; /* For the first so many it is known whether a mirror will copy them. */
    uint64_t unheard;
};

static bool are_made(const struct request *request)
{
    const struct metadata_api *api = metadata_api_of(request);
    const struct making *making = request->context;
    for (int32_t i = 0; i < making->count && making->unheard == api->common->unheard; i++)
        if (!image_topic(api->view->image, making->names[i]) &&
            !map_get_str(&api->common->unmade, making->names[i]))
            return false;
    return true;
}

static void answer(struct request *request);

static bool are_decided(const struct request *request)
{
    struct making *making = request->context;

    while (making->decided < making->count &&
           auto_topic_is_decided(api_common_of(request), making->names[making->decided]))
        making->decided++;
    return making->decided == making->count;
}

static void make_decided(struct request *request)
{
    static const struct seeking made = {are_made, answer, TOPIC_MS, true};
    const struct making *making = request->context;

    create_missing_topics(api_common_of(request), request, making->names, making->count);
    seek(api_common_of(request), request, &made);
}

/* Some clients hand it to their user that a topic is not there yet, and with it what he wanted to write. */
static void make_first(struct metadata_api *api, struct request *request, struct str *names, int32_t count)
{
    enum { SOURCE_MS = 2000 };
    static const struct seeking decided = {are_decided, make_decided, SOURCE_MS, true};
    struct making *making = arena_alloc(&request->arena, sizeof *making);
    bool all = true;

    *making = (struct making){.names = names, .count = count, .unheard = api->common->unheard};
    request->context = making;
    for (int32_t i = 0; i < count; i++) /* A mirror's source is asked for all of them at once. */
        all &= auto_topic_is_decided(api->common, names[i]);

    if (all)
        make_decided(request);
    else
        seek(api->common, request, &decided);
}

/* While a listener is added, one broker after the other: a leader that lacks it is none for this client. */
static void hide_leaders_out_of_reach(const struct metadata_api *api, const struct request *request,
                                      struct metadata_response_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        struct metadata_response_partition *partition = &topic->partitions.items[i];
        const struct meta_broker *leader = image_broker(api->view->image, partition->leader_id);
        if (!leader || broker_endpoint(api->common, request->conn, leader, &(struct endpoint){0}))
            continue;
        partition->leader_id = -1;
        partition->error_code = request->version >= 6 ? KE_LISTENER_NOT_FOUND : KE_LEADER_NOT_AVAILABLE;
    }
}

static void reply(const struct metadata_api *api, struct request *request, struct metadata_response *response)
{
    if ((size_t)response->brokers.count < api->view->image->brokers.count)
        for (int32_t i = 0; i < response->topics.count; i++)
            hide_leaders_out_of_reach(api, request, &response->topics.items[i]);
    request_reply(request, response);
}

static void answer(struct request *request)
{
    struct metadata_api *api = metadata_api_of(request);
    if (asks_for_all(request) && metadata_all_waits(api, request, answer))
        return;
    struct arena *arena = &request->arena;
    const struct metadata_request *asked = request->body;
    struct metadata_response *response = wire_new(arena, metadata_response);
    put_brokers(api, request, arena, response);
    response->cluster_id = str_of(api->view->image->cluster_id);
    if (asked->include_cluster_authorized_operations)
        response->cluster_authorized_operations = cluster_operations(request);
    if (asks_for_all(request) && metadata_all_applies(api, request)) {
        metadata_all_reply(api, request, response);
        return;
    }
    if (asks_for_all(request)) {
        struct topic *topic;
        int32_t count = 0;
        wire_array(arena, &response->topics, metadata_response_topic,
                   (int32_t)api->view->image->topics.count);
        for (size_t at = 0; image_next_visible(api->view->image, &at, &topic);)
            if (may_describe(request, topic->name))
                describe_topic(api, request, topic, arena, &response->topics.items[count++]);
        response->topics.count = count;
        reply(api, request, response);
        return;
    }
    int32_t missing = 0;
    struct map seen = {0};
    struct str *names = arena_alloc(arena, (size_t)asked->topics.count * sizeof *names);
    bool creates = (asked->allow_auto_topic_creation || request->version < 4) &&
                   config_bool(api->runtime->config, "auto.create.topics.enable");
    wire_array(arena, &response->topics, metadata_response_topic, asked->topics.count);
    response->topics.count = 0;
    for (int32_t i = 0; i < asked->topics.count; i++) {
        const struct metadata_request_topic *one = &asked->topics.items[i];
        const struct topic *topic = asked_topic(api, one);
        struct str name = topic ? str_of(topic->name) : one->name;
        if (asked->topics.count > 1 && name.size >= 0 && map_put_str(&seen, name, &seen))
            continue; /* However often he names it: there can be much to say of a topic. */
        if (describe_named(api, request, one, creates, &response->topics.items[response->topics.count++]))
            names[missing++] = name;
    }
    map_free(&seen);
    if (missing && api != api->control)
        conn_migrate(request, CONTROL_LOOP);
    else if (missing && !request->context)
        make_first(api, request, names, missing);
    else
        reply(api, request, response);
}

/* ---- is it about to change? ---- */

static bool has_leaders(const struct metadata_api *api, const struct topic *topic)
{
    for (int32_t i = 0; topic && i < topic->partition_count; i++)
        if (fetchers_miss(api->replication, topic->partitions[i].leader))
            return false;
    return true;
}

/* Would the answer name a leader that seems to be gone, or miss a topic that has been made since? */
static bool is_settled(const struct request *request)
{
    const struct metadata_api *api = metadata_api_of(request);
    const struct metadata_request *asked = request->body;
    struct topic *topic;
    for (int32_t i = 0; i < asked->topics.count && !is_fresh(api); i++)
        if (!asked_topic(api, &asked->topics.items[i]))
            return false;
    if (!fetchers_miss_any(api->replication))
        return true;
    for (size_t at = 0; asks_for_all(request) && image_next_visible(api->view->image, &at, &topic);)
        if (!has_leaders(api, topic))
            return false;
    struct map seen = {0};
    bool led = true;
    for (int32_t i = 0; led && i < asked->topics.count; i++) {
        const struct topic *named = asked_topic(api, &asked->topics.items[i]);
        led = map_put_int(&seen, (intptr_t)named, &seen) || has_leaders(api, named);
    }
    map_free(&seen);
    return led;
}

void handle_metadata(struct metadata_api *api, struct request *request)
{
    static const struct seeking leaders = {is_settled, answer, SEEK_MS, false};
    struct metadata_request *asked = request->body;
    for (int32_t i = 0; request->version >= 12 && i < asked->topics.count; i++)
        if (!uuid_is_zero(asked->topics.items[i].topic_id)) /* Java's client has an empty name beside it. */
            asked->topics.items[i].name = STR_NULL;
    /* It would name this broker as the leader for ever, so the client has to ask another one. */
    if (api->common->loop->loops->is_outdated && api->view->image->brokers.count > 1)
        request_abort(request);
    else if (api == api->control)
        seek(api->common, request, &leaders);
    else if (!request->conn->astray && is_settled(request))
        answer(request);
    else
        conn_migrate(request, CONTROL_LOOP);
}

/* ---- DescribeTopicPartitions (KIP-966): in pages, sorted by name ---- */

/* In order and each once, as a cursor needs them. */
static struct str *wanted_names(const struct metadata_api *api,
                                const struct describe_topic_partitions_request *asked, struct arena *arena,
                                int32_t *count)
{
    bool all = asked->topics.count == 0;
    struct str *names = arena_alloc(
        arena, (all ? api->view->image->topics.count : (size_t)asked->topics.count) * sizeof *names);
    struct topic *topic;
    int32_t most = 0;
    for (size_t at = 0; all && image_next_visible(api->view->image, &at, &topic);)
        names[most++] = str_of(topic->name);
    for (int32_t i = 0; i < asked->topics.count; i++)
        names[most++] = asked->topics.items[i].name;
    sort_items(names, most, sizeof *names, sort_by_str);
    *count = 0;
    for (int32_t i = 0; i < most; i++)
        if ((*count == 0 || !str_eq(names[i], names[*count - 1])) &&
            (!asked->cursor || sort_by_str(&names[i], &asked->cursor->topic_name) >= 0))
            names[(*count)++] = names[i];
    return names;
}

/* Kafka names the last leader of a partition that has none. That replica became eligible last. */
static struct id_list last_known_elr(const struct meta_partition *partition)
{
    const struct id_list *eligible = &partition->eligible;
    if (partition->isr.count > 0 || partition->last_eligible.count > 0 || eligible->count == 0)
        return partition->last_eligible;
    return (struct id_list){1, {eligible->ids[eligible->count - 1]}};
}

static void describe_partition(const struct metadata_api *api, const struct meta_partition *partition,
                               struct arena *arena, struct describe_topic_partitions_response_partition *to)
{
    struct id_list offline = offline_replicas(api, partition);
    struct id_list last_known = last_known_elr(partition);
    to->partition_index = partition->index;
    to->leader_id = partition->leader;
    to->leader_epoch = partition->leader_epoch;
    put_ids(arena, &partition->replicas, &to->replica_nodes.items, &to->replica_nodes.count);
    put_ids(arena, &partition->isr, &to->isr_nodes.items, &to->isr_nodes.count);
    put_ids(arena, &partition->eligible, &to->eligible_leader_replicas.items,
            &to->eligible_leader_replicas.count);
    put_ids(arena, &last_known, &to->last_known_elr.items, &to->last_known_elr.count);
    put_ids(arena, &offline, &to->offline_replicas.items, &to->offline_replicas.count);
}

/* Yields how many partitions there are from `from` on; at most `room` of them are described. */
static int32_t describe_page(struct request *request, struct str name, int32_t from, int32_t room,
                             struct describe_topic_partitions_response_topic *out)
{
    const struct metadata_api *api = metadata_api_of(request);
    struct arena *arena = &request->arena;
    const struct topic *topic = image_topic(api->view->image, name);
    out->name = name;
    out->is_internal = topic_is_internal(name);
    out->topic_authorized_operations = operations_on(request, ACL_TOPIC, name);
    if (!topic) {
        out->error_code = unknown_topic_error(api, name);
        return 0;
    }
    int32_t left = from < topic->partition_count ? topic->partition_count - from : 0;
    int32_t part = left < room ? left : room;
    out->topic_id = topic->id;
    wire_array(arena, &out->partitions, describe_topic_partitions_response_partition, part);
    for (int32_t p = 0; p < part; p++)
        describe_partition(api, &topic->partitions[from + p], arena, &out->partitions.items[p]);
    return left;
}

/* Somebody who asks for a topic that he may not see is told so. */
static bool may_see(const struct request *request, struct str name, bool named,
                    struct describe_topic_partitions_response_topic *out, int32_t *put)
{
    if (named ? may(request, ACL_DESCRIBE, ACL_TOPIC, name)
              : may_quietly(request, ACL_DESCRIBE, ACL_TOPIC, name))
        return true;
    if (named) {
        out->name = name;
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        ++*put;
    }
    return false;
}

static void refuse_cursor(const struct describe_topic_partitions_request *asked, struct arena *arena,
                          struct describe_topic_partitions_response *response)
{
    wire_array(arena, &response->topics, describe_topic_partitions_response_topic, asked->topics.count);
    for (int32_t i = 0; i < asked->topics.count; i++) {
        response->topics.items[i].name = asked->topics.items[i].name;
        response->topics.items[i].error_code = KE_INVALID_REQUEST;
    }
}

void handle_describe_topic_partitions(struct metadata_api *api, struct request *request)
{
    struct arena *arena = &request->arena;
    const struct describe_topic_partitions_request *asked = request->body;
    struct describe_topic_partitions_response *response = wire_new(arena, describe_topic_partitions_response);
    int32_t count, put = 0,
                   room = (int32_t)config_int(api->runtime->config, "max.request.partition.size.limit");
    if (room > asked->response_partition_limit)
        room = asked->response_partition_limit > 0 ? asked->response_partition_limit : 1;
    struct str *names = wanted_names(api, asked, arena, &count);
    int32_t first = asked->cursor ? asked->cursor->partition_index : 0;
    bool begins = asked->cursor && count > 0 && str_eq(names[0], asked->cursor->topic_name);
    if (first < 0 || (asked->cursor && asked->topics.count > 0 && !begins)) {
        refuse_cursor(asked, arena, response);
        request_reply(request, response);
        return;
    }
    wire_array(arena, &response->topics, describe_topic_partitions_response_topic, count);
    for (int32_t i = 0; i < count && !response->next_cursor; i++) {
        if (!may_see(request, names[i], asked->topics.count > 0, &response->topics.items[put], &put))
            continue;
        int32_t from = i == 0 && begins ? first : 0;
        int32_t left =
            room ? describe_page(request, names[i], from, room, &response->topics.items[put++]) : 1;
        if (left > room) {
            response->next_cursor = wire_new(arena, describe_topic_partitions_response_next_cursor);
            response->next_cursor->topic_name = names[i];
            response->next_cursor->partition_index = from + room;
        } else {
            room -= left;
        }
    }
    response->topics.count = put;
    request_reply(request, response);
}

/* ---- the state ---- */

void metadata_on_record(struct metadata_api *api, const struct meta_record *record)
{
    if (record->type != META_BROKER)
        return;
    intptr_t since = (intptr_t)map_get_int(&api->fenced_since, record->broker.id);
    if (!record->broker.fenced)
        map_remove_int(&api->fenced_since, record->broker.id);
    else if (!since)
        map_put_int(&api->fenced_since, record->broker.id,
                    (void *)(intptr_t)(env_now(api->runtime->env) + 1));
}

void metadata_free(struct metadata_api *api)
{
    astray_free(&api->astray);
    map_free(&api->fenced_since);
}
