/* activity.c - see activity.h. */
#include "broker/base/net/activity.h"

#include "common/mem.h"

void activity_begin(struct activity *activity, int64_t now_ms)
{
    *activity = (struct activity){.opened_ms = now_ms, .bucket_end_ms = now_ms + ACTIVITY_MINUTE_MS};
}

static void free_text(struct str text)
{
    mem_free((void *)(uintptr_t)text.data);
}

void activity_free(struct activity *activity)
{
    free_text(activity->client_id);
    free_text(activity->transactional_id);
    free_text(activity->rack);
    free_text(activity->group_id);
    free_text(activity->claimed_user);
}

/* ---- counters ---- */

void activity_rotate(struct activity *activity, int64_t now_ms)
{
    bool follows = now_ms < activity->bucket_end_ms + ACTIVITY_MINUTE_MS;

    for (int i = 0; i < CONNECTION_COUNTERS; i++) {
        activity->earlier[i] += activity->previous[i] + (follows ? 0 : activity->current[i]);
        activity->previous[i] = follows ? activity->current[i] : 0;
        activity->current[i] = 0;
    }
    activity->bucket_end_ms = (follows ? activity->bucket_end_ms : now_ms) + ACTIVITY_MINUTE_MS;
}

int64_t activity_total(const struct activity *activity, enum connection_counter counter)
{
    return activity->earlier[counter] + activity->previous[counter] + activity->current[counter];
}

/* A bucket counts by the share of it that lies in the last minute. */
static int64_t share_of(int64_t count, int64_t end_ms, int64_t now_ms)
{
    int64_t inside_ms = end_ms + ACTIVITY_MINUTE_MS - now_ms;
    if (inside_ms >= ACTIVITY_MINUTE_MS)
        return count;
    return inside_ms > 0 ? (count * inside_ms + ACTIVITY_MINUTE_MS - 1) / ACTIVITY_MINUTE_MS : 0;
}

int64_t activity_last_minute(const struct activity *activity, enum connection_counter counter, int64_t now_ms)
{
    return share_of(activity->current[counter], activity->bucket_end_ms, now_ms) +
           share_of(activity->previous[counter], activity->bucket_end_ms - ACTIVITY_MINUTE_MS, now_ms);
}

/* ---- texts and topics ---- */

struct str activity_cut(struct str text)
{
    enum { CONTINUATION_MASK = 0xc0, CONTINUATION = 0x80 };
    if (text.size <= ACTIVITY_TEXT_MAX)
        return text;

    text.size = ACTIVITY_TEXT_MAX;
    while (text.size > 1 && (text.data[text.size] & CONTINUATION_MASK) == CONTINUATION)
        text.size--;
    return text;
}

void activity_replace_text(struct str *kept, struct str text)
{
    text = activity_cut(text);
    if (str_eq(*kept, text))
        return;

    free_text(*kept);
    *kept = (struct str){mem_copy_str(text), text.size};
}

void activity_put_topic_first(struct activity *activity, struct uuid id)
{
    struct used_topic *topics = activity->topics;
    size_t at = 0;
    while (at < ACTIVITY_TOPICS_MAX - 1 && !uuid_eq(topics[at].id, id))
        at++;

    struct used_topic first = uuid_eq(topics[at].id, id) ? topics[at] : (struct used_topic){.id = id};
    memmove(topics + 1, topics, at * sizeof *topics);
    topics[0] = first;
}
