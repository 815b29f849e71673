/*
 * places.h - partitions of any topics, and where their records begin, end or were at a time.
 */
#ifndef BROKER_CLI_KAFKA_PLACES_H
#define BROKER_CLI_KAFKA_PLACES_H

#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/json.h"

struct place {
    struct str topic;
    int32_t partition;
    int64_t offset, timestamp; /* -1: there is none. */
    int16_t error;  /* Why nothing is known: no such partition, no leader, or what the leader said. */
    int32_t leader; /* -1: none. */
};

struct places {
    VEC(struct place) items;
    size_t near; /* Where the next one is looked for first: they are asked for in order. */
};

struct place *places_add(struct places *places, struct str topic, int32_t partition);
struct place *places_find(struct places *places, struct str topic, int32_t partition); /* NULL: not in. */
void places_add_topic(struct places *places, const struct metadata_response_topic *topic);
void places_sort(struct places *places);                      /* By topic and partition. */
void places_lead(struct admin *admin, struct places *places); /* Finds the leaders. */
/* Asks the leaders for the offsets at a time (ms, or -1 latest, -2 earliest and its like) of all places. */
void places_ask(struct admin *admin, struct places *places, int64_t timestamp, bool committed);
void places_free(struct places *places);

/*
 * "topic" or "topic:0,1,2". A topic alone stands for all its partitions; what is wrong with it ends the
 * command.
 */
void places_read(struct places *places, struct admin *admin, const char *text);

/* ---- files ---- */

/* The text of a file: see text_file.h. One that cannot be read ends the command. */
struct str places_read_file(struct admin *admin, const char *path);

/* The array under one key of a JSON file. */
struct json_list {
    const char *path, *key;
    json_t *items; /* NULL: the key is missing. The caller releases it with json_decref(). */
};

/* What is not JSON ends the command. */
struct json_list places_json(struct admin *admin, const char *path, const char *key);
_Noreturn void places_json_fail(struct admin *admin, const struct json_list *list, size_t index,
                                const char *why);
/* {"topic":"t","partition":0}, perhaps with more in it. */
struct place *places_add_json(struct places *places, struct admin *admin, const struct json_list *list,
                              size_t index);
/* Ends the command with `complaint` when one is named twice. Sorts them. */
void places_refuse_twins(struct places *places, struct admin *admin, const char *complaint);

#endif
