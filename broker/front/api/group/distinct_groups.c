/* distinct_groups.c - DeleteGroups has one result for each group, however often the request names it. */
#include "broker/front/api/group/group_api.h"

#include "common/map.h"

void distinct_groups_keep(struct delete_groups_request *body)
{
    struct map seen = {0};
    int32_t count = 0;

    for (int32_t i = 0; i < body->groups_names.count; i++) {
        struct str name = body->groups_names.items[i];
        if (!map_put_str(&seen, name, body))
            body->groups_names.items[count++] = name;
    }

    body->groups_names.count = count;
    map_free(&seen);
}
