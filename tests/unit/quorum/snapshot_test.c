/* snapshot_test.c - where there is no room for a snapshot of the metadata it is tried again, but now and
 * then. */
#include "broker/core/safety/safety.h"
#include "broker/node/node_metadata.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { TOPICS = 100, MOST_TRIES = 20, WAIT_MS = 5000 };

static const char settings[] = "metadata.log.max.record.bytes.between.snapshots=3000\n";

static struct disk_ops poor;
static enum err (*open_file)(struct disk *disk, const char *path, int flags, struct file **file);
static int64_t room_ms; /* From then on there is some. */
static int refused, made;

static enum err open_if_there_is_room(struct disk *disk, const char *path, int flags, struct file **file)
{
    bool snapshot = (flags & FILE_CREATE) && text_ends_with(path, ".checkpoint.part");
    bool is_full = lab_now_ms() < room_ms;
    refused += snapshot && is_full;
    made += snapshot && !is_full;
    return snapshot && is_full ? ERR_FULL : open_file(disk, path, flags, file);
}

/* For a while. */
static void fill(int node)
{
    struct disk *disk = lab_disk(node);
    poor = *disk->ops;
    open_file = poor.open;
    poor.open = open_if_there_is_room;
    disk->ops = &poor;
    room_ms = lab_now_ms() + WAIT_MS;
}

static void create_topics(int node)
{
    static int next;
    for (int i = 0; i < TOPICS; i++) {
        char name[16];
        struct create_topics_request_topic topic = {
            .name = {name, snprintf(name, sizeof name, "t%d", next++)},
            .num_partitions = 1,
            .replication_factor = 1};
        lab_ask(node, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
    }
}

Test(snapshot, is_not_made_again_at_once_when_there_is_no_room, .timeout = 30)
{
    lab_begin_with(1, settings);
    fill(1);
    create_topics(1);
    lab_wait_ms(3 * WAIT_MS);
    cr_expect(refused > 0 && refused <= MOST_TRIES, "%d", refused);
    cr_expect_gt(made, 0);
    lab_end();
}

Test(snapshot, is_not_fetched_again_at_once_when_there_is_no_room, .timeout = 30)
{
    lab_begin_with(3, settings);
    lab_kill(3);
    create_topics(1);
    fill(3);
    lab_start(3);
    cr_expect(refused > 0 && refused <= MOST_TRIES, "%d", refused);
    cr_expect_gt(made, 0);
    lab_end();
}

static struct uuid voter; /* The directory of node 2. */
static int32_t epoch;
static bool leads;

static void take_quorum(const void *body)
{
    const struct describe_quorum_response *response = body;
    const struct describe_quorum_response_partition *partition =
        &response->topics.items[0].partitions.items[0];
    leads = partition->error_code == KE_NONE;
    epoch = partition->leader_epoch;
    for (int32_t i = 0; i < partition->current_voters.count; i++)
        if (partition->current_voters.items[i].replica_id == 2)
            voter = partition->current_voters.items[i].replica_directory_id;
}

static void describe(void)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    lab_ask(-1, API_DESCRIBE_QUORUM, 2, &(struct describe_quorum_request){.topics = {&topic, 1}},
            take_quorum);
}

/* As node 2 would, in small pieces and for long. */
static void take_slowly(int32_t in_epoch)
{
    for (int64_t end_ms = lab_now_ms() + 3 * WAIT_MS; lab_now_ms() < end_ms; lab_wait_ms(500)) {
        struct fetch_snapshot_request_partition part = {.current_leader_epoch = in_epoch,
                                                        .replica_directory_id = voter};
        struct fetch_snapshot_request_topic topic = {STR(METADATA_TOPIC), {&part, 1}};
        struct fetch_snapshot_request request = {
            .cluster_id = STR_NULL, .replica_id = 2, .topics = {&topic, 1}};
        lab_ask(-1, API_FETCH_SNAPSHOT, 1, &request, NULL);
    }
    describe();
}

/* Or it would begin anew with every epoch, where the others are down. */
Test(snapshot, is_taken_by_a_voter_in_its_time_and_the_leader_stays, .timeout = 30)
{
    lab_begin(3);
    describe();
    cr_assert(leads, "node 1 stands first");
    lab_kill(2);
    lab_kill(3);
    take_slowly(epoch);
    cr_expect(leads);
    take_slowly(epoch - 1); /* That is no word for this leader. */
    cr_expect_not(leads);
    lab_end();
}

/* ---- an observer that is slower than the leader ---- */

enum { OBSERVER = 9 };

static struct metadata_snapshot offered; /* In the last answer; epoch -1: none. */
static int64_t watermark;
static int16_t error;

static void take_fetched(const void *body)
{
    const struct fetch_response *response = body;
    const struct fetch_response_partition *partition = response->topics.items[0].partitions.items;
    cr_assert_eq(partition->error_code, KE_NONE);
    offered = (struct metadata_snapshot){partition->snapshot_id.end_offset, partition->snapshot_id.epoch};
    watermark = partition->high_watermark;
}

