/*
 * group_view.h - a consumer group as its coordinator describes it, whichever protocol its members speak.
 */
#ifndef BROKER_CLI_GROUP_VIEW_H
#define BROKER_CLI_GROUP_VIEW_H

#include "broker/client/client.h"

struct group_place {
    struct str topic;
    int32_t partition;
};

struct group_places {
    struct group_place *items;
    int32_t count;
};

struct group_member {
    struct str id, instance, client, host;
    int32_t epoch;                  /* -1: the group is a classic one. */
    int8_t type;                    /* 0: speaks the classic protocol; 1: the newer one; -1: not known. */
    struct group_places has, wants; /* The latter: what it shall have. Only in groups that are not classic. */
};

struct group_view {
    struct client *client;
    struct arena arena; /* For all that the view holds. */
    const char *name;
    int32_t coordinator;
    bool classic;
    struct str state, assignor, protocol; /* The last: "consumer", or what else a classic group is for. */
    struct str history;                   /* Why it shared anew, a line each. */
    int32_t epoch, assignment_epoch;      /* -1: the group is a classic one. */
    struct group_member *members;
    int32_t member_count;
    bool shared; /* It is a share group. */
    /* Of one, after group_view_offsets(): how many records are not done with, which offsets do not tell. */
    const struct describe_share_group_offsets_response_group *starts;
};

/* Finds the coordinator alone; ends the command when there is none. */
void group_view_find(struct group_view *view, struct client *client, const char *name);
/* Describes the group. Yields Kafka's error. Free it in any case. */
int16_t group_view_look(struct group_view *view, struct client *client, const char *name);
/* The same of a share group, or of a Streams application: the one above finds neither. */
int16_t group_view_look_shared(struct group_view *view, struct client *client, const char *name);
int16_t group_view_look_streams(struct group_view *view, struct client *client, const char *name);
/*
 * All that it has committed, or of a share group from where on records are not all done with. NULL: it cannot
 * be told, and `error` says why.
 */
const struct offset_fetch_response_group *group_view_offsets(struct group_view *view, int16_t *error);
void group_view_free(struct group_view *view);

#endif
