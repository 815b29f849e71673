/*
 * fuzz.h - everything that reads bytes which somebody else wrote, given any bytes at all.
 *
 * A target must neither crash nor take more memory than it was allowed, and what it accepts must say the same
 * when it is written and read again. `make fuzz T=name` looks for new inputs with clang's libFuzzer; the
 * suite `fuzz` replays those in tests/fuzz/corpus/ with any compiler (replay.c).
 */
#ifndef TESTS_FUZZ_FUZZ_H
#define TESTS_FUZZ_FUZZ_H

#include "common/cursor.h"

struct fuzz_target {
    const char *name; /* And that of its folder of inputs. */
    void (*run)(const uint8_t *data, size_t size);
};

extern const struct fuzz_target fuzz_targets[];
extern const size_t fuzz_target_count;

/* protocol.c */
void fuzz_message(const uint8_t *data, size_t size);
void fuzz_batch(const uint8_t *data, size_t size);
void fuzz_unpack(const uint8_t *data, size_t size);
void fuzz_http(const uint8_t *data, size_t size);
void fuzz_telemetry(const uint8_t *data, size_t size);
/* storage.c */
void fuzz_producers(const uint8_t *data, size_t size);
void fuzz_log(const uint8_t *data, size_t size);
void fuzz_compaction(const uint8_t *data, size_t size);
void fuzz_beside(const uint8_t *data, size_t size);
void fuzz_directory(const uint8_t *data, size_t size);
void fuzz_dump(const uint8_t *data, size_t size);
/* journal.c */
void fuzz_journal(const uint8_t *data, size_t size);
/* broker.c */
void fuzz_metadata(const uint8_t *data, size_t size);
void fuzz_quorum_state(const uint8_t *data, size_t size);
void fuzz_coordinator(const uint8_t *data, size_t size);
void fuzz_pattern(const uint8_t *data, size_t size);
void fuzz_properties(const uint8_t *data, size_t size);
/* avro.c */
void fuzz_avro_schema(const uint8_t *data, size_t size);
void fuzz_avro_record(const uint8_t *data, size_t size);
/* variables.c */
void fuzz_variables(const uint8_t *data, size_t size);
/* input.c */
void fuzz_date(const uint8_t *data, size_t size);
void fuzz_encoding(const uint8_t *data, size_t size);
/* json_line.c */
void fuzz_json_line(const uint8_t *data, size_t size);
/* aside.c */
void fuzz_aside_manifest(const uint8_t *data, size_t size);
void fuzz_segment_range(const uint8_t *data, size_t size);
void fuzz_committed_batch(const uint8_t *data, size_t size);
/* throttle_list.c */
void fuzz_throttle_list(const uint8_t *data, size_t size);
/* json_doc.c */
void fuzz_json_doc(const uint8_t *data, size_t size);
/* json_schema.c */
void fuzz_json_schema(const uint8_t *data, size_t size);
void fuzz_json_record(const uint8_t *data, size_t size);
/* registry.c */
void fuzz_registry_records(const uint8_t *data, size_t size);
void fuzz_registry_calls(const uint8_t *data, size_t size);
/* net.c */
void fuzz_frames(const uint8_t *data, size_t size);
void fuzz_follow(const uint8_t *data, size_t size);
/* node.c */
void fuzz_node(const uint8_t *data, size_t size);
void fuzz_answers(const uint8_t *data, size_t size);
void fuzz_login(const uint8_t *data, size_t size);
void fuzz_origin(const uint8_t *data, size_t size);
void fuzz_admin(const uint8_t *data, size_t size);
void fuzz_startup(const uint8_t *data, size_t size);
/* registry_log.c */
void fuzz_registry_log(const uint8_t *data, size_t size);
/* mirror.c */
void fuzz_mirror(const uint8_t *data, size_t size);
void fuzz_stale_note(const uint8_t *data, size_t size);
void fuzz_mirror_settings(const uint8_t *data, size_t size);
/* tier.c */
void fuzz_tier_index(const uint8_t *data, size_t size);
void fuzz_tier_state(const uint8_t *data, size_t size);
void fuzz_signers(const uint8_t *data, size_t size);
void fuzz_tier_claim(const uint8_t *data, size_t size);
void fuzz_tier_key(const uint8_t *data, size_t size);
/* fields.c */
void fuzz_fields(const uint8_t *data, size_t size);
/* texts.c */
void fuzz_principal(const uint8_t *data, size_t size);
void fuzz_certificate(const uint8_t *data, size_t size);
void fuzz_acl(const uint8_t *data, size_t size);
void fuzz_deleted_acls(const uint8_t *data, size_t size);
void fuzz_rules(const uint8_t *data, size_t size);
void fuzz_json(const uint8_t *data, size_t size);
/* kerberos.c */
void fuzz_kerberos_rules(const uint8_t *data, size_t size);
void fuzz_kerberos_ticket(const uint8_t *data, size_t size);
/* import.c */
void fuzz_import(const uint8_t *data, size_t size);
/* search.c */
void fuzz_records_cursor(const uint8_t *data, size_t size);
void fuzz_search(const uint8_t *data, size_t size);

/* group_record.c */
void fuzz_group_record(const uint8_t *data, size_t size);

/* dlq.c */
void fuzz_dlq(const uint8_t *data, size_t size);
/* batch_times.c */
void fuzz_batch_times(const uint8_t *data, size_t size);
/* keystore.c */
void fuzz_keystore(const uint8_t *data, size_t size);
/* checkpoint.c */
void fuzz_checkpoint(const uint8_t *data, size_t size);
void fuzz_restore_tail(const uint8_t *data, size_t size);

/* export.c */
void fuzz_export(const uint8_t *data, size_t size);
/* verify_compare.c */
void fuzz_verify_compare(const uint8_t *data, size_t size);
/* store.c */
void fuzz_store(const uint8_t *data, size_t size);
/* raft.c */
void fuzz_raft(const uint8_t *data, size_t size);
/* sasl.c */
void fuzz_sasl(const uint8_t *data, size_t size);
void fuzz_jaas(const uint8_t *data, size_t size);
/* jwt.c */
void fuzz_jwt(const uint8_t *data, size_t size);
/* protobuf.c */
void fuzz_protobuf_text(const uint8_t *data, size_t size);
void fuzz_protobuf_descriptor(const uint8_t *data, size_t size);
void fuzz_protobuf_record(const uint8_t *data, size_t size);

/* table.c */
void fuzz_table_record(const uint8_t *data, size_t size);
void fuzz_table_pages(const uint8_t *data, size_t size);
void fuzz_table_rows(const uint8_t *data, size_t size);
void fuzz_table_state(const uint8_t *data, size_t size);

/* Makes the checksum of a batch right, so that what stands behind it is looked at. */
void fuzz_sign(uint8_t *batch, size_t size);
/* A copy for the caller to free, with right checksums as far as there are batches. */
uint8_t *fuzz_sign_all(const uint8_t *data, size_t size);

#endif
