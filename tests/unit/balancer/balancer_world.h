/*
 * balancer_world.h - a balancer on the controller of cluster.h, with brokers that report disks and copy.
 *
 * All partitions are of the topic "t". Each step checks what holds for every move of the balancer's.
 */
#ifndef TESTS_UNIT_BALANCER_WORLD_H
#define TESTS_UNIT_BALANCER_WORLD_H

#include "broker/base/metadata/balancing.h"
#include "broker/core/balancer/balancer.h"
#include "tests/unit/cluster.h"

enum { WORLD_PARTITIONS_MAX = 200, WORLD_STEP_MS = 100, WORLD_MINUTE_MS = 60000 };
static const int64_t WORLD_MIB = 1 << 20;

struct balancer_world {
    struct balancer *balancer;
    struct voter_health voters;
    int64_t sizes[WORLD_PARTITIONS_MAX];
    int64_t disk_bytes[CLUSTER_MAX], foreign_bytes[CLUSTER_MAX];
    int64_t copied[WORLD_PARTITIONS_MAX][CLUSTER_MAX];
    bool is_down[CLUSTER_MAX], is_silent[CLUSTER_MAX];
    int64_t bytes_per_step; /* That each replica outside the ISR copies. */
    int64_t copied_bytes, started_count;
    int32_t most_moves_in; /* That one broker has had at a time. */
};

extern struct balancer_world world;

/* Brokers 1 to `count` with disks of 100 GiB, and the balancer on. */
void world_begin(int32_t count, const char *const *racks);
void world_end(void);
void world_config(const char *key, const char *value);
/* Each partition gets `size` bytes, and the replicas of `assignment` unless that is NULL. */
void world_create(int32_t partitions, int16_t replicas, const int32_t *assignment, int64_t size);

void world_stop(int32_t id);
void world_start(int32_t id, const char *rack);
void world_fail_over(void); /* A new controller takes over, and knows only the metadata. */

void world_run(int64_t ms);
/* Repeats the request while it is pending. */
struct alter_balancer_response world_alter(struct alter_balancer_request request);
struct describe_balancer_response world_status(void);
bool world_has_stall(const char *cause);

int32_t world_replicas_on(int32_t id);
int64_t world_used_bytes(int32_t id);
int32_t world_moving_count(void);

#endif
