/* features.c - see features.h. */
#include "tests/sim/features.h"

#include "common/config.h"

#include <stdio.h>
#include <stdlib.h>

#define BIT(name) FEATURE_BIT(WITH_##name)

/* A feature that is a part of another follows it, and its chance holds among the seeds that have the other.
 */
static const struct {
    const char *name;
    uint64_t percent, part_of;
} features[SIM_FEATURES] = {
    [WITH_TRANSACTIONS] = {"transactions", 30, 0},
    [WITH_GROUPS] = {"groups", 30, 0},
    [WITH_SHARE_GROUPS] = {"share-groups", 30, 0},
    [WITH_DEAD_LETTERS] = {"dead-letters", 60, BIT(SHARE_GROUPS)},
    [WITH_COMPACTION] = {"compaction", 30, 0},
    [WITH_TOMBSTONES] = {"tombstones", 70, BIT(COMPACTION)},
    [WITH_RETENTION] = {"retention", 30, 0},
    [WITH_DELETE_RECORDS] = {"delete-records", 25, 0},
    [WITH_TOPIC_DELETION] = {"topic-deletion", 25, 0},
    [WITH_REASSIGNMENT] = {"reassignment", 30, 0},
    [WITH_THROTTLES] = {"throttles", 25, 0},
    [WITH_DISKS] = {"disks", 25, 0},
    [WITH_FULL_DISKS] = {"full-disks", 25, 0},
    [WITH_BIT_ROT] = {"bit-rot", 30, 0},
    [WITH_TIERS] = {"tiers", 30, 0},
    [WITH_MIRROR] = {"mirror", 30, 0},
    [WITH_MIRRORED_OFFSETS] = {"mirrored-offsets", 60, BIT(MIRROR)},
    [WITH_PROMOTION] = {"promotion", 70, BIT(MIRROR)},
    [WITH_LOOPS] = {"loops", 60, 0},
    [WITH_BLOCKED_LOOP] = {"blocked-loop", 40, BIT(LOOPS)},
    [WITH_ACKS_1] = {"acks-1", 25, 0},
    [WITH_FETCH_SESSIONS] = {"fetch-sessions", 40, 0},
    [WITH_FOLLOWER_FETCHING] = {"follower-fetching", 30, 0},
    [WITH_UNCLEAN_ELECTIONS] = {"unclean-elections", 25, 0},
    [WITH_SCHEMAS] = {"schemas", 25, 0},
    [WITH_BALANCER] = {"balancer", 25, 0},
    [WITH_BACKUP] = {"backup", 25, 0},
    [WITH_WRONG_VOLUMES] = {"wrong-volumes", 30, 0},
    [WITH_CLONED_NODE] = {"cloned-node", 15, 0},
    [WITH_DIFFERING_FILE] = {"differing-file", 20, 0},
    [WITH_WRONG_CLOCK] = {"wrong-clock", 15, 0},
    [WITH_AIMED_FAULTS] = {"aimed-faults", 40, 0},
    [WITH_MIXED_COMMITS] = {"mixed-commits", 50, BIT(TRANSACTIONS)},
    [WITH_DEGRADED_MOVES] = {"degraded-moves", 40, 0},
    [WITH_UNDONE_CHANGES] = {"undone-changes", 30, 0},
    [WITH_SCRIPTED_FAULTS] = {"scripted-faults", 50, 0},
    [WITH_CLEAN_SHUTDOWNS] = {"clean-shutdowns", 70, 0},
    [WITH_LARGE_IMAGES] = {"large-images", 25, 0},
    [WITH_UNDELETE] = {"undelete", 60, BIT(TOPIC_DELETION)},
    [WITH_SHARE_WAITS] = {"share-waits", 60, BIT(SHARE_GROUPS)},
    [WITH_TABLES] = {"tables", 12, 0},
    [WITH_ORDINARY] = {"ordinary", 30, 0},
    [WITH_DURABLE] = {"durable", 50, 0},
    [WITH_CACHING_CHANGES] = {"caching-changes", 30, BIT(DURABLE)},
    [WITH_VERSION_CHANGES] = {"version-changes", 30, BIT(DURABLE)},
    [WITH_BUSY_TOPICS] = {"busy-topics", 25, 0},
    [WITH_GROUP_ADMIN] = {"group-admin", 35, 0},
    [WITH_INTERRUPTED_COMMITS] = {"interrupted-commits", 40, 0},
    [WITH_RARE_PATHS] = {"rare-paths", 60, 0},
    [WITH_DISK_ERRORS] = {"disk-errors", 60, BIT(RARE_PATHS)},
    [WITH_LOST_FILES] = {"lost-files", 60, BIT(RARE_PATHS)},
    [WITH_ODD_REQUESTS] = {"odd-requests", 60, BIT(RARE_PATHS)},
    [WITH_TINY_CLEANER] = {"tiny-cleaner", 60, BIT(RARE_PATHS) | BIT(COMPACTION)},
    [WITH_FAULTY_SOURCE] = {"faulty-source", 60, BIT(RARE_PATHS) | BIT(MIRROR)},
    [WITH_LOST_OBJECTS] = {"lost-objects", 70, BIT(RARE_PATHS) | BIT(BACKUP)},
    [WITH_BACKUP_READS] = {"backup-reads", 70, BIT(RARE_PATHS) | BIT(BACKUP)},
    [WITH_BROKEN_LOGS] = {"broken-logs", 60, BIT(RARE_PATHS)},
    [WITH_LOST_TAILS] = {"lost-tails", 80, BIT(RARE_PATHS)},
    [WITH_REWRITTEN_BATCHES] = {"rewritten-batches", 40, BIT(RARE_PATHS)},
    [WITH_GUARDS] = {"guards", 50, BIT(RARE_PATHS)},
    [WITH_UPSERTS] = {"upserts", 50, BIT(TABLES)},
    [WITH_TABLE_SCHEMAS] = {"table-schemas", 50, BIT(TABLES)},
    [WITH_CLOSED_CONNECTIONS] = {"closed-connections", 15, 0},
};

