/* group_test.c - groups of either protocol, and of both: no partition has two readers, and all get theirs,
 * while members come, go and die, change their minds, topics grow, and the coordinator moves. */
#include "tests/unit/group/group_client.h"

#include <criterion/criterion.h>

enum { CLIENTS = 6 };

struct world {
    const enum client_kind *kinds; /* Two, of which each client is one... */
    bool three; /* ...or three. Then members of the classic protocol understand eager ones. */
    struct client clients[CLIENTS];
    int32_t partitions[TOPICS];
};

static size_t draw(size_t limit)
{
    return (size_t)prng_below(&group_world.prng, limit);
}

static void check(const struct world *world)
{
    for (int c = 0; c < CLIENTS; c++)
        for (int other = 0; other < c; other++) {
            struct partition_set both = {0};
            if (!world->clients[c].deaf && !world->clients[other].deaf)
                pset_split(&world->clients[c].owned, &world->clients[other].owned, &both, NULL);
            cr_assert_eq(both.list.count, 0, "seed %llu at %lld ms: %s and %s read partition %d",
                         (unsigned long long)group_world.seed, (long long)group_world.now_ms,
                         world->clients[c].id, world->clients[other].id,
                         both.list.items ? both.list.items[0].index : 0);
            pset_free(&both);
        }
}

static uint32_t some_topics(void)
{
    return 1 + (uint32_t)draw((1 << TOPICS) - 1);
}

static void come(struct world *world, int number)
{
    char instance[] = {(char)('0' + number), 0};
    enum client_kind kind = world->kinds[draw(world->three ? 3 : 2)];
    world->clients[number].range = world->three && kind == CLIENT_COOPERATIVE;
    client_come(&world->clients[number], kind, number < 2 ? instance : "", some_topics());
}

static void disturb(struct world *world)
{
    int number = (int)draw(CLIENTS);
    struct client *client = &world->clients[number];
    size_t topic = draw(TOPICS);
    switch (draw(8)) {
    case 0:
    case 1:
    case 2:
        if (!client->alive)
            come(world, number);
        break;
    case 3:
        if (client->alive)
            client_leave(client, draw(2));
        break;
    case 4:
        client->topics = some_topics();
        client->tell_all = true;
        break;
    case 5:
        if (world->partitions[topic] < 12)
            group_world_topic(topic_names[topic], world->partitions[topic] += 2);
        break;
    case 6: group_world_fail_over(); break;
    default: break;
    }
}

static void pass(struct world *world, int64_t ms)
{
    for (int64_t end = group_world.now_ms + ms; group_world.now_ms < end; group_world_pass(50)) {
        for (int c = 0; c < CLIENTS; c++)
            if (world->clients[c].alive && client_live(&world->clients[c]))
                check(world);
        if (!group_world.calm && draw(40) == 0)
            disturb(world);
    }
}

/* Each partition that a living client wants has a reader, who may commit, and the group says that it is
 * stable. */
static void check_settled(const struct world *world)
{
    const struct group *group = group_find(group_world.groups, STR("g"));
    uint32_t wanted = 0;
    bool new = false;
    for (int c = 0; c < CLIENTS; c++)
        cr_assert(!world->clients[c].refused);
    for (int c = 0; c < CLIENTS; c++)
        if (world->clients[c].alive) {
            wanted |= world->clients[c].topics;
            new |= world->clients[c].kind == CLIENT_CONSUMER;
        }
    if (!wanted)
        return;
    for (int t = 0; t < TOPICS; t++) {
        const struct topic *topic = image_topic(group_world.image, str_of(topic_names[t]));
        for (int32_t p = 0; p < topic->partition_count; p++) {
            int readers = 0;
            for (int c = 0; c < CLIENTS; c++)
                readers += pset_has(&world->clients[c].owned, partition_of(topic->id, p));
            cr_assert_eq(readers, wanted >> t & 1, "seed %llu: partition %d of %s has %d readers",
                         (unsigned long long)group_world.seed, p, topic_names[t], readers);
        }
    }
    cr_assert_str_eq(group_state(group), "Stable", "seed %llu", (unsigned long long)group_world.seed);
    cr_assert_eq(!!group->consumer, new, "seed %llu: the wrong protocol",
                 (unsigned long long)group_world.seed);
}

