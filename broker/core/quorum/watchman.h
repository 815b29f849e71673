/* watchman.h - the active controller detects brokers that have exited or hang; see watchman.c. */
#ifndef BROKER_QUORUM_WATCHMAN_H
#define BROKER_QUORUM_WATCHMAN_H

#include <stdint.h>

struct conn;
struct quorum;

void watchman_conn_closed(struct quorum *quorum,
                          struct conn *conn);     /* Was it a broker whose process has ended? */
void watchman_look_around(struct quorum *quorum); /* A new controller asks who is still there. */
void watchman_listen(struct quorum *quorum,
                     int64_t late_ms); /* Who is too quiet? Whenever the controller ticks. */
void watchman_free(struct quorum *quorum);

#endif
