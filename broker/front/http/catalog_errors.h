/*
 * catalog_errors.h - the errors below /iceberg, in the forms that Iceberg's clients can read.
 *
 * PURE. SPEC: IcebergErrorResponse and OAuthError in Iceberg's rest-catalog-open-api.yaml.
 */
#ifndef BROKER_HTTP_CATALOG_ERRORS_H
#define BROKER_HTTP_CATALOG_ERRORS_H

#include "common/buf.h"

#define CATALOG_PATH "/iceberg"
#define CATALOG_TOKENS_PATH CATALOG_PATH "/v1/oauth/tokens"

bool catalog_covers(struct str path); /* Also if no route has the path. */

/* These append the body of a response. Clients choose their exception by `type`. NULL: the status decides. */
void catalog_put_error(struct buf *out, int status, const char *type, struct str message);
void catalog_put_oauth_error(struct buf *out, int status, const char *type, struct str message);

#endif
