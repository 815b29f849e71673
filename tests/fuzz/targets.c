/* targets.c - the list of targets, and the way in for libFuzzer: FUZZ=name picks one. */
#include "tests/fuzz/fuzz.h"

#include <stdio.h>
#include <stdlib.h>

const struct fuzz_target fuzz_targets[] = {
    {"message", fuzz_message},     /* Requests, responses and records of internal topics, in every version. */
    {"batch", fuzz_batch},         /* Record batches with their records, whatever their codec. */
    {"unpack", fuzz_unpack},       /* Compressed bytes. */
    {"http", fuzz_http},           /* HTTP requests, through evhttp. */
    {"telemetry", fuzz_telemetry}, /* What clients send of themselves. */
    {"producers", fuzz_producers}, /* Snapshots of producers. */
    {"log", fuzz_log},             /* The .log file of a segment after a crash. */
    {"compaction", fuzz_compaction}, /* The same of a compacted topic. */
    {"beside", fuzz_beside},         /* Indexes, epochs and snapshots beside a good log. */
    {"directory", fuzz_directory},   /* meta.properties, checkpoints, partition.metadata. */
    {"metadata", fuzz_metadata},     /* Records of the metadata log. */
    {"quorum_state", fuzz_quorum_state},
    {"coordinator", fuzz_coordinator}, /* Groups, offsets and transactions, as they are replayed. */
    {"pattern", fuzz_pattern},         /* Subscriptions by regular expression. */
    {"properties", fuzz_properties},   /* server.properties and variables. */
    {"variables", fuzz_variables},     /* A container's environment, its secrets and its JAAS file. */
    {"sasl", fuzz_sasl},               /* Tokens of those who want to come in, and the answers to ours. */
    {"jaas", fuzz_jaas},               /* Names and passwords in settings and in the metadata. */
    {"jwt", fuzz_jwt},                 /* OAUTHBEARER messages, tokens and JWKS documents. */
    {"frames", fuzz_frames},           /* Messages out of a stream that is cut anywhere. */
    {"follow", fuzz_follow},           /* Records as a leader sends them. */
    {"stale_note", fuzz_stale_note},   /* What replicas report of missed tombstones. */
    {"verify_compare", fuzz_verify_compare}, /* Batches of a mirror and of its source. */
    {"raft", fuzz_raft},                     /* What members of the quorum tell each other, in any order. */
    {"node", fuzz_node},       /* Requests of all kinds to a living node, one after the other. */
    {"answers", fuzz_answers}, /* A broker whose controller and colleagues say anything. */
    {"mirror", fuzz_mirror},   /* A mirror whose source cluster says anything. */
    {"avro_schema", fuzz_avro_schema},
    {"avro_record", fuzz_avro_record},
    {"date", fuzz_date},
    {"encoding", fuzz_encoding},
    {"json_line", fuzz_json_line},
    {"json_doc", fuzz_json_doc},
    {"json_schema", fuzz_json_schema},
    {"json_record", fuzz_json_record},
    {"registry_records", fuzz_registry_records},
    {"registry_calls", fuzz_registry_calls},
    {"mirror_settings", fuzz_mirror_settings},
    {"tier_index", fuzz_tier_index},     /* The index object of a remote segment, past its checksum. */
    {"tier_state", fuzz_tier_state},     /* Remote segments, backups, holds and the last recovery. */
    {"fields", fuzz_fields},             /* Values of Config records, in each syntax. */
    {"signers", fuzz_signers},           /* A node's keys in the metadata. */
    {"tier_claim", fuzz_tier_claim},     /* A claim on the object store. */
    {"tier_key", fuzz_tier_key},         /* Keys in a listing of the object store. */
    {"startup", fuzz_startup},           /* What a node finds of the cluster's metadata when it starts. */
    {"export", fuzz_export},             /* The same, for `cairn export`. */
    {"admin", fuzz_admin},               /* HTTP to a living node. */
    {"login", fuzz_login},               /* Credentials in HTTP requests. */
    {"origin", fuzz_origin},             /* Host, Origin and the URLs of consoles. */
    {"principal", fuzz_principal},       /* ssl.principal.mapping.rules */
    {"certificate", fuzz_certificate},   /* Names in certificates. */
    {"keystore", fuzz_keystore},         /* JKS and PEM stores. */
    {"acl", fuzz_acl},                   /* Bindings: names, prefixes, hosts and nets. */
    {"deleted_acls", fuzz_deleted_acls}, /* Those that a deleted topic had. */
    {"rules", fuzz_rules},               /* The configs that a node reports. */
    {"import", fuzz_import},             /* Apache Kafka's metadata log; plan files. */
    {"checkpoint", fuzz_checkpoint},     /* Checkpoints in the remote store. */
    {"kerberos_rules", fuzz_kerberos_rules},
    {"kerberos_ticket", fuzz_kerberos_ticket},
    {"records_cursor", fuzz_records_cursor}, /* The parameters `from` and `cursor` of the HTTP API. */
    {"search", fuzz_search},                 /* Batches that are searched and shown as JSON. */
    {"group_record", fuzz_group_record},     /* Records of __consumer_offsets, decoded and exported. */
    {"registry_log", fuzz_registry_log},     /* Batches of _schemas. */
    {"restore_tail", fuzz_restore_tail},
    {"batch_times", fuzz_batch_times},
    {"dlq", fuzz_dlq},     /* Batches that are copied to a dead-letter topic. */
    {"dump", fuzz_dump},   /* Any file of a partition, for kafka-dump-log. */
    {"store", fuzz_store}, /* URLs of stores, AWS's profiles, connection strings, and XML responses. */
    {"json", fuzz_json},   /* Files for Kafka's commands. */

    {"journal", fuzz_journal},
    {"aside_manifest", fuzz_aside_manifest},
    {"segment_range", fuzz_segment_range},
    {"committed_batch", fuzz_committed_batch},
    {"throttle_list", fuzz_throttle_list}, /* What `cairn rebalance` keeps in a topic's throttled replicas. */

    /* Protobuf schemas and records. */
    {"protobuf_text", fuzz_protobuf_text},
    {"protobuf_descriptor", fuzz_protobuf_descriptor},
    {"protobuf_record", fuzz_protobuf_record},

    /* Iceberg tables. */
    {"table_record", fuzz_table_record},
    {"table_pages", fuzz_table_pages},
    {"table_rows", fuzz_table_rows},
    {"table_state", fuzz_table_state},
};
const size_t fuzz_target_count = countof(fuzz_targets);

static const struct fuzz_target *chosen;

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    const char *name = getenv("FUZZ");
    (void)argc;
    (void)argv;
    for (size_t i = 0; i < fuzz_target_count; i++)
        if (name && strcmp(fuzz_targets[i].name, name) == 0)
            chosen = &fuzz_targets[i];
    if (chosen)
        return 0;
    for (size_t i = 0; i < fuzz_target_count; i++)
        printf("%s\n", fuzz_targets[i].name);
    exit(1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    chosen->run(data, size);
    return 0;
}
