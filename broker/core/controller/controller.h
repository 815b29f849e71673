/*
 * controller.h - the one node that decides for the cluster: topics, leaders, who is alive.
 *
 * DECIDE, APPEND, REPLAY. An operation looks at the image, refuses or decides, and each decision is a
 * record: it is applied to the controller's own image at once, so that the next operation sees it, and
 * collected for the metadata log. What an operation decided is appended as one batch, all or nothing.
 * Nobody is answered before the batch is committed. A controller that loses the quorum is thrown away
 * with its image, and so everything that was not committed is undone (R10).
 *
 * PURE: time comes in, records go out. SPEC: KIP-631, KIP-841, KIP-966; invariants M2 to M5, P7, P12.
 */
#ifndef BROKER_CONTROLLER_CONTROLLER_H
#define BROKER_CONTROLLER_CONTROLLER_H

#include "broker/base/metadata/settings.h"
#include "common/logger.h"
#include "common/prng.h"
#include "common/rate.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "protocol/record_batch.h"

typedef struct broker_heartbeat_request_idle_log idle_log;

/* What is known of a broker beyond its registration; a new controller starts with fresh sessions. */
struct live_broker {
    int32_t id;
    int64_t heard_ms;
    bool waits; /* Its last report is not answered yet, and it sends none before: that is no silence. */
    int64_t applied_offset; /* How much of the metadata it has... */
    int64_t fenced_offset;  /* ...and must have to be in service again: the record that says it is not. */
    bool cut_off;       /* The connection over which it reported has closed, and no report has come since. */
    bool met;           /* It has registered with this very controller, or reported to it. */
    int64_t reached_ms; /* When another broker last reported that it reaches this one; 0: never. */
    struct uuid rejected_for; /* For restored.c: the topic or directory that was logged last. */
    int64_t place;            /* See policies/places.h. 0: it has sent this controller no heartbeat. */
    bool has_new_listeners;   /* It has registered with others, while the level recorded no places. */
    bool has_full_disk;       /* By its last heartbeat, it has no room for deleted topics. */
    /* In directories.c: */
    int64_t stamps[BROKER_DIRECTORIES_MAX]; /* As reported, in the order of its registration; 0: none. */
    int64_t stamps_recorded_ms;
    /* In recovery.c: */
    idle_log *told;   /* By its last report... */
    struct map logs;  /* ...and the same by topic id and index. */
    int64_t stuck_ms; /* Since when it is behind with the metadata, and gets no further; or 0. */
    bool mute;        /* Its version does not tell of logs. */
    /* In silence.c: */
    int64_t seen_ms;   /* Its last sign of life of any kind. */
    int64_t proved_ms; /* The same, but no pardon counts as one. */
    bool asked;        /* Whether it is there, and it has not answered... */
    int64_t asked_ms;  /* ...since then. */
    bool hung;         /* Therefore it was fenced. */
    int alarms;        /* How often it was back soon... */
    int64_t alarm_ms;  /* ...and when it last was. */
    int64_t early_ms;  /* See controller_expects(). */
};

