/* classic_members.c - members of a classic group, their wishes, and what they are told; see classic.h. */
#include "broker/coordinators/group/classic_parts.h"

#include "broker/coordinators/group/consumer_protocol.h"
#include "common/bugs.h"
#include "common/marks.h"

void classic_enter(struct group *group, enum classic_state state)
{
    group->classic.state = state;
    group->classic.since_ms = replicas_stamp(coordinators_of(group->groups)->replicas);
}

/* ---- members ---- */

void protocols_add(protocol_list *protocols, struct str name, struct bytes metadata)
{
    struct classic_protocol *protocol = vec_add(protocols);
    protocol->name = mem_copy_str(name);
    if (metadata.size > 0)
        buf_put(&protocol->metadata, metadata.data, (size_t)metadata.size);
}

void protocols_clear(protocol_list *protocols)
{
    for (size_t i = 0; i < protocols->count; i++) {
        mem_free(protocols->items[i].name);
        buf_free(&protocols->items[i].metadata);
    }
    protocols->count = 0;
}

size_t protocols_room(const protocol_list *protocols)
{
    size_t bytes = 0;
    for (size_t i = 0; i < protocols->count; i++) {
        const char *name = protocols->items[i].name;
        bytes += sizeof protocols->items[i] + room_of_texts(&name, 1) + protocols->items[i].metadata.cap;
    }
    return bytes;
}

struct classic_member *classic_add(struct group *group, struct str id)
{
    struct classic_member *member = mem_zalloc(sizeof *member);
    member->group = group;
    member->id = mem_copy_str(id);
    member->session.fire = classic_on_silence;
    map_put_str(&group->classic.members, id, member);
    classic_count(member);
    return member;
}

struct classic_member *classic_find(const struct group *group, struct str id)
{
    return map_get_str(&group->classic.members, id);
}

void classic_remove(struct classic_member *member, int16_t error)
{
    struct group *group = member->group;
    struct classic *classic = &group->classic;
    mark_if(error == KE_NOT_COORDINATOR && member->join, "groups",
            "a coordinator unloads while a JoinGroup waits");
    mark_if(error == KE_NOT_COORDINATOR && member->sync, "groups",
            "a coordinator unloads while a SyncGroup waits");
    classic_answer_join(member, error);
    classic_answer_sync(member, error);
    timer_cancel(timers_of(group), &member->session);
    map_remove_str(&classic->members, str_of(member->id));
    if (member->instance_id && map_get_str(&classic->instances, str_of(member->instance_id)) == member)
        map_remove_str(&classic->instances, str_of(member->instance_id));
    if (classic->leader == member) {
        struct classic_member *other;
        classic->leader = NULL;
        for (size_t at = 0; !classic->leader && map_next(&classic->members, &at, &other);)
            classic->leader = other->pending ? NULL : other;
    }
    room_count(group->groups, &member->counted, 0);
    protocols_clear(&member->protocols);
    vec_free(&member->protocols);
    buf_free(&member->assignment);
    mem_free(member->id);
    mem_free(member->instance_id);
    mem_free(member->client_id);
    mem_free(member->client_host);
    mem_free(member);
}

int32_t classic_size(const struct group *group)
{
    struct classic_member *member;
    int32_t size = 0;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        size += !member->pending;
    return size;
}

void classic_heard(struct classic_member *member)
{
    timer_set(timers_of(member->group), &member->session, group_now(member->group) + member->session_ms);
}

int16_t classic_check_member(struct group *group, struct str member_id, struct str instance_id)
{
    return classic_check_found(group, classic_find(group, member_id), instance_id);
}

int16_t classic_check_found(const struct group *group, const struct classic_member *member,
                            struct str instance_id)
{
    if (instance_id.size >= 0) {
        const struct classic_member *owner = map_get_str(&group->classic.instances, instance_id);
        if (!owner)
            return KE_UNKNOWN_MEMBER_ID;
        return owner == member ? KE_NONE : KE_FENCED_INSTANCE_ID;
    }
    return member && !member->pending ? KE_NONE : KE_UNKNOWN_MEMBER_ID;
}

/* ---- their memory ---- */

