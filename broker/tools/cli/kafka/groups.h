/*
 * groups.h - the parts of `kafka-consumer-groups` and `kafka-share-groups`.
 *
 * What goes wrong is printed after "Error:", and the command succeeds all the same: Kafka's does.
 */
#ifndef BROKER_CLI_KAFKA_GROUPS_H
#define BROKER_CLI_KAFKA_GROUPS_H

#include "broker/tools/cli/group_view.h"
#include "broker/tools/cli/kafka/admin.h"

struct listed {
    struct str name, type, state;
};

struct listing {
    struct listed *items;
    int32_t count;
};

void groups_complain(const char *format, ...) PRINTF(1, 2);

/* ---- consumer_groups.c ---- */

/* Groups of a protocol: "consumer" or "share". NULL: in any state, of any type. */
struct listing groups_list(struct admin *admin, const char *protocol, const struct names *states,
                           const struct names *types);
/* The value of a flag, like "stable,Empty", as Kafka writes these names. */
struct names groups_names(const struct opts *opts, const char *flag, const char *legal, struct arena *arena);
struct names groups_selected(struct admin *admin, const char *protocol); /* Those of --group, or all. */
/* Deletes groups without members. `fault` says why one may not be; null: it may. NULL: nobody objects. */
void groups_delete(struct admin *admin, const char *protocol,
                   struct str (*fault)(struct admin *admin, struct str name));

/* ---- groups_describe.c ---- */

void groups_describe(struct admin *admin);
/* "a:0,1;b:2"; empty: nothing. */
struct str groups_assignment(struct arena *arena, const struct member_partitions *from);
struct str groups_coordinator(struct admin *admin, const struct group_view *group); /* "HOST:PORT  (ID)" */

/* ---- groups_reset.c ---- */

void groups_check_reset(const struct opts *opts); /* Are the flags right for --reset-offsets? */
void groups_reset(struct admin *admin, const char *protocol);

#endif
