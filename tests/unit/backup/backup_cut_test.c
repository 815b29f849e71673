/* backup_cut_test.c - how far a restore goes back for a backup that has begun again, or is still behind. */
#define _GNU_SOURCE
#include "broker/base/metadata/registry_topic.h"
#include "broker/services/restore/cut.h"
#include "broker/services/restore/plan.h"
#include "broker/shell/store/store.h"
#include "tests/unit/memory_disk.h"

#include <criterion/criterion.h>
#include <unistd.h>

/* The cut has no margin with an interval of 1 ms. Both partitions have had a backup since FIRST_MS. */
enum { INTERVAL_MS = 1, FIRST_MS = 10, POINT_MS = 400, BEFORE_RESTART_MS = 500, NOW_MS = 1000 };
enum { RESTARTED, OTHER, PARTITIONS };

static char root[] = "/dev/shm/cairn-cut-XXXXXX";
static struct store *store;
static struct memory_disk disk;
static struct plog *local;
static struct image *image;
static const struct config config;
static struct checkpoint_set set;
static struct cut cut;
static struct buf why;
static const struct uuid topic_id = {{1}};

static void set_key(const char *key, const char *value)
{
    image_apply(image, &(struct meta_record){.type = META_CONFIG,
                                             .config = {.type = RESOURCE_BACKUP,
                                                        .name = STR(""),
                                                        .key = str_of(key),
                                                        .value = str_of(value)}});
}

static void make_image(void)
{
    image = image_new();
    image_apply(image, &(struct meta_record){.type = META_CLUSTER, .cluster.id = STR("cluster")});
    image_apply(image,
                &(struct meta_record){.type = META_TOPIC, .topic = {.id = topic_id, .name = STR("t")}});
    for (int32_t i = 0; i < PARTITIONS; i++)
        image_apply(image, &(struct meta_record){.type = META_PARTITION,
                                                 .partition = {.topic_id = topic_id, .index = i}});

    set_key(BACKUP_KEY_SINCE, "1");
    set_key(BACKUP_KEY_DEFAULT, "true");
}

static void set_point(int64_t covered_ms)
{
    struct buf text = {0};
    restore_point_print(
        &(struct restore_point){.examined_ms = NOW_MS, .cut_ms = POINT_MS, .covered_ms = covered_ms}, &text);
    buf_put_u8(&text, 0);
    set_key(BACKUP_KEY_POINT, (const char *)text.data);
    buf_free(&text);
}

static void make_log(void)
{
    static const struct logger silent;
    static const struct plog_config limits = {.segment_bytes = 1 << 20,
                                              .segment_ms = INT64_MAX,
                                              .index_interval_bytes = 4096,
                                              .segment_index_bytes = 1 << 20};
    const struct plog_how how = {.disk = &disk.disk, .logger = &silent, .dir = "t-0", .config = &limits};
    struct batch_writer writer = {0};
    struct buf batch = {0};

    memory_disk_init(&disk);
    cr_assert_eq(plog_open(&how, &local), OK);
    batch_add(&writer, &(struct record_data){0});
    batch_finish(&writer, &(struct batch_meta){.producer_id = -1}, &batch);
    batch_stamp(batch.data, 0, 1);
    cr_assert_eq(plog_append(local, batch.data, batch.size, 0), OK);

    buf_free(&writer.records);
    buf_free(&batch);
}

static void begin(void)
{
    cr_assert(mkdtemp(root));
    store = &store_dir_open(root, false)->store;
    make_image();
    make_log();
}

static bool remove_object(void *context, const struct store_object *object)
{
    (void)context;
    cr_assert_eq(store->ops->remove(store, &object->key, 1, &why), OK);
    return true;
}

static void empty_store(void)
{
    cr_assert_eq(store->ops->list(store, "", "", remove_object, NULL, &why), OK);
}

static void end(void)
{
    empty_store();
    rmdir(root);
    shell_store_close(store);

    if (cut.set)
        cut_free(&cut);
    checkpoint_set_free(&set);
    image_free(image);
    plog_close(local);
    memory_disk_free(&disk);
    buf_free(&why);
}

TestSuite(backup_cut, .init = begin, .fini = end);

