/*
 * quorum_test.c - several struct raft in a small world: one leader an epoch, and what is committed stays.
 *
 * Each node has a log, a disk that gets it later, and a network that delays, loses and cuts. The node's part
 * is played as broker/core/quorum/quorum*.c play it: write down, then send; flush, then fetch. In some worlds
 * voters come and go as well, and in the end as many nodes stay away as the quorum can do without.
 */
#include "common/check.h"
#include "common/prng.h"
#include "raft/raft.h"

#include <criterion/criterion.h>

enum { NODES_MAX = 5, ELECTION_MS = 1000, FETCH_MS = 2000, FETCH_BATCH = 10 };

struct record {
    int32_t epoch;
    uint32_t voters; /* A bit for each node; 0: it says nothing of them. */
    uint64_t value;  /* Its own in the whole run. */
};

struct node {
    int32_t id;
    struct raft raft;
    bool up, formed; /* `formed`: `saved` is on disk. */
    struct raft_durable saved;
    struct uuid directories[NODES_MAX]; /* As it knew them when `saved` was written. */
    struct uuid directory;
    VEC(struct record) log; /* From offset 0 on; what is below `start` only its snapshot has. */
    struct epochs epochs;
    int64_t start, end, flushed, applied;
    int64_t set_at; /* The last record that says who votes; -1: there is none. */
    int32_t start_epoch, led_epoch;
    int64_t flush_ms, fetch_ms, silent_ms; /* When a flush ends, to fetch next, and to give a fetch up. */
    int64_t flushing;
    int life;
};

enum kind { VOTE, VOTE_REPLY, BEGIN, BEGIN_REPLY, END, FETCH, FETCH_REPLY, GONE };

struct message {
    enum kind kind;
    int32_t from, to;
    int life, from_life; /* Of both processes: connections end with them. */
    int64_t at_ms;
    struct raft_message sent;
    struct uuid directory;
    int32_t epoch, leader_id; /* Of a reply. */
    bool granted;
    enum raft_verdict verdict;
    struct raft_fetch fetch;
    struct raft_fetch_answer answer;
    int64_t high_watermark, start;
    int32_t start_epoch, count;
    struct record records[FETCH_BATCH];
};

struct world {
    uint64_t seed, next_value;
    struct prng prng;
    int64_t now;
    int32_t count;
    struct node nodes[NODES_MAX + 1]; /* By id. */
    bool cut[NODES_MAX + 1][NODES_MAX + 1];
    bool calm, rots;
    bool changes; /* Of the voters. Then no disk is lost: the last ones that vote could be among them. */
    int wiped;
    VEC(struct message) messages;
    VEC(struct record) committed;
    VEC(int32_t) leaders; /* By epoch. */
};

static uint64_t draw(struct world *world, uint64_t limit)
{
    return prng_below(&world->prng, limit);
}

#define SAY "seed %llu at %lld ms: "
#define WHERE (unsigned long long)world->seed, (long long)world->now

/* ---- a node's log ---- */

/* The last set in the log counts, committed or not. */
static void find_voters(struct world *world, struct node *node)
{
    struct raft_voter voters[NODES_MAX];
    size_t count = 0;
    node->set_at = node->end - 1;
    while (node->set_at >= 0 && !node->log.items[node->set_at].voters)
        node->set_at--;
    uint32_t mask = node->set_at >= 0 ? node->log.items[node->set_at].voters : 0;
    for (int32_t id = 1; id <= world->count; id++)
        if (mask >> id & 1)
            voters[count++] = (struct raft_voter){.id = id, .directory = world->nodes[id].directory};
    if (count)
        raft_set_voters(&node->raft, voters, count, world->now);
}

static void append(struct world *world, struct node *node, struct record record)
{
    node->log.count = (size_t)node->end;
    vec_push(&node->log, record);
    epochs_note(&node->epochs, record.epoch, node->end);
    node->end++;
    if (record.voters)
        find_voters(world, node);
}

