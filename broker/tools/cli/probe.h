/*
 * probe.h - how `cairn ready --self --server-config FILE` reaches the node that runs with that file.
 *
 * WHY. The image's health check has no credentials, and its node may be a controller, or have no plaintext
 * listener at port 9092.
 */
#ifndef BROKER_CLI_PROBE_H
#define BROKER_CLI_PROBE_H

#include "broker/base/net/listeners.h"

struct probe {
    enum { PROBE_NONE, PROBE_KAFKA, PROBE_HTTP } kind; /* By a plaintext listener, or by /readyz. */
    char host[HOST_MAX];
    int port;
};

struct probe probe_find(const char *path);
/* Sends GET /readyz. NULL: the node is ready; otherwise why not. */
const char *probe_ask_http(const struct probe *probe);

#endif
