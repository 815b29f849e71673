/* signers_test.c - the nodes' keys, and the lists of them in the metadata. */
#include "broker/base/metadata/signers.h"
#include "common/prng.h"

#include <criterion/criterion.h>

Test(signers, a_changed_proof_is_invalid_or_names_another_node)
{
    struct node_key key;
    struct buf message = {0};
    uint8_t proof[NODE_PROOF_SIZE];
    struct uuid incarnation = node_key_init(&key, 7, (uint8_t[16]){1});
    buf_printf(&message, "Test");
    node_key_sign(&key, &message, proof);
    cr_assert(node_proof_is_valid(proof, &message));
    cr_assert(uuid_eq(node_proof_signer(proof).incarnation, incarnation));

    for (size_t i = 0; i < sizeof proof; i++) {
        proof[i] ^= 1;
        cr_assert(!node_proof_is_valid(proof, &message) || node_proof_signer(proof).node_id != 7);
        proof[i] ^= 1;
    }
    buf_free(&message);
}

static bool note(struct image *image, struct uuid incarnation, int64_t wall_ms)
{
    char key[SIGNERS_KEY_MAX];
    struct buf list = {0};
    bool changed = signers_after(image, (struct node_signer){1, incarnation}, wall_ms, &list);

    if (changed)
        image_apply(
            image, &(struct meta_record){.type = META_CONFIG,
                                         .config = {.type = RESOURCE_SECRET,
                                                    .name = STR(""),
                                                    .key = str_of(signers_key(1, key)),
                                                    .value = {(const char *)list.data, (int32_t)list.size}}});
    buf_free(&list);
    return changed;
}

Test(signers, the_newest_keys_are_kept_with_the_time_of_the_next_registration)
{
    enum { STARTS = 100 };
    struct image *image = image_new();
    struct prng prng = {1};
    struct uuid ids[STARTS];
    struct node_key key;

    for (int start = 0; start < STARTS; start++) {
        const uint8_t random[16] = {(uint8_t)start};
        ids[start] = prng_below(&prng, 4) ? node_key_init(&key, 1, random) : incarnation_without_key(random);
        note(image, ids[start], start);
        cr_assert(!note(image, ids[start], start + 1));

        for (int i = start, newer = 0; i >= 0; i--) {
            int64_t end_ms = i == start ? SIGNER_CURRENT : i + 1;
            bool is_kept = incarnation_has_key(ids[i]) && newer++ < SIGNERS_KEPT;
            cr_assert_eq(signer_end_ms(image, (struct node_signer){1, ids[i]}),
                         is_kept ? end_ms : SIGNER_UNKNOWN);
            cr_assert_eq(signer_end_ms(image, (struct node_signer){2, ids[i]}), SIGNER_UNKNOWN);
        }
    }
    image_free(image);
}