static void cut_back(struct world *world, struct node *node, struct epoch_start common)
{
    struct epoch_start mine = epochs_end_of(&node->epochs, common.epoch, node->end);
    int64_t end = mine.epoch == common.epoch && mine.offset < common.offset ? mine.offset : common.offset;
    if (mine.epoch >= 0 && mine.epoch < common.epoch)
        end = mine.offset;
    cr_assert_geq(end, node->raft.high_watermark, SAY "node %d must cut to %lld, and %lld are committed",
                  WHERE, node->id, (long long)end, (long long)node->raft.high_watermark);
    node->end = end;
    epochs_cut_end(&node->epochs, end);
    if (node->flushed > end)
        node->flushed = end;
    node->flush_ms = INT64_MAX;
    raft_on_flushed(&node->raft, node->flushed);
    if (node->set_at >= end)
        find_voters(world, node);
}

/* Metadata up to here is a file now, and the log begins with it. */
static void make_snapshot(struct node *node)
{
    int64_t start = node->raft.high_watermark;
    if (start <= node->start || start > node->end)
        return;
    node->start_epoch = node->log.items[start - 1].epoch;
    node->start = start;
    epochs_cut_start(&node->epochs, start);
}

static void take_snapshot(struct world *world, struct node *node, const struct message *message)
{
    if (message->start <= node->raft.high_watermark)
        return;
    cr_assert_leq(message->start, (int64_t)world->committed.count);
    node->log.count = 0;
    for (int64_t i = 0; i < message->start; i++)
        vec_push(&node->log, world->committed.items[i]);
    node->start = node->end = node->flushed = message->start;
    node->start_epoch = message->start_epoch;
    node->flush_ms = INT64_MAX;
    epochs_free(&node->epochs);
    raft_on_flushed(&node->raft, node->flushed);
    node->raft.high_watermark = message->start;
    find_voters(world, node);
}

/* ---- the end of a node's turn ---- */

static void check(struct world *world, struct node *node)
{
    const struct raft *raft = &node->raft;
    raft_check(raft);
    if (raft->role == RAFT_LEADER) {
        while (world->leaders.count <= (size_t)raft->durable.epoch)
            vec_push(&world->leaders, 0);
        int32_t *leader = &world->leaders.items[raft->durable.epoch];
        cr_assert(*leader == 0 || *leader == node->id, SAY "two leaders in epoch %d: %d and %d", WHERE,
                  raft->durable.epoch, *leader, node->id);
        *leader = node->id;
    }
    for (; node->applied < raft->high_watermark; node->applied++) {
        struct record mine = node->log.items[node->applied];
        if (node->applied == (int64_t)world->committed.count)
            vec_push(&world->committed, mine);
        cr_assert_eq(world->committed.items[node->applied].value, mine.value,
                     SAY "node %d has another record at %lld, which is committed", WHERE, node->id,
                     (long long)node->applied);
    }
}

static void post(struct world *world, struct message message)
{
    message.at_ms = world->now + 1 + (int64_t)draw(world, draw(world, 10) ? 5 : 300);
    message.from_life = world->nodes[message.from].life;
    if (!message.life) /* A reply goes back to whoever asked, not to his successor. */
        message.life = world->nodes[message.to].life;
    if (!world->cut[message.from][message.to] && (world->calm || draw(world, 50)))
        vec_push(&world->messages, message);
}

