/* checkpoint.c - see checkpoint.h. */
#include "broker/tools/cli/kafka/checkpoint.h"

#include "broker/core/cluster/snapshot_writer.h"

#include <time.h>

static struct snapshot_writer begin(struct buf *out)
{
    struct snapshot_writer checkpoint = {.out = out, .timestamp_ms = (int64_t)time(NULL) * 1000};
    snapshot_begin(&checkpoint);
    return checkpoint;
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

static void end_record(struct snapshot_writer *checkpoint, struct buf *value)
{
    buf_put_uvarint(value, 0); /* No tags. */
    snapshot_add(checkpoint, (struct bytes){NULL, -1}, value);
}

void checkpoint_bootstrap(const struct feature_level *levels, size_t count, const struct first_users *users,
                          struct buf *out)
{
    struct snapshot_writer checkpoint = begin(out);
    snapshot_end_batch(&checkpoint, BATCH_CONTROL);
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
    snapshot_end(&checkpoint);
}

void checkpoint_voters(const struct first_voters *voters, const char *listener, struct buf *out)
{
    struct snapshot_writer checkpoint = begin(out);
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
    snapshot_add_control(&checkpoint, CONTROL_KRAFT_VERSION, &kraft_version_record_message,
                         &(struct kraft_version_record){.kraft_version = 1});
    snapshot_add_control(&checkpoint, CONTROL_VOTERS, &voters_record_message, record);
    snapshot_end_batch(&checkpoint, BATCH_CONTROL);
    snapshot_end(&checkpoint);
    arena_free(&arena);
}
