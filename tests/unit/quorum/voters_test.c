/* voters_test.c - whom the quorum takes in; tests/integration/quorum/test_voters.py has the rest. */
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { JOINER = 9 };

static const struct uuid disk = {{9, 9}};
static struct uuid first, third; /* The directories of nodes 1 and 3. */
static int32_t leader, epoch, voters;
static int64_t end;
static int16_t error;

static void take_quorum(const void *body)
{
    const struct describe_quorum_response_partition *partition =
        &((const struct describe_quorum_response *)body)->topics.items[0].partitions.items[0];
    leader = partition->leader_id;
    epoch = partition->leader_epoch;
    end = partition->high_watermark;
    voters = partition->current_voters.count;
    if (voters == 3) {
        first = partition->current_voters.items[0].replica_directory_id;
        third = partition->current_voters.items[2].replica_directory_id;
    }
}

static void describe(void)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    lab_ask(-1, API_DESCRIBE_QUORUM, 2, &(struct describe_quorum_request){.topics = {&topic, 1}},
            take_quorum);
}

/* As another controller would, that has all metadata. */
static void follow(void)
{
    struct fetch_request_partition partition = {.current_leader_epoch = epoch,
                                                .fetch_offset = end,
                                                .last_fetched_epoch = epoch,
                                                .partition_max_bytes = 1000000,
                                                .replica_directory_id = disk,
                                                .high_watermark = -1};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {
        .cluster_id = STR_NULL, .replica_state = {JOINER, -1}, .topics = {&topic, 1}};
    lab_ask(-1, API_FETCH, 18, &request, NULL);
}

static void take_added(const void *body)
{
    error = ((const struct add_raft_voter_response *)body)->error_code;
}

static int16_t add(const char *host, uint16_t port)
{
    struct add_raft_voter_request_listener listener = {STR("CONTROLLER"), str_of(host), port};
    lab_ask(-1, API_ADD_RAFT_VOTER, 1,
            &(struct add_raft_voter_request){.cluster_id = STR_NULL,
                                             .voter_id = JOINER,
                                             .voter_directory_id = disk,
                                             .listeners = {&listener, 1}},
            take_added);
    return error;
}

static void take_removed(const void *body)
{
    error = ((const struct remove_raft_voter_response *)body)->error_code;
}

/* Node 1 hears of this leader just before the next request. */
static void announce_ahead(int32_t id, int32_t its_epoch)
{
    struct begin_quorum_epoch_request_partition part = {.leader_id = id, .leader_epoch = its_epoch};
    struct begin_quorum_epoch_request_topic topic = {STR(METADATA_TOPIC), {&part, 1}};
    lab_ask_ahead(
        -1, API_BEGIN_QUORUM_EPOCH, 1,
        &(struct begin_quorum_epoch_request){.cluster_id = STR_NULL, .voter_id = 1, .topics = {&topic, 1}},
        NULL);
}

/* Its record would stand in an epoch that is another's, where that one has something else (R4). */
Test(voters, are_not_changed_by_who_has_just_heard_of_his_successor)
{
    lab_begin(3);
    describe();
    const struct buf *log = lab_file(1, "/data/__cluster_metadata-0/00000000000000000000.log");
    lab_hang(2, true);
    lab_hang(3, true);
    size_t size = log->size;

    /* As by a BeginQuorumEpoch on another connection, in the iteration that reads the next request. */
    cr_assert_eq(raft_on_begin(&lab_node(1)->quorum.raft, env_now(lab_env(1)), 2, epoch + 1, UUID_ZERO),
                 RAFT_OK);
    lab_ask(-1, API_REMOVE_RAFT_VOTER, 0,
            &(struct remove_raft_voter_request){
                .cluster_id = STR_NULL, .voter_id = 3, .voter_directory_id = third},
            take_removed);
    cr_expect_neq(error, KE_NONE);
    cr_expect_eq(log->size, size);
    lab_end();
}

