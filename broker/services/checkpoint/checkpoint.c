/* checkpoint.c - see checkpoint.h. */
#include "broker/services/checkpoint/checkpoint.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/tiers.h"
#include "broker/services/checkpoint/secrets.h"
#include "common/crc32c.h"
#include "common/cursor.h"
#include "storage/tier.h"

#include <stdio.h>
#include <stdlib.h>

enum { MAGIC = 0x43524e4b /* "CRNK" */, FORMAT_VERSION = 1, CRC_BYTES = 4 };
/* Of objects that have or renew schemas, so that an older `cairn restore` stops instead of losing them. */
enum { SCHEMAS_VERSION = 2 };
/* Of a state that ends with sections, each an int8 and a text. It needs CAIRN_BACKUP. */
enum { SECTIONS_VERSION = 3 };
enum section { SECTION_BACKUPS = 1, SECTION_SHARES = 2, SECTION_CLOSING = 3, SECTION_LEADERS = 4 };

static const char *const endings[CHECKPOINT_KINDS] = {".metadata", ".state", ".renewal", ".schemas"};

/* ---- keys ---- */

void checkpoint_prefix(const char *cluster_id, uint64_t generation, char prefix[STORE_KEY_MAX])
{
    struct tier_place place;
    tier_place_cluster(&place, cluster_id);
    snprintf(prefix, STORE_KEY_MAX, "%s/%016llx/checkpoints/", place.cluster, (unsigned long long)generation);
}

void checkpoint_key(const char *prefix, const struct checkpoint_name *name, char key[STORE_KEY_MAX])
{
    snprintf(key, STORE_KEY_MAX, "%s%d/%020lld-%016llx%s", prefix, name->broker_id, (long long)name->sequence,
             (unsigned long long)name->id, endings[name->kind]);
}

bool checkpoint_key_parse(const char *prefix, const char *key, struct checkpoint_name *name)
{
    char again[STORE_KEY_MAX], *at;
    if (strncmp(key, prefix, strlen(prefix)) != 0)
        return false;
    name->broker_id = (int32_t)strtol(key + strlen(prefix), &at, 10);
    name->sequence = strtoll(at + (*at == '/'), &at, 10);
    name->id = strtoull(at + (*at == '-'), &at, 16);
    for (name->kind = 0; name->kind < CHECKPOINT_KINDS; name->kind++) {
        checkpoint_key(prefix, name, again);
        if (strcmp(key, again) == 0)
            return name->broker_id >= 0 && name->sequence >= 0 && name->sequence < INT64_MAX / 2;
    }
    return false;
}

uint64_t checkpoint_make_id(const struct checkpoint_stamp *stamp, uint32_t random)
{
    uint32_t high = random ? random : 1;
    uint32_t low = (uint32_t)stamp->written_ms << 1;
    return (uint64_t)high << 32 | low;
}

bool checkpoint_id_fits(uint64_t id, const struct checkpoint_stamp *stamp)
{
    return id % 2 || (uint32_t)id == (uint32_t)checkpoint_make_id(stamp, 0);
}

/* ---- writing ---- */

/* Of what was appended after four bytes of room at `start`. */
static void set_size(struct buf *out, size_t start)
{
    put_be32(out->data + start, (uint32_t)(out->size - start - sizeof(uint32_t)));
}

static void put_text(struct buf *out, struct str text)
{
    buf_put_u32(out, (uint32_t)text.size);
    if (text.size > 0)
        buf_put(out, text.data, (size_t)text.size);
}

struct image_out {
    const struct tier_checkpoint *checkpoint;
    struct buf *out;
};

static void put_record(void *context, const struct meta_record *record)
{
    const struct image_out *to = context;
    const struct tier_checkpoint *checkpoint = to->checkpoint;
    struct meta_record stored = *record;
    struct arena arena = {0};

    if (!checkpoint->omits_secrets ||
        secrets_omit(checkpoint->image, checkpoint->is_encrypted, &arena, &stored)) {
        size_t start = to->out->size;
        buf_put_u32(to->out, 0);
        meta_encode(&stored, to->out);
        set_size(to->out, start);
    }
    arena_free(&arena);
}

static void put_partition(struct buf *out, const struct checkpoint_partition *partition)
{
    buf_put(out, &partition->topic_id, sizeof partition->topic_id);
    buf_put_u32(out, (uint32_t)partition->index);
    buf_put_u64(out, (uint64_t)partition->covered_ms);
    size_t start = out->size;
    buf_put_u32(out, 0);
    tier_state_print(&partition->state, out);
    set_size(out, start);
}

