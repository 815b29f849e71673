/* kept.c - see kept.h. */
#include "broker/coordinators/group/kept.h"

static bool has_bytes(const struct kept *kept, const struct buf *bytes)
{
    return kept->value && bytes->size == kept->bytes.size &&
           memcmp(bytes->data, kept->bytes.data, bytes->size) == 0;
}

bool kept_is(const struct kept *kept, const struct wire_message *type, const void *value)
{
    struct buf bytes = {0};
    wire_encode(type, 0, value, &bytes, NULL);
    bool same = has_bytes(kept, &bytes);
    buf_free(&bytes);
    return same;
}

bool kept_set(struct kept *kept, const struct wire_message *type, const void *value)
{
    struct kept next = {0};
    wire_encode(type, 0, value, &next.bytes, NULL);
    if (has_bytes(kept, &next.bytes)) {
        buf_free(&next.bytes);
        return false;
    }
    struct cursor in = cursor_of(next.bytes.data, next.bytes.size);
    enum err err = wire_decode(type, 0, &in, &next.arena, &next.value);
    verify(!err);
    kept_free(kept);
    *kept = next;
    return true;
}

void kept_free(struct kept *kept)
{
    arena_free(&kept->arena);
    buf_free(&kept->bytes);
    *kept = (struct kept){0};
}
