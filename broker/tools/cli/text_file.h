/*
 * text_file.h - a text file that an operator hands to a command, as editors and shells save it.
 */
#ifndef BROKER_CLI_TEXT_FILE_H
#define BROKER_CLI_TEXT_FILE_H

#include "common/arena.h"
#include "common/buf.h"

enum { TEXT_FILE_SIZE_MAX = 256 * 1024 * 1024 };

/* Reads a file or a pipe and decodes it. Returns false with the cause in `why`. */
bool text_file_read(const char *path, struct arena *arena, struct str *text, struct buf *why);

/* As encoding_decode(), and ended by a NUL. */
struct str text_file_decode(struct arena *arena, struct str bytes);

#endif
