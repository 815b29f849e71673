/* txn.c - the life of a transactional id; see txn.h. */
#include "broker/coordinators/txn/txn.h"

#include "broker/coordinators/coordinator/partition_key.h"
#include "broker/coordinators/txn/timeout.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

/* franz-go waits 10 s for an answer. A leader asks for all his producers over one connection, and answers
 * leave in order. */
enum { WAIT_MS = 5000, LEADER_WAIT_MS = 100 };

static struct coordinators *coordinators_of(const struct txn *txn)
{
    return txn->txns->shard->coordinators;
}

static int64_t wall_ms(const struct txn *txn)
{
    return replicas_stamp(coordinators_of(txn)->replicas);
}

static const char *const state_names[] = {"Empty",        "Ongoing",        "PrepareCommit",
                                          "PrepareAbort", "CompleteCommit", "CompleteAbort"};

const char *txn_state_name(enum txn_state state)
{
    return state_names[state];
}

bool txn_state_parse(struct str name, enum txn_state *state)
{
    for (size_t i = 0; i < countof(state_names); i++)
        if (str_is(name, state_names[i])) {
            *state = (enum txn_state)i;
            return true;
        }
    return false;
}

struct txn *txn_find(const struct txns *txns, struct str id)
{
    return map_get_str(&txns->by_id, id);
}

/* ---- partitions ---- */

bool txn_has_partition(const struct txn *txn, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    return map_get(&txn->partitions, key, partition_key(topic, partition, key)) != NULL;
}

void txn_add_partition(struct txn *txn, struct str topic, int32_t partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    verify(!txn_is_ending(txn));
    if (txn->state != TXN_ONGOING) {
        txn->state = TXN_ONGOING;
        txn->previous_id = -1; /* Who goes on has heard of his new id. */
        txn->start_ms = wall_ms(txn);
        txn->begun_ms = env_now(coordinators_of(txn)->env);
        txn->metadata_offset =
            txn->txns->shard->loading ? 0 : coordinators_of(txn)->settings->image->next_offset;
        timeout_set_timer(txn);
    }
    if (txn_has_partition(txn, topic, partition))
        return;
    struct txn_partition *added = mem_zalloc(sizeof *added);
    added->topic = mem_copy_str(topic);
    added->partition = partition;
    map_put(&txn->partitions, key, partition_key(topic, partition, key), added);
}

/* ---- InitProducerId ---- */

/* No producer gets the epoch after the last one: it is there to fence him. */
static bool is_used_up(const struct txns *txns, int16_t epoch)
{
    return epoch >= txns->shard->coordinators->last_epoch && !has_bug(BUG_EPOCHS_ENDLESS);
}

/* Will it be the producer once the transaction has ended? It was told so already, and may be quick. */
static bool is_successor(const struct txn *txn, int64_t producer_id, int16_t epoch)
{
    return txn_is_ending(txn) && txn->next_id >= 0 && txn->next_id == producer_id && epoch == 0;
}

/* His transaction was aborted for him in his last epoch: he may go on, but only under a new id. */
static bool is_owed_id(const struct txn *txn, int64_t producer_id, int16_t epoch)
{
    return producer_id == txn->producer_id && txn->previous_id == producer_id && txn->next_id < 0 &&
           is_used_up(txn->txns, epoch) && epoch == txn->epoch - 1;
}

bool txn_wants_id(const struct txns *txns, const struct txn_init *init)
{
    const struct txn *txn = txn_find(txns, init->id);
    if (!txn)
        return true;
    return txn->state != TXN_ONGOING && !txn_is_ending(txn) && is_used_up(txns, txn->epoch) &&
           (init->producer_id < 0 || init->epoch == txn->epoch ||
            is_owed_id(txn, init->producer_id, init->epoch));
}

static int16_t raise_epoch(struct txn *txn, const struct txn_init *init)
{
    int64_t same_producer = init->producer_id < 0 ? -1 : txn->producer_id;
    if (txn_wants_id(txn->txns, init)) {
        txn->last_epoch = init->producer_id < 0 ? -1 : init->epoch;
        txn->previous_id = same_producer;
        txn->producer_id = has_bug(BUG_EPOCHS_REPEATED) ? txn->producer_id : init->fresh_id;
        txn->epoch = 0;
    } else if (init->producer_id < 0 || init->epoch == txn->epoch) {
        txn->last_epoch = init->producer_id < 0 ? -1 : txn->epoch;
        txn->previous_id = same_producer;
        txn->epoch++;
    } else if (init->epoch != txn->last_epoch) { /* Otherwise the answer to its first try was lost. */
        return KE_PRODUCER_FENCED;
    }
    return KE_NONE;
}

