/* proto_steps.h - the steps that make a Protobuf schema (proto_model.h), and what is done with one. PURE. */
#ifndef BROKER_SCHEMA_PROTO_STEPS_H
#define BROKER_SCHEMA_PROTO_STEPS_H

#include "broker/base/schema/proto_model.h"
#include "broker/base/schema/visitor.h"

/* proto_load.c: reads and links a source and all that it imports. NULL: `err` and `why` are set. */
struct proto_schema *proto_load(const struct schema_source *source, enum schema_origin origin, enum err *err,
                                struct buf *why);
void proto_free(struct proto_schema *schema); /* It may be NULL. */

/* Reads all built-in files, except where a reference has the same path. */
void proto_load_builtins(struct proto_build *build);

/* proto_builtin.c: the imports that need no reference. */
const char *proto_builtin_path(size_t index);              /* NULL: `index` is beyond the last. */
bool proto_builtin_text(struct str path, struct buf *out); /* false: it is not built in. */

/* proto_parser.c and proto_descriptor_read.c: these fill the current file. */
void proto_parse_text(struct proto_build *build, struct str text);
void proto_read_descriptor(struct proto_build *build, struct str bytes);

/* proto_link.c: enters the names of the current file; and, once all files are read, resolves all names. */
void proto_declare(struct proto_build *build);
void proto_link(struct proto_build *build);

/* proto_builtin.c: which well-known type a linked message is, by its name and its fields. */
enum proto_known proto_known_of(const struct proto_message *message);

/* proto_check.c */
void proto_check(struct proto_build *build);

/* proto_print.c, for SCHEMA_FORM_STORED and SCHEMA_FORM_NORMALIZED. */
void proto_print(const struct proto_schema *schema, enum schema_form form, struct buf *out);

/* proto_descriptor_write.c: a FileDescriptorProto, not yet in base64. */
void proto_write_descriptor(const struct proto_schema *schema, struct buf *out);

/* proto_compare.c, proto_decode.c and proto_encode.c: see format.h. */
void proto_compare(struct schema_comparison *comparison);
enum err proto_decode(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why);
enum err proto_encode(const struct schema *schema, const struct schema_input *input, struct buf *out,
                      struct buf *why);

#endif
