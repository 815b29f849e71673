/*
 * bugs.h - mistakes that a build can make on purpose.
 *
 * WHY. A simulator that finds nothing may be blind. `make bugs` builds the core with one of these after the
 * other (-DBUG=BUG_...) and proves that the seeds find each. Every other build has none: the condition is a
 * constant, and nothing of it is left in the code.
 */
#ifndef COMMON_BUGS_H
#define COMMON_BUGS_H

/* Each comment begins with the invariant (tests/sim/README.md) whose checker has to find the mistake. */
enum bug {
    BUG_NONE,

    /* The quorum. */
    BUG_MESSENGER_LEADS,   /* R1: who tells of a leader is taken for him. */
    BUG_VOTE_FORGOTTEN,    /* R2: a vote is not written down before it is given. */
    BUG_LEADER_TIDIES,     /* R3: a new leader drops what it does not know to be committed. */
    BUG_LENGTHS_COMPARED,  /* R4: a follower's log is taken to agree unless it is longer. */
    BUG_SHORT_LOG_WINS,    /* R5: a voter does not look at the candidate's log. */
    BUG_FORGETFUL_VOTE,    /* R5 with only,bit-rot,aimed-faults: a voter that has lost records votes before it
                              has them again. */
    BUG_WATERMARK_TRUSTED, /* R5 with only,aimed-faults: a follower believes the watermark before its log
                              agrees. */
    BUG_IDS_PASSED_OVER,   /* R6: who does not give out producer ids does not note which are taken. */
    BUG_MINORITY_COMMITS,  /* R7: half of the voters, rounded down, pass for a majority. */
    BUG_FICKLE_FOLLOWER,   /* R8: a follower that hears its leader would vote for another. */
    BUG_LONELY_LEADER,     /* R8: a leader stays, though a majority has left it. */
    BUG_SNAPSHOT_AHEAD,    /* R9: a leader's snapshot has what is decided and not committed. */
    BUG_SNAPSHOT_UNSYNCED, /* R9: a snapshot gets its name before it is on the platter. */
    BUG_CONTROLLER_STAYS,  /* R10: a controller ends with its epoch, and not when its node steps down. */
    BUG_VOTER_SWAPPED,     /* R11: a voter's new disk takes the place of the lost one in one step. */
    BUG_HEARSAY_COUNTS,    /* R12: being told of a leader counts as hearing him. */
    BUG_ANY_DISK_VOTES,    /* R13: a voter does not look by which directory it is asked. */
    BUG_STRANGER_ELECTED,  /* R13: nor of which cluster the candidate is. */
    BUG_GIVEN_ID_UNUSED,   /* R13: a node without metadata knows no strangers, though it has a cluster.id. */
    BUG_STRANGER_SOUGHT, /* R13 with only: an empty node notes the address of a leader who calls another disk.
                          */
    BUG_VOTERS_UNREAD,   /* R14: a node that starts does not look for voter sets in its log. */
    BUG_REFUSAL_COUNTS,  /* R15: a rejected pre-vote counts as granted. */

    /* Metadata and brokers. */
    BUG_SNAPSHOT_UNTOLD,  /* M1: replicas do not hear of what has come with a snapshot of the metadata. */
    BUG_REGISTERED_OVER,  /* M2: a new process is registered while the last one is not fenced. */
    BUG_TWIN_ADMITTED,    /* M2: a second process may have the id of a broker that is in service. */
    BUG_FENCED_LEAD,      /* M3: a broker that is fenced keeps what it leads. */
    BUG_UNFENCED_EARLY,   /* M3: it is let in again before it has heard that it was out. */
    BUG_FENCED_LISTED,    /* M3: clients are told of it for ever. */
    BUG_OLD_EPOCH_HEARD,  /* M4: a heartbeat of a broker's earlier process counts. */
    BUG_REPLICA_SURVIVES, /* M5: the first partition of a deleted topic stays. */
    BUG_NAME_INHERITS,    /* M5 with only,topic-deletion,aimed-faults: a new topic gets the directory of a
                             deleted one with its name. */
    BUG_NEWS_UNSPREAD,    /* A1: a topic is said to be there before all brokers have heard of it. */

