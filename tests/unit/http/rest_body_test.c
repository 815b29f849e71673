/* rest_body_test.c - large bodies of the HTTP API take turns, and hold up nothing else. */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { CLIENTS = 8, LARGE = 20000 };

/* An object that names no topic, so the response is 400 as soon as it is parsed. */
static struct tube *post(size_t size)
{
    struct tube *tube = lab_dial_http(lab_http_parser());
    struct buf request = {0}, response = {0};
    buf_printf(&request,
               "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
               "Content-Length: %zu\r\n\r\n{%*s",
               size, (int)size - 1, "}");
    cr_assert(lab_say(tube, request.data, request.size, 0, &response));
    buf_free(&request);
    buf_free(&response);
    return tube;
}

/* Since the last call for it. */
static bool has_response(struct tube *tube)
{
    struct buf response = {0};
    cr_assert(lab_say(tube, "", 0, 0, &response));
    bool has = response.size > 0;
    cr_assert(!has || memcmp(response.data, "HTTP/1.1 400", 12) == 0);
    buf_free(&response);
    return has;
}

Test(rest_body, large_ones_are_parsed_one_at_a_time_and_a_small_one_at_once)
{
    struct tube *large[CLIENTS];
    lab_begin_with(1, "admin.access=full\n");
    for (int i = 0; i < CLIENTS; i++)
        large[i] = post(LARGE);
    struct tube *small = post(2);
    for (int turn = 0; turn < CLIENTS; turn++) {
        int responses = 0;
        lab_wait_ms(1);
        cr_assert_eq(has_response(small), turn == 0);
        for (int i = 0; i < CLIENTS; i++)
            responses += has_response(large[i]);
        cr_assert_eq(responses, 1, "turn %d: %d", turn, responses);
    }
    for (int i = 0; i < CLIENTS; i++)
        lab_hang_up(large[i]);
    lab_hang_up(small);
    lab_end();
}

Test(rest_body, a_client_that_leaves_gives_up_its_turn)
{
    lab_begin_with(1, "admin.access=full\n");
    struct tube *tubes[] = {post(LARGE), post(LARGE), post(LARGE), post(LARGE)};
    lab_wait_ms(1);
    cr_assert(has_response(tubes[0]));
    lab_hang_up(tubes[2]);
    lab_wait_ms(2);
    cr_assert(has_response(tubes[1]) && has_response(tubes[3]));
    lab_hang_up(tubes[0]);
    lab_hang_up(tubes[1]);
    lab_hang_up(tubes[3]);
    lab_end();
}
