/* large_image_test.c - what nodes do differently once the cluster has many partitions. */
#include "broker/base/metadata/large.h"
#include "broker/base/metadata/rules.h"
#include "broker/core/controller/controller.h"
#include "broker/core/controller/replica_changes.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/data/metadata_buffer.h"
#include "broker/node/node.h"
#include "common/job_lanes.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { NODES = 3, TOPICS = 25, PARTITIONS = LARGE_IMAGE_PARTITIONS / 20, SETTLE_MS = 1000 };
/* No node has these ids. The last one shares a slot with node 1 in the cache of metadata_all.c. */
enum { FENCED = 7, UNREGISTERED = 8, COLLIDING = 1025 };

TestSuite(large_image, .timeout = 120);

static struct quorum *leader(void)
{
    for (;; lab_wait_ms(1))
        for (int node = 1; node <= NODES; node++)
            if (lab_node(node) && lab_node(node)->quorum.controller)
                return &lab_node(node)->quorum;
}

static int follower(void)
{
    return leader()->runtime->id % NODES + 1;
}

static void decide(struct meta_record record)
{
    controller_decide(leader()->controller, &record);
}

static void commit(void)
{
    int64_t end;
    quorum_append_decided(leader(), &end);
    lab_wait_ms(SETTLE_MS);
}

/* Only the first partitions of the first topic have a replica on a node. */
static void set_partitions(uint8_t topic, int32_t epoch)
{
    static const int32_t leaders[] = {FENCED, UNREGISTERED, -1};
    for (int32_t i = 0; i < PARTITIONS; i++) {
        struct meta_partition partition = {.topic_id = {{1, topic}},
                                           .index = i,
                                           .leader = leaders[i % 3],
                                           .leader_epoch = epoch + i,
                                           .partition_epoch = epoch,
                                           .replicas = {3, {FENCED, UNREGISTERED, COLLIDING}},
                                           .isr = {2, {UNREGISTERED, FENCED}}};
        if (topic == 0 && i < 2)
            ids_add(&partition.replicas, 1);
        decide((struct meta_record){.type = META_PARTITION, .partition = partition});
    }
}

static void begin(int nodes)
{
    lab_begin(nodes);
    decide((struct meta_record){.type = META_BROKER,
                                .broker = {.id = FENCED, .fenced = true, .rack = STR_NULL}});

    for (uint8_t i = 0; i < (uint8_t)TOPICS; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        decide((struct meta_record){.type = META_TOPIC, .topic = {.id = {{1, i}}, .name = str_of(name)}});
        set_partitions(i, 0);
        commit();
    }
    cr_assert(image_is_large(leader()->view->image));
}

static void put_record(void *out, const struct meta_record *record)
{
    meta_encode(record, out);
}

static void expect_same_bytes(struct buf *a, struct buf *b)
{
    cr_expect(a->size == b->size && memcmp(a->data, b->data, a->size) == 0);
    buf_free(a);
    buf_free(b);
}

static void expect_same_images(const struct image *a, const struct image *b)
{
    struct buf first = {0}, second = {0};
    image_each_record(a, put_record, &first);
    image_each_record(b, put_record, &second);
    expect_same_bytes(&first, &second);
}

Test(large_image, an_id_is_spelled_as_by_printf)
{
    static const int32_t ids[] = {0, 9, 10, 105, -1, -10, INT32_MAX, INT32_MIN};
    for (size_t i = 0; i < countof(ids); i++) {
        struct id_text wanted, got = id_as_text(ids[i]);
        snprintf(wanted.text, sizeof wanted.text, "%d", ids[i]);
        cr_expect_str_eq(got.text, wanted.text);
    }
}

/* ---- Metadata ---- */

static struct buf encoded;

static void take_metadata(const void *response)
{
    /* Between them, these two versions have all fields. */
    encoded = (struct buf){0};
    wire_encode(&metadata_response_message, 10, response, &encoded, NULL);
    wire_encode(&metadata_response_message, metadata_response_message.max_version, response, &encoded, NULL);
}

