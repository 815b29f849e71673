/* dir_stamp_test.c - the stamp of a log directory survives any crash, and a corrupt one is not believed. */
#include "common/buf.h"
#include "storage/dir_stamp.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { SEEDS = 200, NUMBER = 7, SLOT_BITS = 128, BYTE_BITS = 8 };

static struct dir_stamp read_stamp(struct disk *disk)
{
    struct dir_stamp stamp;
    cr_assert_eq(dir_stamp_read(disk, "/d", &stamp), OK);
    return stamp;
}

static struct disk *begin(uint64_t seed)
{
    struct disk *disk = disk_begin(seed);
    cr_assert_eq(disk->ops->make_dir(disk, "/d"), OK);
    cr_assert_eq(disk->ops->sync_dir(disk, "/"), OK);
    return disk;
}

Test(dir_stamp, never_falls_below_one_that_was_written)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct disk *disk = begin(seed);
        int64_t written = 0;

        for (uint64_t life = 0; life < 4; life++) {
            struct dir_stamp last = read_stamp(disk);
            cr_assert_geq(last.stamp, written, "seed %llu", (unsigned long long)seed);

            disk_die_after(1 + (int)((seed >> life) % BYTE_BITS));
            for (bool is_first = true; !disk_is_dead(); is_first = false) {
                last = (struct dir_stamp){last.stamp + 1, NUMBER, !last.slot};
                written = dir_stamp_write(disk, "/d", &last, is_first) ? written : last.stamp;
            }
            disk_restart((seed + life) % 3 != 0);
        }
        disk_end();
    }
}

Test(dir_stamp, is_absent_when_any_bit_is_wrong)
{
    struct disk *disk = begin(1);
    cr_assert_eq(read_stamp(disk).stamp, 0);
    cr_assert_eq(dir_stamp_write(disk, "/d", &(struct dir_stamp){1, NUMBER, 0}, true), OK);

    for (int bit = 0; bit < SLOT_BITS; bit++) {
        uint8_t *byte = disk_file("/d/" DIR_STAMP_FILE)->data + bit / BYTE_BITS;
        *byte ^= (uint8_t)(1 << bit % BYTE_BITS);
        cr_assert_eq(read_stamp(disk).number, 0);
        *byte ^= (uint8_t)(1 << bit % BYTE_BITS);
    }
    cr_assert_eq(read_stamp(disk).number, NUMBER);
    disk_end();
}
