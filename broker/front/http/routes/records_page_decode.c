/* records_page_decode.c - passes the responses of a page's round through its decoder; see records_page.h. */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_decoder.h"
#include "common/minmax.h"
#include "protocol/search_records.h"

enum {
    ID_FIELD_BYTES = 1024,         /* It has room for a schema id and for the header that may hold it. */
    LONG_FIELD_BYTES = 128 * 1024, /* Up to this, a round still searches as many partitions at once. */
    DECODE_MS = 1000,              /* A round may decode for so long, even after the page's deadline. */
    SCHEMAS_KEPT_MS = 10000,
};

static void take_matches(struct records_page *page, struct decoder_input *input)
{
    struct page_partition *partition = &page->partitions.items[input->partition - page->first];
    verify(partition->waiting.count == 0);
    for (size_t i = 0; i < input->matches.count; i++)
        vec_push(&partition->waiting, input->matches.items[i]);

    buf_free(&partition->json);
    partition->json = input->json;
    input->json = (struct buf){0};
    records_page_advance(page, partition, input->response, input->passed);
}

/* A round decodes at least one record, so that every page makes progress. */
static bool is_round_over(const struct rest_call *call)
{
    const struct records_page *page = call->state;
    const struct records_decoder *decoder = page->decoder;
    if (decoder->job.state == SCHEMA_JOB_WORKING || decoder->job.answer)
        return false;
    return decoder->is_done || (decoder->passed > 0 && rest_now(call) >= page->decode_end_ms);
}

static void decode(struct rest_call *call)
{
    struct records_page *page = call->state;
    struct records_decoder *decoder = page->decoder;
    if (!is_round_over(call)) {
        schema_job_continue(call, &decoder->job, decode);
        return;
    }

    for (size_t i = 0; i < decoder->inputs.count; i++)
        take_matches(page, &decoder->inputs.items[i]);
    if (decoder->job.state == SCHEMA_JOB_WANTING)
        schema_job_forget(&decoder->job);
    records_decoder_end_round(decoder);
    records_page_continue(call);
}

/* It asks for twice as much, so that records which grow cause few repeated rounds. */
static void fetch_longer_fields(struct records_page *page, int32_t needed_bytes)
{
    int32_t bytes = needed_bytes > LONG_FIELD_BYTES / 2 ? 2 * needed_bytes : LONG_FIELD_BYTES;
    page->fetched_field_bytes = min_of(bytes, SEARCH_BYTES_MAX);
    verify(page->fetched_field_bytes >= needed_bytes);
}

void records_page_decode(struct rest_call *call)
{
    struct records_page *page = call->state;
    struct records_decoder *decoder = page->decoder;
    int32_t needed_max = 0;
    decoder->is_done = true;
    for (size_t i = 0; i < page->partitions.count; i++) {
        struct page_partition *partition = &page->partitions.items[i];
        const struct search_records_response *response =
            partition->answer ? records_page_take_answer(call, partition) : NULL;
        int32_t needed = response ? records_decoder_needed_bytes(decoder, response) : 0;
        needed_max = max_of(needed, needed_max);
        if (!response || needed > page->fetched_field_bytes)
            continue;

        const struct decoder_input input = {.partition = page->first + (int32_t)i, .response = response};
        vec_push(&decoder->inputs, input);
        decoder->is_done &= response->records.count == 0;
    }

    /* A round that is repeated does not count, or a page with little time would end without progress. */
    if (needed_max > page->fetched_field_bytes)
        fetch_longer_fields(page, needed_max);
    else
        page->rounds++;

    decoder->answers = call->answers;
    call->answers = (struct arena){.limit = REST_MEMORY_MAX};
    int64_t end_ms = rest_now(call) + DECODE_MS;
    page->decode_end_ms = max_of(end_ms, page->deadline_ms);
    decode(call);
}

void records_page_prepare_decoder(struct rest_call *call)
{
    struct records_page *page = call->state;
    if (!page->decoder)
        page->decoder = records_decoder_new(page, call->params[0]);
    if (page->fetched_field_bytes < ID_FIELD_BYTES)
        page->fetched_field_bytes = ID_FIELD_BYTES;

    /* A tail must notice a registry that is back, and a right that was granted or revoked. */
    if (rest_now(call) >= page->forget_schemas_ms) {
        schema_job_forget(&page->decoder->job);
        page->forget_schemas_ms = rest_now(call) + SCHEMAS_KEPT_MS;
    }
}