/* Returns a backup whose base is the one batch of the log. The lower half of an id is a checksum. */
static struct backup_state upload_base(int32_t index, int64_t taken_ms)
{
    struct tier_place place = {"cluster", topic_id, index};
    struct tier_upload upload = {.limit = 1,
                                 .disk = &disk.disk,
                                 .chunk_bytes = 100,
                                 .page_segments = 3,
                                 .name.id = (uint64_t)taken_ms << 32};
    struct tier_access access;

    cr_assert_eq(plog_read(local, &(struct plog_want){0, 1, 1000, true, false}, &upload.slice), OK);
    epochs_note(&upload.epochs, 1, 0);
    tier_access_init(&access, store, &place, &(struct tier_state){0});
    cr_assert_eq(tier_upload(&access, &upload), OK);
    struct backup_state state = {.version = taken_ms,
                                 .base = {.segments = upload.next, .end = 1, .taken_ms = taken_ms},
                                 .log.start = 1};

    tier_upload_free(&upload);
    tier_access_free(&access);
    return state;
}

static void add_entry(int32_t index, struct backup_state state, int64_t covered_ms)
{
    struct loaded_checkpoint *loaded = vec_add(&set.checkpoints);
    loaded->content = (struct tier_checkpoint){
        .kind = CHECKPOINT_STATE, .stamp = {.confirmed_ms = NOW_MS, .metadata_offset = covered_ms}};
    vec_push(&loaded->content.backups, ((struct checkpoint_backup){topic_id, index, covered_ms, state}));
    set.newest_ms = NOW_MS;
}

static void choose_time(void)
{
    cut = (struct cut){.set = &set,
                       .settings = {&config, image, -1},
                       .stamp = {.confirmed_ms = NOW_MS, .interval_ms = INTERVAL_MS}};
    cut_choose_time(&cut);
}

static bool is_doubtful(int32_t index)
{
    return cut_partition_of(&cut, topic_id, index)->is_doubtful;
}

/* One backup begins again at the last moment. The other has got a new base since the one before that. */
static void plan(bool has_older_base)
{
    add_entry(OTHER, (struct backup_state){0}, FIRST_MS);
    add_entry(OTHER, upload_base(OTHER, POINT_MS - 1), BEFORE_RESTART_MS);
    if (!has_older_base)
        empty_store();
    add_entry(OTHER, upload_base(OTHER, BEFORE_RESTART_MS + 1), NOW_MS);

    add_entry(RESTARTED, (struct backup_state){0}, BEFORE_RESTART_MS);
    add_entry(RESTARTED, upload_base(RESTARTED, NOW_MS), NOW_MS);

    choose_time();
    cr_assert_eq(cut.cut_ms, NOW_MS);
    cr_assert_eq(cut_plan(&cut, store, &why), OK);
    cr_expect(!is_doubtful(OTHER));
}

Test(backup_cut, it_goes_back_to_the_earlier_backup)
{
    set_point(POINT_MS);
    plan(true);
    cr_expect_eq(cut.cut_ms, BEFORE_RESTART_MS);
    cr_expect(!is_doubtful(RESTARTED));
}

Test(backup_cut, it_goes_further_if_an_object_of_that_time_is_lost)
{
    set_point(POINT_MS);
    plan(false);
    cr_expect_eq(cut.cut_ms, FIRST_MS);
    cr_expect(!is_doubtful(RESTARTED));
}

Test(backup_cut, it_stays_if_the_brokers_may_have_deleted_the_objects_of_that_time)
{
    set_point(BEFORE_RESTART_MS + 1);
    plan(false);
    cr_expect_eq(cut.cut_ms, NOW_MS);
    cr_expect(is_doubtful(RESTARTED));
}

Test(backup_cut, it_goes_back_however_often_deletions_have_overtaken_the_uploads)
{
    set_point(POINT_MS);
    for (int64_t ms = BEFORE_RESTART_MS + 2; ms <= NOW_MS; ms += 2)
        add_entry(RESTARTED,
                  (struct backup_state){.version = ms + NOW_MS, .base = {.end = 1, .taken_ms = ms}}, ms);

    plan(true);
    cr_expect_eq(cut.cut_ms, BEFORE_RESTART_MS);
    cr_expect(!is_doubtful(RESTARTED));
}