/* Ids are keys as well. Any member may be the one by which the group has its type. */
void classic_count(struct classic_member *member)
{
    const char *const texts[] = {member->id,
                                 member->id,
                                 member->instance_id,
                                 member->instance_id,
                                 member->client_id,
                                 member->client_host,
                                 member->group->classic.protocol_type};
    size_t bytes = sizeof *member + member->assignment.cap + room_of_texts(texts, countof(texts)) +
                   protocols_room(&member->protocols);
    room_count(member->group->groups, &member->counted, bytes);
}

/* Of those that `member` has the largest one counts: nobody knows yet which will be chosen. */
static size_t record_size(const struct classic_member *member)
{
    size_t metadata = 0;
    for (size_t i = 0; i < member->protocols.count; i++)
        if (member->protocols.items[i].metadata.size > metadata)
            metadata = member->protocols.items[i].metadata.size;
    return metadata + strlen(member->id) + (member->client_id ? strlen(member->client_id) : 0) +
           (member->instance_id ? strlen(member->instance_id) : 0);
}

static size_t record_size_without(const struct group *group, const struct classic_member *known)
{
    const struct classic_member *member;
    size_t size = 0;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        size += member != known && !member->pending ? record_size(member) : 0;
    return size;
}

int16_t classic_check_room(const struct group *group, const struct request *request,
                           const struct classic_member *known)
{
    const struct join_group_request *body = request->body;
    size_t instance = room_of_news(NULL, body->group_instance_id);
    size_t texts = instance + room_of_news(NULL, request->client_id), largest = 0;
    size_t all = sizeof *known + texts + instance + room_of_news(NULL, body->protocol_type);
    for (int32_t i = 0; i < body->protocols.count; i++) {
        int32_t size = body->protocols.items[i].metadata.size;
        all += sizeof(struct classic_protocol) + room_of_news(NULL, body->protocols.items[i].name) +
               (size_t)(size > 0 ? size : 0);
        largest = size > 0 && (size_t)size > largest ? (size_t)size : largest;
    }
    /* The compressed size is checked once for the whole group, when the leader sends the assignments. */
    size_t record = record_size_without(group, known) + texts + largest;
    if (!room_has_record(group->groups, record) && !room_may_compress(group->groups, record))
        return KE_GROUP_MAX_SIZE_REACHED;
    return room_lacks(group->groups, known ? known->counted : 0, all) ? KE_COORDINATOR_NOT_AVAILABLE
                                                                      : KE_NONE;
}

static void put_bytes(struct buf *out, struct bytes bytes)
{
    buf_put(out, bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
}

/* Does the group's record, of about `size` bytes with these assignments, fit once it is compressed? */
static bool fits_compressed(const struct group *group, const struct sync_group_request *request, size_t size)
{
    struct classic_member *member;
    struct buf content = {0};
    if (!room_may_compress(group->groups, size))
        return false;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);) {
        if (member->pending)
            continue;
        buf_printf(&content, "%s%s%s", member->id, member->instance_id ? member->instance_id : "",
                   member->client_id ? member->client_id : "");
        put_bytes(&content, classic_metadata(group, member));
    }
    for (int32_t i = 0; i < request->assignments.count; i++)
        put_bytes(&content, request->assignments.items[i].assignment);
    bool fits = room_has_compressed(group->groups, &content);
    buf_free(&content);
    return fits;
}

int16_t classic_check_assignments(const struct group *group, const struct sync_group_request *request)
{
    const struct classic_member *member;
    size_t size = 0, before = 0;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        before += member->assignment.cap;
    for (int32_t i = 0; i < request->assignments.count; i++) {
        int32_t one = request->assignments.items[i].assignment.size;
        size += one > 0 ? (size_t)one : 0;
    }
    size_t record = record_size_without(group, NULL) + size;
    if (!room_has_record(group->groups, record) && !fits_compressed(group, request, record))
        return KE_UNKNOWN_SERVER_ERROR; /* As Kafka has it. */
    return room_lacks(group->groups, before, size) ? KE_COORDINATOR_NOT_AVAILABLE : KE_NONE;
}

/* ---- protocols ---- */

typedef struct join_group_request_protocol wish;