static void settle(struct world *world, struct node *node)
{
    struct raft *raft = &node->raft;
    if (raft->role == RAFT_LEADER && node->led_epoch != raft->durable.epoch) {
        node->led_epoch = raft->durable.epoch;
        uint32_t first = world->changes && node->end == 0 ? (2U << world->count) - 2 : 0;
        append(world, node, (struct record){raft->durable.epoch, first, ++world->next_value});
    }
    if (raft->leaving && node->set_at < raft->high_watermark) {
        raft->leaving = false;
        raft_resign(raft, world->now);
    }
    if (raft->save) {
        node->saved = raft->durable;
        node->formed = true;
        for (size_t i = 0; i < raft->voters.count; i++)
            node->directories[raft->voters.items[i].id - 1] = raft->voters.items[i].directory;
        raft->save = false;
    }
    if (node->flushed < node->end && node->flush_ms == INT64_MAX) {
        node->flush_ms = world->now + (int64_t)draw(world, 10);
        node->flushing = node->end;
    }
    for (size_t i = 0; i < raft->outbox.count; i++) {
        struct raft_message sent = raft->outbox.items[i];
        static const enum kind kinds[] = {[RAFT_VOTE] = VOTE, [RAFT_BEGIN] = BEGIN, [RAFT_END] = END};
        post(world, (struct message){.kind = kinds[sent.type],
                                     .from = node->id,
                                     .to = sent.to,
                                     .sent = sent,
                                     .directory = node->directory});
    }
    raft->outbox.count = 0;
    check(world, node);
}

/* ---- messages ---- */

static void serve_fetch(struct node *node, const struct message *in, struct message *out, int64_t now)
{
    raft_on_fetch(&node->raft, now, &in->fetch, &out->answer);
    out->verdict = out->answer.verdict;
    out->start = node->start;
    out->start_epoch = node->start_epoch;
    out->high_watermark = node->raft.high_watermark;
    if (out->verdict || out->answer.diverged || out->answer.snapshot)
        return;
    for (int64_t at = in->fetch.offset; at < node->end && out->count < FETCH_BATCH; at++)
        out->records[out->count++] = node->log.items[at];
}

static void take_fetched(struct world *world, struct node *node, const struct message *in)
{
    struct raft *raft = &node->raft;
    node->silent_ms = INT64_MAX;
    node->fetch_ms = world->now + (int64_t)draw(world, 50);
    raft_on_epoch(raft, world->now, in->epoch, in->leader_id);
    if (in->verdict == RAFT_NOT_LEADER && in->epoch == raft->durable.epoch)
        raft_on_leader_gone(raft, world->now, in->from);
    if (in->verdict || raft->role != RAFT_FOLLOWER || raft->durable.leader_id != in->from ||
        in->epoch != raft->durable.epoch || in->fetch.offset != node->end)
        return;
    int64_t watermark = raft->high_watermark;
    if (in->answer.diverged) {
        cut_back(world, node, in->answer.common);
    } else if (in->answer.snapshot) {
        take_snapshot(world, node, in);
    } else {
        if (in->count == 0)
            raft_on_caught_up(raft);
        for (int32_t i = 0; i < in->count; i++)
            append(world, node, in->records[i]);
        watermark = in->high_watermark;
    }
    raft_on_fetched(raft, world->now, in->from, watermark);
}

static void deliver(struct world *world, struct message in)
{
    struct node *node = &world->nodes[in.to];
    struct raft *raft = &node->raft;
    struct message out = {.from = in.to, .to = in.from, .sent = in.sent, .kind = GONE, .life = in.from_life};
    if (!node->up || node->life != in.life || world->cut[in.from][in.to])
        return;
    switch (in.kind) {
    case VOTE: {
        struct raft_vote vote = {in.from,       in.directory,       in.sent.to_directory, in.sent.pre_vote,
                                 in.sent.epoch, in.sent.last_epoch, in.sent.last_offset};
        out.kind = VOTE_REPLY;
        out.verdict = raft_on_vote(raft, world->now, &vote, &out.granted);
        break;
    }
    case VOTE_REPLY:
        raft_on_epoch(raft, world->now, in.epoch, in.leader_id);
        raft_on_vote_reply(raft, world->now, in.from, in.sent.epoch, in.granted, in.sent.pre_vote);
        break;
    case BEGIN:
        out.kind = BEGIN_REPLY;
        out.verdict = raft_on_begin(raft, world->now, in.from, in.sent.epoch, in.sent.to_directory);
        break;
    case BEGIN_REPLY:
        if (in.verdict)
            raft_on_epoch(raft, world->now, in.epoch, in.leader_id);
        else
            raft_on_begin_reply(raft, in.from, in.sent.epoch);
        break;
    case END: raft_on_end(raft, world->now, in.from, in.sent.epoch, (int32_t)draw(world, 3)); break;
    case FETCH:
        out.kind = FETCH_REPLY;
        out.fetch = in.fetch;
        serve_fetch(node, &in, &out, world->now);
        break;
    case FETCH_REPLY: take_fetched(world, node, &in); break;
    case GONE: raft_on_leader_gone(raft, world->now, in.from); break;
    }
    settle(world, node);
    out.epoch = raft->durable.epoch;
    out.leader_id = in.kind == VOTE ? raft_known_leader(raft) : raft->durable.leader_id;
    if (out.kind != GONE)
        post(world, out);
}

