/* shares.c - see shares.h. */
#include "tests/sim/group/shares.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/deletions.h"

struct commit {
    uint64_t number;
    int64_t offset, sent_us;
    int32_t epoch, since; /* Then, and when its member took the partition. */
};

struct replaced { /* An acknowledged offset. */
    int64_t offset;
    int32_t by_epoch; /* Of the commit that has replaced it. */
};

struct share { /* A partition as one group reads it. */
    int group;
    struct place place;
    int64_t seen;       /* The group has read all before it. */
    struct commit last; /* Acknowledged. */
    VEC(struct replaced) replaced;
    VEC(struct commit) open;         /* Sent, and nobody knows yet, or ever, what became of them. */
    int32_t owner[MACHINES_MAX + 1]; /* The epoch in which each machine took it; 0: it does not have it. */
    int32_t epoch;                   /* The latest of them... */
    int64_t taken_us;                /* ...since then. */
};

static struct share *share_of(struct world *world, int group, struct place place)
{
    struct {
        int group;
        struct place place;
    } key = {group, place};
    struct share *share = map_get(&world->truth->shares, &key, sizeof key);
    if (!share) {
        share = mem_zalloc(sizeof *share);
        share->group = group;
        share->place = place;
        map_put(&world->truth->shares, &key, sizeof key, share);
    }
    return share;
}

void shares_free(struct world *world)
{
    struct share *share;
    for (size_t at = 0; map_next(&world->truth->shares, &at, &share);) {
        vec_free(&share->open);
        vec_free(&share->replaced);
        mem_free(share);
    }
    map_free(&world->truth->shares);
}

/* ---- owners ---- */

/* A JoinGroup that a static member has given up may still arrive, and takes his place like any newer one. */
static bool is_counted_on(const struct world *world, int machine)
{
    return world->truth->counted_on_us[machine] > world->now_us &&
           !excused(world->machines[machine].late_us >= world->truth->asked_us[machine],
                    "G3: a late request may have replaced a member");
}

void shares_take(struct world *world, const struct member_name *who, struct place place)
{
    struct share *share = share_of(world, who->group, place);
    const char *name = truth_name(world, place);
    world_say(world, "%s: c%d has %s in epoch %d", plan_group(who->group), who->machine - world->plan.nodes,
              name, who->epoch);
    for (int i = 1; i <= world->machine_count; i++) {
        if (i == who->machine || !share->owner[i])
            continue;
        int earlier =
            share->owner[i] < who->epoch ? i : who->machine; /* He may not know yet that he is out. */
        if (share->owner[i] == who->epoch || is_counted_on(world, earlier))
            world_fail(world, "G3", "%s: c%d gets %s in epoch %d, and c%d has it since epoch %d",
                       plan_group(who->group), who->machine - world->plan.nodes, name, who->epoch,
                       i - world->plan.nodes, share->owner[i]);
    }
    share->owner[who->machine] = who->epoch;
    if (who->epoch > share->epoch) {
        share->epoch = who->epoch;
        share->taken_us = world->now_us;
    }
}

void shares_drop(struct world *world, const struct member_name *who, struct place place)
{
    share_of(world, who->group, place)->owner[who->machine] = 0;
}

void shares_gone(struct world *world, int machine)
{
    struct share *share;
    for (size_t at = 0; map_next(&world->truth->shares, &at, &share);)
        share->owner[machine] = 0;
    world->truth->counted_on_us[machine] = 0;
}

/*
 * A coordinator that has been replaced and does not know it promises nothing. Nor does one that has not
 * committed anything yet: when it dies, what an earlier one had written without committing it may still
 * count.
 */
static bool coordinates(const struct world *world, int group, int32_t number)
{
    const struct node *node = broker_node(&world->machines[number]);
    const struct topic *topic = node ? image_topic(brokers_image(world), STR("__consumer_offsets")) : NULL;
    if (!topic)
        return false;
    struct place place = {topic->id,
                          coordinator_partition(str_of(plan_group(group)), topic->partition_count)};
    return truth_leader(world, place) == number && truth_leads_firmly(world, place);
}

void shares_heard(struct world *world, const struct member_name *who, int32_t node, int64_t asked_us,
                  int64_t until_us)
{
    if (node <= 0 || !coordinates(world, who->group, node))
        return;
    world->truth->counted_on_us[who->machine] = until_us;
    world->truth->asked_us[who->machine] = asked_us;
}

/* ---- offsets ---- */

static int64_t offset_of(const struct commit *commit)
{
    return commit->number ? commit->offset : -1;
}

uint64_t shares_commit(struct world *world, const struct member_name *who, struct place place, int64_t offset)
{
    struct share *share = share_of(world, who->group, place);
    uint64_t number = ++world->truth->commits;
    vec_push(&share->open,
             ((struct commit){number, offset, world->now_us, who->epoch, share->owner[who->machine]}));
    return number;
}

