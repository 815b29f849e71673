/* racks.c - see racks.h. */
#include "broker/front/diagnosis/racks.h"

#include "common/sort.h"

static int by_name(const void *a, const void *b)
{
    struct str one = (*(struct rack *const *)a)->name, other = (*(struct rack *const *)b)->name;
    if (str_empty(one) || str_empty(other))
        return compare_ints(str_empty(one), str_empty(other));
    return str_cmp(one, other);
}

static struct rack *find_or_add(struct racks *racks, struct str name)
{
    struct rack wanted = {.name = str_empty(name) ? STR_NULL : name}, *rack = &wanted;
    struct rack **found = sort_find(&rack, racks->all.items, racks->all.count, sizeof(void *), by_name);
    if (found)
        return *found;

    rack = mem_alloc(sizeof *rack);
    *rack = wanted;
    vec_push(&racks->all, rack);
    sort_array(&racks->all, by_name);
    racks->named += !str_empty(name);
    return rack;
}

void racks_add_broker(struct racks *racks, int32_t id, struct str name, bool takes_replicas)
{
    struct rack *rack = find_or_add(racks, name);
    if (!str_empty(name)) {
        racks->with_brokers += rack->brokers.count == 0;
        racks->taking_replicas += takes_replicas && !rack->takes_replicas;
    }

    rack->takes_replicas |= takes_replicas;
    vec_push(&rack->brokers, id);
    map_put_int(&racks->by_broker, id, rack);
}

void racks_add_voter(struct racks *racks, int32_t id, struct str name, bool is_live)
{
    struct rack *rack = map_get_int(&racks->by_broker, id);
    if (!rack)
        rack = find_or_add(racks, name);

    vec_push(&rack->voters, id);
    sort_array(&rack->voters, sort_by_int32);
    rack->live_voters += is_live;
    racks->voters++;
    racks->live_voters += is_live;
}

static int32_t count_in(const struct racks *racks, const struct rack *rack, const int32_t *ids, int32_t count)
{
    int32_t found = 0;
    for (int32_t i = 0; i < count; i++)
        found += map_get_int(&racks->by_broker, ids[i]) == rack;
    return found;
}

/* Returns the named rack that has the whole ISR, or NULL. */
static const struct rack *add_costs(struct racks *racks, const struct racked_partition *partition)
{
    bool is_writable = partition->isr_count >= partition->min_isr;

    for (int32_t i = 0; partition->leader >= 0 && i < partition->isr_count; i++) {
        struct rack *rack = map_get_int(&racks->by_broker, partition->isr[i]);
        if (!rack || str_empty(rack->name) || count_in(racks, rack, partition->isr, i) > 0)
            continue;

        int32_t left = partition->isr_count - count_in(racks, rack, partition->isr, partition->isr_count);
        if (left == 0) {
            rack->offline++;
            return rack;
        }
        rack->under_min_isr += is_writable && left < partition->min_isr;
    }
    return NULL;
}

struct rack_spread racks_add_partition(struct racks *racks, const struct racked_partition *partition)
{
    const struct rack *only = add_costs(racks, partition);
    bool shares = false, has_other = false;
    int32_t covered = 0; /* Racks that take replicas, and have one. */

    for (int32_t i = 0; i < partition->replica_count; i++) {
        struct rack *rack = map_get_int(&racks->by_broker, partition->replicas[i]);
        if (!rack)
            continue;
        rack->replicas++;
        rack->leaders += partition->replicas[i] == partition->leader;
        if (str_empty(rack->name))
            continue;

        bool is_repeated = count_in(racks, rack, partition->replicas, i) > 0;
        shares |= is_repeated;
        covered += rack->takes_replicas && !is_repeated;
        has_other |= rack != only;
    }
    return (struct rack_spread){.shares_needlessly = shares && covered < racks->taking_replicas,
                                .has_isr_in_one = only && has_other};
}

const struct rack *racks_unnamed(const struct racks *racks)
{
    return racks->all.count > (size_t)racks->named ? vec_last(&racks->all) : NULL;
}

enum quorum_fate racks_quorum_without(const struct racks *racks, const struct rack *lost)
{
    const struct rack *unnamed = racks_unnamed(racks);
    int32_t majority = racks->voters / 2 + 1, left = racks->live_voters - lost->live_voters;
    if (racks->voters == 0 || lost == unnamed)
        return QUORUM_FATE_UNKNOWN;
    if (left < majority)
        return QUORUM_FATE_STOPS;

    int32_t in_doubt = unnamed ? unnamed->live_voters : 0;
    return left - in_doubt >= majority ? QUORUM_FATE_SURVIVES : QUORUM_FATE_UNKNOWN;
}

void racks_free(struct racks *racks)
{
    for (size_t i = 0; i < racks->all.count; i++) {
        vec_free(&racks->all.items[i]->brokers);
        vec_free(&racks->all.items[i]->voters);
        mem_free(racks->all.items[i]);
    }
    vec_free(&racks->all);
    map_free(&racks->by_broker);
}