/* ---- life and death ---- */

static void start(struct world *world, struct node *node)
{
    struct raft_voter voters[NODES_MAX] = {{0}};
    struct raft_config config = {.node_id = node->id,
                                 .directory = node->directory,
                                 .election_ms = ELECTION_MS,
                                 .backoff_ms = ELECTION_MS,
                                 .fetch_ms = FETCH_MS,
                                 .seed = prng_next(&world->prng),
                                 .log = {&node->epochs, &node->start, &node->end, &node->start_epoch}};
    for (int32_t i = 0; i < world->count; i++)
        voters[i] =
            (struct raft_voter){.id = i + 1, .directory = node->formed ? node->directories[i] : UUID_ZERO};
    raft_free(&node->raft);
    raft_init(&node->raft, &config, node->formed ? &node->saved : NULL, voters, (size_t)world->count,
              world->now);
    node->raft.high_watermark = node->start > 0 ? node->start : -1;
    node->up = true;
    node->life++;
    node->led_epoch = -1;
    node->flush_ms = node->silent_ms = INT64_MAX;
    node->fetch_ms = 0;
    find_voters(world, node);
}

static void stop(struct world *world, struct node *node)
{
    node->up = false;
    if (node->end > node->flushed) /* The power went as well: some of it may be there. */
        node->end = node->flushed + (int64_t)draw(world, (uint64_t)(node->end - node->flushed) + 1);
    node->flushed = node->end;
    epochs_cut_end(&node->epochs, node->end);
    node->applied = 0;
    for (int32_t id = 1; id <= world->count; id++)
        if (id != node->id && draw(world, 3))
            post(world, (struct message){.kind = GONE, .from = node->id, .to = id});
}

/* Another disk in its place, with nothing on it. */
static void wipe(struct world *world, struct node *node)
{
    uint64_t random[2] = {prng_next(&world->prng), prng_next(&world->prng)};
    node->directory = uuid_make((uint8_t *)random);
    node->formed = false;
    node->start = node->end = node->flushed = 0;
    node->start_epoch = 0;
    epochs_free(&node->epochs);
}

/* Its records are damaged, and what it has promised is not. */
static void lose_records(struct node *node)
{
    node->saved.lost_records = true;
    node->start = node->end = node->flushed = 0;
    node->start_epoch = 0;
    epochs_free(&node->epochs);
}

/* So many that the others can do without them. */
static bool may_lose_one(const struct world *world)
{
    int32_t lost = world->wiped;
    for (int32_t id = 1; id <= world->count; id++) {
        const struct node *node = &world->nodes[id];
        lost += node->formed && (node->up ? &node->raft.durable : &node->saved)->lost_records;
    }
    return lost < (world->count - 1) / 2;
}

