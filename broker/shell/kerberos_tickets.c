/*
 * kerberos_tickets.c - a client's ticket-granting ticket, from a keytab or a ticket cache; see
 * kerberos_parts.h.
 *
 * Each login fills a new memory cache, which replaces the old one when it is complete. No file is written.
 */
#include "broker/shell/clock.h"
#include "broker/shell/kerberos_parts.h"

#include <time.h>

enum {
    MS_PER_S = 1000,
    FAILURE_MS = 1000, /* For so long a failed login also answers those that follow it. */
};

struct attempt { /* A krb5_context serves one thread at a time, so each attempt has its own. */
    const struct kerberos_library *lib;
    const struct kerberos_identity *identity;
    krb5_context krb5;
    struct buf *why;
};

/* Unsigned, as MIT Kerberos reads it after 2038. */
static int64_t ms_of(krb5_timestamp timestamp)
{
    return (int64_t)(uint32_t)timestamp * MS_PER_S;
}

/* ---- keytabs ---- */

static bool log_in_by_file(const struct attempt *attempt, krb5_principal principal, krb5_creds *ticket)
{
    const struct kerberos_library *lib = attempt->lib;
    krb5_keytab file;

    if (kerberos_keytab_open(attempt->identity, attempt->krb5, &file))
        return false;

    krb5_error_code code =
        lib->krb5_get_init_creds_keytab(attempt->krb5, ticket, principal, file, 0, NULL, NULL);
    lib->krb5_kt_close(attempt->krb5, file);
    return !code;
}

static bool log_in_by_keytab(const struct attempt *attempt, krb5_creds *ticket)
{
    const struct kerberos_library *lib = attempt->lib;
    const struct kerberos_identity *identity = attempt->identity;
    krb5_principal principal = NULL;
    struct kerberos_keys keys;

    buf_printf(attempt->why, "%s", attempt->why->size ? "; " : "");
    if (kerberos_keys_open(identity, NULL, &keys, attempt->why))
        return false;

    krb5_error_code code = lib->krb5_parse_name_flags(attempt->krb5, identity->principal, 0, &principal);
    if (!code)
        code = lib->krb5_get_init_creds_keytab(attempt->krb5, ticket, principal, keys.keytab, 0, NULL, NULL);

    bool is_wrong_key = code == KRB5KDC_ERR_PREAUTH_FAILED || code == KRB5KRB_AP_ERR_BAD_INTEGRITY;
    if (is_wrong_key && keys.has_alternatives && log_in_by_file(attempt, principal, ticket))
        code = 0;
    if (code) {
        buf_printf(attempt->why, "Kerberos login of %s with the keytab %s failed", identity->principal,
                   kerberos_keytab_name(identity));
        kerberos_put_error(lib, attempt->krb5, code, attempt->why);
    }

    kerberos_keys_close(lib, &keys);
    lib->krb5_free_principal(attempt->krb5, principal);
    return !code;
}

/* ---- ticket caches ---- */

static krb5_error_code retrieve_ticket(const struct attempt *attempt, krb5_ccache cache, krb5_creds *ticket)
{
    const struct kerberos_library *lib = attempt->lib;
    const char *principal = attempt->identity->principal;
    krb5_creds wanted = {0};
    char *realm = NULL;
    krb5_error_code code = principal ? lib->krb5_parse_name_flags(attempt->krb5, principal, 0, &wanted.client)
                                     : lib->krb5_cc_get_principal(attempt->krb5, cache, &wanted.client);
    if (!code) {
        realm = mem_copy_text(wanted.client->realm.data, wanted.client->realm.length);
        code = lib->krb5_build_principal(attempt->krb5, &wanted.server, (unsigned)strlen(realm), realm,
                                         KRB5_TGS_NAME, realm, (char *)NULL);
    }
    if (!code)
        code = lib->krb5_cc_retrieve_cred(attempt->krb5, cache, 0, &wanted, ticket);
    lib->krb5_free_cred_contents(attempt->krb5, &wanted);
    mem_free(realm);
    return code;
}

