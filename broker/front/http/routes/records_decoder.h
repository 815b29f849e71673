/*
 * records_decoder.h - turns the responses of one round of a search into JSON, with keys and values decoded by
 * their schemas, and applies the filters that need the decoded text.
 *
 * It takes one record of each partition in turn, so a round that ends early has advanced all of them alike.
 *
 * LIMITS. A round ends when its JSON has reached 8 MiB. OWNER: struct records_page; see schema_job.h.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_DECODER_H
#define BROKER_HTTP_ROUTES_RECORDS_DECODER_H

#include "broker/front/http/routes/records_export.h"
#include "broker/front/http/routes/records_page.h"
#include "broker/front/http/routes/schema_job.h"
#include "messages.h"

/* One partition's response. */
struct decoder_input {
    int32_t partition;
    const struct search_records_response *response;
    int32_t passed;                  /* So many of its records are matches, or known to be none. */
    VEC(struct page_record) matches; /* They point into `json`. */
    struct buf json;
};

struct records_decoder {
    struct schema_job job; /* First. */

    /* Of the round: */
    struct arena answers; /* It holds the responses. */
    VEC(struct decoder_input) inputs;
    size_t max_matches; /* For each input. */
    size_t passed;      /* The sum of the inputs'. */
    bool is_done;

    /* Private. */
    struct arena arena;
    struct str topic;
    struct bytes contains, key;
    bool exports, decodes_line;
    int32_t max_field_bytes;
    size_t turn, json_bytes;
    struct decoded_field fields[2]; /* The key and the value of the record whose turn it is. */
};

/* It copies what it needs of the page. Free it by schema_job_release(). */
struct records_decoder *records_decoder_new(const struct records_page *page, struct str topic);

/* The smallest max_field_bytes of a search that returns all that the decoder needs of these records. */
int32_t records_decoder_needed_bytes(const struct records_decoder *decoder,
                                     const struct search_records_response *response);

/* Frees the responses and what is left of the inputs. The job must not be working. */
void records_decoder_end_round(struct records_decoder *decoder);

#endif
