/*
 * undelete.h - deleted topics are kept for some seconds, and a client undeletes them.
 *
 * It gives them names that no other client uses, so those go on with the topic that has replaced them. With
 * `busy-topics` it also undeletes them under their own names (api/admin.h). All checkers of logs, uploads and
 * transactions know a partition by its topic's id, and go on until the topic is deleted permanently.
 *
 *   Z1  no response shows a deleted topic
 *   Z2  a deleted topic is kept for deleted.topic.retention.ms, unless a client or a full disk ends that
 */
#ifndef TESTS_SIM_UNDELETE_H
#define TESTS_SIM_UNDELETE_H

#include "tests/sim/client.h"

void undelete_settings(const struct plan *plan, struct buf *out);

bool undelete_is_kept(const struct world *world,
                      struct uuid topic_id); /* It was deleted with this feature. */
bool undelete_gave_name(const struct world *world, struct uuid topic_id, struct str name);

/* For checkers: as sim_disk_find(), also while the rename of a replica's directory is pending. */
const struct inode *undelete_find_file(const struct sim_disk *disk, const char *path);

/* For the admin client. NULL: there is no topic to undelete or to delete again. */
void *undelete_request(struct world *world, struct arena *arena);
int16_t undelete_error(const void *response); /* KE_NONE also for a refusal that has a cause. */
/* The refusal is right: a disk that the seed has filled would take the replaced topic at once. */
bool undelete_lacks_room(const struct world *world, const struct alter_deleted_topic_response *response);

/* The record is committed, and brokers_image() does not have it yet. */
void undelete_on_metadata(struct world *world, const struct meta_record *record);
void undelete_check_metadata(const struct world *world, const struct metadata_response_topic *topic);

#endif
