/* answer.c - how the answer to a request is written, and how large it may be; see conn.h. */
#include "broker/base/net/conn.h"

#include "broker/base/net/header.h"
#include "messages.h"
#include "protocol/kafka_error.h"

enum { ANSWER_MAX = 256 * 1024 * 1024 }; /* In memory. Records that stay in their files come on top. */

void request_turn_down(struct request *request, int16_t error)
{
    if (!request->envelope) {
        request_abort(request);
        return;
    }
    request->key = API_ENVELOPE;
    request->version = 0;
    request->correlation_id = request->envelope->correlation_id;
    request->envelope = NULL;
    request_reply(request, &(struct envelope_response){.response_data = {NULL, -1}, .error_code = error});
}

static void give_up(struct request *request)
{
    struct server *server = request->server;
    if (request->conn && server_drops(server, DROPPED_MEMORY))
        log_event(server->logger, LOG_WARN, "net", "rejected a request: its response would be too large",
                  "peer=%s size=%zu", request->conn->peer, request->frame->size);
    request_turn_down(request, KE_INVALID_REQUEST);
}

size_t request_room(const struct request *request)
{
    size_t used = request->arena.total + request->apart_bytes;
    return used < ANSWER_MAX ? ANSWER_MAX - used : 0;
}

bool request_outgrows(struct request *request)
{
    if (request_room(request) > 0)
        return false;
    give_up(request);
    return true;
}

static bool put_answer(struct request *request, int16_t version, const void *response, struct buf *out)
{
    header_put_answer(
        out, &(struct request_header){request->key, version, request->correlation_id, STR_NULL, {0}});
    /* These hand their files to the encoder, which has to come to all of them. They point to nothing else. */
    bool reads = request->key == API_FETCH || request->key == API_SHARE_FETCH;
    return wire_encode_within(reads ? SIZE_MAX : ANSWER_MAX, wire_apis[request->key].response, version,
                              response, out, request->envelope ? NULL : &request->splices);
}

static bool put_in_envelope(struct request *request, int16_t version, const void *response, struct buf *out)
{
    struct request_header header = {API_ENVELOPE, 0, request->envelope->correlation_id, STR_NULL, {0}};
    struct buf inner = {0};
    bool fits = put_answer(request, version, response, &inner);
    if (fits) {
        header_put_answer(out, &header);
        wire_encode(&envelope_response_message, 0,
                    &(struct envelope_response){.response_data = {inner.data, (int32_t)inner.size}}, out,
                    NULL);
    }
    buf_free(&inner);
    return fits;
}

/* A response points to what the node keeps, as often as a client has named it: only now its size shows. */
static void prepare(struct request *request, int16_t version, const void *response)
{
    struct buf *out = &request->reply;
    verify(!request->answered && out->size == 0);
    if (request->server->on_reply)
        request->server->on_reply(request, (void *)(uintptr_t)response);
    buf_reserve(out, 128);
    buf_put_u32(out, 0);
    bool fits = request->envelope ? put_in_envelope(request, version, response, out)
                                  : put_answer(request, version, response, out);
    size_t size = out->size - 4 + request->splices.bytes;
    request->outgrown = !fits || size > INT32_MAX;
    if (request->outgrown)
        buf_free(out);
    else
        put_be32(out->data, (uint32_t)size);
}

void request_prepare(struct request *request, const void *response)
{
    prepare(request, request->version, response);
}

void request_send(struct request *request)
{
    verify(request->reply.size > 0 || request->outgrown);
    if (request->outgrown)
        give_up(request);
    else
        request_done(request);
}

void request_reply_as(struct request *request, int16_t version, const void *response)
{
    prepare(request, version, response);
    request_send(request);
}

void request_reply(struct request *request, const void *response)
{
    request_reply_as(request, request->version, response);
}
