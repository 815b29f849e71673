/*
 * intake.h - reading as Kafka's consumers do: --topic or --include, alone or as a member of a group.
 */
#ifndef BROKER_CLI_KAFKA_INTAKE_H
#define BROKER_CLI_KAFKA_INTAKE_H

#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/sink.h"
#include "broker/tools/client/taker.h"

struct intake {
    struct sink sink; /* First. Records may be put there. */
    struct admin *admin;
    struct routes routes;
    struct reader reader; /* Set on_record, which gets the intake as its context, and keeps heard_ms. */
    const char *group;    /* NULL: none. */
    enum member_protocol protocol;
    bool peeks;    /* The group stays where it is. */
    bool internal; /* --include may mean topics of the cluster itself. */
    bool shared;   /* It is a share group. `taker` says what becomes of records. */
    struct taker taker;
    struct when from;   /* Where to begin when the group has not been there. */
    int64_t partition;  /* Only this one; -1: all. */
    int64_t timeout_ms; /* Ends when nothing has come for so long; -1: never. */
    int64_t age_ms;     /* So often it looks for new topics and partitions; 0: as routes do. */
    int64_t heard_ms;   /* When the last record came, or it began. */
    int64_t joined_ms;  /* When there was something to read first; -1: never. */
    bool starved;       /* Nothing came for too long. */
};

#define INTAKE_SETTINGS "group.protocol enable.auto.commit exclude.internal.topics metadata.max.age.ms"
/* Takes those. Ends the command for a wrong value. */
void intake_configure(struct intake *intake, const struct opts *opts, const struct props *props);
/* `group`, `shared`, `from`, `partition` and `timeout_ms` are set already. */
void intake_init(struct intake *intake, struct admin *admin);
/* Until the reader is stopped, or nothing comes. false: it failed, or the group does not know how far it is.
 */
bool intake_run(struct intake *intake);
/* The group of --group and of the settings, which have to agree. `file` names the flag for a file of them. */
const char *intake_group(const struct opts *opts, const struct props *props, const char *file);
/* Says how the reading of `count` records ended, as Kafka's consoles do, and yields the exit status. */
int intake_status(const struct intake *intake, int64_t count, bool fine);
void intake_free(struct intake *intake);

#endif
