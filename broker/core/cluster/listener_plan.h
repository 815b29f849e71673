/*
 * listener_plan.h - which listeners a broker should have, and with which configs, by its dynamic configs.
 *
 *   dynamic config                       a listener that is added     a listener of server.properties
 *   listeners, the protocol map          opened or closed at once     closed at once; moved at a restart
 *   sasl.enabled.mechanisms and other    when it is opened            at a restart
 *     general TLS and SASL configs
 *   listener.name.NAME.*                 when it is opened            never
 *
 * Keystores, truststores and connection limits change at once for both: see server/keys.h and limits.h.
 * Controller listeners follow server.properties alone.
 *
 * MARKS. Older versions stored these configs without applying them, so a stored value may be stale. A config
 * without a listener prefix therefore counts only beside its mark (metadata/dynamic_configs.h), which the
 * broker adds to the request after it has checked the value. A mark is the value's checksum. That of
 * `listeners` also lists the listeners that were added, so that a restart opens them with the same configs.
 *
 * PURE. `own` is the broker's dynamic configs, name -> text; NULL: it has none.
 * SPEC: DynamicListenerConfig and readDynamicBrokerConfigsFromSnapshot() of Kafka 4.3.
 */
#ifndef BROKER_CLUSTER_LISTENER_PLAN_H
#define BROKER_CLUSTER_LISTENER_PLAN_H

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/core/cluster/view.h"

/* The index of the listener of this name that is not removed. -1: there is none. */
int listeners_find(const struct listeners *listeners, const char *name);

/*
 * The listeners that `own` asks for. ERR_INVALID: the broker cannot get there from those it has, and `why`
 * says so. `starting`: no client has been served yet, so an advertised listener may be missing.
 */
NODISCARD enum err listener_plan(const struct cluster_view *view, const struct map *own, bool starting,
                                 struct listeners *wanted, struct buf *why);

/* If that fails at the start: the file's listeners, without those that `own` has removed or replaced. */
void listener_plan_of_file(const struct cluster_view *view, const struct map *own, struct listeners *wanted);

/* What one listener is opened with, without dynamic keystores. The caller frees `config` in any case. */
NODISCARD enum err listener_config(const struct cluster_view *view, const struct map *own,
                                   const struct listener *listener, struct config *config, struct buf *why);
/* false: listener_config() adds no TLS or SASL config to the static ones. */
bool listener_has_dynamic_configs(const struct map *own, const struct listener *listener);

#endif
