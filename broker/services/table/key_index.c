/* key_index.c - see key_index.h. */
#include "broker/services/table/key_index.h"

#include "common/bugs.h"
#include "common/crc32c.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { HASH_BITS = 64, DEPTH_BITS = 3, CHILDREN = 1 << DEPTH_BITS };
enum { BLOCK_ENTRIES = 64, BLOCK_SIZE = BLOCK_ENTRIES * sizeof(struct key_entry), READ_BLOCKS_MAX = 2048 };

/* So many parts of about one size are merged, counting the new entries as one. */
enum { MERGED_PARTS = 4 };

struct key_node {
    int depth;
    uint64_t prefix;
};

struct block_entry {                /* Of the directory. */
    uint32_t first_high, first_low; /* The first half of the first hash. */
    uint32_t crc;
};

static uint64_t prefix_of(const struct key_entry *entry, int depth)
{
    return depth ? entry->hash[0] >> (HASH_BITS - DEPTH_BITS * depth) : 0;
}

static struct key_node node_of(const struct table_state_key_part *part)
{
    return (struct key_node){part->depth, (uint64_t)part->prefix};
}

static size_t count_before(const key_list *keys, int depth, uint64_t prefix)
{
    size_t first = 0, end = keys->count;
    while (first < end) {
        size_t middle = first + (end - first) / 2;
        if (prefix_of(&keys->items[middle], depth) < prefix)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

/* Those of the sorted keys that belong to the node. The result borrows them. */
static key_list keys_of(const key_list *keys, struct key_node node)
{
    size_t first = count_before(keys, node.depth, node.prefix);
    return (key_list){.items = keys->items + first,
                      .count = count_before(keys, node.depth, node.prefix + 1) - first};
}

/* ---- reading a part ---- */

struct part_reader {
    struct next_commit *commit;
    const struct table_state_key_part *part;
    struct block_entry *directory;
    size_t block_count;
};

static size_t entries_before(const struct part_reader *self, size_t block)
{
    return min_of(block * BLOCK_ENTRIES, (size_t)self->part->count);
}

static uint64_t first_hash_of(const struct block_entry *block)
{
    return (uint64_t)block->first_high << (HASH_BITS / 2) | block->first_low;
}

static enum err read_range(const struct part_reader *self, size_t first_entry, struct iovec out)
{
    return objects_get(self->commit->access, object_of_keys(self->part),
                       (int64_t)(first_entry * sizeof(struct key_entry)), &out, 1);
}

static enum err check_crc(const struct part_reader *self, uint32_t crc, struct iovec bytes)
{
    bool is_intact = crc32c(0, bytes.iov_base, bytes.iov_len) == crc;
    return is_intact ? OK : objects_report_damage(self->commit->access, object_of_keys(self->part));
}

/* The caller frees the directory. */
static enum err open_part(struct part_reader *self)
{
    self->block_count = ((size_t)self->part->count + BLOCK_ENTRIES - 1) / BLOCK_ENTRIES;
    self->directory = mem_alloc(self->block_count * sizeof *self->directory);
    const struct iovec bytes = {self->directory, self->block_count * sizeof *self->directory};

    enum err err = read_range(self, (size_t)self->part->count, bytes);
    return err ? err : check_crc(self, self->part->directory_crc, bytes);
}

static struct iovec blocks_at(const struct part_reader *self, struct key_entry *entries, size_t first,
                              size_t end)
{
    return (struct iovec){entries,
                          (entries_before(self, end) - entries_before(self, first)) * sizeof *entries};
}

static enum err read_whole_part(struct next_commit *commit, const struct table_state_key_part *part,
                                key_list *entries)
{
    struct part_reader self = {.commit = commit, .part = part};
    *entries = (key_list){mem_alloc((size_t)part->count * sizeof(struct key_entry)), (size_t)part->count,
                          (size_t)part->count};

    enum err err = open_part(&self);
    if (!err)
        err = read_range(&self, 0, blocks_at(&self, entries->items, 0, self.block_count));
    for (size_t i = 0; !err && i < self.block_count; i++)
        err = check_crc(&self, self.directory[i].crc,
                        blocks_at(&self, entries->items + i * BLOCK_ENTRIES, i, i + 1));

    mem_free(self.directory);
    return err;
}

/* ---- looking up ---- */

struct probe { /* A block, and the first key that it may have. */
    size_t block, key;
};

typedef VEC(struct probe) probe_list;

static bool is_beyond_block(const struct part_reader *self, size_t block, const struct key_entry *key)
{
    return block + 1 < self->block_count && key->hash[0] > first_hash_of(&self->directory[block + 1]);
}

/* A key whose first half is that of a block's first hash may also be in the block before. */
static probe_list plan_probes(const struct part_reader *self, const key_list *keys)
{
    probe_list probes = {0};
    size_t key = 0;

    for (size_t block = 0; block < self->block_count && key < keys->count; block++) {
        uint64_t first = first_hash_of(&self->directory[block]);
        while (key < keys->count &&
               (keys->items[key].hash[0] < first || keys->items[key].file_id != UNKNOWN_FILE))
            key++;
        if (key < keys->count && !is_beyond_block(self, block, &keys->items[key]))
            vec_push(&probes, ((struct probe){block, key}));
    }
    return probes;
}

static enum err search_block(const struct part_reader *self, struct probe probe, struct key_entry *entries,
                             const key_list *keys)
{
    const struct iovec bytes = blocks_at(self, entries, probe.block, probe.block + 1);
    const struct key_entry *end = entries + bytes.iov_len / sizeof *entries;
    enum err err = check_crc(self, self->directory[probe.block].crc, bytes);

    for (struct key_entry *key = keys->items + probe.key;
         !err && entries < end && key < keys->items + keys->count;) {
        int order = key_compare(entries, key);
        if (order == 0 && key->file_id == UNKNOWN_FILE)
            *key = *entries;
        entries += order <= 0;
        key += order >= 0;
    }
    return err;
}

/* Returns the end of the probes from `first` on that one request reads. */
static size_t end_of_request(const struct next_commit *commit, const probe_list *probes, size_t first)
{
    size_t end = first + 1, skipped_max = (size_t)commit->limits.skipped_size / BLOCK_SIZE;
    while (end < probes->count &&
           probes->items[end].block - probes->items[end - 1].block <= skipped_max + 1 &&
           probes->items[end].block - probes->items[first].block < READ_BLOCKS_MAX)
        end++;
    return end;
}

static enum err search_part(struct next_commit *commit, const struct table_state_key_part *part,
                            const key_list *keys)
{
    struct part_reader self = {.commit = commit, .part = part};
    enum err err = open_part(&self);
    probe_list probes = err ? (probe_list){0} : plan_probes(&self, keys);
    struct key_entry *entries = mem_alloc(min_of(self.block_count, (size_t)READ_BLOCKS_MAX) * BLOCK_SIZE);

    for (size_t first = 0, end; !err && first < probes.count; first = end) {
        size_t first_block = probes.items[first].block;
        end = end_of_request(commit, &probes, first);
        err = read_range(&self, first_block * BLOCK_ENTRIES,
                         blocks_at(&self, entries, first_block, probes.items[end - 1].block + 1));

        for (size_t i = first; !err && i < end; i++)
            err = search_block(&self, probes.items[i],
                               entries + (probes.items[i].block - first_block) * BLOCK_ENTRIES, keys);
    }

    mem_free(entries);
    mem_free(self.directory);
    vec_free(&probes);
    return err;
}

static bool has_unknown(const key_list *keys)
{
    for (size_t i = 0; i < keys->count; i++)
        if (keys->items[i].file_id == UNKNOWN_FILE)
            return true;
    return false;
}

enum err key_index_find(struct next_commit *commit, key_list *keys)
{
    const struct table_state *state = &commit->state;
    int depth_max = has_bug(BUG_UPSERT_MISSES_KEYS) ? 0 : KEY_DEPTH_MAX;
    enum err err = OK;

    for (int depth = 0; depth <= depth_max && keys->count > 0; depth++) {
        for (int32_t i = state->key_parts.count - 1; !err && i >= 0; i--) {
            const struct table_state_key_part *part = &state->key_parts.items[i];
            const key_list own = part->depth == depth ? keys_of(keys, node_of(part)) : (key_list){0};
            if (has_unknown(&own))
                err = search_part(commit, part, &own);
        }
    }
    return err;
}

/* ---- adding ---- */

/* A key without a row is kept for a while, since an older record of it may yet reach another partition. */
static bool may_forget(const struct next_commit *commit, const struct key_entry *entry)
{
    return entry->file_id == NO_FILE && key_timestamp(entry) < commit->state.time_ms - TOMBSTONE_KEPT_MS;
}

static enum err write_part(struct next_commit *commit, struct key_node node, const key_list *entries,
                           bool keeps_deleted)
{
    struct table_state_key_part part = {.sequence = commit->state.sequence,
                                        .nonce = commit->state.nonce,
                                        .number = commit->object_count++,
                                        .depth = (int8_t)node.depth,
                                        .prefix = (int64_t)node.prefix};
    struct buf bytes = {0};
    buf_reserve(&bytes, entries->count * (sizeof(struct key_entry) + 1) + sizeof(struct block_entry));

    struct key_entry *kept = (struct key_entry *)bytes.data;
    verify(kept != NULL);
    for (size_t i = 0; i < entries->count; i++)
        if (keeps_deleted || !may_forget(commit, &entries->items[i]))
            kept[part.count++] = entries->items[i];

    size_t start = bytes.size = (size_t)part.count * sizeof *kept;
    for (int32_t i = 0; i < part.count; i += BLOCK_ENTRIES) {
        size_t size = (size_t)min_of(part.count - i, BLOCK_ENTRIES) * sizeof *kept;
        const struct block_entry block = {(uint32_t)(kept[i].hash[0] >> (HASH_BITS / 2)),
                                          (uint32_t)kept[i].hash[0], crc32c(0, &kept[i], size)};
        buf_put(&bytes, &block, sizeof block);
    }

    verify(kept == (struct key_entry *)bytes.data);
    part.directory_crc = crc32c(0, bytes.data + start, bytes.size - start);
    enum err err = part.count > 0 ? objects_put(commit->access, object_of_keys(&part), &bytes) : OK;
    if (part.count > 0)
        vec_push(&commit->key_parts, part);
    buf_free(&bytes);
    return err;
}

static bool is_at(const struct table_state_key_part *part, struct key_node node)
{
    return part->depth == node.depth && (uint64_t)part->prefix == node.prefix;
}

static bool has_parts_from(const struct next_commit *commit, struct key_node node)
{
    for (size_t i = 0; i < commit->key_parts.count; i++) {
        struct key_node other = node_of(&commit->key_parts.items[i]);
        if (other.depth >= node.depth &&
            other.prefix >> (DEPTH_BITS * (other.depth - node.depth)) == node.prefix)
            return true;
    }
    return false;
}

/* Returns how many of the node's newest parts are merged with the new entries. */
static int count_merged(const struct next_commit *commit, struct key_node node, size_t added, bool *overflows)
{
    size_t total = added;
    int count = 0, alike = 0;

    for (size_t i = commit->key_parts.count; i-- > 0;) {
        const struct table_state_key_part *part = &commit->key_parts.items[i];
        if (!is_at(part, node))
            continue;

        alike += alike == count && (size_t)part->count <= 2 * total;
        count++;
        total += (size_t)part->count;
    }

    *overflows = total > (size_t)commit->limits.part_keys;
    if (*overflows)
        return count;
    return alike + 1 >= MERGED_PARTS ? alike : 0;
}

/* Takes the node's newest part out of the index, and merges it into `entries`, which it then owns. */
static enum err absorb_part(struct next_commit *commit, struct key_node node, key_list *entries,
                            key_list *owned)
{
    size_t index = commit->key_parts.count - 1;
    key_list older = {0};
    while (!is_at(&commit->key_parts.items[index], node))
        index--;

    enum err err = read_whole_part(commit, &commit->key_parts.items[index], &older);
    if (!err) {
        *entries = keys_merge(&older, entries);
        vec_free(owned);
        *owned = *entries;
        vec_remove(&commit->key_parts, index);
    }
    vec_free(&older);
    return err;
}

static enum err add_to_node(struct next_commit *commit, struct key_node node, key_list entries,
                            bool is_complete)
{
    key_list owned = {0};
    bool overflows = false;
    enum err err = OK;
    if (entries.count == 0)
        return OK;

    for (int left = count_merged(commit, node, entries.count, &overflows); !err && left > 0; left--)
        err = absorb_part(commit, node, &entries, &owned);

    /* A node whose keys were mostly repeated keeps them. */
    bool passes_down =
        overflows && entries.count > (size_t)commit->limits.part_keys / 2 && node.depth < KEY_DEPTH_MAX;
    mark_if(passes_down, "tables,upserts", "a node of a key index passes its keys down");
    for (uint64_t i = 0; !err && passes_down && i < CHILDREN; i++) {
        const struct key_node child = {node.depth + 1, node.prefix << DEPTH_BITS | i};
        err = add_to_node(commit, child, keys_of(&entries, child), is_complete);
    }
    if (!err && !passes_down)
        err = write_part(commit, node, &entries, !is_complete || has_parts_from(commit, node));

    vec_free(&owned);
    return err;
}

enum err key_index_add(struct next_commit *commit, const key_list *entries, bool is_complete)
{
    struct table_state *state = &commit->state;
    commit->key_parts.count = 0;
    for (int32_t i = 0; i < state->key_parts.count; i++)
        vec_push(&commit->key_parts, state->key_parts.items[i]);

    enum err err = add_to_node(commit, (struct key_node){0}, *entries, is_complete);
    state->key_parts.count = (int32_t)commit->key_parts.count;
    state->key_parts.items = state_grow(&commit->arena, commit->key_parts.items, state->key_parts.count,
                                        sizeof *state->key_parts.items);
    return err;
}