static bool member_supports(const struct classic_member *member, struct str name)
{
    for (size_t i = 0; i < member->protocols.count; i++)
        if (str_is(name, member->protocols.items[i].name))
            return true;
    return false;
}

static bool all_support(const struct group *group, struct str name)
{
    struct classic_member *member;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        if (!member->pending && !member_supports(member, name))
            return false;
    return true;
}

bool classic_fits(const struct group *group, const struct join_group_request *request)
{
    const struct classic *classic = &group->classic;
    if (classic_size(group) == 0)
        return !str_empty(request->protocol_type) && request->protocols.count > 0;
    if (classic->protocol_type && !str_is(request->protocol_type, classic->protocol_type))
        return false;
    for (int32_t i = 0; i < request->protocols.count; i++)
        if (all_support(group, request->protocols.items[i].name))
            return true;
    return false;
}

/* What all support the leader supports as well. Each member votes for the first of these in its own list. */
const char *classic_choose(const struct group *group)
{
    const struct classic_member *first = group->classic.leader;
    struct classic_member *member;
    int32_t votes[PROTOCOLS_MAX] = {0}, best = -1, count = 0;
    bool common[PROTOCOLS_MAX];
    for (; count < PROTOCOLS_MAX && (size_t)count < first->protocols.count; count++)
        common[count] = all_support(group, str_of(first->protocols.items[count].name));
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        for (size_t p = 0, voted = 0; p < member->protocols.count && !voted; p++)
            for (int32_t i = 0; i < count && !voted; i++)
                if (common[i] && !strcmp(first->protocols.items[i].name, member->protocols.items[p].name)) {
                    votes[i]++;
                    voted = 1;
                }
    for (int32_t i = 0; i < count; i++)
        if (common[i] && (best < 0 || votes[i] > votes[best]))
            best = i;
    return best < 0 ? NULL : first->protocols.items[best].name;
}

bool classic_same_wishes(const struct classic_member *member, const struct join_group_request *request)
{
    if ((size_t)request->protocols.count != member->protocols.count)
        return false;
    for (size_t i = 0; i < member->protocols.count; i++) {
        const wish *wanted = &request->protocols.items[i];
        const struct classic_protocol *has = &member->protocols.items[i];
        if (!str_is(wanted->name, has->name) || (size_t)wanted->metadata.size != has->metadata.size ||
            (has->metadata.size &&
             memcmp(wanted->metadata.data, has->metadata.data, has->metadata.size) != 0))
            return false;
    }
    return true;
}

static const struct consumer_protocol_subscription *
read_wish(const struct group *group, const struct join_group_request *request, struct arena *arena)
{
    for (int32_t i = 0; group->classic.protocol && i < request->protocols.count; i++)
        if (str_is(request->protocols.items[i].name, group->classic.protocol))
            return consumer_subscription_read(request->protocols.items[i].metadata, arena);
    return NULL;
}

bool classic_same_topics(const struct classic_member *member, const struct join_group_request *request)
{
    struct bytes metadata = classic_metadata(member->group, member);
    struct arena arena = {0};
    struct map topics = {0};
    if (!str_is(request->protocol_type, "consumer"))
        return true; /* Only its own kind knows what it wants. */
    const struct consumer_protocol_subscription *old = consumer_subscription_read(metadata, &arena);
    const struct consumer_protocol_subscription *now = read_wish(member->group, request, &arena);
    bool same = old && now && old->topics.count == now->topics.count;
    for (int32_t i = 0; same && i < old->topics.count; i++)
        map_put_str(&topics, old->topics.items[i], &topics);
    for (int32_t i = 0; same && i < now->topics.count; i++)
        same = map_get_str(&topics, now->topics.items[i]);
    map_free(&topics);
    arena_free(&arena);
    return same;
}

struct bytes classic_metadata(const struct group *group, const struct classic_member *member)
{
    for (size_t i = 0; group->classic.protocol && i < member->protocols.count; i++)
        if (strcmp(member->protocols.items[i].name, group->classic.protocol) == 0)
            return (struct bytes){member->protocols.items[i].metadata.data,
                                  (int32_t)member->protocols.items[i].metadata.size};
    return (struct bytes){NULL, 0};
}

