/* records_decoder.c - see records_decoder.h. */
#include "broker/front/http/routes/records_decoder.h"

#include "broker/base/schema/schema_id.h"
#include "broker/front/http/routes/records_export.h"
#include "broker/front/http/routes/records_json.h"
#include "common/minmax.h"
#include "common/utf8.h"
#include "protocol/search_records.h"

enum { KEY, VALUE };
enum { ROUND_JSON_BYTES = 8 << 20, HEADER_BYTES_MIN = 64 * 1024 };

#define NO_BYTES ((struct bytes){NULL, -1})

static bool has_filter(const struct records_decoder *decoder)
{
    return decoder->contains.size >= 0 || decoder->key.size >= 0;
}

/* ---- a record's fields ---- */

static struct schema_field field_of(const struct records_decoder *decoder,
                                    const struct search_records_response_record *record, int which)
{
    const char *header_name = which == KEY ? SCHEMA_KEY_HEADER : SCHEMA_VALUE_HEADER;
    struct schema_field field = {.topic = decoder->topic,
                                 .is_key = which == KEY,
                                 .data = str_of_bytes(which == KEY ? record->key : record->value),
                                 .header = STR_NULL};

    for (int32_t i = 0; i < record->headers.count; i++)
        if (str_is(str_of_bytes(record->headers.items[i].name), header_name))
            field.header = str_of_bytes(record->headers.items[i].value);
    return field;
}

static int32_t full_size(const struct search_records_response_record *record, int which)
{
    return which == KEY ? record->key_size : record->value_size;
}

static bool names_schema(const struct schema_field *field)
{
    struct schema_id id;
    return field->header.size >= 0 || schema_id_read(field->data, &id);
}

static int32_t needed_bytes(const struct records_decoder *decoder,
                            const struct search_records_response_record *record)
{
    bool searches_all = decoder->contains.size >= 0;
    int32_t needed = record->headers.count < record->header_count ? SEARCH_BYTES_MAX : decoder->key.size;

    for (int which = KEY; which <= VALUE; which++) {
        struct schema_field field = field_of(decoder, record, which);
        if (searches_all || names_schema(&field))
            needed = max_of(needed, full_size(record, which));
    }

    for (int32_t i = 0; searches_all && i < record->headers.count; i++) {
        const struct search_records_response_header *header = &record->headers.items[i];
        needed = max_of(needed, max_of(header->name_size, header->value_size));
    }
    return needed;
}

int32_t records_decoder_needed_bytes(const struct records_decoder *decoder,
                                     const struct search_records_response *response)
{
    int32_t needed = 0;
    for (int32_t i = 0; i < response->records.count; i++)
        needed = max_of(needed, needed_bytes(decoder, &response->records.items[i]));
    return min_of(needed, SEARCH_BYTES_MAX);
}

/* Returns false if a schema is wanted first. */
static bool decode_field(struct records_decoder *decoder, const struct search_records_response_record *record,
                         int which)
{
    struct decoded_field *decoded = &decoder->fields[which];
    if (decoded->is_known)
        return true;

    struct schema_field field = field_of(decoder, record, which);
    if (field.data.size < full_size(record, which) && names_schema(&field)) {
        schema_result_free(&decoded->result);
        decoded->result = (struct schema_result){.id = -1};
        buf_printf(&decoded->result.why, "It is larger than %d MiB.", SEARCH_BYTES_MAX >> 20);
        decoded->outcome = SCHEMA_FAILED;
    } else {
        decoded->outcome = schema_cache_decode(decoder->job.cache, &field, &decoded->result);
    }

    decoded->is_known = decoded->outcome != SCHEMA_WANTED;
    return decoded->is_known;
}

/* ---- the filters ---- */

static bool has_part(struct str text, struct bytes part)
{
    struct record_filter filter = RECORD_FILTER_ALL;
    filter.contains = part;
    return record_filter_passes(&filter, &(struct record){.value = {(const uint8_t *)text.data, text.size}});
}

