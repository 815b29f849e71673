/* state_ids.c - see state_ids.h. */
#include "broker/services/registry/state_ids.h"

#include "broker/services/registry/state_parts.h"
#include "common/minmax.h"

static struct state_holders holders_of(const struct registry_state *state, struct str context,
                                       const struct schema_id *id)
{
    return id->is_guid ? state_guid_holders(state, id->guid) : state_id_holders(state, context, id->id);
}

const struct registry_version *registry_state_find_id(const struct registry_state *state,
                                                      const struct schema_id *id)
{
    const struct registry_version *first = state_holder_after(holders_of(state, STR(""), id), STATE_START);

    return first && state_name_of(first).context.size == 0 ? first : NULL;
}

bool registry_state_has_id(const struct registry_state *state, struct str subject, const struct schema_id *id)
{
    struct subject_name target = state_follow_alias(state, (struct subject_name){STR(""), subject});
    struct state_holders holders = holders_of(state, target.context, id);
    const struct registry_version *version = state_holder_within(holders, (struct state_position){target, 0});

    while (version && version->is_deleted)
        version = state_holder_within(holders, state_position_of(version));
    return version != NULL;
}

uint64_t registry_state_removals(const struct registry_state *state)
{
    return state->removals;
}

int32_t registry_state_highest_id(const struct registry_state *state)
{
    return state->highest_id;
}

bool registry_state_needs_repair(const struct registry_state *state)
{
    return state->overwritten.count > 0 || state->contested.count > 0 || !list_empty(&state->spellings.stale);
}

int32_t registry_state_last_id(const struct registry_state *state, struct str context)
{
    const struct stored_context *own = state_context(state, context);
    if (own && own->highest_id)
        return own->highest_id;

    const struct stored_context *global = state_context(state, STR(SUBJECT_GLOBAL_CONTEXT));
    return global ? global->highest_id : 0;
}

int32_t registry_id_after_gap(int32_t last_id, int32_t count)
{
    int32_t half = (INT32_MAX - last_id) / 2;
    return last_id + min_of(count, half);
}

void registry_state_skip_ids(struct registry_state *state, int32_t count)
{
    state_add_context(state, STR(""));
    int32_t before_first = state_add_context(state, STR(SUBJECT_GLOBAL_CONTEXT))->highest_id;

    for (struct stored_context *context = state_context_after(state, STR_NULL); context;
         context = state_context_after(state, context->name)) {
        if (!context->highest_id)
            context->highest_id = before_first;
        context->highest_id = registry_id_after_gap(context->highest_id, count);
    }
}
