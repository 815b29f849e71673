/* large.h - the parts of large.c. */
#ifndef TESTS_BENCH_LARGE_H
#define TESTS_BENCH_LARGE_H

#include "broker/core/controller/controller.h"
#include "broker/node/node.h"
#include "tests/bench/lab.h"

/* Nodes 1 to 3 are controllers, and node 4 is a broker. The brokers after it are mocks. */
enum { CONTROLLERS = 3, REAL_BROKER = 4, FIRST_MOCK = 5, BROKERS = 100 };
enum { FACTOR = 3, TOPIC_PARTITIONS = 100 };

/* ---- large_meter.c: the CPU time and the heap of each node ---- */

void meter_begin_row(void);
void meter_print_row(const char *name);
/* What follows counts for this node, until the next call. 0: it counts for none. */
void meter_switch(int node);
void meter_end_iteration(void);   /* All since meter_switch() was one iteration of the control loop. */
void meter_work(struct job *job); /* Its time counts for the node, but not for the control loop. */
/* The node starts with an empty heap. The content of its simulated disk does not count as memory. */
void meter_on_start(int node);
void meter_watch_socket(struct socket *socket); /* Writes to it count as CPU time only. */

/* ---- large_cluster.c ---- */

void cluster_begin(int32_t partitions);
int cluster_controller(void); /* The node of the active controller; 0: there is none. */
void cluster_start_mock(int32_t id);
void cluster_kill_mock(int32_t id);
/* Waits until there is a controller, and all running nodes have applied its records and act on them. */
void cluster_settle(void);
void cluster_wait_for_broker(int32_t id, bool is_alive); /* By the controller's image. */
void cluster_step(void); /* Lets some time pass. It aborts once the benchmark must be stuck. */

#endif
