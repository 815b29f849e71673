/*
 * produce_json.h - `cairn produce --input json`: each line is a record with its partition and timestamp.
 *
 * A topic that this command has created gets the partitions of the input and its source. Any other is left as
 * it is, and a record for a partition that it lacks stops the load.
 */
#ifndef BROKER_CLI_PRODUCE_JSON_H
#define BROKER_CLI_PRODUCE_JSON_H

#include "broker/tools/cli/feed.h"

struct produce_json {
    bool repartitions;                   /* The partitions of the input are not used. */
    bool is_new_topic;                   /* The topic did not exist before this command. */
    const struct record_header *headers; /* They follow each record's own. */
    int32_t header_count;
    struct encoder *encoder; /* NULL: keys and values are produced as they are. */
};

/* Call it before routes_find() creates the topic. Returns false if the cluster does not say. */
bool produce_json_topic_is_missing(struct client *client, const char *topic);

/* Waits for the standard input. Returns true if it is a pipe that was closed without data. */
bool produce_json_pipe_is_empty(void);

/* This is feed_run() for JSON lines. A feed->partition other than ANY_PARTITION receives all records. */
bool produce_json_run(struct feed *feed, const struct produce_json *options);

#endif
