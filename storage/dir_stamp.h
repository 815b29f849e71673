/*
 * dir_stamp.h - the file `directory-stamp`, by which the controller sees that a log directory has gone back
 * in time: see broker/base/metadata/directories.h.
 *
 * It has two slots, 4,096 bytes apart, which are overwritten in turn. So a write needs no free space, and a
 * torn one leaves the stamp before it. A slot is big-endian: the stamp (8 bytes), the directory's number (4),
 * and a CRC-32C of both (4). The valid slot with the higher stamp counts.
 */
#ifndef STORAGE_DIR_STAMP_H
#define STORAGE_DIR_STAMP_H

#include "common/env.h"

#define DIR_STAMP_FILE "directory-stamp"

struct dir_stamp { /* All zero: the directory has none. */
    int64_t stamp;
    uint16_t number;
    uint8_t slot;
};

/* Also makes it durable, but for the file's name. A missing or corrupt file is no error. */
NODISCARD enum err dir_stamp_read(struct disk *disk, const char *dir, struct dir_stamp *stamp);
/* Durably. Its slot must not be that of the last durable stamp. It blocks, and may run on any thread. */
NODISCARD enum err dir_stamp_write(struct disk *disk, const char *dir, const struct dir_stamp *stamp,
                                   bool syncs_name);

#endif