    /* Ordinary events. */
    BUG_RESTART_AWAITS_ALL,  /* H1 with only,ordinary: a voter that has restarted needs all votes. */
    BUG_CRASH_COUNTED,       /* H2 with only,ordinary: an election after a crash of all counts as unclean. */
    BUG_UNCOMMITTED_IS_LOST, /* H3 with only,ordinary: an uncommitted tail is set aside as lost. */
    BUG_GAP_FAILS_DOCTOR,    /* H4 with only,ordinary: a gap in time is a finding. */
    BUG_HOLD_OUTLASTS_STEP,  /* H5 with only,ordinary,tiers: a step back of the clocks prolongs a hold. */

    /* An operator's mistakes. */
    BUG_ANY_DIRECTORY_COUNTS, /* X1 with wrong-volumes: a replica counts in any directory. */
    BUG_ROLLBACK_TRUSTED,     /* X1 with only,wrong-volumes: an older copy keeps its number. */
    BUG_CRASH_IS_LOSS,        /* X1: a crash of all replicas is reported as a loss. */
    BUG_OLD_METADATA_VOTES,   /* R5 with wrong-volumes: a voter trusts an older copy of its metadata log. */
    BUG_BLANK_LEADS,          /* X1 with wrong-volumes: a blank replica is elected without a command. */
    BUG_COMMITTED_ERASED,     /* X1 with unclean-elections: a truncation sets nothing aside. */
    BUG_CLONE_ADMITTED,       /* X1 with cloned-node: the last process to fetch has the id. */
    BUG_OWN_AUTHORIZER,       /* X2 with differing-file: a node without the line has no authorizer. */
    BUG_ONE_FILE_OPENS,       /* X2 with differing-file: one file can allow everyone. */
    BUG_OWN_RETENTION,        /* D1 with differing-file,retention: a broker deletes by its own file. */
    BUG_OWN_CLOCK,            /* D1 with wrong-clock,retention: a broker deletes by its own clock. */
    BUG_GAP_UNHEEDED,         /* I1 with only,wrong-clock,retention: producers expire by a gap in time. */
    BUG_MOVE_UNPROVED, /* R2 with only: a metadata log that was fetched passes for one that was moved. */

    /* False alarms of safety checks. */
    BUG_EMPTY_CALLER_COUNTS, /* P15: a candidate without metadata passes for an existing cluster. */
    BUG_AGES_UNCOMPARED, /* S0 with only: who has missed a voter's replacement passes for an older cluster. */
    BUG_SNAPSHOT_LACKS,  /* S0 with only: a committed batch in the leader's snapshot counts as missing. */
    BUG_OTHER_ID_EXPECTED, /* H4 with only,ordinary: a broker expects the wrong id at another's address. */

    /* Partitions. */
    BUG_ACK_TOO_EARLY,    /* P1: acks=all is answered when the leader has the records. */
    BUG_DAMAGED_COUNTS,   /* P2: a replica that throws its damaged records away counts as complete. */
    BUG_LEADER_CUTS,      /* P3: a new leader drops what he does not know to be committed. */
    BUG_LOGS_UNCOMPARED,  /* P3 with only,aimed-faults: after a crash of all the last one that is back leads,
                             whatever it has. */
    BUG_PROPOSED_IGNORED, /* P4: a replica that may be in sync any moment does not count yet. */
    BUG_UNANSWERED_VOID,  /* P4: a proposal without a response counts as rejected. */
    BUG_TOO_FEW_COMMIT,   /* P4: the watermark moves while too few replicas are in sync. */
    BUG_END_GUESSED,   /* P5 with only,aimed-faults: a new leader says where a partition ends before he knows.
                        */
    BUG_JOINS_BEHIND,  /* P6: a follower that keeps up is proposed before it has all that is committed. */
    BUG_LATE_PROPOSAL, /* P7: the controller takes a proposal that was made for an earlier state. */
    BUG_REFUSALS_SWAPPED,  /* P7: it looks who may be in sync before it looks whether the leader is. */
    BUG_REFUSED_TAKEN,     /* P7: it refuses a replica that may not be in sync, and takes the proposal. */
    BUG_EPOCH_INHERITED,   /* P8: a leader who follows on none gets no epoch of his own. */
    BUG_OLD_EPOCH_SERVED,  /* P8: a leader serves those who ask in an earlier epoch. */
    BUG_CUT_TO_WATERMARK,  /* P9: a follower with other records cuts back to its watermark. */
    BUG_HISTORY_UNCHECKED, /* P10: a leader does not notice that a follower has other records. */
    BUG_READ_TOO_FAR,      /* P11: consumers get what is not committed. */
    BUG_ANYBODY_LEADS,     /* P12: elections are unclean though nobody has allowed that. */
    BUG_CRASH_FORGIVEN,    /* P12: after a crash a broker's replicas still count as complete. */
    BUG_TOO_FEW_TAKE,      /* P13: records with acks=all are taken while too few replicas are in sync. */
    BUG_NOTHING_FLUSHED,   /* P16 with only,aimed-faults: a log whose settings are not known yet is flushed
                              again and again. */
    BUG_STALE_JOINER,      /* P17: the broker epoch of a replica that joins the ISR is not compared. */