/* The quorum could never speak to it, and the leader ended itself when somebody asked for its place. */
Test(voters, need_a_place)
{
    lab_begin_wild("", NULL);
    lab_wait_ms(1000);
    describe();
    follow();
    cr_expect_eq(add("", 9093), KE_INVALID_REQUEST);
    cr_expect_eq(add("n9", 0), KE_INVALID_REQUEST);
    cr_expect_eq(add("n9", 9093), KE_REQUEST_TIMED_OUT, "nobody is there");
    follow();
    cr_expect_eq(add("n1", 9092), KE_REQUEST_TIMED_OUT, "a broker is there");
    describe();
    cr_assert_eq(voters, 1);
    cr_expect_eq(add("n1", 9093), KE_NONE);
    describe();
    cr_expect_eq(voters, 2);
    lab_end();
}

static void take_updated(const void *body)
{
    const struct update_raft_voter_response *response = body;
    error = response->error_code;
    cr_expect_eq(response->current_leader.leader_id, -1);
}

/* It was told that its epoch is wrong, and who leads here. */
Test(voters, of_another_cluster_hear_just_that)
{
    lab_begin(1);
    describe();
    for (int32_t theirs = epoch - 1; theirs <= epoch + 1; theirs++) {
        struct update_raft_voter_request request = {
            .cluster_id = STR("another"), .current_leader_epoch = theirs, .voter_id = 1};
        lab_ask(-1, API_UPDATE_RAFT_VOTER, 0, &request, take_updated);
        cr_expect_eq(error, KE_INCONSISTENT_CLUSTER_ID);
    }
    lab_end();
}

static int asked_elsewhere;

static void listen_elsewhere(struct cursor *request, struct buf *answer)
{
    (void)request;
    (void)answer;
    asked_elsewhere++;
}

static void take_begun(const void *body)
{
    const struct begin_quorum_epoch_response *response = body;
    error = response->topics.items[0].partitions.items[0].error_code;
}

/* A machine is wiped and given to a new cluster. The old one goes on calling it, and got it back that way. */
Test(voters, that_are_empty_follow_no_call_for_another_disk)
{
    lab_begin_wild("controller.quorum.voters=1@n1:9093,2@n1:9094\n", listen_elsewhere);
    struct begin_quorum_epoch_request_partition partition = {
        .voter_directory_id = disk, .leader_id = 2, .leader_epoch = 7};
    struct begin_quorum_epoch_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    struct begin_quorum_epoch_request_leader_endpoint place = {STR("CONTROLLER"), STR("elsewhere"), 9093};
    struct begin_quorum_epoch_request request = {STR("another"), 1, {&topic, 1}, {&place, 1}, 0};
    lab_ask(-1, API_BEGIN_QUORUM_EPOCH, 1, &request, take_begun);
    cr_expect_eq(error, KE_INVALID_VOTER_KEY);
    lab_wait_ms(2000);
    cr_expect_eq(asked_elsewhere, 0);
    lab_end();
}

static int asked_to_remove;

static void count_removals(struct cursor *request, struct buf *answer)
{
    (void)answer;
    asked_to_remove += get_be16(request->at) == API_REMOVE_RAFT_VOTER;
}

/* The others have begun a moment ago, and it hears of that before they call it by its directory. */
Test(voters, that_are_late_for_the_founding_do_not_remove_themselves)
{
    lab_begin_wild("controller.quorum.voters=1@n1:9093,2@elsewhere:9093\n"
                   "controller.quorum.auto.join.enable=true\n",
                   count_removals);
    for (int i = 0; i < 2; i++)
        announce_ahead(2, 1);
    describe();
    cr_assert_eq(leader, 2);
    lab_wait_ms(5000);
    cr_expect_eq(asked_to_remove, 0);
    lab_end();
}

static int32_t leader_after(int64_t ms)
{
    lab_wait_ms(ms);
    describe();
    return leader;
}

Test(voters, that_were_removed_are_not_left_alone_in_a_later_epoch)
{
    lab_begin(3);
    cr_assert_eq(leader_after(1000), 1);
    lab_ask(-1, API_REMOVE_RAFT_VOTER, 0,
            &(struct remove_raft_voter_request){
                .cluster_id = STR_NULL, .voter_id = 1, .voter_directory_id = first},
            take_removed);
    cr_assert_eq(error, KE_NONE);
    cr_assert_gt(leader_after(10000), 1);
    /* Named as the leader itself, it takes the epoch and knows no leader. */
    int32_t later = epoch + 1;
    announce_ahead(1, later);
    cr_assert_eq(leader_after(0), -1);
    cr_expect_gt(leader_after(15000), 1);
    cr_expect_gt(epoch, later);
    lab_end();
}
