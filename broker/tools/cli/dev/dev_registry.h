/*
 * dev_registry.h - the schema registry's port of a node of `cairn dev`.
 *
 * Other programs often have port 8081, and most users of the cluster need no registry. So a taken port stops
 * no start: a new node gets another one, and a node that has its file already starts without the listener.
 */
#ifndef BROKER_CLI_DEV_REGISTRY_H
#define BROKER_CLI_DEV_REGISTRY_H

#include "common/buf.h"

#define DEV_REGISTRY_OFF "schema.registry.listeners="

/* For the file of a new node: 8081 for a broker at 9092, or 10, 20 and so on higher if that is taken. */
int dev_registry_choose_port(const char *host, int broker_port);
/* What the node's start has to override: nothing, or DEV_REGISTRY_OFF, and then stderr says why. */
const char *dev_registry_override(const char *dir, int id);
/* Appends http://HOST:PORT. false: the running node has no such listener. */
bool dev_registry_url(const char *dir, int id, struct buf *out);

#endif
