/* shards.c - see shards.h. */
#include "broker/replica/shards.h"

#include "broker/replica/partition.h"
#include "common/bugs.h"

#include <stdlib.h>

enum { WORTH_BYTES = 64 * 1024 };

static void work(struct spread *spread, size_t piece, int shard)
{
    const struct stint *stint = &((struct shards *)(void *)spread)->stints.items[piece];
    for (struct chore *chore = stint->first; chore; chore = chore->next)
        if (!chore->work(chore, stint->partition, shard) && !has_bug(BUG_SHARD_GOES_ON))
            return;
}

void shards_init(struct shards *shards)
{
    *shards = (struct shards){.spread = {.work = work}, .count = 1, .worth_bytes = WORTH_BYTES};
}

void shards_configure(struct shards *shards, const struct settings *settings, int cores)
{
    const char *given = broker_setting_given(settings, "num.io.threads");
    int64_t count = given ? strtoll(given, NULL, 10) : cores > 2 ? cores : 1;
    shards->count = count < 1 ? 1 : count < SHARDS_MAX ? (int)count : SHARDS_MAX;
}

void shards_free(struct shards *shards)
{
    vec_free(&shards->stints);
}

void shards_add(struct shards *shards, struct partition *partition, struct chore *chore)
{
    if (!partition->stint) {
        vec_push(&shards->stints, ((struct stint){.partition = partition}));
        partition->stint = (uint32_t)shards->stints.count;
    }
    struct stint *stint = &shards->stints.items[partition->stint - 1];
    verify(stint->partition == partition);
    chore->next = NULL;
    *(stint->last ? &stint->last->next : &stint->first) = chore;
    stint->last = chore;
    stint->bytes += CHORE_BYTES + chore->bytes;
}

/* The longest stint is the node's, which begins at once. Others are called as far as the rest is worth it. */
static int plan_round(struct shards *shards)
{
    struct stint *stints = shards->stints.items;
    size_t longest = 0, bytes = 0;
    for (size_t i = 0; i < shards->stints.count; i++) {
        stints[i].partition->stint = 0;
        bytes += stints[i].bytes;
        longest = stints[i].bytes > stints[longest].bytes ? i : longest;
    }
    struct stint own = stints[longest];
    stints[longest] = stints[0];
    stints[0] = own;
    size_t wanted = 1 + (bytes - own.bytes) / shards->worth_bytes;
    wanted = wanted < shards->stints.count ? wanted : shards->stints.count;
    return wanted < (size_t)shards->count ? (int)wanted : shards->count;
}

void shards_run(struct shards *shards, struct env *env)
{
    if (shards->stints.count == 0)
        return;
    shards->spread.pieces = shards->stints.count;
    shards->spread.threads = plan_round(shards);
    shards->rounds++;
    shards->calls += (uint64_t)shards->spread.threads - 1;
    env_spread(env, &shards->spread);
    shards->stints.count = 0;
}
