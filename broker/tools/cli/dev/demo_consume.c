/* demo_consume.c - a member of one of the demo's consumer groups; see demo.h. */
#include "broker/tools/cli/dev/demo.h"
#include "broker/tools/client/member.h"
#include "common/minmax.h"

#include <signal.h>
#include <stdio.h>

struct consumer {
    struct member member;
    int64_t lag;
};

static volatile sig_atomic_t is_stopping;

static void on_signal(int number)
{
    (void)number;
    is_stopping = 1;
}

static void on_record(void *context, const struct reading *from, struct record *record)
{
    (void)context;
    (void)from;
    (void)record;
}

/* It runs before each commit. A lagging consumer acts as if it had not processed its newest records yet. */
static bool hold_back(void *context)
{
    struct consumer *consumer = context;
    for (size_t i = 0; i < consumer->member.claims.count; i++) {
        struct claim *claim = &consumer->member.claims.items[i];
        int64_t floor = max_of(claim->committed, 0), processed = claim->position - consumer->lag;
        claim->position = max_of(processed, floor);
    }
    return true;
}

static bool has_committed_all(const struct member *member)
{
    for (size_t i = 0; i < member->claims.count; i++)
        if (member->claims.items[i].committed < 0)
            return false;
    return true;
}

static void run(struct member *member, const struct demo_worker *worker)
{
    bool is_ready = false;
    while (!is_stopping && !member->reader->failure.size) {
        member_turn(member);

        if (!has_committed_all(member)) {
            member->commit_ms = 0; /* A group has no lag to show before its first commit. */
        } else if (!is_ready && member->epoch > 0 && !member->moving) {
            is_ready = true;
            worker->on_ready();
        }
        client_turn(worker->client, member_due_ms(member));
    }
}

void demo_consume(const struct demo_worker *worker)
{
    struct routes routes;
    routes_init(&routes, worker->client);
    for (const struct routed_topic *topic = routes_add(&routes, STR(DEMO_ORDERS)); !topic->known;)
        routes_await(&routes, INT64_MAX); /* The producer creates it. */

    struct consumer consumer = {.lag = worker->lag};
    struct reader reader;
    reader_init(&reader, &routes);
    reader.on_record = on_record;
    reader.context = &consumer;

    /* With the same member id, it takes the place of a killed predecessor before that one's session ends. */
    struct member *member = &consumer.member;
    member_init(member, &reader, worker->group, (struct when){.kind = WHEN_EARLIEST});
    snprintf(member->id, sizeof member->id, "%s", worker->name);
    member->flush = hold_back;
    member_subscribe(member, routes_find(&routes, DEMO_ORDERS, false), false);

    signal(SIGTERM, on_signal);
    run(member, worker);
    if (reader.failure.size)
        fprintf(stderr, "cairn: %s: %.*s\n", worker->name, (int)reader.failure.size, reader.failure.data);

    member_leave(member);
    reader_free(&reader);
    routes_free(&routes);
}
