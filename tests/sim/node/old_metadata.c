/*
 * old_metadata.c - a voter's metadata volume is rolled back; see mistakes.h.
 *
 * One voter is down while the two others commit. Then those crash, and one of them gets its older volume. It
 * and the lagging voter are a majority. Its log directories show the rollback, so they must not elect a
 * leader before the third one is back (R5).
 */
#include "tests/sim/broker.h"
#include "tests/sim/node/mistakes.h"

enum { VOTERS = 3, STEP_US = 200000, COMMITTING_US = 12000000, SAVING_US = 2000000, ELECTING_US = 6000000 };

struct voter_roles {
    struct machine *rolled_back, *lagging, *current;
};

static const struct quorum *quorum_of(const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    return node ? &node->quorum : NULL;
}

/* The lagging voter is a follower, so that its crash begins no epoch. */
static bool choose_roles(struct world *world, struct voter_roles *roles)
{
    struct machine *machine = mistakes_any_broker(world);
    const struct quorum *quorum = quorum_of(machine);
    if (!quorum || quorum->raft.voters.count != VOTERS || !raft_is_voter(&quorum->raft))
        return false;

    *roles = (struct voter_roles){.rolled_back = machine};
    for (size_t i = 0; i < VOTERS; i++) {
        struct machine *other = &world->machines[quorum->raft.voters.items[i].id];
        if (other == machine || !quorum_of(other) || !raft_is_voter(&quorum_of(other)->raft))
            continue;

        if (!roles->lagging && quorum_of(other)->raft.role == RAFT_FOLLOWER)
            roles->lagging = other;
        else
            roles->current = other;
    }
    return roles->lagging && roles->current;
}

/* R2 does not hold for a voter whose older volume lacks a vote, so the epoch has to stay the same. */
static bool commit_more(struct world *world, const struct voter_roles *roles, int64_t lagging_end,
                        int32_t epoch)
{
    const struct quorum *quorum = quorum_of(roles->rolled_back);
    for (int64_t until_us = world->now_us + COMMITTING_US;
         quorum && quorum->view->image->next_offset <= lagging_end && world->now_us < until_us;) {
        mistakes_write_for(world, STEP_US);
        quorum = quorum_of(roles->rolled_back);
    }

    bool has_more = quorum && quorum->view->image->next_offset > lagging_end;
    world_run(world, world->now_us + SAVING_US);
    quorum = quorum_of(roles->rolled_back);
    return has_more && quorum && quorum->raft.durable.epoch == epoch;
}

static void roll_back(struct world *world, const struct voter_roles *roles, struct inode *old)
{
    mistakes_take_down(roles->current, false);
    mistakes_take_down(roles->rolled_back, false);
    world_say(world, "--- /meta of %s is rolled back", roles->rolled_back->host);
    sim_disk_replace(&roles->rolled_back->disk, "/meta", old);

    mistakes_start(roles->rolled_back);
    mistakes_start(roles->lagging);
    world_run(world, world->now_us + ELECTING_US);
    mistakes_start(roles->current);
}

void old_metadata_ending(struct world *world, get_well_function *get_well)
{
    struct voter_roles roles;
    if (world_draw(world, 2) || !rot_is_mended(world, true) || !choose_roles(world, &roles))
        return;

    const struct quorum *quorum = quorum_of(roles.rolled_back);
    struct sim_disk *disk = &roles.rolled_back->disk;
    struct inode *old = sim_disk_copy(disk, sim_disk_find(disk, "/meta"));
    int32_t epoch = quorum->raft.durable.epoch;
    int64_t end = quorum_of(roles.lagging)->log->end_offset;
    if (quorum->log->end_offset > end)
        end = quorum->log->end_offset;

    mistakes_take_down(roles.lagging, false);
    if (commit_more(world, &roles, end, epoch))
        roll_back(world, &roles, old);
    else
        mistakes_start(roles.lagging);
    get_well(world);
}
