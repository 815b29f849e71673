/* tier.c - what tiered storage reads from the object store and from the metadata; see fuzz.h. */
#include "storage/tier.h"
#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/recovery.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/base/metadata/tier_claim.h"
#include "common/crc32c.h"
#include "tests/fuzz/fuzz.h"

enum { LIST_AT = 7, SEGMENT_BYTES = 96 };

/* The index's own segment, as whatever names the index would have it. */
static bool find_own(const uint8_t *data, size_t size, struct remote_segment *own)
{
    size_t count = size >= LIST_AT + 4 ? get_be32(data + LIST_AT) : 0;
    if (count == 0 || count > (size - LIST_AT - 4) / SEGMENT_BYTES)
        return false;
    const uint8_t *at = data + LIST_AT + 4 + (count - 1) * SEGMENT_BYTES;
    *own = (struct remote_segment){.sequence = (int64_t)get_be64(at),
                                   .base = (int64_t)get_be64(at + 8),
                                   .end = (int64_t)get_be64(at + 16),
                                   .stable_end = (int64_t)get_be64(at + 24),
                                   .size = (int64_t)get_be64(at + 32),
                                   .id = get_be64(at + 72),
                                   .index_size = (int32_t)size,
                                   .index_crc = crc32c(0, data, size)};
    return remote_segment_is_valid(own);
}

struct one_index {
    struct tier_walk walk;
    const struct tier_index *index;
};

static enum err get_index(struct tier_walk *walk, const struct remote_segment *segment,
                          const struct tier_index **index)
{
    *index = container_of(walk, struct one_index, walk)->index;
    return segment->sequence == tier_index_segment(*index)->sequence ? OK : ERR_MISSING;
}

static void use_index(const struct tier_index *index)
{
    const struct remote_segment *own = tier_index_segment(index);
    struct tier_state state = {.first_sequence = 1, .head = *own};
    struct one_index one = {{&state, get_index, NULL}, index};
    struct remote_segment found;
    page_list pages = {0};
    for (size_t i = 0; i < index->segments.count; i++) {
        int64_t offset = index->segments.items[i].base;
        verify(!tier_find_offset(&one.walk, offset, &found) && found.base == offset);
    }
    verify(tier_find_offset(&one.walk, 0, &found) || found.base == 0);
    verify(tier_list_pages(&one.walk, &pages) || pages.count > 0);
    const struct remote_chunk *last = &index->chunks.items[tier_index_chunk_at(index, own->end - 1)];
    verify((int64_t)last->pos + last->size == own->size);
    vec_free(&pages);
}

void fuzz_tier_index(const uint8_t *data, size_t size)
{
    struct remote_segment own;
    struct tier_index *index, *again;
    struct buf bytes = {0};
    if (!tier_index_decode_object(data, size, &index)) {
        use_index(index);
        tier_index_set_id(index);
        verify(tier_index_matches_id(index));
        tier_index_unref(index);
    }
    if (!find_own(data, size, &own) || tier_index_decode(&own, data, size, &index))
        return;
    use_index(index);
    tier_index_encode(index, &bytes);
    verify(!tier_index_decode(tier_index_segment(index), bytes.data, bytes.size, &again));
    verify(again->segments.count == index->segments.count && again->pages.count == index->pages.count);
    verify(again->chunks.count == index->chunks.count && again->aborted.count == index->aborted.count);
    tier_index_unref(again);
    tier_index_unref(index);
    buf_free(&bytes);
}

static void check_same_and_free(struct buf *first, struct buf *second)
{
    verify(first->size == second->size && memcmp(first->data, second->data, first->size) == 0);
    buf_free(first);
    buf_free(second);
}

static void check_backup_state(struct str text)
{
    struct backup_state state;
    struct buf first = {0}, second = {0};
    if (!backup_state_parse(text, &state))
        return;

    verify(backup_size(&state) >= 0 && backup_end(&state) >= 0 && backup_stable_end(&state) >= 0);
    backup_state_print(&state, &first);
    verify(backup_state_parse((struct str){(char *)first.data, (int32_t)first.size}, &state));
    backup_state_print(&state, &second);
    check_same_and_free(&first, &second);
}

