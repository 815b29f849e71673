/*
 * records_encoder.h - encodes the keys and values of records from JSON, by the schemas of subjects.
 *
 * OWNER: the call that produces them; see schema_job.h.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_ENCODER_H
#define BROKER_HTTP_ROUTES_RECORDS_ENCODER_H

#include "broker/front/http/routes/schema_job.h"
#include "common/vec.h"
#include "protocol/record_batch.h"

#define ENCODER_PARAMETERS "keySubject,keyVersion,keyMessage,valueSubject,valueVersion,valueMessage"

struct records_encoder {
    struct schema_job job; /* First. */

    /* The owner adds the records, which point into the arena. */
    struct arena arena;
    VEC(struct encoder_record {
        struct record_data data;
        int32_t partition;
    })
    records;

    /* Private. */
    struct encoder_field {
        struct schema_choice choice; /* Its subject is empty if the field is not encoded. */
        struct str message;
    } fields[2];
    size_t encoded; /* Two for each record. */
    size_t encoded_bytes;
    bool has_failed;
};

/* Reads ENCODER_PARAMETERS. NULL: they name no subject, or are wrong. Free it by schema_job_release(). */
struct records_encoder *records_encoder_new(struct rest_call *call);

/* Returns true when all records are encoded. Otherwise the call has ended, or goes on with `again`. */
bool records_encoder_step(struct rest_call *call, struct records_encoder *encoder, rest_step *again);

#endif
