/* table_manifests.c - Iceberg's manifest lists and manifests, which are Avro files; see table_files.h. */
#include "common/cursor.h"
#include "tests/sim/table/table_files.h"
#include "tests/sim/table/table_plan.h"

enum { MAGIC_SIZE = 4, SYNC_SIZE = 16, STATUS_DELETED = 2 };

const char *table_key_of_url(struct str url, struct arena *arena)
{
    return str_take_prefix(&url, TABLE_STORE_URL) ? arena_str(arena, url).data : NULL;
}

static struct str read_text(struct cursor *in)
{
    int64_t size = cursor_varint(in);
    const uint8_t *data = cursor_take(in, (size_t)size);
    return data ? (struct str){(const char *)data, (int32_t)size} : STR("");
}

static void skip_numbers(struct cursor *in, int count)
{
    for (int i = 0; i < count; i++)
        (void)cursor_varint(in);
}

static int64_t read_nullable(struct cursor *in)
{
    return cursor_varint(in) ? cursor_varint(in) : 0;
}

static void skip_by_column(struct cursor *in, bool has_texts)
{
    if (!cursor_varint(in))
        return;

    for (int64_t count; (count = cursor_varint(in)) > 0;)
        for (; count > 0 && !in->bad; count--) {
            skip_numbers(in, has_texts ? 1 : 2);
            if (has_texts)
                (void)read_text(in);
        }
}

/* These two return whether the entry counts. */
static bool read_manifest_entry(struct cursor *in, struct arena *arena, struct listed_file *entry)
{
    enum { NUMBERS_BEFORE_CONTENT = 2, NUMBERS_AFTER_CONTENT = 9 };
    entry->key = table_key_of_url(read_text(in), arena);
    skip_numbers(in, NUMBERS_BEFORE_CONTENT);
    entry->has_deletes = cursor_varint(in) != 0;
    skip_numbers(in, NUMBERS_AFTER_CONTENT);
    return true;
}

static bool read_file_entry(struct cursor *in, struct arena *arena, struct listed_file *entry)
{
    enum { COUNTS = 3, METRICS = 5 };
    int64_t status = cursor_varint(in);
    (void)read_nullable(in);
    entry->sequence = read_nullable(in);
    (void)read_nullable(in);

    entry->has_deletes = cursor_varint(in) != 0;
    entry->key = table_key_of_url(read_text(in), arena);
    (void)read_text(in);
    entry->rows = cursor_varint(in);
    skip_numbers(in, 1);

    for (int i = 0; i < METRICS; i++)
        skip_by_column(in, i >= COUNTS);
    return status != STATUS_DELETED;
}

/* The blocks are not compressed. */
static bool read_entries(const struct buf *avro, struct arena *arena, listed_files *entries,
                         bool (*read)(struct cursor *, struct arena *, struct listed_file *))
{
    struct cursor in = cursor_of(avro->data, avro->size);
    (void)cursor_take(&in, MAGIC_SIZE);
    for (int64_t count; (count = cursor_varint(&in)) > 0;)
        for (int64_t i = 0; i < 2 * count && !in.bad; i++)
            (void)read_text(&in);

    while (cursor_take(&in, SYNC_SIZE) && cursor_left(&in)) {
        int64_t count = cursor_varint(&in);
        struct str text = read_text(&in);
        struct cursor block = cursor_of(text.data, (size_t)text.size);

        for (; count > 0; count--) {
            struct listed_file entry = {0};
            bool counts = read(&block, arena, &entry);
            if (block.bad || !entry.key)
                return false;
            if (counts)
                vec_push(entries, entry);
        }
        if (cursor_left(&block))
            return false;
    }
    return !in.bad;
}

bool table_read_manifest_list(const struct buf *avro, struct arena *arena, listed_files *manifests)
{
    return read_entries(avro, arena, manifests, read_manifest_entry);
}

bool table_read_manifest(const struct buf *avro, struct arena *arena, listed_files *files)
{
    return read_entries(avro, arena, files, read_file_entry);
}
