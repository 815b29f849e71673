/* quorum_open_test.c - what a voter believes of its log when it starts. */
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

#define LOG "/data/__cluster_metadata-0/00000000000000000000.log"

static enum err (*rename_file)(struct disk *disk, const char *from, const char *to);
static bool set_aside;

static enum err watch_renames(struct disk *disk, const char *from, const char *to)
{
    set_aside |= strcmp(to, LOG ".damaged") == 0;
    return rename_file(disk, from, to);
}

/* Changes what no checksum covers in the last batch of node 3. true: it has noticed that. */
static bool is_noticed(int64_t more_offset, int32_t more_epoch)
{
    struct record_batch batch;
    size_t last = 0;
    lab_begin(3);
    lab_wait_ms(1000);
    lab_kill(3);
    struct disk *disk = lab_disk(3);
    struct disk_ops ops = *disk->ops;
    rename_file = ops.rename;
    ops.rename = watch_renames;
    disk->ops = &ops;
    struct buf *file = lab_file(3, LOG);
    for (size_t at = 0; !batch_view(file->data + at, file->size - at, &batch); at += (size_t)batch.size)
        last = at;
    cr_assert_eq(batch_view(file->data + last, file->size - last, &batch), OK);
    batch_stamp(file->data + last, batch.base_offset + more_offset, batch.leader_epoch + more_epoch);
    lab_start(3);
    lab_end();
    return set_aside;
}

Test(quorum_open, a_good_log_is_kept, .timeout = 30)
{
    cr_expect_not(is_noticed(0, 0));
}

/* By either its log would seem to be the longest, and it would win against who has what is committed (R5). */
Test(quorum_open, an_epoch_that_has_grown_is_damage, .timeout = 30)
{
    cr_expect(is_noticed(0, 64));
}

Test(quorum_open, an_offset_that_has_grown_is_damage, .timeout = 30)
{
    cr_expect(is_noticed(1024, 0));
}
