/*
 * header.h - what stands before the body of each request and of each answer.
 */
#ifndef BROKER_NET_HEADER_H
#define BROKER_NET_HEADER_H

#include "broker/base/net/senders.h"
#include "common/buf.h"
#include "common/cursor.h"
#include "common/str.h"

struct request_header {
    int16_t key, version;
    int32_t correlation_id;
    struct str client_id; /* Null: none. */
    struct sender sender;
};

void header_put(struct buf *out, const struct request_header *header);
/* false: it is broken. The client id points into what is read; wire_take_text() makes it one like others. */
bool header_take(struct cursor *in, struct request_header *header);

/* Of the answer to such a request. */
void header_put_answer(struct buf *out, const struct request_header *header);
/* Yields the correlation id. */
int32_t header_take_answer(struct cursor *in, int16_t key, int16_t version);

#endif
