/* fields_test.c - what is printed from a list of fields is read back from it. */
#include "common/prng.h"
#include "tests/unit/metadata/fields_sample.h"

#include <criterion/criterion.h>

enum { SEEDS = 2000, VALUES = 3, COUNT_BITS = 59, TIME_BITS = 60 };

/* Numbers of all lengths are equally likely, and so are the two ends of each length. */
static uint64_t draw(struct prng *prng, unsigned bits_max)
{
    uint64_t highest = UINT64_MAX >> (64 - 1 - prng_below(prng, bits_max));
    const uint64_t choices[] = {highest, highest / 2 + 1, prng_next(prng) & highest};
    return choices[prng_below(prng, countof(choices))];
}

static struct sample draw_sample(struct prng *prng, enum fields_syntax syntax)
{
    static const unsigned BITS[] = {[FIELDS_LENIENT] = 64,
                                    [FIELDS_SIGNED] = 64,
                                    [FIELDS_COUNTS] = COUNT_BITS,
                                    [FIELDS_HEX] = 64,
                                    [FIELDS_TIMES] = TIME_BITS};
    struct sample value = {.wide = (int64_t)draw(prng, BITS[syntax])};
    value.bits = draw(prng, BITS[syntax]);
    if (syntax == FIELDS_HEX || syntax == FIELDS_TIMES)
        return value;

    unsigned narrow_bits = syntax == FIELDS_COUNTS ? 31 : 32;
    value.narrow = (int32_t)draw(prng, narrow_bits);
    value.crc = (uint32_t)draw(prng, narrow_bits);
    value.flag = prng_below(prng, 2);
    for (size_t i = 0; i < sizeof value.id.bytes; i++)
        value.id.bytes[i] = (uint8_t)prng_next(prng);
    return value;
}

static void check_round_trip(const struct fields *fields, uint64_t seed)
{
    struct prng prng = {seed};
    struct sample values[VALUES];
    struct buf printed = {0};
    for (size_t i = 0; i < VALUES; i++)
        values[i] = draw_sample(&prng, fields->syntax);

    fields_print(fields, values, VALUES, &printed);
    struct str rest = buf_text(&printed);
    bool is_same = strlen(rest.data) == printed.size;

    for (size_t i = 0; is_same && i < VALUES; i++) {
        struct sample read = {0};
        rest = str_after(rest, i > 0); /* The separator. */
        is_same = fields_take(fields, &rest, &read) && sample_eq(&read, &values[i]);
    }

    if (!is_same || rest.size != 0)
        cr_assert_fail("seed %llu: %s", (unsigned long long)seed, (const char *)printed.data);
    buf_free(&printed);
}

Test(fields, what_is_printed_is_read_back)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++)
        for (size_t i = 0; i < countof(SAMPLE_FIELDS); i++)
            check_round_trip(&SAMPLE_FIELDS[i], seed);
}

Test(fields, a_missing_value_is_refused)
{
    struct sample value;
    for (size_t i = 0; i < countof(SAMPLE_FIELDS); i++) {
        cr_assert_not(fields_parse(&SAMPLE_FIELDS[i], STR_NULL, &value));
        cr_assert_not(fields_parse(&SAMPLE_FIELDS[i], STR(""), &value));
    }

    cr_assert_eq(fields_number(NULL), 0);
    cr_assert_eq(fields_count(NULL), 0);
    cr_assert_eq(fields_time(NULL), 0);
}