/* The trimmed state is of a new leader, whose uploads have not caught up. */
Test(backup_cut, a_trim_applies_to_an_earlier_state_in_which_its_base_was_the_next)
{
    struct backup_state earlier = upload_base(OTHER, FIRST_MS);
    earlier.next = upload_base(OTHER, FIRST_MS + 1).base;
    add_entry(OTHER, earlier, POINT_MS);

    add_entry(OTHER,
              (struct backup_state){
                  .version = NOW_MS, .base = {.end = 1, .taken_ms = earlier.next.taken_ms}, .log.start = 1},
              0);
    vec_last(&set.checkpoints).content.stamp.metadata_offset = NOW_MS;
    empty_store();
    add_entry(RESTARTED, (struct backup_state){0}, NOW_MS);

    choose_time();
    cr_assert_eq(cut_plan(&cut, store, &why), OK);
    cr_expect_eq(cut.cut_ms, POINT_MS);
    cr_expect(!is_doubtful(OTHER));
    cr_expect_eq(cut_partition_of(&cut, topic_id, OTHER)->start, 1);
}

/* A broker that stops soon after its start writes the metadata without the controller's confirmation. */
Test(backup_cut, a_topic_that_was_deleted_before_unconfirmed_metadata_does_not_hold_the_cut)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        add_entry(i, upload_base(i, FIRST_MS), POINT_MS);
        vec_push(&vec_last(&set.checkpoints).content.topics,
                 ((struct checkpoint_topic){.id = {{2}}, .partition_count = 1}));
    }

    cut = (struct cut){.set = &set,
                       .settings = {&config, image, -1},
                       .stamp = {.metadata_offset = POINT_MS + 1, .interval_ms = INTERVAL_MS}};
    cut_choose_time(&cut);
    cr_expect_eq(cut.cut_ms, POINT_MS);

    /* Metadata from before those checkpoints may not have the topic yet. */
    cut_free(&cut);
    cut = (struct cut){
        .set = &set,
        .settings = {&config, image, -1},
        .stamp = {.confirmed_ms = FIRST_MS, .metadata_offset = POINT_MS - 1, .interval_ms = INTERVAL_MS}};
    cut_choose_time(&cut);
    cr_expect_eq(cut.cut_ms, FIRST_MS);
}

/* Once that upload has reached its first sample, a restore cuts at the time of the sample. */
Test(backup_cut, no_base_is_deleted_during_a_first_upload)
{
    add_entry(OTHER, upload_base(OTHER, FIRST_MS), NOW_MS);
    add_entry(RESTARTED, (struct backup_state){0}, 0);
    choose_time();

    struct restore_point point = cut_restore_point(&cut);
    cr_expect_eq(point.limit, LIMIT_FIRST_UPLOAD);
    cr_expect_eq(point.cut_ms, 0);
    cr_expect_eq(point.covered_ms, 0);
}

Test(backup_cut, a_partition_without_a_fitting_backup_gets_its_newest)
{
    set_point(BEFORE_RESTART_MS + 1);
    plan(false);

    cr_assert(is_doubtful(RESTARTED));
    cr_expect_eq(cut_partition_of(&cut, topic_id, RESTARTED)->end, 1);
    cr_expect_eq(cut_partition_of(&cut, topic_id, RESTARTED)->runs.count, 1);
}

/* Checkpoints are listed broker by broker, so the newest can be anywhere. */
Test(backup_cut, the_schemas_are_those_of_the_newest_checkpoint)
{
    const struct uuid id = {{2}};
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {id, STR(REGISTRY_TOPIC)}});
    restore_image_set(image, RESOURCE_TOPIC, REGISTRY_TOPIC, REGISTRY_MANAGED, "true");

    static const int64_t times_ms[] = {1000, 3000, 2000};
    struct tier_checkpoint metadata = {.image = image};
    struct restore_source source = {.set.metadata = &metadata};
    for (size_t i = 0; i < countof(times_ms); i++) {
        struct loaded_checkpoint *loaded = vec_add(&source.set.checkpoints);
        loaded->content = (struct tier_checkpoint){
            .kind = CHECKPOINT_SCHEMAS, .schemas_topic = id, .stamp.confirmed_ms = times_ms[i]};
    }

    struct restore_draft draft = {.source = &source, .image = image, .plan.cut_ms = 2500};
    restore_schemas_choose(&draft);
    cr_assert_eq(draft.findings.differences.count, 1);
    cr_expect(strstr(draft.findings.differences.items[0], "as of 1970-01-01T00:00:03Z"));

    buf_free(&draft.schemas);
    findings_free(&draft.findings);
    vec_free(&source.set.checkpoints);
}
