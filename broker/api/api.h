/*
 * api.h - Kafka's requests: which ones this broker answers, in which versions, and who does it.
 *
 * ONE TABLE (api.c) says for each API the versions, the listeners it is served on, and whether a broker
 * passes it on to the controller. ApiVersions is answered from the same table, so what is advertised is
 * what is there. One handler or a small family of them stands in each file of this folder.
 */
#ifndef BROKER_API_API_H
#define BROKER_API_API_H

#include "broker/node/node.h"

void api_init(struct node *node);
void api_free(struct node *node);
bool api_must_wait(const struct request *last, int16_t key); /* The server's callbacks. */
void api_on_request(struct request *request);
void api_settle(struct node *node);
void api_on_metadata(struct node *node, const struct meta_record *record);

struct api {
    int16_t key;
    int16_t min, max;   /* Served and advertised... */
    int16_t advertised; /* ...but from here on, where clients judge by it (KAFKA-18659). */
    uint8_t on;         /* ON_BROKER, ON_CONTROLLER */
    void (*handle)(struct node *node, struct request *request);
};
enum { ON_BROKER = 1, ON_CONTROLLER = 2 };
extern const struct api apis[];
extern const size_t api_count;

/* ---- controller side: answers once everything that was decided is committed (decide.c) ---- */
/* `spread`: and known to all living brokers, or three seconds have passed. Whoever asks one of them next
 * finds what he has just been told. */
void reply_when_committed(struct node *node, struct request *request, const void *response, bool spread);

void handle_api_versions(struct node *node, struct request *request);
void handle_metadata(struct node *node, struct request *request);
void handle_describe_cluster(struct node *node, struct request *request);
void handle_describe_topic_partitions(struct node *node, struct request *request);
void handle_produce(struct node *node, struct request *request);
void handle_fetch(struct node *node, struct request *request);
void handle_list_offsets(struct node *node, struct request *request);
void handle_offset_for_leader_epoch(struct node *node, struct request *request);
void handle_init_producer_id(struct node *node, struct request *request);
void handle_find_coordinator(struct node *node, struct request *request);
void handle_join_group(struct node *node, struct request *request);
void handle_sync_group(struct node *node, struct request *request);
void handle_heartbeat(struct node *node, struct request *request);
void handle_leave_group(struct node *node, struct request *request);
void handle_describe_groups(struct node *node, struct request *request);
void handle_list_groups(struct node *node, struct request *request);
void handle_delete_groups(struct node *node, struct request *request);
void handle_consumer_group_heartbeat(struct node *node, struct request *request);
void handle_consumer_group_describe(struct node *node, struct request *request);
void handle_offset_commit(struct node *node, struct request *request);
void handle_txn_offset_commit(struct node *node, struct request *request);
void handle_offset_fetch(struct node *node, struct request *request);
void handle_offset_delete(struct node *node, struct request *request);
void handle_init_transactional_id(struct request *request);
void handle_add_partitions_to_txn(struct node *node, struct request *request);
void handle_add_offsets_to_txn(struct node *node, struct request *request);
void handle_end_txn(struct node *node, struct request *request);
void handle_write_txn_markers(struct node *node, struct request *request);
void handle_describe_transactions(struct node *node, struct request *request);
void handle_list_transactions(struct node *node, struct request *request);
void handle_streams_group_heartbeat(struct node *node, struct request *request);
void handle_streams_group_describe(struct node *node, struct request *request);
void handle_share_group_heartbeat(struct node *node, struct request *request);
void handle_share_group_describe(struct node *node, struct request *request);
void handle_describe_share_group_offsets(struct node *node, struct request *request);
void handle_alter_share_group_offsets(struct node *node, struct request *request);
void handle_delete_share_group_offsets(struct node *node, struct request *request);
void handle_share_fetch(struct node *node, struct request *request);
void handle_share_acknowledge(struct node *node, struct request *request);
void handle_initialize_share_group_state(struct node *node, struct request *request);
void handle_read_share_group_state(struct node *node, struct request *request);
void handle_write_share_group_state(struct node *node, struct request *request);
void handle_delete_share_group_state(struct node *node, struct request *request);
void handle_read_share_group_state_summary(struct node *node, struct request *request);
void handle_describe_client_quotas(struct node *node, struct request *request);
void handle_describe_acls(struct node *node, struct request *request);
void handle_create_acls(struct node *node, struct request *request);
void handle_delete_acls(struct node *node, struct request *request);
void handle_describe_user_scram_credentials(struct node *node, struct request *request);
void handle_alter_user_scram_credentials(struct node *node, struct request *request);
void handle_create_delegation_token(struct node *node, struct request *request);
void handle_renew_delegation_token(struct node *node, struct request *request);
void handle_expire_delegation_token(struct node *node, struct request *request);
void handle_describe_delegation_token(struct node *node, struct request *request);
void handle_get_telemetry_subscriptions(struct node *node, struct request *request);
void handle_push_telemetry(struct node *node, struct request *request);
void handle_sasl_handshake(struct node *node, struct request *request);
void handle_sasl_authenticate(struct node *node, struct request *request);
void handle_alter_client_quotas(struct node *node, struct request *request);
void handle_describe_configs(struct node *node, struct request *request);
void handle_list_config_resources(struct node *node, struct request *request);
void handle_describe_log_dirs(struct node *node, struct request *request);
void handle_alter_replica_log_dirs(struct node *node, struct request *request);
void handle_delete_records(struct node *node, struct request *request);
void handle_describe_producers(struct node *node, struct request *request);

