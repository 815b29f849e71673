/* admin_test.c - what is said to those who watch a node, whatever clients called themselves. */
#include "broker/base/telemetry/exposition.h"
#include "broker/front/http/events.h"

#include <criterion/criterion.h>
#include <stdio.h>

Test(exposition, labels_are_always_utf8)
{
    static const struct {
        const char *value, *label;
    } cases[] = {
        {"plain", "plain"},
        {"a\"b\\c\nd", "a\\\"b\\\\c\\nd"},
        {"\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80", "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"},
        {"\xff", "?"},
        {"\x1b[2J\xe2\x80\xae", "\\\\x1b[2J\\\\u202e"},
        {"\xc3", "?"},             /* Cut short. */
        {"\xc0\xaf", "??"},        /* Longer than it need be. */
        {"\xed\xa0\x80x", "???x"}, /* Half a surrogate. */
        {"\xf4\x90\x80\x80", "????"},
        {"\xe2\x82\"", "??\\\""},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf labels = {0};
        label_put(&labels, "l", str_of(cases[i].value));
        buf_put_u8(&labels, 0);
        char wanted[64];
        snprintf(wanted, sizeof wanted, "l=\"%s\"", cases[i].label);
        cr_expect_str_eq((char *)labels.data, wanted);
        buf_free(&labels);
    }
}

Test(events, what_comes_together_is_one)
{
    static struct events events;
    for (int32_t i = 0; i < 1000; i++) {
        struct happening moved = {.wall_ms = i, .type = EVENT_LEADER, .from = 1, .to = 2 + i % 2, .count = 1};
        snprintf(moved.subject, sizeof moved.subject, "t-%d", i);
        events_note(&events, &moved);
    }
    cr_assert_eq(events.count, 2);
    cr_assert_eq(events.list[0].count, 500);
    cr_assert_str_eq(events.list[1].subject, "t-1");
    for (int32_t i = 0; i < 3 * EVENTS_KEPT; i++)
        events_note(&events, &(struct happening){.wall_ms = 5000, .type = EVENT_FENCED, .from = -1, .to = i});
    struct buf text = {0};
    events_print(&events, &text);
    buf_put_u8(&text, 0);
    cr_assert(strstr((char *)text.data, "\"to\":299"));
    cr_assert_null(strstr((char *)text.data, "\"to\":199"));
    buf_free(&text);
}
