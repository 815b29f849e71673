/* state.h - struct balancer, for the files of this folder; see balancer.h. */
#ifndef BROKER_BALANCER_STATE_H
#define BROKER_BALANCER_STATE_H

#include "broker/core/balancer/balancer.h"
#include "broker/core/balancer/plan.h"
#include "broker/core/controller/maintenance.h"

struct watched_broker { /* One that is registered, or has replicas. */
    int32_t id;
    unsigned shape;        /* What was last seen of its record: see shape_of(). */
    int64_t fenced_offset; /* Of its last fencing, so that a return between two ticks is noticed. */
    int64_t down_ms;       /* Since when it is fenced or not registered; -1: it is up. */
    int64_t offline_ms;    /* Since when it has offline replicas; -1: it has none. */
    enum repair_wait repair;
    bool was_empty, is_relieving; /* See struct plan_broker. */
    bool was_found_down;          /* It has not been up under this controller. */

    struct usage_report *report;   /* Its last complete one; NULL: none. */
    struct usage_report *incoming; /* The one of which pages are arriving. */

    /* By the last plan, less what has started since. */
    int64_t needed_room, optional_room;
    int32_t moves_in, moves_out; /* Counted again in each tick. */
};

struct own_move {
    struct running_move figures;
    int64_t least_left;   /* The fewest bytes that it has lacked... */
    int64_t gained_ms;    /* ...and when that was. */
    int64_t gained_bytes; /* By how much it came closer then. */
};

/* A command that waits for facts which are newer than itself. There is one at a time. */
struct inquiry {
    bool is_open;
    int8_t action;
    int32_t broker_id, factor;
    bool is_of_rack; /* The command is for the whole rack of that broker. */
    struct uuid topic_id;
    int64_t opened_ms, asked_ms;   /* When the command was first and last sent. */
    uint64_t number;               /* Tells whether a trial plan is for this one. */
    struct balancer_plan *verdict; /* NULL: no trial plan has ended yet. */
};

struct balancer {
    struct controller *controller;
    struct balancer_settings settings; /* As of the last tick, without its lists. Off while it is paused. */
    uint32_t lists_crc;
    struct map brokers; /* Id -> struct watched_broker. */
    struct map moves;   /* struct move_key -> struct own_move. */

    uint64_t changes;       /* Counts what makes the moves of an earlier plan invalid. */
    int64_t changed_ms;     /* When a broker last came or went. */
    int64_t interest_ms;    /* Until then a client wants to know sizes. */
    bool may_have_work;     /* The metadata may have marks that no plan has shown to be gone. */
    bool lacks_level;       /* Planned moves wait for a rolling upgrade. */
    unsigned logged_stalls; /* A bit for each cause that the log has named. */

    struct balancer_plan *plan; /* The last one; NULL: none. */
    int64_t planned_ms;
    bool is_planning, is_plan_due;
    uint64_t trial_number; /* Of the inquiry for which the plan in the background is. */
    struct inquiry inquiry;
};

/* ---- balancer.c ---- */
struct watched_broker *balancer_watched(const struct balancer *balancer, int32_t id); /* NULL: unknown. */
void balancer_invalidate(struct balancer *balancer);
int64_t balancer_grace_ms(const struct balancer *balancer);
int64_t balancer_interval_ms(const struct balancer *balancer,
                             int64_t now_ms); /* Between plans, and reports. */
/* How long until the replicas of a broker that is down, or of its failed disk, are replaced; -1: never. */
int64_t balancer_repair_in_ms(const struct balancer *balancer, const struct watched_broker *watched,
                              int64_t now_ms);
/* How long until those repairs may leave a partition in fewer racks; -1: never. */
int64_t balancer_rack_wait_ms(const struct balancer *balancer, const struct watched_broker *watched,
                              int64_t now_ms);
/* Raises cairn.version. false: a node does not support it, as `why` says. */
bool balancer_raise_level(struct balancer *balancer, struct buf *why);
void balancer_set_flag(struct balancer *balancer, const char *key, bool is_set);

/* ---- reports.c ---- */
void watched_forget_reports(struct watched_broker *watched);
/* NULL: it has no report that is recent enough to plan with. */
struct usage_report *watched_recent_report(const struct balancer *balancer,
                                           const struct watched_broker *watched, int64_t now_ms);
bool balancer_has_reports_since(const struct balancer *balancer, int64_t since_ms);

/* ---- moves.c ---- */
void moves_take_plan(struct balancer *balancer, int64_t now_ms);
void moves_advance(struct balancer *balancer, int64_t now_ms);
void moves_cancel_all(struct balancer *balancer);
void moves_free(struct balancer *balancer);
const struct meta_partition *move_partition(const struct image *image, struct move_key key); /* NULL: none. */
bool move_gains_no_ground(const struct balancer *balancer, const struct own_move *move, int64_t now_ms);

/* ---- commands.c ---- */
bool broker_has_replicas(const struct image *image, int32_t id); /* It visits all partitions. */
bool inquiry_needs_trial(const struct balancer *balancer);
void inquiry_close(struct balancer *balancer);

/* ---- stop_check.c ---- */
enum stop_verdict { STOP_SAFE, STOP_UNSAFE, STOP_UNKNOWN };
/* Whether the brokers can be stopped, by what was heard since `since_ms`. STOP_UNSAFE sets `why`. */
enum stop_verdict stop_check(const struct controller *controller, const struct balancer_call *call,
                             struct maintenance_scope scope, int64_t since_ms, struct str *why);
/* Whether all of them are fenced, and none is a voter. */
bool stop_has_happened(const struct controller *controller, const struct balancer_call *call,
                       struct maintenance_scope scope);

/* ---- stalls.c ---- */
const char *stall_cause_name(enum stall_cause cause);
bool stall_is_temporary(enum stall_cause cause);
void stall_describe(const struct balancer *balancer, const struct stall *stall, struct arena *arena,
                    struct describe_balancer_response_stall *out);

#endif
