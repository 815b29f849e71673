/* member.c - see member.h. */
#include "broker/tools/client/member.h"

#include "broker/tools/client/cluster.h"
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

struct routed_topic *member_topic(const struct member *member, struct uuid id)
{
    for (size_t i = 0; i < member->topics.count; i++)
        if (uuid_eq(member->topics.items[i].topic->id, id))
            return member->topics.items[i].topic;
    return NULL;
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
    for (size_t i = 0; i < member->topics.count; i++)
        if (str_eq(str_of(member->topics.items[i].topic->name), name))
            return member->topics.items[i].topic;
    return NULL;
}

static struct claim *find_claim(const struct member *member, const struct wanted *wanted)
{
    for (size_t i = 0; i < member->claims.count; i++)
        if (member->claims.items[i].partition == wanted->partition &&
            uuid_eq(member->claims.items[i].id, wanted->topic))
            return &member->claims.items[i];
    return NULL;
}

static bool is_wanted(const struct member *member, const struct claim *claim)
{
    for (size_t i = 0; i < member->wanted.count; i++)
        if (member->wanted.items[i].partition == claim->partition &&
            uuid_eq(member->wanted.items[i].topic, claim->id))
            return true;
    return false;
}

/* Is it the first claim to a partition of its topic? */
static bool is_first(const struct member *member, size_t claim)
{
    for (size_t i = 0; i < claim; i++)
        if (uuid_eq(member->claims.items[i].id, member->claims.items[claim].id))
            return false;
    return true;
}

static void put_owned(const struct member *member, struct arena *arena,
                      struct consumer_group_heartbeat_request *request)
{
    int32_t most = (int32_t)member->claims.count;
    wire_array(arena, &request->topic_partitions, consumer_group_heartbeat_request_topic_partition, most);
    request->topic_partitions.count = 0;
    for (size_t t = 0; t < member->claims.count; t++) {
        if (!is_first(member, t))
            continue;
        struct consumer_group_heartbeat_request_topic_partition *out =
            &request->topic_partitions.items[request->topic_partitions.count++];
        out->topic_id = member->claims.items[t].id;
        out->partitions.items = arena_alloc(arena, member->claims.count * sizeof(int32_t));
        for (size_t i = t; i < member->claims.count; i++)
            if (uuid_eq(member->claims.items[i].id, out->topic_id))
                out->partitions.items[out->partitions.count++] = member->claims.items[i].partition;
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
                vec_push(
                    &member->wanted,
                    ((struct wanted){response->assignment->topic_partitions.items[t].topic_id,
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
    for (size_t i = 0; i < member->claims.count; i++) {
        struct claim *claim = &member->claims.items[i];
        if (claim->reading)
            claim->position = claim->reading->given;
        if (claim->reading && !is_wanted(member, claim)) {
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
    for (size_t t = 0; t < member->claims.count; t++) {
        struct offset_commit_request_topic *topic = &request->topics.items[request->topics.count];
        if (!is_first(member, t))
            continue;
        topic->topic_id = member->claims.items[t].id;
        wire_array(arena, &topic->partitions, offset_commit_request_partition, (int32_t)member->claims.count);
        topic->partitions.count = 0;
        for (size_t i = t; i < member->claims.count; i++) {
            const struct claim *claim = &member->claims.items[i];
            if (!uuid_eq(claim->id, topic->topic_id) || claim->position == claim->committed)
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
    for (size_t i = member->claims.count; done && i-- > 0;) {
        struct claim *claim = &member->claims.items[i];
        claim->committed = claim->position;
        if (claim->reading)
            continue;
        vec_remove(&member->claims, i);
        member->told = false;
    }
    if (done)
        member->commit_ms = client_now(client_of_member(member)) + COMMIT_MS;
    arena_free(&arena);
    return done;
}

/* ---- where the group is ---- */

/* Of all partitions of all our topics; NULL: not now. */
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
    return group;
}

static void begin(struct member *member, struct routed_topic *topic, const struct wanted *wanted,
                  const struct offset_fetch_response_group *group)
{
    int64_t committed = cluster_committed(group, str_of(topic->name), wanted->partition), start = committed,
            until = INT64_MAX;
    if (committed < 0) {
        int64_t *starts = mem_alloc((size_t)topic->count * sizeof *starts);
        routes_places(member->reader->routes, topic, member->from, starts);
        start = starts[wanted->partition];
        mem_free(starts);
    }
    if (start < 0) /* Its topic is gone. */
        return;
    for (size_t i = 0; i < member->topics.count; i++)
        if (member->topics.items[i].topic == topic && member->topics.items[i].ends)
            until = wanted->partition < member->topics.items[i].count
                        ? member->topics.items[i].ends[wanted->partition]
                        : 0;
    vec_push(&member->claims,
             ((struct claim){wanted->topic, wanted->partition,
                             reader_add(member->reader, topic, wanted->partition, start, until), start,
                             committed}));
    member->told = false;
}

/* false: something that we shall have is still missing. */
static bool take_on(struct member *member)
{
    struct arena arena = {0};
    const struct offset_fetch_response_group *group = NULL;
    bool complete = true;
    for (size_t i = 0; i < member->wanted.count && complete; i++) {
        const struct wanted wanted = member->wanted.items[i];
        struct routed_topic *topic = member_topic(member, wanted.topic);
        if (find_claim(member, &wanted))
            continue;
        if (topic)
            routes_grow(topic);
        if (!topic || wanted.partition >= topic->known) { /* Newer than what we know of the cluster. */
            routes_doubt(member->reader->routes);
            member->retry_ms = client_now(client_of_member(member)) + RETRY_MS;
            complete = false;
        } else if (group || (group = fetch_committed(member, &arena))) {
            begin(member, topic, &wanted, group);
        } else {
            complete = false;
        }
    }
    reader_start(member->reader);
    arena_free(&arena);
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
                       cluster_committed(group, str_of(member->topics.items[i].topic->name), p) >=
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
    for (size_t i = 0; i < member->topics.count; i++)
        mem_free(member->topics.items[i].ends);
    vec_free(&member->topics);
    vec_free(&member->claims);
    vec_free(&member->wanted);
    return done;
}