Test(large_image, metadata_for_all_topics_equals_that_for_their_names)
{
    begin(1);
    struct metadata_request_topic named[TOPICS] = {0};
    const struct topic *topic;
    cr_assert_eq(leader()->view->image->topics.count, TOPICS);
    for (size_t at = 0, i = 0; map_next(&leader()->view->image->topics, &at, &topic);)
        named[i++].name = str_of(topic->name);
    ids_add(&image_topic(leader()->view->image, STR("t0"))->partitions[1].offline, 1);

    for (int16_t version = 0; version <= metadata_response_message.max_version; version++) {
        struct metadata_request request = {.topics = {named, TOPICS},
                                           .include_cluster_authorized_operations = true,
                                           .include_topic_authorized_operations = version % 2};
        lab_ask(1, API_METADATA, version, &request, take_metadata);
        struct buf by_name = encoded;

        request.topics.count = -1;
        lab_ask(1, API_METADATA, version, &request, take_metadata);
        expect_same_bytes(&by_name, &encoded);
    }
    lab_end();
}

static void expect_only_t3(const void *body)
{
    const struct metadata_response *response = body;
    cr_assert_eq(response->topics.count, 1);
    cr_expect(str_is(response->topics.items[0].name, "t3"));
}

static void add_authorizer(int node, struct buf *properties)
{
    (void)node;
    buf_printf(properties, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                           "super.users=User:node;User:ANONYMOUS\n");
}

Test(large_image, metadata_for_all_topics_has_only_those_that_the_user_may_describe)
{
    lab_hooks.configure = add_authorizer;
    begin(1);
    struct acl acl = {.resource = ACL_TOPIC,
                      .pattern = ACL_LITERAL,
                      .name = STR("t3"),
                      .principal = STR("User:ann"),
                      .host = STR("*"),
                      .operation = ACL_DESCRIBE,
                      .permission = ACL_ALLOW};
    decide((struct meta_record){.type = META_ACL, .acl = acl});
    commit();

    lab_be("ann");
    lab_ask(1, API_METADATA, 12, &(struct metadata_request){.topics = {NULL, -1}}, expect_only_t3);
    lab_end();
}

/* ---- the spare image ---- */

Test(large_image, a_new_controller_has_all_records_and_shares_no_topic)
{
    begin(NODES);
    set_partitions(1, 5);
    decide((struct meta_record){.type = META_TOPIC_GONE, .topic.id = {{1, 2}}});
    controller_take_producer_ids(leader()->controller, 1000);
    commit();

    lab_kill(leader()->runtime->id);
    const struct quorum *next = leader();
    lab_wait_ms(SETTLE_MS);
    quorum_check(next);
    expect_same_images(next->controller->image, next->view->image);
    cr_expect_eq(next->controller->image->next_offset, next->log->end_offset);

    const struct topic *topic;
    for (size_t at = 0; map_next(&next->controller->image->topics, &at, &topic);)
        cr_expect_eq(topic->refs, 1, "%s", topic->name);
    lab_end();
}

/* ---- snapshots ---- */

static struct env_ops plain_env, holding_env;
static const void *held_lane;
static struct job *held;

static void submit_or_hold(struct env *env, struct job *job)
{
    if (job->lane == held_lane && !held)
        held = job;
    else
        plain_env.submit(env, job);
}

/* The node's next job in that lane does not run before release_job(). */
static void hold_job(int node, const void *lane)
{
    holding_env = plain_env = *lab_env(node)->ops;
    holding_env.submit = submit_or_hold;
    lab_env(node)->ops = &holding_env;
    held_lane = lane;
}

static void release_job(int node)
{
    plain_env.submit(lab_env(node), held);
    lab_wait_ms(5 * SETTLE_MS);
}