void handle_create_topics(struct node *node, struct request *request);
void handle_delete_topics(struct node *node, struct request *request);
void handle_create_partitions(struct node *node, struct request *request);
void handle_alter_configs(struct node *node, struct request *request);
void handle_incremental_alter_configs(struct node *node, struct request *request);
void handle_elect_leaders(struct node *node, struct request *request);
void handle_alter_reassignments(struct node *node, struct request *request);
void handle_list_reassignments(struct node *node, struct request *request);
void handle_update_features(struct node *node, struct request *request);
void handle_unregister_broker(struct node *node, struct request *request);
void handle_broker_registration(struct node *node, struct request *request);
void handle_controller_registration(struct node *node, struct request *request);
void handle_broker_heartbeat(struct node *node, struct request *request);
void handle_alter_partition(struct node *node, struct request *request);
void handle_assign_replicas_to_dirs(struct node *node, struct request *request);
void handle_allocate_producer_ids(struct node *node, struct request *request);

/* ---- shared by handlers ---- */

/*
 * Where a client that came over this connection reaches a broker: by the same listener. Without a configured
 * address it is told the one of this node that it has just reached. false: `broker` is NULL or not there.
 */
bool broker_endpoint(const struct node *node, const struct conn *conn, const struct meta_broker *broker,
                     struct endpoint *endpoint);
/* Parts of several answers, which have generated types of this very layout. */
struct leader_hint {
    int32_t leader_id, leader_epoch;
};
struct leader_endpoint {
    int32_t node_id;
    struct str host;
    int32_t port;
    struct str rack;
};
struct leader_endpoints {
    struct leader_endpoint *items;
    int32_t count;
};
/* Tells a client that asked the wrong broker who leads, and where that is. Its connection must be there. */
void hint_leader(struct node *node, struct request *request, const struct meta_partition *partition,
                 struct leader_hint *current, struct leader_endpoints *endpoints);
#define HINT_LEADER(node, request, partition, result, response)                                        \
    do {                                                                                               \
        _Static_assert(sizeof(result)->current_leader == sizeof(struct leader_hint) &&                 \
                           sizeof *(response)->node_endpoints.items == sizeof(struct leader_endpoint), \
                       "another layout");                                                              \
        hint_leader(node, request, partition, (struct leader_hint *)(void *)&(result)->current_leader, \
                    (struct leader_endpoints *)(void *)&(response)->node_endpoints);                   \
    } while (0)
/* Why this broker does not have a partition: it is elsewhere, or nowhere. */
static inline int16_t absent_error(const struct topic *topic, int32_t index)
{
    return topic_partition(topic, index) ? KE_NOT_LEADER_OR_FOLLOWER : KE_UNKNOWN_TOPIC_OR_PARTITION;
}
/* Asks the controller to create topics that a client expects to be there; NULL: this broker needs them
 * itself. */
void create_topics_for(struct node *node, const struct request *client,
                       struct create_topics_request *request);
void create_missing_topics(struct node *node, const struct request *client, const struct str *names,
                           int32_t count);
void create_ledger_topic(struct node *node); /* Of share groups, by the first who needs it. */
void unmade_free(struct node *node);
/* Gives an id to a producer when one is at hand; otherwise `ready` is called later. */
void take_producer_id(struct node *node, void (*ready)(void *context, int64_t id), void *context);
/* The shard that looks after this group, or why there is none here. */
struct groups;
struct group;
enum { GROUP_ID_MAX = 1024 }; /* Each record about a group, a member or an offset has it. */
struct str rebalance_history(const struct group *group, struct request *request);
int16_t find_groups(struct node *node, struct str group_id, struct groups **groups);
/* The same for a type of groups that the whole cluster has to know first, see group_type(). */
int16_t find_groups_of(struct node *node, const char *type, struct str group_id, struct groups **groups);
struct found_group {
    const struct group *group; /* NULL: it cannot be described, and why: */
    int16_t error;
    struct str why;
};
struct found_group find_described(struct request *request, const char *type, struct str group_id);
/* As an array of what is said of a topic in answers: several types have the same shape, and so it yields
 * none. */
