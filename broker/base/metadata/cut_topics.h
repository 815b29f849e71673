/*
 * cut_topics.h - which topics hold a restore's cut back (restore/cut.h), and since when.
 *
 * WHY. The restore point passes over a mirrored topic, and a tiered one whose uploads are stopped or delayed.
 * When that ends, its uploads may be days behind. They must not take the cut of all other topics back, before
 * a point that the operator has seen and whose older objects are deleted. So while the cluster has a backup,
 * the controller records the time at which a topic joins the cut, and the topic holds back only later cuts.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_CUT_TOPICS_H
#define BROKER_METADATA_CUT_TOPICS_H

#include "broker/base/metadata/settings.h"

#define BACKUP_KEY_JOINED "joined.ms" /* In RESOURCE_BACKUP, under the name of a topic. */

enum cut_role { CUT_ROLE_NONE, CUT_ROLE_TIERED, CUT_ROLE_BACKED_UP };

/* Why the cut does not wait for the topic's uploads; NULL: it does, if the topic has any. */
const char *topic_reason_outside_cut(const struct settings *settings, struct str topic);
enum cut_role topic_cut_role(const struct settings *settings, struct str topic);
/* When the topic got its present role; 0: it has had it since its creation or the start of the backup. */
int64_t image_joined_cut_ms(const struct image *image, struct str topic);

#endif
