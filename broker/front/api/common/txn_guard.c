/*
 * txn_guard.c - no record of a transaction gets into a partition that its coordinator does not know of
 * (KIP-890).
 *
 * WHY. A record that arrives late, when its transaction has ended, would open one that nobody ever ends, and
 * readers of committed data would wait behind it for ever. So before the first record of a transaction the
 * partition's leader asks the coordinator: to check that the partition was added, or, for newer clients, to
 * add it. Everything else that the producer sends meanwhile waits in line, so its order stays.
 *
 * THE RACE that this must win: the coordinator says yes, then ends the transaction, and its marker overtakes
 * the answer. A marker therefore makes an open question stale, and it is asked again. So does another leader
 * meanwhile, who may have got the marker.
 *
 * AN OPERATOR may do without the check, as with Kafka, but not without the adding: nobody else does that.
 * Nor for the offsets of groups: the log takes a coordinator's batch whatever its epoch, so only this fences.
 */
#include "broker/front/api/common/txn_guard.h"

#include "broker/base/metadata/levels.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/cluster/peers.h"
#include "broker/core/replica/ownership.h"
#include "common/marks.h"

enum { CALL_MS = 5000, KEY_SIZE = 16 + 4 + 8 };
enum {
    QUESTION_BYTES = 1024,
    QUESTIONS_BYTES_MAX = 8 * 1024 * 1024
}; /* What one takes besides its id; and all. */

struct question {
    struct api_common *common;
    uint8_t key[KEY_SIZE];
    char *topic, *txn_id;
    struct uuid topic_id;
    int32_t partition, leader_epoch;
    size_t counted;
    uint64_t pin; /* The partition stays on this loop meanwhile. */
    struct txn_producer_id producer;
    bool add, stale;
    struct list guards; /* In the order in which they came. */
};

static void make_key(const struct partition *partition, int64_t producer_id, uint8_t key[KEY_SIZE])
{
    memcpy(key, partition->topic_id.bytes, 16);
    put_be32(key + 16, (uint32_t)partition->index);
    put_be64(key + 20, (uint64_t)producer_id);
}

bool txn_guard_needed(const struct api_common *common, const struct partition *partition,
                      struct txn_producer_id producer, bool optional)
{
    uint8_t key[KEY_SIZE];
    const struct producer *known = producers_find(&partition->log->producers, producer.id);
    make_key(partition, producer.id, key);
    bool open = known && known->txn_first_offset >= 0 && known->epoch == producer.epoch;
    bool trusted = open || (optional && !broker_setting_bool(partition->replicas->settings,
                                                             "transaction.partition.verification.enable"));
    return !trusted || map_get(&common->txn_questions, key, sizeof key);
}

static int16_t result_of(enum err err, const struct add_partitions_to_txn_response *response)
{
    if (err)
        return KE_NETWORK_EXCEPTION;
    if (response->error_code)
        return response->error_code;
    if (response->results_by_transaction.count != 1 ||
        response->results_by_transaction.items[0].topic_results.count != 1 ||
        response->results_by_transaction.items[0].topic_results.items[0].results_by_partition.count != 1)
        return KE_UNKNOWN_SERVER_ERROR;
    return response->results_by_transaction.items[0]
        .topic_results.items[0]
        .results_by_partition.items[0]
        .partition_error_code;
}

static void ask(struct question *question);

static size_t *bytes_of_node(const struct api_common *common)
{
    return &common->loop->loops->control.api->all_txn_question_bytes;
}

static void count(struct question *question, size_t bytes)
{
    __atomic_add_fetch(bytes_of_node(question->common), bytes - question->counted, __ATOMIC_RELAXED);
    question->common->txn_question_bytes += bytes - question->counted;
    question->counted = bytes;
}

static int32_t leader_epoch_now(const struct question *question)
{
    const struct partition *partition =
        replicas_peek(question->common->replicas, question->topic_id, question->partition);
    return partition ? partition->state.leader_epoch : -1;
}

/*
 * The answer is about one epoch of the producer, and one transactional id. Who came with another epoch, a
 * zombie or he who has taken its place, stays in line for an answer of his own. So does who came with another
 * id: anybody can name somebody else's producer, and must neither spoil his answer nor share in it.
 */
static bool is_about(const struct question *question, const struct txn_guard *guard)
{
    return guard->producer.epoch == question->producer.epoch &&
           str_eq(guard->txn_id, str_of(question->txn_id));
}