int16_t txn_init(struct txns *txns, const struct txn_init *init, struct txn **out)
{
    struct txn *txn = txn_find(txns, init->id);
    if (!txn) {
        txn = txn_make(txns, init->id);
        txn->producer_id = init->fresh_id;
    } else {
        bool known = init->producer_id < 0 || init->producer_id == txn->producer_id ||
                     (init->producer_id == txn->previous_id && is_used_up(txns, init->epoch)) ||
                     is_successor(txn, init->producer_id, init->epoch);
        /* Who goes on has ended his transaction. An open one of another epoch is of somebody later. */
        bool late = txn->state == TXN_ONGOING && init->producer_id >= 0 && init->epoch != txn->epoch;
        *out = txn;
        if (!known || late)
            return KE_PRODUCER_FENCED;
        mark_if(txn->state == TXN_ONGOING, "transactions", "InitProducerId aborts an ongoing transaction");
        if (txn->state == TXN_ONGOING)
            txn_fence(txn, "a producer called InitProducerId with the same transactional id",
                      init->producer_id >= 0);
        if (txn_is_ending(txn))
            return KE_CONCURRENT_TRANSACTIONS;
        int16_t error = raise_epoch(txn, init);
        if (error)
            return error;
    }
    txn->timeout_ms = init->timeout_ms;
    txn->state = TXN_EMPTY;
    txn->start_ms = -1;
    txn_record(txn);
    *out = txn;
    return KE_NONE;
}

/* ---- the end ---- */

int16_t txn_check_producer(const struct txn *txn, const struct txn_producer *producer)
{
    if (txn && is_successor(txn, producer->id, producer->epoch))
        return KE_CONCURRENT_TRANSACTIONS;
    if (!txn || txn->producer_id != producer->id)
        return KE_INVALID_PRODUCER_ID_MAPPING;
    if (txn->epoch != producer->epoch && !has_bug(BUG_ZOMBIES_WRITE))
        return KE_PRODUCER_FENCED;
    if (producer->epoch > coordinators_of(txn)->last_epoch) /* Nobody was given it. */
        return KE_PRODUCER_FENCED;
    return txn_is_ending(txn) ? KE_CONCURRENT_TRANSACTIONS : KE_NONE;
}

void txn_begin_end(struct txn *txn, bool commit)
{
    txn->state = commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
    txn->update_ms = replicas_cut_time(coordinators_of(txn)->replicas);
    timer_cancel(coordinators_of(txn)->timers, &txn->timer); /* From now on it is for the markers. */
    txn_record(txn);
    txn_mark(txn);
}

static void raise_for_end(struct txn *txn)
{
    txn->raised = txn->epoch < INT16_MAX;
    txn->epoch = (int16_t)(txn->epoch + txn->raised);
}

void txn_fence(struct txn *txn, const char *why, bool goes_on)
{
    bool told = goes_on && txn->epoch <= coordinators_of(txn)->last_epoch;
    log_event(coordinators_of(txn)->logger, LOG_INFO, "txn", "aborting a transaction",
              "id=\"%s\" producer=%lld because=\"%s\"", txn->id, (long long)txn->producer_id, why);
    /* Its own producer may ask how it ended. Or nobody is told of this epoch: a retry by it is a zombie's. */
    txn->last_epoch = told ? txn->epoch : -1;
    txn->previous_id = told ? txn->producer_id : -1;
    txn->version = told ? 2 : 1;
    raise_for_end(txn);
    txn_begin_end(txn, false);
}

/* Did this producer end it before, and has not heard the answer? Its epoch is then one behind. */
static bool is_retry(const struct txn *txn, const struct txn_end *end)
{
    if (!end->raises_epoch || txn->version < 2 || txn->state == TXN_EMPTY || txn->state == TXN_ONGOING)
        return false;
    return (end->producer.id == txn->producer_id && end->producer.epoch == txn->epoch - 1) ||
           (end->producer.id == txn->previous_id && is_used_up(txn->txns, end->producer.epoch) &&
            txn->epoch == 0);
}

bool txn_end_wants_id(const struct txn *txn, const struct txn_end *end)
{
    return end->raises_epoch && is_used_up(txn->txns, txn->epoch) && !txn_is_ending(txn) &&
           (!is_retry(txn, end) || is_owed_id(txn, end->producer.id, end->producer.epoch));
}

