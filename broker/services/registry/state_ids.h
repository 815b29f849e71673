/* state_ids.h - the ids in the state, for validation at produce and for `cairn restore`. PURE. */
#ifndef BROKER_REGISTRY_STATE_IDS_H
#define BROKER_REGISTRY_STATE_IDS_H

#include "broker/services/registry/state.h"

/* It sees only the default context. */
const struct registry_version *registry_state_find_id(const struct registry_state *state,
                                                      const struct schema_id *id); /* It may be deleted. */

/* Has this subject of the default context, or its alias's target, a version with the id that is not deleted?
 */
bool registry_state_has_id(const struct registry_state *state, struct str subject,
                           const struct schema_id *id);

/* It grows whenever a version is deleted or replaced, or an alias changes. */
uint64_t registry_state_removals(const struct registry_state *state);

int32_t registry_state_highest_id(const struct registry_state *state); /* Of all contexts. */

/* Could compaction bring back a record that the state has dropped, or remove one that it has kept? */
bool registry_state_needs_repair(const struct registry_state *state);

/*
 * The id after which a context continues. One that has none yet begins after the highest id of .__GLOBAL,
 * which has no schemas and is 0 until a restore.
 */
int32_t registry_state_last_id(const struct registry_state *state, struct str context);

/* Returns the last id once `count` more are left out, but at most half of those that remain. */
int32_t registry_id_after_gap(int32_t last_id, int32_t count);

/* Leaves such a gap in each context, also in future ones. */
void registry_state_skip_ids(struct registry_state *state, int32_t count);

#endif
