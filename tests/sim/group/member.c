/* member.c - see member.h. */
#include "tests/sim/group/member.h"

#include "tests/sim/broker.h"

#include <stdio.h>

enum { CALL_MS = 4000, LIFE_MS = 12000, PAUSE_MS = 15000, COMMIT_MS = 1500, HOLDINGS_MAX = 30 };

struct member_name member_name(const struct member *member)
{
    return (struct member_name){member->group, member->client.process.machine->number, member->epoch};
}

static struct world *world_of(const struct member *member)
{
    return member->client.process.world;
}

struct holding *member_holding(const struct member *member, size_t i)
{
    return member->client.partitions.items[i]->state;
}

struct str member_instance(const struct member *member)
{
    return member->instance[0] ? str_of(member->instance) : STR_NULL;
}

bool member_reads(const struct member *member, const struct known *known)
{
    return !member->porter || !plan_is_for_copies(&world_of(member)->plan, known->topic);
}

/* All that there may be. */
struct str *member_topics(const struct member *member, struct arena *arena, int32_t *count)
{
    *count = world_of(member)->plan.topics - (member->porter != NULL); /* Copies are not copied again. */
    struct str *topics = arena_alloc(arena, (size_t)*count * sizeof *topics);
    for (int i = 0; i < *count; i++)
        topics[i] = str_of(plan_topic(i));
    return topics;
}

void member_name_itself(struct member *member)
{
    uint8_t random[16];
    struct env *env = &member->client.process.env;
    if (member->id[0])
        return;
    env->ops->random(env, random, sizeof random);
    uuid_print(uuid_make(random), member->id);
}

/* ---- the coordinator ---- */

void member_speak(struct member *member, int64_t in_ms)
{
    timer_set(&member->client.timers, &member->speak, client_now(&member->client) + in_ms);
}

static void on_coordinator(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct find_coordinator_response *response = body;
    (void)arena;
    member->looking = false;
    if (member->client.process.dead)
        return;
    if (err || response->coordinators.items[0].error_code) {
        member_speak(member, MEMBER_RETRY_MS);
        return;
    }
    member->coordinator = response->coordinators.items[0].node_id;
    peer_move(&member->link, world_of(member)->machines[member->coordinator].host, BROKER_PORT);
    member_speak(member, 0);
}

static void look_for_coordinator(struct member *member)
{
    struct arena arena = {0};
    struct find_coordinator_request *request = wire_new(&arena, find_coordinator_request);
    struct str key = str_of(plan_group(member->group));
    request->key_type = COORDINATOR_GROUP;
    request->coordinator_keys.items = &key;
    request->coordinator_keys.count = 1;
    member->looking = true;
    peer_call(client_peer(&member->client, client_any_node(&member->client)),
              &(struct call){on_coordinator, member, API_FIND_COORDINATOR, 4, CALL_MS}, request);
    arena_free(&arena);
}

static void on_speak(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, speak);
    if (member->asking || member->looking)
        return; /* The answer goes on. */
    if (member->coordinator)
        member->protocol->speak(member);
    else
        look_for_coordinator(member);
}

void member_ask(struct member *member, const struct call *call, const void *request)
{
    member->asking = true;
    member->asked_us = world_of(member)->now_us;
    peer_call(&member->link, call, request);
}

static bool has_moved(enum err err, int16_t error)
{
    return err || error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE;
}

bool member_answered(struct member *member, enum err err, int16_t error)
{
    member->asking = false;
    if (member->client.process.dead)
        return false;
    if (err || error)
        world_say(world_of(member), "%s: %s in epoch %d is told %s", plan_group(member->group),
                  member->client.process.machine->host, member->epoch,
                  err ? err_text(err) : kafka_error_name(error));
    if (has_moved(err, error))
        member->coordinator = 0;
    else if (error == KE_FENCED_INSTANCE_ID)
        member_ends(member);
    else if (error != KE_COORDINATOR_LOAD_IN_PROGRESS)
        return true;
    member_speak(member, MEMBER_RETRY_MS);
    return false;
}

void member_heard(struct member *member)
{
    const struct plan *plan = &world_of(member)->plan;
    struct member_name name = member_name(member);
    int64_t patience_ms =
        plan->group_session_ms < plan->rebalance_ms ? plan->group_session_ms : plan->rebalance_ms;
    if (member->asked_us <= world_of(member)->truth->undeleted_us)
        return;

    shares_heard(world_of(member), &name, member->coordinator,
                 *member->instance ? member->asked_us : INT64_MAX,
                 member->asked_us + (patience_ms - 1) * 1000); /* Its clock is coarser. */
}

