/*
 * classic_parts.h - what the files of the classic protocol share, see classic.h. Nobody else includes it.
 */
#ifndef BROKER_GROUP_CLASSIC_PARTS_H
#define BROKER_GROUP_CLASSIC_PARTS_H

#include "broker/coordinators/group/group.h"

/* Of a member. Clients have one or two, and each is held against those of all others. */
enum { PROTOCOLS_MAX = 32 };

/* ---- classic_members.c ---- */
void classic_enter(struct group *group, enum classic_state state);
struct classic_member *classic_add(struct group *group, struct str id);
struct classic_member *classic_find(const struct group *group, struct str id);
void classic_remove(struct classic_member *member, int16_t error);
void classic_count(struct classic_member *member); /* What it said, or was given, is something else now. */
/* Is there room for a member that says this, in the place of `known` if that is not NULL? */
int16_t classic_check_room(const struct group *group, const struct request *request,
                           const struct classic_member *known);
int16_t classic_check_assignments(const struct group *group, const struct sync_group_request *request);
/* Could this member and the others agree on a protocol? */
bool classic_fits(const struct group *group, const struct join_group_request *request);
/* Each member votes for the first of its protocols that all have. */
const char *classic_choose(const struct group *group);
bool classic_same_wishes(const struct classic_member *member, const struct join_group_request *request);
/* Does a consumer that comes back read what it read before? */
bool classic_same_topics(const struct classic_member *member, const struct join_group_request *request);
void classic_refuse_join(struct request *request, int16_t error, struct str member_id);
/*
 * Tells a member the present generation. A static leader that came `back` without a rebalance must not assign
 * anew: it is told to skip that, or, when its version has no word for it, not that it leads.
 */
void classic_tell(struct request *request, const struct classic_member *member, bool back);
void classic_answer_join(struct classic_member *member, int16_t error);
void classic_reply_sync(struct request *request, const struct classic_member *member, int16_t error);
void classic_answer_sync(struct classic_member *member, int16_t error);

/* ---- classic.c ---- */
void classic_on_silence(struct timer *timer); /* Of a member. */
void classic_on_phase(struct timer *timer);

#endif