    /* Unclean elections and acks=1. */
    BUG_UNCLEAN_IF_SET,  /* U1 with only,unclean-elections: the config allows them even if it is false. */
    BUG_UNCLEAN_EMPTIES, /* U2 with only,unclean-elections: the new leader discards its own records too. */
    BUG_FORK_UNCHECKED,  /* U3 with only,unclean-elections: its followers keep the lost records. */
    BUG_EPOCH_ENDS_LATE, /* U4 with only,unclean-elections: OffsetForLeaderEpoch returns the log's end. */
    BUG_LOSS_FENCES,     /* U5 with only,unclean-elections: a producer whose batches were lost is fenced. */

    BUG_ACK_AT_WATERMARK,  /* U6 with only,acks-1: the response has the high watermark as its offset. */
    BUG_LONE_LEADER_DROPS, /* U7 with only,acks-1,unclean-elections: below min ISR a leader truncates. */

    /* Mirrors. */
    BUG_SOURCE_UNCHECKED,    /* L1: a mirror goes on after the source was truncated. */
    BUG_CUT_BELOW_WATERMARK, /* L1 with only,mirror,durable: a log is cut below its checkpointed watermark. */
    BUG_SOURCE_TXN_OPEN,     /* L2: a promotion leaves the transactions of the source open. */
    BUG_SOURCE_PRODUCERS,    /* L3: a promoted partition remembers the producers of the source. */
    BUG_RESET_UNMARKED,      /* L4: the offset at the source undoes the reset of a group that has moved. */
    BUG_MIRROR_UNSTABLE,     /* L5 with only,mirror: consumers get the source's open transactions. */
    BUG_OFFSET_UNCOPIED,     /* L6 with only,mirrored-offsets: a group's offset arrives before its records. */
    /* Tiered storage. */
    BUG_LOCAL_GOES_EARLY,     /* O1: local retention deletes segments that are not uploaded. */
    BUG_REMOTE_IGNORED,       /* O1: a leader whose log ends before the remote segments takes new records. */
    BUG_UPLOAD_UNFENCED,      /* O1: the controller takes an upload of an earlier leader. */
    BUG_UPLOAD_UNDECIDED,     /* O1: records above the last stable offset are uploaded. */
    BUG_SWEEP_UNFENCED,       /* O2: a deposed leader deletes the objects of later epochs. */
    BUG_STORE_TRUSTED,        /* O3: the checksum of a downloaded chunk is not compared. */
    BUG_REMOTE_ABORTED_SHOWN, /* O3: a read from the store lists no aborted transactions. */
    BUG_REMOTE_AGED_LOCALLY,  /* O4 with only,tiers,retention: local.retention.ms applies to the store. */
    BUG_UPLOADED_COUNT_TWICE, /* O4 with only,tiers,retention: bytes in both tiers count twice. */
    BUG_CHECKPOINTS_MIXED,    /* O6 with only,tiers: newer checkpoints of any kind replace an older one. */
    BUG_LOCAL_LIMIT_ZERO,     /* O5 with only,tiers: a local retention of -2 is taken for 0. */
    /* Idempotence and storage. */
    BUG_REPEAT_WRITTEN,    /* I1: what a producer sends twice is written twice. */
    BUG_PRODUCERS_UNCUT,   /* I2: a log that is cut remembers the batches that it has lost. */
    BUG_ONE_BATCH_LOADED,  /* I2: of each producer in a snapshot only one batch is read. */
    BUG_STALE_SNAPSHOT,    /* I2: a producer snapshot beyond the truncation point survives it. */
    BUG_STALE_ABORTED,     /* I5: a transaction stays aborted after its marker was truncated. */
    BUG_HOLD_IGNORED,      /* I3: batches overtake one that a helper is still looking at. */
    BUG_POST_OVERTAKES,    /* I3: a message to another loop overtakes the one before it. */
    BUG_POST_EPOCH_LOST,   /* P8: a read that is posted to another loop leaves its leader epoch behind. */
    BUG_GAP_ACCEPTED,      /* I4: any later sequence number is taken for the next one. */
    BUG_IDENTITY_UNSYNCED, /* S0: the file that says whose directory it is takes its place unsynced. */
    BUG_OWN_UNFLUSHED,     /* S1: with flush.messages=1 a leader counts what it has not flushed itself. */
    BUG_FAILURE_FORGOTTEN, /* S1: after a sync that failed the next process believes the page cache. */
    BUG_NAMES_UNSYNCED,    /* S1: a flush brings bytes onto the platter, but not the names of their files. */
    BUG_FLUSH_OVERRATED,   /* S1: metadata that was appended during a flush counts as flushed. */
    BUG_TORN_END_KEPT,     /* S2: after a crash nobody looks at the checksums. */
    BUG_EPOCHS_LOST,       /* S3: a list of epochs that cannot be read is not made anew. */
    BUG_EPOCH_UNSAVED,     /* S3: an epoch that a follower learns from the records is not written down. */
    BUG_INDEX_TRUSTED,     /* S3: nobody looks whether an index leads to the right batch. */
    BUG_ABORTED_FORGOTTEN, /* S3 with only,transactions: lists of aborted transactions are not made anew with
                              the other indexes. */
    BUG_ABORTED_TRUSTED, /* S3 with only,transactions: nobody looks whether a list of aborted transactions is
                            what it was. */
    BUG_DAMAGE_CUT,      /* S4: damage in what was flushed is cut away like a torn end. */
    BUG_TRUNCATE_UNSYNCED, /* S9: a truncated segment rolls before the truncation is on disk. */
    BUG_LATEST_CLEANED,    /* C1: compaction takes the last record of a key, too. */
    BUG_KEPT_RENUMBERED,   /* C2: records that it keeps move up to the beginning of their batch. */
    BUG_FULL_UNTOLD,       /* S5: a disk is full, and the log does not say so. */
    BUG_SWAP_ABANDONED,    /* D1 with only,compaction,aimed-faults: a compacted segment that a crash kept from
                              its place is thrown away. */
    BUG_CLEANED_UNSYNCED,  /* S1: a compacted segment takes its place before it is on the platter. */
    BUG_GAP_IS_CORRUPT,    /* S6: the scrubber takes a gap that compaction has left for corruption. */
    BUG_MENDED_BLINDLY, /* S7 with only,bit-rot,tombstones: over damaged records goes whatever another replica
                           has at their offset. */
    BUG_SENT_UNPROVED,  /* S8: records go to readers as they stand in the file. */

