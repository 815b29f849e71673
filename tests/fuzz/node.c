/*
 * node.c - a whole node, to which clients, operators and other nodes say whatever they like; see fuzz.h.
 *
 * Whoever comes by the listener for clients may get any answer, or none, but the node lives on, and each
 * answer can be read. Those who come as controllers and brokers of its own cluster can make it end itself, in
 * good order.
 */
#include "broker/net/header.h"
#include "messages.h"
#include "tests/bench/lab.h"
#include "tests/fuzz/dream.h"
#include "tests/fuzz/fuzz.h"

#include <stdio.h>

enum { PATIENCE_MS = 20, REQUESTS_MAX = 40 };

/* ---- requests ---- */

struct line {
    struct tube *tube; /* NULL: to be opened. */
    struct request_header asked[REQUESTS_MAX];
    int asked_count, done_count;
    struct buf heard; /* The beginning of an answer. */
};

struct visit {
    struct dream dream;
    struct line lines[2]; /* By door. */
    bool as_controller;   /* Somebody came by that door. */
};

/* However late they come, they come in order, and only who writes may want none. */
static void hear_answer(struct visit *visit, struct line *line, struct cursor in)
{
    struct arena arena = {0};
    const struct request_header *header;
    void *body;
    verify(cursor_left(&in) >= 4);
    do {
        verify(line->done_count < line->asked_count);
        header = &line->asked[line->done_count++];
    } while (header->key == API_PRODUCE && header->correlation_id != (int32_t)get_be32(in.at));
    verify(header_take_answer(&in, header->key, header->version) == header->correlation_id);
    if (header->key == API_API_VERSIONS) /* That may be answered in another version. */
        return;
    const struct wire_message *message = wire_apis[header->key].response;
    verify(wire_decode(message, header->version, &in, &arena, &body) == OK);
    dream_hear(&visit->dream, message, header->version, body);
    arena_free(&arena);
}

static void hear_answers(struct visit *visit, struct line *line)
{
    struct buf *heard = &line->heard;
    while (heard->size >= 4 && heard->size - 4 >= get_be32(heard->data)) {
        size_t size = get_be32(heard->data);
        hear_answer(visit, line, cursor_of(heard->data + 4, size));
        heard->size -= 4 + size;
        memmove(heard->data, heard->data + 4 + size, heard->size);
    }
}

static void ask(struct visit *visit, int32_t number)
{
    uint8_t how = cursor_u8(&visit->dream.in), key = cursor_u8(&visit->dream.in) % WIRE_API_COUNT;
    enum lab_door door = how & 1 ? LAB_CONTROLLERS : LAB_CLIENTS;
    const struct wire_message *message = wire_apis[key].request;
    if (!message)
        return;
    int16_t version =
        (int16_t)(message->max_version - (how >> 1) % (message->max_version - message->min_version + 1));
    struct request_header header = {key, version, number, how & 128 ? STR("__admin_client") : STR("c"), {0}};
    struct buf request = {0};
    buf_put_u32(&request, 0);
    header_put(&request, &header);
    visit->dream.items = 0;
    wire_encode(message, version, dream_message(&visit->dream, message, version), &request, NULL);
    put_be32(request.data, (uint32_t)request.size - 4);
    struct line *line = &visit->lines[door];
    if (!line->tube)
        line->tube = lab_dial(door);
    visit->as_controller |= door == LAB_CONTROLLERS;
    line->asked[line->asked_count++] = header;
    bool open = lab_say(line->tube, request.data, request.size, PATIENCE_MS, &line->heard);
    hear_answers(visit, line);
    if (!open) {
        lab_hang_up(line->tube);
        buf_free(&line->heard);
        *line = (struct line){0};
    }
    buf_free(&request);
}

/* Every other input meets a node with several shards. */
static const char *with_shards(char out[static 200], const char *settings, size_t size)
{
    snprintf(out, 200, "%snum.io.threads=%zu\n", settings, 1 + size % 2);
    return out;
}

