/*
 * acks1.c - see acks1.h.
 *
 *   U6  with acks=1 an acknowledged batch is at that offset in that leader's file, and is appended at most
 *       once for each request
 *   U7  such a batch is lost only if the leader changes or restarts before it is committed
 */
#include "tests/sim/replica/acks1.h"

#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"

struct batch_key {
    struct place place;
    uint32_t crc;
};

struct append {
    int leader;
    int restarts; /* Those of the leader before the append. */
    int32_t epoch;
    int64_t base;
    bool is_acknowledged;
};

struct sent_batch {
    struct batch_key key;
    size_t tries;
    VEC(struct append) appends;
};

struct acks1 {
    struct map batches; /* struct batch_key -> struct sent_batch */
    int restarts[MACHINES_MAX + 1];
};

void acks1_begin(struct world *world)
{
    world->truth->acks1 = mem_zalloc(sizeof *world->truth->acks1);
}

void acks1_end(struct world *world)
{
    struct sent_batch *sent;
    for (size_t at = 0; map_next(&world->truth->acks1->batches, &at, &sent);) {
        vec_free(&sent->appends);
        mem_free(sent);
    }

    map_free(&world->truth->acks1->batches);
    mem_free(world->truth->acks1);
}

void acks1_restart(const struct world *world, const struct machine *machine)
{
    world->truth->acks1->restarts[machine->number]++;
}

static struct sent_batch *find_sent(const struct world *world, struct place place, uint32_t crc)
{
    struct batch_key key = {place, crc};
    return map_get(&world->truth->acks1->batches, &key, sizeof key);
}

bool acks1_was_sent(const struct world *world, struct place place, uint32_t crc)
{
    return find_sent(world, place, crc) != NULL;
}

void acks1_sent(const struct world *world, struct place place, uint32_t crc)
{
    struct sent_batch *sent = find_sent(world, place, crc);
    if (!sent) {
        sent = mem_zalloc(sizeof *sent);
        sent->key = (struct batch_key){place, crc};
        map_put(&world->truth->acks1->batches, &sent->key, sizeof sent->key, sent);
    }

    sent->tries++;
}

void acks1_appended(const struct machine *machine, const struct partition *partition, int64_t from)
{
    const struct world *world = machine->world;
    struct place place = {partition->topic_id, partition->index};
    struct log_walk walk;
    if (!plan_has(&world->plan, WITH_ACKS_1))
        return;

    for (log_walk_init(&walk, machine, partition->log, from); log_walk_next(&walk);) {
        struct sent_batch *sent = find_sent(world, place, rewritten_sent_crc(world, &walk.batch));
        if (!sent || excused(!batch_crc_ok(&walk.batch), "U6: an appended batch is corrupt"))
            continue;

        if (sent->appends.count == sent->tries)
            world_fail(
                world, "U6", "%s: %s appends a batch at %lld more often than the %zu times that it was sent",
                truth_name(world, place), machine->host, (long long)walk.batch.base_offset, sent->tries);
        vec_push(&sent->appends, ((struct append){.leader = machine->number,
                                                  .restarts = world->truth->acks1->restarts[machine->number],
                                                  .epoch = walk.batch.leader_epoch,
                                                  .base = walk.batch.base_offset}));
    }
}

void acks1_acknowledged(const struct machine *leader, struct place place, uint32_t crc, int64_t base)
{
    struct sent_batch *sent = find_sent(leader->world, place, crc);
    for (size_t i = sent->appends.count; i > 0; i--) {
        struct append *append = &sent->appends.items[i - 1];
        if (append->leader == leader->number && append->base == base) {
            append->is_acknowledged = true;
            return;
        }
    }

    world_fail(leader->world, "U6", "%s: %s acknowledges a batch at %lld, and has not written it there",
               truth_name(leader->world, place), leader->host, (long long)base);
}

/* `rival` is what was committed in its place, if anything. A later change of leader explains nothing. */
static bool may_be_lost(const struct world *world, struct place place, const struct append *append,
                        const struct committed *rival)
{
    const struct history *history = map_get(&world->truth->partitions, &place, sizeof place);
    if (rival && rival->epoch == append->epoch)
        return false;

    size_t end = history->leaders.count;
    if (rival && rival->epoch > append->epoch && (size_t)rival->epoch < end)
        end = (size_t)rival->epoch + 1;
    for (size_t epoch = (size_t)append->epoch + 1; epoch < end; epoch++)
        if (history->leaders.items[epoch] != append->leader)
            return true;

    return world->truth->acks1->restarts[append->leader] > append->restarts;
}

static void check_kept(struct world *world, const struct batch_key *key, const struct append *append)
{
    const struct committed *known = truth_batch(world, key->place, append->base);
    if (known && known->base == append->base && known->sent_crc == key->crc)
        world_exercise(world, WITH_ACKS_1);
    else if (!may_be_lost(world, key->place, append, known))
        world_fail(world, "U7",
                   "%s: n%d has lost the batch that it acknowledged at %lld, and stayed the leader",
                   truth_name(world, key->place), append->leader, (long long)append->base);
}

void acks1_check_losses(struct world *world)
{
    const struct sent_batch *sent;
    for (size_t at = 0; map_next(&world->truth->acks1->batches, &at, &sent);)
        for (size_t i = 0; i < sent->appends.count; i++)
            if (sent->appends.items[i].is_acknowledged && truth_topic(world, sent->key.place))
                check_kept(world, &sent->key, &sent->appends.items[i]);
}
