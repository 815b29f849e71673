/* audit_shares.c - changes of a share group's offsets as events of the audit log (net/audit.h). */
#include "broker/front/api/common/api_common.h"

#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/share_group.h"
#include "broker/coordinators/share/round.h"

void audit_share_change(const struct request *request, const struct group *group)
{
    const struct share_round *round = group->share->busy;
    if (!round || !audit_is_on(&request->server->audit))
        return;

    struct str id = audit_text(str_of(group->id));
    for (int32_t i = 0; i < round->count; i++) {
        const struct share_stop *stop = &round->stops[i];
        const struct topic *topic = image_topic_by_id(api_common_of(request)->view->image, stop->topic_id);
        char topic_id[UUID_TEXT];
        const char *name = topic ? topic->name : uuid_print(stop->topic_id, topic_id);

        if (round->key == API_DELETE_SHARE_GROUP_STATE)
            audit_request(request, AUDIT_DATA, "offset deleted",
                          "resource_type=GROUP resource=%.*s topic=%s partition=%d", STR_ARG(id), name,
                          stop->partition);
        else
            audit_request(request, AUDIT_DATA, "offset reset",
                          "resource_type=GROUP resource=%.*s topic=%s partition=%d offset=%lld", STR_ARG(id),
                          name, stop->partition, (long long)stop->start);
    }
}