static void begin(struct world *world, uint64_t seed)
{
    group_world_begin(seed);
    group_world_set("group.consumer.assignment.interval.ms", seed % 2 ? "3000" : "0");
    for (int t = 0; t < TOPICS; t++)
        group_world_topic(topic_names[t], world->partitions[t] = 1 + (int32_t)draw(6));
    come(world, CLIENTS - 1);
}

static void end(struct world *world)
{
    for (int c = 0; c < CLIENTS; c++)
        client_free(&world->clients[c]);
    group_world_end();
}

static void run_with(const enum client_kind *kinds, bool three)
{
    for (uint64_t seed = 0; seed < 60; seed++) {
        struct world world = {.kinds = kinds, .three = three};
        begin(&world, seed);
        pass(&world, 300000);
        group_world.calm = true;
        pass(&world, 120000);
        check_settled(&world);
        end(&world);
    }
}

#define run(one, another) run_with((enum client_kind[]){one, another}, false)

Test(group, the_new_protocol_gives_each_partition_one_reader)
{
    run(CLIENT_CONSUMER, CLIENT_CONSUMER);
}

Test(group, so_does_the_classic_one)
{
    run(CLIENT_EAGER, CLIENT_EAGER);
}

Test(group, so_does_the_classic_one_when_members_keep_what_they_may)
{
    run(CLIENT_COOPERATIVE, CLIENT_COOPERATIVE);
}

Test(group, so_do_both_together)
{
    run(CLIENT_CONSUMER, CLIENT_EAGER);
    run(CLIENT_CONSUMER, CLIENT_COOPERATIVE);
}

Test(group, so_do_all_three_kinds_of_members)
{
    run_with((enum client_kind[]){CLIENT_CONSUMER, CLIENT_EAGER, CLIENT_COOPERATIVE}, true);
}

Test(group, a_new_coordinator_sees_that_a_topic_has_grown)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    struct client *client = &world.clients[CLIENTS - 1];
    begin(&world, 0);
    group_world.calm = true;
    client->topics = 7;
    pass(&world, 10000);
    check_settled(&world);
    group_world_topic("b", 10);
    group_world_fail_over();
    int32_t epoch = client->epoch;
    pass(&world, 10000);
    check_settled(&world);
    cr_assert_gt(client->epoch, epoch);
    group_world_fail_over();
    epoch = client->epoch;
    pass(&world, 10000);
    cr_assert_eq(client->epoch, epoch, "Nothing has changed, so nobody has to stop.");
    end(&world);
}

/* Its heartbeats alone must not keep the others waiting. */
static void check_deaf(enum client_kind kind)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_COOPERATIVE, CLIENT_COOPERATIVE}};
    struct client *deaf = &world.clients[CLIENTS - 1];
    begin(&world, 0);
    group_world.calm = true;
    deaf->topics = 7;
    deaf->deaf = true;
    pass(&world, 10000);
    check_settled(&world);
    client_come(&world.clients[0], kind, "", 7);
    pass(&world, REBALANCE_MS + 3 * SESSION_MS);
    deaf->deaf = false;
    pass(&world, 3 * SESSION_MS);
    check_settled(&world);
    cr_assert_gt(world.clients[0].owned.list.count, 0);
    end(&world);
}

Test(group, nobody_waits_for_a_member_that_does_not_join_again)
{
    check_deaf(CLIENT_COOPERATIVE);
    check_deaf(CLIENT_CONSUMER);
}

