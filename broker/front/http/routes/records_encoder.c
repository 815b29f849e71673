/* records_encoder.c - see records_encoder.h. */
#include "broker/front/http/routes/records_encoder.h"

enum { KEY, VALUE, FIELDS };
enum {
    ENCODED_BYTES_MAX = 16 * 1024 * 1024
}; /* A schema's defaults can make a record larger than its JSON. */

static const struct {
    const char *title, *subject, *version, *message;
} names[FIELDS] = {
    {"key", "keySubject", "keyVersion", "keyMessage"},
    {"value", "valueSubject", "valueVersion", "valueMessage"},
};

/* ---- on the job's thread ---- */

static enum schema_outcome encode_field(struct records_encoder *encoder, const struct encoder_field *field,
                                        struct bytes *bytes)
{
    if (str_empty(field->choice.subject) || bytes->size < 0)
        return SCHEMA_ABSENT;

    struct schema_result *result = &encoder->job.result;
    const struct schema_input input = {.json = {(const char *)bytes->data, bytes->size},
                                       .message = field->message};
    enum schema_outcome outcome = schema_cache_encode(encoder->job.cache, &field->choice, &input, result);
    if (outcome != SCHEMA_DONE)
        return outcome;

    struct str copy =
        arena_str(&encoder->arena, (struct str){(const char *)result->data.data, (int32_t)result->data.size});
    *bytes = (struct bytes){(const uint8_t *)copy.data, copy.size};
    encoder->encoded_bytes += result->data.size;
    return outcome;
}

static bool is_done(const struct records_encoder *encoder)
{
    return encoder->has_failed || encoder->encoded_bytes > ENCODED_BYTES_MAX ||
           encoder->encoded == FIELDS * encoder->records.count;
}

static bool encode_records(struct schema_job *job)
{
    struct records_encoder *encoder = container_of(job, struct records_encoder, job);
    for (bool has_room = true; has_room && !is_done(encoder);) {
        struct record_data *record = &encoder->records.items[encoder->encoded / FIELDS].data;
        size_t which = encoder->encoded % FIELDS;
        struct bytes *bytes = which == KEY ? &record->key : &record->value;
        int32_t json_size = bytes->size;

        enum schema_outcome outcome = encode_field(encoder, &encoder->fields[which], bytes);
        if (outcome == SCHEMA_WANTED)
            return true;

        encoder->has_failed = outcome == SCHEMA_FAILED;
        encoder->encoded += !encoder->has_failed;
        if (outcome == SCHEMA_DONE)
            has_room = schema_job_spend(job, (size_t)json_size + (size_t)bytes->size);
    }
    return false;
}

/* ---- on the control loop ---- */

bool records_encoder_step(struct rest_call *call, struct records_encoder *encoder, rest_step *again)
{
    if (encoder->job.state != SCHEMA_JOB_IDLE || !is_done(encoder)) {
        schema_job_continue(call, &encoder->job, again);
        return false;
    }

    const struct buf *why = &encoder->job.result.why;
    size_t which = encoder->encoded % FIELDS;
    if (encoder->has_failed)
        rest_fail(call, 400, "INVALID_RECORD", "the %s of record %zu cannot be encoded: %.*s",
                  names[which].title, encoder->encoded / FIELDS + 1,
                  STR_ARG(((struct str){(const char *)why->data, (int32_t)why->size})));
    else if (encoder->encoded_bytes > ENCODED_BYTES_MAX)
        rest_fail(call, 413, "MESSAGE_TOO_LARGE", "the encoded records exceed %d MiB; send fewer at once",
                  ENCODED_BYTES_MAX >> 20);
    return !call->ended;
}

static void destroy(struct schema_job *job)
{
    struct records_encoder *encoder = container_of(job, struct records_encoder, job);
    vec_free(&encoder->records);
    arena_free(&encoder->arena);
    mem_free(encoder);
}

static struct encoder_field read_field(struct rest_call *call, int which)
{
    struct encoder_field field = {.choice.subject = rest_query(call, names[which].subject),
                                  .message = rest_query(call, names[which].message)};
    field.choice.version =
        (int32_t)rest_query_int(call, names[which].version, (struct rest_range){1, INT32_MAX, -1});

    if (str_empty(field.choice.subject) && (field.choice.version > 0 || !str_empty(field.message)))
        rest_fail(call, 400, "INVALID_REQUEST", "%s and %s need %s", names[which].version,
                  names[which].message, names[which].subject);
    return field;
}

struct records_encoder *records_encoder_new(struct rest_call *call)
{
    const struct encoder_field key = read_field(call, KEY), value = read_field(call, VALUE);
    if (call->ended || (str_empty(key.choice.subject) && str_empty(value.choice.subject)))
        return NULL;

    struct records_encoder *encoder = mem_alloc(sizeof *encoder);
    *encoder = (struct records_encoder){
        .job = {.work = encode_records, .destroy = destroy, .needs = SCHEMA_JOB_NEEDS_SCHEMAS},
        .fields = {key, value},
    };

    for (struct encoder_field *field = encoder->fields; field < encoder->fields + FIELDS; field++) {
        field->choice.subject = arena_str(&encoder->arena, field->choice.subject);
        field->message = arena_str(&encoder->arena, str_empty(field->message) ? STR("") : field->message);
    }
    return encoder;
}