static void conclude(struct question *question, int16_t error)
{
    struct list told;
    list_init(&told);
    list_each_safe(&question->guards, link) {
        if (!question->common->runtime->closing && !is_about(question, (struct txn_guard *)(void *)link))
            continue;
        list_unlink(link);
        list_push(&told, link);
    }
    bool known = !list_empty(&question->guards); /* To those who come while the others go on. */
    if (!known)
        map_remove(&question->common->txn_questions, question->key, sizeof question->key);
    while (!list_empty(&told)) {
        struct txn_guard *guard = (struct txn_guard *)(void *)told.next;
        list_unlink(&guard->link);
        guard->go(guard, error);
    }
    if (!list_empty(&question->guards)) {
        const struct txn_guard *next = (struct txn_guard *)(void *)question->guards.next;
        question->producer = next->producer;
        question->add = next->add;
        mem_free(question->txn_id);
        question->txn_id = mem_copy_str(next->txn_id);
        ask(question);
        return;
    }
    if (known)
        map_remove(&question->common->txn_questions, question->key, sizeof question->key);
    count(question, 0);
    partition_unpin(replicas_peek(question->common->replicas, question->topic_id, question->partition),
                    question->pin);
    mem_free(question->topic);
    mem_free(question->txn_id);
    mem_free(question);
}

static void on_answer(void *context, enum err err, void *response, struct arena *arena)
{
    struct question *question = context;
    int16_t error = result_of(err, response);
    (void)arena;
    if (!error && !question->common->runtime->closing &&
        (question->stale || question->leader_epoch != leader_epoch_now(question)))
        ask(question);
    else
        conclude(question, error);
}

static void ask(struct question *question)
{
    struct api_common *common = question->common;
    struct arena arena = {0};
    const struct topic *txns = image_topic(common->view->image, STR("__transaction_state"));
    int32_t leader =
        txns ? txns->partitions[coordinator_partition(str_of(question->txn_id), txns->partition_count)].leader
             : -1;
    if (leader < 0) {
        mark_reached("transactions", "a transaction verification finds no coordinator");
        conclude(question, KE_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    question->stale = false;
    question->leader_epoch = leader_epoch_now(question);
    count(question, QUESTION_BYTES + 2 * strlen(question->txn_id));
    struct add_partitions_to_txn_request *request = wire_new(&arena, add_partitions_to_txn_request);
    wire_array(&arena, &request->transactions, add_partitions_to_txn_request_transaction, 1);
    struct add_partitions_to_txn_request_transaction *txn = &request->transactions.items[0];
    txn->transactional_id = str_of(question->txn_id);
    txn->producer_id = question->producer.id;
    txn->producer_epoch = question->producer.epoch;
    txn->verify_only = !question->add;
    wire_array(&arena, &txn->topics, add_partitions_to_txn_request_topic, 1);
    txn->topics.items[0].name = str_of(question->topic);
    if (image_checks_nodes(common->view->image))
        txn->topics.items[0].topic_id = question->topic_id;
    txn->topics.items[0].partitions.items = &question->partition;
    txn->topics.items[0].partitions.count = 1;
    ask_broker(common->peers, leader,
               &(struct call){on_answer, question, API_ADD_PARTITIONS_TO_TXN, 5, CALL_MS}, request);
    arena_free(&arena);
}

void txn_guard(struct api_common *common, struct partition *partition, const struct txn_guard_how *how,
               struct txn_guard *guard)
{
    uint8_t key[KEY_SIZE];
    make_key(partition, how->producer.id, key);
    struct question *question = map_get(&common->txn_questions, key, sizeof key);
    guard->producer = how->producer;
    guard->txn_id = how->txn_id;
    guard->add = how->add;
    if (question) {
        list_push(&question->guards, &guard->link);
        return;
    }
    if (__atomic_load_n(bytes_of_node(common), __ATOMIC_RELAXED) >= QUESTIONS_BYTES_MAX) {
        guard->go(guard, KE_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    question = mem_zalloc(sizeof *question);
    question->common = common;
    question->pin = partition_pin(partition);
    memcpy(question->key, key, sizeof key);
    question->topic = mem_copy_text(partition->topic, strlen(partition->topic));
    question->txn_id = mem_copy_str(how->txn_id);
    question->topic_id = partition->topic_id;
    question->partition = partition->index;
    question->producer = how->producer;
    question->add = how->add;
    list_init(&question->guards);
    list_push(&question->guards, &guard->link);
    map_put(&common->txn_questions, key, sizeof key, question);
    ask(question);
}

void txn_guard_on_marker(struct api_common *common, const struct partition *partition, int64_t producer_id)
{
    uint8_t key[KEY_SIZE];
    make_key(partition, producer_id, key);
    const struct api_common *owner = common->loop->loops->at[partition->loop]->api;
    struct question *question = map_get(&owner->txn_questions, key, sizeof key);
    if (question)
        question->stale = true;
}
