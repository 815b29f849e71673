/*
 * streams.h - replaces stdout and stderr for the whole process, with glibc and with musl.
 */
#ifndef BROKER_CLIENT_STREAMS_H
#define BROKER_CLIENT_STREAMS_H

#include <stdio.h>

/* Call before anything is printed. The stream stays open until the process exits. */
void streams_set_stdout(FILE *stream);
void streams_set_stderr(FILE *stream);

#endif