void shares_committed(struct world *world, const struct member_name *who, struct place place, uint64_t number,
                      enum outcome outcome)
{
    struct share *share = share_of(world, who->group, place);
    size_t i = 0;
    while (share->open.items[i].number != number)
        i++;
    struct commit commit = share->open.items[i];
    vec_remove(&share->open, i);
    world_say(world, "%s: c%d %s %lld of %s in epoch %d", plan_group(who->group),
              who->machine - world->plan.nodes, outcome == COMMIT_DONE ? "has committed" : "could not commit",
              (long long)commit.offset, truth_name(world, place), commit.epoch);
    if (outcome == COMMIT_REFUSED)
        return;
    if (who->group < world->plan.groups)
        world_exercise(world, WITH_GROUPS);
    if (commit.epoch < share->epoch && commit.sent_us > share->taken_us)
        world_fail(world, "G2",
                   "%s: c%d could commit %lld of %s in epoch %d, and somebody has it in epoch %d",
                   plan_group(who->group), who->machine - world->plan.nodes, (long long)commit.offset,
                   truth_name(world, place), commit.epoch, share->epoch);

    bool is_last = commit.epoch > share->last.epoch ||
                   (commit.epoch == share->last.epoch && commit.number > share->last.number);
    int64_t replaced = is_last ? offset_of(&share->last) : commit.offset;
    if (is_last)
        share->last = commit;
    vec_push(&share->replaced, ((struct replaced){replaced, share->last.epoch}));
}

/* One of an earlier epoch does too, if its member had the partition all the time (KIP-1251). */
static bool may_count(const struct share *share, const struct commit *open)
{
    return open->epoch >= share->last.epoch || open->since == share->last.since;
}

/* Its response may be long under way, so a member need not hear of what later owners have committed. */
static bool may_be_told(const struct share *share, const struct member_name *who, int64_t offset)
{
    bool is_overtaken = share->last.epoch > who->epoch;
    for (size_t i = 0; i < share->open.count; i++)
        if (share->open.items[i].offset == offset &&
            (is_overtaken || may_count(share, &share->open.items[i])))
            return true;

    for (size_t i = 0; i < share->replaced.count; i++)
        if (share->replaced.items[i].offset == offset && share->replaced.items[i].by_epoch > who->epoch)
            return true;
    return offset == offset_of(&share->last);
}

void shares_begin(struct world *world, const struct member_name *who, struct place place, int64_t offset)
{
    const struct share *share = share_of(world, who->group, place);
    world_say(world, "%s: c%d begins %s at %lld", plan_group(who->group), who->machine - world->plan.nodes,
              truth_name(world, place), (long long)offset);
    if (!may_be_told(share, who, offset) || (offset > share->seen && offset > deletions_start(world, place)))
        world_fail(world, "G1",
                   "%s: c%d is to begin %s at %lld; %lld was committed, and the group has read %lld",
                   plan_group(who->group), who->machine - world->plan.nodes, truth_name(world, place),
                   (long long)offset, (long long)offset_of(&share->last), (long long)share->seen);
}

void shares_read(struct world *world, const struct member_name *who, struct place place, int64_t next)
{
    struct share *share = share_of(world, who->group, place);
    share->seen = next > share->seen ? next : share->seen;
}

/* ---- changes by the admin client ---- */

int64_t shares_counted_on_us(const struct world *world, int machine)
{
    return is_counted_on(world, machine) ? world->truth->counted_on_us[machine] : 0;
}

void shares_stop(struct world *world, int group)
{
    struct share *share;
    for (size_t at = 0; map_next(&world->truth->shares, &at, &share);) {
        if (share->group != group)
            continue;

        for (size_t i = share->open.count; i-- > 0;) {
            struct commit *open = &share->open.items[i];
            if (may_count(share, open))
                open->epoch = open->since = 0;
            else
                vec_remove(&share->open, i);
        }
        share->epoch = share->last.epoch = share->last.since = 0;
        share->replaced.count = 0;
    }
}

int64_t shares_last_offset(struct world *world, int group, struct place place)
{
    return offset_of(&share_of(world, group, place)->last);
}

void shares_reset(struct world *world, int group, struct place place, int64_t offset, bool is_certain)
{
    struct share *share = share_of(world, group, place);
    struct commit commit = {.number = ++world->truth->commits, .offset = offset, .sent_us = world->now_us};

    if (is_certain) {
        share->open.count = 0;
        share->last = commit;
    } else {
        vec_push(&share->open, commit);
    }
}

/* ---- in the end ---- */

bool shares_are_well(struct world *world, struct buf *why)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        for (int g = 0; g < world->plan.groups + (world->plan.copiers > 0); g++) {
            if (truth_is_deleted(world, history->place) || !plan_has_topic(history->topic) ||
                (g == world->plan.groups && plan_is_for_copies(&world->plan, history->topic)))
                continue;
            const struct share *share = share_of(world, g, history->place);
            int owners = 0;
            for (int i = 1; i <= world->machine_count; i++)
                owners += share->owner[i] > 0;
            if (owners == 1)
                continue;
            buf_printf(why, "%s has %d owners in the group %s", history->name, owners, plan_group(g));
            return false;
        }
    return true;
}
