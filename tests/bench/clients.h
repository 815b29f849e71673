/*
 * clients.h - what the workloads of clients.c share: a client, its connections and common requests.
 *
 * Every call blocks. An unexpected response ends the process with a message and status 1.
 *
 * THREAD: a client is used by one thread at a time, and shares nothing that changes with the others.
 */
#pragma once

#include "common/vec.h"
#include "messages.h"
#include "protocol/kafka_error.h"
#include "tests/bench/generator_socket.h"
#include "tests/bench/generator_wire.h"

enum { PARTITION_COUNT = 4, ALL_PARTITIONS = (1 << PARTITION_COUNT) - 1, REQUEST_TIMEOUT_MS = 30000 };

struct client {
    const char *address;
    SSL_CTX *tls; /* Only logins use it. */
    struct str topic, group, member_id, transactional_id;
    struct uuid topic_id;

    /* As in Java, a producer has one connection, and a consumer has a second one for its coordinator. */
    struct client_socket producer, consumer, coordinator;
    /* These are copies of `producer` if its broker is the coordinator. */
    struct client_socket txn_coordinator, txn_group_coordinator;
    int32_t correlation_id;
    struct buf out, in;
    struct arena arena; /* It is freed after each step. */

    int64_t producer_id; /* It is -1 outside of transactions, and so is the epoch. */
    int16_t producer_epoch;
    int32_t member_epoch, share_session_epoch;
    int64_t heartbeat_due_ns;
    void *state; /* It belongs to the workload. */

    int64_t step_count;    /* The steps completed since the start. */
    int64_t retry_count;   /* The requests repeated in this interval. */
    int64_t timed_from_ns; /* The start of the step. A workload moves it to time only the step's end. */
};

struct workload {
    const char *name;
    int units_per_step;
    void (*start)(struct client *client);
    void (*step)(struct client *client);
    void (*finish)(struct client *client); /* It reads back what the steps have stored. */
};

extern const struct workload txn_workload, share_workload, commit_workload, login_workload, write_workload,
    waiting_workload;

int64_t now_ns(void);
void expect_equal(const struct client *client, const char *what, int64_t found, int64_t wanted);
void expect_success(const struct client *client, const char *what, int16_t error);
/* Returns false for no error, and true after a short sleep for a retriable one. Any other is fatal. */
bool must_retry(struct client *client, const char *what, int16_t error);

/* The only item of an array in a response. */
#define only_item(client, array) \
    (expect_equal(client, "the length of " #array, (array).count, 1), (array).items)

struct client_socket connection_open(const char *address, SSL_CTX *tls);
/* Strings and bytes in the response are valid until the client's next call. */
const void *call(struct client *client, struct client_socket *socket, int16_t key, int16_t version,
                 const void *request);

struct produce {
    int16_t version;
    uint64_t partitions; /* Bit N stands for partition N. */
    int record_count;    /* Each partition gets one batch of this many records of 100 bytes. */
    int64_t base_offset; /* Each batch must get this offset. */
};

/* Uses acks=all. */
void produce(struct client *client, struct produce what);
/* Waits until the partition ends at `offset`; for a transactional client, until it is stable up to there. */
void expect_end_offset(struct client *client, int32_t partition, int64_t offset);
/* Sets the topic id. */
void fetch_metadata(struct client *client, struct client_socket *socket);