    /* Deletions. */
    BUG_SIZE_OVERSHOT,    /* D1 with only,retention: less than retention.bytes is left. */
    BUG_AGE_OF_FIRST,     /* D1 with only,retention: a segment expires with its first record. */
    BUG_ONE_MORE_GONE,    /* D1 with only,delete-records: the record at the offset is deleted too. */
    BUG_REMOVED_EARLY,    /* D2 with only,reassignment: a replica is deleted when its move begins. */
    BUG_HORIZON_UNREAD,   /* D3 with only,tombstones: any delete horizon counts as passed. */
    BUG_OLD_DISK_TRUSTED, /* D4 with only,tombstones,aimed-faults,wrong-volumes: a replaced disk returns with
                             its deleted keys. */
    BUG_LAG_IGNORED,      /* D4 with only,tombstones,aimed-faults: tombstones expire while a replica is out of
                             sync. */

    /* Groups and transactions. */
    BUG_UNCOMMITTED_TOLD,   /* G1: coordinators answer before what they say is committed. */
    BUG_OFFSETS_AT_ONCE,    /* G1: offsets of a transaction count before it is committed. */
    BUG_OLD_OWNER_COMMITS,  /* G2: a group takes offsets from whoever was in it in an earlier generation. */
    BUG_TWO_OWNERS,         /* G3: a partition goes to its next reader before the last one has let go. */
    BUG_TASK_TWICE,         /* G3: so does a task of a Streams application to its next thread. */
    BUG_TOPICS_UNNOTICED,   /* P15: a group does not see that there are more partitions. */
    BUG_ABORTED_SHOWN,      /* T2: readers of committed data are not told what was aborted. */
    BUG_OPEN_SHOWN,         /* T2: they get what is not decided yet. */
    BUG_MARKERS_FORGOTTEN,  /* P15: a new coordinator does not finish what the last one had decided. */
    BUG_ZOMBIES_WRITE,      /* T4: who was a producer in an earlier epoch still is one. */
    BUG_MARKERS_EARLY,      /* T5: markers are sent when the decision is appended, not committed. */
    BUG_STALE_PRODUCER,     /* T6: a leader accepts a marker with a stale producer epoch. */
    BUG_STALE_COORDINATOR,  /* T6: a leader accepts a marker with a stale coordinator epoch. */
    BUG_MARKER_ENDS_NEXT,   /* T6: a duplicate marker ends the transaction of the epoch that it began. */
    BUG_EPOCHS_REPEATED,    /* T4: a producer that has used up its epochs begins them anew. */
    BUG_ACCEPTED_UNWRITTEN, /* Q1: a record of a share group is done with before that is written down. */

