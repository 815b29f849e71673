/* id_gaps.c - see id_gaps.h. */
#include "broker/services/registry/id_gaps.h"

#include "broker/services/registry/state_ids.h"

enum { RANDOM_SHARE = 16 };

/* The floor holds for all contexts, so one imported id near 2^31 must not leave them all without ids. */
enum { FLOOR_MAX = INT32_MAX - 10 * ID_GAP_MIN };

int32_t id_gap_end(const struct id_gap *gap, int32_t last_id)
{
    if (gap->floor_id > last_id && gap->floor_id <= FLOOR_MAX)
        last_id = gap->floor_id;

    uint32_t choices = (uint32_t)(INT32_MAX - last_id) / RANDOM_SHARE + 1;
    return registry_id_after_gap(last_id, ID_GAP_MIN + (int32_t)(gap->random % choices));
}
