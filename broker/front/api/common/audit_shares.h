/* audit_shares.h - changes of a share group's offsets as events of the audit log (net/audit.h). */
#ifndef BROKER_API_COMMON_AUDIT_SHARES_H
#define BROKER_API_COMMON_AUDIT_SHARES_H

struct group;
struct request;

/* Logs each partition of the change that share_group_clear() or share_group_move() has just begun. */
void audit_share_change(const struct request *request, const struct group *group);

#endif