/* false: it is told to take a snapshot. */
static bool fetch_log(int64_t offset)
{
    struct fetch_request_partition partition = {.current_leader_epoch = -1,
                                                .fetch_offset = offset,
                                                .last_fetched_epoch = -1,
                                                .partition_max_bytes = 100};
    struct fetch_request_topic topic = {.topic_id = METADATA_TOPIC_ID, .partitions = {&partition, 1}};
    struct fetch_request request = {
        .cluster_id = STR_NULL, .replica_state.replica_id = OBSERVER, .topics = {&topic, 1}};
    lab_ask(-1, API_FETCH, 18, &request, take_fetched);
    return offered.epoch < 0;
}

static void take_piece(const void *body)
{
    error = ((const struct fetch_snapshot_response *)body)->topics.items[0].partitions.items[0].error_code;
}

static int16_t fetch_piece(struct metadata_snapshot id, int64_t position)
{
    struct fetch_snapshot_request_partition part = {
        .snapshot_id = {.end_offset = id.offset, .epoch = id.epoch}, .position = position};
    struct fetch_snapshot_request_topic topic = {STR(METADATA_TOPIC), {&part, 1}};
    struct fetch_snapshot_request request = {
        .cluster_id = STR_NULL, .replica_id = OBSERVER, .topics = {&topic, 1}};
    lab_ask(-1, API_FETCH_SNAPSHOT, 1, &request, take_piece);
    return error;
}

static struct metadata_snapshot begin_behind(const char *with)
{
    lab_begin_with(1, with);
    create_topics(1);
    lab_wait_ms(100);
    cr_assert_not(fetch_log(0));
    return offered;
}

/* Enough for several snapshots. */
static void go_ahead(void)
{
    create_topics(1);
    lab_wait_ms(WAIT_MS);
}

Test(snapshot, stays_with_the_log_behind_it_until_a_slow_one_has_caught_up, .timeout = 30)
{
    struct metadata_snapshot id = begin_behind(settings);
    for (int i = 0; i < 4; i++) {
        go_ahead();
        cr_assert_eq(fetch_piece(id, i), KE_NONE, "piece %d", i);
    }
    for (int i = 0; i < 4; i++) {
        go_ahead();
        cr_assert(fetch_log(id.offset + i), "record %d", i);
    }
    cr_assert(fetch_log(watermark));
    lab_wait_ms(100);
    cr_expect_eq(fetch_piece(id, 0), KE_SNAPSHOT_NOT_FOUND, "nobody needs it any more");
    lab_end();
}

Test(snapshot, does_not_stay_for_one_that_has_gone_silent, .timeout = 30)
{
    struct metadata_snapshot id = begin_behind(settings);
    cr_assert_eq(fetch_piece(id, 0), KE_NONE);
    go_ahead();
    lab_wait_ms(3 * WAIT_MS);
    cr_expect_eq(fetch_piece(id, 1), KE_SNAPSHOT_NOT_FOUND);
    lab_end();
}

Test(snapshot, does_not_stay_when_the_log_has_grown_too_long, .timeout = 30)
{
    struct metadata_snapshot id = begin_behind(
        "metadata.log.max.record.bytes.between.snapshots=3000\nmetadata.max.retention.bytes=50000\n");
    int rounds = 0;
    for (; rounds < 10 && fetch_piece(id, rounds) == KE_NONE; rounds++)
        go_ahead();
    cr_expect(rounds > 1 && rounds < 10, "%d", rounds);
    lab_end();
}

static void take_created(const void *body)
{
    error = ((const struct create_topics_response *)body)->topics.items[0].error_code;
}