void classic_add_topics(const struct group *group, struct read_topics *topics)
{
    struct classic_member *member;
    struct bytes last = {NULL, 0};
    if (!group->classic.protocol_type || strcmp(group->classic.protocol_type, "consumer") != 0)
        return;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);) {
        struct bytes metadata = classic_metadata(group, member);
        if (member->pending || (last.size > 0 && metadata.size == last.size &&
                                memcmp(metadata.data, last.data, (size_t)last.size) == 0))
            continue; /* As a rule all say the same. */
        struct arena arena = {.limit = 64 * 1024 + (size_t)metadata.size * 16};
        const struct consumer_protocol_subscription *subscription =
            consumer_subscription_read(metadata, &arena);
        topics->all |= !subscription; /* Nobody knows what it reads, so its offsets stay. */
        for (int32_t i = 0; subscription && i < subscription->topics.count; i++)
            map_put_str(&topics->names, subscription->topics.items[i], member);
        arena_free(&arena);
        last = metadata;
    }
}

/* ---- answers ---- */

/* Who joins looks for the coordinator anew at either word. Sarama and KafkaJS give up at the other one. */
static int16_t in_words_of_members(int16_t error)
{
    return error == KE_COORDINATOR_NOT_AVAILABLE ? KE_NOT_COORDINATOR : error;
}

void classic_refuse_join(struct request *request, int16_t error, struct str member_id)
{
    struct join_group_response *response = wire_new(&request->arena, join_group_response);
    response->error_code = in_words_of_members(error);
    response->member_id = member_id;
    response->protocol_name = request->version >= 7 ? STR_NULL : STR("");
    request_reply(request, response);
}

static void put_members(const struct group *group, struct arena *arena, struct join_group_response *response)
{
    struct classic_member *member;
    int32_t count = 0;
    wire_array(arena, &response->members, join_group_response_member, classic_size(group));
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        if (!member->pending)
            response->members.items[count++] = (struct join_group_response_member){
                str_of(member->id), str_of(member->instance_id), classic_metadata(group, member)};
}

void classic_tell(struct request *request, const struct classic_member *member, bool back)
{
    struct group *group = member->group;
    const struct classic *classic = &group->classic;
    bool leads = classic->leader == member, hidden = back && leads && request->version < 9;
    struct join_group_response *response = wire_new(&request->arena, join_group_response);
    response->generation_id = classic->generation;
    response->protocol_type = str_of(classic->protocol_type);
    response->protocol_name = str_of(classic->protocol ? classic->protocol : "");
    response->leader = classic->leader && !hidden ? str_of(classic->leader->id) : STR("");
    response->member_id = str_of(member->id);
    response->skip_assignment = back && leads;
    if (leads && !hidden)
        put_members(group, &request->arena, response);
    coordinator_reply(group->groups->shard, request, response);
}

void classic_answer_join(struct classic_member *member, int16_t error)
{
    struct request *request = member->join;
    if (!request)
        return;
    member->join = NULL;
    if (error)
        classic_refuse_join(request, error, error == KE_UNKNOWN_MEMBER_ID ? STR("") : str_of(member->id));
    else
        classic_tell(request, member, false);
}

void classic_reply_sync(struct request *request, const struct classic_member *member, int16_t error)
{
    struct sync_group_response *response = wire_new(&request->arena, sync_group_response);
    response->error_code = in_words_of_members(error);
    if (has_bug(BUG_SYNC_FATAL) && error == KE_REBALANCE_IN_PROGRESS)
        response->error_code = KE_INVALID_REQUEST;
    if (error) {
        request_reply(request, response);
        return;
    }
    response->protocol_type = str_of(member->group->classic.protocol_type);
    response->protocol_name = str_of(member->group->classic.protocol);
    response->assignment = (struct bytes){member->assignment.data, (int32_t)member->assignment.size};
    if (has_bug(BUG_ASSIGNMENT_CUT))
        response->assignment.size /= 2;
    coordinator_reply(member->group->groups->shard, request, response);
}

void classic_answer_sync(struct classic_member *member, int16_t error)
{
    struct request *request = member->sync;
    if (!request)
        return;
    member->sync = NULL;
    classic_reply_sync(request, member, error);
}