/* ---- committing ---- */

struct commits {
    struct member *member;
    struct member_name name;
    size_t count;
    struct {
        struct place place;
        uint64_t number;
        int64_t offset;
    } list[HOLDINGS_MAX];
};

static void on_committed(void *context, enum err err, void *body, struct arena *arena)
{
    struct commits *commits = context;
    struct member *member = commits->member;
    const struct offset_commit_response *response = body;
    (void)arena;
    for (size_t i = 0; !err && i < commits->count; i++) {
        int16_t error = response->topics.items[i].partitions.items[0].error_code;
        struct place place = commits->list[i].place;
        shares_committed(world_of(member), &commits->name, place, commits->list[i].number,
                         error ? COMMIT_REFUSED : COMMIT_DONE);
        struct lane *lane = feed_find(&member->client, place.topic_id, place.index);
        if (lane && !error && commits->name.epoch == member->epoch)
            ((struct holding *)(void *)lane)->committed = commits->list[i].offset;
        if (has_moved(OK, error) && !member->asking)
            member->coordinator = 0;
    }
    mem_free(commits);
}

static void put_commit(struct member *member, struct holding *holding, struct arena *arena,
                       struct offset_commit_request_topic *topic, struct commits *commits)
{
    struct place place = holding->lane.known->place;
    topic->topic_id = place.topic_id;
    topic->name = str_of(holding->lane.known->topic);
    wire_array(arena, &topic->partitions, offset_commit_request_partition, 1);
    topic->partitions.items[0].partition_index = place.index;
    topic->partitions.items[0].committed_offset = holding->lane.next;
    topic->partitions.items[0].committed_leader_epoch = holding->lane.epoch;
    topic->partitions.items[0].committed_metadata = STR("");
    uint64_t number = shares_commit(world_of(member), &commits->name, place, holding->lane.next);
    commits->list[commits->count].place = place;
    commits->list[commits->count].number = number;
    commits->list[commits->count++].offset = holding->lane.next;
}

static void commit(struct member *member)
{
    struct arena arena = {0};
    struct commits *commits = mem_zalloc(sizeof *commits);
    struct offset_commit_request *request = wire_new(&arena, offset_commit_request);
    size_t count = member->client.partitions.count;
    commits->member = member;
    commits->name = member_name(member);
    request->group_id = str_of(plan_group(member->group));
    request->member_id = str_of(member->id);
    request->group_instance_id = member_instance(member);
    request->generation_id_or_member_epoch = member->epoch;
    wire_array(&arena, &request->topics, offset_commit_request_topic, (int32_t)count);
    for (size_t i = 0; i < count && commits->count < HOLDINGS_MAX; i++) {
        struct holding *holding = member_holding(member, i);
        if (holding->owned && holding->lane.next > holding->committed)
            put_commit(member, holding, &arena, &request->topics.items[commits->count], commits);
    }
    request->topics.count = (int32_t)commits->count;
    if (commits->count && member->coordinator)
        peer_call(&member->link,
                  &(struct call){on_committed, commits, API_OFFSET_COMMIT, member->by_name ? 9 : 10, CALL_MS},
                  request);
    else
        mem_free(commits);
    arena_free(&arena);
}

static void on_commit(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, commit);
    if (member->porter)
        porter_work(member->porter);
    else
        commit(member);
    timer_set(&member->client.timers, timer,
              client_now(&member->client) + 1 + (int64_t)world_draw(world_of(member), COMMIT_MS));
}

/* ---- beginning where the group is ---- */

struct question {
    struct member *member;
    struct member_name name;
    struct place place;
};

