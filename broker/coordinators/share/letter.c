/* letter.c - see letter.h. */
#include "broker/coordinators/share/letter.h"

#include "common/marks.h"

enum { AGAIN_MS = 50, CALL_MS = 10000 };

static void send(struct letter *letter);

static void on_timer(struct timer *timer)
{
    send(container_of(timer, struct letter, timer));
}

struct letter *letter_new(struct coordinators *coordinators, struct share_id id)
{
    struct letter *letter = mem_zalloc(sizeof *letter);
    letter->coordinators = coordinators;
    letter->id = id;
    letter->id.group = arena_str(&letter->arena, id.group);
    letter->timer.fire = on_timer;
    return letter;
}

static void end(struct letter *letter)
{
    timer_cancel(letter->coordinators->timers, &letter->timer);
    arena_free(&letter->arena);
    mem_free(letter);
}

void letter_drop(struct letter *letter)
{
    if (letter && letter->away)
        letter->dropped = true;
    else if (letter)
        end(letter);
}

/* Is it worth asking again? A coordinator may not have heard yet of a topic that is there. */
static bool is_passing(const struct letter *letter, int16_t error)
{
    return error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE ||
           error == KE_COORDINATOR_LOAD_IN_PROGRESS ||
           (error == KE_UNKNOWN_TOPIC_OR_PARTITION &&
            topic_partition(image_topic_by_id(letter->coordinators->settings->image, letter->id.topic_id),
                            letter->id.partition));
}

static void on_answer(void *context, enum err err, void *body, struct arena *arena)
{
    struct letter *letter = context;
    const struct share_answer *answer = body;
    const struct share_result *result = NULL;
    (void)arena;
    letter->away = false;
    letter->uncertain |= err != OK;
    if (letter->dropped) {
        mark_reached("share-groups", "a share state request ends after it was cancelled");
        end(letter);
        return;
    }
    if (!err && answer->results.count == 1 && answer->results.items[0].partitions.count == 1)
        result = answer->results.items[0].partitions.items;
    if (!result || is_passing(letter, result->error_code)) {
        mark_if(result && result->error_code == KE_NOT_COORDINATOR, "share-groups",
                "a share state request is retried after NOT_COORDINATOR");
        timer_set(letter->coordinators->timers, &letter->timer,
                  env_now(letter->coordinators->env) + AGAIN_MS);
        return;
    }
    letter->away = true; /* It stays until `done` has returned, even if that drops it. */
    letter->done(letter->context, result->error_code, result);
    end(letter);
}

/* Who leads the part of __share_group_state that it hashes to; -1: nobody. */
static int32_t find_coordinator(const struct letter *letter)
{
    const struct topic *topic = image_topic(letter->coordinators->settings->image, str_of(share_kind.topic));
    struct arena arena = {0};
    int32_t leader = -1;
    if (topic)
        leader =
            topic->partitions[coordinator_partition(share_id_key(letter->id, &arena), topic->partition_count)]
                .leader;
    arena_free(&arena);
    return leader;
}

static void send(struct letter *letter)
{
    struct coordinators *coordinators = letter->coordinators;
    int32_t coordinator = find_coordinator(letter);
    if (coordinator < 0) {
        timer_set(coordinators->timers, &letter->timer, env_now(coordinators->env) + AGAIN_MS);
        return;
    }
    struct share_topic topic = {letter->id.topic_id, {(void *)(uintptr_t)letter->partition, 1}};
    struct share_question question = {letter->id.group, {&topic, 1}};
    letter->away = true;
    coordinators->ask_broker(coordinators->node, coordinator,
                             &(struct call){on_answer, letter, letter->key, letter->version, CALL_MS},
                             &question);
}

void letter_send(struct letter *letter, int16_t key, int16_t version, const void *partition,
                 void (*done)(void *context, int16_t error, const void *result), void *context)
{
    letter->key = key;
    letter->version = version;
    letter->partition = partition;
    letter->done = done;
    letter->context = context;
    send(letter);
}
