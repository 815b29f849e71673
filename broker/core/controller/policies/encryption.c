/* encryption.c - when the cluster requires encrypted checkpoints; see metadata/encryption.h. PURE. */
#include "broker/core/controller/policies/backups.h"

#include "broker/base/metadata/encryption.h"
#include "broker/base/metadata/levels.h"

/* Returns whether all registered brokers have a key. */
static bool set_brokers(struct controller *controller, int32_t reporter, bool has_key)
{
    const struct image *image = controller->image;
    const struct image_broker *broker;
    struct buf ids = {0};
    size_t count = 0;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        int32_t id = broker->info.id;
        if (id == reporter ? has_key : image_broker_encrypts(image, id))
            buf_printf(&ids, "%s%d", count++ ? "," : "", id);
    }

    bool is_all = count == image->brokers.count;
    struct str list = count ? (struct str){(char *)ids.data, (int32_t)ids.size} : STR_NULL;
    controller_update_config(controller, RESOURCE_BACKUP, STR(""), STR(ENCRYPTION_KEY_BROKERS), list);

    buf_free(&ids);
    return is_all;
}

void controller_update_encryption(struct controller *controller, const struct update_tier_request *request)
{
    bool has_key = request->encryption == ENCRYPTION_HAS_KEY;
    bool is_required = image_requires_encryption(controller->image);
    bool has_begun = is_required || image_has_encrypting_brokers(controller->image);
    if (request->encryption == ENCRYPTION_NOT_REPORTED)
        return;
    if (!has_begun && !(has_key && controller_supports_level(controller, CAIRN_BACKUP, NULL)))
        return;
    if (!has_begun)
        controller_raise_level(controller, CAIRN_BACKUP);

    bool is_all = set_brokers(controller, request->broker_id, has_key);
    if (is_all && !is_required)
        controller_set_config(controller, RESOURCE_BACKUP, STR(""), STR(ENCRYPTION_KEY_REQUIRED),
                              STR("true"));

    if (is_required && request->encryption == ENCRYPTION_OFF) {
        controller_set_config(controller, RESOURCE_BACKUP, STR(""), STR(ENCRYPTION_KEY_REQUIRED), STR_NULL);
        log_event(controller->logger, LOG_WARN, "backup",
                  "checkpoints may be written in clear text again, as a broker has "
                  "remote.backup.encryption.key=none",
                  "broker=%d", request->broker_id);
    }
}
