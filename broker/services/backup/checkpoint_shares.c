/* checkpoint_shares.c - share groups' start offsets in a broker's state checkpoint. */
#include "broker/services/backup/checkpoints.h"

#include "broker/base/metadata/levels.h"
#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/share/ledger.h"
#include "common/marks.h"

static void add_ledgers(const struct ledgers *ledgers, struct checkpoint_groups *out)
{
    const struct ledger *ledger;

    for (size_t at = 0; map_next(&ledgers->by_key, &at, &ledger);)
        if (ledger->partition >= 0 && strlen(ledger->group) <= INT16_MAX)
            vec_push(&out->offsets, ((struct checkpoint_offset){.group = str_of(ledger->group),
                                                                .metadata = STR(""),
                                                                .topic_id = ledger->topic_id,
                                                                .index = ledger->partition,
                                                                .offset = ledger->start}));
}

void checkpoint_add_shares(const struct coordinators *coordinators, const struct image *image,
                           struct tier_checkpoint *state)
{
    const struct shard *shard;
    if (image_feature(image, CAIRN_FEATURE) < CAIRN_BACKUP)
        return;

    for (struct shard_cursor at = {0}; (shard = coordinators_next(coordinators, COORDINATOR_SHARE, &at));) {
        mark_if(shard->loading || shard->lost, "backup,share-groups",
                "a checkpoint omits a share coordinator that is not loaded");
        if (shard->loading || shard->lost)
            continue;

        struct checkpoint_groups *out = vec_add(&state->shares);
        out->index = shard->partition->index;
        out->leader_epoch = shard->leader_epoch;
        add_ledgers(shard->state, out);
    }
}