/* These features only make others meet, which by their own chances would seldom be in one seed. */
static const struct {
    enum sim_feature feature, brought;
    uint64_t percent;
} companions[] = {
    {WITH_BUSY_TOPICS, WITH_TOPIC_DELETION, 100}, {WITH_BUSY_TOPICS, WITH_UNDELETE, 60},
    {WITH_BUSY_TOPICS, WITH_TRANSACTIONS, 50},    {WITH_BUSY_TOPICS, WITH_GROUPS, 30},
    {WITH_GROUP_ADMIN, WITH_GROUPS, 30},          {WITH_INTERRUPTED_COMMITS, WITH_REASSIGNMENT, 25},
    {WITH_INTERRUPTED_COMMITS, WITH_DISKS, 35},   {WITH_UPSERTS, WITH_COMPACTION, 50},
    {WITH_TABLE_SCHEMAS, WITH_SCHEMAS, 60},
};

/* A seed that draws both sides of a row keeps one, unless FEATURES names both. */
static const struct {
    uint64_t one, others;
    bool is_refused; /* By the product or by definition, and not only by a limit of the simulator. */
} left_out[] = {
    {BIT(TIERS), BIT(COMPACTION), true},
    {BIT(ORDINARY),
     BIT(WRONG_VOLUMES) | BIT(CLONED_NODE) | BIT(DIFFERING_FILE) | BIT(WRONG_CLOCK) | BIT(BIT_ROT) |
         BIT(FULL_DISKS) | BIT(UNCLEAN_ELECTIONS) | BIT(SCRIPTED_FAULTS) | BIT(DISK_ERRORS) |
         BIT(LOST_FILES) | BIT(FAULTY_SOURCE) | BIT(BROKEN_LOGS) | BIT(LOST_TAILS) | BIT(GUARDS),
     true},
    {BIT(VERSION_CHANGES), BIT(UPSERTS) | BIT(TABLE_SCHEMAS), true},
};

/* ---- drawing ---- */

static const uint64_t chosen_streams[SIM_FEATURES] = {
    [WITH_TABLES] = 0x104c88c3,
    [WITH_ORDINARY] = 0xdfdf135,
    [WITH_BUSY_TOPICS] = 0xb0579c51,
    [WITH_GROUP_ADMIN] = 0x6ad31277,
    [WITH_INTERRUPTED_COMMITS] = 0x1e77a9d3,
    [WITH_RARE_PATHS] = 0x7a7e000,
    [WITH_DISK_ERRORS] = 0x7a7e001,
    [WITH_LOST_FILES] = 0x7a7e002,
    [WITH_ODD_REQUESTS] = 0x7a7e003,
    [WITH_TINY_CLEANER] = 0x7a7e004,
    [WITH_FAULTY_SOURCE] = 0x7a7e005,
    [WITH_LOST_OBJECTS] = 0x7a7e006,
    [WITH_BACKUP_READS] = 0x7a7e007,
    [WITH_BROKEN_LOGS] = 0x7a7e008,
    [WITH_LOST_TAILS] = 0x7a7e009,
    [WITH_REWRITTEN_BATCHES] = 0x7a7e00a,
    [WITH_GUARDS] = 0x7a7e00b,
    [WITH_UPSERTS] = 0x7ab1e001,
    [WITH_TABLE_SCHEMAS] = 0x7ab1e002,
    [WITH_CLOSED_CONNECTIONS] = 0xc105ed,
};

static uint64_t with_whole(int feature)
{
    return FEATURE_BIT(feature) | features[feature].part_of;
}

static int find_feature(struct str name)
{
    for (int i = 0; i < SIM_FEATURES; i++)
        if (str_is(name, features[i].name))
            return i;

    fprintf(stderr, "FEATURES: there is no feature %.*s; tests/sim/features.c lists them\n", STR_ARG(name));
    exit(2);
}

uint64_t features_named(const char *list)
{
    uint64_t set = 0;
    for (struct str item; list_next(&list, &item);)
        set |= with_whole(find_feature(item));
    return set;
}