static void disturb(struct world *world)
{
    struct node *node = &world->nodes[1 + draw(world, (uint64_t)world->count)];
    int32_t other = 1 + (int32_t)draw(world, (uint64_t)world->count);
    switch (draw(world, 8)) {
    case 0:
    case 1:
        if (node->up) {
            stop(world, node);
            if (!world->changes && draw(world, 4) == 0 && may_lose_one(world)) {
                wipe(world, node);
                world->wiped++;
            } else if (world->rots && node->end > 0 && may_lose_one(world) && draw(world, 2)) {
                lose_records(node);
            }
        }
        break;
    case 2:
    case 3:
        if (!node->up)
            start(world, node);
        break;
    case 4: world->cut[node->id][other] = true; break;
    case 5: memset(world->cut, 0, sizeof world->cut); break;
    case 6:
        if (node->up)
            make_snapshot(node);
        break;
    case 7:
        if (node->up && node->raft.role == RAFT_LEADER)
            raft_resign(&node->raft, world->now), settle(world, node);
        break;
    }
}

static bool has_caught_up(const struct world *world, const struct node *leader, int32_t id)
{
    const struct raft *raft = &leader->raft;
    for (size_t i = 0; i < raft->observers.count; i++)
        if (raft->observers.items[i].id == id)
            return raft->observers.items[i].end_offset + FETCH_BATCH >= leader->end &&
                   world->now - raft->observers.items[i].fetched_ms < ELECTION_MS;
    return false;
}

/* One voter comes or goes, as in broker/core/quorum/voters.c. */
static void change_voters(struct world *world, struct node *node)
{
    const struct raft *raft = &node->raft;
    int32_t id = 1 + (int32_t)draw(world, (uint64_t)world->count);
    if (raft->role != RAFT_LEADER || raft->high_watermark <= raft->epoch_start ||
        node->set_at >= raft->high_watermark)
        return;
    uint32_t now = node->log.items[node->set_at].voters, next = now ^ 1U << id;
    if (next && ((now >> id & 1) || has_caught_up(world, node, id)))
        append(world, node, (struct record){raft->durable.epoch, next, ++world->next_value});
}

static void live(struct world *world, struct node *node)
{
    struct raft *raft = &node->raft;
    if (node->flush_ms <= world->now) {
        node->flush_ms = INT64_MAX;
        node->flushed = node->flushing;
        raft_on_flushed(raft, node->flushed);
    }
    if (raft->role == RAFT_LEADER && raft->high_watermark > raft->epoch_start && draw(world, 30) == 0)
        append(world, node, (struct record){raft->durable.epoch, 0, ++world->next_value});
    if (world->changes && !world->calm && draw(world, 300) == 0)
        change_voters(world, node);
    if (node->silent_ms <= world->now)
        node->silent_ms = INT64_MAX;
    /* Who follows nobody and has no vote asks one after the other. */
    int32_t leader = raft->role == RAFT_FOLLOWER ? raft->durable.leader_id
                     : raft->role == RAFT_FORMING || raft->role == RAFT_LEADER || raft_is_voter(raft)
                         ? -1
                         : 1 + (int32_t)draw(world, (uint64_t)world->count);
    if (leader >= 0 && leader != node->id && node->silent_ms == INT64_MAX && node->fetch_ms <= world->now &&
        node->flushed == node->end) {
        node->silent_ms = world->now + FETCH_MS;
        post(world, (struct message){.kind = FETCH,
                                     .from = node->id,
                                     .to = leader,
                                     .fetch = {node->id, node->directory,
                                               raft->role == RAFT_FOLLOWER ? raft->durable.epoch : -1,
                                               node->end, epochs_last(&node->epochs)}});
    }
    raft_tick(raft, world->now);
    settle(world, node);
}

static void pass(struct world *world, int64_t until_ms)
{
    for (; world->now < until_ms; world->now++) {
        for (size_t i = 0; i < world->messages.count;) {
            struct message message = world->messages.items[i];
            if (message.at_ms > world->now) {
                i++;
                continue;
            }
            world->messages.items[i] = vec_last(&world->messages);
            world->messages.count--;
            deliver(world, message);
        }
        for (int32_t id = 1; id <= world->count; id++)
            if (world->nodes[id].up)
                live(world, &world->nodes[id]);
        if (!world->calm && draw(world, 300) == 0)
            disturb(world);
    }
}

