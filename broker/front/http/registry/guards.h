/*
 * guards.h - keeps web pages from using a browser's access to the schema registry.
 *
 * The threats are those of ../guards.c. The registry serves no page, so it allows no other origin. Its
 * clients use the names of services, which the broker does not know. So it also takes every Host that
 * nobody can register in the public DNS, and from other machines any Host over TLS, where the certificate
 * stops DNS rebinding.
 */
#ifndef BROKER_HTTP_REGISTRY_GUARDS_H
#define BROKER_HTTP_REGISTRY_GUARDS_H

#include "broker/base/net/http.h"

bool registry_guards_admit(struct http_conn *conn); /* false: it has responded with 403 or 415. */

#endif
