/* batch_ids.c - see batch_ids.h. */
#include "broker/front/api/data/batch_ids.h"

#include "broker/base/schema/schema_id.h"

_Static_assert(RECORD_HEAD_MAX >= 1 + SCHEMA_GUID_SIZE, "a head holds a GUID");
_Static_assert(RECORD_HEAD_MAX >= sizeof SCHEMA_VALUE_HEADER - 1, "a head holds the name of the header");

static const char *const no_id[RECORD_PARTS] = {
    "the record's key has no schema id, which confluent.key.schema.validation=true requires; write it with a "
    "schema registry serializer",
    "the record's value has no schema id, which confluent.value.schema.validation=true requires; write it "
    "with a schema registry serializer"};

static int compare(const struct named_id *a, const struct named_id *b)
{
    if (a->part != b->part)
        return a->part - b->part;
    return memcmp(&a->head, &b->head, sizeof a->head);
}

/* The position of the first entry that is not below `id`. */
static size_t find_place(const struct batch_ids *self, const struct named_id *id)
{
    size_t low = 0, high = self->ids.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare(&self->ids.items[middle], id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const char *examine(struct record_judge *judge, enum record_part part, struct str head, int32_t index)
{
    struct batch_ids *self = container_of(judge, struct batch_ids, judge);
    struct named_id id = {.part = (uint8_t)part, .first_record = index};
    struct schema_id read;

    if (!schema_id_read(head, &read))
        return no_id[part];
    id.head.size = (uint8_t)(head.size - read.rest.size);
    memcpy(id.head.bytes, head.data, id.head.size);

    size_t at = find_place(self, &id);
    if (at == self->ids.count || compare(&self->ids.items[at], &id) != 0) {
        if (self->ids.count == BATCH_IDS_MAX)
            return "the batch names more than 1000 different schema ids; lower the producer's batch.size";
        vec_push(&self->ids, id);
        memmove(&self->ids.items[at + 1], &self->ids.items[at], (self->ids.count - 1 - at) * sizeof id);
        self->ids.items[at] = id;
    }

    judge->passed[part] = id.head;
    return NULL;
}

void batch_ids_init(struct batch_ids *self, bool of_keys, bool of_values)
{
    *self = (struct batch_ids){.judge = {.wants = {of_keys, of_values},
                                         .header_names = {STR(SCHEMA_KEY_HEADER), STR(SCHEMA_VALUE_HEADER)},
                                         .examine = examine}};
}

void batch_ids_free(struct batch_ids *self)
{
    vec_free(&self->ids);
}
