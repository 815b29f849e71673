/*
 * secrets.h - the metadata that a checkpoint leaves out, so that no reader of the store gets a login or a
 * key.
 *
 *     mirrors' settings                                  always
 *     JAAS configs, client secrets, private keys         always
 *     passwords of keystores and truststores             unless the checkpoint is encrypted
 *     unknown broker configs, which may be passwords     unless the checkpoint is encrypted
 *
 * A keystore is of no use without its secrets, so its other configs go with them. A truststore's location
 * stays, because the one in the broker's file may admit more clients. SCRAM credentials and delegation tokens
 * stay too: the metadata has no more of them than it takes to check a login.
 *
 * A mark (metadata/dynamic_configs.h) takes the place of each omitted broker config, so that a restore can
 * name it. The mark has the config's value, unless that is secret.
 *
 * PURE.
 */
#ifndef BROKER_CHECKPOINT_SECRETS_H
#define BROKER_CHECKPOINT_SECRETS_H

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/image.h"

#define OMITTED_MARK_PREFIX DYNAMIC_MARK_PREFIX "omitted."
#define OMITTED_SECRET "[hidden]"

/* Changes `record` of `image` into what a checkpoint has in its place. false: it has nothing. */
bool secrets_omit(const struct image *image, bool is_encrypted, struct arena *arena,
                  struct meta_record *record);

struct str secrets_omitted_key(struct str mark); /* Null: it is no such mark. */

#endif