void fuzz_node(const uint8_t *data, size_t size)
{
    struct visit visit = {.dream = {.in = cursor_of(data, size)}};
    char text[200];
    lab_begin_wild(
        with_shards(text, "auto.create.topics.enable=true\nnum.partitions=1\nlog.dirs=/data,/more\n", size),
        NULL);
    for (int32_t i = 0; i < REQUESTS_MAX && cursor_left(&visit.dream.in) > 0 && lab_is_up(); i++)
        ask(&visit, i);
    verify(lab_is_up() || visit.as_controller);
    lab_end();
    for (size_t i = 0; i < countof(visit.lines); i++)
        buf_free(&visit.lines[i].heard);
    dream_free(&visit.dream);
}

/* ---- answers ---- */

static struct dream answers; /* The lab knows no context. */

/* Mostly right, so that the node goes on to its next question. */
static void answer(struct cursor *request, struct buf *out)
{
    struct request_header header;
    verify(header_take(request, &header) && wire_apis[header.key].response);
    const struct wire_message *message = wire_apis[header.key].response;
    struct arena arena = {0};
    void *body;
    verify(wire_decode(wire_apis[header.key].request, header.version, request, &arena, &body) == OK);
    dream_hear(&answers, wire_apis[header.key].request, header.version, body);
    arena_free(&arena);
    header_put_answer(out, &header);
    answers.items = 0;
    wire_encode(message, header.version, dream_message(&answers, message, header.version), out, NULL);
}

/* A broker whose controllers and fellow brokers have gone mad. */
void fuzz_answers(const uint8_t *data, size_t size)
{
    answers = (struct dream){.in = cursor_of(data, size)};
    char text[200];
    const char *settings =
        "process.roles=broker\nlisteners=PLAINTEXT://n1:9092\ncontroller.quorum.voters=2@n2:9093\n";
    lab_begin_wild(with_shards(text, settings, size), answer);
    for (int turns = 0; turns < REQUESTS_MAX && cursor_left(&answers.in) > 0 && lab_is_up(); turns++)
        lab_wait_ms(PATIENCE_MS * 10);
    lab_end();
    dream_free(&answers);
}

/* ---- HTTP ---- */

/* Nothing that is asked changes anything, so one node is enough for all. */
void fuzz_admin(const uint8_t *data, size_t size)
{
    static bool begun;
    struct buf answer = {0};
    if (!begun)
        lab_begin_wild("", NULL);
    begun = true;
    struct tube *tube = lab_dial(LAB_HTTP);
    lab_say(tube, data, size, PATIENCE_MS, &answer);
    verify(lab_is_up() &&
           (answer.size == 0 || (answer.size > 12 && memcmp(answer.data, "HTTP/1.1 ", 9) == 0)));
    lab_hang_up(tube);
    lab_wait_ms(1);
    buf_free(&answer);
}

/* ---- the start ---- */

/* One of the files from which a node learns what its cluster is like. The first byte says which, and
 * whether its checksums are made right. */
void fuzz_startup(const uint8_t *data, size_t size)
{
    static const char *const names[] = {
        "/data/bootstrap.checkpoint",
        "/data/__cluster_metadata-0/00000000000000000010-0000000001.checkpoint",
        "/data/__cluster_metadata-0/00000000000000000000.log",
    };
    if (size == 0)
        return;
    uint8_t *copy = data[0] & 128 ? mem_copy(data + 1, size - 1) : fuzz_sign_all(data + 1, size - 1);
    lab_put_file(names[data[0] % countof(names)], copy, size - 1);
    mem_free(copy);
    lab_begin_wild("process.roles=controller\nlisteners=CONTROLLER://n1:9093\n", NULL);
    if (lab_is_up())
        lab_wait_ms(PATIENCE_MS);
    lab_end();
}