    /* Event loops. */
    BUG_PAUSE_UNLIMITED,    /* E1 with only,blocked-loop: the pause of one data loop has no timeout. */
    BUG_STALL_FENCES_EARLY, /* E2 with only,blocked-loop: heartbeats stop as soon as a loop stalls. */
    BUG_STALL_IGNORED,      /* E3 with only,blocked-loop: heartbeats go on however long a loop stalls. */

    /* Share groups. */
    BUG_SHARE_GAP_WIDENED, /* Q2 with only,share-groups,transactions: the record after a marker is skipped. */
    BUG_DEAD_LETTER_LOST,  /* Q3 with only,dead-letters: a record is archived though its write has failed. */
    BUG_SHARE_BATCH_UNSENT, /* Q4 with only,share-groups: a response lacks a batch that it acquires. */
    BUG_ABORTED_DELIVERED,  /* Q5 with only,share-groups,transactions: aborted records are delivered. */
    BUG_SNAPSHOT_PRUNED,    /* Q6 with only,share-groups: an uncommitted snapshot replaces the last. */

    /* Fetches, throttles and acknowledgements between nodes. */
    BUG_FORGOTTEN_KEPT,   /* K1 with only,fetch-sessions: a forgotten partition stays in its session. */
    BUG_CROWDED_OUT,      /* K2 with only,fetch-sessions: a partition that found no room is not read again. */
    BUG_ANY_RACK,         /* K3 with only,follower-fetching: a follower in any rack is preferred. */
    BUG_FOLLOWER_AHEAD,   /* P11 with only,follower-fetching: a follower serves uncommitted records. */
    BUG_FOLLOWER_OPEN,    /* T2 with only,follower-fetching,transactions: it serves open transactions. */
    BUG_FETCH_UNCOUNTED,  /* K4 with only,throttles: fetched bytes do not count against a quota. */
    BUG_COPY_UNTHROTTLED, /* K5 with only,throttles: a leader ignores its throttled replicas. */
    BUG_MARKER_ACKED,     /* K6 with only,transactions: a marker is acknowledged when it is appended. */
    BUG_STATE_ACKED,      /* K7 with only,share-groups: so is the state of a share group. */
    BUG_METADATA_ACKED,   /* K8: the controller answers a broker before the records are committed. */
    BUG_UNFLUSHED_ACKED,  /* K9: a voter fetches before it has flushed what it has. */

