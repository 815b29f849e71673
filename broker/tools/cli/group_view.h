/*
 * group_view.h - a consumer group as its coordinator describes it, whichever protocol its members speak.
 */
#ifndef BROKER_CLI_GROUP_VIEW_H
#define BROKER_CLI_GROUP_VIEW_H

#include "broker/front/operations/groups.h"
#include "broker/tools/client/client.h"

struct group_view {
    struct client *client;
    struct arena arena; /* For all that the view holds. */
    const char *name;
    int32_t coordinator;
    struct described_group described;
    struct str error_message; /* What the coordinator said with the last error about a share group. */
    struct map
        topics; /* Its keys are the group's topics, in the order in which the coordinator named them. */
};

/* Finds the coordinator alone; ends the command when there is none. */
void group_view_find(struct group_view *view, struct client *client, const char *name);
/* Describes the group. Yields Kafka's error. Free it in any case. */
int16_t group_view_look(struct group_view *view, struct client *client, const char *name);
/* The same for a share group, and for any type: the one above finds only classic and consumer groups. */
int16_t group_view_look_shared(struct group_view *view, struct client *client, const char *name);
int16_t group_view_look_any(struct group_view *view, struct client *client, const char *name);
/* Fetches the offsets, and fills `topics` and the group's partitions and assignments. Returns Kafka's error.
 */
int16_t group_view_offsets(struct group_view *view);
void group_view_free(struct group_view *view);

#endif
