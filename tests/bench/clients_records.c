/* clients_records.c - the workloads of clients.c that write single records: write and waiting. */
#include "tests/bench/clients.h"

#include <librdkafka/rdkafka.h>

enum { WAITING_PARTITIONS = 64 };

/* ---- write: one record to partition 0, in the versions that baseline.c answers ---- */

static void write_start(struct client *client)
{
    client->producer = connection_open(client->address, NULL);
    expect_end_offset(client, 0, 0);
}

static void write_step(struct client *client)
{
    produce(client, (struct produce){
                        .version = 7, .partitions = 1, .record_count = 1, .base_offset = client->step_count});
}

static void write_finish(struct client *client)
{
    expect_end_offset(client, 0, client->step_count);
}

const struct workload write_workload = {"write", 1, write_start, write_step, write_finish};

/* ---- waiting: one record to the next partition, until a librdkafka consumer of all partitions has it ----
 */

static void configure(rd_kafka_conf_t *conf, const char *name, const char *value)
{
    char why[256];

    if (rd_kafka_conf_set(conf, name, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        wire_fail("cannot set %s: %s", name, why);
}

static void waiting_start(struct client *client)
{
    rd_kafka_topic_partition_list_t *partitions = rd_kafka_topic_partition_list_new(WAITING_PARTITIONS);
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char why[256];

    client->producer = connection_open(client->address, NULL);
    for (int i = 0; i < WAITING_PARTITIONS; i++) {
        expect_end_offset(client, i, 0);
        rd_kafka_topic_partition_list_add(partitions, client->topic.data, i)->offset = 0;
    }

    configure(conf, "bootstrap.servers", client->address);
    configure(conf, "group.id", client->group.data);
    configure(conf, "enable.auto.commit", "false");
    client->state = rd_kafka_new(RD_KAFKA_CONSUMER, conf, why, sizeof why);
    if (!client->state)
        wire_fail("cannot create the consumer: %s", why);

    if (rd_kafka_assign(client->state, partitions))
        wire_fail("cannot assign the partitions of %s", client->topic.data);
    rd_kafka_topic_partition_list_destroy(partitions);
}

static void waiting_step(struct client *client)
{
    int64_t partition = client->step_count % WAITING_PARTITIONS,
            offset = client->step_count / WAITING_PARTITIONS;

    produce(client, (struct produce){.version = 12,
                                     .partitions = UINT64_C(1) << partition,
                                     .record_count = 1,
                                     .base_offset = offset});

    rd_kafka_message_t *message = rd_kafka_consumer_poll(client->state, REQUEST_TIMEOUT_MS);

    if (!message || message->err)
        wire_fail("the consumer got no record: %s", message ? rd_kafka_message_errstr(message) : "timed out");
    expect_equal(client, "the consumed partition", message->partition, partition);
    expect_equal(client, "the consumed offset", message->offset, offset);
    rd_kafka_message_destroy(message);
}

static void waiting_finish(struct client *client)
{
    rd_kafka_destroy(client->state);
}

const struct workload waiting_workload = {"waiting", 1, waiting_start, waiting_step, waiting_finish};
