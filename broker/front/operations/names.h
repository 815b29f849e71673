/*
 * names.h - names in ACLs, users and quotas that Kafka's requests accept, but that would match nothing.
 *
 * Each function returns what is wrong, or NULL. A front end checks only what it creates, so that whatever is
 * stored under such a name can be removed. The `kafka-*` commands check nothing, as in Kafka.
 *
 * PURE.
 */
#ifndef BROKER_OPERATIONS_NAMES_H
#define BROKER_OPERATIONS_NAMES_H

#include "broker/base/acl/acl.h"
#include "messages.h"

const char *names_check_user(struct str user);
const char *names_check_acl(const struct acl *acl);
/* An entry that only removes quotas passes. */
const char *names_check_quota(const struct alter_client_quotas_request_entry *entry);

#endif
