/* options_oidc.c - the broker configs of single sign-on; see config.h and broker/front/http/oidc.h. */
#include "common/options_oidc.h"

#include "common/check.h"

/* clang-format off */
const struct option oidc_options[] = {
    {.name = "admin.oidc.issuer", .type = OPTION_STRING, .scope = OPTION_STATIC,
     .doc = "The issuer URL of an OpenID Connect provider. It turns on single sign-on for the console, and makes a login required. To turn it off again, set none."},
    {.name = "admin.oidc.client.id", .type = OPTION_STRING, .scope = OPTION_STATIC,
     .doc = "The console's client id at the provider."},
    {.name = "admin.oidc.client.secret", .type = OPTION_PASSWORD, .scope = OPTION_STATIC,
     .doc = "The client's secret. A public client has none."},
    {.name = "admin.oidc.scope", .type = OPTION_STRING, .scope = OPTION_STATIC, .value = "openid profile email",
     .doc = "The scopes to ask for, separated by spaces."},
    {.name = "admin.oidc.sub.claim.name", .type = OPTION_STRING, .scope = OPTION_STATIC, .value = "sub",
     .doc = "The claim that names the user. With email, the claim email_verified must be true."},
    {.name = "admin.oidc.groups.claim.name", .type = OPTION_STRING, .scope = OPTION_STATIC,
     .doc = "The name or path of the claim with the user's groups, for ACLs. Without it or with none, users have no groups."},
    {.name = "admin.oidc.principal.prefix", .type = OPTION_STRING, .scope = OPTION_STATIC, .value = "oidc:",
     .doc = "Put before the user's name, so that no account of the provider becomes a user of the cluster."},
    {.name = "admin.oidc.required.claims", .type = OPTION_LIST, .scope = OPTION_STATIC,
     .doc = "Values that a user's claims must all have or contain, as in hd=example.com,groups=ops. To drop them all, set none."},
    {.name = "admin.oidc.session.timeout.ms", .type = OPTION_LONG, .scope = OPTION_STATIC, .value = "3600000", .min = 1, .max = INT32_MAX,
     .doc = "How long a session from single sign-on is valid."},
    {.name = "admin.oidc.ssl.truststore.location", .type = OPTION_STRING, .scope = OPTION_STATIC,
     .doc = "Path of the truststore for the provider's certificate. The default is the operating system's CAs."},
    {.name = "admin.oidc.ssl.truststore.type", .type = OPTION_STRING, .scope = OPTION_STATIC, .value = "JKS",
     .doc = "As ssl.truststore.type, for the provider."},
    {.name = "admin.oidc.ssl.truststore.password", .type = OPTION_PASSWORD, .scope = OPTION_STATIC,
     .doc = "As ssl.truststore.password, for the provider."},
    {.name = "admin.oidc.ssl.truststore.certificates", .type = OPTION_PASSWORD, .scope = OPTION_STATIC,
     .doc = "As ssl.truststore.certificates, for the provider."},
};
/* clang-format on */

const size_t oidc_option_count = countof(oidc_options);