static void put_groups(struct buf *out, const struct checkpoint_groups *groups)
{
    buf_put_u32(out, (uint32_t)groups->index);
    buf_put_u32(out, (uint32_t)groups->leader_epoch);
    buf_put_u32(out, (uint32_t)groups->offsets.count);
    for (size_t i = 0; i < groups->offsets.count; i++) {
        const struct checkpoint_offset *offset = &groups->offsets.items[i];
        put_text(out, offset->group);
        buf_put(out, &offset->topic_id, sizeof offset->topic_id);
        buf_put_u32(out, (uint32_t)offset->index);
        buf_put_u64(out, (uint64_t)offset->offset);
        buf_put_u8(out, offset->transactional);
        put_text(out, offset->metadata);
    }
}

static void put_backups(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    for (size_t i = 0; i < checkpoint->backups.count; i++) {
        const struct checkpoint_backup *backup = &checkpoint->backups.items[i];
        buf_put(out, &backup->topic_id, sizeof backup->topic_id);
        buf_put_u32(out, (uint32_t)backup->index);
        buf_put_u64(out, (uint64_t)backup->covered_ms);

        size_t start = out->size;
        buf_put_u32(out, 0);
        backup_state_print(&backup->state, out);
        set_size(out, start);
    }
}

static void put_shares(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    for (size_t i = 0; i < checkpoint->shares.count; i++)
        put_groups(out, &checkpoint->shares.items[i]);
}

static void put_closing(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    buf_put_u64(out, (uint64_t)checkpoint->broker_epoch);
    for (size_t i = 0; i < checkpoint->tails.count; i++) {
        const struct checkpoint_tail *tail = &checkpoint->tails.items[i];
        buf_put(out, &tail->topic_id, sizeof tail->topic_id);
        buf_put_u32(out, (uint32_t)tail->index);
        buf_put_u32(out, (uint32_t)tail->last_epoch);
        buf_put_u64(out, (uint64_t)tail->start);
        buf_put_u64(out, (uint64_t)tail->end);
        buf_put_u8(out, tail->is_whole_log);
        put_text(out,
                 (struct str){(const char *)tail->committing.at, (int32_t)cursor_left(&tail->committing)});

        size_t start = out->size;
        buf_put_u32(out, 0);
        tier_state_print(&tail->segments, out);
        set_size(out, start);
    }
}

static void put_leaders(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    image_each_record(checkpoint->leaders, put_record, &(struct image_out){checkpoint, out});
}

static void put_section(struct buf *out, const struct tier_checkpoint *checkpoint, enum section section,
                        void (*put)(struct buf *out, const struct tier_checkpoint *checkpoint))
{
    buf_put_u8(out, (uint8_t)section);
    size_t start = out->size;
    buf_put_u32(out, 0);
    put(out, checkpoint);
    set_size(out, start);
}

static bool has_sections(const struct tier_checkpoint *checkpoint)
{
    return checkpoint->is_closing || checkpoint->shares.count > 0 || checkpoint->backups.count > 0;
}

static void put_state(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    buf_put_u32(out, (uint32_t)checkpoint->topics.count);
    for (size_t i = 0; i < checkpoint->topics.count; i++) {
        buf_put(out, &checkpoint->topics.items[i].id, sizeof(struct uuid));
        buf_put_u32(out, (uint32_t)checkpoint->topics.items[i].partition_count);
    }
    buf_put_u32(out, (uint32_t)checkpoint->partitions.count);
    for (size_t i = 0; i < checkpoint->partitions.count; i++)
        put_partition(out, &checkpoint->partitions.items[i]);
    buf_put_u32(out, (uint32_t)checkpoint->groups.count);
    for (size_t i = 0; i < checkpoint->groups.count; i++)
        put_groups(out, &checkpoint->groups.items[i]);

    if (checkpoint->backups.count)
        put_section(out, checkpoint, SECTION_BACKUPS, put_backups);
    if (checkpoint->shares.count)
        put_section(out, checkpoint, SECTION_SHARES, put_shares);
    if (checkpoint->is_closing)
        put_section(out, checkpoint, SECTION_CLOSING, put_closing);
    if (checkpoint->leaders)
        put_section(out, checkpoint, SECTION_LEADERS, put_leaders);
}

void checkpoint_put_schema_record(struct buf *out, struct str key, struct str value)
{
    verify(key.size >= 0 && value.size >= 0);
    put_text(out, key);
    put_text(out, value);
}

