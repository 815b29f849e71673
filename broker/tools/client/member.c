/* member.c - see member.h. */
#include "broker/tools/client/member.h"

#include "broker/tools/client/cluster.h"
#include "common/minmax.h"
#include "common/sort.h"
#include "protocol/list_offsets.h"

#include <stdio.h>

enum { RETRY_MS = 50, COMMIT_MS = 1000, REBALANCE_MS = 60000, LEAVE_MS = 10000 };

static struct client *client_of_member(const struct member *member)
{
    return member->reader->routes->client;
}

void member_init(struct member *member, struct reader *reader, const char *group, struct when from)
{
    uint8_t random[16];
    *member = (struct member){
        .reader = reader, .group = group, .from = from, .until_ms = INT64_MAX, .coordinator = -1};
    reader->shared = reader->routes->fickle = true;
    struct env *env = &client_of_member(member)->shell.env;
    env->ops->random(env, random, sizeof random);
    uuid_print(uuid_make(random), member->id);
}

void member_subscribe(struct member *member, struct routed_topic *routed, bool until_end)
{
    struct member_topic *topic = vec_add(&member->topics);
    topic->topic = routed;
    topic->count = routed->count;
    map_put_str(&member->positions, str_of(routed->name), (void *)(uintptr_t)member->topics.count);
    member->told = false;
    if (until_end) {
        topic->ends = mem_alloc((size_t)topic->count * sizeof *topic->ends);
        routes_offsets(member->reader->routes, topic->topic, OFFSET_LATEST, topic->ends);
    }
}

/* ---- questions to the coordinator ---- */

void *member_ask(struct member *member, int16_t key, int16_t version, const void *request,
                 struct arena *arena)
{
    void *response;
    if (!client_ask(client_of_member(member), member->coordinator, key, version, request, arena, &response))
        return response;
    member->coordinator = -1;
    member->retry_ms = client_now(client_of_member(member)) + RETRY_MS;
    return NULL;
}

static void start_anew(struct member *member)
{
    fprintf(stderr, "cairn: this consumer was removed from the group; records since its last offset commit "
                    "will be consumed again\n");
    for (size_t i = 0; i < member->claims.count; i++)
        if (member->claims.items[i].reading)
            reader_remove(member->reader, member->claims.items[i].reading);
    member->claims.count = member->wanted.count = 0;
    member->epoch = 0;
    member->beat_ms = 0;
}

bool member_is_fine(struct member *member, int16_t error, struct str message)
{
    int64_t now = client_now(client_of_member(member));
    if (error == KE_GROUP_ID_NOT_FOUND &&
        member->epoch > 0) /* Who joins hears it of a group of another type. */
        error = KE_UNKNOWN_MEMBER_ID;
    switch (error) {
    case KE_NONE: return true;
    case KE_UNKNOWN_MEMBER_ID:
    case KE_ILLEGAL_GENERATION:
    case KE_FENCED_MEMBER_EPOCH: start_anew(member); return false;
    case KE_STALE_MEMBER_EPOCH: member->beat_ms = now; return false; /* The answer that told it got lost. */
    case KE_NOT_COORDINATOR: member->coordinator = -1; break;
    case KE_REBALANCE_IN_PROGRESS:
    case KE_UNSTABLE_OFFSET_COMMIT: break;
    default:
        if (routes_heal(error))
            member->coordinator = -1;
        else if (!member->reader->failure.size)
            buf_printf(&member->reader->failure, "group %s: %s%s%.*s", member->group, kafka_error_name(error),
                       message.size > 0 ? ": " : "", STR_ARG(message));
    }
    member->retry_ms = now + RETRY_MS;
    return false;
}

/* ---- what the coordinator wants ---- */

static const struct member_topic *subscription(const struct member *member, struct str name)
{
    uintptr_t position = (uintptr_t)map_get_str(&member->positions, name);
    return position ? &member->topics.items[position - 1] : NULL;
}

struct routed_topic *member_topic(const struct member *member, struct uuid id)
{
    const struct routed_topic *topic = routes_topic_by_id(member->reader->routes, id);
    return topic ? member_topic_named(member, str_of(topic->name)) : NULL;
}