Test(large_image, a_snapshot_has_no_change_that_came_while_it_was_written)
{
    begin(1);
    struct quorum *quorum = leader();
    hold_job(1, NULL);
    quorum->snapshot_bytes = 1;
    snapshot_make_if_due(quorum);
    quorum->snapshot_bytes = INT64_MAX;
    cr_assert(held);

    struct buf before = {0}, written = {0};
    image_each_record(quorum->view->image, put_record, &before);
    set_partitions(1, 5);
    decide((struct meta_record){.type = META_TOPIC_GONE, .topic.id = {{1, 2}}});
    commit();
    release_job(1);

    char path[SEGMENT_PATH_MAX];
    struct snapshot_content content = {0};
    snapshot_path(quorum, quorum->snapshot, path);
    cr_assert_eq(snapshot_decode(lab_file(1, path), quorum->snapshot, &content), OK);
    image_each_record(content.image, put_record, &written);
    expect_same_bytes(&before, &written);

    snapshot_content_free(&content);
    lab_end();
}

/* Returns a voter that has fetched the leader's snapshot, and whose job to decode it is held. */
static int begin_with_decoding_voter(void)
{
    begin(NODES);
    int node = follower();
    lab_hang(node, true);
    for (uint8_t topic = 1; topic <= 2; topic++) {
        set_partitions(topic, 5);
        commit();
    }
    snapshot_make_now(leader());

    hold_job(node, &lab_node(node)->quorum.snapshot);
    lab_hang(node, false);
    lab_wait_ms(3 * SETTLE_MS);
    cr_assert(snapshot_fetch_is_decoding(&lab_node(node)->quorum));
    return node;
}

static void expect_caught_up(int node)
{
    const struct quorum *quorum = &lab_node(node)->quorum;
    quorum_check(quorum);
    expect_same_images(quorum->view->image, leader()->view->image);
    expect_same_images(quorum->view->image,
                       quorum->controller ? quorum->controller->image : quorum->spare.image);
}

Test(large_image, a_voter_keeps_its_leader_while_it_decodes_a_snapshot)
{
    int node = begin_with_decoding_voter();
    lab_wait_ms(10 * SETTLE_MS);
    cr_expect(snapshot_fetch_is_decoding(&lab_node(node)->quorum));

    release_job(node);
    expect_caught_up(node);
    lab_end();
}

Test(large_image, a_snapshot_is_dropped_if_the_leader_changes_while_it_is_decoded)
{
    int node = begin_with_decoding_voter();
    lab_kill(leader()->runtime->id);
    lab_wait_ms(10 * SETTLE_MS);
    expect_caught_up(node);

    release_job(node);
    cr_expect_eq(lab_node(node)->quorum.snapshot.offset, 0);
    expect_caught_up(node);
    lab_end();
}

Test(large_image, a_corrupt_snapshot_is_fetched_again)
{
    int node = begin_with_decoding_voter();
    char path[SEGMENT_PATH_MAX], part[SEGMENT_PATH_MAX + sizeof ".part"];
    snapshot_path(&lab_node(node)->quorum, leader()->snapshot, path);
    snprintf(part, sizeof part, "%s.part", path);
    struct buf *bytes = lab_file(node, part);
    bytes->data[bytes->size / 2] ^= 1;

    release_job(node);
    expect_caught_up(node);
    lab_end();
}

/* ---- a start ---- */

static int starting;
static int64_t log_end, most_applied;

static bool count_applied(int node, bool (*iterate)(struct place *place), struct place *place)
{
    if (node != starting)
        return iterate(place);

    const struct cluster_view *view = &lab_node(node)->view;
    int64_t before = view->image->next_offset;
    bool has_worked = iterate(place);

    if (view->image->next_offset - before > most_applied)
        most_applied = view->image->next_offset - before;
    cr_assert(implies(view->acl_rules.known, view->image->next_offset >= log_end));
    return has_worked;
}

Test(large_image, a_starting_follower_applies_its_log_in_slices)
{
    enum { BATCHES = 50 };
    begin(NODES);
    starting = follower();
    snapshot_make_now(&lab_node(starting)->quorum);
    for (int32_t epoch = 1; epoch <= BATCHES; epoch++) {
        set_partitions(1, epoch);
        commit();
    }

    log_end = leader()->log->end_offset;
    lab_kill(starting);
    lab_hooks.run = count_applied;
    lab_start(starting);
    lab_wait_ms(SETTLE_MS);

    cr_expect_lt(most_applied, BATCHES * PARTITIONS / 2);
    expect_caught_up(starting);
    lab_end();
}