static int16_t refuse_end(const struct txn *txn, const struct txn_end *end)
{
    log_event(coordinators_of(txn)->logger, LOG_INFO, "txn",
              "rejected an EndTxn request that is invalid in the transaction's current state",
              "id=\"%s\" state=%s commit=%d producer=%lld epoch=%d", txn->id, txn_state_name(txn->state),
              end->commit, (long long)end->producer.id, end->producer.epoch);
    return KE_INVALID_TXN_STATE;
}

int16_t txn_end(struct txn *txn, const struct txn_end *end)
{
    bool retry = is_retry(txn, end);
    if (is_successor(txn, end->producer.id, end->producer.epoch))
        return KE_CONCURRENT_TRANSACTIONS;
    if (!retry && end->producer.id != txn->producer_id)
        return KE_INVALID_PRODUCER_ID_MAPPING;
    if (!retry && end->producer.epoch != txn->epoch)
        return KE_PRODUCER_FENCED;
    bool committed = txn->state == TXN_PREPARE_COMMIT || txn->state == TXN_COMPLETE_COMMIT;
    bool decided = committed || txn->state == TXN_PREPARE_ABORT || txn->state == TXN_COMPLETE_ABORT;
    /* He was too slow. With INVALID_TXN_STATE, Kafka Streams would not go on. */
    if (retry && end->commit && !committed)
        return KE_PRODUCER_FENCED;
    if (retry && is_owed_id(txn, end->producer.id, end->producer.epoch)) {
        if (txn_is_ending(txn)) /* The markers are the old id's. */
            return KE_CONCURRENT_TRANSACTIONS;
        txn->producer_id = end->fresh_id;
        txn->epoch = 0;
        txn_record(txn);
    }
    /* Asked again, it is told again. A client of version 2 with the present epoch means the next one. */
    if (decided && (retry || !end->raises_epoch))
        return committed == end->commit ? KE_NONE : refuse_end(txn, end);
    if (txn_is_ending(txn))
        return KE_CONCURRENT_TRANSACTIONS;
    /* An older one may not know either, when it got no answer. Nothing was committed under this epoch. */
    if (txn->state == TXN_EMPTY && !end->commit && !end->raises_epoch)
        return KE_NONE;
    /* Such a client cannot know whether a partition was ever added, so it may abort nothing. */
    if (txn->state != TXN_ONGOING && (end->commit || !end->raises_epoch))
        return refuse_end(txn, end);
    txn->version = end->raises_epoch ? 2 : 1;
    txn->raised = false;
    if (end->raises_epoch) {
        txn->next_id = is_used_up(txn->txns, txn->epoch) ? end->fresh_id : -1;
        txn->last_epoch = txn->epoch;
        raise_for_end(txn);
    }
    if (txn->start_ms < 0)
        txn->start_ms = wall_ms(txn);
    txn_begin_end(txn, end->commit || has_bug(BUG_ABORT_COMMITS));
    return KE_NONE;
}

struct txn_producer txn_next_producer(const struct txn *txn)
{
    return txn->next_id >= 0 ? (struct txn_producer){txn->next_id, 0}
                             : (struct txn_producer){txn->producer_id, txn->epoch};
}

/* ---- requests that wait for it ---- */

struct waiting {
    struct list link; /* First. */
    struct request *request;
    void (*again)(struct request *request);
    void (*refuse)(struct request *request, int16_t error);
};

static void waited_enough(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    struct waiting *waiting = request->context;
    list_unlink(&waiting->link);
    waiting->refuse(request, KE_CONCURRENT_TRANSACTIONS);
}

void txn_wait_for_end(struct txn *txn, struct request *request, void (*again)(struct request *request),
                      void (*refuse)(struct request *request, int16_t error))
{
    struct coordinators *coordinators = coordinators_of(txn);
    int64_t now = env_now(coordinators->env);
    bool of_leader = request->key == API_ADD_PARTITIONS_TO_TXN && request->version >= 4;
    int64_t until_ms = request->arrived_ms + (of_leader ? LEADER_WAIT_MS : WAIT_MS);
    if (now >= until_ms) {
        refuse(request, KE_CONCURRENT_TRANSACTIONS);
        return;
    }
    struct waiting *waiting = arena_zalloc(&request->arena, sizeof *waiting);
    *waiting = (struct waiting){.request = request, .again = again, .refuse = refuse};
    request->context = waiting;
    request->timer.fire = waited_enough;
    list_push(&txn->waiting, &waiting->link);
    timer_set(coordinators->timers, &request->timer, until_ms);
}

