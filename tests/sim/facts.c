/* facts.c - see facts.h. */
#include "tests/sim/facts.h"

#include "tests/sim/excuses.h"

#include <stdarg.h>
#include <stdio.h>

enum { FACT_MAX = 400 };

struct lifetime {
    int64_t until_us; /* INT64_MAX: it is still true. */
    int32_t ended_by; /* The leader whose record has ended it; 0: it is an event. */
};

struct waiting_claim {
    struct seen_call call;
    struct fact_claim claim;
};

struct facts {
    struct arena arena;
    struct map subjects;    /* Subject -> struct lifetime of its latest record */
    struct map texts;       /* Text -> its latest struct lifetime */
    char subject[FACT_MAX]; /* Of the last facts_replace(). */
    VEC(struct waiting_claim) waiting;
};

void facts_init(struct world *world)
{
    world->truth->facts = mem_zalloc(sizeof(struct facts));
}

/* ---- what is committed ---- */

static struct lifetime *put_lifetime(struct facts *facts, struct map *map, const char *key, int64_t until_us)
{
    struct lifetime *lifetime = arena_zalloc(&facts->arena, sizeof *lifetime);
    lifetime->until_us = until_us;
    map_put_str(map, str_of(key), lifetime);
    return lifetime;
}

void facts_replace(struct world *world, int32_t leader, const char *format, ...)
{
    struct facts *facts = world->truth->facts;
    va_list args;
    va_start(args, format);
    vsnprintf(facts->subject, FACT_MAX / 2, format, args);
    va_end(args);

    struct lifetime *last = map_get_str(&facts->subjects, str_of(facts->subject));
    if (!last) {
        last = put_lifetime(facts, &facts->subjects, facts->subject, INT64_MAX);
        facts_add(world, FACT_ABSENT);
    }

    *last = (struct lifetime){world->now_us, leader};
    put_lifetime(facts, &facts->subjects, facts->subject, INT64_MAX);
}

void facts_add(struct world *world, const char *format, ...)
{
    struct facts *facts = world->truth->facts;
    char text[FACT_MAX];
    size_t size = (size_t)snprintf(text, sizeof text, "%.*s: ", FACT_MAX / 2, facts->subject);

    va_list args;
    va_start(args, format);
    vsnprintf(text + size, sizeof text - size, format, args);
    va_end(args);

    map_put_str(&facts->texts, str_of(text), map_get_str(&facts->subjects, str_of(facts->subject)));
}

void facts_add_event(struct world *world, const char *format, ...)
{
    char text[FACT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    put_lifetime(world->truth->facts, &world->truth->facts->texts, text, world->now_us);
}

/* ---- what is claimed ---- */

bool facts_were_ever_true(const struct world *world, struct str text)
{
    return map_get_str(&world->truth->facts->texts, text) != NULL;
}

static bool was_true(const struct seen_call *call, struct str text, bool at_any_time)
{
    const struct str absent = STR(": " FACT_ABSENT);
    if (str_empty(text))
        return false;

    const struct lifetime *lifetime = map_get_str(&call->world->truth->facts->texts, text);
    if (!lifetime)
        return text.size > absent.size &&
               str_eq((struct str){text.data + text.size - absent.size, absent.size}, absent);

    /* As in Kafka, a deposed leader that has nothing to write answers from the records that it has. */
    bool may_not_know = lifetime->ended_by && lifetime->ended_by != call->to;
    return at_any_time || lifetime->until_us >= call->sent_us || may_not_know;
}

static bool holds(const struct seen_call *call, const struct fact_claim *claim)
{
    return was_true(call, claim->text, claim->at_any_time) ||
           was_true(call, claim->alternative, claim->at_any_time);
}

/* A leader that dies in the middle of an iteration may have committed records that were not seen yet. */
static bool may_lack_records(const struct world *world, struct str topic)
{
    const struct history *history;
    if (str_is(topic, METADATA_TOPIC))
        return world->truth->metadata.unseen;

    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (str_is(topic, history->topic) && truth_may_go_on(world, history->place))
            return true;
    return false;
}

static void fail(const struct seen_call *call, const struct fact_claim *claim)
{
    world_fail(call->world, claim->invariant,
               "the %s request of n%d to n%d at %.6f s succeeds, and this is not committed: %.*s",
               wire_apis[call->key].name, call->from, call->to, (double)call->sent_us / 1e6,
               STR_ARG(claim->text));
}

void facts_check(const struct seen_call *call, struct fact_claim claim)
{
    struct facts *facts = call->world->truth->facts;
    if (holds(call, &claim))
        return;
    if (!may_lack_records(call->world, claim.topic))
        fail(call, &claim);

    claim.topic = arena_str(&facts->arena, claim.topic);
    claim.text = arena_str(&facts->arena, claim.text);
    if (!str_empty(claim.alternative))
        claim.alternative = arena_str(&facts->arena, claim.alternative);
    vec_push(&facts->waiting, ((struct waiting_claim){*call, claim}));
}

void facts_free(struct world *world)
{
    struct facts *facts = world->truth->facts;
    for (size_t i = 0; i < facts->waiting.count; i++) {
        const struct waiting_claim *waiting = &facts->waiting.items[i];
        struct str topic = waiting->claim.topic;
        if (!holds(&waiting->call, &waiting->claim) &&
            !excused(may_lack_records(world, topic),
                     "K6: a leader may have committed unseen records (also K7, K8)"))
            fail(&waiting->call, &waiting->claim);
    }

    vec_free(&facts->waiting);
    map_free(&facts->subjects);
    map_free(&facts->texts);
    arena_free(&facts->arena);
    mem_free(facts);
}