/* ---- the replicas of a broker ---- */

/* The controller raises a partition epoch too, when it records the directory of a replica. */
enum { FIRST_EPOCH = 10, CHANGED_EPOCH = 100 };

/* Gives a partition of t1 a replica on `node`, or with 0 on no node. */
static void assign(int32_t index, int node, int32_t epoch)
{
    struct meta_partition partition = {.topic_id = {{1, 1}},
                                       .index = index,
                                       .leader = UNREGISTERED,
                                       .leader_epoch = epoch,
                                       .partition_epoch = epoch,
                                       .replicas = {1, {UNREGISTERED}},
                                       .isr = {1, {UNREGISTERED}}};
    if (node)
        ids_add(&partition.replicas, node);
    decide((struct meta_record){.type = META_PARTITION, .partition = partition});
}

static void set_config(int32_t type, const char *name, const char *key, const char *value)
{
    decide((struct meta_record){
        .type = META_CONFIG,
        .config = {.type = type, .name = str_of(name), .key = str_of(key), .value = str_of(value)}});
}

static const struct partition *replica_on(int node, int32_t index)
{
    return replicas_peek(&lab_node(node)->replicas, (struct uuid){{1, 1}}, index);
}

/* Returns a follower that has replicas of the first three partitions of t1. */
static int begin_with_replicas(void)
{
    begin(NODES);
    int node = follower();
    for (int32_t index = 0; index < 3; index++)
        assign(index, node, FIRST_EPOCH);
    set_config(RESOURCE_TOPIC, "t1", "retention.bytes", "7777");
    commit();

    cr_assert_eq(replica_on(node, 1)->log->config.retention_bytes, 7777);
    return node;
}

/* Partition 0 stays as it is, 1 changes, 2 leaves the node, and 3 comes to it. */
static void decide_changes(int node)
{
    assign(1, node, CHANGED_EPOCH);
    assign(2, 0, CHANGED_EPOCH);
    assign(3, node, CHANGED_EPOCH);
    set_config(RESOURCE_TOPIC, "t1", "retention.bytes", NULL);
    set_config(RESOURCE_TOPIC, "t1", "cleanup.policy", "compact");
    set_config(RESOURCE_BROKER, "", "message.max.bytes", "55555");
}

static void expect_changed_replicas(int node)
{
    node_check(lab_node(node));
    cr_expect_null(replica_on(node, 2));

    const struct topic *topic = image_topic(leader()->view->image, STR("t1"));
    static const int32_t kept[] = {0, 1, 3};
    for (size_t i = 0; i < countof(kept); i++) {
        const struct partition *replica = replica_on(node, kept[i]);
        cr_assert(replica && replica->log && replica->configured, "partition %d", kept[i]);
        cr_expect_eq(replica->state.partition_epoch, topic->partitions[kept[i]].partition_epoch);
        cr_expect_eq(replica->state.partition_epoch >= CHANGED_EPOCH, kept[i] > 0);
        cr_expect_eq(replica->log->config.retention_bytes, -1);
        cr_expect(replica->log->config.compact && !replica->log->config.remove && replica->keys_required);
        cr_expect_eq(replica->max_message_bytes, 55555);
    }
}

Test(large_image, replicas_take_their_states_and_configs_from_a_snapshot)
{
    int node = begin_with_replicas();
    lab_hang(node, true);
    set_partitions(2, 5); /* The fetch that is in flight gets these records. */
    commit();
    decide_changes(node);
    commit();
    snapshot_make_now(leader());

    hold_job(node, &lab_node(node)->quorum.snapshot);
    lab_hang(node, false);
    lab_wait_ms(3 * SETTLE_MS);
    cr_assert(snapshot_fetch_is_decoding(&lab_node(node)->quorum));
    cr_expect_lt(replica_on(node, 1)->state.partition_epoch, CHANGED_EPOCH);

    release_job(node);
    expect_changed_replicas(node);
    const uint32_t *ranks = lab_node(node)->replicas.ranks;
    cr_expect_eq(ranks[FENCED] + ranks[UNREGISTERED], TOPICS * PARTITIONS);
    lab_end();
}

