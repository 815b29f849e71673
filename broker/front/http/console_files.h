/*
 * console_files.h - the files of the web console, which the build compresses and puts into the binary.
 *
 * SPEC: broker/front/console/embed.sh writes the table.
 */
#ifndef BROKER_HTTP_CONSOLE_FILES_H
#define BROKER_HTTP_CONSOLE_FILES_H

#include "common/str.h"

struct console_file {
    const char *path;    /* "/index.html" */
    const char *type;    /* The header Content-Type. */
    const char *etag;    /* The header ETag, with its quotes. */
    const uint8_t *data; /* Compressed with gzip. */
    size_t size;
};

extern const struct console_file console_files[]; /* Ends with a NULL path. */

/* NULL: there is none. "/" is "/index.html". */
const struct console_file *console_find_file(struct str path);

#endif