struct str *member_topic_names(const struct member *member, struct arena *arena)
{
    struct str *names = arena_alloc(arena, member->topics.count * sizeof *names);
    for (size_t i = 0; i < member->topics.count; i++)
        names[i] = str_of(member->topics.items[i].topic->name);
    return names;
}

struct routed_topic *member_topic_named(const struct member *member, struct str name)
{
    const struct member_topic *subscribed = subscription(member, name);
    return subscribed ? subscribed->topic : NULL;
}

static int compare_claims(const void *a, const void *b)
{
    const struct claim *one = a, *other = b;
    int order = memcmp(&one->id, &other->id, sizeof one->id);
    return order ? order : compare_ints(one->partition, other->partition);
}

/* Searches the first `count` claims, which must be sorted. */
static struct claim *find_claim(const struct member *member, size_t count, struct partition_key key)
{
    struct claim sought = {.id = key.topic_id, .partition = key.index};
    return sort_find(&sought, member->claims.items, count, sizeof sought, compare_claims);
}

/* How many claims, from this one on, are to partitions of its topic. */
static int32_t claims_to_topic(const struct member *member, size_t first)
{
    size_t end = first;
    while (end < member->claims.count &&
           uuid_eq(member->claims.items[end].id, member->claims.items[first].id))
        end++;
    return (int32_t)(end - first);
}

static void put_owned(const struct member *member, struct arena *arena,
                      struct consumer_group_heartbeat_request *request)
{
    int32_t most = (int32_t)member->claims.count;
    wire_array(arena, &request->topic_partitions, consumer_group_heartbeat_request_topic_partition, most);
    request->topic_partitions.count = 0;
    for (size_t at = 0; at < member->claims.count;) {
        struct consumer_group_heartbeat_request_topic_partition *out =
            &request->topic_partitions.items[request->topic_partitions.count++];
        out->topic_id = member->claims.items[at].id;
        out->partitions.count = claims_to_topic(member, at);
        out->partitions.items = arena_alloc(arena, (size_t)out->partitions.count * sizeof(int32_t));
        for (int32_t i = 0; i < out->partitions.count; i++)
            out->partitions.items[i] = member->claims.items[at++].partition;
    }
}

/* All that there is to say stands in each report that says anything: then none depends on those before it. */
static struct consumer_group_heartbeat_request *make_report(const struct member *member, struct arena *arena)
{
    struct consumer_group_heartbeat_request *request = wire_new(arena, consumer_group_heartbeat_request);
    request->group_id = str_of(member->group);
    request->member_id = str_of(member->id);
    request->member_epoch = member->epoch;
    if (member->epoch < 0 || (member->epoch > 0 && member->told))
        return request;
    request->rebalance_timeout_ms = REBALANCE_MS;
    request->subscribed_topic_names.count = (int32_t)member->topics.count;
    request->subscribed_topic_names.items = member_topic_names(member, arena);
    put_owned(member, arena, request);
    return request;
}

static void heartbeat(struct member *member)
{
    struct arena arena = {0};
    const struct consumer_group_heartbeat_response *response =
        member_ask(member, API_CONSUMER_GROUP_HEARTBEAT, 1, make_report(member, &arena), &arena);
    member->told = false;
    if (response && response->error_code == KE_UNSUPPORTED_VERSION && member->protocol == MEMBER_ANY &&
        member->epoch == 0) {
        member->protocol = MEMBER_CLASSIC;
    } else if (response && member_is_fine(member, response->error_code, response->error_message)) {
        member->told = true;
        member->epoch = response->member_epoch;
        member->beat_ms = client_now(client_of_member(member)) + response->heartbeat_interval_ms;
        member->moving |= response->assignment != NULL;
        if (response->assignment)
            member->wanted.count = 0;
        for (int32_t t = 0; response->assignment && t < response->assignment->topic_partitions.count; t++)
            for (int32_t p = 0; p < response->assignment->topic_partitions.items[t].partitions.count; p++)
                vec_push(&member->wanted,
                         ((struct partition_key){
                             response->assignment->topic_partitions.items[t].topic_id,
                             response->assignment->topic_partitions.items[t].partitions.items[p]}));
    }
    arena_free(&arena);
}

