/* last_write.c - see last_write.h. */
#include "broker/shell/last_write.h"

#include <string.h>

struct write_copy {
    const struct last_write *file;
    int64_t pos;
    size_t size;
    char data[LAST_WRITE_BYTES_MAX];
};

static _Thread_local struct write_copy own;

void last_write_forget(struct last_write *file)
{
    __atomic_store_n(&file->copy, NULL, __ATOMIC_RELAXED);
}

void last_write_keep(struct last_write *file, int64_t pos, const void *data, size_t size)
{
    if (size == 0 || size > sizeof own.data)
        return;

    own.file = file;
    own.pos = pos;
    own.size = size;
    memcpy(own.data, data, size);
    __atomic_store_n(&file->copy, &own, __ATOMIC_RELAXED);
}

void last_write_expire(void)
{
    own.file = NULL;
}

bool last_write_read(const struct last_write *file, int64_t pos, void *data, size_t size)
{
    bool is_valid = own.file == file && __atomic_load_n(&file->copy, __ATOMIC_RELAXED) == &own;
    if (!is_valid || pos < own.pos || size > own.size || (uint64_t)(pos - own.pos) > own.size - size)
        return false;

    memcpy(data, own.data + (pos - own.pos), size);
    return true;
}
