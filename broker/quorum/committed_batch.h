/*
 * committed_batch.h - a node follows no quorum leader that lacks metadata which the node knows as committed.
 *
 * WHY. Raft trusts the voters' disks. If one was rolled back, a leader can be elected without committed
 * records, and can even reuse their offsets and epoch. A node that followed it would forget topics and
 * configs, and delete records by an older retention.
 *
 * Each node keeps the offset and the CRC of the last batch that it has applied, in the file `committed-batch`
 * beside its metadata log, and names them in each fetch. The leader compares them with its log once for each
 * connection. A node that it cannot confirm exits, also after a restart, and keeps its logs as they are.
 *
 * The file is written at once and synced a moment later. An older content is still true, and one that is
 * missing or corrupt claims nothing.
 *
 * OWNER: struct quorum. THREAD: the control loop; a job syncs the file.
 */
#ifndef BROKER_QUORUM_COMMITTED_BATCH_H
#define BROKER_QUORUM_COMMITTED_BATCH_H

#include "messages.h"
#include "protocol/kafka_error.h"

struct quorum;
struct record_batch;
struct request;

enum { COMMITTED_BATCH_ERROR = KE_OFFSET_OUT_OF_RANGE };

int64_t committed_batch_parse(struct str text, uint32_t *crc); /* Returns the offset; -1: it is not valid. */

void committed_batch_open(struct quorum *quorum); /* After the log is open. */
void committed_batch_free(struct quorum *quorum);

void committed_batch_on_applied(struct quorum *quorum, const struct record_batch *batch);
void committed_batch_save(struct quorum *quorum); /* After a series of batches was applied. */
void committed_batch_describe(const struct quorum *quorum, struct fetch_request_caller *caller);

/* For a metadata fetch from this cluster: KE_NONE or COMMITTED_BATCH_ERROR. */
int16_t committed_batch_on_fetch(struct quorum *quorum, const struct request *request);
/* A node that this leader could not confirm, and that has not come back since; -1: none. */
int32_t committed_batch_refused_id(const struct quorum *quorum);
void committed_batch_on_told(struct quorum *quorum); /* A response had that error. The node fails. */

#endif