static void report(struct member *member)
{
    if (member->protocol == MEMBER_CLASSIC)
        member_classic_report(member);
    else
        heartbeat(member);
}

/* ---- how far we are ---- */

static void give_up(struct member *member)
{
    for (size_t i = 0; i < member->claims.count; i++)
        member->claims.items[i].is_wanted = false;
    for (size_t i = 0; i < member->wanted.count; i++) {
        struct claim *claim = find_claim(member, member->claims.count, member->wanted.items[i]);
        if (claim)
            claim->is_wanted = true;
    }

    for (size_t i = 0; i < member->claims.count; i++) {
        struct claim *claim = &member->claims.items[i];
        if (claim->reading)
            claim->position = claim->reading->given;
        if (claim->reading && !claim->is_wanted) {
            reader_remove(member->reader, claim->reading);
            claim->reading = NULL;
        }
    }
}

static struct offset_commit_request *make_commit(const struct member *member, struct arena *arena)
{
    struct offset_commit_request *request = wire_new(arena, offset_commit_request);
    request->group_id = str_of(member->group);
    request->member_id = str_of(member->classic.id ? member->classic.id : member->id);
    request->generation_id_or_member_epoch = member->epoch;
    wire_array(arena, &request->topics, offset_commit_request_topic, (int32_t)member->claims.count);
    request->topics.count = 0;
    for (size_t at = 0; at < member->claims.count;) {
        struct offset_commit_request_topic *topic = &request->topics.items[request->topics.count];
        int32_t count = claims_to_topic(member, at);
        topic->topic_id = member->claims.items[at].id;
        wire_array(arena, &topic->partitions, offset_commit_request_partition, count);
        topic->partitions.count = 0;
        for (int32_t i = 0; i < count; i++) {
            const struct claim *claim = &member->claims.items[at++];
            if (claim->position == claim->committed)
                continue;
            struct offset_commit_request_partition *out = &topic->partitions.items[topic->partitions.count++];
            out->partition_index = claim->partition;
            out->committed_offset = claim->position;
        }
        request->topics.count += topic->partitions.count > 0;
    }
    return request;
}

/* Nothing is left of a topic that was deleted. */
static bool is_settled(struct member *member, int16_t error)
{
    return error == KE_UNKNOWN_TOPIC_ID || error == KE_UNKNOWN_TOPIC_OR_PARTITION ||
           member_is_fine(member, error, STR_NULL);
}

static void note_committed(struct member *member)
{
    size_t kept = 0;
    for (size_t i = 0; i < member->claims.count; i++) {
        struct claim claim = member->claims.items[i];
        claim.committed = claim.position;
        if (claim.reading)
            member->claims.items[kept++] = claim;
        else
            member->told = false;
    }
    member->claims.count = kept;
}

/* true: the group knows how far we are, and what was given up is no longer ours. */
static bool commit(struct member *member)
{
    struct arena arena = {0};
    bool done = member->flush(member->reader->context);
    const struct offset_commit_request *request = make_commit(member, &arena);
    if (done && request->topics.count && !member->peeks) {
        const struct offset_commit_response *response =
            member_ask(member, API_OFFSET_COMMIT, 10, request, &arena);
        done = response != NULL;
        for (int32_t t = 0; done && t < response->topics.count; t++)
            for (int32_t p = 0; done && p < response->topics.items[t].partitions.count; p++)
                done = is_settled(member, response->topics.items[t].partitions.items[p].error_code);
    }
    if (done) {
        note_committed(member);
        member->commit_ms = client_now(client_of_member(member)) + COMMIT_MS;
    }
    arena_free(&arena);
    return done;
}

/* ---- where the group is ---- */

static int compare_fetched_topics(const void *a, const void *b)
{
    const struct offset_fetch_response_group_topic *one = a, *other = b;
    return str_cmp(one->name, other->name);
}

static int compare_fetched_partitions(const void *a, const void *b)
{
    const struct offset_fetch_response_group_topic_partition *one = a, *other = b;
    return compare_ints(one->partition_index, other->partition_index);
}

