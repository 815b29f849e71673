/*
 * quota.h - how much a client may use before it is slowed down (KIP-13, KIP-124, KIP-546, KIP-599, KIP-612).
 *
 * A quota belongs to a user, a client id, both, or an address, by name or for all that have none of their
 * own. It is a rate, of which some seconds' worth can be saved up for a burst. Who uses more is told for how
 * long he has to pause, and his connection is not read before that (KIP-219).
 *
 * Quotas are settings in the metadata, under the name that quota_entity_print() gives.
 *
 * PURE. OWNER: struct api_common.
 */
#ifndef BROKER_QUOTA_QUOTA_H
#define BROKER_QUOTA_QUOTA_H

#include "broker/base/metadata/image.h"
#include "common/config.h"
#include "common/rate.h"

enum quota_kind { QUOTA_PRODUCE, QUOTA_FETCH, QUOTA_REQUEST, QUOTA_MUTATION, QUOTA_CONNECT, QUOTA_KINDS };

extern const char *const quota_keys[QUOTA_KINDS]; /* "producer_byte_rate" ... */

struct quotas {
    struct map rates; /* Kind and who shares it -> struct rate */
    double saved_s[QUOTA_KINDS];
    int64_t swept_ms;
    size_t crowd; /* With so many rates it is time to look again who has gone. */
};

struct quota_user {
    struct str user, client_id, ip;
};

void quotas_init(struct quotas *quotas, const struct config *config);
/* What he may use, up to date and his until quotas_sweep(); NULL: there is no limit. */
struct rate *quota_of(struct quotas *quotas, const struct image *image, enum quota_kind kind,
                      const struct quota_user *who, int64_t now_ms);
/* The quota that quota_of() has found for this rate, as quota_entity_print() names it. */
struct str quota_name_of(const struct rate *rate);
/* false: there is no limit. `hash` is the same for all who share it, whatever its kind. */
bool quota_hash(const struct image *image, enum quota_kind kind, const struct quota_user *who,
                uint64_t *hash);
void quotas_sweep(struct quotas *quotas, int64_t now_ms); /* Forgets who was silent for long. */
void quotas_free(struct quotas *quotas);

/* ---- whom a quota is for ---- */

enum { QUOTA_NAME_MAX = 250, QUOTA_ENTITY_MAX = 600 };

struct quota_entity {
    struct str user, client_id, ip;       /* Null: not part of it. */
    bool any_user, any_client_id, any_ip; /* For all without a quota of their own. */
};

/* A name for it in at most QUOTA_ENTITY_MAX bytes, the same for the same entity. */
struct str quota_entity_print(const struct quota_entity *entity, char text[QUOTA_ENTITY_MAX]);
/* The reverse; the parts point into `text`. */
void quota_entity_parse(struct str text, struct quota_entity *entity);

#endif
