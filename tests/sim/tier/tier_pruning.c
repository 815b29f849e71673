/*
 * tier_pruning.c - O6: checkpoints and claims leave the store only for newer ones, and in time; see tier.h.
 *
 *   O6  a checkpoint is deleted only remote.backup.delete.delay.ms after it was replaced and if the store
 *       has as many newer ones as docs/reference/formats.md says, and a claim only if it has a newer one
 */
#include "broker/base/metadata/backups.h"
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/tier/store.h"
#include "tests/sim/tier/tier.h"

/* How many stay, by docs/reference/formats.md. A name begins with a number of fixed width, up to `separator`.
 */
static const struct kind {
    const char *folder, *ending, *separator;
    int kept;
} kinds[] = {
    {"/checkpoints/", ".metadata", "-", 3},
    {"/checkpoints/", ".state", "-", 12},
    {"/checkpoints/", ".renewal", "-", 2},
    {"/claims/", "", "", 1},
};

struct successors {
    const char *key, *ending;
    int count;
};

static bool count_successor(void *context, const struct store_object *object)
{
    struct successors *successors = context;
    successors->count +=
        strcmp(object->key, successors->key) != 0 && text_ends_with(object->key, successors->ending);
    return true;
}

/* A restart can repeat the number of a checkpoint, so those with the same number count too. */
static int count_successors(const struct world *world, const char *key, const struct kind *kind)
{
    const char *name = strrchr(key, '/') + 1, *number_end = name + strcspn(name, kind->separator);
    char prefix[STORE_KEY_MAX], after[STORE_KEY_MAX];
    text_join(prefix, sizeof prefix, (struct str){key, (int32_t)(name - key)}, "");
    text_join(after, sizeof after, (struct str){key, (int32_t)(number_end - key)}, "");

    struct store *store = store_direct(world);
    struct successors successors = {key, kind->ending, 0};
    enum err err = store->ops->list(store, prefix, after, count_successor, &successors, &(struct buf){0});
    verify(!err);
    return successors.count;
}

void tier_check_pruned(const struct world *world, const char *key, int machine)
{
    for (const struct kind *kind = kinds; kind < kinds + countof(kinds); kind++) {
        if (!strstr(key, kind->folder) || !text_ends_with(key, kind->ending))
            continue;

        int count = count_successors(world, key, kind);
        if (count < kind->kept)
            world_fail(world, "O6", "n%d deletes %s, and the store has %d newer ones instead of %d", machine,
                       key, count, kind->kept);
    }
}

/* With a delay of up to so many upload intervals, every checkpoint stays for it. */
enum { INTERVALS_UNTHINNED = 16 };

void tier_check_delayed(const struct world *world, const char *key, const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    char after[STORE_KEY_MAX];
    if (!node || !strstr(key, "/checkpoints/") || !store_peek(world, key))
        return;

    int64_t delay_ms = backup_delete_delay_ms(&node->view.settings);
    int64_t interval_ms = broker_setting_int(&node->view.settings, "remote.log.upload.interval.ms");
    if (excused(delay_ms > INTERVALS_UNTHINNED * interval_ms,
                "O6: a long delay lets checkpoints be thinned out"))
        return;

    /* A node's clock counts whole milliseconds. */
    int64_t latest_us = world->now_us - (delay_ms - 1) * 1000;
    text_join(after, sizeof after, (struct str){key, (int32_t)(strrchr(key, '-') - key)}, "");
    if (!store_had_successor(world, key, after, latest_us))
        world_fail(world, "O6", "n%d deletes %s less than %lld ms after it was replaced", machine->number,
                   key, (long long)delay_ms);
}
