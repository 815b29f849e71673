/*
 * events.h - what has happened in the cluster lately, as its metadata tells it.
 *
 * Each node sees every change of the metadata, and so each can tell the same story. One broker that dies can
 * change ten thousand partitions at once: what is alike and comes together is one event with a number.
 *
 * OWNER: struct admin.
 */
#ifndef BROKER_HTTP_EVENTS_H
#define BROKER_HTTP_EVENTS_H

#include "broker/base/metadata/image.h"

enum { EVENTS_KEPT = 100, EVENT_SUBJECT = 270 };

enum event_type {
    EVENT_CONTROLLER,   /* `to` was elected, in epoch `number`. */
    EVENT_REGISTERED,   /* Broker `to` has started. */
    EVENT_IN_SERVICE,   /* It takes part from now on... */
    EVENT_FENCED,       /* ...and from now on it does not. */
    EVENT_UNREGISTERED, /* It is not coming back. */
    EVENT_LEADER,       /* Partitions went from broker `from` to `to`; -1: nobody. */
    EVENT_UNCLEAN,      /* The same, but `to` may lack acknowledged records. */
    EVENT_ISR_LEFT,     /* `to` is not in sync with them any more... */
    EVENT_ISR_JOINED,   /* ...and now it is. */
    EVENT_CREATED,      /* Topics. */
    EVENT_DELETED,
    EVENT_TYPES,
};

struct happening {   /* Not `event`, which is a word of the shell. */
    int64_t wall_ms; /* When the last one of them happened. */
    enum event_type type;
    int32_t from, to, number;
    int32_t count; /* Of topics or partitions; the first one is: */
    char subject[EVENT_SUBJECT];
};

struct events {
    struct happening list[EVENTS_KEPT]; /* A ring. */
    uint32_t count;                     /* In all. */
    uint64_t isr_shrinks, isr_expands;  /* Of partitions that this node leads. */
    uint64_t unclean_elections;         /* Of all. */
};

const char *event_type_name(enum event_type type);
void events_note(struct events *events, const struct happening *event);
/* What the record changes; the image does not have it yet. */
void events_on_record(struct events *events, const struct image *image, int32_t node_id,
                      const struct meta_record *record, int64_t wall_ms);
void events_print(const struct events *events, struct buf *out); /* A list in JSON, the latest one first. */

#endif
