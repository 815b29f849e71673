/*
 * openapi.h - the OpenAPI 3.0 description of the HTTP API, which a node serves at /v1/openapi.json.
 *
 * It is merged from the files in openapi/. Each has "paths" and "schemas"; base.json also has "document", the
 * rest of the description. Every operation gets the error statuses that any request can meet.
 */
#ifndef BROKER_HTTP_OPENAPI_H
#define BROKER_HTTP_OPENAPI_H

#include "common/buf.h"

void openapi_print(struct buf *out); /* Takes milliseconds: keep the result. */

#endif
