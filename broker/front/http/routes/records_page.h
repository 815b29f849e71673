/*
 * records_page.h - one page of records from some partitions of a topic, merged by timestamp.
 *
 *     locate --> search --> search ... --> `on_page`
 *
 * `locate` gets the partitions' offsets. Each round of `search` sends SearchRecords for partitions that have
 * no record waiting, and then takes records while the first of all partitions is known. When the time is
 * over, those that wait are taken as they are. A partition that fails is tried again for `retry_ms`, from
 * `locate`. Read on the topic is checked before each round.
 *
 * With `uses_schemas`, each round's responses pass through a job (records_decoder.h). A response that has cut
 * a field which the job needs is dropped, and the following rounds ask for longer fields.
 *
 * LIMITS. A round has at most 64 requests, and about 2 MiB of responses plus one record for each.
 * INVARIANT. A position never passes a matching record that is in no page.
 *
 * OWNER: the call, as its `state`.
 */
#ifndef BROKER_HTTP_ROUTES_RECORDS_PAGE_H
#define BROKER_HTTP_ROUTES_RECORDS_PAGE_H

#include "broker/front/http/routes/records_cursor.h"
#include "broker/front/http/routes/records_offsets.h"
#include "common/vec.h"
#include "protocol/record_filter.h"

struct search_records_response;

enum records_form { RECORDS_PLAIN, RECORDS_DECODED, RECORDS_EXPORTED };

struct page_record {
    int64_t offset, timestamp;
    size_t pos, size; /* In `json`. */
};

struct page_partition {
    int64_t position;                                        /* As in a cursor; past the records that wait. */
    int64_t start, end;                                      /* Of the log. -1: not known. */
    int16_t error;                                           /* Of the last attempt. */
    bool is_given_up;                                        /* For this page. */
    const struct offset_lookup *earliest, *latest, *by_time; /* Each is NULL unless it is being asked for. */
    struct rest_answer *answer;
    VEC(struct page_record) waiting; /* From `taken` on. */
    size_t taken;
    struct buf json;
};

struct records_page {
    /* Set by the owner: */
    struct uuid topic_id;
    struct record_filter filter;
    struct records_from from;
    bool backwards, whole_topic, read_committed;
    enum records_form form;
    bool uses_schemas;    /* Keys and values are decoded by their schemas. */
    bool matches_decoded; /* The filter's `contains` and `key` are applied after that. */
    bool decodes_line;    /* An exported line has the decoded fields too. */
    int32_t max_field_bytes;
    int32_t first; /* The partition of partitions.items[0]. */
    VEC(struct page_partition) partitions;
    int64_t limit, deadline_ms, retry_ms;
    rest_step *on_page;

    /* The result: */
    int64_t count, scanned_records, scanned_bytes;
    int64_t throttled_until_ms;
    struct buf json; /* The records, with commas between them. */

    /* Private. */
    struct offset_batch *lookups;
    int64_t first_error_ms;
    size_t turn; /* The next round begins with this partition. */
    int rounds;
    int32_t fetched_field_bytes;     /* The leaders are asked for this much of each field. */
    struct records_decoder *decoder; /* NULL without `uses_schemas`. */
    int64_t decode_end_ms;           /* When this round's decoding stops. */
    int64_t forget_schemas_ms;       /* A page that begins after this asks for its schemas again. */
};

void records_page_add(struct records_page *page, int64_t position); /* The next partition. */
void records_page_begin(struct rest_call *call);
void records_page_free(struct rest_call *call);
/* NULL: the principal may not read it or it does not exist, and the call has ended. */
const struct topic *records_page_topic(struct rest_call *call);

/* After a page: */
int64_t records_page_remaining(const struct records_page *page);
bool records_page_is_complete(const struct records_page *page);
/* If only failed partitions are left and it has made no progress, ends the call with the first error. */
void records_page_require_progress(struct rest_call *call);
void records_page_put(struct rest_call *call, const struct records_cursor *next); /* Into call->out. */
void records_page_cursor(const struct records_page *page, struct records_cursor *cursor);

/* ---- between records_page.c and records_page_decode.c ---- */

/* NULL: the partition's search has failed. */
const struct search_records_response *records_page_take_answer(struct rest_call *call,
                                                               struct page_partition *partition);
/* Moves the position past the first `passed` records of the response. */
void records_page_advance(struct records_page *page, struct page_partition *partition,
                          const struct search_records_response *response, int32_t passed);
void records_page_continue(struct rest_call *call);        /* Ends the page, or begins its next round. */
void records_page_prepare_decoder(struct rest_call *call); /* At the beginning of each page. */
void records_page_decode(struct rest_call *call);          /* When a round's searches have their answers. */

#endif
