/* committed_batch.c - the file that names a node's last committed metadata batch. */
#include "broker/core/safety/committed_batch.h"
#include "tests/fuzz/fuzz.h"

void fuzz_committed_batch(const uint8_t *data, size_t size)
{
    int64_t offset = batch_mark_parse((struct str){(const char *)data, (int32_t)size}, UUID_ZERO).offset;
    verify(offset == -1 || (offset >= 0 && data[size - 1] == '\n'));
}
