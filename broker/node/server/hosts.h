/*
 * hosts.h - finds the addresses of the names in max.connections.per.ip.overrides.
 *
 * WHY. They are looked up when the setting is read or changed, as in Kafka. But a name server that is dead
 * must keep no node from starting or serving: so nobody waits, and a name counts from when it is found. Those
 * that were not are tried again. One after the other, so that no list takes many threads.
 *
 * OWNER: the process, for life. THREAD: the node's.
 */
#ifndef BROKER_SERVER_HOSTS_H
#define BROKER_SERVER_HOSTS_H

#include "broker/base/net/admission.h"
#include "broker/shell/shell.h"

struct hosts;

struct hosts *hosts_new(struct shell *shell, struct admission *admission);
void hosts_settle(struct hosts *hosts); /* At the end of each turn: has the setting changed? */

#endif
