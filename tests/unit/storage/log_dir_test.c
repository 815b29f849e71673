/* log_dir_test.c - the small files of a data directory: whole ones are believed, halves are not. */
#include "storage/log_dir.h"
#include "storage/partition_metadata.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static const struct logger quiet;
static const struct uuid fresh = {{7}};

static void put(struct disk *disk, const char *path, const char *text)
{
    struct file *file;
    cr_assert_eq(disk->ops->open(disk, path, FILE_CREATE, &file), OK);
    cr_assert_eq(file->ops->truncate(file, 0), OK);
    cr_assert_eq(file->ops->write(file, 0, text, strlen(text)), OK);
    file_unref(file);
}

static bool says(const struct buf *said, const char *wanted)
{
    char *text = mem_copy_text((const char *)said->data, said->size);
    bool found = strstr(text, wanted);
    mem_free(text);
    return found;
}

/* As node 1. */
static struct log_dir *open_dir(struct disk *disk)
{
    struct log_dir *dir;
    struct buf why = {0};
    cr_assert_eq(log_dir_open(disk, &quiet, "/d", 1, fresh, &dir, &why), OK, "%.*s", (int)why.size, why.data);
    return dir;
}

Test(log_dir, belongs_to_one_node_for_ever)
{
    struct disk *disk = disk_begin(1);
    struct log_dir *dir = open_dir(disk);
    struct buf why = {0};
    cr_assert(uuid_eq(dir->id, fresh) && !dir->cluster_id && !dir->clean);
    cr_assert_eq(log_dir_join(dir, "abc"), OK);
    log_dir_close(dir);
    cr_assert_eq(log_dir_open(disk, &quiet, "/d", 2, (struct uuid){{8}}, &dir, &why), ERR_INVALID);
    cr_assert(says(&why, "belongs to node 1, but node.id is 2"));
    dir = open_dir(disk);
    cr_assert(uuid_eq(dir->id, fresh) && strcmp(dir->cluster_id, "abc") == 0);
    log_dir_close(dir);
    buf_free(&why);
    disk_end();
}

Test(log_dir, one_of_an_older_kafka_gets_an_id)
{
    struct disk *disk = disk_begin(1);
    cr_assert_eq(disk->ops->make_dir(disk, "/d"), OK);
    put(disk, "/d/meta.properties", "#\nversion=0\r\nbroker.id=1\r\ncluster.id=abc");
    struct log_dir *dir = open_dir(disk);
    cr_assert(uuid_eq(dir->id, fresh) && strcmp(dir->cluster_id, "abc") == 0);
    log_dir_close(dir);
    cr_assert(says(disk_file("/d/meta.properties"), "directory.id=BwAAAAAAAAAAAAAAAAAAAA"));
    disk_end();
}

Test(log_dir, a_damaged_id_is_not_replaced)
{
    struct disk *disk = disk_begin(1);
    struct log_dir *dir;
    struct buf why = {0};
    cr_assert_eq(disk->ops->make_dir(disk, "/d"), OK);
    put(disk, "/d/meta.properties", "version=1\nnode.id=1\ndirectory.id=Bw!AAAAAAAAAAAAAAAAAAA\n");
    cr_expect_eq(log_dir_open(disk, &(struct logger){0}, "/d", 1, fresh, &dir, &why), ERR_INVALID);
    cr_expect(says(&why, "directory.id") && says(disk_file("/d/meta.properties"), "Bw!A"));
    buf_free(&why);
    disk_end();
}

