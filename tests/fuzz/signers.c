/* signers.c - a node's list of keys in the metadata. */
#include "broker/base/metadata/signers.h"
#include "tests/fuzz/fuzz.h"

static void store_list(struct image *image, const uint8_t *data, size_t size)
{
    char key[SIGNERS_KEY_MAX];
    image_apply(image,
                &(struct meta_record){.type = META_CONFIG,
                                      .config = {.type = RESOURCE_SECRET,
                                                 .name = STR(""),
                                                 .key = str_of(signers_key(1, key)),
                                                 .value = {size ? (const char *)data : "", (int32_t)size}}});
}

/* Whatever the list was, a registration makes its key count, and a second one changes nothing. */
void fuzz_signers(const uint8_t *data, size_t size)
{
    struct node_key key;
    const struct node_signer signer = {1, node_key_init(&key, 1, (uint8_t[16]){0})};
    struct image *image = image_new();
    struct buf list = {0};

    store_list(image, data, size);
    if (signers_after(image, signer, 1, &list))
        store_list(image, list.data, list.size);
    verify(signer_end_ms(image, signer) == SIGNER_CURRENT);

    list.size = 0;
    verify(!signers_after(image, signer, 2, &list));
    buf_free(&list);
    image_free(image);
}
