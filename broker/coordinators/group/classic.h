/*
 * classic.h - a group as the classic protocol has it: the coordinator brings members together, one of
 * them decides who reads what.
 *
 *                first member       all are back, or time is up      the leader's assignment
 *     EMPTY ------------> PREPARING ------------> COMPLETING ------------> STABLE
 *       ^                  ^     |                    |                       |
 *       +------------------|-----+ nobody came        |                       |
 *                          +--------------------------+-----------------------+
 *                             a member joins, leaves, is silent or changes its wishes
 *
 * Requests wait inside: JoinGroup until the members are together, SyncGroup until the leader has spoken.
 * SPEC: KIP-62 (rebalance time-out), KIP-345 (static members), KIP-394 (member ids), KIP-814.
 */
#ifndef BROKER_GROUP_CLASSIC_H
#define BROKER_GROUP_CLASSIC_H

#include "broker/base/net/conn.h"
#include "broker/coordinators/group/subscription.h"
#include "messages.h"

struct group;
struct groups;

enum classic_state { CLASSIC_EMPTY, CLASSIC_PREPARING, CLASSIC_COMPLETING, CLASSIC_STABLE };

struct classic_protocol {
    char *name;
    struct buf metadata; /* The client's own; for consumers a consumer_protocol_subscription. */
};
typedef VEC(struct classic_protocol) protocol_list; /* The one that a member likes best first. */

void protocols_add(protocol_list *protocols, struct str name, struct bytes metadata);
void protocols_clear(protocol_list *protocols);
size_t protocols_room(const protocol_list *protocols); /* The memory that they take, see room.h. */

struct classic_member {
    struct group *group;
    char *id, *instance_id; /* The latter NULL: not a static member. */
    char *client_id, *client_host;
    int32_t session_ms, rebalance_ms;
    protocol_list protocols;
    struct buf assignment;
    struct request *join, *sync; /* That wait. */
    struct timer session;
    size_t counted; /* See room.h. */
    bool pending;   /* It got an id and has not come back with it yet. */
    bool is_new;    /* Has not been in a generation. */
    bool synced;    /* Has asked for its assignment in this generation. */
};

struct classic {
    enum classic_state state;
    int64_t since_ms; /* Since 1970. */
    int32_t generation;
    char *protocol_type; /* "consumer", "connect" ...; NULL: only offsets were ever committed. */
    char *protocol;      /* Of the present generation. */
    struct classic_member *leader;
    struct map members;   /* Id -> struct classic_member, the pending ones too. */
    struct map instances; /* Instance id -> struct classic_member */
    struct timer phase;   /* The end of a join phase, or of the wait for SyncGroups. */
    bool first_phase;     /* Came from EMPTY: it waits a little for more members. */
    bool more_came;
    int64_t delay_ms, delay_left_ms;
};

void classic_init(struct group *group);
void classic_free(struct group *group);          /* Answers whoever waits: the coordinator has moved. */
int32_t classic_size(const struct group *group); /* Without the pending ones. */

/* Each answers the request, perhaps later. */
void classic_join(struct groups *groups, struct request *request);
void classic_sync(struct groups *groups, struct request *request);
int16_t classic_heartbeat(struct groups *groups, const struct heartbeat_request *request);

struct leaver {
    struct str member_id, instance_id, reason;
};
/* `group` NULL: there is none. If a member has left, classic_after_leave() must be called once. */
int16_t classic_leave(struct group *group, const struct leaver *leaver);
void classic_after_leave(struct group *group);
void classic_leave_all(struct group *group, int16_t error); /* The group goes on in another form. */

/* Is this member, with this instance id, in the group? Also says that it lives. */
int16_t classic_check_member(struct group *group, struct str member_id, struct str instance_id);
/* The same with what classic_find() has said. */
int16_t classic_check_found(const struct group *group, const struct classic_member *member,
                            struct str instance_id);
void classic_heard(struct classic_member *member);
/* The metadata of the chosen protocol; {NULL, 0}: none. */
struct bytes classic_metadata(const struct group *group, const struct classic_member *member);
void classic_add_topics(const struct group *group, struct read_topics *topics);

void classic_record(struct group *group); /* Puts the record of the group as it is. */
void classic_replay(struct group *group, const struct group_metadata_value *value);
void classic_loaded(struct group *group);

#endif
