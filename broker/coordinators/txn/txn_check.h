/*
 * txn_check.h - the invariants of the transaction coordinator; see node_check().
 */
#ifndef BROKER_TXN_TXN_CHECK_H
#define BROKER_TXN_TXN_CHECK_H

struct coordinators;

/* It assumes that only coordinators have written the records that were loaded. */
void txns_check(const struct coordinators *coordinators);

#endif
