/* checkpoint.c - the checkpoints that `cairn restore` and a starting broker read from the remote store. */
#include "broker/tier/checkpoint.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

static void check_key(const uint8_t *data, size_t size)
{
    char key[STORE_KEY_MAX], again[STORE_KEY_MAX];
    struct checkpoint_name name;
    text_join(key, sizeof key, (struct str){(const char *)data, (int32_t)size}, "");
    if (!checkpoint_key_parse("", key, &name))
        return;
    checkpoint_key("", &name, again);
    verify(strcmp(key, again) == 0);
}

/* The input is an object without its checksum, or a key. */
void fuzz_checkpoint(const uint8_t *data, size_t size)
{
    struct tier_checkpoint first, second = {0};
    struct buf object = {0}, once = {0}, twice = {0};
    if (size == 0)
        return;
    check_key(data, size);
    buf_put(&object, data, size);
    buf_put_u32(&object, crc32c(0, data, size));
    if (checkpoint_decode(object.data, object.size, &first) == OK) {
        checkpoint_encode(&first, &once);
        verify(checkpoint_decode(once.data, once.size, &second) == OK);
        checkpoint_encode(&second, &twice);
        verify(once.size == twice.size);
        verify(first.kind == CHECKPOINT_METADATA || checkpoint_same_content(&once, &twice));
    }
    checkpoint_free(&first);
    checkpoint_free(&second);
    buf_free(&object);
    buf_free(&once);
    buf_free(&twice);
}