static int16_t create_late(void)
{
    struct create_topics_request_topic topic = {
        .name = STR("late"), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    return error;
}

/* A node died when it had taken a later leader's snapshot, and had not yet dropped its own log. */
Test(snapshot, is_not_followed_by_records_of_an_earlier_epoch, .timeout = 30)
{
    char old[100], later[100];
    struct metadata_snapshot id = begin_behind(settings);
    cr_assert_eq(create_late(), KE_NONE); /* The observer keeps the next snapshot from being made. */
    lab_kill(1);                          /* A leader that resigns would make it. */
    static const char name[] = "/data/__cluster_metadata-0/%020lld-%010d.checkpoint";
    snprintf(old, sizeof old, name, (long long)id.offset, id.epoch);
    snprintf(later, sizeof later, name, (long long)id.offset, id.epoch + 1);
    struct disk *disk = lab_disk(1);
    cr_assert_eq(disk->ops->rename(disk, old, later), OK);
    lab_start(1);
    cr_expect_eq(create_late(), KE_NONE, "what no leader had committed counts");
    lab_end();
}

static enum err (*rename_file)(struct disk *disk, const char *from, const char *to);
static char latest[SEGMENT_PATH_MAX];
static bool set_aside;

static enum err watch_renames(struct disk *disk, const char *from, const char *to)
{
    if (text_ends_with(to, ".checkpoint"))
        snprintf(latest, sizeof latest, "%s", to);
    set_aside |= text_ends_with(to, ".checkpoint.damaged");
    return rename_file(disk, from, to);
}

static struct disk_ops watched;

static void watch(int node)
{
    struct disk *disk = lab_disk(node);
    watched = *disk->ops;
    rename_file = watched.rename;
    watched.rename = watch_renames;
    disk->ops = &watched;
}

/* Or it would go on without anything that it has confirmed, and with its vote. */
Test(snapshot, that_is_damaged_counts_as_a_loss_though_the_log_behind_it_is_empty, .timeout = 30)
{
    lab_begin_with(3, "metadata.log.max.record.bytes.between.snapshots=1\n");
    watch(3);
    create_late();
    lab_wait_ms(WAIT_MS);
    lab_kill(3);
    struct buf *bytes = lab_file(3, latest);
    bytes->data[bytes->size - 1] ^= 1;
    struct buf *epochs = lab_file(3, "/data/__cluster_metadata-0/leader-epoch-checkpoint");
    epochs->size = 0; /* As after a power failure. */
    lab_start(3);
    cr_expect(set_aside);
    lab_end();
}

Test(snapshot, that_ends_behind_any_other_batch_than_its_last_is_damaged, .timeout = 30)
{
    for (int batches = 0; batches < 3; batches++) {
        struct record_batch batch;
        size_t size = 0;
        lab_begin_with(3, "metadata.log.max.record.bytes.between.snapshots=1\n");
        watch(3);
        create_late();
        lab_wait_ms(WAIT_MS);
        lab_kill(3);
        struct buf *bytes = lab_file(3, latest);
        for (int i = 0; i < batches; i++, size += (size_t)batch.size)
            cr_assert_eq(batch_view(bytes->data + size, bytes->size - size, &batch), OK);
        bytes->size = size;
        set_aside = false;
        lab_start(3);
        cr_expect(set_aside, "%d batches", batches);
        lab_end();
    }
}

/* The leader would not look at it for a week. */
enum harm { FLIPPED, CUT, EMPTIED, REMOVED };

static void catch_up_in_spite_of(enum harm harm)
{
    lab_begin_with(3, settings);
    describe();
    cr_assert(leads, "node 1 stands first");
    watch(1);
    lab_kill(3);
    create_topics(1);
    lab_wait_ms(WAIT_MS);
    struct buf *bytes = lab_file(1, latest);
    switch (harm) {
    case FLIPPED: bytes->data[bytes->size / 2] ^= 1; break;
    case CUT: bytes->size = BATCH_PREFIX + get_be32(bytes->data + 8); break;
    case EMPTIED: bytes->size = 0; break;
    case REMOVED: cr_assert_eq(lab_disk(1)->ops->remove(lab_disk(1), latest), OK); break;
    }
    int64_t begin_ms = lab_now_ms();
    lab_start(3);
    cr_expect_lt(lab_now_ms() - begin_ms, 2 * WAIT_MS, "%d", harm);
    lab_end();
}

Test(snapshot, that_is_spoiled_is_made_anew_when_a_follower_cannot_use_it, .timeout = 30)
{
    for (enum harm harm = FLIPPED; harm <= REMOVED; harm++)
        catch_up_in_spite_of(harm);
}

/* As in is_not_followed_by_records_of_an_earlier_epoch, but the old log ends just where the snapshot does. */
Test(snapshot, tells_the_last_epoch_and_not_the_log_that_it_was_to_replace, .timeout = 30)
{
    char later[SEGMENT_PATH_MAX];
    lab_begin_with(1, "metadata.log.max.record.bytes.between.snapshots=1\n");
    watch(1);
    create_late();
    lab_wait_ms(WAIT_MS);
    lab_kill(1);
    snprintf(later, sizeof later, "%.*s0000000007.checkpoint", (int)(strrchr(latest, '-') + 1 - latest),
             latest);
    cr_assert_eq(rename_file(lab_disk(1), latest, later), OK);
    lab_start(1);
    describe();
    cr_expect_gt(epoch, 7);
    lab_end();
}

static struct image *image_with(const char *topic, uint8_t id)
{
    struct image *image = image_new();
    struct meta_record record = {.type = META_TOPIC, .topic = {{{id}}, str_of(topic)}};
    image_apply(image, &record);
    return image;
}

/* Groups look for other topics when the version is another one. */
Test(snapshot, has_another_version_of_topics_than_what_it_replaces)
{
    static struct config config;
    struct node *node = mem_zalloc(sizeof *node);
    node->quorum.safety = &(struct safety){0};
    node->runtime.config = &config;
    node->view.runtime = &node->runtime;
    node->registration = (struct registration){.view = &node->view, .log_dirs = &node->log_dirs};
    node->view.image = image_with("old", 1);
    node->view.settings = (struct settings){&config, node->view.image, 1};
    uint64_t version = node->view.image->topics_version;
    node_adopt(node, image_with("new", 2));
    cr_expect_gt(node->view.image->topics_version, version);
    image_free(node->view.image);
    mem_free(node);
}
