/* references.h - the references of a schema under normalize=true, where their order does not count. PURE. */
#ifndef BROKER_REGISTRY_REFERENCES_H
#define BROKER_REGISTRY_REFERENCES_H

#include "broker/services/registry/state.h"
#include "common/arena.h"

/*
 * Points the schema at a list in the arena that is sorted by subject and version, and has no repeats. Two
 * names for one version keep their order, as on Confluent, because the GUID covers the list.
 */
void references_normalize(struct registry_schema *schema, struct arena *arena);

/* Whether both have the same references, in whatever order and however often. */
bool references_are_same_set(const struct registry_schema *a, const struct registry_schema *b);

#endif