static void on_offset(void *context, enum err err, void *body, struct arena *arena)
{
    struct question question = *(struct question *)context;
    struct member *member = question.member;
    const struct offset_fetch_response *response = body;
    (void)arena;
    mem_free(context);
    struct lane *lane = feed_find(&member->client, question.place.topic_id, question.place.index);
    struct holding *holding = (struct holding *)(void *)lane;
    if (!lane)
        return;
    holding->asking = false;
    if (member->client.process.dead || !holding->owned || question.name.epoch != member->epoch)
        return;
    int16_t error = err ? KE_NETWORK_EXCEPTION : response->groups.items[0].error_code;
    if (!error)
        error = response->groups.items[0].topics.items[0].partitions.items[0].error_code;
    if (error) {
        lane->retry_ms = client_now(&member->client) + MEMBER_RETRY_MS;
        client_refresh(&member->client, MEMBER_RETRY_MS);
        return;
    }
    int64_t offset = response->groups.items[0].topics.items[0].partitions.items[0].committed_offset;
    lane->epoch = response->groups.items[0].topics.items[0].partitions.items[0].committed_leader_epoch;
    if (lane->epoch > lane->known->epoch) { /* KIP-320: the leader that it knows may not have so much. */
        lane->known->epoch = lane->epoch;
        lane->known->leader = -1;
        client_refresh(&member->client, 0);
    }
    shares_begin(world_of(member), &question.name, question.place, offset);
    lane->next = offset < 0 ? 0 : offset;
    holding->committed = lane->next;
}

static void ask_for_offset(struct member *member, struct holding *holding)
{
    struct arena arena = {0};
    struct offset_fetch_request *request = wire_new(&arena, offset_fetch_request);
    struct question *question = mem_alloc(sizeof *question);
    *question = (struct question){member, member_name(member), holding->lane.known->place};
    wire_array(&arena, &request->groups, offset_fetch_request_group, 1);
    struct offset_fetch_request_group *group = &request->groups.items[0];
    group->group_id = str_of(plan_group(member->group));
    if (member->protocol != &classic_protocol) {
        group->member_id = str_of(member->id);
        group->member_epoch = member->epoch;
    }
    wire_array(&arena, &group->topics, offset_fetch_request_group_topic, 1);
    group->topics.items[0].name = str_of(holding->lane.known->topic);
    group->topics.items[0].topic_id = question->place.topic_id;
    group->topics.items[0].partition_indexes.items = &question->place.index;
    group->topics.items[0].partition_indexes.count = 1;
    request->require_stable = true;
    holding->asking = true;
    peer_call(&member->link,
              &(struct call){on_offset, question, API_OFFSET_FETCH, member->by_name ? 9 : 10, CALL_MS},
              request);
    arena_free(&arena);
}

static void on_batch(struct feed *feed, struct lane *lane, const struct record_batch *batch)
{
    struct member *member = (struct member *)(void *)feed->client;
    struct member_name name = member_name(member);
    shares_read(world_of(member), &name, lane->known->place, batch_next_offset(batch));
}

/* ---- what it has ---- */

static void give_up(struct member *member, struct holding *holding)
{
    struct member_name name = member_name(member);
    if (holding->owned)
        shares_drop(world_of(member), &name, holding->lane.known->place);
    holding->owned = false;
    holding->lane.next = -1;
}

static bool is_assigned(const struct member *member, const struct known *known)
{
    return pset_has(&member->assigned,
                    (struct group_partition){known->place.topic_id, known->place.index, 0});
}

void member_has(struct member *member, struct partition_set *set)
{
    bool all_kept = true;
    struct partition_set before = member->assigned;
    member->assigned = *set;
    *set = before;
    for (size_t i = 0; i < member->client.partitions.count; i++)
        all_kept &=
            !member_holding(member, i)->owned || is_assigned(member, member->client.partitions.items[i]);
    if (!all_kept && !member->porter)
        commit(member); /* The next one begins there. */
    for (size_t i = 0; i < member->client.partitions.count; i++)
        if (!is_assigned(member, member->client.partitions.items[i]))
            give_up(member, member_holding(member, i));
    pset_free(set);
}

void member_starts_over(struct member *member)
{
    for (size_t i = 0; i < member->client.partitions.count; i++)
        member_holding(member, i)->lane.next = -1;
}

void member_falls_out(struct member *member, int32_t epoch)
{
    struct partition_set none = {0};
    tasks_free(&member->tasks);
    member_has(member, &none);
    member->epoch = epoch;
    member->told = false;
}

static void turn(struct client *client)
{
    struct member *member = (struct member *)(void *)client;
    for (size_t i = 0; i < client->partitions.count && member->epoch > 0; i++) {
        struct holding *holding = member_holding(member, i);
        if (!is_assigned(member, client->partitions.items[i]))
            continue;
        if (!holding->owned) {
            struct member_name name = member_name(member);
            shares_take(client->process.world, &name, client->partitions.items[i]->place);
            holding->owned = true;
            holding->turn = ++member->turns;
        }
        if (holding->lane.next < 0 && !holding->asking && member->coordinator &&
            holding->lane.retry_ms <= client_now(client))
            ask_for_offset(member, holding);
    }
    feed_turn(&member->feed);
}