Test(log_dir, no_wrong_bit_makes_it_another_one)
{
    struct disk *disk = disk_begin(1);
    struct log_dir *dir = open_dir(disk);
    dir->of_voter = true;
    cr_assert_eq(log_dir_join(dir, "abc"), OK);
    log_dir_close(dir);
    for (size_t bit = 0; bit < 8 * disk_file("/d/meta.properties")->size; bit++) {
        struct buf why = {0};
        disk_file("/d/meta.properties")->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (log_dir_open(disk, &(struct logger){0}, "/d", 1, UUID_ZERO, &dir, &why)) {
            cr_assert(says(&why, "is corrupt"), "bit %zu", bit);
        } else {
            cr_assert(uuid_eq(dir->id, fresh) && dir->of_voter && str_is(str_of(dir->cluster_id), "abc"),
                      "bit %zu", bit);
            log_dir_close(dir);
        }
        disk_file("/d/meta.properties")->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        buf_free(&why);
    }
    disk_end();
}

Test(log_dir, a_checkpoint_that_has_lost_a_line_with_its_end_is_not_called_good)
{
    struct buf text = {0};
    checkpoint_text_put(
        (struct checkpoint_entry[]){{.topic = "t", .offset = 5}, {.topic = "u", .offset = 17}}, 2, &text);
    for (size_t size = text.size - 1; size > 0; size--) {
        struct map offsets = {0};
        text.data[size] = 0;
        cr_expect(checkpoint_text_read((char *)text.data, size, &offsets) != CHECKPOINT_GOOD ||
                  offsets.count == 2);
        map_free(&offsets);
    }
    buf_free(&text);
}

Test(log_dir, half_a_line_of_a_checkpoint_is_none)
{
    static const struct {
        const char *text;
        int64_t t, u;
    } cases[] = {{"0\n2\nt 0 5\nu 0 17\n", 5, 17},
                 {"0\n2\nt 0 5\nu 0 17", 5, -1},
                 {"0\n2\nt 0 5\nu 0 ", 5, -1},
                 {"0\n2\nt 0 -5\nu 0 1\n", -1, -1},
                 {"0\n2\nt  0 5\nu x 1\n", 5, -1},
                 {"0\n2\n 0 5\nu 0 1\n", -1, -1},
                 {"0\n", -1, -1},
                 {"", -1, -1},
                 {"0\n1\nt 0 0\n", 0, -1}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct disk *disk = disk_begin(1);
        cr_assert_eq(disk->ops->make_dir(disk, "/d"), OK);
        put(disk, "/d/recovery-point-offset-checkpoint", cases[i].text);
        struct log_dir *dir = open_dir(disk);
        cr_expect_eq(log_dir_offset(dir, CHECKPOINT_RECOVERY, "t-0", -1), cases[i].t, "%s", cases[i].text);
        cr_expect_eq(log_dir_offset(dir, CHECKPOINT_RECOVERY, "u-0", -1), cases[i].u, "%s", cases[i].text);
        log_dir_forget(dir, "t-0");
        cr_expect_eq(log_dir_offset(dir, CHECKPOINT_RECOVERY, "t-0", -1), -1);
        log_dir_close(dir);
        disk_end();
    }
}

static const char *const checkpoints[CHECKPOINT_COUNT] = {
    "/d/recovery-point-offset-checkpoint", "/d/log-start-offset-checkpoint",
    "/d/replication-offset-checkpoint", "/d/cleaner-offset-checkpoint"};

/* To be freed. */
static char *written(struct disk *disk, enum checkpoint which)
{
    static const struct checkpoint_entry entries[] = {{.topic = "t", .offset = 30, .topic_id = {{1}}},
                                                      {.topic = "t", .partition = 1},
                                                      {.topic = "crc32c", .partition = 12, .offset = 1717}};
    struct log_dir *dir = open_dir(disk);
    cr_assert_eq(log_dir_checkpoint(dir, which, entries, countof(entries)), OK);
    log_dir_close(dir);
    const struct buf *file = disk_file(checkpoints[which]);
    return mem_copy_text((const char *)file->data, file->size);
}