static void check_stubborn(bool fail_over)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    struct client *deaf = &world.clients[CLIENTS - 1], *other = &world.clients[0];
    begin(&world, 0);
    group_world.calm = true;
    deaf->topics = 7;
    pass(&world, 10000);
    check_settled(&world);
    deaf->deaf = true;
    client_come(other, CLIENT_CONSUMER, "", 7);
    pass(&world, 10000);
    cr_assert_eq(other->owned.list.count, 0);
    if (fail_over)
        group_world_fail_over();
    pass(&world, REBALANCE_MS + SESSION_MS);
    cr_assert_gt(other->owned.list.count, 0);
    deaf->deaf = false;
    pass(&world, 10000);
    check_settled(&world);
    end(&world);
}

Test(group, nobody_waits_for_a_member_that_gives_nothing_up)
{
    check_stubborn(false);
    check_stubborn(true);
}

Test(group, members_of_the_classic_protocol_must_understand_each_other)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    begin(&world, 0);
    group_world.calm = true;
    client_come(&world.clients[0], CLIENT_EAGER, "", 7);
    pass(&world, 30000);
    check_settled(&world);
    client_come(&world.clients[1], CLIENT_COOPERATIVE, "", 7);
    pass(&world, 30000);
    cr_assert(world.clients[1].refused);
    end(&world);
}

Test(group, one_that_changed_over_while_it_began_can_begin_again)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_EAGER, CLIENT_EAGER}};
    begin(&world, 0);
    group_world.calm = true;
    pass(&world, 1000); /* The first member waits for others. */
    client_come(&world.clients[0], CLIENT_CONSUMER, "", 7);
    pass(&world, 30000);
    check_settled(&world);
    client_leave(&world.clients[CLIENTS - 1], true);
    client_leave(&world.clients[0], true);
    client_come(&world.clients[1], CLIENT_EAGER, "", 7);
    pass(&world, 30000);
    check_settled(&world);
    end(&world);
}

Test(group, those_who_are_left_alone_know_what_they_have_in_common)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_COOPERATIVE, CLIENT_COOPERATIVE}};
    begin(&world, 0);
    world.clients[CLIENTS - 1].range = 2;
    group_world.calm = true;
    pass(&world, 10000);
    client_come(&world.clients[0], CLIENT_CONSUMER, "", 7);
    pass(&world, 30000);
    client_come(&world.clients[1], CLIENT_EAGER, "", 7);
    pass(&world, 30000);
    check_settled(&world);
    client_leave(&world.clients[0], true);
    pass(&world, 90000);
    check_settled(&world);
    end(&world);
}

Test(group, changes_back_when_the_last_of_the_new_protocol_is_replaced)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_EAGER, CLIENT_EAGER}};
    begin(&world, 0);
    group_world.calm = true;
    client_come(&world.clients[0], CLIENT_CONSUMER, "i", 7);
    pass(&world, 30000);
    check_settled(&world);
    client_leave(&world.clients[0], false);
    client_come(&world.clients[0], CLIENT_EAGER, "i", 7);
    pass(&world, 90000);
    check_settled(&world);
    end(&world);
}

/* Or somebody could delete the offsets that it needs. */
Test(group, a_topic_is_read_when_a_member_of_the_classic_protocol_subscribes_to_it)
{
    struct client client = {.step = CLIENT_JOINS};
    group_world_begin(0);
    group_world.calm = true;
    for (int t = 0; t < TOPICS; t++)
        group_world_topic(topic_names[t], 2);
    client_come(&client, CLIENT_EAGER, "", 1 << 0 | 1 << 2);
    for (int i = 0; i < 100 && client.owned.list.count == 0; i++, group_world_pass(100))
        client_live(&client);
    const struct group *group = group_find(group_world.groups, STR("g"));
    cr_assert_eq(client.owned.list.count, 4);
    struct read_topics read = {0};
    group_add_topics(group, &read);
    for (int t = 0; t < TOPICS; t++)
        cr_expect_eq(topic_is_read(&read, str_of(topic_names[t])), t != 1, "%s", topic_names[t]);
    map_free(&read.names);
    client_leave(&client, true);
    client_free(&client);
    group_world_end();
}