static void read_variable(uint64_t *forced, uint64_t *banned)
{
    struct str item;
    for (const char *at = getenv("FEATURES"); at && list_next(&at, &item);) {
        if (str_is(item, "only"))
            *banned = UINT64_MAX;
        else if (item.size > 0 && item.data[0] == '-')
            *banned |= FEATURE_BIT(find_feature((struct str){item.data + 1, item.size - 1}));
        else
            *forced |= with_whole(find_feature(item));
    }
}

static uint64_t draw_companions(uint64_t drawn, struct prng prng)
{
    uint64_t brought = 0;
    for (size_t i = 0; i < countof(companions); i++)
        if (prng_below(&prng, 100) < companions[i].percent && (drawn & FEATURE_BIT(companions[i].feature)))
            brought |= FEATURE_BIT(companions[i].brought);
    return brought;
}

static uint64_t without_lone_parts(uint64_t set)
{
    for (int i = 0; i < SIM_FEATURES; i++)
        if (features[i].part_of & ~set)
            set &= ~FEATURE_BIT(i);
    return set;
}

uint64_t features_draw(struct prng *prng)
{
    uint64_t drawn = 0, forced = 0, banned = 0;

    /* A later feature has its own stream, whose number leaves the seeds of tests/sim/seeds without it. */
    if (prng_below(&(struct prng){prng->state ^ 0x1ee00}, 100) < features[WITH_SCHEMAS].percent)
        drawn |= BIT(SCHEMAS);
    if (prng_below(&(struct prng){prng->state ^ 0xba794}, 100) < features[WITH_BALANCER].percent)
        drawn |= BIT(BALANCER);
    if (prng_below(&(struct prng){prng->state ^ 0xbc4df4}, 100) < features[WITH_BACKUP].percent)
        drawn |= BIT(BACKUP);
    for (int i = WITH_WRONG_VOLUMES; i < SIM_FEATURES; i++) {
        uint64_t stream = chosen_streams[i] ? chosen_streams[i] : 0x3157a00 + (uint64_t)i;
        if (prng_below(&(struct prng){prng->state ^ stream}, 100) < features[i].percent)
            drawn |= FEATURE_BIT(i);
    }
    for (int i = 0; i < WITH_SCHEMAS; i++)
        if (prng_below(prng, 100) < features[i].percent)
            drawn |= FEATURE_BIT(i);

    read_variable(&forced, &banned);
    drawn = (drawn & ~banned) | forced;
    drawn |= draw_companions(without_lone_parts(drawn), (struct prng){prng->state ^ 0xc0a9a2105}) & ~banned;
    drawn = without_lone_parts(drawn);

    uint64_t coins = prng_next(prng);
    for (size_t i = 0; i < countof(left_out); i++) {
        uint64_t one = drawn & left_out[i].one, others = drawn & left_out[i].others;
        bool keeps_one = (forced & one) || (!(forced & others) && (coins >> i & 1));
        if (one && others)
            drawn &= ~(keeps_one ? others : one) | forced;
    }

    return without_lone_parts(drawn);
}

void features_print(uint64_t set, struct buf *out)
{
    for (int i = 0; i < SIM_FEATURES; i++)
        if (set & FEATURE_BIT(i))
            buf_printf(out, " %s", features[i].name);
}

/* ---- counting ---- */

void feature_pairs_add(struct feature_pairs *pairs, uint64_t exercised)
{
    for (int a = 0; a < SIM_FEATURES; a++)
        for (int b = 0; b <= a; b++)
            pairs->seeds[a][b] += (exercised & FEATURE_BIT(a)) && (exercised & FEATURE_BIT(b));
}

static bool is_refused(int a, int b)
{
    for (size_t i = 0; i < countof(left_out); i++) {
        uint64_t both = with_whole(a) | with_whole(b);
        if (left_out[i].is_refused && (both & left_out[i].one) && (both & left_out[i].others))
            return true;
    }
    return false;
}

void feature_pairs_print(const struct feature_pairs *pairs)
{
    int rare_a = 1, rare_b = 0, missing = 0;

    printf("Seeds that passed and exercised each pair of features (-: they exclude each other)\n");
    for (int a = 0; a < SIM_FEATURES; a++) {
        printf("%2d %-17s", a + 1, features[a].name);
        for (int b = 0; b <= a; b++) {
            if (is_refused(a, b)) {
                printf(" %4s", "-");
                continue;
            }

            printf(" %4d", pairs->seeds[a][b]);
            missing += b < a && pairs->seeds[a][b] == 0;
            if (b < a && pairs->seeds[a][b] < pairs->seeds[rare_a][rare_b]) {
                rare_a = a;
                rare_b = b;
            }
        }
        printf("\n");
    }

    printf("%20s", "");
    for (int b = 0; b < SIM_FEATURES; b++)
        printf(" %4d", b + 1);
    printf("\nThe rarest pair is %s with %s, in %d seeds; %d pairs are in none\n", features[rare_a].name,
           features[rare_b].name, pairs->seeds[rare_a][rare_b], missing);
}