/* A key that decodes to a JSON string also matches without its quotes. */
static bool key_matches(const struct records_decoder *decoder,
                        const struct search_records_response_record *record)
{
    struct str wanted = str_of_bytes(decoder->key), json = buf_text(&decoder->fields[KEY].result.data);
    if (wanted.size < 0 || (record->key_size == wanted.size && str_eq(str_of_bytes(record->key), wanted)))
        return true;
    if (decoder->fields[KEY].outcome != SCHEMA_DONE)
        return false;

    bool is_string = json.size >= 2 && json.data[0] == '"';
    return str_eq(json, wanted) || (is_string && str_eq((struct str){json.data + 1, json.size - 2}, wanted));
}

static bool text_matches(const struct records_decoder *decoder,
                         const struct search_records_response_record *record)
{
    if (decoder->contains.size < 0)
        return true;

    for (int which = KEY; which <= VALUE; which++) {
        const struct decoded_field *decoded = &decoder->fields[which];
        struct str stored = str_of_bytes(which == KEY ? record->key : record->value);
        if (has_part(decoded->outcome == SCHEMA_DONE ? buf_text(&decoded->result.data) : stored,
                     decoder->contains))
            return true;
    }

    for (int32_t i = 0; i < record->headers.count; i++)
        if (has_part(str_of_bytes(record->headers.items[i].name), decoder->contains) ||
            has_part(str_of_bytes(record->headers.items[i].value), decoder->contains))
            return true;
    return false;
}

/* ---- the JSON ---- */

/* Returns the bytes that are left. */
static size_t cut(struct bytes *bytes, int32_t most)
{
    if (bytes->size > most)
        bytes->size = most;
    return bytes->size > 0 ? (size_t)bytes->size : 0;
}

/* Cuts the record as the leader would have, had it been asked for the caller's max_field_bytes. */
static void cut_record(struct search_records_response_record *record, int32_t most)
{
    cut(&record->key, most);
    cut(&record->value, most);

    size_t size = 0, size_max = (size_t)max_of(most, HEADER_BYTES_MIN);
    int32_t kept = 0;
    for (; kept < record->headers.count && size < size_max; kept++) {
        size += cut(&record->headers.items[kept].name, most);
        size += cut(&record->headers.items[kept].value, most);
    }
    record->headers.count = kept;
}

static void put_field(struct json_out *out, const char *name, const struct decoded_field *decoded,
                      int32_t max_bytes)
{
    const struct schema_result *result = &decoded->result;
    if (decoded->outcome == SCHEMA_ABSENT)
        return;

    json_out_object(out, name);
    json_out_count(out, "schemaId", result->id);
    if (decoded->outcome == SCHEMA_DONE) {
        struct str whole = buf_text(&result->data), shown = utf8_front(whole, max_bytes);
        json_out_text(out, "schemaType", schema_type_name(result->type));
        if (result->message.size)
            json_out_str(out, "message", buf_text(&result->message));
        if (result->context_subject.size)
            json_out_str(out, "contextSubject", buf_text(&result->context_subject));
        json_out_str(out, "json", shown);
        if (shown.size < whole.size)
            json_out_int(out, "jsonSize", whole.size);
    } else {
        json_out_str(out, "error", buf_text(&result->why));
    }
    json_out_end(out);
}

static void put_match(struct records_decoder *decoder, struct decoder_input *input,
                      struct search_records_response_record *record)
{
    size_t pos = input->json.size;
    cut_record(record, decoder->max_field_bytes);
    if (decoder->exports)
        records_export_put(&input->json, decoder->topic, input->partition, record,
                           decoder->decodes_line ? decoder->fields : NULL);
    else
        records_json_put(&input->json, input->partition, record, false);

    /* The object is opened again for two more members. */
    verify(input->json.data[input->json.size - 1] == '}');
    input->json.size--;
    struct json_out out = {.text = input->json, .depth = 1, .needs_comma = true};
    put_field(&out, "decodedKey", &decoder->fields[KEY], decoder->max_field_bytes);
    put_field(&out, "decodedValue", &decoder->fields[VALUE], decoder->max_field_bytes);
    json_out_end(&out);
    input->json = out.text;

