/*
 * tier_index.h - the index object of a remote segment. docs/reference/formats.md has the format.
 *
 * Besides what a reader of that segment needs, it has a page of the partition's list of segments: the segment
 * itself and those before it, back to the last sealed page. An index that seals its page also lists all
 * earlier pages; any other names only the one before. So an upload adds two objects and changes none, any
 * segment is three steps from the newest, and retention deletes from the front without a write.
 *
 * Whatever names an index has its size and CRC, beginning with the metadata. The low half of a segment's id
 * is a checksum of its index too, so an index can be verified when the one that named it is lost.
 *
 * An index does not change once it is made, and threads may share it.
 */
#ifndef STORAGE_TIER_INDEX_H
#define STORAGE_TIER_INDEX_H

#include "common/epochs.h"
#include "common/tier_state.h"
#include "storage/segment.h"

struct remote_chunk { /* Whole batches; the unit that is downloaded. */
    int64_t end;      /* The offset after its last batch. */
    int64_t max_timestamp;
    int32_t pos, size;
    uint32_t crc;
};

struct remote_page {
    struct remote_segment last; /* Whose index has the page. */
    int64_t base;               /* Of its first segment. */
    int64_t max_timestamp;
};

struct tier_index {
    int refs; /* Atomic. */
    bool seals;
    bool is_substitute;                  /* See tier_get_list(). It has no chunks. */
    VEC(struct remote_segment) segments; /* The last one is its own. */
    VEC(struct remote_page) pages;
    VEC(struct remote_chunk) chunks;
    aborted_list aborted;   /* All that have records in the segment, wherever they end. */
    struct epochs epochs;   /* Up to the segment's end. */
    int32_t producers_size; /* The producer snapshot at its end follows the index in the object. */
    uint32_t producers_crc;
};

struct tier_index *tier_index_new(void);
struct tier_index *tier_index_ref(struct tier_index *index);
void tier_index_unref(struct tier_index *index); /* NULL is fine. */

static inline const struct remote_segment *tier_index_segment(const struct tier_index *index)
{
    return &vec_last(&index->segments);
}

struct remote_page tier_index_page(const struct tier_index *index); /* Its own. */
/* The chunk with `offset`, or the next batch after it. The offset is below the segment's end. */
size_t tier_index_chunk_at(const struct tier_index *index, int64_t offset);

/* Appends its bytes, and sets index_size and index_crc of its own segment. */
void tier_index_encode(struct tier_index *index, struct buf *out);
/* ERR_CORRUPT: these are not the bytes of that segment's index. ERR_UNSUPPORTED: a later format. */
NODISCARD enum err tier_index_decode(const struct remote_segment *segment, const uint8_t *data, size_t size,
                                     struct tier_index **index);

/* Replaces the low half of its own segment's id with a checksum of all else in the index. */
void tier_index_set_id(struct tier_index *index);
bool tier_index_matches_id(struct tier_index *index); /* No other thread uses it. */
/* Decodes a whole object that nothing names. The caller has to verify the result by a checksum. */
NODISCARD enum err tier_index_decode_object(const uint8_t *data, size_t size, struct tier_index **index);

#endif
