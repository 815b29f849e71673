/* tier_verify_test.c - a remote segment that has lost its index is checked in several downloads. */
#include "storage/tier_verify.h"

#include <criterion/criterion.h>

enum { BATCHES = 10, VALUE_BYTES = 1 << 20 }; /* Three downloads, of which two end inside a batch. */

static struct buf object;

static enum err get_only_log(struct store *store, const char *key, int64_t pos, const struct iovec *parts,
                             int count, struct buf *why)
{
    (void)store;
    (void)why;
    if (!text_ends_with(key, ".log"))
        return ERR_MISSING;

    cr_assert_eq(count, 1);
    cr_assert_leq((size_t)pos + parts->iov_len, object.size);
    memcpy(parts->iov_base, object.data + pos, parts->iov_len);
    return OK;
}

static void fill_object(void)
{
    static uint8_t value[VALUE_BYTES];
    struct batch_writer writer = {0};
    memset(value, 'v', sizeof value);

    for (struct batch_meta meta = BATCH_META_NONE; meta.base_offset < BATCHES; meta.base_offset++) {
        batch_add(&writer, &(struct record_data){.value = {value, VALUE_BYTES}});
        batch_finish(&writer, &meta, &object);
    }
    buf_free(&writer.records);
}

static enum err verify_object(void)
{
    static const struct store_ops ops = {.get = get_only_log};
    struct store store = {.ops = &ops};
    struct tier_place place = {.cluster = "c"};
    struct remote_segment segment = {
        .sequence = 1, .end = BATCHES, .size = (int64_t)object.size, .index_size = 100};
    struct object_verdict verdicts[SEGMENT_OBJECTS];
    int64_t bytes_read = 0;

    tier_verify_segment(&(struct tier_verification){&store, &place, &segment, &bytes_read}, verdicts);
    cr_expect_eq(verdicts[SEGMENT_INDEX].err, ERR_MISSING);

    mem_free(verdicts[SEGMENT_INDEX].why);
    mem_free(verdicts[SEGMENT_LOG].why);
    return verdicts[SEGMENT_LOG].err;
}

Test(tier_verify, a_large_segment_is_checked_without_its_index)
{
    fill_object();
    cr_expect_eq(verify_object(), OK);

    object.data[object.size - 1] ^= 1;
    cr_expect_eq(verify_object(), ERR_CORRUPT);
    buf_free(&object);
}
