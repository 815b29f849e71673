/* replay_log.c - what a node's own metadata log says, before it is known how much of that is committed. */
#include "broker/core/cluster/replay.h"

enum { READ_BYTES = 1024 * 1024 };

void replay_whole_log(struct image *image, struct plog *log)
{
    struct buf bytes = {0};
    enum err err = OK;

    for (int64_t before = -1; !err && image->next_offset > before && image->next_offset < log->end_offset;) {
        struct plog_want want = {image->next_offset, log->end_offset, READ_BYTES, .whole_batch = true};
        struct record_batch batch;
        before = image->next_offset;
        bytes.size = 0;
        err = plog_read_into(log, &want, &bytes);

        for (size_t at = 0; !err && at < bytes.size && !batch_view(bytes.data + at, bytes.size - at, &batch);
             at += (size_t)batch.size)
            err = batch_crc_ok(&batch) ? quorum_replay(image, &batch, NULL, NULL) : ERR_CORRUPT;
    }
    buf_free(&bytes);
}
