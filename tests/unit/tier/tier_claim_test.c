/* tier_claim_test.c - the chain of claims, with copies of the metadata, crashes, and writes that arrive late.
 */
#include "broker/base/metadata/tier_claim.h"
#include "broker/services/remote/claims.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { SEEDS = 500, STEPS = 300, COPIES = 3 };

struct copy {
    struct tier_claim claim;
    enum claim_match match; /* Of its last listing, which may be outdated. */
};

struct model {
    struct prng prng;
    claim_list store, in_flight;
    uint64_t
        confirmed[STEPS + 1]; /* By number: the id of the claim that a copy has seen as the present one. */
    struct copy copies[COPIES];
    uint64_t copy_count;
    int fenced;
};

static void complete_a_write(struct model *model)
{
    size_t chosen = prng_below(&model->prng, model->in_flight.count);
    struct tier_claim claim = model->in_flight.items[chosen];
    vec_remove(&model->in_flight, chosen);
    vec_push(&model->store, claim);

    for (size_t i = model->store.count; i-- > 0;)
        if (model->store.items[i].number < claim.number - 1)
            vec_remove(&model->store, i);
}

static void list_claims(struct model *model, struct copy *copy)
{
    struct tier_claim found;
    copy->match = claims_match(&model->store, &(struct claim_span){copy->claim, copy->claim}, &found);
    cr_assert(copy->match != CLAIM_ABSENT && (model->copy_count > 1 || copy->match != CLAIM_UNKNOWN));
    model->fenced += copy->match == CLAIM_UNKNOWN;
    if (copy->match != CLAIM_PRESENT)
        return;

    uint64_t *confirmed = &model->confirmed[found.number];
    cr_assert(!*confirmed || *confirmed == found.id, "two copies hold claim %d", (int)found.number);
    *confirmed = found.id;
}

static void step(struct model *model)
{
    struct copy *copy = &model->copies[prng_below(&model->prng, model->copy_count)];
    uint64_t what = prng_below(&model->prng, 100);
    if (what < 2 && model->copy_count < COPIES)
        model->copies[model->copy_count++] = (struct copy){copy->claim, CLAIM_ABSENT};
    else if (what < 10) /* A crash leaves only the metadata. */
        copy->match = CLAIM_ABSENT;
    else if (what < 40 && model->in_flight.count)
        complete_a_write(model);
    else if (what < 70)
        list_claims(model, copy);
    else if (copy->match == CLAIM_PRESENT)
        *copy = (struct copy){{copy->claim.number + 1, 1, prng_next(&model->prng), copy->claim.id},
                              CLAIM_PENDING};
    else if (copy->match == CLAIM_PENDING)
        vec_push(&model->in_flight, copy->claim);
}

Test(tier_claim, one_copy_is_never_fenced_and_two_never_hold_the_same_number)
{
    int fenced = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model model = {.prng.state = seed, .copies[0].claim = {0, 1, seed, 0}, .copy_count = 1};
        vec_push(&model.store, model.copies[0].claim);
        for (int i = 0; i < STEPS; i++)
            step(&model);

        fenced += model.fenced > 0;
        vec_free(&model.store);
        vec_free(&model.in_flight);
    }
    cr_assert_gt(fenced, SEEDS / 2);
}

Test(tier_claim, an_outdated_copy_of_the_store_differs_from_a_slow_listing)
{
    struct tier_claim early = {3, 1, 33, 22}, listed = {5, 1, 55, 44}, late = {9, 1, 99, 88}, found;
    const claim_list store = {.items = &listed, .count = 1};
    cr_expect_eq(claims_match(&store, &(struct claim_span){late, late}, &found), CLAIM_ABSENT);
    cr_expect_eq(claims_match(&store, &(struct claim_span){early, late}, &found), CLAIM_PENDING);
    cr_expect_eq(claims_match(&store, &(struct claim_span){CLAIM_NONE, CLAIM_NONE}, &found), CLAIM_UNKNOWN);
}

/* ---- a restored cluster, and the claims of the one whose objects it has inherited ---- */

static char stored_key[STORE_KEY_MAX];

static enum err list_stored_key(struct store *store, const char *prefix, const char *after,
                                bool (*each)(void *context, const struct store_object *object), void *context,
                                struct buf *why)
{
    (void)store, (void)why;
    if (strncmp(stored_key, prefix, strlen(prefix)) == 0 && strcmp(stored_key, after) > 0)
        each(context, &(struct store_object){stored_key, 0});
    return OK;
}

/* With a period of 0 it would take that cluster for stopped, and delete objects that are in use. */
Test(tier_claim, the_period_of_an_inherited_generation_is_noted)
{
    static const struct store_ops ops = {.list = list_stored_key};
    struct store store = {.ops = &ops};
    struct claims_visit visit = {.base.store = &store,
                                 .place.cluster = "cluster",
                                 .generations = {.ids = {2, 1}, .count = 2},
                                 .write = CLAIM_NONE,
                                 .watches_inherited = true};
    claims_key(&visit, 1, &(struct tier_claim){.number = 7, .period_ms = 250, .id = 5}, stored_key);
    text_join(stored_key + strlen(stored_key), 18, STR(".0000000000000001"), "");

    claims_visit(&visit.base.job);
    cr_assert_eq(visit.base.err, OK);
    cr_expect_eq(visit.inherited_period_ms, 250);
    claims_visit_free(&visit);
}
