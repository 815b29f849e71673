/* verify_compare.c - the batches that `cairn mirror verify` compares; see fuzz.h. */
#include "broker/services/mirror/verify_compare.h"
#include "common/mem.h"
#include "tests/fuzz/fuzz.h"

/* Batches are compared with themselves, and with what follows the first of them. */
void fuzz_verify_compare(const uint8_t *data, size_t size)
{
    if (size < 12)
        return;
    uint8_t *batches = fuzz_sign_all(data, size);
    size_t first = 12 + (size_t)get_be32(data + 8);
    struct bytes all = {batches, (int32_t)size};
    struct bytes rest = first < size ? (struct bytes){batches + first, (int32_t)(size - first)} : all;
    for (int round = 0; round < 4; round++) {
        struct buf keys = {0};
        struct comparison comparison = {.ours = round == 1 ? rest : all,
                                        .theirs = round >= 2 ? rest : all,
                                        .ours_ends = size % 2,
                                        .from = (int64_t)(size % 3),
                                        .to = INT64_MAX,
                                        .keys = &keys,
                                        .compacted = round < 3};
        compare_batches(&comparison);
        verify(comparison.next >= comparison.from);
        verify(comparison.compacted || comparison.only_ours + comparison.only_theirs == 0);
        buf_free(&keys);
    }
    mem_free(batches);
}
