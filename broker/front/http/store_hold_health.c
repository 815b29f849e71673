/* store_hold_health.c - the note about held objects in the stores; see node_health.h. */
#include "broker/base/metadata/store_holds.h"
#include "broker/front/http/node_health.h"

void store_hold_health_describe(const struct admin *admin, struct arena *arena,
                                struct describe_node_response *response)
{
    static const char note[] =
        "all brokers have rebooted or moved, or a before-restore table was dropped. So deleted records and "
        "tables stay in the store for up to " HOLD_DELAY " (a day by default), in case another copy "
        "of the cluster needs them. If none does, this frees them now: cairn cluster confirm-store";

    if (image_store_holds(admin->view->image))
        node_health_add_note(arena, response, str_of(note));
}
