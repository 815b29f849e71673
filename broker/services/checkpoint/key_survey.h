/*
 * key_survey.h - whether this broker's keys open the newest metadata checkpoint of every other broker.
 *
 * A restore needs the key of whichever broker wrote last. A key that only one node's file has would be lost
 * with that node, so the broker that finds the restore point also reads the key ids.
 */
#ifndef BROKER_CHECKPOINT_KEY_SURVEY_H
#define BROKER_CHECKPOINT_KEY_SURVEY_H

#include "broker/services/checkpoint/checkpoint.h"

struct config;

enum { KEY_SURVEY_BYTES = 47 }; /* A checkpoint's header, and the key id that follows if it is encrypted. */

struct surveyed_key {
    struct checkpoint_name name;
    uint8_t start[KEY_SURVEY_BYTES];
};

typedef VEC(struct surveyed_key) key_survey;

/* Blocks on the store. `prefix` is that of checkpoint_prefix(). */
NODISCARD enum err key_survey_read(key_survey *survey, struct store *store, const char *prefix,
                                   struct buf *why);
/* Replaces `problem`, which stays empty or ends with a NUL. Only registered brokers count. */
void key_survey_judge(const key_survey *survey, const struct image *image, const struct config *config,
                      struct buf *problem);

#endif
