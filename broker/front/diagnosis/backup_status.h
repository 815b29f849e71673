/*
 * backup_status.h - how the continuous backup is doing: the one rule of `cairn backup status`, `cairn
 * doctor`, GET /v1/backup and the metrics.
 *
 * Every broker has the same restore point in its metadata (broker/base/metadata/backups.h), and adds what
 * only it knows: its own config and its errors. A point is current only if it is recent, so whatever fails
 * between a leader's upload and the controller makes the state worse by itself.
 *
 * PURE.
 */
#ifndef BROKER_DIAGNOSIS_BACKUP_STATUS_H
#define BROKER_DIAGNOSIS_BACKUP_STATUS_H

#include "broker/base/metadata/backups.h"
#include "messages.h"

enum { BACKUP_INTERVALS_BEHIND = 3, BACKUP_BEHIND_MS_MIN = 10000, BACKUP_EXCLUDED_LISTED_MAX = 1000 };

enum backup_health {
    BACKUP_HEALTH_OFF,
    BACKUP_HEALTH_NOT_IN_FORCE, /* A broker has remote.backup.enable=true, and the metadata lacks that
                                   default. */
    BACKUP_HEALTH_NO_POINT,     /* Nothing can be restored consistently yet. */
    BACKUP_HEALTH_CURRENT,
    BACKUP_HEALTH_BEHIND,       /* The point is older than max_age_ms. */
    BACKUP_HEALTH_NOT_EXAMINED, /* So is the last look at the store. */
    BACKUP_HEALTH_STORE_ERROR,  /* The point is recent, but a broker cannot use the store. */
    BACKUP_HEALTH_STARTING,     /* It has no recent point and no error, and all brokers have just started. */
    BACKUP_HEALTHS
};

/* Why the restorable point does not hold for a topic. The numbers are on the wire. */
enum backup_exclusion { BACKUP_INCLUDED, EXCLUDED_NOT_ENABLED, EXCLUDED_COPY_DISABLED, EXCLUDED_COPY_LAG };

/* The times as of which `cairn backup read` can read every topic that has a backup. */
struct backup_window {
    int64_t length_ms;        /* The brokers' shortest remote.backup.delete.delay.ms; -1: none reports it. */
    int64_t start_ms, end_ms; /* Since 1970. Both are 0 if there is no such time. */
};

struct backup_status {
    const struct describe_node_response_backup *facts; /* Of the broker with the latest point; borrowed. */
    enum backup_health health;
    bool is_starting;   /* It has no point, and began less than max_age_ms ago. */
    bool may_catch_up;  /* It has no recent point and no error, as for a moment after a downtime. */
    int64_t age_ms;     /* Of the point; -1: there is none. */
    int64_t max_age_ms; /* Beyond this it is behind. */
    struct backup_window window;
    const char *limit;  /* The name of facts->limit; NULL: the store has not been examined. */
    struct str reason;  /* What holds the point back, or why there is none. */
    struct str problem; /* The error that explains it best, with its broker; null: no broker has one. */
    struct str remedy;  /* Null if it is current. */
};

/* The responses have no error. false: none of them is of a broker that reports the backup. */
bool backup_status_judge(const struct describe_node_response *const *nodes, size_t count, struct arena *arena,
                         struct backup_status *status);

/* Does the limit name a partition? Its topic may still be hidden from the caller, or deleted. */
bool backup_status_names_partition(const struct backup_status *status);
const char *backup_health_name(enum backup_health health); /* For JSON and labels, as the next two. */
const char *backup_limit_name(int limit);
const char *backup_exclusion_name(int exclusion);
const char *backup_exclusion_text(int exclusion); /* For people. */

/* Kafka's internal topics are never excluded: a restore rebuilds what it needs of them. */
enum backup_exclusion backup_exclusion_of(const struct settings *settings, const struct topic *topic);
/* Sets the facts that the metadata and the broker's configs have, except for `excluded_topics`. */
void backup_facts_collect(const struct settings *settings, struct arena *arena,
                          struct describe_node_response_backup *facts);
void backup_facts_list_excluded(const struct settings *settings, struct arena *arena,
                                struct describe_node_response_backup *facts);

#endif