/* To join again would change nothing as long as somebody has what it is to get. */
Test(group, members_of_the_classic_protocol_are_left_alone_while_they_wait)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    begin(&world, 0);
    group_world.calm = true;
    world.clients[CLIENTS - 1].topics = 7;
    pass(&world, 10000);
    client_come(&world.clients[0], CLIENT_EAGER, "", 7);
    pass(&world, 1000);
    struct group *group = group_find(group_world.groups, STR("g"));
    const struct client *client = &world.clients[0];
    cr_assert_eq(consumer_find(group, str_of(client->id))->state, MEMBER_WAITING);
    const struct heartbeat_request beat = {.group_id = STR("g"),
                                           .generation_id = client->epoch,
                                           .member_id = str_of(client->id),
                                           .group_instance_id = STR_NULL};
    cr_assert_eq(migrate_heartbeat(group, &beat), KE_NONE);
    pass(&world, 30000);
    check_settled(&world);
    end(&world);
}

/* One heartbeat of the new protocol; `epoch` becomes what the member is told. */
static int16_t beat(const char *id, const char *instance, int32_t *epoch)
{
    bool joins = *epoch == EPOCH_JOIN;
    struct str topic = str_of(topic_names[0]);
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = str_of(id),
                                                    .member_epoch = *epoch,
                                                    .instance_id = str_of(instance),
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = joins ? REBALANCE_MS : -1,
                                                    .subscribed_topic_names = {&topic, joins ? 1 : -1},
                                                    .subscribed_topic_regex = STR_NULL,
                                                    .server_assignor = STR_NULL,
                                                    .topic_partitions = {NULL, joins ? 0 : -1}};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    consumer_heartbeat(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    int16_t error = response->error_code;
    if (!error)
        *epoch = response->member_epoch;
    arena_free(&request.arena);
    return error;
}

Test(group, a_full_one_does_not_change_over_for_somebody_who_is_turned_away)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_EAGER, CLIENT_EAGER}};
    int32_t epoch = EPOCH_JOIN;
    begin(&world, 0);
    group_world.calm = true;
    pass(&world, 10000);
    group_world_set("group.consumer.max.size", "1");
    cr_assert_eq(beat("another", NULL, &epoch), KE_GROUP_MAX_SIZE_REACHED);
    check_settled(&world);
    end(&world);
}

Test(group, a_full_one_takes_back_its_static_members)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_EAGER, CLIENT_EAGER}};
    int32_t epoch = EPOCH_JOIN;
    group_world_begin(0);
    group_world_topic(topic_names[0], 1);
    group_world_set("group.consumer.max.size", "1");
    cr_assert_eq(beat("a", "i", &epoch), KE_NONE);
    epoch = EPOCH_LEAVE_STATIC;
    cr_assert_eq(beat("a", "i", &epoch), KE_NONE);
    epoch = EPOCH_JOIN;
    cr_assert_eq(beat("b", NULL, &epoch), KE_GROUP_MAX_SIZE_REACHED);
    cr_assert_eq(beat("b", "i", &epoch), KE_NONE);
    epoch = EPOCH_LEAVE; /* A client that is told more than that it is none makes an error of it. */
    cr_expect_eq(beat("gone", NULL, &epoch), KE_UNKNOWN_MEMBER_ID);
    group_world_end();

    begin(&world, 0);
    group_world.calm = true;
    client_leave(&world.clients[CLIENTS - 1], false);
    group_world_set("group.max.size", "1");
    for (int life = 0; life < 2; life++) {
        client_come(&world.clients[0], CLIENT_EAGER, "i", 7);
        pass(&world, 10000);
        check_settled(&world);
        client_leave(&world.clients[0], false);
    }
    end(&world);
}

