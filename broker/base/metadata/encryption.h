/*
 * encryption.h - what the metadata says of the encryption of checkpoints
 * (broker/services/checkpoint/encryption.h).
 *
 * Each broker tells the controller in every round whether it has a key. From cairn.version 7 on, that is kept
 * in two Config records of RESOURCE_BACKUP that have no name:
 *
 *     no key --one broker has a key--> some encrypt --all registered brokers have one--> required
 *     required --a broker has remote.backup.encryption.key=none--> some encrypt, or no key
 *
 * While it is required, a broker without a key writes no metadata to the store. From cairn.version 8 on, the
 * same holds as soon as some encrypt, unless its key is none: its file may just lack the line.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_ENCRYPTION_H
#define BROKER_METADATA_ENCRYPTION_H

#include "broker/base/metadata/image.h"

#define ENCRYPTION_KEY_BROKERS "encryption.brokers" /* The ids of those that have a key, as a list. */
#define ENCRYPTION_KEY_REQUIRED "encryption.required"

/* What a node's config has. The numbers are those of UpdateTier. */
enum encryption_choice { ENCRYPTION_NOT_REPORTED, ENCRYPTION_NO_KEY, ENCRYPTION_HAS_KEY, ENCRYPTION_OFF };

bool image_requires_encryption(const struct image *image);
bool image_has_encrypting_brokers(const struct image *image);
bool image_expects_encryption(const struct image *image);
bool image_broker_encrypts(const struct image *image, int32_t broker_id);
/* The broker that writes the metadata in every round, and reports the restore point; -1: none does. */
int32_t image_checkpoint_broker(const struct image *image);

#endif