/* By what fetch_committed() has returned; -1: the group has no offset there. */
static int64_t committed_offset(const struct offset_fetch_response_group *group, const char *name,
                                int32_t index)
{
    const struct offset_fetch_response_group_topic named = {.name = str_of(name)}, *topic;
    const struct offset_fetch_response_group_topic_partition numbered = {.partition_index = index},
                                                             *partition = NULL;

    topic = sort_find(&named, group->topics.items, (size_t)max_of(group->topics.count, 0), sizeof named,
                      compare_fetched_topics);
    if (topic && topic->partitions.count > 0)
        partition = sort_find(&numbered, topic->partitions.items, (size_t)topic->partitions.count,
                              sizeof numbered, compare_fetched_partitions);
    return partition ? partition->committed_offset : -1;
}

/* Of all partitions of all our topics, sorted; NULL: not now. */
static const struct offset_fetch_response_group *fetch_committed(struct member *member, struct arena *arena)
{
    struct offset_fetch_request *request = wire_new(arena, offset_fetch_request);
    wire_array(arena, &request->groups, offset_fetch_request_group, 1);
    request->require_stable = true;
    request->groups.items[0].group_id = str_of(member->group);
    if (member->protocol != MEMBER_CLASSIC) {
        request->groups.items[0].member_id = str_of(member->id);
        request->groups.items[0].member_epoch = member->epoch;
    }
    request->groups.items[0].topics.count = -1;
    const struct offset_fetch_response *response = member_ask(member, API_OFFSET_FETCH, 9, request, arena);
    if (!response || response->groups.count != 1 ||
        !member_is_fine(member, response->groups.items[0].error_code, STR_NULL))
        return NULL;
    const struct offset_fetch_response_group *group = &response->groups.items[0];
    for (int32_t t = 0; t < group->topics.count; t++)
        for (int32_t p = 0; p < group->topics.items[t].partitions.count; p++)
            if (!member_is_fine(member, group->topics.items[t].partitions.items[p].error_code, STR_NULL))
                return NULL;

    sort_array(&group->topics, compare_fetched_topics);
    for (int32_t t = 0; t < group->topics.count; t++)
        sort_array(&group->topics.items[t].partitions, compare_fetched_partitions);
    return group;
}

/* What take_on() has looked up. */
struct lookups {
    struct arena arena;
    const struct offset_fetch_response_group *group;
    const struct routed_topic *topic; /* An assignment names one topic after the other. */
    int64_t *starts;                  /* Where a group without offsets begins in its partitions. */
    int32_t count;
};

static int64_t default_start(struct member *member, struct lookups *lookups, struct routed_topic *topic,
                             int32_t partition)
{
    if (lookups->topic != topic || partition >= lookups->count) {
        lookups->topic = topic;
        lookups->count = topic->count;
        lookups->starts = arena_alloc(&lookups->arena, (size_t)topic->count * sizeof *lookups->starts);
        routes_places(member->reader->routes, topic, member->from, lookups->starts);
    }
    return lookups->starts[partition];
}

static void begin(struct member *member, struct lookups *lookups, struct routed_topic *topic,
                  struct partition_key wanted)
{
    int64_t committed = committed_offset(lookups->group, topic->name, wanted.index), until = INT64_MAX;
    int64_t start = committed < 0 ? default_start(member, lookups, topic, wanted.index) : committed;
    if (start < 0 || !uuid_eq(topic->id, wanted.topic_id)) /* Its topic is gone. */
        return;

    const struct member_topic *subscribed = subscription(member, str_of(topic->name));
    if (subscribed->ends)
        until = wanted.index < subscribed->count ? subscribed->ends[wanted.index] : 0;
    vec_push(&member->claims,
             ((struct claim){.id = wanted.topic_id,
                             .partition = wanted.index,
                             .reading = reader_add(member->reader, topic, wanted.index, start, until),
                             .position = start,
                             .committed = committed}));
    member->told = false;
}

