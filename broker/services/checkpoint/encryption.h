/*
 * encryption.h - the encryption of the objects that have credentials: metadata checkpoints and restore plans.
 *
 *     header | key id | salt | the whole object, encrypted | tag | CRC-32C
 *
 * The header is the object's own with a later version, so an older `cairn restore` stops at it. The checksum
 * tells damage from a wrong key, and the tag also covers the object's name. The salt is an HMAC of the name
 * and the content, and gives each object an AES key of its own without any randomness.
 *
 * Brokers only encrypt; key_survey.h reports keys that differ. docs/reference/formats.md has the details.
 *
 * PURE.
 */
#ifndef BROKER_CHECKPOINT_ENCRYPTION_H
#define BROKER_CHECKPOINT_ENCRYPTION_H

#include "broker/base/metadata/encryption.h"
#include "common/config.h"

#define ENCRYPTION_KEY "remote.backup.encryption.key"
#define ENCRYPTION_OLD_KEYS "remote.backup.encryption.old.keys"

struct encrypted_format { /* Its objects begin with an int32 magic number and an int16 version. */
    uint16_t version;     /* Of the encrypted ones. */
    size_t header_size;   /* So many bytes stay readable. */
};

extern const struct encrypted_format encrypted_checkpoint, encrypted_plan;

/* ERR_INVALID: a key is too short. `why` never has a key. */
NODISCARD enum err encryption_check_config(const struct config *config, struct buf *why);
enum encryption_choice encryption_choice_of(const struct config *config);
const char *encryption_key_of(const struct config *config); /* NULL: it has none to encrypt with. */

/* Replaces `object`, which is stored under `name`. */
void encryption_apply(const struct encrypted_format *format, const char *key, const char *name,
                      struct buf *object);
/* Is it encrypted, and its checksum right? */
bool encryption_is_applied(const struct encrypted_format *format, const struct buf *object);
/*
 * Replaces an `object` of that kind. ERR_INVALID: the config, which may be NULL, has no key that opens it;
 * the object is then unchanged, and `why` says what to do.
 */
NODISCARD enum err encryption_remove(const struct encrypted_format *format, const struct config *config,
                                     const char *name, struct buf *object, struct buf *why);

/* By the first bytes of an object, up to its key id: is it encrypted with a key that the config lacks? */
bool encryption_needs_other_key(const struct encrypted_format *format, const struct config *config,
                                const uint8_t *start, size_t size);

#endif
