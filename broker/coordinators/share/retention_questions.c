/* retention_questions.c - see retention_questions.h. */
#include "broker/coordinators/share/retention_questions.h"

#include "broker/coordinators/share/letter.h"
#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "common/minmax.h"
#include "messages.h"

enum { QUESTIONS_MAX = 1000 };

struct retention_question {
    struct coordinators *control;
    struct partition_key key;
    size_t group;  /* The index of the one that is asked about. */
    int32_t asked; /* The partition that the letter names: that of the key, or the topic's first. */
    struct letter *letter;
    struct groups_answer answer;
};

static void ask(struct retention_question *question, int32_t partition);
static void go_on(struct retention_question *question);

static void end(struct retention_question *question)
{
    map_remove(&question->control->retention_questions, &question->key, sizeof question->key);
    mem_free(question);
}

/*
 * A partition that was added while the group had no members is read from its first record. A group that has
 * subscribed, but never fetched, begins where share.auto.offset.reset says.
 */
static int64_t start_of(const struct retention_question *question, const char *group,
                        const struct read_share_group_state_response_partition *state)
{
    if (question->asked != question->key.index)
        return 0;
    if (state->start_offset >= 0)
        return state->start_offset;

    const char *reset = group_setting(question->control->settings, str_of(group), "share.auto.offset.reset");
    return strcmp(reset, "latest") == 0 ? INT64_MAX : 0;
}

static void on_answer(void *context, int16_t error, const void *result)
{
    struct retention_question *question = context;
    const struct waiting_groups *groups = &question->control->replicas->waiting_groups;
    struct groups_answer *answer = &question->answer;
    bool is_no_reader = error == KE_INVALID_REQUEST;
    if ((error && !is_no_reader) || answer->version != groups->version) {
        end(question);
        return;
    }

    if (is_no_reader && question->asked > 0) {
        ask(question, 0);
        return;
    }

    const struct waiting_group *group = &groups->list.items[question->group++];
    int64_t start = is_no_reader ? INT64_MAX : start_of(question, group->name, result);
    if (start < answer->end_offset && !has_bug(BUG_JOBS_EXPIRE)) {
        answer->start_offset = min_of(answer->start_offset, start);
        answer->wait_ms = max_of(answer->wait_ms, group->wait_ms);
    }
    go_on(question);
}

static void ask(struct retention_question *question, int32_t partition)
{
    struct coordinators *control = question->control;
    struct str group = str_of(control->replicas->waiting_groups.list.items[question->group].name);
    question->asked = partition;
    question->letter = letter_new(control, (struct share_id){group, question->key.id, partition});

    /* A summary cannot tell a group that has only subscribed from none. This epoch fences nobody. */
    struct read_share_group_state_request_partition *asked =
        wire_new(&question->letter->arena, read_share_group_state_request_partition);
    asked->partition = partition;
    asked->leader_epoch = -1;
    letter_send(question->letter, API_READ_SHARE_GROUP_STATE, 0, asked, on_answer, question);
}

static void go_on(struct retention_question *question)
{
    struct coordinators *control = question->control;
    const struct waiting_groups *groups = &control->replicas->waiting_groups;
    struct partition_key key = question->key;

    /* Without that topic no share group has read anything. */
    if (question->group == groups->list.count ||
        !image_topic(control->settings->image, str_of(share_kind.topic))) {
        struct partition *partition = replicas_peek(control->replicas, key.id, key.index);
        if (partition && partition_try_pause(partition))
            retention_wait_on_answer(partition, question->answer);
        end(question);
        return;
    }

    ask(question, key.index);
}

void retention_questions_ask(struct coordinators *control, const struct partition *partition)
{
    struct map *questions = &control->retention_questions;
    struct partition_key key = {partition->topic_id, partition->index};
    if (questions->count >= QUESTIONS_MAX || map_get(questions, &key, sizeof key))
        return;

    int64_t watermark = partition_figures(partition).high_watermark;
    struct retention_question *question = mem_alloc(sizeof *question);
    *question = (struct retention_question){.control = control,
                                            .key = key,
                                            .answer = {.version = control->replicas->waiting_groups.version,
                                                       .end_offset = watermark,
                                                       .start_offset = watermark}};
    map_put(questions, &key, sizeof key, question);
    go_on(question);
}

void retention_questions_free(struct coordinators *control)
{
    struct retention_question *question;

    for (size_t at = 0; map_next(&control->retention_questions, &at, (void *)&question);) {
        letter_drop(question->letter);
        mem_free(question);
    }
    map_free(&control->retention_questions);
}