    /* Searches. */
    BUG_ABORTED_FOUND,   /* N1: a search with read_committed does not skip aborted transactions. */
    BUG_DROPPED_SKIPPED, /* N2: a backward search goes on before the matches that it had no room for. */

    /* The schema registry. */
    BUG_LEADER_UNASKED,   /* Y1 with only,schemas: a broker takes its own state for current. */
    BUG_DECIDED_UNREAD,   /* Y2 with only,schemas: the leader decides before it has read all of its log. */
    BUG_CATCH_UP_SHORT,   /* Y3 with only,schemas: a catch-up ends before the leader's records are read. */
    BUG_OLD_LEADER_ASKED, /* Y4 with only,schemas: a broker keeps asking the first leader that it knew. */

    /* The balancer. */
    BUG_MOVE_ENDS_EARLY, /* P7 with only,balancer: a move's new replica joins the ISR when the move starts. */
    BUG_REPAIR_FORGOTTEN, /* B1 with only,balancer: a new controller ignores brokers that are down already. */
    BUG_BALANCE_ENDLESS,  /* B2 with only,balancer: evening out goes on within the band. */
    BUG_REPAIR_AT_ONCE,  /* B3 with only,balancer: replicas are replaced without waiting for the threshold. */
    BUG_DISK_OVERFILLED, /* B4 with only,balancer: moves start whether or not their target has room. */

    /* The backup. */
    BUG_COMPACTION_UNHELD,  /* V3 with only,backup,compaction: compaction may overtake the uploads. */
    BUG_BASE_TOO_NEW,       /* V3 with only,backup,compaction: a restore takes a base from after its cut. */
    BUG_COMMIT_UNCUT,       /* V4 with only,backup,transactions: commits after the cut stay in a backup. */
    BUG_OFFSETS_UNCUT,      /* V5 with only,backup,transactions: offsets of commits after the cut return. */
    BUG_START_TOO_NEW,      /* V6 with only,backup,delete-records: deletions after the cut are restored. */
    BUG_PURGE_UNHELD,       /* V7 with only,backup,delete-records: DeleteRecords waits for no upload. */
    BUG_BASE_SWEPT,         /* V9 with only,backup,compaction: the older base is deleted at once. */
    BUG_BASE_UNFINISHED,    /* V11 with only,backup,compaction: a base ends at batches that are not cached. */
    BUG_OPEN_COMMITTED,     /* V1 with only,backup,transactions: a restore commits open transactions. */
    BUG_ONE_RUN_COPIED,     /* V2 with only,backup: a restore copies only the first list of segments. */
    BUG_LISTED_SWEPT,       /* V8 with only,backup,compaction: a sweep deletes the newer base. */
    BUG_UPLOADED_UNNAMED,   /* V10 with only,backup: a closing leaves out partitions that need no upload. */
    BUG_SHARES_UNCUT,       /* V12 with only,backup,share-groups: the newest start offsets are restored. */
    BUG_OLD_SCHEMAS_KEPT,   /* V13 with only,backup,schemas: checkpoints renew schemas that have changed. */
    BUG_CHECKPOINTED_AHEAD, /* V15 with only,backup,groups: a checkpoint has each offset plus one. */
    BUG_CHECKPOINTED_UNCUT, /* V15 with only,backup,transactions: the newest checkpoint's offsets return. */
    BUG_EPOCHS_REUSED,      /* V14 with only,backup: leader epochs go on from those of the records. */
    BUG_LATE_RESTORED,      /* V16 with only,backup: a restore to a time keeps the first later batch. */

