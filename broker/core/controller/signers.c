/* signers.c - the controller keeps the lists of metadata/signers.h. */
#include "broker/core/controller/controller.h"

#include "broker/base/metadata/signers.h"

void controller_note_signer(struct controller *controller, int32_t node_id, struct uuid incarnation)
{
    char key[SIGNERS_KEY_MAX];
    struct buf list = {0};

    if (signers_after(controller->image, (struct node_signer){node_id, incarnation}, controller->wall_ms,
                      &list))
        controller_set_config(controller, RESOURCE_SECRET, STR(""), str_of(signers_key(node_id, key)),
                              (struct str){(const char *)list.data, (int32_t)list.size});
    buf_free(&list);
}
