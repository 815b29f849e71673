/*
 * lost_objects.c - restores from a store that lacks one log or index of a segment; see rare.h.
 *
 * V1 to V6 hold as far as the restore does not report the loss. Of three such restores one begins after the
 * gap, and one keeps the latest cut.
 */
#include "tests/sim/backup/backup.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/tier/store.h"

#include <stdio.h>

struct choice {
    struct prng prng;
    uint64_t count;
    char key[STORE_KEY_MAX];
};

static bool consider(void *context, const struct store_object *object)
{
    struct choice *choice = context;
    bool is_segment = text_ends_with(object->key, ".log") || text_ends_with(object->key, ".index");

    if (is_segment && prng_below(&choice->prng, ++choice->count) == 0)
        snprintf(choice->key, sizeof choice->key, "%s", object->key);
    return true;
}

void lost_objects_restore(struct world *world)
{
    struct choice choice = {.prng = {world->plan.backup.seed + (uint64_t)world->now_us}};
    if (!plan_has(&world->plan, WITH_LOST_OBJECTS) || prng_below(&choice.prng, 2))
        return;

    struct store *store = store_direct(world);
    struct buf why = {0};
    verify(store->ops->list(store, "", "", consider, &choice, &why) == OK);
    if (!choice.count)
        return;

    const struct prng prng = world->prng;
    uint64_t hash = world->hash, option = prng_below(&choice.prng, 3);
    world_say(world, "--- the next restore lacks %s (option %d)", choice.key, (int)option);
    store_hide_object(world, choice.key);
    backup_restore_with(world, RESTORE_DAMAGED,
                        (struct restore_options){.after_gaps = option == 1, .latest_cut = option == 2});

    store_hide_object(world, NULL);
    rare_exercise(world, WITH_LOST_OBJECTS);
    world->prng = prng;
    world->hash = hash;
}