Test(group, a_member_has_one_instance_id_for_life)
{
    int32_t epoch = EPOCH_JOIN, again = EPOCH_JOIN, gone = EPOCH_LEAVE_STATIC, next = EPOCH_JOIN;
    group_world_begin(0);
    group_world_topic(topic_names[0], 1);
    cr_assert_eq(beat("a", NULL, &epoch), KE_NONE);
    cr_assert_eq(beat("a", "i", &again), KE_INVALID_REQUEST);
    cr_assert_eq(beat("a", NULL, &epoch), KE_NONE);
    /* One that has left stays away, however late its last heartbeat comes: another may take its place. */
    cr_assert_eq(beat("b", "i", &again), KE_NONE);
    cr_assert_eq(beat("b", "i", &gone), KE_NONE);
    cr_assert_eq(beat("b", "i", &again), KE_FENCED_MEMBER_EPOCH);
    cr_assert_eq(beat("c", "i", &next), KE_NONE);
    group_world_end();
}

/* May the member still commit for this partition as of that epoch? */
static bool late_commit(const struct client *client, int32_t epoch, const char *topic, int32_t partition)
{
    const struct consumer_member *member =
        consumer_find_late(group_find(group_world.groups, STR("g")), str_of(client->id), epoch);
    return member &&
           consumer_had(member, partition_of(image_topic(group_world.image, str_of(topic))->id, partition),
                        epoch);
}

Test(group, an_epoch_that_is_over_counts_for_what_was_read_in_it)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    struct client *client = &world.clients[CLIENTS - 1];
    begin(&world, 0);
    group_world.calm = true;
    client->topics = 7;
    pass(&world, 10000);
    int32_t epoch = client->epoch;
    group_world_topic("b", 10);
    pass(&world, 10000);
    check_settled(&world);
    for (int life = 0; life < 2; life++) {
        cr_assert(late_commit(client, epoch, "b", 0));
        cr_assert_not(late_commit(client, epoch, "b", 9), "it has it since a later one");
        cr_assert_not(late_commit(client, client->epoch + 1, "b", 0));
        group_world_fail_over();
    }
    end(&world);
}

/* What a member hears that says no more than that it is there. */
static int16_t heartbeat_of(const struct client *client)
{
    struct heartbeat_request classic = {.group_id = STR("g"),
                                        .generation_id = client->epoch,
                                        .member_id = str_of(client->id),
                                        .group_instance_id = client_instance(client)};
    struct consumer_group_heartbeat_request consumer = {.group_id = STR("g"),
                                                        .member_id = str_of(client->id),
                                                        .member_epoch = client->epoch,
                                                        .instance_id = client_instance(client),
                                                        .rack_id = STR_NULL,
                                                        .rebalance_timeout_ms = -1,
                                                        .subscribed_topic_names = {NULL, -1},
                                                        .subscribed_topic_regex = STR_NULL,
                                                        .server_assignor = STR_NULL,
                                                        .topic_partitions = {NULL, -1}};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &consumer};
    if (client->kind != CLIENT_CONSUMER)
        return classic_heartbeat(group_world.groups, &classic);
    consumer_heartbeat(group_world.groups, &request);
    int16_t error = ((const struct consumer_group_heartbeat_response *)group_world.reply)->error_code;
    arena_free(&request.arena);
    return error;
}

static bool may_commit(const struct client *client)
{
    const struct commit_right right = {str_of(client->id), client_instance(client), client->epoch, false,
                                       false};
    return group_check_commit(group_find(group_world.groups, STR("g")), &right) == KE_NONE;
}

/*
 * G6: two processes have one instance id by mistake. The later one takes the place of the other, who hears of
 * it; but where both speak the new protocol it has to wait until the other has gone.
 */
