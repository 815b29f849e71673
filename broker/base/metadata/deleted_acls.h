/*
 * deleted_acls.h - the ACLs that a deleted topic had at its deletion.
 *
 * Thousands of topics can share a set of ACLs on a prefix or on *. So each set is stored once, under its
 * digest, and a topic names its sets. Both are configs of RESOURCE_DELETED_TOPIC, from CAIRN_JOURNAL on:
 *
 *   name          key      value
 *   the topic's   "acls"   "TIME OPEN", then " tDIGEST" for each set on the topic, " cDIGEST" on the cluster
 *   "@acls"       DIGEST   "OPERATION PERMISSION SIZE SIZE PRINCIPALHOST" for each ACL, with their two sizes
 *
 * OPEN is 1 if a resource without ACLs was open to all. TIME is that of the deletion: release 1.2.0 leaves
 * the key behind when it undeletes a topic, and it must not count for a later deletion.
 *
 * Where anything is missing or malformed, the ACLs are UNKNOWN, and only super users have rights.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_DELETED_ACLS_H
#define BROKER_METADATA_DELETED_ACLS_H

#include "broker/base/acl/compare.h"
#include "broker/base/metadata/deleted_topics.h"

#define DELETED_KEY_ACLS "acls"
#define DELETED_ACL_SETS STR("@acls")

enum { DELETED_DIGEST_SIZE = 32 };

void deleted_acls_put_digest(struct buf *out, const struct acl_set *set);
void deleted_acls_put_set(struct buf *out, const struct acl_set *set);

/* The topic's value of DELETED_KEY_ACLS after its time and OPEN, which go to `is_open`. Null: unknown. */
struct str deleted_acls_references(const struct image *image, const struct topic *topic, bool *is_open);
/* Takes the next set off those references. false: there is none, and a rest is malformed. */
bool deleted_acls_next(struct str *references, enum acl_resource *resource, struct str *digest);

/* It decodes each set once. The image must not change while it is used. */
struct deleted_acls_reader {
    const struct image *image;
    const struct acl_who *only; /* If it is set, the ACLs of other clients are left out of the sets. */
    struct map sets;
};

/* Those on the topic, or on the cluster. The caller frees coverage->sets. false: they are unknown. */
bool deleted_acls_read(struct deleted_acls_reader *reader, const struct topic *topic,
                       enum acl_resource resource, struct acl_coverage *coverage);
void deleted_acls_reader_free(struct deleted_acls_reader *reader);

/* Did the reader's only client have this right on the topic when it was deleted? Without one it is true. */
bool former_rights_allow(struct deleted_acls_reader *rights, const struct topic *topic,
                         enum acl_operation operation);

#endif
