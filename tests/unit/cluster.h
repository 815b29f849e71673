/*
 * cluster.h - a controller without a node around it, for tests: brokers come and go as the test says.
 */
#ifndef TESTS_UNIT_CLUSTER_H
#define TESTS_UNIT_CLUSTER_H

#include "broker/core/controller/policies/policies.h"

enum { CLUSTER_MAX = 16 };

struct cluster {
    struct controller *controller;
    struct voter_ids voters;
    struct config config;
    struct logger logger;
    struct arena arena;
    int64_t now_ms;
    struct uuid disks[CLUSTER_MAX]; /* What each broker has; another number is another disk. */
};

extern struct cluster cluster; /* Criterion runs each test in a process of its own. */

/* Brokers 1 to `count`, in service. `racks` may be NULL. */
void cluster_begin(int32_t count, const char *const *racks);
void cluster_end(void);
/* A process starts under this id, and stays fenced until it beats. */
void cluster_start(int32_t id, const char *rack, int64_t previous_epoch);
struct broker_heartbeat_response cluster_beat(int32_t id, bool want_shut_down);
/* A beat that tells of a log of "t", which the other one does not. Its leader epoch counts from the present
 * one. */
void cluster_tell_log(int32_t id, idle_log log);
int64_t cluster_epoch(int32_t id);

struct create_topics_response_topic cluster_create(struct create_topics_request_topic topic);
/* Topic "t"; -1: the defaults. Must succeed. */
void cluster_create_t(int32_t partitions, int16_t replicas);
const struct meta_partition *cluster_partition(int32_t index); /* Of "t". */

enum { CONFIG_SET, CONFIG_DELETE, CONFIG_APPEND, CONFIG_SUBTRACT };
int16_t cluster_config(int8_t type, const char *name, const char *key, int8_t operation, const char *value);

/* `how`: 1 upgrade, 2 downgrade, 3 unsafe downgrade. */
int16_t cluster_level(const char *feature, int16_t level, int8_t how);

/* Broker `id` reports where its replica is: DIRECTORY_LOST, DIRECTORY_FULL, or in order again. */
void cluster_disk(int32_t id, int32_t index, struct uuid directory);
/* The leader of a partition of "t" reports who is in sync. */
int16_t cluster_alter_isr(int32_t index, const int32_t *isr, int32_t count);
/* `count` -1: cancel. */
int16_t cluster_reassign(int32_t index, const int32_t *replicas, int32_t count);

#endif
