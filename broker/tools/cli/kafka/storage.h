/*
 * storage.h - the parts of `kafka-storage`.
 */
#ifndef BROKER_CLI_KAFKA_STORAGE_H
#define BROKER_CLI_KAFKA_STORAGE_H

#include "broker/tools/cli/kafka/checkpoint.h"
#include "broker/tools/cli/kafka/props.h"
#include "common/config.h"
#include "common/uuid.h"
#include "storage/plog.h"

struct place {
    char path[SEGMENT_PATH_MAX];
    bool formatted;    /* It belongs to a cluster... */
    struct props meta; /* ...by its file meta.properties, which says this. */
};

struct storage {
    const struct opts *opts;
    struct config config;
    struct arena arena;
    VEC(struct place) places;        /* The node's directories by name. */
    char metadata[SEGMENT_PATH_MAX]; /* The one of them that holds the metadata. */
};

struct uuid storage_new_id(void);
void storage_format(struct storage *storage); /* storage_format.c */
/* storage_users.c: "MECHANISM=[name=NAME,password=TEXT]", or the command ends. */
struct first_user storage_read_user(struct storage *storage, const char *given);

#endif