/* false: the cache has no ticket that lasts beyond `after_ms`. */
static bool read_cache(const struct attempt *attempt, int64_t after_ms, krb5_creds *ticket)
{
    const struct kerberos_library *lib = attempt->lib;
    const char *name = attempt->identity->ticket_cache;
    krb5_ccache cache = NULL;
    krb5_error_code code = name ? lib->krb5_cc_resolve(attempt->krb5, name, &cache)
                                : lib->krb5_cc_default(attempt->krb5, &cache);
    if (!code)
        code = retrieve_ticket(attempt, cache, ticket);
    bool is_newer = !code && ms_of(ticket->times.endtime) > after_ms;
    if (!is_newer) {
        buf_printf(attempt->why, "the ticket cache %s has no new ticket (run kinit, or use a keytab)",
                   name ? name : "(the default)");
        if (code)
            kerberos_put_error(lib, attempt->krb5, code, attempt->why);
        else
            lib->krb5_free_cred_contents(attempt->krb5, ticket);
    }
    if (cache)
        lib->krb5_cc_close(attempt->krb5, cache);
    return is_newer;
}

/* What `kinit -R` does. */
static bool renew_ticket(const struct attempt *attempt, const struct kerberos_tickets *old,
                         krb5_creds *ticket)
{
    const struct kerberos_library *lib = attempt->lib;
    krb5_ccache cache = NULL;
    krb5_principal principal = NULL;
    krb5_error_code code = lib->krb5_cc_resolve(attempt->krb5, old->cache_name, &cache);
    if (!code)
        code = lib->krb5_cc_get_principal(attempt->krb5, cache, &principal);
    if (!code)
        code = lib->krb5_get_renewed_creds(attempt->krb5, ticket, principal, cache, NULL);
    if (code) {
        buf_printf(attempt->why, "; the ticket cannot be renewed");
        kerberos_put_error(lib, attempt->krb5, code, attempt->why);
    }
    lib->krb5_free_principal(attempt->krb5, principal);
    if (cache)
        lib->krb5_cc_close(attempt->krb5, cache);
    return !code;
}

/* ---- tickets in memory ---- */