static bool is_as_written(const struct log_dir *dir, enum checkpoint which)
{
    bool has_zero = log_dir_offset(dir, which, "t-1", -1) == 0;
    return log_dir_offset(dir, which, "t-0", 0) == 30 && log_dir_offset(dir, which, "crc32c-12", 0) == 1717 &&
           dir->offsets[which].count == 3u + has_zero &&
           checkpoint_is_of_other_topic(&dir->offsets[which], "t-0", (struct uuid){{2}}) &&
           !checkpoint_is_of_other_topic(&dir->offsets[which], "t-0", (struct uuid){{1}});
}

Test(log_dir, no_flipped_bit_changes_a_checkpoint)
{
    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT; which++) {
        struct disk *disk = disk_begin(1);
        char *text = written(disk, which);
        for (size_t bit = 0; bit < 8 * strlen(text); bit++) {
            struct file *file;
            char wrong = (char)(text[bit / 8] ^ 1 << bit % 8);
            put(disk, checkpoints[which], text);
            cr_assert_eq(disk->ops->open(disk, checkpoints[which], 0, &file), OK);
            cr_assert_eq(file->ops->write(file, (int64_t)(bit / 8), &wrong, 1), OK);
            file_unref(file);
            struct log_dir *dir = open_dir(disk);
            bool compacts_again = which == CHECKPOINT_CLEANER && dir->offsets[which].count == 0;
            cr_assert(is_as_written(dir, which) || compacts_again, "bit %zu of %s", bit, text);
            log_dir_close(dir);
        }
        mem_free(text);
        disk_end();
    }
}

Test(log_dir, a_checkpoint_that_is_wrong_twice_is_none)
{
    struct disk *disk = disk_begin(1);
    char *text = written(disk, CHECKPOINT_START);
    for (char *at = text; (at = strstr(at, "t 0 30"));)
        at[4] = '7';
    put(disk, checkpoints[CHECKPOINT_START], text);
    struct log_dir *dir = open_dir(disk);
    cr_expect_eq(log_dir_offset(dir, CHECKPOINT_START, "t-0", -1), -1);
    log_dir_close(dir);
    mem_free(text);
    disk_end();
}

Test(log_dir, how_far_kafka_has_compacted_is_not_raised_by_our_copy)
{
    struct disk *disk = disk_begin(1);
    char *text = written(disk, CHECKPOINT_CLEANER);
    strstr(text, "t 0 30")[4] = '1';
    put(disk, checkpoints[CHECKPOINT_CLEANER], text);
    struct log_dir *dir = open_dir(disk);
    cr_expect_leq(log_dir_offset(dir, CHECKPOINT_CLEANER, "t-0", 0), 10);
    log_dir_close(dir);
    mem_free(text);
    disk_end();
}

/* It gives up a directory unless each line is a word, an int32 and an int64, and their number is right. */
Test(log_dir, kafka_can_read_a_checkpoint_and_write_the_next)
{
    struct disk *disk = disk_begin(1);
    char *text = written(disk, CHECKPOINT_START), *at;
    cr_assert_eq(strncmp(text, "0\n", 2), 0);
    long count = strtol(text + 2, &at, 10);
    for (; count > 0; count--) {
        cr_assert_eq(*at, '\n');
        at += 1 + strcspn(at + 1, " \n");
        long long partition = strtoll(at, &at, 10);
        cr_assert(*at == ' ' && partition >= 0 && partition <= INT32_MAX);
        cr_assert_neq(strtoll(at, &at, 10), INT64_MAX);
    }
    cr_assert_str_eq(at, "\n");
    put(disk, checkpoints[CHECKPOINT_START], "0\n1\nt 0 70\n");
    struct log_dir *dir = open_dir(disk);
    cr_expect_eq(log_dir_offset(dir, CHECKPOINT_START, "t-0", -1), 70);
    log_dir_close(dir);
    mem_free(text);
    disk_end();
}