struct controller {
    const struct policy *const *policies; /* See policy.h. NULL ends the array. */
    const struct logger *logger;
    struct settings settings; /* Its image is the one below. */
    struct image *image;
    struct prng prng;
    int64_t session_ms;
    int64_t hang_ms; /* broker.hang.timeout.ms; 0: only whole sessions count. */
    struct map live;
    struct map looks;            /* topic_look() -> how many topics of the image have it. */
    struct batch_writer decided; /* Records of the operation in hand. */
    bool review_due;             /* A setting may have changed that says who may lead. */
    unsigned retired_told;       /* A bit for each setting that controller_tell_retired() has named. */
    int64_t balance_ms;          /* When leaders were last balanced. */
    int64_t tokens_ms;           /* When delegation tokens were last looked through. */
    int64_t rules_ms;            /* When the cluster's rules were last reviewed. */
    int64_t logins_due_ms;       /* When login configs are compared without the missing reports, or 0. */
    bool has_seen_older_node;    /* A node was registered with a release before CAIRN_NODE_CHECKS. */
    int64_t restart_ms;     /* When it began, if its node has known no leader since its start; otherwise 0. */
    bool has_probed_absent; /* See controller_absent_are_due(). */
    int64_t report_ms;      /* When any broker reported last. */
    int64_t wall_ms;        /* Stamps the records. */
    int64_t cut_ahead_ms;   /* Added to that for the times that a restore compares. */
    bool wall_is_doubted;   /* Other nodes do not confirm that it is so late. */
    struct id_list voters;  /* Nodes of the quorum: they have settings, and need not be brokers. */
    struct id_list down_voters; /* Those that have not fetched for a while. */
    struct holding {            /* For policies/store_holds.h. */
        bool has_heartbeat;     /* A broker has told this controller its place. */
        int64_t agreed_ms;      /* The nodes agree that this time has come; 0: they agree on none. */
        int64_t move_until_ms;  /* The end of the holds that it can still take back, or 0. */
        int64_t early_until_ms; /* The same for deletions before the first heartbeat. */
        int64_t reviewed_ms;    /* By the monotonic clock. */
    } holds;
    struct deleting {        /* For policies/deleted_topics.h. */
        int64_t stamp_ms;    /* The time of a deletion: no node's clock is known to be later. */
        int64_t expiry_ms;   /* The time by which one expires: the nodes agree that it has come. */
        int64_t reviewed_ms; /* By the monotonic clock. */
        struct str user;     /* Who sent the request in hand. */

        /* For policies/deleted_acls.h. */
        struct acl_who client;  /* The sender again, with the node's rules. All zero outside a request. */
        bool was_denied;        /* The request in hand lacks a right of the time of a deletion. */
        size_t acl_bytes;       /* How much is stored; 0: it has to be counted. */
        uint64_t swept_version; /* One more than the image's topics_version at the last sweep. */
    } deletions;
    struct allowance {     /* Of whoever asks, in partitions that come or go. */
        struct rate *rate; /* NULL: there is no limit. */
        int64_t now_ms;
        bool strict; /* He understands it when he is refused something. */
    } allowance;
    struct asker { /* The same one. All zero: there is no authorizer. */
        bool (*may)(const void *who, enum acl_operation operation, enum acl_resource resource,
                    struct str name, bool quiet);
        const void *who;
    } asker;
    bool serves_super_user; /* super.users names whoever asks, with or without an authorizer. */
    struct observer {       /* Is shown each record that is decided for that request. All zero: nobody is. */
        void (*decided)(const void *who, const struct meta_record *record);
        const void *who;
    } observer;
};

/* What one request decides has to fit into one batch of the log. To be asked for each item that can become
 * much more than it took to name it. */
static inline bool controller_is_full(const struct controller *controller)
{
    return controller->decided.records.size >= 16 * 1024 * 1024;
}
#define TOO_MUCH_TEXT "Unable to perform excessively large batch operation."

static inline bool controller_may(const struct controller *controller, enum acl_operation operation,
                                  enum acl_resource resource, struct str name)
{
    return !controller->asker.may ||
           controller->asker.may(controller->asker.who, operation, resource, name, false);
}

/* The same where it is only one of several ways to a right: it is no news that he lacks it. */
static inline bool controller_may_quietly(const struct controller *controller, enum acl_operation operation,
                                          enum acl_resource resource, struct str name)
{
    return !controller->asker.may ||
           controller->asker.may(controller->asker.who, operation, resource, name, true);
}

/* Clones `image`, which must have all records of earlier epochs. */
struct controller *controller_new(const struct policy *const *policies, const struct image *image,
                                  const struct config *config, int32_t node_id, const struct logger *logger,
                                  uint64_t seed, int64_t now_ms);
void controller_free(struct controller *controller);

