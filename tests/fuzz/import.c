/* import.c - Apache Kafka's metadata log and snapshots, and the plan files of `cairn import`. */
#include "broker/core/cluster/import_plan.h"
#include "broker/tools/cli/migrate/import_metadata.h"
#include "storage/plog.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/disk.h"

enum shape { SHAPE_VALUES, SHAPE_LOG, SHAPE_UNSIGNED_LOG, SHAPE_SNAPSHOT, SHAPE_PLAN, SHAPES };

/* Values, each after a byte with its size, as one batch: a change of one leaves the others intact. */
static void put_values(struct cursor in, struct buf *out)
{
    struct batch_writer writer = {0};
    while (cursor_left(&in) > 0) {
        uint8_t size = cursor_u8(&in);
        const uint8_t *value = cursor_take(&in, size);
        if (!value)
            break;
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {value, size}});
    }
    if (writer.count > 0)
        batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, out);
    buf_free(&writer.records);
}

/* What is accepted must load as a Cairn snapshot, with nothing missing. */
static void check_plan(struct kafka_metadata *metadata, struct findings *findings)
{
    struct import_plan made, read;
    struct buf file = {0};
    struct voters_record_voter voter = {.voter_id = 1};
    import_plan_make(&made, 1, metadata, &(struct voters_record){.voters = {&voter, 1}}, findings);
    import_plan_encode(&made, &file);
    verify(import_plan_decode(&read, &file) == OK);
    verify(read.offset == made.offset && read.epoch == made.epoch);
    verify(read.image->topics.count == made.image->topics.count);
    verify(read.image->partition_count == made.image->partition_count);
    verify(read.image->configs.count == made.image->configs.count);
    verify(read.image->acls.count == made.image->acls.count);
    verify(read.image->tokens.count == made.image->tokens.count);
    verify(read.image->brokers.count == made.image->brokers.count);
    import_plan_free(&made);
    import_plan_free(&read);
    buf_free(&file);
}

static void read_as(const char *path, const struct buf *bytes)
{
    struct disk *disk = disk_begin(1);
    struct kafka_metadata metadata;
    struct findings findings = {0};
    struct buf why = {0};
    verify(disk->ops->make_dir(disk, "/m") == OK);
    verify(plog_write_safely(disk, path, bytes->data, bytes->size) == OK);
    kafka_metadata_init(&metadata);
    enum err err = import_log_read(&metadata, disk, "/m", &why);
    verify(!err == !why.size);
    if (!err)
        import_review(&metadata, "cluster", &findings);
    if (!err && findings.refusals.count == 0)
        check_plan(&metadata, &findings);
    kafka_metadata_deinit(&metadata);
    findings_free(&findings);
    buf_free(&why);
    disk_end();
}

void fuzz_import(const uint8_t *data, size_t size)
{
    if (size < 2)
        return;
    enum shape shape = (enum shape)(data[0] % SHAPES);
    uint8_t *whole = fuzz_sign_all(data + 1, size - 1);
    struct buf bytes = {0};
    if (shape == SHAPE_VALUES)
        put_values(cursor_of(data + 1, size - 1), &bytes);
    else
        buf_put(&bytes, shape == SHAPE_UNSIGNED_LOG ? data + 1 : whole, size - 1);
    if (shape == SHAPE_PLAN) {
        struct import_plan plan;
        verify(import_plan_decode(&plan, &bytes) || plan.voter_count > 0);
        import_plan_free(&plan);
    } else if (bytes.size > 0) {
        read_as(shape == SHAPE_SNAPSHOT ? "/m/00000000000000000100-0000000001.checkpoint"
                                        : "/m/00000000000000000000.log",
                &bytes);
    }
    mem_free(whole);
    buf_free(&bytes);
}
