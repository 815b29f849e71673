/* crc32c_test.c - the checksum of bytes from those of their parts. */

#include "common/crc32c.h"
#include "common/mem.h"
#include "common/prng.h"

#include <criterion/criterion.h>

Test(crc32c, appending_a_checksum_equals_appending_the_bytes)
{
    enum { SIZE_BITS = 21, SIZE = 2 << SIZE_BITS, TRIALS = 500 };
    struct prng prng = {1};
    uint8_t *data = mem_alloc(SIZE);
    for (size_t i = 0; i < SIZE; i++)
        data[i] = (uint8_t)prng_next(&prng);

    for (int trial = 0; trial < TRIALS; trial++) {
        size_t first = prng_below(&prng, 1U << prng_below(&prng, SIZE_BITS));
        size_t second = prng_below(&prng, 2U << trial % SIZE_BITS);
        uint32_t joined = crc32c_append(crc32c(0, data, first), crc32c(0, data + first, second), second);
        cr_assert_eq(joined, crc32c(0, data, first + second), "%zu and %zu bytes", first, second);
    }
    mem_free(data);
}