/* Makes `record` true here and puts it into the batch in hand. */
void controller_decide(struct controller *controller, const struct meta_record *record);
/* Decides one setting that was checked; a null value takes it back. */
void controller_set_config(struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value);
/* The same, unless it has that value already. Returns whether it has decided. */
bool controller_update_config(struct controller *controller, int32_t type, struct str name, struct str key,
                              struct str value);
/* Takes back each setting of a resource whose key begins with `prefix`. */
void controller_remove_configs(struct controller *controller, int32_t type, struct str name,
                               const char *prefix);
/*
 * The first records of a new cluster. `id` may be null: then it makes one from `random`. `levels`: of the
 * features[], one for each; NULL: what features[] says.
 */
void controller_found_cluster(struct controller *controller, struct str id, const uint8_t random[16],
                              const int16_t *levels);

/* ---- brokers.c, decommission.c, signers.c ---- */
int16_t controller_register(struct controller *controller, const struct broker_registration_request *request,
                            int64_t now_ms, int64_t *epoch);
int16_t controller_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request,
                             int64_t now_ms, struct broker_heartbeat_response *response);
/* The answer to a broker's report has to wait for a commit, or has left by now. */
void controller_keeps_waiting(struct controller *controller, int32_t id, bool waits, int64_t now_ms);
int16_t controller_unregister(struct controller *controller, int32_t id);
/* UnregisterBroker. It is rejected while the broker has the only replica of a partition. */
void decommission_unregister(struct controller *controller, const struct unregister_broker_request *request,
                             struct arena *arena, struct unregister_broker_response *response);
/* Before a node's registration is replaced by that of `incarnation`, or removed (UUID_ZERO). */
void controller_note_signer(struct controller *controller, int32_t node_id, struct uuid incarnation);
void controller_cut_off(struct controller *controller, int32_t id);
/* Its replica of this partition lacks the log that it had. true: `next` has changed. */
bool controller_note_blank(struct controller *controller, struct meta_partition *next, int32_t id);
/* Its process has ended, or it was silent for a session: `why` says which. */
void controller_fence(struct controller *controller, int32_t id, const char *why);
void controller_tick(struct controller *controller, int64_t now_ms);
int64_t controller_deadline(const struct controller *controller);

/* ---- silence.c ---- */
void controller_hears(struct controller *controller, int32_t id, int64_t now_ms); /* A sign of life. */
/* Its metadata fetches come `early_ms` sooner than is usual, so it is probed that much sooner. */
void controller_expects(struct controller *controller, int32_t id, int64_t early_ms);
/* It has owed this very node an answer since then. */
void controller_misses(struct controller *controller, int32_t id, int64_t since_ms);
/* This node slept itself, or may be cut off: up to now nobody was silent. */
void controller_pardon(struct controller *controller, int64_t now_ms);
/* It did nothing itself for a while, and heard nobody: all sessions begin anew. */
void controller_slept(struct controller *controller, int64_t now_ms);
/* Who is to be asked whether he is there, once each; -1: nobody, any more. */
int32_t controller_whom_to_ask(struct controller *controller, int64_t now_ms);
/* He was asked, and will be fenced unless he is heard. */
bool controller_awaits_answer(const struct controller *controller, int32_t id);
/* After an outage, is it time to probe the brokers that have not been heard? It says so once. */
bool controller_absent_are_due(struct controller *controller, int64_t now_ms);
bool controller_is_absent(const struct controller *controller, int32_t id);
/* Is this broker to register again later, when the absent ones are fenced? */
bool controller_defers_registration(struct controller *controller, int32_t id, int64_t now_ms);
void controller_fence_hanging(struct controller *controller, int64_t now_ms);
int64_t controller_silence_deadline(const struct controller *controller); /* INT64_MAX: none. */

/*
 * Takes a broker that is about to end, or has no room, out of the ISR if somebody else is there to take over.
 * true: `next` is to be settled.
 */
bool controller_hand_over(struct controller *controller, struct meta_partition *next, int32_t id);