    size_t size = input->json.size - pos;
    vec_push(&input->matches, ((struct page_record){record->offset, record->timestamp, pos, size}));
    decoder->json_bytes += size;
}

/* ---- the job ---- */

/* Moves the turn to an input that has a record left. NULL: there is none. */
static struct decoder_input *next_input(struct records_decoder *decoder)
{
    for (size_t seen = 0; seen < decoder->inputs.count; seen++, decoder->turn++) {
        struct decoder_input *input = &decoder->inputs.items[decoder->turn % decoder->inputs.count];
        if (input->passed < input->response->records.count && input->matches.count < decoder->max_matches)
            return input;
    }
    return NULL;
}

/* Returns the bytes that the record has cost. */
static size_t pass_record(struct records_decoder *decoder, struct decoder_input *input,
                          struct search_records_response_record *record)
{
    size_t cost = (size_t)max_of(record->key.size, 0) + (size_t)max_of(record->value.size, 0);
    if (key_matches(decoder, record) && text_matches(decoder, record))
        put_match(decoder, input, record);

    for (int which = KEY; which <= VALUE; which++) {
        cost += decoder->fields[which].result.data.size;
        decoder->fields[which].is_known = false;
    }
    input->passed++;
    decoder->passed++;
    decoder->turn++;
    return cost;
}

static bool decode_records(struct schema_job *job)
{
    struct records_decoder *decoder = container_of(job, struct records_decoder, job);
    for (bool has_room = true;;) {
        struct decoder_input *input = next_input(decoder);
        decoder->is_done = !input || decoder->json_bytes >= ROUND_JSON_BYTES;
        if (decoder->is_done || !has_room)
            return false;

        struct search_records_response_record *record = &input->response->records.items[input->passed];
        if (!decode_field(decoder, record, KEY) || !decode_field(decoder, record, VALUE))
            return true;
        has_room = schema_job_spend(job, pass_record(decoder, input, record));
    }
}

void records_decoder_end_round(struct records_decoder *decoder)
{
    verify(decoder->job.state != SCHEMA_JOB_WORKING);
    for (size_t i = 0; i < decoder->inputs.count; i++) {
        vec_free(&decoder->inputs.items[i].matches);
        buf_free(&decoder->inputs.items[i].json);
    }
    vec_free(&decoder->inputs);
    arena_free(&decoder->answers);

    for (int which = KEY; which <= VALUE; which++) {
        schema_result_free(&decoder->fields[which].result);
        decoder->fields[which] = (struct decoded_field){0};
    }
    decoder->passed = decoder->turn = decoder->json_bytes = 0;
    decoder->is_done = false;
}

static void destroy(struct schema_job *job)
{
    struct records_decoder *decoder = container_of(job, struct records_decoder, job);
    records_decoder_end_round(decoder);
    arena_free(&decoder->arena);
    mem_free(decoder);
}

static struct bytes copy_filter(struct arena *arena, struct bytes filter)
{
    struct str copy = arena_str(arena, str_of_bytes(filter));
    return (struct bytes){(const uint8_t *)copy.data, copy.size};
}

struct records_decoder *records_decoder_new(const struct records_page *page, struct str topic)
{
    struct records_decoder *decoder = mem_alloc(sizeof *decoder);
    *decoder = (struct records_decoder){.job = {.work = decode_records, .destroy = destroy},
                                        .exports = page->form == RECORDS_EXPORTED,
                                        .decodes_line = page->decodes_line,
                                        .max_field_bytes = page->max_field_bytes};
    decoder->topic = arena_str(&decoder->arena, topic);
    decoder->contains =
        copy_filter(&decoder->arena, page->matches_decoded ? page->filter.contains : NO_BYTES);
    decoder->key = copy_filter(&decoder->arena, page->matches_decoded ? page->filter.key : NO_BYTES);

    /* A search must not pass a record that would match if its schema could be read. */
    decoder->job.needs = has_filter(decoder) ? SCHEMA_JOB_NEEDS_ANSWERS : SCHEMA_JOB_NEEDS_NOTHING;
    return decoder;
}
