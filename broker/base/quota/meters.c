/* meters.c - see meters.h. */
#include "broker/base/quota/meters.h"

/* A window holds a terabyte, and its number repeats after two years. */
enum { AMOUNT_BITS = 40 };
static const uint64_t AMOUNT_MASK = (UINT64_C(1) << AMOUNT_BITS) - 1;

_Static_assert(METER_SLOTS > METERS_MAX, "a search ends at a free slot");

/* ---- tallies ---- */

void tally_add(struct tally *tally, uint64_t amount, int64_t now_ms)
{
    uint64_t number = (uint64_t)now_ms / TALLY_WINDOW_MS, empty = number << AMOUNT_BITS;
    uint64_t *window = &tally->windows[number % TALLY_WINDOWS];
    uint64_t seen = __atomic_load_n(window, __ATOMIC_RELAXED);

    if ((seen & ~AMOUNT_MASK) != empty) /* If this fails, another loop has begun the window. */
        __atomic_compare_exchange_n(window, &seen, empty, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
    __atomic_add_fetch(window, amount, __ATOMIC_RELAXED);
    __atomic_add_fetch(&tally->total, amount, __ATOMIC_RELAXED);
}

uint64_t tally_total(const struct tally *tally)
{
    return __atomic_load_n(&tally->total, __ATOMIC_RELAXED);
}

double tally_rate(const struct tally *tally, int64_t now_ms)
{
    uint64_t latest = (uint64_t)now_ms / TALLY_WINDOW_MS, sum = 0;

    for (uint64_t age = 0; age < TALLY_WINDOWS && age <= latest; age++) {
        uint64_t window = __atomic_load_n(&tally->windows[(latest - age) % TALLY_WINDOWS], __ATOMIC_RELAXED);
        if ((window & ~AMOUNT_MASK) == (latest - age) << AMOUNT_BITS)
            sum += window & AMOUNT_MASK;
    }

    int64_t span_ms = (int64_t)(TALLY_WINDOWS - 1) * TALLY_WINDOW_MS + now_ms % TALLY_WINDOW_MS;
    return (double)sum * 1000 / (double)span_ms;
}

double meter_in_quota_unit(enum quota_kind kind, double amount)
{
    enum { US_PER_PERCENT = 10000 };
    return kind == QUOTA_REQUEST ? amount / US_PER_PERCENT : amount;
}

/* ---- tables ---- */

/* Returns the meter of this name, or NULL with `*slot` as the free place for it. */
static struct meter *search(const struct meter_table *table, struct str name, size_t *slot)
{
    uint32_t hash = 2166136261U; /* FNV-1a */
    for (int32_t i = 0; i < name.size; i++)
        hash = (hash ^ (uint8_t)name.data[i]) * 16777619U;

    for (*slot = hash % METER_SLOTS;; *slot = (*slot + 1) % METER_SLOTS) {
        struct meter *meter = __atomic_load_n(&table->slots[*slot], __ATOMIC_ACQUIRE);
        if (!meter || str_eq(meter->name, name))
            return meter;
    }
}

/* NULL: another loop has taken the slot, or the last room in the table. */
static struct meter *try_add(struct meter_table *table, struct str name, size_t slot)
{
    struct meter *meter = mem_zalloc(sizeof *meter + (size_t)name.size), *none = NULL;
    meter->name = (struct str){memcpy(meter + 1, name.data, (size_t)name.size), name.size};

    bool has_room = __atomic_add_fetch(&table->count, 1, __ATOMIC_RELAXED) <= METERS_MAX;
    if (has_room && __atomic_compare_exchange_n(&table->slots[slot], &none, meter, false, __ATOMIC_RELEASE,
                                                __ATOMIC_RELAXED))
        return meter;

    __atomic_sub_fetch(&table->count, 1, __ATOMIC_RELAXED);
    mem_free(meter);
    return NULL;
}

struct meter *meter_of(struct meter_table *table, struct str name)
{
    struct meter *meter = NULL;
    size_t slot = 0;

    name = str_empty(name) ? STR("") : name;
    while (!meter) {
        meter = search(table, name, &slot);
        bool is_full = __atomic_load_n(&table->count, __ATOMIC_RELAXED) >= METERS_MAX;
        if (!meter)
            meter = is_full ? &table->overflow : try_add(table, name, slot);
    }
    return meter;
}

const struct meter *meter_find(const struct meter_table *table, struct str name)
{
    size_t slot = 0;
    return search(table, name, &slot);
}

const struct meter *meter_next(const struct meter_table *table, size_t *at)
{
    const struct meter *meter = NULL;
    while (!meter && *at < METER_SLOTS)
        meter = __atomic_load_n(&table->slots[(*at)++], __ATOMIC_ACQUIRE);
    return meter;
}

void meters_free(struct meters *meters)
{
    for (size_t slot = 0; slot < METER_SLOTS; slot++) {
        mem_free(meters->users.slots[slot]);
        mem_free(meters->quotas.slots[slot]);
        mem_free(meters->follower_racks.slots[slot]);
        mem_free(meters->consumer_racks.slots[slot]);
    }
    mem_free(meters);
}
