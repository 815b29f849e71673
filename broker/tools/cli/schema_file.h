/* schema_file.h - a schema file and its options as the body of a call to the registry. */
#ifndef BROKER_CLI_SCHEMA_FILE_H
#define BROKER_CLI_SCHEMA_FILE_H

#include "broker/base/schema/schema.h"
#include "broker/tools/cli/args.h"

/*
 * By --type, or else by the file's extension. Returns false if neither says. Ends the command if --type is
 * wrong.
 */
bool schema_file_type(const struct args *args, const char *path, enum schema_type *type);

/* Reads the file, where "-" is the standard input, and each --reference. Ends the command if one is wrong. */
void schema_file_put_body(const struct args *args, const char *path, enum schema_type type, struct buf *body);

/* Warns of each logical type in an Avro schema that has no effect. `name` is that of the file or subject. */
void schema_file_warn_of_avro(const char *name, struct str text);

#endif
