/* table_claims.c - plays another copy of the cluster, which claims the tables; see W6 in table_truth.c. */
#include "tests/sim/controller/brokers.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

enum { CLAIMS_AHEAD = 1000000 };

static struct table_claim claim_of(const struct world *world, const char *key)
{
    struct table_claim claim;
    if (!table_claim_parse_name(strrchr(key, '/') + 1, &claim))
        world_fail(world, "W6", "%s is no claim", key);
    return claim;
}

void table_on_claim(struct world *world, const char *key, bool is_put)
{
    struct table_truth *self = world->truth->tables;
    struct table_claim claim = claim_of(world, key), present = image_table_claim(brokers_image(world));
    bool is_other_copy = claim.number > CLAIMS_AHEAD;
    bool is_present = claim.generation == present.generation && claim.number >= present.number;

    if (!is_put && (is_other_copy || is_present))
        world_fail(world, "W6", "%s is removed, and is not outdated", key);
    if (is_put && is_present && !is_other_copy && claim.nonce != present.nonce)
        world_fail(world, "W6", "%s is put, and is not committed", key);
    if (is_put && !claim.nonce && !self->has_other_copy)
        world_fail(world, "W6", "%s is put, and no claim was lost", key);

    self->has_lost_claim |= is_put && !claim.nonce && claim.generation == self->lost_generation;
    if (is_put && !is_other_copy && claim.nonce)
        text_join(self->claim_key, sizeof self->claim_key, str_of(key), "");
}

static void put_claim(struct world *world, const struct table_claim *claim)
{
    const char *own = world->truth->tables->claim_key;
    char key[STORE_KEY_MAX], name[TABLE_CLAIM_TEXT];
    struct str folder = {own, (int32_t)(strrchr(own, '/') + 1 - own)};

    text_join(key, sizeof key, folder, table_claim_print_name(claim, name));
    table_store_add_empty(world, key);
}

void table_claim_as_other_copy(struct world *world)
{
    struct table_truth *self = world->truth->tables;
    if (!self->claim_key[0] || self->has_other_copy)
        return;

    self->other_claim = claim_of(world, self->claim_key);
    self->other_claim.number += CLAIMS_AHEAD;
    self->has_other_copy = true;
    self->lost_generation = self->other_claim.generation;
    put_claim(world, &self->other_claim);
}

void table_renew_other_claim(struct world *world)
{
    world->truth->tables->other_claim.number++;
    put_claim(world, &world->truth->tables->other_claim);
}

void table_leave_lost_claim(struct world *world)
{
    struct table_claim claim = image_table_claim(brokers_image(world));
    claim.number += CLAIMS_AHEAD;
    claim.nonce = 0;
    put_claim(world, &claim);
}

static bool has_inherited_files(const struct image *image)
{
    struct table_record table;
    for (size_t at = 0; image_next_table(image, &at, &table);)
        if (table.commit.sequence > 0 && !table_has_own_commits(&table))
            return true;
    return false;
}

bool table_claim_is_well(const struct world *world, struct buf *why)
{
    const struct table_truth *self = world->truth->tables;
    const struct image *image = brokers_image(world);
    if (!self->has_other_copy)
        return true;

    if (image_table_claim(image).generation == self->lost_generation) {
        buf_printf(why, "the cluster keeps tables that another copy of it has claimed");
        return false;
    }
    if (has_inherited_files(image) && (!self->has_lost_claim || image_lost_table_claim(image).number)) {
        buf_printf(why, "the store lacks the claim that the cluster has lost, or the metadata still has it");
        return false;
    }
    return true;
}
