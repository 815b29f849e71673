/* changes.c - see changes.h. */
#include "broker/services/checkpoint/changes.h"

#include "broker/base/metadata/resources.h"
#include "common/crc32c.h"

enum { CHANGES_MAX = 64 };

struct summing {
    uint32_t checksum;
    struct buf bytes;
};

void checkpoint_changes_add(struct checkpoint_changes *changes, int64_t sequence)
{
    if (changes->sequences.count && vec_last(&changes->sequences) == sequence)
        return;

    if (changes->sequences.count == CHANGES_MAX)
        vec_remove(&changes->sequences, 0);
    vec_push(&changes->sequences, sequence);
}

/* Requests set these. The others are the cluster's own, such as leaders and the states of uploads. */
static bool is_set_by_requests(const struct meta_record *record)
{
    if (record->type == META_CONFIG)
        return resource_row(record->config.type).is_set_by_requests;
    return record->type == META_TOPIC || record->type == META_ACL || record->type == META_TOKEN;
}

/* The order of records changes when a snapshot is loaded, so their checksums are added. */
static void add_record(void *context, const struct meta_record *record)
{
    struct summing *self = context;
    if (!is_set_by_requests(record))
        return;

    self->bytes.size = 0;
    meta_encode(record, &self->bytes);
    self->checksum += crc32c(0, self->bytes.data, self->bytes.size);
}

void checkpoint_changes_compare(struct checkpoint_changes *changes, int64_t sequence,
                                const struct image *image)
{
    struct summing sum = {.checksum = (uint32_t)image->partition_count};
    image_each_record(image, add_record, &sum);
    buf_free(&sum.bytes);

    if (!changes->has_checksum || sum.checksum != changes->checksum)
        checkpoint_changes_add(changes, sequence);
    changes->has_checksum = true;
    changes->checksum = sum.checksum;
}

bool checkpoint_changes_need(const struct checkpoint_changes *changes, const struct checkpoint_name *name,
                             int64_t successor)
{
    if (name->kind == CHECKPOINT_STATE)
        return false;
    if (name->sequence <= changes->inherited_sequence)
        return true;

    for (size_t i = 0; i < changes->sequences.count; i++)
        if (name->sequence <= changes->sequences.items[i] && changes->sequences.items[i] <= successor)
            return true;
    return false;
}