void kerberos_tickets_unref(const struct kerberos_library *lib, struct kerberos_tickets *tickets)
{
    if (!tickets || __atomic_sub_fetch(&tickets->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    if (tickets->cache)
        lib->krb5_cc_destroy(tickets->krb5, tickets->cache);
    lib->krb5_free_context(tickets->krb5);
    mem_free(tickets->cache_name);
    mem_free(tickets->realm);
    mem_free(tickets);
}

static bool store(const struct attempt *attempt, krb5_creds *ticket, struct kerberos_tickets *tickets)
{
    const struct kerberos_library *lib = attempt->lib;
    krb5_error_code code = lib->krb5_cc_new_unique(attempt->krb5, "MEMORY", NULL, &tickets->cache);
    if (!code)
        code = lib->krb5_cc_initialize(attempt->krb5, tickets->cache, ticket->client);
    if (!code)
        code = lib->krb5_cc_store_cred(attempt->krb5, tickets->cache, ticket);
    if (code) {
        buf_printf(attempt->why, "cannot keep the Kerberos ticket in memory");
        kerberos_put_error(lib, attempt->krb5, code, attempt->why);
        return false;
    }
    struct buf name = {0};
    buf_printf(&name, "MEMORY:%s", lib->krb5_cc_get_name(attempt->krb5, tickets->cache));
    tickets->cache_name = mem_copy_text((const char *)name.data, name.size);
    buf_free(&name);
    tickets->realm = mem_copy_text(ticket->client->realm.data, ticket->client->realm.length);
    tickets->lifetime = (struct kerberos_lifetime){
        ms_of(ticket->times.starttime ? ticket->times.starttime : ticket->times.authtime),
        ms_of(ticket->times.endtime)};
    return true;
}

/* `old` is valid, or NULL. */
static struct kerberos_tickets *acquire(const struct kerberos_identity *identity,
                                        const struct kerberos_tickets *old, struct buf *why)
{
    const struct attempt attempt = {identity->lib, identity, kerberos_start(identity->lib, why), why};
    if (!attempt.krb5)
        return NULL;
    struct kerberos_tickets *tickets = mem_zalloc(sizeof *tickets);
    krb5_creds ticket = {0};
    tickets->refs = 1;
    tickets->krb5 = attempt.krb5;
    tickets->from_cache =
        identity->use_ticket_cache &&
        (read_cache(&attempt, old ? old->lifetime.end_ms : clock_ms(CLOCK_REALTIME), &ticket) ||
         (old && old->from_cache && !identity->use_keytab && renew_ticket(&attempt, old, &ticket)));
    bool got = tickets->from_cache || (identity->use_keytab && log_in_by_keytab(&attempt, &ticket));
    bool stored = got && store(&attempt, &ticket, tickets);
    if (got)
        identity->lib->krb5_free_cred_contents(attempt.krb5, &ticket);
    if (stored)
        return tickets;
    kerberos_tickets_unref(identity->lib, tickets);
    return NULL;
}

static struct kerberos_tickets *valid_tickets(struct kerberos_identity *identity)
{
    pthread_mutex_lock(&identity->lock);
    struct kerberos_tickets *tickets = identity->tickets;
    if (tickets && tickets->lifetime.end_ms > clock_ms(CLOCK_REALTIME))
        __atomic_add_fetch(&tickets->refs, 1, __ATOMIC_RELAXED);
    else
        tickets = NULL;
    pthread_mutex_unlock(&identity->lock);
    return tickets;
}

/* Under login_lock. */
static struct kerberos_tickets *replace_tickets(struct kerberos_identity *identity,
                                                const struct kerberos_tickets *old, struct buf *why)
{
    struct kerberos_tickets *tickets = NULL;
    if (identity->failure.size == 0 || clock_ms(CLOCK_MONOTONIC) - identity->failed_ms >= FAILURE_MS) {
        identity->failure.size = 0;
        tickets = acquire(identity, old, &identity->failure);
        identity->failed_ms = clock_ms(CLOCK_MONOTONIC);
    }
    if (!tickets) {
        buf_put(why, identity->failure.data, identity->failure.size);
        return NULL;
    }
    identity->failure.size = 0;
    tickets->refs++; /* The identity's, and the caller's. */
    pthread_mutex_lock(&identity->lock);
    struct kerberos_tickets *replaced = identity->tickets;
    identity->tickets = tickets;
    pthread_mutex_unlock(&identity->lock);
    kerberos_tickets_unref(identity->lib, replaced);
    return tickets;
}

struct kerberos_tickets *kerberos_tickets_get(struct kerberos_identity *identity, struct buf *why)
{
    struct kerberos_tickets *tickets = valid_tickets(identity);
    if (tickets)
        return tickets;
    pthread_mutex_lock(&identity->login_lock);
    tickets = valid_tickets(identity);
    if (!tickets)
        tickets = replace_tickets(identity, NULL, why);
    pthread_mutex_unlock(&identity->login_lock);
    return tickets;
}

enum err kerberos_log_in(struct kerberos_identity *identity, struct kerberos_lifetime *lifetime,
                         struct buf *why)
{
    kerberos_call_begin();
    pthread_mutex_lock(&identity->login_lock);
    struct kerberos_tickets *old = valid_tickets(identity), *tickets = replace_tickets(identity, old, why);
    pthread_mutex_unlock(&identity->login_lock);
    enum err err = tickets ? OK : ERR_INVALID;
    if (tickets)
        *lifetime = tickets->lifetime;
    kerberos_tickets_unref(identity->lib, old);
    kerberos_tickets_unref(identity->lib, tickets);
    kerberos_call_end();
    return err;
}
