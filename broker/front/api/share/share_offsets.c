/*
 * share_offsets.c - DescribeShareGroupOffsets, AlterShareGroupOffsets, DeleteShareGroupOffsets: how far share
 * groups are, for people and tools.
 *
 * The group's coordinator answers. What it tells stands in ledgers that others may keep, and the ends of the
 * partitions are known to their leaders: it asks both.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/share_waits.h"
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/share/dlq.h"
#include "broker/core/cluster/peers.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/api_common.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/share/share_sessions.h"

enum { ENDS_MS = 5000 };
enum { LETTERS_MOST = 10000 }; /* Under way for all who ask, unless it is for a single group. */

/* The group, if there is one here. */
static int16_t find_group(struct share_api *api, struct str group_id, struct groups **groups,
                          struct group **group)
{
    int16_t error = find_groups_of(api->common, "share", group_id, groups);
    *group = error ? NULL : group_find(*groups, group_id);
    return error ? error : *group && !(*group)->share ? KE_GROUP_ID_NOT_FOUND : KE_NONE;
}

/* What is said of a group has to outlive its coordinator. */
static void reply_for_group(struct request *request, struct str group_id, const void *response)
{
    struct groups *groups;
    if (find_groups_of(api_common_of(request), "share", group_id, &groups))
        request_abort(request);
    else
        coordinator_reply(groups->shard, request, response);
}

/* ---- describe ---- */

typedef struct describe_share_group_offsets_response_group group_out;
typedef struct describe_share_group_offsets_response_partition partition_out;

struct describing { /* In the request's arena. */
    struct request *request;
    struct describe_share_group_offsets_response *response;
    int32_t waiting;
};

struct end_asked { /* One partition's end. In the request's arena. */
    struct describing *describing;
    group_out *group;
    partition_out *out;
    int32_t done, leader;
    struct str topic;
    int64_t end;
};

static void end_one(struct describing *describing)
{
    if (--describing->waiting == 0)
        request_reply(describing->request, describing->response);
}

static void ask_leader(struct end_asked *asked, int64_t timestamp, struct str share_group,
                       void (*done)(void *context, enum err err, void *body, struct arena *arena))
{
    struct list_offsets_request_partition place = {
        .partition_index = asked->out->partition_index, .current_leader_epoch = -1, .timestamp = timestamp};
    struct list_offsets_request_topic topic = {.name = asked->topic, .partitions = {&place, 1}};
    struct list_offsets_request request = {
        .replica_id = -1, .topics = {&topic, 1}, .share_group = share_group};

    asked->describing->waiting++;
    ask_broker(share_api_of(asked->describing->request)->peers, asked->leader,
               &(struct call){done, asked, API_LIST_OFFSETS, 7, ENDS_MS}, &request);
}

