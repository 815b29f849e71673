/* journal_format.c - see journal_format.h. */
#include "storage/journal_format.h"

#include "common/crc32c.h"

enum { HEADER_SIZE = 20 };

static const uint8_t magic[8] = {'C', 'A', 'I', 'R', 'N', 'J', 0, 1};

void journal_header_put(uint8_t block[JOURNAL_BLOCK], uint64_t salt)
{
    memset(block, 0, JOURNAL_BLOCK);
    memcpy(block, magic, sizeof magic);
    put_be64(block + 8, salt);
    put_be32(block + 16, crc32c(0, block, 16));
}

bool journal_header_read(const uint8_t *data, size_t size, uint64_t *salt)
{
    if (size < HEADER_SIZE || memcmp(data, magic, sizeof magic) != 0)
        return false;

    *salt = get_be64(data + 8);
    return get_be32(data + 16) == crc32c(0, data, 16);
}

void journal_round_put(uint8_t *data, const struct journal_round *round)
{
    put_be32(data + 4, (uint32_t)round->size);
    put_be64(data + 8, round->salt);
    put_be64(data + 16, (uint64_t)round->position);
    put_be64(data + 24, (uint64_t)round->previous_end);
    put_be64(data + 32, (uint64_t)round->tail);
    put_be32(data, crc32c(0, data + 4, (size_t)round->size - 4));
}

bool journal_round_read(const uint8_t data[JOURNAL_ROUND_HEADER], struct journal_round *round)
{
    *round = (struct journal_round){.size = get_be32(data + 4),
                                    .salt = get_be64(data + 8),
                                    .position = (int64_t)get_be64(data + 16),
                                    .previous_end = (int64_t)get_be64(data + 24),
                                    .tail = (int64_t)get_be64(data + 32)};

    bool has_valid_size =
        round->size >= JOURNAL_ROUND_HEADER && round->size <= JOURNAL_ROUND_HEADER + JOURNAL_ENTRIES_MAX;
    bool is_ordered = round->tail >= 0 && round->tail <= round->previous_end &&
                      round->previous_end <= round->position && round->position < INT64_MAX / 2;
    return has_valid_size && is_ordered;
}

bool journal_round_is_intact(const uint8_t *data, size_t size)
{
    return get_be32(data) == crc32c(0, data + 4, size - 4);
}

void journal_entry_put(struct buf *out, const struct journal_entry *entry)
{
    buf_reserve(out, JOURNAL_ENTRY_HEADER + (size_t)entry->size);
    uint8_t *data = out->data + out->size;

    memcpy(data, entry->key.topic_id.bytes, 16);
    put_be32(data + 16, (uint32_t)entry->key.index);
    put_be64(data + 20, entry->run);
    put_be64(data + 28, (uint64_t)entry->start_offset);
    put_be64(data + 36, (uint64_t)entry->end_offset);
    put_be32(data + 44, (uint32_t)entry->previous_epoch);
    put_be32(data + 48, entry->size);
    out->size += JOURNAL_ENTRY_HEADER;

    if (entry->size > 0)
        buf_put(out, entry->batches, entry->size);
}

bool journal_entry_next(const struct buf *entries, size_t *at, struct journal_entry *entry)
{
    if (entries->size < *at + JOURNAL_ENTRY_HEADER)
        return false;

    const uint8_t *data = entries->data + *at;
    *entry = (struct journal_entry){.key.index = (int32_t)get_be32(data + 16),
                                    .run = get_be64(data + 20),
                                    .start_offset = (int64_t)get_be64(data + 28),
                                    .end_offset = (int64_t)get_be64(data + 36),
                                    .previous_epoch = (int32_t)get_be32(data + 44),
                                    .size = get_be32(data + 48),
                                    .batches = data + JOURNAL_ENTRY_HEADER};
    memcpy(entry->key.topic_id.bytes, data, 16);
    if (entry->size > entries->size - *at - JOURNAL_ENTRY_HEADER)
        return false;

    *at += JOURNAL_ENTRY_HEADER + (size_t)entry->size;
    return true;
}