Test(log_dir, an_end_in_order_counts_once)
{
    struct disk *disk = disk_begin(1);
    struct log_dir *dir = open_dir(disk);
    cr_assert_eq(log_dir_mark_clean(dir, 42), OK);
    log_dir_close(dir);
    dir = open_dir(disk);
    cr_assert(dir->clean && dir->broker_epoch == 42);
    log_dir_close(dir); /* Like a crash. */
    dir = open_dir(disk);
    cr_assert(!dir->clean && dir->broker_epoch == -1);
    log_dir_close(dir);
    disk_end();
}

Test(log_dir, a_partitions_owner_is_known_or_damaged)
{
    struct disk *disk = disk_begin(1);
    struct uuid id;
    cr_assert_eq(disk->ops->make_dir(disk, "/t-0"), OK);
    cr_assert_eq(partition_metadata_read(disk, "/t-0", NULL, &id), OK);
    cr_assert(uuid_is_zero(id));
    cr_assert_eq(partition_metadata_write(disk, "/t-0", fresh), OK);
    cr_assert_eq(partition_metadata_read(disk, "/t-0", NULL, &id), OK);
    cr_assert(uuid_eq(id, fresh));
    struct buf *text = disk_file("/t-0/partition.metadata");
    for (size_t bit = 0; bit < 8 * text->size; bit++) {
        text->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        cr_assert(!partition_metadata_read(disk, "/t-0", NULL, &id) && uuid_eq(id, fresh), "bit %zu", bit);
        text->data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    text->data[0] = 0;
    cr_assert_eq(partition_metadata_read(disk, "/t-0", &(struct logger){0}, &id), OK);
    cr_assert_eq(disk_file("/t-0/partition.metadata")->data[0], 'v', "Kafka cannot read it");
    put(disk, "/t-0/partition.metadata", "version: 0\ntopic_id: BwAAAAAAA");
    cr_assert_eq(partition_metadata_read(disk, "/t-0", NULL, &id), ERR_CORRUPT);
    disk_end();
}

static int64_t left;

static enum err space(struct disk *disk, const char *path, int64_t *total, int64_t *free_bytes)
{
    (void)disk;
    (void)path;
    *total = 10000;
    *free_bytes = left;
    return OK;
}

/* Compaction needs room to make some. It neither makes the disk full nor takes what the metadata lives from.
 */
Test(log_dir, lends_what_it_keeps_back_once_it_is_full)
{
    struct disk *real = disk_begin(1);
    struct disk_ops ops = *real->ops;
    ops.space = space;
    struct disk disk = {.ops = &ops};
    struct log_dir dir = {.disk = &disk, .logger = &quiet, .path = (char *)(uintptr_t) "/d"};
    left = 3000; /* 500 are kept back. */
    cr_assert_eq(log_dir_lend_room(&dir, 2500), OK);
    cr_assert_eq(log_dir_lend_room(&dir, 2501), ERR_FULL);
    left = 510;
    cr_assert_eq(log_dir_lend_room(&dir, 260), OK);
    left = 450;
    cr_assert_eq(log_dir_lend_room(&dir, 200), OK);
    cr_assert_eq(log_dir_lend_room(&dir, 201), ERR_FULL);
    cr_assert_eq(log_dir_take_room(&dir, 1), ERR_FULL);
    disk_end();
}

Test(log_dir, a_write_under_way_keeps_its_room_when_the_disk_is_measured)
{
    struct disk_ops ops = *disk_begin(1)->ops;
    ops.space = space;
    struct disk disk = {.ops = &ops};
    struct log_dir dir = {.disk = &disk, .logger = &quiet, .path = (char *)(uintptr_t) "/d"};
    left = 3000; /* 500 are kept back. */
    log_dir_measure(&dir);

    cr_assert_eq(log_dir_begin_write(&dir, 1000), OK);
    log_dir_measure(&dir);
    cr_assert_eq(log_dir_begin_write(&dir, 1501), ERR_FULL);

    left = 2000;
    log_dir_end_write(&dir, 1000);
    log_dir_measure(&dir);
    cr_assert_eq(log_dir_begin_write(&dir, 1500), OK);
    disk_end();
}