static void put_schemas(struct buf *out, const struct tier_checkpoint *checkpoint)
{
    buf_put(out, &checkpoint->schemas_topic, sizeof checkpoint->schemas_topic);
    if (cursor_left(&checkpoint->schemas))
        buf_put(out, checkpoint->schemas.at, cursor_left(&checkpoint->schemas));
}

static void put_renewal(struct buf *out, const uint64_t *renews)
{
    buf_put_u64(out, renews[CHECKPOINT_METADATA]);
    buf_put_u64(out, renews[CHECKPOINT_STATE]);
    if (renews[CHECKPOINT_SCHEMAS])
        buf_put_u64(out, renews[CHECKPOINT_SCHEMAS]);
}

/* The lowest that can hold it. */
static uint16_t version_of(const struct tier_checkpoint *checkpoint)
{
    if (has_sections(checkpoint))
        return SECTIONS_VERSION;

    bool has_schemas = checkpoint->kind == CHECKPOINT_SCHEMAS || checkpoint->renews[CHECKPOINT_SCHEMAS];
    return has_schemas ? SCHEMAS_VERSION : FORMAT_VERSION;
}

void checkpoint_encode(const struct tier_checkpoint *checkpoint, struct buf *out)
{
    size_t start = out->size;
    uint16_t version = version_of(checkpoint);
    buf_put_u32(out, MAGIC);
    buf_put_u16(out, version);
    buf_put_u8(out, (uint8_t)checkpoint->kind);
    buf_put_u64(out, (uint64_t)checkpoint->stamp.confirmed_ms);
    buf_put_u64(out, (uint64_t)checkpoint->stamp.metadata_offset);
    buf_put_u64(out, (uint64_t)checkpoint->stamp.written_ms);
    buf_put_u64(out, (uint64_t)checkpoint->stamp.interval_ms);
    verify(out->size - start == CHECKPOINT_HEADER_BYTES);
    if (version >= SCHEMAS_VERSION && checkpoint->kind < CHECKPOINT_RENEWAL)
        buf_put_u64(out, checkpoint->renews[CHECKPOINT_SCHEMAS]);
    if (checkpoint->kind == CHECKPOINT_METADATA)
        image_each_record(checkpoint->image, put_record, &(struct image_out){checkpoint, out});
    if (checkpoint->kind == CHECKPOINT_STATE)
        put_state(out, checkpoint);
    if (checkpoint->kind == CHECKPOINT_RENEWAL)
        put_renewal(out, checkpoint->renews);
    if (checkpoint->kind == CHECKPOINT_SCHEMAS)
        put_schemas(out, checkpoint);
    buf_put_u32(out, crc32c(0, out->data + start, out->size - start));
}

bool checkpoint_same_content(const struct buf *a, const struct buf *b)
{
    return a->size == b->size && a->size >= CHECKPOINT_HEADER_BYTES + CRC_BYTES &&
           memcmp(a->data + CHECKPOINT_HEADER_BYTES, b->data + CHECKPOINT_HEADER_BYTES,
                  a->size - CHECKPOINT_HEADER_BYTES - CRC_BYTES) == 0;
}

/* ---- reading ---- */

/* Far from overflowing in any sum. */
static int64_t take_number(struct cursor *in, int64_t least)
{
    int64_t number = (int64_t)cursor_u64(in);
    in->bad |= number < least || number >= INT64_MAX / 4;
    return number;
}

static int32_t take_index(struct cursor *in)
{
    uint32_t number = cursor_u32(in);
    in->bad |= number > INT32_MAX;
    return (int32_t)(number & INT32_MAX);
}

static struct str take_text(struct cursor *in)
{
    int32_t size = take_index(in);
    const uint8_t *data = cursor_take(in, (size_t)size);
    return data ? (struct str){(const char *)data, size} : STR("");
}

static struct uuid take_id(struct cursor *in)
{
    struct uuid id = UUID_ZERO;
    const uint8_t *data = cursor_take(in, sizeof id);
    if (data)
        memcpy(&id, data, sizeof id);
    return id;
}

static enum err take_image(struct cursor *in, struct image *image)
{
    enum err err = OK;
    while (!err && cursor_left(in)) {
        struct arena arena = {0};
        struct meta_record record;
        struct str bytes = take_text(in);
        err = in->bad ? ERR_CORRUPT : meta_decode(bytes.data, (size_t)bytes.size, &arena, &record);
        if (!err && !image_fits(image, &record))
            err = ERR_CORRUPT;
        if (!err)
            image_apply(image, &record);
        arena_free(&arena);
    }
    return err || image->cluster_id ? err : ERR_CORRUPT;
}