struct partition_set;
void *name_partitions(const struct node *node, const struct partition_set *set, struct arena *arena,
                      int32_t *count);

/* ---- envelope.c ---- */
void handle_envelope(struct node *node, struct request *request);
/* Like channel_call(), in the name of a client. ERR_INVALID: the controller does not trust this broker. */
void call_controller_for(const struct request *client, const struct call *call, const void *body);
/* Lets the controller answer, as soon as there is one. */
void forward(struct request *request);
void retries_free(struct node *node);
/*
 * A client that gave up may have asked another broker meanwhile, and have gone on from there: a deletion that
 * came late would hit the topic that he has created anew.
 */
bool forward_is_wanted(const struct call *call);

/* ---- access.c ---- */
/* Is this request as a whole allowed? If not, it is answered. Ask only when an authorizer is configured. */
bool access_granted(struct request *request);
bool access_is_known(int16_t key); /* Do we know what a request needs? */
/* Answers with an error for all of it. */
void request_refuse(struct request *request, int16_t error, struct str why);
struct acl_who request_who(const struct request *request);
bool may_by_acls(const struct request *request, enum acl_operation operation, enum acl_resource resource,
                 struct str name, bool quiet);
int16_t access_error(enum acl_resource resource);
/* May whoever asks this do that? true at once when no authorizer is configured. */
static inline bool may(const struct request *request, enum acl_operation operation,
                       enum acl_resource resource, struct str name)
{
    const struct node *node = request->server->owner;
    return !node->view.acl_rules.on || may_by_acls(request, operation, resource, name, false);
}
/* The same for what he has not asked for by name: that he may not is nothing to tell the operator. */
static inline bool may_quietly(const struct request *request, enum acl_operation operation,
                               enum acl_resource resource, struct str name)
{
    const struct node *node = request->server->owner;
    return !node->view.acl_rules.on || may_by_acls(request, operation, resource, name, true);
}
/* The error for whoever may not do it; KE_NONE: he may. */
static inline int16_t check_access(const struct request *request, enum acl_operation operation,
                                   enum acl_resource resource, struct str name)
{
    return may(request, operation, resource, name) ? KE_NONE : access_error(resource);
}
/* Of a topic that is given by its id if `name` is empty. Nothing is known of an id that nobody has: KE_NONE.
 */
int16_t check_topic_access(const struct request *request, enum acl_operation operation, struct str name,
                           struct uuid id);
static inline bool may_describe(const struct request *request, const char *topic)
{
    const struct node *node = request->server->owner;
    return !node->view.acl_rules.on || may_by_acls(request, ACL_DESCRIBE, ACL_TOPIC, str_of(topic), true);
}
bool may_write_somewhere(const struct request *request); /* What an idempotent producer needs. */
/* For clients that ask for `authorized operations`: a bit for each that he may do. */
int32_t operations_on(const struct request *request, enum acl_resource resource, struct str name);

/* ---- local_configs.c ---- */
struct describe_configs_request_resource;
struct describe_configs_response_result;
void describe_loggers(const struct node *node, const struct describe_configs_request_resource *asked,
                      struct arena *arena, struct describe_configs_response_result *result);
/* Is it about nothing but the levels of this node's log? Then any controller does it, too. */
bool local_configs_alone(const struct request *request);
/* Does what only this broker can do. true: that was all, and the request is answered. */
bool local_configs_take(struct request *request);
/* The whole answer, once the controller has given its part, `others`. */
const void *local_configs_join(struct request *request, const void *others);

/* ---- telemetry.c ---- */
/* Is it about what clients have sent of themselves? Then that is the answer. */
bool clients_describe(struct node *node, struct request *request);

/* ---- sasl.c ---- */
void sasl_greet(struct conn *conn); /* Somebody has come: does he have to prove who he is? */
/* Of a connection that needs SASL: may this be asked now? false: it has been dealt with. */
bool sasl_admits(struct request *request);

/* ---- refusals.c: of batches of idempotent producers. The log must be there. ---- */
struct offer {
    const struct partition *partition;
    struct record_batch batch;
    uint64_t conn; /* The number of the one that has brought it; 0: that is gone. */
};
void refusals_note(struct refusals *refusals, const struct offer *offer, int16_t error); /* Not appended. */
/* The error for one that is out of order. */
int16_t refusals_explain(struct refusals *refusals, const struct offer *offer);
/* The partition does not know its producer, and one that stands in front of it was refused and is to come. */
bool refusals_await_another(const struct refusals *refusals, const struct offer *offer);
/* It was refused before, and nothing that stands in front of it. */
bool refusals_is_back(const struct refusals *refusals, const struct offer *offer);
void refusals_free(struct refusals *refusals);