/* NULL: the leader has not told it. */
static const struct list_offsets_response_partition *offset_in(enum err err,
                                                               const struct list_offsets_response *response)
{
    if (err || response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return NULL;

    const struct list_offsets_response_partition *found = response->topics.items[0].partitions.items;
    return found->error_code ? NULL : found;
}

/* The group's start offset follows deletions only at a fetch, so the lag is limited to what the log holds. */
static void on_log_start(void *context, enum err err, void *body, struct arena *arena)
{
    const struct end_asked *asked = context;
    const struct list_offsets_response_partition *found = offset_in(err, body);
    (void)arena;

    if (found && found->offset >= 0)
        asked->out->lag = min_of(asked->out->lag, max_of(asked->end - found->offset, 0));
    end_one(asked->describing);
}

static void on_end(void *context, enum err err, void *body, struct arena *arena)
{
    struct end_asked *asked = context;
    const struct list_offsets_response_partition *found = offset_in(err, body);
    (void)arena;
    if (found) {
        int64_t end = asked->end = found->offset, start = asked->out->start_offset;
        int64_t unfinished = end > start && end - start > asked->done ? end - start - asked->done : 0;
        asked->out->lag = unfinished > found->waiting ? unfinished - found->waiting : 0;
        asked->out->waiting = found->waiting;
        asked->out->next_due_ms = found->next_due_ms;
        asked->out->lag_offset = found->lag_offset;
        if (str_empty(asked->group->dead_letter_fault) && !str_empty(found->dead_letter_fault))
            asked->group->dead_letter_fault =
                arena_str(&asked->describing->request->arena, found->dead_letter_fault);
        if (asked->out->lag > 0)
            ask_leader(asked, OFFSET_EARLIEST, STR(""), on_log_start);
    }
    end_one(asked->describing);
}

static void ask_for_end(struct describing *describing, group_out *group, const struct topic *topic,
                        partition_out *out, int32_t done)
{
    struct share_api *api = share_api_of(describing->request);
    const struct meta_partition *partition = topic_partition(topic, out->partition_index);
    if (!partition || partition->leader < 0 || done < 0)
        return;
    struct end_asked *asked = arena_zalloc(&describing->request->arena, sizeof *asked);
    *asked = (struct end_asked){describing,
                                group,
                                out,
                                done,
                                partition->leader,
                                .topic = arena_str(&describing->request->arena, str_of(topic->name))};

    bool names_group = group_has_waits(api->view->image, group->group_id) ||
                       dlq_is_enabled(&api->view->settings, group->group_id);
    ask_leader(asked, OFFSET_LATEST, names_group ? group->group_id : STR(""), on_end);
}

struct group_asked { /* The ledgers of one group. In the request's arena. */
    struct describing *describing;
    group_out *out;
};

static bool is_asked(const partition_out *out)
{
    return !out->error_code && out->start_offset != -1;
}

static void on_ledgers(struct share_round *round)
{
    const struct group_asked *asked = round->context;
    const struct share_api *api = share_api_of(asked->describing->request);
    int32_t stop = 0;
    for (int32_t t = 0; t < asked->out->topics.count; t++)
        for (int32_t p = 0; p < asked->out->topics.items[t].partitions.count; p++) {
            partition_out *out = &asked->out->topics.items[t].partitions.items[p];
            if (!is_asked(out))
                continue;
            const struct share_stop *found = &round->stops[stop++];
            out->error_code = found->error;
            out->start_offset = found->start;
            out->leader_epoch = found->leader_epoch;
            if (!found->error && found->start >= 0)
                ask_for_end(asked->describing, asked->out,
                            image_visible_topic(api->view->image, found->topic_id), out, found->done);
        }
    end_one(asked->describing);
}

static void on_lost(struct share_round *round)
{
    const struct group_asked *asked = round->context;
    asked->out->error_code = KE_NOT_COORDINATOR;
    asked->out->topics.count = 0;
    end_one(asked->describing);
}

/* All partitions that the group has anything to do with. */
static void list_all(const struct share_api *api, const struct group *group, struct arena *arena,
                     group_out *out)
{
    int32_t count = 0, kept = 0;
    const struct topic_partitions *topics = group ? pset_write(&group->share->ready, arena, &count) : NULL;
    wire_array(arena, &out->topics, describe_share_group_offsets_response_topic, count);
    for (int32_t t = 0; t < count; t++) {
        const struct topic *topic = image_visible_topic(api->view->image, topics[t].topic_id);
        if (!topic)
            continue;
        struct describe_share_group_offsets_response_topic *to = &out->topics.items[kept++];
        to->topic_id = topic->id;
        to->topic_name = arena_str(arena, str_of(topic->name)); /* It may be gone before others answer. */
        wire_array(arena, &to->partitions, describe_share_group_offsets_response_partition,
                   topics[t].partitions.count);
        for (int32_t p = 0; p < topics[t].partitions.count; p++)
            to->partitions.items[p].partition_index = topics[t].partitions.items[p];
    }
    out->topics.count = kept;
}

static void list_asked(const struct share_api *api,
                       const struct describe_share_group_offsets_request_group *asked, struct arena *arena,
                       group_out *out)
{
    wire_array(arena, &out->topics, describe_share_group_offsets_response_topic, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        const struct topic *topic = image_topic(api->view->image, asked->topics.items[t].topic_name);
        struct describe_share_group_offsets_response_topic *to = &out->topics.items[t];
        to->topic_name = asked->topics.items[t].topic_name;
        to->topic_id = topic ? topic->id : UUID_ZERO;
        wire_array(arena, &to->partitions, describe_share_group_offsets_response_partition,
                   asked->topics.items[t].partitions.count);
        for (int32_t p = 0; p < to->partitions.count; p++) {
            to->partitions.items[p].partition_index = asked->topics.items[t].partitions.items[p];
            if (topic_partition(topic, to->partitions.items[p].partition_index))
                continue;
            to->partitions.items[p].start_offset = -1; /* Of an unknown topic nothing was read: no error. */
            if (topic)
                to->partitions.items[p].error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
        }
    }
}

static void refuse_hidden_topics(const struct request *request, group_out *out, bool named)
{
    int32_t kept = 0;
    for (int32_t t = 0; t < out->topics.count; t++) {
        struct describe_share_group_offsets_response_topic *topic = &out->topics.items[t];
        bool hidden = !(named ? may : may_quietly)(request, ACL_DESCRIBE, ACL_TOPIC, topic->topic_name);
        if (hidden && !named)
            continue;
        for (int32_t p = 0; hidden && p < topic->partitions.count; p++) {
            topic->partitions.items[p].error_code = KE_TOPIC_AUTHORIZATION_FAILED;
            topic->partitions.items[p].start_offset = -1;
        }
        if (hidden)
            topic->topic_id = UUID_ZERO;
        out->topics.items[kept++] = *topic;
    }
    out->topics.count = kept;
}

static void list_partitions(struct share_api *api, struct request *request,
                            const struct describe_share_group_offsets_request_group *asked, group_out *out)
{
    struct groups *groups;
    struct group *group = NULL;
    bool named = asked->topics.count >= 0;
    out->group_id = asked->group_id;
    out->error_code = may(request, ACL_DESCRIBE, ACL_GROUP, out->group_id)
                          ? find_group(api, out->group_id, &groups, &group)
                          : KE_GROUP_AUTHORIZATION_FAILED;
    if (out->error_code)
        return;

    const char *fault = dlq_fault(api->coordinators, out->group_id);
    const char *reset = group_setting(&api->view->settings, out->group_id, "share.auto.offset.reset");
    out->dead_letter_fault = arena_str(&request->arena, str_of(fault ? fault : ""));
    out->starts_at_end = strcmp(reset, "latest") == 0;

    if (named)
        list_asked(api, asked, &request->arena, out);
    else
        list_all(api, group, &request->arena, out);
    refuse_hidden_topics(request, out, named);
}

/* Each partition costs a letter. Who names more than there are repeats himself; others may ask again. */
static int16_t check_letters(const struct share_api *api, int32_t count, int64_t under_way)
{
    return count > api->view->image->partition_count           ? KE_INVALID_REQUEST
           : under_way > 0 && under_way + count > LETTERS_MOST ? KE_COORDINATOR_LOAD_IN_PROGRESS
                                                               : KE_NONE;
}

static void ask_ledgers(struct describing *describing, struct str group_id, group_out *out,
                        int64_t *under_way)
{
    struct share_api *api = share_api_of(describing->request);
    bool any =
        image_topic(api->view->image, str_of(share_kind.topic)); /* Or nobody has ever read anything. */
    int32_t count = 0;
    for (int32_t t = 0; t < out->topics.count; t++)
        for (int32_t p = 0; p < out->topics.items[t].partitions.count; p++) {
            if (!any)
                out->topics.items[t].partitions.items[p].start_offset = -1;
            count += is_asked(&out->topics.items[t].partitions.items[p]);
        }
    if (count == 0)
        return;
    out->error_code = check_letters(api, count, *under_way);
    if (out->error_code) {
        out->topics.count = 0;
        return;
    }
    *under_way += count;
    struct share_round *round = share_round_new(api->coordinators, API_READ_SHARE_GROUP_STATE_SUMMARY, count);
    struct group_asked *asked = arena_zalloc(&describing->request->arena, sizeof *asked);
    *asked = (struct group_asked){describing, out};
    count = 0;
    for (int32_t t = 0; t < out->topics.count; t++)
        for (int32_t p = 0; p < out->topics.items[t].partitions.count; p++)
            if (is_asked(&out->topics.items[t].partitions.items[p])) {
                round->stops[count].topic_id = out->topics.items[t].topic_id;
                round->stops[count++].partition = out->topics.items[t].partitions.items[p].partition_index;
            }
    round->context = asked;
    round->done = on_ledgers;
    round->lost = on_lost;
    describing->waiting++;
    list_push(&api->sharing->rounds, &round->link);
    share_round_send(round, group_id, -1);
}

void handle_describe_share_group_offsets(struct share_api *api, struct request *request)
{
    const struct describe_share_group_offsets_request *body = request->body;
    struct arena *arena = &request->arena;
    struct describing *describing = arena_zalloc(arena, sizeof *describing);
    *describing = (struct describing){request, wire_new(arena, describe_share_group_offsets_response), 1};
    wire_array(arena, &describing->response->groups, describe_share_group_offsets_response_group,
               body->groups.count);
    group_out *groups = describing->response->groups.items;
    for (int32_t i = 0; i < body->groups.count; i++) {
        if (request_outgrows(request)) /* Nobody is asked for anything yet. */
            return;
        list_partitions(api, request, &body->groups.items[i], &groups[i]);
    }
    int64_t under_way = 0;
    list_each(&api->sharing->rounds, link)
        under_way += container_of(link, struct share_round, link)->count;
    for (int32_t i = 0; i < body->groups.count; i++)
        if (!groups[i].error_code)
            ask_ledgers(describing, groups[i].group_id, &groups[i], &under_way);
    end_one(describing);
}

/* ---- alter ---- */

static void fail_alter(struct request *request, int16_t error)
{
    struct alter_share_group_offsets_response *response =
        wire_new(&request->arena, alter_share_group_offsets_response);
    response->error_code = error;
    response->error_message = str_of(kafka_error_name(error));
    request_reply(request, response);
}

static int16_t check_place(const struct request *request, const struct topic *topic, struct str name,
                           int32_t index)
{
    return !may(request, ACL_READ, ACL_TOPIC, name) ? KE_TOPIC_AUTHORIZATION_FAILED
           : topic_partition(topic, index)          ? KE_NONE
                                                    : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

/* `stops` are those of the asked partitions that exist, in order. */
static void on_altered(void *context, const struct share_stop *stops, int32_t count)
{
    struct request *request = context;
    struct share_api *api = share_api_of(request);
    struct arena *arena = &request->arena;
    const struct alter_share_group_offsets_request *body = request->body;
    struct alter_share_group_offsets_response *response = wire_new(arena, alter_share_group_offsets_response);
    int32_t stop = 0;
    if (count < 0) {
        fail_alter(request, KE_NOT_COORDINATOR);
        return;
    }
    wire_array(arena, &response->responses, alter_share_group_offsets_response_response, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        const struct alter_share_group_offsets_request_topic *asked = &body->topics.items[t];
        const struct topic *topic = image_topic(api->view->image, asked->topic_name);
        struct alter_share_group_offsets_response_response *out = &response->responses.items[t];
        out->topic_name = asked->topic_name;
        out->topic_id = topic && may_describe(request, topic->name) ? topic->id : UUID_ZERO;
        wire_array(arena, &out->partitions, alter_share_group_offsets_response_partition,
                   asked->partitions.count);
        for (int32_t p = 0; p < asked->partitions.count; p++) {
            int32_t index = asked->partitions.items[p].partition_index;
            bool sent = stop < count && topic && uuid_eq(stops[stop].topic_id, topic->id) &&
                        stops[stop].partition == index;
            out->partitions.items[p].partition_index = index;
            out->partitions.items[p].error_code =
                sent ? stops[stop].error : check_place(request, topic, asked->topic_name, index);
            stop += sent;
        }
    }
    reply_for_group(request, body->group_id, response);
}

void handle_alter_share_group_offsets(struct share_api *api, struct request *request)
{
    const struct alter_share_group_offsets_request *body = request->body;
    struct groups *groups;
    struct group *group;
    VEC(struct share_stop) stops = {0};
    int16_t error = find_group(api, body->group_id, &groups, &group);
    for (int32_t t = 0; !error && t < body->topics.count; t++) {
        const struct topic *topic = image_topic(api->view->image, body->topics.items[t].topic_name);
        for (int32_t p = 0; p < body->topics.items[t].partitions.count; p++) {
            int32_t index = body->topics.items[t].partitions.items[p].partition_index;
            if (!check_place(request, topic, body->topics.items[t].topic_name, index))
                vec_push(&stops, ((struct share_stop){
                                     .topic_id = topic->id,
                                     .partition = index,
                                     .start = body->topics.items[t].partitions.items[p].start_offset}));
        }
    }
    if (!error)
        error = check_letters(api, (int32_t)stops.count, 0);
    if (!error && !group && !group_has_room(groups, body->group_id))
        error = KE_COORDINATOR_NOT_AVAILABLE;
    if (!error && stops.count == 0) {
        on_altered(request, NULL, 0);
    } else if (!error) {
        if (!group) {
            group = group_make(groups, body->group_id);
            share_group_make(group);
        }
        create_ledger_topic(api->common);
        error = share_group_move(group, stops.items, (int32_t)stops.count,
                                 (struct share_change){on_altered, request});
        if (!error)
            audit_share_change(request, group);
    }
    if (error)
        fail_alter(request, error);
    vec_free(&stops);
}

/* ---- delete ---- */

struct forgetting { /* In the request's arena. */
    struct request *request;
    struct delete_share_group_offsets_response *response;
    struct map topics; /* By id: what is said of them. */
};
typedef struct delete_share_group_offsets_response_response forgotten;

static void end_forgetting(struct forgetting *forgetting)
{
    const struct delete_share_group_offsets_request *body = forgetting->request->body;
    forgotten *out;
    for (size_t at = 0; map_next(&forgetting->topics, &at, &out);)
        if (out->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION)
            out->error_message = STR("There is no offset information to delete.");
    map_free(&forgetting->topics);
    reply_for_group(forgetting->request, body->group_id, forgetting->response);
}

static void refuse_to_forget(struct forgetting *forgetting, int16_t error)
{
    struct request *request = forgetting->request;
    struct delete_share_group_offsets_response *response =
        wire_new(&request->arena, delete_share_group_offsets_response);
    map_free(&forgetting->topics);
    response->error_code = error;
    response->error_message = str_of(kafka_error_name(error));
    request_reply(request, response);
}

/* `stops` are all that there were of these topics. */
static void on_forgotten(void *context, const struct share_stop *stops, int32_t count)
{
    struct forgetting *forgetting = context;
    for (int32_t i = 0; i < count; i++) {
        forgotten *out = map_get(&forgetting->topics, &stops[i].topic_id, sizeof stops[i].topic_id);
        if (stops[i].error || out->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION)
            out->error_code = stops[i].error;
    }
    if (count < 0)
        refuse_to_forget(forgetting, KE_NOT_COORDINATOR);
    else
        end_forgetting(forgetting);
}

static void list_forgotten(struct forgetting *forgetting)
{
    struct request *request = forgetting->request;
    const struct share_api *api = share_api_of(request);
    const struct delete_share_group_offsets_request *body = request->body;
    wire_array(&request->arena, &forgetting->response->responses,
               delete_share_group_offsets_response_response, body->topics.count);
    for (int32_t t = 0; t < body->topics.count; t++) {
        struct str name = body->topics.items[t].topic_name;
        const struct topic *topic = image_topic(api->view->image, name);
        forgotten *out = &forgetting->response->responses.items[t];
        bool allowed = may(request, ACL_READ, ACL_TOPIC, name);
        out->topic_name = name;
        out->topic_id = topic && may_describe(request, topic->name) ? topic->id : UUID_ZERO;
        out->error_code = allowed ? KE_UNKNOWN_TOPIC_OR_PARTITION : KE_TOPIC_AUTHORIZATION_FAILED;
        if (allowed && topic && !map_get(&forgetting->topics, &topic->id, sizeof topic->id))
            map_put(&forgetting->topics, &topic->id, sizeof topic->id, out);
    }
}

void handle_delete_share_group_offsets(struct share_api *api, struct request *request)
{
    const struct delete_share_group_offsets_request *body = request->body;
    struct forgetting *forgetting = arena_zalloc(&request->arena, sizeof *forgetting);
    struct groups *groups;
    struct group *group;
    forgetting->request = request;
    forgetting->response = wire_new(&request->arena, delete_share_group_offsets_response);
    int16_t error = find_group(api, body->group_id, &groups, &group);
    error = error                             ? error
            : !group                          ? KE_GROUP_ID_NOT_FOUND
            : group->share->members.count > 0 ? KE_NON_EMPTY_GROUP
                                              : KE_NONE;
    if (!error) {
        list_forgotten(forgetting);
        create_ledger_topic(api->common);
        error =
            share_group_clear(group, &forgetting->topics, (struct share_change){on_forgotten, forgetting});
        if (!error)
            audit_share_change(request, group);
    }
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        end_forgetting(forgetting);
    else if (error)
        refuse_to_forget(forgetting, error);
}
