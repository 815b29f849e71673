/* quantiles.c - see quantiles.h. */
#include "common/quantiles.h"

#include <stdbool.h>

#define LOAD(field) __atomic_load_n(&(field), __ATOMIC_RELAXED)
#define STORE(field, value) __atomic_store_n(&(field), value, __ATOMIC_RELAXED)

/* Eight buckets for each power of two; what is smaller than eight has one of its own. */
enum { SHARE_BITS = 3, SHARES = 1 << SHARE_BITS };

static unsigned bucket_of(uint64_t value)
{
    if (value < SHARES)
        return (unsigned)value;
    unsigned power = 63 - (unsigned)__builtin_clzll(value);
    unsigned bucket =
        ((power - SHARE_BITS + 1) << SHARE_BITS) + ((value >> (power - SHARE_BITS)) & (SHARES - 1));
    return bucket < QUANTILES_BUCKETS ? bucket : QUANTILES_BUCKETS - 1;
}

/* The smallest value that falls into it. */
static uint64_t value_of(unsigned bucket)
{
    if (bucket < SHARES)
        return bucket;
    return (uint64_t)(SHARES + (bucket & (SHARES - 1))) << ((bucket >> SHARE_BITS) - 1);
}

static void turn(struct quantiles *quantiles, int64_t now_ms)
{
    if (now_ms < quantiles->next_ms)
        return;
    bool follows = now_ms < quantiles->next_ms + QUANTILES_MS;
    for (unsigned i = 0; i < QUANTILES_BUCKETS; i++) {
        STORE(quantiles->before[i], follows ? quantiles->now[i] : 0);
        STORE(quantiles->now[i], 0);
    }
    STORE(quantiles->next_ms, now_ms + QUANTILES_MS);
}

void quantiles_note(struct quantiles *quantiles, uint64_t value, int64_t now_ms)
{
    turn(quantiles, now_ms);
    uint32_t *bucket = &quantiles->now[bucket_of(value)];
    STORE(*bucket, *bucket + 1);
    STORE(quantiles->count, quantiles->count + 1);
    STORE(quantiles->sum, quantiles->sum + value);
}

void quantiles_copy(struct quantiles *copy, const struct quantiles *quantiles)
{
    for (unsigned i = 0; i < QUANTILES_BUCKETS; i++) {
        copy->now[i] = LOAD(quantiles->now[i]);
        copy->before[i] = LOAD(quantiles->before[i]);
    }
    copy->next_ms = LOAD(quantiles->next_ms);
    copy->count = LOAD(quantiles->count);
    copy->sum = LOAD(quantiles->sum);
}

void quantiles_add(struct quantiles *sum, struct quantiles *added, int64_t now_ms)
{
    turn(sum, now_ms);
    turn(added, now_ms);
    for (unsigned i = 0; i < QUANTILES_BUCKETS; i++)
        sum->now[i] += added->now[i] + added->before[i];
    sum->count += added->count;
    sum->sum += added->sum;
}

uint64_t quantiles_at(struct quantiles *quantiles, double part, int64_t now_ms)
{
    uint64_t total = 0, seen = 0;
    turn(quantiles, now_ms);
    for (unsigned i = 0; i < QUANTILES_BUCKETS; i++)
        total += quantiles->now[i] + quantiles->before[i];
    for (unsigned i = 0; total && i < QUANTILES_BUCKETS; i++) {
        seen += quantiles->now[i] + quantiles->before[i];
        if ((double)seen >= part * (double)total)
            return value_of(i);
    }
    return 0;
}