static void check_restore_point(struct str text)
{
    struct restore_point point;
    struct buf first = {0}, second = {0};
    if (!restore_point_parse(text, &point))
        return;

    verify(point.limit < CUT_LIMITS && point.index >= 0 && point.cut_ms >= 0);
    restore_point_print(&point, &first);
    verify(restore_point_parse((struct str){(char *)first.data, (int32_t)first.size}, &point));
    restore_point_print(&point, &second);
    check_same_and_free(&first, &second);
}

/* Any text is a hold, and keeps the same states once it has been written again. */
static void check_store_hold(const uint8_t *data, size_t size)
{
    char *text = mem_copy_text((const char *)data, size);
    struct store_hold hold = store_hold_parse(text);
    verify(hold.count > 0 && hold.count <= HELD_STATES_MAX);
    mem_free(text);

    struct buf printed = {0};
    store_hold_print(&hold, &printed);
    buf_put_u8(&printed, 0);

    struct store_hold again = store_hold_parse((const char *)printed.data);
    verify(again.count == hold.count && again.leader_epoch == hold.leader_epoch);
    for (size_t i = 0; i < hold.count; i++)
        verify(again.states[i].until_ms == hold.states[i].until_ms &&
               again.states[i].partition.end == hold.states[i].partition.end);
    buf_free(&printed);
}

/* Any text is a recovery. The next one names it and is later, even by a clock that says otherwise. */
static void check_recovery(struct str text)
{
    struct image *old = image_new();
    image_apply(old,
                &(struct meta_record){.type = META_CONFIG,
                                      .config = {RESOURCE_CONTROLLER, STR("recovery"), STR("last"), text}});
    struct recovery last = image_recovery(old);

    struct image *image = recovery_make_image(old, &(struct recovery_request){.now_ms = 1, .voter_id = 1});
    if (image) {
        struct recovery next = image_recovery(image);
        verify(next.ms > last.ms && next.previous_ms == last.ms);
        verify(next.offset == image->next_offset && next.epoch == image->epoch && next.voter_id == 1);
    }

    image_free(image);
    image_free(old);
}

void fuzz_tier_state(const uint8_t *data, size_t size)
{
    struct tier_state state;
    struct buf first = {0}, second = {0};
    check_backup_state((struct str){(const char *)data, (int32_t)size});
    check_restore_point((struct str){(const char *)data, (int32_t)size});
    check_store_hold(data, size);
    check_recovery((struct str){(const char *)data, (int32_t)size});
    if (!tier_state_parse((struct str){(const char *)data, (int32_t)size}, &state))
        return;
    verify(tier_segment_count(&state) >= 0 && tier_size(&state) >= 0);
    tier_state_print(&state, &first);
    verify(tier_state_parse((struct str){(char *)first.data, (int32_t)first.size}, &state));
    tier_state_print(&state, &second);
    check_same_and_free(&first, &second);
}

void fuzz_tier_claim(const uint8_t *data, size_t size)
{
    struct tier_claim claim, found;
    char text[CLAIM_TEXT];
    if (!claim_parse((struct str){(const char *)data, (int32_t)size}, &claim))
        return;

    const claim_list listed = {.items = &claim, .count = 1};
    verify(claim.number >= 0 && claim.period_ms > 0 && memcmp(claim_print(&claim, text), data, size) == 0);
    verify(claims_match(&listed, &(struct claim_span){CLAIM_NONE, claim}, &found) == CLAIM_PRESENT);
}

/* A sweep deletes by this, so it may accept only what an upload would have written. */
void fuzz_tier_key(const uint8_t *data, size_t size)
{
    char *text = mem_copy_text((const char *)data, size), key[STORE_KEY_MAX];
    struct remote_segment segment = {0};
    if (tier_key_parse(text, &segment)) {
        const char *slash = strrchr(text, '/');
        tier_key(&(struct tier_place){"cluster", {{1}}, 0}, &segment, strrchr(text, '.'), key);
        verify(strcmp(strrchr(key, '/') + 1, slash ? slash + 1 : text) == 0);
    }
    mem_free(text);
}
