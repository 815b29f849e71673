/*
 * group_admin.h - the admin client resets and deletes the offsets of the workloads' groups, and deletes
 * groups.
 *
 * Like an operator, it ends a group's members, repeats each request until the coordinator takes it, and then
 * starts the members again. They have to begin where it has put them: G1, T1 and Q1 to Q3 go on from there.
 * A transaction of a copier that it has ended may still have offsets pending.
 *
 *   G9  a coordinator rejects these requests for as long as it counts on a member
 *
 * It waits for a response for longer than any fault holds up a request, since one that came late could change
 * a group that runs again.
 */
#ifndef TESTS_SIM_GROUP_ADMIN_H
#define TESTS_SIM_GROUP_ADMIN_H

#include "tests/sim/client.h"

/* Returns NULL, which the other functions take too, if the seed lacks `group-admin` or has no group. */
struct group_admin *group_admin_new(struct client *client);
bool group_admin_is_done(const struct group_admin *self, struct buf *why);
void group_admin_free(struct group_admin *self);

int16_t group_admin_error(int16_t key, const void *response); /* To a request for one partition or group. */

#endif
