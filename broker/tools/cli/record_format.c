/* record_format.c - see record_format.h. */
#include "broker/tools/cli/record_format.h"

#include "common/printable.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void put_bytes(struct buf *out, struct bytes bytes)
{
    buf_put(out, bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
}

static void put_headers(struct buf *out, struct record record) /* A copy: reading headers uses them up. */
{
    struct record_header header;
    for (const char *between = ""; record_next_header(&record, &header); between = ",") {
        buf_put(out, between, strlen(between));
        buf_put(out, header.key.data, (size_t)header.key.size);
        buf_put_u8(out, '=');
        put_bytes(out, header.value);
    }
}

static const char field_letters[] = "sSkKTtpoh%";

static void put_field(struct buf *out, char letter, struct record_origin from, const struct record *record)
{
    switch (letter) {
    case 's': put_bytes(out, record->value); return;
    case 'S': buf_put_decimal(out, record->value.size); return;
    case 'k': put_bytes(out, record->key); return;
    case 'K': buf_put_decimal(out, record->key.size); return;
    case 'T': buf_put_decimal(out, record->timestamp); return;
    case 't': buf_put(out, from.topic, strlen(from.topic)); return;
    case 'p': buf_put_decimal(out, from.partition); return;
    case 'o': buf_put_decimal(out, record->offset); return;
    case 'h': put_headers(out, *record); return;
    default: buf_put_u8(out, '%'); return;
    }
}

static void put_printable_field(struct buf *out, char letter, struct record_origin from,
                                const struct record *record)
{
    struct buf field = {0};
    put_field(&field, letter, from, record);
    printable_put_lines(out, (struct str){(const char *)field.data, (int32_t)field.size});
    buf_free(&field);
}

/* On a terminal the fields are escaped, and the format is not: its colors are the user's own. */
void record_format_put(struct buf *out, const struct record_format *format, struct record_origin from,
                       const struct record *record)
{
    for (const char *at = format->text; *at;) {
        size_t plain = strcspn(at, "%\\");
        buf_put(out, at, plain);
        at += plain;
        if (*at == '%') {
            (format->terminal ? put_printable_field : put_field)(out, at[1], from, record);
            at += 2;
        } else if (*at) {
            at = escapes_put_one(out, at);
        }
    }
}

static void check_format(const char *format)
{
    for (const char *at = strchr(format, '%'); at; at = strchr(at + 2, '%'))
        if (!at[1] || !strchr(field_letters, at[1])) {
            fprintf(stderr,
                    "cairn: --format: unknown field %%%c; use %%s value, %%k key, %%S %%K their sizes (-1: "
                    "null), %%h headers,\n"
                    "%%t topic, %%p partition, %%o offset, %%T timestamp in ms, %%%%; \\n"
                    " \\t \\xNN\n",
                    at[1] ? at[1] : ' ');
            exit(2);
        }
}

struct record_format record_format_of(const struct args *args)
{
    const struct record_format format = {.text = arg_text(args, "--format", "%s\\n"),
                                         .json = arg_json(args),
                                         .terminal = isatty(STDOUT_FILENO)};

    check_format(format.text);
    if (format.json && arg_text(args, "--format", NULL)) {
        fprintf(stderr, "cairn: use either --format or -o json, not both\n");
        exit(2);
    }
    return format;
}

bool arg_wants_partition(const struct args *args, int32_t partition)
{
    const char *text;
    bool any = true;
    for (int at = 0; (text = arg_next(args, "--partition", &at)); any = false)
        if (arg_number("--partition", text, 0, INT32_MAX) == partition)
            return true;
    return any;
}
