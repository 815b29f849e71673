/* export.c - a stopped node's metadata log, as `cairn export` reads and translates it. */
#include "tests/fuzz/fuzz.h"

#include "broker/tools/cli/migrate/export_snapshot.h"
#include "storage/plog.h"
#include "tests/unit/disk.h"

/* What is written for Kafka has to be whole batches at consecutive offsets, between control records. */
static void check_snapshot(const struct buf *snapshot)
{
    struct record_batch batch = {0};
    int64_t next = 0;
    for (size_t pos = 0; pos < snapshot->size; pos += (size_t)batch.size) {
        verify(batch_view(snapshot->data + pos, snapshot->size - pos, &batch) == OK);
        verify(batch_crc_ok(&batch) && batch.base_offset == next);
        verify(pos > 0 || (batch.attributes & BATCH_CONTROL));
        next = batch_next_offset(&batch);
    }
    verify(batch.attributes & BATCH_CONTROL);
}

/* The first byte chooses the file, as in fuzz_startup(). */
void fuzz_export(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"/m/quorum-state", "/m/00000000000000000010-0000000001.checkpoint",
                                        "/m/00000000000000000000.log"};
    if (size == 0)
        return;
    struct disk *disk = disk_begin(1);
    struct export_state state;
    struct findings findings = {0};
    struct buf why = {0}, snapshot = {0};
    uint8_t *copy = data[0] & 128 ? mem_copy(data + 1, size - 1) : fuzz_sign_all(data + 1, size - 1);
    verify(disk->ops->make_dir(disk, "/m") == OK);
    verify(plog_write_file(disk, names[data[0] % countof(names)], copy, size - 1, NULL) == OK);
    mem_free(copy);
    if (export_state_read(disk, "/m", &state, &why)) {
        verify(why.size > 0);
    } else {
        export_snapshot(&state, "CONTROLLER", 0, &findings, &snapshot);
        check_snapshot(&snapshot);
    }
    export_state_free(&state);
    findings_free(&findings);
    buf_free(&snapshot);
    buf_free(&why);
    disk_end();
}