/* ---- partitions.c ---- */
enum election { ELECT_NEEDED, ELECT_PREFERRED, ELECT_UNCLEAN };
/* Is it in service, with a disk that works? */
bool controller_can_lead(const struct controller *controller, const struct meta_partition *partition,
                         int32_t id);
/* The same, and it is not blank. */
bool controller_is_able(const struct controller *controller, const struct meta_partition *partition,
                        int32_t id);
/*
 * Gives `next` a leader and its epochs and decides it, if it differs from what is there. The caller has
 * changed replicas or ISR; everything else follows from them. With a higher leader or partition epoch in
 * `next`, it gets a new one in any case.
 */
bool controller_settle(struct controller *controller, const struct topic *topic, struct meta_partition *next,
                       enum election how);
struct settling { /* For a caller that changes many partitions, and reads a topic's config once. */
    enum election how;
    int32_t min_isr; /* The topic's min_isr_config(). */
};
bool controller_settle_with(struct controller *controller, const struct topic *topic,
                            struct meta_partition *next, struct settling settling);
/*
 * After a change of settings. min.insync.replicas: where the replicas in sync now suffice, the leader commits
 * without those that left them, which are eligible no more. unclean.leader.election.enable: a partition that
 * has no leader may get one.
 */
void controller_review_leaders(struct controller *controller);
void controller_alter_partition(struct controller *controller, const struct alter_partition_request *request,
                                struct arena *arena, struct alter_partition_response *response);
void controller_assign_dirs(struct controller *controller,
                            const struct assign_replicas_to_dirs_request *request, struct arena *arena,
                            struct assign_replicas_to_dirs_response *response);
void controller_elect(struct controller *controller, const struct elect_leaders_request *request,
                      struct arena *arena, struct elect_leaders_response *response);
/* Elects preferred leaders. Returns true if it has left some brokers for another call. */
bool controller_balance(struct controller *controller);

/* ---- recovery.c ---- */
void controller_note_logs(struct live_broker *live, const struct broker_heartbeat_request *request);
void controller_forget_logs(struct live_broker *live);
/* Holds the elections that may have waited for what it has told, or for somebody who has gone since. */
void controller_review_logs(struct controller *controller, const struct live_broker *live);
/* Is a replica about to tell how its log ends? */
bool controller_awaits_logs(const struct controller *controller, const struct meta_partition *partition);
/* All that could lead have told that their logs are empty. */
bool controller_sees_no_records(const struct controller *controller, const struct meta_partition *partition);
/* As the broker has reported it for a partition without a leader, blank or not; NULL: it has not. */
const idle_log *controller_reported_log(const struct controller *controller,
                                        const struct meta_partition *partition, int32_t id);
bool controller_log_is_better(const idle_log *a, const idle_log *b);
/* `last` was the last to have everything, and is able to lead. Yields it, unless another one has more. */
int32_t controller_best_log(const struct controller *controller, const struct meta_partition *partition,
                            int32_t last);
/* Does a replica know that more was committed than the log of `leader` has? `partition` has no leader yet. */
bool controller_sees_loss(const struct controller *controller, const struct meta_partition *partition,
                          int32_t leader);

/* ---- topics.c, assignments.c, placement.c ---- */
void controller_create_topics(struct controller *controller, const struct create_topics_request *request,
                              struct arena *arena, struct create_topics_response *response);
void controller_delete_topics(struct controller *controller, const struct delete_topics_request *request,
                              int16_t version, struct arena *arena, struct delete_topics_response *response);
void controller_create_partitions(struct controller *controller,
                                  const struct create_partitions_request *request, struct arena *arena,
                                  struct create_partitions_response *response);
/* The rules of CreateTopics for a name, rights included. The topic `replaced`, which may be NULL, goes. */
int16_t controller_check_topic_name(const struct controller *controller, struct str name,
                                    const struct topic *replaced, struct arena *arena, struct str *message);
/* The rules of DeleteTopics other than rights. */
int16_t controller_check_deletable(const struct controller *controller, const struct topic *topic,
                                   struct str *message);
