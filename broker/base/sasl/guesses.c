/* guesses.c - see guesses.h. */
#include "broker/base/sasl/guesses.h"

#include "common/mem.h"
#include "common/rate.h"

bool guesses_allow(struct guesses *guesses, struct str ip, int64_t now_ms)
{
    struct rate *rate = map_get_str(&guesses->rates, ip);
    return !rate || rate_wait_ms(rate, now_ms) == 0;
}

void guesses_note(struct guesses *guesses, struct str ip, double per_second, int64_t now_ms)
{
    struct rate *rate = map_remove_str(&guesses->rates, ip), *oldest;
    struct str key;
    size_t at = 0;
    if (guesses->rates.count == GUESSERS_MAX && map_next_key(&guesses->rates, &at, &key, &oldest))
        mem_free(map_remove_str(&guesses->rates, key));
    if (!rate)
        rate = mem_zalloc(sizeof *rate);
    rate_set(rate, per_second, GUESSES_SAVED_S, now_ms);
    rate_take(rate, 1, now_ms);
    map_put_str(&guesses->rates, ip, rate);
}

static size_t bucket_of(struct str ip)
{
    size_t hash = 0;
    for (int32_t i = 0; i < ip.size; i++)
        hash = hash * 31 + (uint8_t)ip.data[i];
    return hash % GUESSES_BUCKETS;
}

void guesses_mark(struct guesses *guesses, struct str ip, int64_t now_ms)
{
    enum { MARK_MS = 120000 };
    __atomic_store_n(&guesses->failed_until_ms[bucket_of(ip)], now_ms + MARK_MS, __ATOMIC_RELAXED);
}

bool guesses_is_marked(const struct guesses *guesses, struct str ip, int64_t now_ms)
{
    return now_ms < __atomic_load_n(&guesses->failed_until_ms[bucket_of(ip)], __ATOMIC_RELAXED);
}

void guesses_free(struct guesses *guesses)
{
    map_free_with_values(&guesses->rates);
}