/* false: something that we shall have is still missing. */
static bool take_on(struct member *member)
{
    struct lookups lookups = {0};
    size_t sorted = member->claims.count;
    bool complete = true;
    for (size_t i = 0; i < member->wanted.count && complete; i++) {
        struct partition_key wanted = member->wanted.items[i];
        /* An assignment that another member has written may name a partition twice. */
        if (find_claim(member, sorted, wanted) || reader_find(member->reader, wanted))
            continue;

        struct routed_topic *topic = member_topic(member, wanted.topic_id);
        if (topic)
            routes_grow(topic);
        if (!topic || wanted.index >= topic->known) { /* Newer than what we know of the cluster. */
            routes_doubt(member->reader->routes);
            member->retry_ms = client_now(client_of_member(member)) + RETRY_MS;
            complete = false;
        } else if (lookups.group || (lookups.group = fetch_committed(member, &lookups.arena))) {
            begin(member, &lookups, topic, wanted);
        } else {
            complete = false;
        }
    }
    if (member->claims.count > sorted)
        sort_array(&member->claims, compare_claims);
    reader_start(member->reader);
    arena_free(&lookups.arena);
    return complete;
}

/* Has the group, not only we, come to all the ends? */
static void look_for_end(struct member *member)
{
    struct arena arena = {0};
    const struct offset_fetch_response_group *group = fetch_committed(member, &arena);
    bool finished = group != NULL;
    for (size_t i = 0; finished && i < member->topics.count; i++)
        for (int32_t p = 0; finished && p < member->topics.items[i].count; p++)
            finished = member->topics.items[i].ends[p] == 0 ||
                       committed_offset(group, member->topics.items[i].topic->name, p) >=
                           member->topics.items[i].ends[p];
    member->finished = finished;
    if (!finished && group)
        member->retry_ms = client_now(client_of_member(member)) + 2 * RETRY_MS;
    arena_free(&arena);
}

/* ---- turns ---- */

/* All that we have is read up to where it shall end. */
static bool is_through(const struct member *member)
{
    return member->topics.items[0].ends && member->reader->left == 0;
}

int64_t member_due_ms(const struct member *member)
{
    int64_t due = member->beat_ms < member->commit_ms ? member->beat_ms : member->commit_ms;
    if (!member->told || member->moving || is_through(member))
        due = 0;
    return due > member->retry_ms ? due : member->retry_ms;
}

bool member_find_coordinator(struct member *member)
{
    return member->coordinator >= 0 ||
           member_is_fine(member,
                          cluster_coordinator(client_of_member(member), COORDINATOR_OF_GROUP, member->group,
                                              &member->coordinator),
                          STR_NULL);
}

void member_turn(struct member *member)
{
    int64_t now = client_now(client_of_member(member));
    if (now < member_due_ms(member) || !member_find_coordinator(member))
        return;
    if (member->epoch == 0 || now >= member->beat_ms) {
        report(member);
        return;
    }
    give_up(member);
    if ((member->moving || is_through(member) || now >= member->commit_ms) && !commit(member))
        return;
    if (!take_on(member))
        return;
    member->moving = false;
    if (!member->told)
        report(member);
    else if (is_through(member))
        look_for_end(member);
}

bool member_leave(struct member *member)
{
    struct client *client = client_of_member(member);
    int64_t until = client_now(client) + LEAVE_MS;
    bool done = member->epoch == 0;
    member->reader->stopped = true;
    while (!done && client_now(client) < until && member->epoch > 0) {
        while (client_now(client) < member->retry_ms)
            client_turn(client, member->retry_ms);
        if (!member_find_coordinator(member))
            continue;
        if (client_now(client) >= member->beat_ms)
            report(member);
        give_up(member);
        done = commit(member);
        if (!done && !member->flush(member->reader->context))
            break;
    }
    if (member->protocol == MEMBER_CLASSIC) {
        member_classic_leave(member);
    } else if (member->epoch > 0 && member->coordinator >= 0) {
        struct arena arena = {0};
        member->epoch = -1;
        member_ask(member, API_CONSUMER_GROUP_HEARTBEAT, 1, make_report(member, &arena), &arena);
        arena_free(&arena);
    }
    member_free(member);
    return done;
}

void member_free(struct member *member)
{
    for (size_t i = 0; i < member->topics.count; i++)
        mem_free(member->topics.items[i].ends);
    vec_free(&member->topics);
    map_free(&member->positions);
    vec_free(&member->claims);
    vec_free(&member->wanted);
}
