/*
 * kraft_records.h - Kafka's numbers for control records and for the records of bootstrap.checkpoint, which
 * `kafka-storage format` writes and a node reads.
 *
 * Each of the latter begins with three varints: the version of this frame, its kind, and its own version.
 */
#ifndef BROKER_METADATA_KRAFT_RECORDS_H
#define BROKER_METADATA_KRAFT_RECORDS_H

enum { BOOTSTRAP_FRAME_VERSION = 1 };

enum bootstrap_kind {
    BOOTSTRAP_USER = 11,  /* Name, mechanism (1 or 2), salt, stored key, server key, rounds: KIP-900. */
    BOOTSTRAP_LEVEL = 12, /* Name and level of a feature. */
};

enum { KRAFT_VERSION = 1 }; /* Voters have directories, and their set can change. */

enum control_type { /* In the key of a control record: KIP-595, KIP-630, KIP-853. */
                    CONTROL_LEADER = 2,
                    CONTROL_HEADER,
                    CONTROL_FOOTER,
                    CONTROL_KRAFT_VERSION,
                    CONTROL_VOTERS,
};

#endif
