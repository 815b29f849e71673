/* activity_test.c - a connection's counters and topics. */
#include "broker/base/net/activity.h"

#include "common/minmax.h"
#include "common/prng.h"

#include <criterion/criterion.h>

Test(activity, the_last_minute_has_nothing_older_than_two_and_the_total_has_all)
{
    enum { REQUESTS = 2000 };
    struct prng prng = {1};
    struct activity activity;
    int64_t times[REQUESTS];
    int64_t now = 0;
    activity_begin(&activity, now);

    for (int i = 0; i < REQUESTS; i++) {
        times[i] = now;
        activity_note_request(&activity, STR_NULL, now);
        cr_assert_geq(activity_last_minute(&activity, COUNTER_REQUESTS, now), 1);
        now += (int64_t)prng_below(&prng, prng_below(&prng, 20) ? 5000 : 200000);

        int64_t recent = 0;
        for (int j = 0; j <= i; j++)
            recent += times[j] > now - 2 * (int64_t)ACTIVITY_MINUTE_MS;
        cr_assert_leq(activity_last_minute(&activity, COUNTER_REQUESTS, now), recent);
        cr_assert_eq(activity_total(&activity, COUNTER_REQUESTS), i + 1);
    }
}

Test(activity, a_steady_rate_is_estimated_well)
{
    struct activity activity;
    activity_begin(&activity, 0);

    for (int64_t now = 0; now < 5 * (int64_t)ACTIVITY_MINUTE_MS; now += 100) {
        activity_note_request(&activity, STR_NULL, now);
        int64_t expected = min_of(now, (int64_t)ACTIVITY_MINUTE_MS) / 100;
        cr_assert_leq(llabs(activity_last_minute(&activity, COUNTER_REQUESTS, now) - expected), 2);
    }
}

static struct uuid topic_id(int number)
{
    struct uuid id;
    memset(&id, number, sizeof id);
    return id;
}

Test(activity, a_topic_in_use_outlasts_many_others)
{
    struct activity activity;
    activity_begin(&activity, 0);
    activity_note_topic(&activity, topic_id(1), TOPIC_WRITTEN, 0);

    for (int other = 2; other <= 20; other++) {
        activity_note_topic(&activity, topic_id(other), TOPIC_READ, 0);
        activity_note_topic(&activity, topic_id(1), TOPIC_READ, 0);
    }

    cr_assert_eq(activity.topics[0].uses, TOPIC_WRITTEN | TOPIC_READ);
    for (int i = 1; i < ACTIVITY_TOPICS_MAX; i++)
        cr_assert(uuid_eq(activity.topics[i].id, topic_id(21 - i)) && activity.topics[i].uses == TOPIC_READ);
}

Test(activity, a_long_text_is_cut_between_characters_and_copied_once)
{
    char text[ACTIVITY_TEXT_MAX + 1];
    struct activity activity = {0};
    memset(text, 'a', sizeof text);
    text[ACTIVITY_TEXT_MAX - 1] = '\xc3';
    text[ACTIVITY_TEXT_MAX] = '\xa9';

    activity_note_text(&activity.client_id, (struct str){text, sizeof text});
    const char *first = activity.client_id.data;
    activity_note_text(&activity.client_id, (struct str){text, sizeof text});

    cr_assert_eq(activity.client_id.size, ACTIVITY_TEXT_MAX - 1);
    cr_assert_eq(activity.client_id.data, first);
    activity_free(&activity);
}