static void run_twins(enum client_kind older, enum client_kind newer)
{
    struct world world = {.kinds = (enum client_kind[]){older, newer}};
    struct client *first = &world.clients[0], *second = &world.clients[1];
    bool waits = older == CLIENT_CONSUMER && newer == CLIENT_CONSUMER;
    begin(&world, 0);
    group_world.calm = true;
    client_come(first, older, "i", 7);
    pass(&world, 20000);
    cr_assert(may_commit(first) && heartbeat_of(first) == KE_NONE);
    first->alive = false; /* It stands still, and believes that all is as it was. */
    first->deaf = true;
    client_come(second, newer, "i", 7);
    pass(&world, 20000);
    for (int life = 0; life < 2; life++) {
        cr_assert_eq(may_commit(first), waits, "%d, %d, life %d", older, newer, life);
        cr_assert_eq(may_commit(second), !waits, "%d, %d, life %d", older, newer, life);
        cr_assert_eq(heartbeat_of(first), waits ? KE_NONE : KE_FENCED_INSTANCE_ID, "%d, %d, life %d", older,
                     newer, life);
        group_world_fail_over();
    }
    pass(&world, 120000);
    cr_assert(may_commit(second) && !may_commit(first));
    end(&world);
}

Test(group, of_twins_one_is_a_member)
{
    run_twins(CLIENT_EAGER, CLIENT_EAGER);
    run_twins(CLIENT_EAGER, CLIENT_CONSUMER);
    run_twins(CLIENT_CONSUMER, CLIENT_EAGER);
    run_twins(CLIENT_CONSUMER, CLIENT_CONSUMER);
}

Test(group, what_another_coordinator_noted_is_kept)
{
    struct world world = {.kinds = (enum client_kind[]){CLIENT_CONSUMER, CLIENT_CONSUMER}};
    begin(&world, 0);
    group_world.calm = true;
    pass(&world, 10000);
    struct consumer *consumer = group_find(group_world.groups, STR("g"))->consumer;
    int64_t made_ms = consumer->target_ms;
    cr_assert_gt(made_ms, 0);
    consumer->metadata_hash = 42;
    consumer_put_epoch(group_find(group_world.groups, STR("g")));
    coordinator_write(&group_world.shard);
    group_world_fail_over();
    consumer = group_find(group_world.groups, STR("g"))->consumer;
    cr_assert_eq(consumer->metadata_hash, 42);
    cr_assert_eq(consumer->target_ms, made_ms);
    for (int t = 0; t < TOPICS; t++)
        group_world_topic(topic_names[t], 12);
    pass(&world, 10000);
    cr_assert_eq(consumer->metadata_hash, 0, "these are other topics");
    end(&world);
}

/* Whoever sends them in the worst order. In the square of their size these would take minutes. */
Test(group, huge_requests_cost_no_more_than_others_by_the_partition, .timeout = 60)
{
    enum { COUNT = 200000 };
    struct partition_set set = {0};
    int32_t *indexes = mem_alloc(COUNT * sizeof *indexes);
    for (int32_t i = 0; i < COUNT; i++)
        indexes[i] = COUNT - i;
    pset_read(&set, &(struct topic_partitions){.partitions = {indexes, COUNT}}, 1);
    cr_assert(set.list.count == COUNT && set.list.items[0].index == 1);
    pset_free(&set);

    group_world_begin(0);
    struct group *group = group_make(group_world.groups, STR("g"));
    for (int32_t i = 0; i < COUNT; i++)
        group_commit(
            group,
            &(struct commit){
                .topic = STR("t"), .partition = indexes[i], .offset = i, .expire_ms = -1, .producer_id = 1});
    cr_assert(group_is_unstable(group, STR("t"), 1) && !group_is_unstable(group, STR("t"), 0));
    group_kind.on_marker(group_world.groups, 1, 0, true);
    cr_assert(group->offsets.count == COUNT && !group_is_unstable(group, STR_NULL, 0));
    mem_free(indexes);
    group_world_end();
}
