/* proto_printer.h - indented text and options, for proto_print.c. PURE. */
#ifndef BROKER_SCHEMA_PROTO_PRINTER_H
#define BROKER_SCHEMA_PROTO_PRINTER_H

#include "broker/base/schema/proto_options.h"

struct proto_printer {
    struct buf *out;
    bool is_normalizing;
    bool is_in_line; /* The current line has its indentation. */
    int depth;
    struct proto_codec codec;
    struct arena arena; /* For sorted lists and normalized options. */
};

/* A line break may only be the last character. Empty lines are indented too, as in Confluent's texts. */
void proto_say(struct proto_printer *printer, const char *text);
void proto_say_text(struct proto_printer *printer, struct str text);
void proto_say_number(struct proto_printer *printer, int64_t number);
void proto_say_quoted(struct proto_printer *printer, struct str text);

/* The values to print. `options` may be NULL. Those of a field include its default and its json_name. */
struct proto_values proto_printed_options(struct proto_printer *printer, const struct proto_options *options);
struct proto_values proto_printed_field_options(struct proto_printer *printer,
                                                const struct proto_field *field);

void proto_say_statements(struct proto_printer *printer, struct proto_values options); /* option a = 1; */
void proto_say_bracketed(struct proto_printer *printer, struct proto_values options);  /* [a = 1] */

#endif
