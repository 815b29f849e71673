/*
 * stamps.h - raises the stamps of this broker's log directories, and reports them. metadata/directories.h
 * says what they are for.
 *
 * They rise once for each registration, before a heartbeat if a log has changed, and when a shutdown begins.
 * Another heartbeat reports them as soon as they are durable. A copy that has the last recorded stamp looks
 * like a power failure, and is recovered as one (controller/recovery.c).
 *
 * OWNER: struct registration, by value. THREAD: the control loop; jobs write the files.
 */
#ifndef BROKER_SAFETY_STAMPS_H
#define BROKER_SAFETY_STAMPS_H

#include "common/arena.h"
#include "messages.h"

struct log_dirs;

struct stamps {
    struct runtime *runtime;
    struct replicas *replicas;
    void (*on_written)(struct stamps *stamps); /* All jobs are done. `is_awaited` is cleared after it. */
    int64_t broker_epoch; /* Of the registration for which they were raised last; -1: none. */
    uint64_t progress;    /* The sum of the logs' offsets then. */
    int64_t begun_ms;     /* When that was. */
    int32_t jobs;
    bool is_awaited; /* The next heartbeat is to follow as soon as the jobs are done. */
    bool is_last;    /* They were raised for the shutdown. */
};

void stamps_raise(struct stamps *stamps); /* Before each heartbeat; only if they are due. */
/* Whether the broker should not be unfenced, or hand over, just yet. A slow disk is waited for briefly. */
bool stamps_delay_start(const struct stamps *stamps);
bool stamps_delay_shutdown(const struct stamps *stamps, int64_t leaving_ms);
void stamps_put_registration(const struct log_dirs *log_dirs, struct arena *arena,
                             struct broker_registration_request *request);
void stamps_put_heartbeat(const struct log_dirs *log_dirs, struct arena *arena,
                          struct broker_heartbeat_request *request);

#endif