/* One topic of a CreatePartitions, without authorization, and also if it is mirrored. */
int16_t controller_add_partitions(struct controller *controller,
                                  const struct create_partitions_request *request,
                                  const struct create_partitions_request_topic *asked, struct arena *arena,
                                  struct str *message);
/* Fills `list` with the brokers. Returns why they are an INVALID_REPLICA_ASSIGNMENT, or NULL. */
const char *assignment_read(const struct image *image, const int32_t *ids, int32_t count, struct arena *arena,
                            struct id_list *list);
struct placement {
    int32_t first, partitions; /* Which partitions of a topic. */
    int32_t replicas;          /* Of each; not more than there are brokers. */
    int32_t start;             /* Where the walk begins: any number from 0 to the number of brokers - 1. */
};
/* Spreads partitions over brokers and their racks. Changes the order of `brokers`. */
void place_partitions(const struct meta_broker **brokers, int32_t count, const struct placement *how,
                      struct id_list *placed);
/* Picks `replicas` brokers for each partition from `first` on, spread over racks. NULL: good. */
const char *controller_place(struct controller *controller, int32_t first, int32_t partitions,
                             int32_t replicas, struct id_list *placed, struct arena *arena);

/* ---- reassign.c ---- */
void controller_reassign(struct controller *controller,
                         const struct alter_partition_reassignments_request *request, struct arena *arena,
                         struct alter_partition_reassignments_response *response);
void controller_list_reassignments(const struct image *image,
                                   const struct list_partition_reassignments_request *request,
                                   struct arena *arena,
                                   struct list_partition_reassignments_response *response);
/*
 * Starts, changes or cancels a move of the balancer's. `target` may keep replicas on unregistered brokers.
 * It must have the leader or another replica that the move began with, and all adding replicas in the ISR.
 * false: nothing is decided, because the partition would have too many replicas meanwhile.
 */
bool controller_move(struct controller *controller, const struct topic *topic, int32_t index,
                     const struct id_list *target, uint8_t reason);
/* Ends a reassignment whose new replicas are all in sync. */
void controller_finish_reassignment(struct meta_partition *next);

/* ---- configs.c ---- */
void controller_alter_configs(struct controller *controller, const struct alter_configs_request *request,
                              struct arena *arena, struct alter_configs_response *response);
void controller_change_configs(struct controller *controller,
                               const struct incremental_alter_configs_request *request, struct arena *arena,
                               struct incremental_alter_configs_response *response);
int64_t config_number(struct str value); /* Of a checked value; 0 for null. */
/* Is this a legal setting of a topic? `why` gets a text otherwise. */
int16_t controller_check_topic_config(struct str key, struct str value, struct buf *why);
/* Without blanks around it; "true" for "TRUE"; each item of a list once. */
struct str controller_plain_value(int32_t type, struct str key, struct str value, struct arena *arena);
/* What APPEND, or else SUBTRACT, of `items` makes of `list`. */
struct str controller_edit_list(const char *list, const char *items, bool append, struct arena *arena);
/* Warns if it is one that is accepted and dropped. Once for each: tools send them again and again. */
void controller_tell_retired(struct controller *controller, struct str topic, struct str key);

/* ---- quotas.c ---- */
/* Before partitions come or go. KE_THROTTLING_QUOTA_EXCEEDED: he had too many, and shall ask again later. */
int16_t controller_spend(struct controller *controller, int32_t partitions, struct str *message);
void controller_alter_quotas(struct controller *controller, const struct alter_client_quotas_request *request,
                             struct arena *arena, struct alter_client_quotas_response *response);

/* ---- acls.c ---- */
void controller_create_acls(struct controller *controller, const struct create_acls_request *request,
                            struct arena *arena, struct create_acls_response *response);
void controller_delete_acls(struct controller *controller, const struct delete_acls_request *request,
                            struct arena *arena, struct delete_acls_response *response);

/* ---- users.c ---- */
void controller_alter_users(struct controller *controller,
                            const struct alter_user_scram_credentials_request *request, struct arena *arena,
                            struct alter_user_scram_credentials_response *response);

