/* common_test.c - the vocabulary: maps, codecs, cursors, epochs. */
#include "common/address.h"
#include "common/arena.h"
#include "common/compress.h"
#include "common/cursor.h"
#include "common/epochs.h"
#include "common/logger.h"
#include "common/map.h"
#include "common/prng.h"
#include "common/quantiles.h"
#include "common/rate.h"
#include "common/timers.h"
#include "common/uuid.h"

#include <criterion/criterion.h>

Test(map, keeps_order_and_survives_removal_while_stepping)
{
    struct map map = {0};
    for (int64_t i = 0; i < 1000; i++)
        cr_assert_null(map_put_int(&map, i, (void *)(intptr_t)(i + 1)));
    cr_assert_eq(map.count, 1000);
    intptr_t value, last = 0;
    for (size_t at = 0; map_next(&map, &at, &value);) {
        cr_assert_gt(value, last);
        last = value;
        if (value % 3)
            cr_assert_eq((intptr_t)map_remove_int(&map, value - 1), value);
    }
    for (int64_t i = 0; i < 1000; i++)
        cr_assert_eq((intptr_t)map_get_int(&map, i), (i + 1) % 3 ? 0 : i + 1);
    map_free(&map);
}

static uint64_t mix(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Were the hash's secret known, a second word could undo whatever the first one did: all of these would meet,
 * and each be held against all others, which takes minutes. */
Test(map, keys_do_not_meet_on_purpose, .timeout = 120)
{
    const uint64_t k0 = 0xa0761d6478bd642fULL, k1 = 0xe7037ed1a0b428dbULL;
    struct map map = {0};
    for (uint64_t i = 0; i < 1000000; i++) {
        uint64_t words[3] = {i};
        words[1] = mix(mix(k0, sizeof words ^ k1) ^ i ^ k0, k1) ^ k0;
        cr_assert_null(map_put(&map, words, sizeof words, &map));
    }
    cr_assert_eq(map.count, 1000000);
    map_free(&map);
}

Test(address, reads_what_it_prints)
{
    static const struct {
        const char *text, *printed;
    } cases[] = {{"10.0.255.1", "10.0.255.1"},
                 {"::1", "0:0:0:0:0:0:0:1"},
                 {"2001:DB8::", "2001:db8:0:0:0:0:0:0"},
                 {"1::2:3", "1:0:0:0:0:0:2:3"},
                 {"1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8"},
                 {"1.2.3", ""},
                 {"1.2.3.4.", ""},
                 {"1.2.3.4.5", ""},
                 {"1.2.3.400", ""},
                 {"1:2:3:4:5:6:7:8:9", ""},
                 {"1:2:3:4:5:6:7:8::", ""},
                 {"1:::2", ""},
                 {"1::2::3", ""},
                 {":1", ""},
                 {"12345::", ""},
                 {"localhost", ""},
                 {"", ""}};
    char text[ADDRESS_TEXT];
    for (size_t i = 0; i < countof(cases); i++) {
        struct address address = address_parse(str_of(cases[i].text));
        cr_expect(str_is(address_print(&address, text), cases[i].printed), "%s: %s", cases[i].text, text);
    }
}

Test(codec, unfolds_what_it_packed_and_stops_at_the_limit)
{
    struct prng prng = {7};
    for (int codec = CODEC_NONE; codec < CODEC_COUNT; codec++)
        for (size_t size = 0; size < 300000; size = size * 3 + 1) {
            uint8_t *data = mem_alloc(size + 1);
            for (size_t i = 0; i < size; i++)
                data[i] = (uint8_t)prng_below(&prng, i % 1000 < 500 ? 2 : 256);
            struct buf packed = {0}, back = {0};
            codec_pack((enum codec)codec, CODEC_LEVEL_DEFAULT, data, size, &packed);
            cr_assert_eq(codec_unpack((enum codec)codec, packed.data, packed.size, size, &back), OK, "%s %zu",
                         codec_name((enum codec)codec), size);
            cr_assert_eq(back.size, size);
            cr_assert(size == 0 || memcmp(back.data, data, size) == 0);
            back.size = 0;
            if (size > 1)
                cr_assert_eq(codec_unpack((enum codec)codec, packed.data, packed.size, size - 1, &back),
                             ERR_LIMIT);
            buf_free(&packed);
            buf_free(&back);
            mem_free(data);
        }
}

Test(arena, never_takes_more_than_its_limit)
{
    for (size_t size = 0; size < 1200; size += 7) {
        struct arena arena = {.limit = 5000};
        while (arena_try(&arena, size))
            cr_assert_leq(arena.total, arena.limit, "%zu", size);
        cr_assert_gt(arena.total, arena.limit - 1300);
        arena_free(&arena);
    }
}

Test(cursor, never_passes_the_end)
{
    const uint8_t bytes[] = {0x80, 0x80, 0x80};
    struct cursor in = cursor_of(bytes, sizeof bytes);
    cr_assert_eq(cursor_uvarint(&in), 0);
    cr_assert(in.bad);
    in = cursor_of(bytes, sizeof bytes);
    cr_assert_eq(cursor_u32(&in), 0);
    cr_assert(in.bad);
    cr_assert_null(cursor_take(&in, 0));
}

Test(varint, every_width_comes_back)
{
    struct buf buf = {0};
    for (int shift = 0; shift < 64; shift++)
        for (int64_t sign = -1; sign <= 1; sign += 2) {
            int64_t value = (int64_t)((uint64_t)sign << shift);
            buf.size = 0;
            buf_put_varint(&buf, value);
            struct cursor in = cursor_of(buf.data, buf.size);
            cr_assert_eq(cursor_varint(&in), value);
            cr_assert(!in.bad && cursor_left(&in) == 0);
        }
    buf_free(&buf);
}

Test(epochs, find_the_point_that_two_logs_share)
{
    struct epochs epochs = {0};
    epochs_note(&epochs, 1, 0);
    epochs_note(&epochs, 3, 100);
    epochs_note(&epochs, 5, 200);
    struct epoch_start end = epochs_end_of(&epochs, 4, 300);
    cr_assert(end.epoch == 3 && end.offset == 200);
    end = epochs_end_of(&epochs, 5, 300);
    cr_assert(end.epoch == 5 && end.offset == 300);
    end = epochs_end_of(&epochs, 0, 300);
    cr_assert(end.epoch == 0 && end.offset == 0);
    end = epochs_end_of(&epochs, 6, 300);
    cr_assert_eq(end.offset, -1);
    cr_assert_eq(epochs_at(&epochs, 150), 3);
    cr_assert(epochs_cut_end(&epochs, 200));
    cr_assert_eq(epochs_last(&epochs), 3);
    epochs_free(&epochs);
}

static int fired;
static void on_fire(struct timer *timer)
{
    cr_assert_eq(timer->at_ms, fired / 2);
    fired++;
}

Test(timers, fire_soonest_first_and_not_when_cancelled)
{
    struct timers timers = {0};
    struct timer list[200] = {0};
    for (int i = 0; i < 200; i++) {
        list[i].fire = on_fire;
        timer_set(&timers, &list[i], (i * 37) % 100);
    }
    for (int i = 0; i < 200; i++)
        timer_set(&timers, &list[i], i / 2); /* Moves them. */
    for (int i = 100; i < 200; i++)
        timer_cancel(&timers, &list[i]);
    timers_fire(&timers, 1000);
    cr_assert_eq(fired, 100);
    cr_assert_eq(timers_next(&timers), INT64_MAX);
    vec_free(&timers.heap);
}

static void count_fire(struct timer *timer)
{
    (void)timer;
    fired++;
}

Test(timers, who_was_halted_listens_before_they_fire)
{
    struct timers timers = {.listens = true};
    struct timer timer = {.fire = count_fire};
    timer_set(&timers, &timer, 1000);
    timers_fire(&timers, 1400);
    cr_assert_eq(fired, 1, "it is only busy");
    timer_set(&timers, &timer, 2000);
    timers_fire(&timers, 60000);
    cr_assert_eq(fired, 1);
    int64_t next = timers_next(&timers);
    cr_assert(next > 60000 && next <= 60200);
    timers_fire(&timers, next - 1);
    cr_assert_eq(fired, 1);
    timers_fire(&timers, next);
    cr_assert_eq(fired, 2);
    vec_free(&timers.heap);
}

static struct timers *own_timers;

static void set_to_the_past(struct timer *timer)
{
    timer_set(own_timers, timer, -1000000);
}

/* A member's session of a negative length held up all others, and the node could not even stop. */
Test(timers, one_that_is_always_overdue_holds_up_no_other)
{
    struct timers timers = {.listens = true};
    struct timer stuck = {.fire = set_to_the_past}, timer = {.fire = count_fire};
    own_timers = &timers;
    set_to_the_past(&stuck);
    timer_set(&timers, &timer, 1000);
    for (int64_t now = 0; now < 1200; now += 10)
        timers_fire(&timers, now);
    cr_expect_eq(fired, 1);
    vec_free(&timers.heap);
}

Test(rate, lets_a_piece_of_any_size_pass_and_keeps_the_average)
{
    struct rate rate = {0};
    rate_set(&rate, 1000, 2, 0);
    rate_take(&rate, 2000, 0); /* What is saved up in the beginning. */
    cr_assert_eq(rate_wait_ms(&rate, 0), 0);
    rate_take(&rate, 5000, 0);
    cr_assert_eq(rate_wait_ms(&rate, 0), 5001);
    cr_assert_eq(rate_wait_ms(&rate, 4000), 1001);
    rate_set(&rate, 10000, 2, 4000); /* The debt stays. */
    cr_assert_eq(rate_wait_ms(&rate, 4000), 101);
    cr_assert_eq(rate_wait_ms(&rate, 4100), 0);
    rate_take(&rate, 20000, 60000); /* No more than two seconds' worth is kept. */
    cr_assert_eq(rate_wait_ms(&rate, 60000), 0);
    rate_take(&rate, 1, 60000);
    cr_assert_gt(rate_wait_ms(&rate, 60000), 0);
}

Test(uuid, text_and_back)
{
    uint8_t random[16] = {0xf8, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    struct uuid id = uuid_make(random), back;
    char text[UUID_TEXT];
    cr_assert_neq(uuid_print(id, text)[0], '-');
    cr_assert(uuid_parse(str_of(text), &back) && uuid_eq(id, back));
    cr_assert_not(uuid_parse(STR("not-an-id"), &back));
}

Test(quantiles, are_right_to_an_eighth_and_forget)
{
    static struct quantiles times;
    for (uint64_t i = 1; i <= 100000; i++)
        quantiles_note(&times, i, 1000);
    for (double part = 0.1; part < 1; part += 0.1) {
        double found = (double)quantiles_at(&times, part, 1000), right = part * 100000;
        cr_expect(found <= right && found >= right * 7 / 8 - 1, "%g: %g", part, found);
    }
    cr_assert_eq(times.count, 100000);
    cr_assert_eq(times.sum, 5000050000);
    quantiles_note(&times, 1, 1000 + QUANTILES_MS); /* A new minute: the last one still counts. */
    cr_assert_gt(quantiles_at(&times, 0.5, 1000 + QUANTILES_MS), 40000);
    quantiles_note(&times, UINT64_MAX, 1000 + 2 * QUANTILES_MS);
    cr_assert_eq(quantiles_at(&times, 0.4, 1000 + 2 * QUANTILES_MS), 1);
    cr_assert_eq(quantiles_at(&times, 0.5, 1000 + 9 * QUANTILES_MS), 0);
}

Test(buf, writes_numbers_like_everybody)
{
    const int64_t numbers[] = {0, 7, -1, 10, 1234567890123, INT64_MAX, INT64_MIN};
    for (size_t i = 0; i < countof(numbers); i++) {
        struct buf quick = {0}, slow = {0};
        buf_put_decimal(&quick, numbers[i]);
        buf_printf(&slow, "%lld", (long long)numbers[i]);
        cr_expect(quick.size == slow.size && memcmp(quick.data, slow.data, slow.size) == 0);
        buf_free(&quick);
        buf_free(&slow);
    }
}

static struct {
    int64_t now_ms;
    int lines;
    struct env env;
} operator;

static int64_t operator_now(struct env *env)
{
    (void)env;
    return operator.now_ms;
}

static void read_line(struct env *env, const char *line, size_t size)
{
    (void)env;
    (void)line;
    operator.lines += size> 0;
}

Test(logger, who_comes_and_goes_does_not_fill_the_disk)
{
    static const struct env_ops ops = {.now_ms = operator_now, .wall_ms = operator_now, .log = read_line};
    struct log_budget budget = {0};
    struct logger logger = {.env = &operator.env, .budget = &budget, .level = LOG_INFO};
    operator.env.ops = & ops;
    for (int i = 0; i < 100000; i++)
        log_event(&logger, LOG_INFO, "group", "rebalance", "%s", "");
    cr_assert(operator.lines >= 1000 && operator.lines<10000);
    for (int i = operator.lines, more = 0; more < 10; more++) { /* What is wrong is told all the same. */
        log_event(&logger, LOG_WARN, "group", "trouble", "%s", "");
        cr_assert_eq(operator.lines, i + more + 1);
    }
    int before = operator.lines;
    operator.now_ms += 1000;
    log_event(&logger, LOG_INFO, "group", "rebalance", "%s", "");
    cr_assert_eq(operator.lines, before + 2); /* And a line about those that were left out. */
}
