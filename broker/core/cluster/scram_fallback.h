/*
 * scram_fallback.h - when the username and password of a node's own JAAS line are accepted for SCRAM.
 *
 * WHY. In Kafka only stored credentials log in. But a cluster whose nodes log in to each other by their JAAS
 * line alone must stay connected, and controllers must elect a leader before they can read any credential. So
 * the line is accepted on the inter-broker and controller listeners, and only there, until that user's
 * credential is stored for the first time.
 *
 *     FALLBACK --stored--> STORED <--deleted, stored again--> DELETED
 *
 * There is no way back: the controller records each deletion as RESOURCE_SCRAM_DELETED. That is an ordinary
 * config record, which nodes of any version keep in their snapshots.
 */
#ifndef BROKER_CLUSTER_SCRAM_FALLBACK_H
#define BROKER_CLUSTER_SCRAM_FALLBACK_H

#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/security.h"

struct plog;

/* Where this node looks up SCRAM credentials. */
const struct image *scram_fallback_image(const struct listener_auth *auth);
/* A client has named the user of the listener's JAAS line, who has no stored credential. May it use the line?
 */
bool scram_fallback_admits(const struct sasl_door *door, enum sasl_mechanism mechanism);

/*
 * At startup, once the metadata log is open. A controller applies its log only after an election, and accepts
 * logins before that, so it reads the credentials ahead.
 */
void scram_fallback_read_log(struct listener_auth *auth, struct plog *log);
/* After metadata was applied: drops what was read ahead, and warns once of each line that is still accepted.
 */
void scram_fallback_on_metadata(struct listener_auth *auth);

#endif