/* ---- tokens.c. `user` is who asks, and has proved that he is it by other means than a token. ---- */
void controller_create_token(struct controller *controller,
                             const struct create_delegation_token_request *request, struct str user,
                             struct arena *arena, struct create_delegation_token_response *response);
void controller_renew_token(struct controller *controller,
                            const struct renew_delegation_token_request *request, struct str user,
                            struct renew_delegation_token_response *response);
void controller_expire_token(struct controller *controller,
                             const struct expire_delegation_token_request *request, struct str user,
                             struct expire_delegation_token_response *response);
/* Forgets those that are over. */
void controller_review_tokens(struct controller *controller, int64_t now_ms);
int64_t controller_tokens_deadline(const struct controller *controller); /* INT64_MAX: none. */

struct uuid controller_new_id(struct controller *controller); /* Of a topic or a token. No secret. */
/* A block of ids that nobody else will ever have. */
int64_t controller_take_producer_ids(struct controller *controller, int32_t count);

/* ---- features.c ---- */
struct voter_ids {
    const int32_t *items;
    size_t count;
};
void controller_update_features(struct controller *controller, struct voter_ids voters,
                                const struct update_features_request *request, int16_t version,
                                struct arena *arena, struct update_features_response *response);

/* Of cairn.version, for the first use of what needs it. false: a node lacks it; `why` may be NULL. */
bool controller_supports_level(const struct controller *controller, int16_t level, struct buf *why);
void controller_raise_level(struct controller *controller, int16_t level); /* If they all support it. */
/* KIP-919. Yields Kafka's error code. */
int16_t controller_register_voter(struct controller *controller,
                                  const struct controller_registration_request *request);
/* Does the metadata say of this controller just what this version can do? */
bool features_are_registered(const struct image *image, int32_t id);

/* What this version can do, and what a new cluster begins with: the levels of Apache Kafka 4.4. */
struct feature_range {
    const char *name;
    int16_t min, max, initial;
};
enum { FEATURES_MAX = 16 };
/* Levels of metadata.version from which on something is there. */
enum { METADATA_TOKENS = 14, METADATA_ELIGIBLE = 23, METADATA_CORDONS = 30 };
enum { METADATA_KAFKA_4_4 = 31, METADATA_SUBNET_ACLS = 32, METADATA_UNREGISTER_CONTROLLER = 33 };
extern const struct feature_range features[];
extern const size_t feature_count;
const struct feature_range *feature_range(struct str name); /* NULL: unknown. */

/* ---- config_values.c ---- */

/* A topic config that Kafka 4 has removed: accepted, and not stored. */
bool topic_config_is_retired(struct str key);
/* `name`: of the resource. `value` is not null. Returns a Kafka error code, with its message in `why`. */
int16_t config_value_check(const struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value, struct buf *why);

/* ---- controller_check.c ---- */

void controller_check(const struct controller *controller);

/* ---- restored.c ---- */

/* It is the broker's first registration in a restored cluster, and has no directory of the restore. */
bool restored_is_skipped(const struct image *image, const struct broker_registration_request *request);
/* true: the registration has to wait for a restore of that broker. The reason is logged. */
bool restored_rejects(struct controller *controller, const struct broker_registration_request *request);

/* ---- data_loss.c ---- */

/*
 * The replica with the best log; -1: none may lead yet. `first` is the first one that is in service and not
 * blank, or -1, and is taken where no log is known to be better.
 */
int32_t data_loss_best_replica(const struct controller *controller, const struct meta_partition *partition,
                               int32_t first);
/* Why no replica may lead although a blank one is in service; NULL: that is not the reason. */
const char *data_loss_obstacle(const struct controller *controller, const struct meta_partition *partition);
/* For the operator. `before` is the partition as it was without a leader. */
struct str data_loss_describe(const struct controller *controller, const struct meta_partition *before,
                              int32_t leader, struct arena *arena);

#endif
