/*
 * checkpoint_secrets.h - whether a round of checkpoints has the metadata, and with which key.
 *
 * THREAD: the control loop.
 */
#ifndef BROKER_BACKUP_CHECKPOINT_SECRETS_H
#define BROKER_BACKUP_CHECKPOINT_SECRETS_H

#include <stdbool.h>

struct buf;
struct checkpoint_round;
struct backups;

bool checkpoint_secrets_lack_key(const struct backups *backups); /* It may write no metadata. */
/* Sets the round's key, corrects its `has_metadata`, and logs when the state of the encryption changes. */
void checkpoint_secrets_prepare(struct backups *backups, struct checkpoint_round *round);
void checkpoint_secrets_describe_lack(struct buf *problem); /* Of a key. It ends with a NUL. */

#endif
