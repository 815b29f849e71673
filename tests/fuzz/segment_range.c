/* segment_range.c - the name of the file that says which segments a log has. */
#include "storage/segment_range.h"
#include "common/buf.h"
#include "tests/fuzz/fuzz.h"

void fuzz_segment_range(const uint8_t *data, size_t size)
{
    char *name = mem_copy_text((const char *)data, size);
    struct segment_range range = segment_range_parse(name);
    struct buf printed = {0};
    buf_printf(&printed, "segments-%lld-%lld-%lld", (long long)range.first, (long long)range.last,
               (long long)range.count);

    verify(range.first >= 0 && range.first <= range.last);
    verify(!range.count || str_is((struct str){(char *)printed.data, (int32_t)printed.size}, name));
    buf_free(&printed);
    mem_free(name);
}
