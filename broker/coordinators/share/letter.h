/*
 * letter.h - a question about one share partition to whoever coordinates its state.
 *
 * Share coordinators come and go. A letter is sent again until one answers it, and so nobody else has to
 * think of that: either the answer comes, or the sender loses his interest (letter_drop).
 *
 * ONE SHAPE. All five requests about share groups' state name a group, topics, and partitions with something
 * about each, and so do their answers. Only what stands in a partition differs.
 */
#ifndef BROKER_SHARE_LETTER_H
#define BROKER_SHARE_LETTER_H

#include "broker/coordinators/share/ledger.h"

struct letter {
    struct coordinators *coordinators;
    struct arena arena; /* Of the sender, for what stands in the request. Ends with the letter. */
    struct share_id id;
    int16_t key, version;
    const void *partition;
    void *context;
    void (*done)(void *context, int16_t error, const void *result);
    struct timer timer;
    bool away, dropped;
    bool uncertain; /* Somebody may have got it whose answer was lost. */
};

/* The group's name is copied. */
struct letter *letter_new(struct coordinators *coordinators, struct share_id id);
/*
 * `partition` is the request's part about it, from letter->arena. `done` gets the coordinator's word and his
 * part about it, which lives during the call, as does the letter. It is never called before this returns.
 */
void letter_send(struct letter *letter, int16_t key, int16_t version, const void *partition,
                 void (*done)(void *context, int16_t error, const void *result), void *context);
void letter_drop(struct letter *letter); /* `done` is not called any more. NULL is fine. */

struct share_topic {
    struct uuid topic_id;
    struct wire_array partitions;
};
struct share_topics {
    struct share_topic *items;
    int32_t count;
};
struct share_question {
    struct str group_id;
    struct share_topics topics;
};
struct share_answer {
    struct share_topics results;
};
struct share_result { /* Begins what is said of a partition. */
    int32_t partition;
    int16_t error_code;
};

#endif
