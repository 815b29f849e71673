/*
 * properties.h - the syntax of Java properties files, in the encodings that editors save them in.
 *
 * The rules are those of java.util.Properties.load(), with four additions that Java's own files never need:
 *
 *   - A byte order mark selects UTF-16 or UTF-32, and one before a key is skipped.
 *   - Valid UTF-8 is read as UTF-8. Every other byte is ISO 8859-1, as all bytes are in Java.
 *   - A \u without four hex digits is the letter u (C:\users); Java rejects the file.
 *   - The spaces of spaces.h are blanks around a key and a value, but for the end of a directory's name.
 *
 * Keys and values are returned as UTF-8. Reading ends at a NUL, so give a file to encoding_check() first.
 * PURE.
 */
#ifndef COMMON_PROPERTIES_H
#define COMMON_PROPERTIES_H

#include "common/buf.h"
#include "common/err.h"

struct property {
    struct str name, value; /* Valid until the next properties_next(). Trailing blanks stay in the value. */
    int32_t line;           /* Where the key starts, from 1. */
};

struct properties {
    struct buf text; /* The whole file as UTF-8. */
    size_t pos;
    int32_t line;
    struct buf joined, name, value;
};

void properties_init(struct properties *reader, struct str file);
void properties_deinit(struct properties *reader);
bool properties_next(struct properties *reader, struct property *property); /* false: the end, or a NUL. */

/* Calls `each` for every property, and stops at the first error that it returns. */
NODISCARD enum err properties_parse(struct str text,
                                    enum err (*each)(void *context, struct str name, struct str value),
                                    void *context);
struct str properties_trim(struct str value); /* Without trailing white space. */

#endif
