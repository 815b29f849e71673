/* http_certificates.h - implements http/client_certificates.h with the node's truststores. */
#ifndef BROKER_SERVER_HTTP_CERTIFICATES_H
#define BROKER_SERVER_HTTP_CERTIFICATES_H

#include "broker/front/http/admin.h"
#include "broker/node/server/keys.h"

struct client_certificates http_certificates_of(struct keys *keys);
/* Before an HTTPS connection is accepted: its handshake asks for a certificate if a login could use one. */
void http_certificates_prepare(const struct keys *keys, struct admin *admin, enum http_listener http);

#endif
