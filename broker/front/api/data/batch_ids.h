/*
 * batch_ids.h - the different schema ids that the records of one batch name.
 *
 * It is the judge of records_check(), and refuses only a record that names no schema. Whether the ids are
 * registered is decided afterwards, so the pass over the records reads nothing that is shared.
 *
 * PURE. THREAD: whichever reviews the batch.
 */
#ifndef BROKER_API_DATA_BATCH_IDS_H
#define BROKER_API_DATA_BATCH_IDS_H

#include "common/vec.h"
#include "protocol/record_judge.h"

enum { BATCH_IDS_MAX = 1000 };

struct named_id {
    uint8_t part;            /* An enum record_part. */
    struct record_head head; /* For schema_id_read(). Its unused bytes are 0. */
    int32_t first_record;    /* The index of the first record that names it. */
};

struct batch_ids {
    struct record_judge judge;
    VEC(struct named_id) ids; /* Sorted by part and head. */
};

void batch_ids_init(struct batch_ids *self, bool of_keys, bool of_values);
void batch_ids_free(struct batch_ids *self);

static inline struct str named_id_bytes(const struct named_id *id)
{
    return (struct str){(const char *)id->head.bytes, id->head.size};
}

#endif