static int64_t find_last_set(const struct world *world)
{
    int64_t at = (int64_t)world->committed.count - 1;
    while (at >= 0 && !world->committed.items[at].voters)
        at--;
    return at;
}

static uint32_t last_set(const struct world *world)
{
    int64_t at = find_last_set(world);
    return at < 0 ? 0 : world->committed.items[at].voters;
}

/* Have those who are left a majority of every set of voters that may count? */
static bool suffice(const struct world *world, uint32_t left)
{
    int64_t from = find_last_set(world);
    for (int32_t id = 1; id <= world->count; id++)
        for (int64_t at = from < 0 ? 0 : from; at < world->nodes[id].end; at++) {
            uint32_t voters = world->nodes[id].log.items[at].voters;
            if (voters && 2 * __builtin_popcount(voters & left) <= __builtin_popcount(voters))
                return false;
        }
    return from >= 0;
}

static void check_alive(struct world *world)
{
    int64_t before = (int64_t)world->committed.count;
    int leaders = 0;
    uint32_t left = (2U << world->count) - 2;
    world->calm = true;
    memset(world->cut, 0, sizeof world->cut);
    for (int32_t i = 0; i < world->count && world->changes; i++) {
        uint32_t without = left & ~(2U << draw(world, (uint64_t)world->count));
        left = suffice(world, without) ? without : left;
    }
    for (int32_t id = 1; id <= world->count; id++)
        if (!(left >> id & 1) && world->nodes[id].up)
            stop(world, &world->nodes[id]);
        else if ((left >> id & 1) && !world->nodes[id].up)
            start(world, &world->nodes[id]);
    pass(world, world->now + 15000);
    uint32_t voters = world->changes ? last_set(world) : left;
    for (int32_t id = 1; id <= world->count; id++) {
        const struct node *node = &world->nodes[id];
        if (!node->up || !(voters >> id & 1))
            continue;
        leaders += node->raft.role == RAFT_LEADER;
        cr_assert_gt(node->raft.high_watermark, before, SAY "node %d is at %lld, and %lld had been committed",
                     WHERE, id, (long long)node->raft.high_watermark, (long long)before);
    }
    cr_assert_eq(leaders, 1, SAY "%d leaders", WHERE, leaders);
}

static void run(uint64_t seed, bool changes, bool rots)
{
    struct world *world = mem_zalloc(sizeof *world);
    world->seed = seed;
    world->rots = rots;
    world->prng.state = seed;
    world->changes = changes;
    world->count = seed % 3 == 0 ? 5 : 3;
    for (int32_t id = 1; id <= world->count; id++) {
        world->nodes[id].id = id;
        wipe(world, &world->nodes[id]);
        if (draw(world, 4))
            start(world, &world->nodes[id]);
    }
    pass(world, 40000);
    check_alive(world);
    for (int32_t id = 1; id <= world->count; id++) {
        raft_free(&world->nodes[id].raft);
        epochs_free(&world->nodes[id].epochs);
        vec_free(&world->nodes[id].log);
    }
    vec_free(&world->messages);
    vec_free(&world->committed);
    vec_free(&world->leaders);
    mem_free(world);
}

Test(quorum, has_one_leader_an_epoch_and_keeps_what_it_committed)
{
    static const uint64_t once_broken[] = {75, 395};
    for (size_t i = 0; i < countof(once_broken); i++)
        run(once_broken[i], false, false);
    for (uint64_t seed = 0; seed < 40; seed++)
        run(seed, false, false);
}

Test(quorum, changes_its_voters_and_can_do_without_a_minority_of_the_last_ones)
{
    for (uint64_t seed = 0; seed < 40; seed++)
        run(seed, true, false);
}

Test(quorum, can_do_without_a_voter_that_has_lost_its_records)
{
    for (uint64_t seed = 0; seed < 40; seed++)
        run(seed, false, true);
}
