/* gssapi_options.c - the options of Java's Krb5LoginModule; see gssapi_parts.h. */
#include "broker/base/sasl/gssapi_parts.h"
#include "broker/base/sasl/jaas.h"
#include "common/logger.h"

#include <strings.h>

#define NO_PASSWORDS "no password is shared between login modules"

static const struct login_option {
    const char *name;
    bool is_flag;
    const char *ignored; /* Why `true` has no effect. NULL: it has the effect that it has in Java. */
} login_options[] = {
    {"principal", false, NULL},
    {"serviceName", false, NULL},
    {"useKeyTab", true, NULL},
    {"keyTab", false, NULL},
    {"storeKey", true, NULL},
    {"useTicketCache", true, NULL},
    {"ticketCache", false, NULL},
    {"isInitiator", true, NULL},
    {"renewTGT", true, NULL},          /* Kafka renews a cache's ticket in any case. */
    {"doNotPrompt", true, NULL},       /* Kafka never prompts. */
    {"refreshKrb5Config", true, NULL}, /* MIT Kerberos reads krb5.conf again when it changes. */
    {"debug", true, "set the variable KRB5_TRACE=/dev/stderr instead"},
    {"useFirstPass", true, NO_PASSWORDS},
    {"tryFirstPass", true, NO_PASSWORDS},
    {"storePass", true, NO_PASSWORDS},
    {"clearPass", true, NO_PASSWORDS},
};

static bool is_true(const struct jaas *jaas, const char *name)
{
    return str_is_any_case(str_of(jaas_option(jaas, name)), "true");
}

/* NULL: the option does what it says. */
static const char *why_ignored(const struct jaas *jaas, struct str name, struct str value)
{
    const struct login_option *option = login_options;
    while (option < login_options + countof(login_options) && !str_is(name, option->name))
        option++;
    if (option == login_options + countof(login_options))
        return "Krb5LoginModule has no such option";
    if (option->is_flag && !str_is_any_case(value, "true"))
        return str_is_any_case(value, "false") ? NULL : "its value is not true or false, and counts as false";
    return str_is(name, "keyTab") && !is_true(jaas, "useKeyTab") ? "it needs useKeyTab=true"
                                                                 : option->ignored;
}

static void warn_of_ignored(const struct sasl_provider_args *args, struct buf *why)
{
    struct str name;
    const char *value;
    for (size_t at = 0; map_next_key(&args->jaas->options, &at, &name, &value);) {
        const char *reason = why_ignored(args->jaas, name, str_of(value));
        if (reason && args->logger)
            log_event(args->logger, LOG_WARN, "net", "an option of Krb5LoginModule has no effect",
                      "listener=%s option=\"%.*s\" reason=\"%s\"", args->listener, STR_ARG(name), reason);
        else if (reason)
            buf_printf(why, "cairn: the option %.*s of Krb5LoginModule has no effect: %s\n", STR_ARG(name),
                       reason);
    }
}

const char *gssapi_service_name(const struct sasl_provider_args *args)
{
    const char *name = args->jaas ? jaas_option(args->jaas, "serviceName") : NULL;
    return name && *name ? name : args->setting(args, "sasl.kerberos.service.name");
}

/* NULL: the options fit together. */
static const char *find_conflict(const struct sasl_provider_args *args,
                                 const struct kerberos_settings *settings)
{
    const struct jaas *jaas = args->jaas;
    const char *service = args->setting(args, "sasl.kerberos.service.name");
    if (service && strcmp(service, gssapi_service_name(args)) != 0)
        return "serviceName differs from sasl.kerberos.service.name; remove one of them";
    if (!settings->use_ticket_cache && (settings->ticket_cache || is_true(jaas, "renewTGT")))
        return "ticketCache and renewTGT need useTicketCache=true";
    if (settings->accepts && (!settings->use_keytab || !is_true(jaas, "storeKey")))
        return "a listener needs useKeyTab=true and storeKey=true";
    if (!settings->use_keytab && !settings->use_ticket_cache)
        return "set useKeyTab=true or useTicketCache=true, since there is no prompt for a password";
    if (settings->use_keytab && !settings->principal)
        return "useKeyTab=true needs the option principal";
    if (settings->principal && strcmp(settings->principal, "*") == 0)
        return "principal must name one principal, not *";
    if (!settings->accepts && jaas_option(jaas, "isInitiator") && !is_true(jaas, "isInitiator"))
        return "isInitiator=false allows no login to a broker or controller; remove it";
    return NULL;
}

/* Java takes a path or a file URL. */
static const char *keytab_path(const char *name)
{
    if (name && strncasecmp(name, "file:", 5) == 0)
        return name + 5;
    return name && strncmp(name, "WRFILE:", 7) == 0 ? name + 7 : name;
}

enum err gssapi_provider_init(struct gssapi_provider *provider, const struct sasl_provider_args *args,
                              bool server, struct buf *why)
{
    const struct jaas *jaas = args->jaas;
    if (!jaas) {
        buf_printf(why, "GSSAPI needs the login module " JAAS_KERBEROS_MODULE
                        " in sasl.jaas.config or in the JAAS file");
        return ERR_INVALID;
    }
    const struct kerberos_settings settings = {.accepts = server,
                                               .principal = jaas_option(jaas, "principal"),
                                               .use_keytab = is_true(jaas, "useKeyTab"),
                                               .use_ticket_cache = is_true(jaas, "useTicketCache"),
                                               .keytab = keytab_path(jaas_option(jaas, "keyTab")),
                                               .ticket_cache = jaas_option(jaas, "ticketCache")};
    const char *conflict = find_conflict(args, &settings);
    if (conflict) {
        buf_printf(why, "Krb5LoginModule: %s", conflict);
        return ERR_INVALID;
    }
    provider->kerberos = args->env->ops->kerberos;
    if (!provider->kerberos) {
        buf_printf(why, "Kerberos is not available");
        return ERR_UNSUPPORTED;
    }
    enum err err = provider->kerberos->open(&settings, &provider->identity, why);
    if (err)
        return err;
    provider->refs = 1;
    warn_of_ignored(args, why);
    return OK;
}
