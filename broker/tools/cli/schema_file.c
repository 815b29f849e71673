/* schema_file.c - see schema_file.h. */
#include "broker/tools/cli/schema_file.h"

#include "broker/base/schema/avro_logical.h"
#include "broker/tools/cli/text_file.h"
#include "broker/tools/client/terminal.h"
#include "common/utf8.h"

#include <stdio.h>
#include <stdlib.h>

bool schema_file_type(const struct args *args, const char *path, enum schema_type *type)
{
    const char *given = arg_text(args, "--type", NULL);
    for (int i = 0; given && i < SCHEMA_TYPES; i++) {
        *type = (enum schema_type)i;
        if (str_is_any_case(str_of(given), schema_type_name(*type)))
            return true;
    }
    if (given) {
        fprintf(stderr, "cairn: --type must be avro, protobuf or json, not %s\n", terminal_name(given));
        exit(2);
    }

    /* Avro schemas are often saved as .json too, so that extension says nothing. */
    const char *dot = strrchr(path, '.');
    struct str extension = str_of(dot ? dot : "");
    *type = str_is_any_case(extension, ".proto") ? SCHEMA_PROTOBUF : SCHEMA_AVRO;
    return *type == SCHEMA_PROTOBUF || str_is_any_case(extension, ".avsc");
}

static void require_utf8(const char *path, struct str text)
{
    int line = 1;
    for (int32_t at = 0, size; at < text.size; at += size) {
        line += text.data[at] == '\n' || (text.data[at] == '\r' && text.data[at + 1] != '\n');
        size = utf8_size((struct str){text.data + at, text.size - at});
        if (size == 0) {
            fprintf(stderr, "cairn: %s: line %d is not UTF-8; save the file as UTF-8\n", terminal_name(path),
                    line);
            exit(1);
        }
    }
}

static struct str read_text(const char *path, struct arena *arena)
{
    struct str text;
    struct buf why = {0};
    if (!text_file_read(strcmp(path, "-") == 0 ? "/dev/stdin" : path, arena, &text, &why)) {
        fprintf(stderr, "cairn: cannot read the schema in %s: %.*s\n", terminal_name(path), (int)why.size,
                (const char *)why.data);
        exit(1);
    }

    if (text.size <= 0 || text.size > SCHEMA_TEXT_MAX) {
        fprintf(stderr, "cairn: %s has %d bytes, but a schema has 1 to %d\n", terminal_name(path), text.size,
                SCHEMA_TEXT_MAX);
        exit(1);
    }

    require_utf8(path, text);
    return text;
}

/* A subject may have colons, so the version follows the last one. */
static void put_reference(const char *text, struct buf *body)
{
    const char *equals = strchr(text, '='), *colon = strrchr(text, ':');
    if (!equals || equals == text || !colon || colon <= equals + 1) {
        fprintf(stderr, "cairn: --reference must be NAME=SUBJECT:VERSION, not %s\n", terminal_name(text));
        exit(2);
    }

    buf_printf(body, "{\"name\":");
    doc_print_string((struct str){text, (int32_t)(equals - text)}, body);
    buf_printf(body, ",\"subject\":");
    doc_print_string((struct str){equals + 1, (int32_t)(colon - equals - 1)}, body);
    buf_printf(body, ",\"version\":%lld}",
               (long long)arg_number("the version in --reference", colon + 1, 1, INT32_MAX));
}

static void warn(const void *context, struct str warning)
{
    fprintf(stderr, "cairn: warning: %s: %.*s\n", terminal_name(context), STR_ARG(warning));
}

void schema_file_warn_of_avro(const char *name, struct str text)
{
    struct arena arena = {0};
    struct doc_error error;
    avro_logical_each_ignored(doc_read(text, DOC_WITH_COMMENTS, &arena, &error), warn, name);
    arena_free(&arena);
}

void schema_file_put_body(const struct args *args, const char *path, enum schema_type type, struct buf *body)
{
    buf_printf(body, "{\"schemaType\":\"%s\",\"references\":[", schema_type_name(type));
    const char *reference;
    for (int at = 0, count = 0; (reference = arg_next(args, "--reference", &at)); count++) {
        if (count)
            buf_put_u8(body, ',');
        put_reference(reference, body);
    }

    struct arena arena = {0};
    struct str text = read_text(path, &arena);
    if (type == SCHEMA_AVRO)
        schema_file_warn_of_avro(path, text);

    buf_printf(body, "],\"schema\":");
    doc_print_string(text, body);
    buf_put_u8(body, '}');
    arena_free(&arena);
}
