/*
 * checkpoint_secrets.c - whether a round of checkpoints has the metadata, and with which key.
 *
 * THREAD: the control loop.
 */
#include "broker/services/backup/checkpoints.h"

#include "broker/services/backup/backups.h"
#include "broker/services/checkpoint/encryption.h"

#define LACKS_KEY                                                                                        \
    "the cluster encrypts its checkpoints, and this broker has no key, so it writes no metadata to the " \
    "remote store and deletes no local segments of tiered topics. Set " ENCRYPTION_KEY ", or set it to " \
    "none to allow clear text"

enum encryption_state { NONE_ENCRYPTS, OTHERS_ENCRYPT, SOME_ENCRYPT, ALL_ENCRYPT, KEY_IS_LACKING };

static enum encryption_state state_of(const struct image *image, enum encryption_choice choice)
{
    bool has_key = choice == ENCRYPTION_HAS_KEY;
    if (image_requires_encryption(image))
        return has_key ? ALL_ENCRYPT : KEY_IS_LACKING;
    if (has_key)
        return SOME_ENCRYPT;
    if (choice == ENCRYPTION_NO_KEY && image_expects_encryption(image))
        return KEY_IS_LACKING;
    return image_has_encrypting_brokers(image) ? OTHERS_ENCRYPT : NONE_ENCRYPTS;
}

static void log_state(const struct backups *backups, enum encryption_state state)
{
    static const struct {
        enum log_level level;
        const char *text;
    } lines[] = {
        [NONE_ENCRYPTS] = {LOG_INFO, "no broker encrypts its checkpoints"},
        [OTHERS_ENCRYPT] = {LOG_WARN, "other brokers encrypt their checkpoints, and this one writes "
                                      "credentials to the remote store in clear text"},
        [SOME_ENCRYPT] = {LOG_WARN, "this broker encrypts its checkpoints; others may write clear text until "
                                    "all have a key and support cairn.version 7"},
        [ALL_ENCRYPT] = {LOG_INFO, "all brokers encrypt their checkpoints"},
        [KEY_IS_LACKING] = {LOG_ERROR, LACKS_KEY},
    };
    const char *ids = image_config(backups->view->image, RESOURCE_BACKUP, STR(""), ENCRYPTION_KEY_BROKERS);

    log_event(&backups->runtime->logger, lines[state].level, "backup", lines[state].text,
              "setting=%s brokers_with_key=%s", ENCRYPTION_KEY, ids ? ids : "");
}

bool checkpoint_secrets_lack_key(const struct backups *backups)
{
    return state_of(backups->view->image, encryption_choice_of(backups->runtime->config)) == KEY_IS_LACKING;
}

void checkpoint_secrets_prepare(struct backups *backups, struct checkpoint_round *round)
{
    struct checkpoints *self = &backups->checkpoints;
    const struct config *config = backups->runtime->config;
    enum encryption_state state = state_of(backups->view->image, encryption_choice_of(config));

    if (self->encryption_said != (int)state)
        log_state(backups, state);
    self->encryption_said = (int)state;
    self->lacks_key = state == KEY_IS_LACKING;

    round->encryption_key = encryption_key_of(config);
    if (self->lacks_key)
        round->has_metadata = false;
    if (round->encryption_key && checkpoint_writer_keeps_former_key(&self->writer))
        round->has_metadata = true;
}

void checkpoint_secrets_describe_lack(struct buf *problem)
{
    buf_put(problem, LACKS_KEY, sizeof LACKS_KEY);
}
