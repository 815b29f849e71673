/*
 * audit_output.h - the part of env.h that takes audit lines. broker/shell/log_output.h implements it.
 *
 * THREAD: any loop may call these. None waits for the reader of the log.
 */
#ifndef COMMON_AUDIT_OUTPUT_H
#define COMMON_AUDIT_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Each kind has its own rate limit and buffer space, so that a flood of one drops no line of another. */
enum audit_kind {
    AUDIT_LOGIN,
    AUDIT_DENIAL,
    AUDIT_CHANGE,
    AUDIT_DATA, /* Changes of records and offsets, which applications such as Kafka Streams make all day. */
    AUDIT_KINDS,
};

static inline const char *audit_kind_name(enum audit_kind kind)
{
    switch (kind) {
    case AUDIT_LOGIN: return "authentication";
    case AUDIT_DENIAL: return "authorization";
    case AUDIT_CHANGE: return "change";
    default: return "data";
    }
}

struct audit_backlog {
    int64_t bytes;   /* The memory of the lines that wait to be written. */
    int64_t dropped; /* The events without a line since the process started. */
    bool is_full;    /* Requests that would add lines should wait. */
};

struct audit_ops {
    void (*write)(enum audit_kind kind, const char *line, size_t size); /* The line has no newline. */
    void (*drop)(enum audit_kind kind); /* Counts and reports an event that exceeded the rate limit. */
    struct audit_backlog (*backlog)(enum audit_kind kind);
};

#endif
