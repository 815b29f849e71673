/* assignments.c - checks the replicas that a client has chosen for a new partition. PURE. */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/cordons.h"

#define INCLUDES "The manual partition assignment includes "

const char *assignment_read(const struct image *image, const int32_t *ids, int32_t count, struct arena *arena,
                            struct id_list *list)
{
    *list = (struct id_list){0};
    if (count < 1 || count > REPLICAS_MAX)
        return arena_printf(arena, "A partition must have 1 to %d replicas.", REPLICAS_MAX).data;

    for (int32_t i = 0; i < count; i++) {
        if (!image_broker(image, ids[i]))
            return arena_printf(arena, INCLUDES "broker %d, but no such broker is registered.", ids[i]).data;
        const char *cordoned = cordon_refusal(image, ids[i], arena);
        if (cordoned)
            return cordoned;
        if (ids_has(list, ids[i]))
            return arena_printf(arena, INCLUDES "the broker %d more than once.", ids[i]).data;
        ids_add(list, ids[i]);
    }
    return NULL;
}