/* ---- astray.c; the requests must still have their connections ---- */

/* It gets NOT_LEADER_OR_FOLLOWER for this partition. */
void astray_note(struct node *node, const struct request *produce, const struct meta_partition *partition);
/* `out` describes the topic. Takes the leader out of the partitions for which this client is astray. */
void astray_redirect(struct node *node, const struct request *metadata, const struct topic *topic,
                     struct metadata_response_topic *out);
void astray_free(struct node *node);

/* ---- tokens.c ---- */
/* Is it about delegation tokens, and he cannot have any? Then that is the answer. */
bool tokens_refuse(struct request *request);

/* ---- seekers.c ---- */
enum { SEEK_MS = 250 };   /* For another leader or coordinator. */
enum { TOPIC_MS = 5000 }; /* For a busy cluster to make a topic. */
struct seeking {
    bool (*is_settled)(const struct node *node, const struct request *request);
    void (*answer)(struct node *node, struct request *request);
    int32_t patience_ms;
    bool restless; /* It may be settled without news of metadata. */
};
/* Answers as soon as it is settled, or before long all the same. */
void seek(struct node *node, struct request *request, const struct seeking *what);
void seekers_settle(struct node *node);
void seekers_free(struct node *node);

/* ---- loading.c ---- */
/* true: this key's coordinator still reads its log; `handle` is called when it has, or before long. */
bool loads_first(struct node *node, struct request *request, enum coordinator_type type, struct str key,
                 void (*handle)(struct node *node, struct request *request));

/* ---- txn_list.c ---- */
void listings_settle(struct node *node);
void listings_free(struct node *node);

/* ---- quotas.c ---- */
struct rate *request_quota(struct node *node, const struct request *request, enum quota_kind kind);
/* For one that may have lost its connection, and with it the name of its user. */
struct rate *request_quota_as(struct node *node, const struct request *request, struct str user,
                              enum quota_kind kind);
/* Counts what a client used. Yields for how many milliseconds he has to pause: the answer has to say it. */
int32_t throttle(struct node *node, const struct request *request, enum quota_kind kind, double amount);
/* Of QUOTA_REQUEST: the time since `begin_ns`, by env_now_ns(). */
void charge_time(struct node *node, struct rate *rate, int64_t begin_ns);
/* For one answer to a consumer. More than his quota saves up would only make the pause longer. */
int64_t fetch_bytes_max(struct node *node, const struct request *request);
void throttle_reply(struct request *request, void *response); /* The server's callback. */
void throttle_connection(struct conn *conn);

/* ---- txn_guard.c ---- */
struct txn_producer_id {
    int64_t id;
    int16_t epoch;
};
struct txn_guard_how {
    struct str txn_id; /* Of the request that waits. */
    struct txn_producer_id producer;
    bool add; /* Otherwise the client has done that, and it is only checked. */
};
struct txn_guard {    /* A write that waits until the coordinator has the partition in the transaction. */
    struct list link; /* First. The owner may unlink it. */
    void (*go)(struct txn_guard *guard, int16_t error);
    struct txn_producer_id producer; /* For txn_guard.c, and so the next. */
    struct str txn_id;
    bool add;
};
/*
 * Must this write ask first? Not when the transaction is open here and nobody stands in line.
 * `optional`: it need not be open either, if transaction.partition.verification.enable is off.
 */
bool txn_guard_needed(const struct node *node, const struct partition *partition,
                      struct txn_producer_id producer, bool optional);
/* May call back at once. */
void txn_guard(struct node *node, struct partition *partition, const struct txn_guard_how *how,
               struct txn_guard *guard);
void txn_guard_on_marker(struct node *node, const struct partition *partition, int64_t producer_id);

/* ---- offsets.c ---- */
void offsets_init(struct node *node);
void offsets_free(struct node *node);

/* ---- fetch.c ---- */
int32_t fetch_replica(const struct request *request); /* As which broker it wants to copy; < 0: as none. */
void reviews_init(struct node *node);
void line_init(struct node *node);
void line_settle(struct node *node);
void line_free(struct node *node); /* When there are no connections any more. */
void fetch_init(struct node *node);
void fetch_free(struct node *node);
void fetch_conn_closed(const struct conn *conn);
void fetch_settle(struct node *node);
/* Share groups' readers, in share_sessions.c. */
void sharing_init(struct node *node);
void sharing_free(struct node *node);
void sharing_settle(struct node *node);
void sharing_conn_closed(struct conn *conn);
/* Has the broker been out of service for less than a session? Then clients still hear of it. */
bool broker_is_listed(const struct node *node, const struct meta_broker *broker);

#endif
