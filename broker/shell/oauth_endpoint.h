/* oauth_endpoint.h - common/oauth.h for a real node or command. */
#ifndef BROKER_SHELL_OAUTH_ENDPOINT_H
#define BROKER_SHELL_OAUTH_ENDPOINT_H

#include "common/oauth.h"

extern const struct oauth_ops shell_oauth;

#endif
