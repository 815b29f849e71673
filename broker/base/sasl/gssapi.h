/*
 * gssapi.h - SASL GSSAPI (RFC 4752) without a security layer, as Kafka uses it; see provider.h.
 *
 *     client                              server
 *     ESTABLISHING  -- ticket -->         ESTABLISHING
 *                   <-- proof --          CONFIRMING     only if the client asks for mutual authentication
 *                   -- empty -->
 *     NEGOTIATING   <-- layers offered -- NEGOTIATING
 *     ENDED         -- layer chosen -->   ENDED
 *
 * Either side may go to ENDED with a failure at any step.
 */
#ifndef BROKER_SASL_GSSAPI_H
#define BROKER_SASL_GSSAPI_H

#include "broker/base/sasl/provider.h"

/* In a command they return OK with their warnings in `why`, as lines for the terminal. */
sasl_provider_open gssapi_server_open, gssapi_client_open;

#endif
