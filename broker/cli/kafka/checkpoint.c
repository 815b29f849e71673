/* checkpoint.c - see checkpoint.h. */
#include "broker/cli/kafka/checkpoint.h"

#include "broker/metadata/kraft_records.h"
#include "messages.h"
#include "protocol/record_batch.h"

#include <time.h>

struct checkpoint {
    struct buf *out;
    struct batch_writer writer;
    int64_t next, now_ms;
};

static void end_batch(struct checkpoint *checkpoint, int16_t attributes)
{
    struct batch_meta meta = BATCH_META_NONE;
    meta.base_offset = checkpoint->next;
    meta.attributes = attributes;
    checkpoint->next += checkpoint->writer.count;
    batch_finish(&checkpoint->writer, &meta, checkpoint->out);
}

static void add(struct checkpoint *checkpoint, struct bytes key, const struct buf *value)
{
    batch_add(&checkpoint->writer, &(struct record_data){.timestamp = checkpoint->now_ms,
                                                         .key = key,
                                                         .value = {value->data, (int32_t)value->size}});
}

static void add_control(struct checkpoint *checkpoint, uint8_t kind, const struct wire_message *message,
                        const void *body)
{
    uint8_t key[4] = {0, 0, 0, kind};
    struct buf value = {0};
    wire_encode(message, 0, body, &value, NULL);
    add(checkpoint, (struct bytes){key, sizeof key}, &value);
    buf_free(&value);
}

static struct checkpoint begin(struct buf *out)
{
    struct checkpoint checkpoint = {.out = out, .now_ms = (int64_t)time(NULL) * 1000};
    add_control(&checkpoint, CONTROL_HEADER, &snapshot_header_record_message,
                &(struct snapshot_header_record){.last_contained_log_timestamp = checkpoint.now_ms});
    return checkpoint;
}

static void end(struct checkpoint *checkpoint)
{
    add_control(checkpoint, CONTROL_FOOTER, &snapshot_footer_record_message,
                &(struct snapshot_footer_record){0});
    end_batch(checkpoint, BATCH_CONTROL);
    buf_free(&checkpoint->writer.records);
}

static void put_sized(struct buf *value, const void *data, size_t size)
{
    buf_put_uvarint(value, size + 1);
    buf_put(value, data, size);
}

static struct buf begin_record(enum bootstrap_kind kind, struct str name)
{
    struct buf value = {0};
    buf_put_uvarint(&value, BOOTSTRAP_FRAME_VERSION);
    buf_put_uvarint(&value, kind);
    buf_put_uvarint(&value, 0); /* Its version. */
    put_sized(&value, name.data, (size_t)name.size);
    return value;
}

static void end_record(struct checkpoint *checkpoint, struct buf *value)
{
    buf_put_uvarint(value, 0); /* No tags. */
    add(checkpoint, (struct bytes){NULL, -1}, value);
    buf_free(value);
}

void checkpoint_bootstrap(const struct feature_level *levels, size_t count, const struct first_users *users,
                          struct buf *out)
{
    struct checkpoint checkpoint = begin(out);
    end_batch(&checkpoint, BATCH_CONTROL);
    for (size_t i = 0; i < count; i++) {
        struct buf value = begin_record(BOOTSTRAP_LEVEL, levels[i].name);
        buf_put_u16(&value, (uint16_t)levels[i].level);
        end_record(&checkpoint, &value);
    }
    for (size_t i = 0; i < users->items.count; i++) {
        const struct first_user *user = &users->items.items[i];
        size_t key_size = digest_size(sasl_digest(user->mechanism));
        struct buf value = begin_record(BOOTSTRAP_USER, user->name);
        buf_put_u8(&value, (uint8_t)user->mechanism);
        put_sized(&value, user->credential.salt, user->credential.salt_size);
        put_sized(&value, user->credential.stored_key, key_size);
        put_sized(&value, user->credential.server_key, key_size);
        buf_put_u32(&value, (uint32_t)user->credential.rounds);
        end_record(&checkpoint, &value);
    }
    end_batch(&checkpoint, 0);
    end(&checkpoint);
}

void checkpoint_voters(const struct first_voters *voters, const char *listener, struct buf *out)
{
    struct checkpoint checkpoint = begin(out);
    struct arena arena = {0};
    struct voters_record *record = wire_new(&arena, voters_record);
    wire_array(&arena, &record->voters, voters_record_voter, (int32_t)voters->items.count);
    for (size_t i = 0; i < voters->items.count; i++) {
        const struct first_voter *from = &voters->items.items[i];
        struct voters_record_voter *voter = &record->voters.items[i];
        voter->voter_id = from->place.id;
        voter->voter_directory_id = from->directory;
        voter->kraft_version_feature.max_supported_version = 1;
        wire_array(&arena, &voter->endpoints, voters_record_endpoint, 1);
        voter->endpoints.items[0] = (struct voters_record_endpoint){
            str_of(listener), str_of(from->place.host), (uint16_t)from->place.port};
    }
    add_control(&checkpoint, CONTROL_KRAFT_VERSION, &kraft_version_record_message,
                &(struct kraft_version_record){.kraft_version = 1});
    add_control(&checkpoint, CONTROL_VOTERS, &voters_record_message, record);
    end_batch(&checkpoint, BATCH_CONTROL);
    end(&checkpoint);
    arena_free(&arena);
}