static void take_groups(struct cursor *in, struct checkpoint_groups *groups)
{
    groups->index = take_index(in);
    groups->leader_epoch = take_index(in);
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct checkpoint_offset *offset = vec_add(&groups->offsets);
        offset->group = take_text(in);
        offset->topic_id = take_id(in);
        offset->index = take_index(in);
        offset->offset = (int64_t)cursor_u64(in);
        offset->transactional = cursor_u8(in) != 0;
        offset->metadata = take_text(in);
        in->bad |= offset->group.size > INT16_MAX || offset->metadata.size > INT16_MAX;
    }
}

static void take_state(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct checkpoint_topic *topic = vec_add(&checkpoint->topics);
        topic->id = take_id(in);
        topic->partition_count = take_index(in);
    }
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--) {
        struct checkpoint_partition *partition = vec_add(&checkpoint->partitions);
        partition->topic_id = take_id(in);
        partition->index = take_index(in);
        partition->covered_ms = take_number(in, COVERED_UNTIL_STAMP);
        struct str state = take_text(in);
        in->bad |= !tier_state_parse(state, &partition->state);
    }
    for (uint32_t left = cursor_u32(in); left > 0 && !in->bad; left--)
        take_groups(in, vec_add(&checkpoint->groups));
}

static void take_backups(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    while (cursor_left(in) && !in->bad) {
        struct checkpoint_backup *backup = vec_add(&checkpoint->backups);
        backup->topic_id = take_id(in);
        backup->index = take_index(in);
        backup->covered_ms = take_number(in, COVERED_UNTIL_STAMP);

        struct str state = take_text(in);
        in->bad |= !backup_state_parse(state, &backup->state);
    }
}

static void take_shares(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    while (cursor_left(in) && !in->bad)
        take_groups(in, vec_add(&checkpoint->shares));
}

static void take_closing(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    checkpoint->is_closing = true;
    checkpoint->broker_epoch = take_number(in, -1);
    while (cursor_left(in) && !in->bad) {
        struct checkpoint_tail *tail = vec_add(&checkpoint->tails);
        tail->topic_id = take_id(in);
        tail->index = take_index(in);
        tail->last_epoch = (int32_t)cursor_u32(in);
        tail->start = take_number(in, 0);
        tail->end = take_number(in, 0);
        tail->is_whole_log = cursor_u8(in) != 0;

        struct str producers = take_text(in);
        struct str segments = take_text(in);
        tail->committing = cursor_of(producers.data, (size_t)producers.size);
        in->bad |= producers.size % sizeof(int64_t) != 0 || !tier_state_parse(segments, &tail->segments);
    }
}

static enum err take_leaders(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    image_free(checkpoint->leaders);
    checkpoint->leaders = image_new();

    enum err err = take_image(in, checkpoint->leaders);
    in->bad |= err != OK || !checkpoint->is_closing;
    return err;
}

static enum err take_sections(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    while (cursor_left(in) && !in->bad) {
        uint8_t section = cursor_u8(in);
        struct str text = take_text(in);
        struct cursor content = cursor_of(text.data, (size_t)text.size);
        if (in->bad)
            break;

        switch (section) {
        case SECTION_BACKUPS: take_backups(&content, checkpoint); break;
        case SECTION_SHARES: take_shares(&content, checkpoint); break;
        case SECTION_CLOSING: take_closing(&content, checkpoint); break;
        case SECTION_LEADERS:
            if (take_leaders(&content, checkpoint) == ERR_UNSUPPORTED)
                return ERR_UNSUPPORTED;
            break;
        default: return ERR_UNSUPPORTED;
        }
        in->bad |= content.bad || cursor_left(&content);
    }
    return OK;
}

bool checkpoint_next_schema_record(struct cursor *in, struct str *key, struct str *value)
{
    if (in->bad || !cursor_left(in))
        return false;
    *key = take_text(in);
    *value = take_text(in);
    return !in->bad;
}

static void take_schemas(struct cursor *in, struct tier_checkpoint *checkpoint)
{
    struct str key, value;

    checkpoint->schemas_topic = take_id(in);
    checkpoint->schemas = *in;
    while (checkpoint_next_schema_record(in, &key, &value))
        continue;
}

static void take_renewal(struct cursor *in, uint16_t version, uint64_t *renews)
{
    renews[CHECKPOINT_METADATA] = cursor_u64(in);
    renews[CHECKPOINT_STATE] = cursor_u64(in);
    if (version == SCHEMAS_VERSION)
        renews[CHECKPOINT_SCHEMAS] = cursor_u64(in);
}