static void release(struct txn *txn, int16_t error)
{
    struct list released; /* Who is taken up again may wait anew. */
    list_init(&released);
    while (!list_empty(&txn->waiting)) {
        struct list *link = txn->waiting.next;
        list_unlink(link);
        list_push(&released, link);
    }
    while (!list_empty(&released)) {
        struct waiting *waiting = (struct waiting *)(void *)released.next;
        struct request *request = waiting->request;
        list_unlink(&waiting->link);
        timer_cancel(coordinators_of(txn)->timers, &request->timer);
        mark_if(error, "transactions", "a coordinator unloads while a request awaits markers");
        if (error)
            waiting->refuse(request, error);
        else
            waiting->again(request);
    }
}

static void remove_deferred(struct txn *txn)
{
    struct shard *shard = txn->txns->shard;
    struct transaction_log_key key = {str_of(txn->id)};

    coordinator_put(shard, &transaction_log_key_message, &key, NULL, 0, NULL);
    txn_free(txn);
    coordinator_write(shard);
}

/* All markers are written. */
void txn_ended(struct txn *txn)
{
    struct coordinators *coordinators = coordinators_of(txn);
    if (txn->is_deferred) {
        remove_deferred(txn);
        return;
    }

    txn->state = txn->state == TXN_PREPARE_COMMIT ? TXN_COMPLETE_COMMIT : TXN_COMPLETE_ABORT;
    if (txn->next_id >= 0) {
        txn->previous_id = txn->producer_id;
        txn->producer_id = has_bug(BUG_EPOCHS_REPEATED) ? txn->producer_id : txn->next_id;
        txn->next_id = -1;
        txn->epoch = 0;
    }
    timer_cancel(coordinators->timers, &txn->timer);
    txn_record(txn);
    coordinator_write(txn->txns->shard);
    release(txn, KE_NONE);
}

/* ---- being there ---- */

/* The next coordinator goes on from the age in the last record. */
static void record_age(struct txn *txn)
{
    timeout_set_timer(txn);
    if (!coordinator_writable(txn->txns->shard))
        return;

    txn_record(txn);
    coordinator_write(txn->txns->shard);
}

static void on_timer(struct timer *timer)
{
    struct txn *txn = container_of(timer, struct txn, timer);
    if (txn_is_ending(txn)) {
        txn_mark(txn);
    } else if (txn->state == TXN_ONGOING && !timeout_has_passed(txn)) {
        record_age(txn);
    } else if (txn->state == TXN_ONGOING && !coordinator_writable(txn->txns->shard)) {
        mark_reached("transactions", "a transaction times out while its coordinator cannot write");
        timer_set(coordinators_of(txn)->timers, timer, env_now(coordinators_of(txn)->env) + 1000);
    } else if (txn->state == TXN_ONGOING) {
        mark_reached("transactions", "a transaction is aborted after its timeout");
        txn_fence(txn, "the transaction timed out (transaction.timeout.ms)", true);
        coordinator_write(txn->txns->shard);
    }
}

static int64_t bytes_of(const struct txn *txn)
{
    return (int64_t)(sizeof *txn + 2 * strlen(txn->id)); /* The map has it too. */
}

struct txn *txn_make(struct txns *txns, struct str id)
{
    struct txn *txn = mem_zalloc(sizeof *txn);
    *txn = (struct txn){.txns = txns,
                        .id = mem_copy_str(id),
                        .producer_id = -1,
                        .previous_id = -1,
                        .next_id = -1,
                        .last_epoch = -1,
                        .is_deferred = deferred_markers_own_id(id),
                        .start_ms = -1};
    txn->timer.fire = on_timer;
    list_init(&txn->waiting);
    map_put_str(&txns->by_id, id, txn);
    txns->deferred_count += txn->is_deferred;
    coordinators_of(txn)->lasting_bytes[LASTING_TXNS] += bytes_of(txn);
    return txn;
}

void txn_free(struct txn *txn)
{
    struct txn_partition *partition;
    release(txn, KE_NOT_COORDINATOR);
    coordinators_of(txn)->lasting_bytes[LASTING_TXNS] -= bytes_of(txn);
    map_remove_str(&txn->txns->by_id, str_of(txn->id));
    txn->txns->deferred_count -= txn->is_deferred;
    timer_cancel(coordinators_of(txn)->timers, &txn->timer);
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        mem_free(partition->topic);
        mem_free(partition);
    }
    map_free(&txn->partitions);
    mem_free(txn->id);
    mem_free(txn);
}