/* The records arrive after the starting node has listed its partitions, and before it uses the list. */
static bool change_after_listing(int node, bool (*iterate)(struct place *place), struct place *place)
{
    bool has_worked = iterate(place);
    if (node != starting || !lab_node(node)->registration.assigned)
        return has_worked;

    struct node *own = lab_node(node);
    cr_assert_not(own->runtime.published);
    timer_set(&own->runtime.timers, &own->registration.heartbeat, env_now(own->runtime.env) + SETTLE_MS);
    if (!log_end) {
        decide_changes(node);
        quorum_append_decided(leader(), &log_end);
        node_settle(lab_node(leader()->runtime->id));
        return true;
    }
    return has_worked;
}

Test(large_image, a_starting_broker_does_not_use_an_outdated_list_of_its_partitions)
{
    starting = begin_with_replicas();
    lab_stop(starting);
    lab_hooks.run = change_after_listing;
    lab_start(starting);
    lab_wait_ms(SETTLE_MS);

    cr_assert(log_end > 0);
    cr_expect_null(lab_node(starting)->registration.assigned);
    expect_changed_replicas(starting);
    lab_end();
}

/* ---- the controller changes the partitions of a broker ---- */

static bool leave_isr(struct controller *controller, struct meta_partition *next, int32_t id)
{
    (void)controller;
    ids_remove(&next->isr, id);
    return true;
}

Test(large_image, a_change_of_a_broker_goes_by_each_topic_and_counts_the_leaderless)
{
    begin(1);
    set_config(RESOURCE_TOPIC, "t1", "min.insync.replicas", "2");
    set_config(RESOURCE_TOPIC, "t2", "min.insync.replicas", "1");
    struct controller *controller = leader()->controller;
    struct leaderless leaderless = controller_each_replica(controller, FENCED, leave_isr);

    cr_expect_eq(leaderless.count, TOPICS * PARTITIONS);
    cr_expect(uuid_eq(leaderless.first_topic_id, (struct uuid){{1, 0}}) && leaderless.first_index == 0);
    cr_expect(ids_has(&image_topic(controller->image, STR("t1"))->partitions[9].eligible, FENCED));
    cr_expect_eq(image_topic(controller->image, STR("t2"))->partitions[9].eligible.count, 0);
    cr_expect(ids_has(&image_topic(controller->image, STR("t3"))->partitions[9].eligible, FENCED),
              "the default");
    commit();
    lab_end();
}

/* ---- the memory for a Metadata response ---- */

static int responses;

static void expect_all_but_one_topic(const void *body)
{
    cr_expect_eq(((const struct metadata_response *)body)->topics.count, TOPICS - 1);
    responses++;
}

Test(large_image, metadata_for_all_topics_shows_the_image_after_the_wait_for_memory)
{
    const struct metadata_request all = {.topics = {NULL, -1}};
    begin(1);
    hold_job(1, &job_lane_cpu);
    lab_ask_ahead(1, API_METADATA, 12, &all, expect_all_but_one_topic);
    lab_ask_ahead(1, API_METADATA, 12, &all, expect_all_but_one_topic);

    decide((struct meta_record){.type = META_TOPIC_GONE, .topic.id = {{1, 2}}});
    commit();
    cr_assert(held);
    cr_expect_eq(responses, 0);

    plain_env.submit(lab_env(1), held);
    lab_wait_ms(1);
    cr_expect_eq(responses, 2);
    lab_end();
}

Test(large_image, metadata_for_all_topics_does_not_wait_for_ever_and_its_memory_is_freed)
{
    begin(1);
    decide((struct meta_record){.type = META_TOPIC_GONE, .topic.id = {{1, 2}}});
    commit();
    hold_job(1, &job_lane_cpu);
    lab_ask(1, API_METADATA, 12, &(struct metadata_request){.topics = {NULL, -1}}, expect_all_but_one_topic);

    const struct metadata_buffer *buffer = container_of(held, struct metadata_buffer, job);
    cr_assert(buffer->is_allocating);
    release_job(1);
    cr_expect_null(buffer->memory.data);
    lab_end();
}
