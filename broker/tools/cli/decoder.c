/* decoder.c - see decoder.h. */
#include "broker/tools/cli/decoder.h"

#include "broker/base/schema/schema_id.h"
#include "broker/front/operations/record_line.h"
#include "broker/tools/cli/registry_client.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>

enum { WARNINGS_MAX = 10 };

struct decoded {
    const char *name, *header;
    bool is_shown;
    enum schema_outcome outcome;
    struct schema_result result;
};

struct decoder {
    struct registry_client registry;
    struct decoder_output output;
    struct schema_cache *cache;
    struct decoded key, value;
    bool searches; /* --contains looks at the key and the value, also if they are not shown. */
    int64_t warning_count, caveat_count;
};

struct decoder *decoder_new(const struct args *args, struct decoder_output output)
{
    struct decoder *decoder = mem_alloc(sizeof *decoder);
    *decoder = (struct decoder){
        .output = output,
        .cache = schema_cache_new(),
        .key = {.name = "key", .header = SCHEMA_KEY_HEADER, .is_shown = output.shows_key},
        .value = {.name = "value", .header = SCHEMA_VALUE_HEADER, .is_shown = output.shows_value},
        .searches = *arg_text(args, "--contains", "") != '\0'};
    registry_client_open(&decoder->registry, args);
    return decoder;
}

void decoder_free(struct decoder *decoder)
{
    if (!decoder)
        return;

    if (decoder->warning_count > WARNINGS_MAX)
        fprintf(stderr, "cairn: warning: %lld keys and values were not decoded; -o json has each reason\n",
                (long long)decoder->warning_count);

    registry_client_close(&decoder->registry);
    schema_cache_free(decoder->cache);
    schema_result_free(&decoder->key.result);
    schema_result_free(&decoder->value.result);
    mem_free(decoder);
}

/* The record is a copy, because reading headers uses them up. */
static struct str last_header(struct record record, const char *name)
{
    struct str found = STR_NULL;
    for (struct record_header header; record_next_header(&record, &header);)
        if (str_is(header.key, name))
            found = (struct str){(const char *)header.value.data, header.value.size};
    return found;
}

static struct bytes decode(struct decoder *decoder, struct decoded *decoded, const char *topic,
                           const struct record *record)
{
    bool is_key = decoded == &decoder->key;
    struct bytes raw = is_key ? record->key : record->value;
    if (!decoded->is_shown && !decoder->searches)
        return raw;

    const struct schema_field field = {.topic = str_of(topic),
                                       .is_key = is_key,
                                       .data = {(const char *)raw.data, raw.size},
                                       .header = last_header(*record, decoded->header)};

    while ((decoded->outcome = schema_cache_decode(decoder->cache, &field, &decoded->result)) ==
           SCHEMA_WANTED) {
        decoder->output.flush(decoder->output.context);
        registry_client_supply(&decoder->registry, decoder->cache);
    }

    /* A reason that comes with a success is a caveat, which the cache gives once for each schema. */
    const struct buf *why = &decoded->result.why;
    if (decoded->outcome == SCHEMA_DONE && why->size && decoded->is_shown &&
        ++decoder->caveat_count <= WARNINGS_MAX)
        fprintf(stderr, "cairn: warning: %s: the %s's %.*s\n", topic, decoded->name,
                TERMINAL_ARG(buf_text(why)));

    const struct buf *json = &decoded->result.data;
    return decoded->outcome == SCHEMA_DONE ? (struct bytes){json->data, (int32_t)json->size} : raw;
}

struct record decoder_run(struct decoder *decoder, const char *topic, const struct record *record)
{
    struct record shown = *record;
    shown.key = decode(decoder, &decoder->key, topic, record);
    shown.value = decode(decoder, &decoder->value, topic, record);
    return shown;
}

void decoder_warn(struct decoder *decoder, const char *topic, int32_t partition, int64_t offset)
{
    const struct decoded *both[] = {&decoder->key, &decoder->value};
    for (size_t i = 0; i < countof(both); i++)
        if (both[i]->is_shown && both[i]->outcome == SCHEMA_FAILED &&
            ++decoder->warning_count <= WARNINGS_MAX)
            fprintf(stderr, "cairn: warning: %s-%d offset %lld: the %s is shown raw: %.*s\n", topic,
                    partition, (long long)offset, both[i]->name,
                    TERMINAL_ARG(buf_text(&both[i]->result.why)));
}

void decoder_extend_line(const struct decoder *decoder, struct buf *out)
{
    verify(out->size >= 2 && memcmp(out->data + out->size - 2, "}\n", 2) == 0);
    out->size--;

    record_line_add_decoded(out, decoder->key.name, decoder->key.outcome, &decoder->key.result);
    record_line_add_decoded(out, decoder->value.name, decoder->value.outcome, &decoder->value.result);
    buf_put_u8(out, '\n');
}
