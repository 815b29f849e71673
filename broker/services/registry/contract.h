/*
 * contract.h - the `metadata` and the `ruleSet` of a schema, which Confluent calls its data contract.
 *
 * The registry stores, merges and compares them. Clients run the rules. Both are kept as JSON with a fixed
 * order of members, so equal ones have equal texts. A null text is an absent one. PURE.
 */
#ifndef BROKER_REGISTRY_CONTRACT_H
#define BROKER_REGISTRY_CONTRACT_H

#include "broker/base/schema/json_doc.h"

enum { CONTRACT_SIZE_MAX = 64 * 1024 }; /* Bytes of a new metadata or ruleSet. */

#define CONTRACT_VERSION "confluent:version" /* A property that the registry keeps equal to the version. */

enum contract_part { CONTRACT_METADATA, CONTRACT_RULES };

/* `value` may be NULL. Returns what is wrong with it, or NULL. */
const char *contract_read(enum contract_part part, const struct doc *value, struct arena *arena,
                          struct str *text);

/* Why a client could not run these rules, or NULL. A stored ruleSet is not held to this. */
const char *contract_rules_fault(struct str rule_set);

/* What `upper` names replaces the same of `lower`. The result may be one of the two. */
struct str contract_merge(enum contract_part part, struct str lower, struct str upper, struct arena *arena);

struct str contract_property(struct str metadata, struct str name, struct arena *arena); /* Null: none. */
bool contract_has_rule_type(struct str rule_set, struct str type);

/* Sets CONTRACT_VERSION, or removes it if `version` is 0. Metadata that is left empty becomes null. */
struct str contract_with_version(struct str metadata, int32_t version, struct arena *arena);

/* Appends the bytes that a GUID covers. */
void contract_put_hashed(struct str text, struct buf *out);

#endif