/* ---- life ---- */

void member_ends(struct member *member)
{
    member->client.process.dead = true;
}

static void on_life(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, life);
    struct world *world = world_of(member);
    struct machine *machine = member->client.process.machine;
    timer_set(&member->client.timers, timer,
              client_now(&member->client) + 1 + (int64_t)world_draw(world, LIFE_MS));
    if (world->quiet)
        return;
    switch (world_draw(world, 4)) {
    case 0:
        world_say(world, "%s: %s leaves", plan_group(member->group), machine->host);
        member->leaving = true;
        member_speak(member, 0);
        break;
    case 1: member_ends(member); break;
    case 2:
        world_say(world, "%s: %s stands still", plan_group(member->group), machine->host);
        machine->paused_until_us = world->now_us + (int64_t)world_draw(world, PAUSE_MS * 1000);
        break;
    default: break;
    }
}

static void *meet(struct client *client, struct known *known)
{
    struct holding *holding = mem_zalloc(sizeof *holding);
    (void)client;
    holding->lane.known = known;
    holding->lane.next = -1;
    return holding;
}

static void leave(struct client *client, struct known *known)
{
    give_up((struct member *)(void *)client, known->state);
    mem_free(known->state);
}

static void destroy(struct client *client)
{
    struct member *member = (struct member *)(void *)client;
    peer_free(&member->link);
    if (member->porter)
        porter_free(member->porter);
    pset_free(&member->assigned);
    tasks_free(&member->tasks);
    pset_free(&member->shared);
    buf_free(&member->given);
    shares_gone(client->process.world, client->process.machine->number);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct member *member = (const struct member *)(const void *)machine->process;
    if (!member || member->epoch <= 0 || member->leaving) {
        buf_printf(why, "%s is not in its group", machine->host);
        return false;
    }
    for (size_t i = 0; i < member->client.partitions.count; i++) {
        const struct holding *holding = member_holding(member, i);
        int64_t end = truth_end(machine->world, holding->lane.known->place);
        if (!holding->owned || (holding->lane.next == end && holding->committed == end))
            continue;
        buf_printf(why, "%s in %s has read %lld and committed %lld of %lld", machine->host,
                   plan_group(member->group), (long long)holding->lane.next, (long long)holding->committed,
                   (long long)end);
        return false;
    }
    return true;
}

/* The last ones are copiers, in a group of their own. */
int member_group(const struct machine *machine)
{
    const struct plan *plan = &machine->world->plan;
    bool copies = machine->number > client_last_member(machine->world) - plan->copiers;
    return copies ? plan->groups : machine->number % plan->groups;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {meet, leave, turn, destroy};
    struct world *world = machine->world;
    struct member *member = mem_zalloc(sizeof *member);
    struct client *client = &member->client;
    client_start(client, machine, &ops);
    member->feed = (struct feed){.client = client, .on_batch = on_batch};
    peer_init(&member->link, &client->process.env, &client->timers, &client->scratch, machine->host, 0,
              machine->host);
    member->group = member_group(machine);
    bool copies = member->group == world->plan.groups;
    if (copies)
        member->porter = porter_new(member);
    member->feed.committed_only = copies || world_draw(world, 2);
    bool consumer = world->plan.protocols == PROTOCOLS_NEW ||
                    (world->plan.protocols == PROTOCOLS_BOTH && machine->number % 2);
    bool streams = world->plan.streams && member->group == 0;
    member->protocol = streams ? &streams_protocol : consumer ? &consumer_protocol : &classic_protocol;
    if (machine->number % 3 == 0 && !streams)
        snprintf(member->instance, sizeof member->instance, "i%d", machine->number);
    member->by_name = !world->plan.admin && world_draw(world, 2);
    member->speak.fire = on_speak;
    member->commit.fire = on_commit;
    member->life.fire = on_life;
    member_speak(member, 0);
    timer_set(&client->timers, &member->commit, client_now(client) + 1);
    timer_set(&client->timers, &member->life,
              client_now(client) + 1 + (int64_t)world_draw(world, 2 * LIFE_MS));
}

const struct role member_role = {start, is_done, true};
