/* round.c - see round.h. */
#include "broker/coordinators/share/round.h"

#include "messages.h"

enum { SILENCE_MS = 3000 };

static void free_round(struct share_round *round)
{
    for (int32_t i = 0; i < round->count; i++)
        letter_drop(round->stops[i].letter);
    timer_cancel(round->coordinators->timers, &round->timer);
    list_unlink(&round->sure.wait.link);
    list_unlink(&round->sure.link);
    mem_free(round->stops);
    mem_free(round);
}

static void end(struct share_round *round)
{
    list_unlink(&round->link);
    round->done(round);
    free_round(round);
}

static void on_long_enough(struct timer *timer)
{
    end(container_of(timer, struct share_round, timer));
}

static void wait_on(struct share_round *round)
{
    timer_set(round->coordinators->timers, &round->timer, env_now(round->coordinators->env) + SILENCE_MS);
}

struct share_round *share_round_new(struct coordinators *coordinators, int16_t key, int32_t count)
{
    struct share_round *round = mem_zalloc(sizeof *round);
    round->coordinators = coordinators;
    round->key = key;
    round->stops = mem_zalloc((size_t)(count + 1) * sizeof *round->stops);
    round->count = round->left = count;
    for (int32_t i = 0; i < count; i++) {
        round->stops[i].start = -1;
        round->stops[i].error = KE_COORDINATOR_NOT_AVAILABLE; /* Until it is answered. */
    }
    round->timer.fire = on_long_enough;
    wait_on(round);
    return round;
}

void share_round_drop(struct share_round *round)
{
    list_unlink(&round->link);
    if (round->lost)
        round->lost(round);
    free_round(round);
}

static void on_answer(void *context, int16_t error, const void *result)
{
    struct share_stop *stop = context;
    struct share_round *round = stop->round;
    const struct read_share_group_state_summary_response_partition *summary = result;
    if (round->key == API_READ_SHARE_GROUP_STATE_SUMMARY && !error) {
        stop->start = summary->start_offset;
        stop->done = summary->delivery_complete_count;
        stop->leader_epoch = summary->leader_epoch;
    }
    stop->letter = NULL;
    stop->error = error;
    if (--round->left == 0)
        end(round);
    else
        wait_on(round);
}

static const void *write(const struct share_stop *stop, struct arena *arena, int16_t key, int32_t state_epoch)
{
    struct initialize_share_group_state_request_partition *begin =
        wire_new(arena, initialize_share_group_state_request_partition);
    struct read_share_group_state_summary_request_partition *look =
        wire_new(arena, read_share_group_state_summary_request_partition);
    begin->partition = look->partition = stop->partition;
    begin->state_epoch = state_epoch;
    begin->start_offset = stop->start;
    look->leader_epoch = -1;
    /* That of a deletion is nothing but the partition's number. */
    return key == API_INITIALIZE_SHARE_GROUP_STATE ? (const void *)begin : look;
}

void share_round_send(struct share_round *round, struct str group, int32_t state_epoch)
{
    verify(round->count > 0);
    for (int32_t i = 0; i < round->count; i++) {
        struct share_stop *stop = &round->stops[i];
        stop->round = round;
        stop->letter =
            letter_new(round->coordinators, (struct share_id){group, stop->topic_id, stop->partition});
        letter_send(stop->letter, round->key, round->key == API_READ_SHARE_GROUP_STATE_SUMMARY,
                    write(stop, &stop->letter->arena, round->key, state_epoch), on_answer, stop);
    }
}
