/* timeout.c - see timeout.h. */
#include "broker/coordinators/txn/timeout.h"

#include "common/minmax.h"

#define AGE_HEADER "cairn.age"

enum {
    RECORDS_PER_TIMEOUT = 30,
    INTERVAL_MS_MIN = 1000,
    INTERVAL_MS_MAX = 10000,
    /* Two clocks are not read at the same instant, and each counts whole milliseconds. */
    READING_ERROR_MS = 20,
};

struct age {
    int32_t node_id;
    int64_t age_ms;
    int64_t now_ms, wall_ms; /* That node's monotonic clock and its wall clock at that age. */
};

static struct coordinators *coordinators_of(const struct txn *txn)
{
    return txn->txns->shard->coordinators;
}

static int64_t clamp(int64_t value, int64_t least, int64_t most)
{
    if (value < least)
        return least;
    return min_of(value, most);
}

struct record_header timeout_header(const struct txn *txn, struct buf *bytes)
{
    const struct coordinators *coordinators = coordinators_of(txn);
    int64_t now_ms = env_now(coordinators->env);
    verify(txn->state == TXN_ONGOING);

    buf_put_u32(bytes, (uint32_t)coordinators->settings->node_id);
    buf_put_u64(bytes, (uint64_t)(now_ms - txn->begun_ms));
    buf_put_u64(bytes, (uint64_t)now_ms);
    buf_put_u64(bytes, (uint64_t)env_wall(coordinators->env));
    return (struct record_header){STR(AGE_HEADER), {bytes->data, (int32_t)bytes->size}};
}

static bool read_age(struct record record, struct age *age)
{
    struct record_header header;
    while (record_next_header(&record, &header)) {
        if (!str_is(header.key, AGE_HEADER) || header.value.size < 0)
            continue;

        struct cursor in = cursor_of(header.value.data, (size_t)header.value.size);
        age->node_id = (int32_t)cursor_u32(&in);
        age->age_ms = coordinator_time((int64_t)cursor_u64(&in));
        age->now_ms = coordinator_time((int64_t)cursor_u64(&in));
        age->wall_ms = coordinator_time((int64_t)cursor_u64(&in));
        return !in.bad;
    }
    return false;
}

/* The time since the record was written; 0 if this node cannot measure it. */
static int64_t time_since(const struct coordinators *coordinators, const struct age *age, int64_t now_ms)
{
    int64_t passed_ms = now_ms - age->now_ms, by_wall_ms = env_wall(coordinators->env) - age->wall_ms;
    bool clocks_agree =
        by_wall_ms >= passed_ms - READING_ERROR_MS && by_wall_ms <= passed_ms + READING_ERROR_MS;

    return age->node_id == coordinators->settings->node_id && clocks_agree && passed_ms > 0 ? passed_ms : 0;
}

void timeout_replay(struct txn *txn, const struct record *record)
{
    const struct coordinators *coordinators = coordinators_of(txn);
    int64_t now_ms = env_now(coordinators->env);
    struct age age;

    txn->begun_ms = now_ms;
    if (txn->timeout_ms <= 0 || !read_age(*record, &age))
        return;

    int64_t age_ms = age.age_ms + time_since(coordinators, &age, now_ms) - READING_ERROR_MS;
    txn->begun_ms -= clamp(age_ms, 0, txn->timeout_ms);
}

bool timeout_has_passed(const struct txn *txn)
{
    return env_now(coordinators_of(txn)->env) >= txn->begun_ms + txn->timeout_ms;
}

void timeout_set_timer(struct txn *txn)
{
    struct coordinators *coordinators = coordinators_of(txn);
    int64_t interval_ms = clamp(txn->timeout_ms / RECORDS_PER_TIMEOUT, INTERVAL_MS_MIN, INTERVAL_MS_MAX);
    int64_t now_ms = env_now(coordinators->env);

    timer_set(coordinators->timers, &txn->timer,
              clamp(txn->begun_ms + txn->timeout_ms, now_ms, now_ms + interval_ms));
}
