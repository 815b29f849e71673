/* security_api.h - SASL, and describing ACLs, SCRAM credentials and delegation tokens. */
#ifndef BROKER_API_SECURITY_SECURITY_API_H
#define BROKER_API_SECURITY_SECURITY_API_H

#include "broker/front/api/common/api_common.h"

struct security_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    struct listener_auth *auth;
    const struct peers *peers;
    struct map password_verdicts; /* The results of empty_passwords.c, by the credential's stored key. */
    struct map password_checks;   /* Its checks in progress, by the same key. */
};

static inline struct security_api *security_api_of(const struct request *request)
{
    return api_common_of(request)->families.security;
}

void handle_sasl_handshake(struct security_api *api, struct request *request);
void handle_act_as(struct security_api *api, struct request *request);
void handle_describe_acls(struct security_api *api, struct request *request);
void handle_sasl_authenticate(struct security_api *api, struct request *request);
void handle_describe_delegation_token(struct security_api *api, struct request *request);
void handle_describe_user_scram_credentials(struct security_api *api, struct request *request);

void sasl_greet(const struct security_api *api,
                struct conn *conn); /* Somebody has come: does he have to prove who he is? */
/* Of a connection that needs SASL: may this be asked now? false: it has been dealt with. */
bool sasl_admits(struct request *request);
/* On a data loop, after SaslHandshake: does this step need state that only the control loop may use? */
bool sasl_needs_control(const struct request *request);
/* Is it about delegation tokens, and he cannot have any? Then that is the answer. */
bool tokens_refuse(struct request *request);

#endif
