/* topic_times.h - what a topic's configs do to the timestamps that `cairn produce` gives its records. */
#ifndef BROKER_CLI_TOPIC_TIMES_H
#define BROKER_CLI_TOPIC_TIMES_H

#include "broker/tools/client/client.h"

struct topic_times {
    int64_t retention_ms; /* -1: no record is deleted for the timestamp that it was given. */
    int64_t before_max_ms, after_max_ms;
    bool uses_append_time;
};

/* Without the permission to describe configs, the result has no limits. */
struct topic_times topic_times_read(struct client *client, const char *topic);

/* For --timestamp. Returns false after it has printed why the topic would not keep this timestamp. */
bool topic_times_accept(struct client *client, const char *topic, int64_t timestamp);

#endif