    BUG_MARKER_DECIDES,  /* G8 with only,mixed-commits: a transaction's offset replaces a later one. */
    BUG_LOAD_REORDERS,   /* G8 with only,mixed-commits,aimed-faults: it does so only while loading. */
    BUG_LEAVES_IN_EPOCH, /* P18 with only,reassignment: a replica is removed within a leader epoch. */
    BUG_FETCH_SLEEPS,    /* P19 with only,aimed-faults: followers' fetches wait for their timeout. */
    BUG_PAUSE_IGNORED,   /* B5 with only,balancer: a paused balancer goes on. */
    BUG_ASSIGNMENT_CUT,  /* G4 with only,groups: an assignment loses its last bytes. */
    BUG_SYNC_FATAL,      /* G7 with only,groups: a rebalance during SyncGroup is a fatal error. */
    BUG_ABORT_COMMITS,   /* T1 with only,transactions: a transaction's records outlive its abort. */
    BUG_EPOCHS_ENDLESS,  /* T9 with only,transactions: a producer never gets a new id. */
    BUG_OUTSIDE_CHANCE,  /* A2: the schedule depends on the real process id. */

    BUG_LOOP_CHANGES_FILES, /* E4: a loop renames and rewrites a log's files itself. */
    BUG_LOOP_SAVES_VOTES,   /* E4: the control loop writes quorum-state itself. */
    BUG_TRUNCATION_PASSED,  /* K9: a follower appends before its log's files are truncated. */

    BUG_DELETED_SHOWN,     /* Z1 with only,scripted-faults: Fetch serves a deleted topic by its id. */
    BUG_WAIT_SKIPPED,      /* Z2 with only,undelete: a deleted topic expires at once. */
    BUG_RENAMED_UNREAD,    /* Z3 with only,scripted-faults: a renamed replica serves none of its records. */
    BUG_OFFSETS_NOT_MOVED, /* Z4 with only,scripted-faults: a group loses its offsets for a deleted topic. */
    BUG_NAMESAKE_UNMARKED, /* Z5 with only,scripted-faults: a deleted topic gets no transaction markers. */
    BUG_MARKER_OVERTAKEN,  /* Z5 with only,scripted-faults: a transaction overtakes a deferred marker. */
    BUG_DELETED_HOLDS_TXN, /* Z6 with only,scripted-faults: a transaction waits for a deleted topic. */
    BUG_DELETED_HOLDS_CUT, /* Z7 with only,backup,undelete: the cut waits for a deleted topic. */

    BUG_FORMER_RIGHTS_IGNORED, /* Z9 with only,scripted-faults: today's ACLs alone decide on an undelete. */
    BUG_UNDELETED_UNGUARDED,   /* Z9 with only,scripted-faults: an undeleted topic gets no ACLs back. */

    BUG_BACKOFF_FORGOTTEN, /* Q7 with only,share-waits,aimed-faults: a new leader delivers retries at once. */
    BUG_DELAY_BY_FIRST,    /* Q7 with only,share-waits: a batch is due with its first record. */
    BUG_WAITING_PASSED,    /* Q2 with only,share-waits: the start offset passes waiting records. */
    BUG_DELETED_UNCOUNTED, /* Q8 with only,share-waits,delete-records: deleted waiting records are not
                              counted. */

    BUG_TABLE_SHOWS_ABORTED, /* W1 with only,tables,transactions: a table has aborted records. */
    BUG_TABLE_GAP_UNNOTED,   /* W1 with only,tables,delete-records: deleted records are skipped in silence. */
    BUG_TABLE_COMMIT_UNFENCED,  /* W2 with only,tables: the controller takes any broker's commit. */
    BUG_TABLE_SWEEPS_NEWEST,    /* W3 with only,tables: files are deleted that an earlier snapshot needs. */
    BUG_TABLE_PUBLISHED_EARLY,  /* W4 with only,tables: metadata.json is written before the commit. */
    BUG_TABLE_CLAIM_UNCHECKED,  /* W6 with only,tables: a broker that lags makes the cluster give up its
                                   tables. */
    BUG_TABLE_EPOCH_UNASKED,    /* W1 with only,tables,tiers,unclean-elections: a truncation is missed. */
    BUG_TABLE_OUTLIVES_RESTORE, /* W5 with only,tables,backup: a restored cluster continues a table. */
    BUG_TABLE_MOVE_UNNOTICED,   /* W7 with only,tables: a copy on other machines drops a table. */