static void take_stamp(struct cursor *in, struct checkpoint_stamp *stamp)
{
    stamp->confirmed_ms = take_number(in, 0);
    stamp->metadata_offset = take_number(in, 0);
    stamp->written_ms = take_number(in, 0);
    stamp->interval_ms = take_number(in, 0);
}

bool checkpoint_read_stamp(const struct buf *bytes, struct checkpoint_stamp *stamp)
{
    struct cursor in = cursor_of(bytes->data, bytes->size);
    bool has_magic = cursor_u32(&in) == MAGIC;

    cursor_take(&in, sizeof(uint16_t) + sizeof(uint8_t));
    take_stamp(&in, stamp);
    return has_magic && !in.bad;
}

enum err checkpoint_decode(const uint8_t *data, size_t size, struct tier_checkpoint *checkpoint)
{
    *checkpoint = (struct tier_checkpoint){0};
    if (size < CHECKPOINT_HEADER_BYTES + CRC_BYTES || get_be32(data) != MAGIC ||
        crc32c(0, data, size - CRC_BYTES) != get_be32(data + size - CRC_BYTES))
        return ERR_CORRUPT;
    struct cursor in = cursor_of(data + sizeof(uint32_t), size - sizeof(uint32_t) - CRC_BYTES);
    uint16_t version = cursor_u16(&in);
    uint8_t kind = cursor_u8(&in);
    bool is_known = (version == FORMAT_VERSION && kind <= CHECKPOINT_RENEWAL) ||
                    (version == SCHEMAS_VERSION && kind <= CHECKPOINT_SCHEMAS) ||
                    (version == SECTIONS_VERSION && kind == CHECKPOINT_STATE);
    if (!is_known)
        return ERR_UNSUPPORTED;
    checkpoint->kind = kind;
    take_stamp(&in, &checkpoint->stamp);
    if (version >= SCHEMAS_VERSION && kind < CHECKPOINT_RENEWAL)
        checkpoint->renews[CHECKPOINT_SCHEMAS] = cursor_u64(&in);
    if (in.bad)
        return ERR_CORRUPT;
    if (kind == CHECKPOINT_METADATA) {
        checkpoint->image = image_new();
        checkpoint->image->next_offset = checkpoint->stamp.metadata_offset;
        return take_image(&in, checkpoint->image);
    }
    if (kind == CHECKPOINT_STATE)
        take_state(&in, checkpoint);
    if (version == SECTIONS_VERSION && take_sections(&in, checkpoint))
        return ERR_UNSUPPORTED;
    if (kind == CHECKPOINT_RENEWAL)
        take_renewal(&in, version, checkpoint->renews);
    if (kind == CHECKPOINT_SCHEMAS)
        take_schemas(&in, checkpoint);
    return in.bad || cursor_left(&in) ? ERR_CORRUPT : OK;
}

void checkpoint_free(struct tier_checkpoint *checkpoint)
{
    for (size_t i = 0; i < checkpoint->groups.count; i++)
        vec_free(&checkpoint->groups.items[i].offsets);
    for (size_t i = 0; i < checkpoint->shares.count; i++)
        vec_free(&checkpoint->shares.items[i].offsets);
    vec_free(&checkpoint->groups);
    vec_free(&checkpoint->shares);
    vec_free(&checkpoint->backups);
    vec_free(&checkpoint->tails);
    vec_free(&checkpoint->partitions);
    vec_free(&checkpoint->topics);
    image_free(checkpoint->image);
    image_free(checkpoint->leaders);
    *checkpoint = (struct tier_checkpoint){0};
}

/* ---- whole objects ---- */

enum err checkpoint_put(struct store *store, const char *key, const struct buf *bytes, struct buf *why)
{
    const struct store_body body = {
        .data = bytes->data, .size = (int64_t)bytes->size, .crc = crc32c(0, bytes->data, bytes->size)};
    return store->ops->put(store, key, &body, why);
}

enum err checkpoint_get(struct store *store, const struct store_object *object, struct buf *bytes,
                        struct buf *why)
{
    bytes->size = 0;
    if (object->size <= 0 || object->size > CHECKPOINT_BYTES_MAX)
        return ERR_CORRUPT;
    buf_reserve(bytes, (size_t)object->size);
    struct iovec part = {bytes->data, (size_t)object->size};
    enum err err = store->ops->get(store, object->key, 0, &part, 1, why);
    bytes->size = err ? 0 : part.iov_len;
    return err;
}
