/*
 * connections.h - listing and closing connections: the requests, and how their results are put together.
 *
 * A front end sends connections_request() to each broker that connections_concern(), and reports each outcome
 * to connections_take() or connections_note_absent(). An incomplete result has `problems`, so that it is not
 * taken for "nobody uses this".
 *
 * PURE.
 */
#ifndef BROKER_OPERATIONS_CONNECTIONS_H
#define BROKER_OPERATIONS_CONNECTIONS_H

#include "common/map.h"
#include "common/vec.h"
#include "messages.h"
#include "protocol/connections.h"

typedef struct describe_connections_response_connection connection_row;

/* ---- for brokers and front ends ---- */

struct connection_list { /* The rows are borrowed. */
    enum connection_grouping by;
    VEC(connection_row *) rows;
    struct map groups;
};

struct str connection_group_name(const connection_row *row, enum connection_grouping by);
/* false: it was added to the row of its group, and is not kept. */
bool connection_list_add(struct connection_list *list, connection_row *row);
void connection_list_sort(struct connection_list *list); /* The busiest first. */
void connection_list_free(struct connection_list *list);

/* Returns why it cannot be used, or NULL. */
const char *connection_filter_check(const struct connection_filter *filter, bool closes);
void connection_filter_print(const struct connection_filter *filter, struct buf *out); /* For people. */

/* ---- for front ends ---- */

enum connections_action { CONNECTIONS_LIST, CONNECTIONS_COUNT_CLOSABLE, CONNECTIONS_CLOSE };
enum broker_absence { BROKER_IS_FENCED, BROKER_IS_OLDER, BROKER_IS_SILENT };

struct connections_problem {
    int32_t broker;
    enum broker_absence absence; /* BROKER_IS_SILENT also stands for an error or a stalled loop. */
    struct str message;
};

struct connections {
    struct arena *arena;
    enum connections_action action;
    const struct connection_filter *filter;
    bool with_closed, with_nodes;
    int32_t max_rows;
    struct connection_list list;

    /* The rest of the result: */
    int64_t matched;
    int responses;
    int credentials; /* Of the filter's user, as far as any broker knows them. */
    int16_t denial;  /* The caller lacks the right. */
    struct str denial_message;
    VEC(struct connections_problem) problems;
};

#define CONNECTION_GROUPINGS_TEXT "user, client-id, address or software"
/* A null name is GROUPED_BY_NOTHING. false: there is no such grouping. */
bool connections_grouping_of(struct str name, enum connection_grouping *by);

bool connections_concern(const struct connections *self, int32_t broker);
int16_t connections_key(const struct connections *self);
const void *connections_request(const struct connections *self);
void connections_take(struct connections *self, int32_t broker, void *response); /* It keeps its rows. */
void connections_note_absent(struct connections *self, int32_t broker, enum broker_absence absence);
void connections_finish(struct connections *self); /* Sorts the rows, and keeps max_rows of them. */
void connections_clear(struct connections *self);  /* Frees the result. It can be used again. */

#endif