    BUG_UPSERT_MISSES_KEYS, /* W8 with only,tables,upserts: only the newest keys are looked up. */
    BUG_UPSERT_REVIVES, /* W8 with only,tables,upserts: a rewrite keeps the rows that were deleted last. */
    BUG_UPSERT_LOSES_TRACK,  /* W8 with only,tables,upserts: the key index is not told of a rewrite. */
    BUG_UPSERT_NEVER_ERASES, /* W9 with only,upserts,compaction: a deleted row stays in its file. */

    BUG_BACKUP_OVERTAKEN,   /* D5 with only,backup,retention: retention waits for no upload. */
    BUG_TABLE_OVERTAKEN,    /* D5 with only,tables,retention: a follower's retention waits for no table. */
    BUG_JOBS_EXPIRE,        /* D6 with only,share-waits,retention: retention waits for no share group. */
    BUG_AGED_WHILE_DELETED, /* D7 with only,undelete,retention: records age while their topic is deleted. */

    BUG_HOLD_SWEPT,   /* O7 with only,tiers,delete-records: a broker deletes held objects. */
    BUG_HOLD_ENDLESS, /* P15 with only,tiers: objects stay held after a move. */

    /* The journal. */
    BUG_ROUND_UNSYNCED,    /* S1 with only,durable: a round is not synced. */
    BUG_RING_REUSED_EARLY, /* S1 with only,durable: space is reused before the background sync. */
    BUG_RETIRED_UNSYNCED,  /* S1 with only,version-changes,durable: a journal is removed without a sync. */
    BUG_GAP_JOURNALED,     /* S1 with only,version-changes,durable: entries count behind a gap. */
    BUG_CUT_JOURNALED, /* S1 with only,durable,aimed-faults: entries count before a truncation is flushed. */
    BUG_HOMELESS_JOURNALED, /* S1 with only,durable: they count before the log's directory is durable. */
    BUG_NO_REPLAY,          /* S4 with only,durable: a start replays nothing. */
    BUG_EARLIER_RUN,        /* S4 with only,durable,aimed-faults: a replay takes a partition's first run. */
    BUG_LAP_IS_GAP,         /* S6 with only,durable: the unused end of a lap passes for a missing round. */
    BUG_ROT_TRUSTED, /* P2 with only,durable,bit-rot: a log with a corrupt journal passes for complete. */
    BUG_WATERMARK_PAST_CUT, /* H3 with only,ordinary,durable,caching-changes: the checkpoint's high watermark
                               passes a truncation that is not flushed. */

    /* Admin actions on what the workloads use. */
    BUG_PENDING_LOST,     /* G1 with only,busy-topics,undelete,transactions: a deletion drops a transaction's
                             offset. */
    BUG_PENDING_OUTLIVES, /* G8 with only,group-admin,mixed-commits: such an offset survives DeleteGroups. */
    BUG_SUBSCRIPTION_IGNORED, /* G9 with only,group-admin,groups: OffsetDelete sees no consumer's topics. */

    /* No simulation reaches these. Each comment begins with the integration test that has to fail. */
    BUG_OUTDATED_ADMITTED,   /* test_the_old_majority_returns_with_a_longer_log: its nodes stay. */
    BUG_OTHER_RESTORE_JOINS, /* test_it_disturbs_nothing_and_names_the_config: restores are not compared. */
    BUG_OLD_DISK_RESTORED,   /* test_a_disk_from_before_the_restore_is_rejected_and_keeps_its_logs: the broker
                                is admitted. */
    BUG_CUT_TIME_FALLS,      /* test_what_is_written_after_the_correction_is_restored: there is no bound. */
    BUG_LOGIN_GAP_ADMITTED,  /* test_a_voter_that_never_starts_keeps_no_listener_open: no node is refused. */
};

#ifndef BUG
#define BUG BUG_NONE
#endif

#define has_bug(which) (BUG == (which))

#endif
