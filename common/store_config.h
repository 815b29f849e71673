/*
 * store_config.h - which object store a node's configs name, by Cairn's keys or by those of Aiven's plug-in.
 *
 * Where both set the same thing, Cairn's key wins. PURE. See docs/data/tiered-storage-s3.md and
 * docs/data/tiered-storage-azure.md.
 */
#ifndef COMMON_STORE_CONFIG_H
#define COMMON_STORE_CONFIG_H

#include "common/config.h"

#define STORE_URL "remote.log.storage.url"
#define TABLE_URL "iceberg.url"
#define STORE_S3 "remote.log.storage.s3."
#define STORE_AZURE "remote.log.storage.azure."
#define STORE_AIVEN "rsm.config."
#define STORE_AIVEN_AZURE STORE_AIVEN "storage.azure."

enum { STORE_DIR_MAX = 2048, STORE_BUCKET_MAX = 256, STORE_PREFIX_MAX = 400, STORE_ACCOUNT_MAX = 25 };

struct store_location {
    char dir[STORE_DIR_MAX];       /* An absolute path. Empty: the store is a bucket. */
    char bucket[STORE_BUCKET_MAX]; /* On Azure, the container. */
    char prefix[STORE_PREFIX_MAX]; /* Empty, or it ends with '/'. */
    bool is_azure;
    char account[STORE_ACCOUNT_MAX]; /* On Azure. Aiven's keys may leave it empty. */
};

bool store_config_is_account(struct str name); /* Can an Azure storage account have this name? */

/* ERR_MISSING: the configs name no store. ERR_INVALID: they are wrong, or ask for what Cairn cannot do. */
NODISCARD enum err store_config_locate(const struct config *config, struct store_location *location,
                                       struct buf *why);

/* The same for the store of Iceberg tables. With ERR_MISSING, `why` stays as it is. */
NODISCARD enum err store_config_locate_tables(const struct config *config, struct store_location *location,
                                              struct buf *why);
/* ERR_INVALID: one lies in the other. */
NODISCARD enum err store_config_check_apart(const struct store_location *remote,
                                            const struct store_location *tables, struct buf *why);
void store_location_put_url(const struct store_location *location,
                            struct buf *out); /* For readers; it ends with '/'. */

/* The key that is in force for one of Cairn's: that of Aiven's plug-in if only that is set. */
const char *store_config_key(const struct config *config, const char *name);
const char *store_config_text(const struct config *config, const char *name); /* Its value, or NULL. */

/* Is this key, which is set, one of the store's and not used? Then `reason` says why. */
bool store_config_ignores(const struct config *config, const char *name, struct buf *reason);
/* Is it a key of Aiven's plug-ins, or of Kafka's metadata manager, that only tunes their Java code? */
bool store_config_is_inert(const char *name);

#endif
