/* kerberos_parts.h - what the files behind kerberos.h share. */
#ifndef BROKER_SHELL_KERBEROS_PARTS_H
#define BROKER_SHELL_KERBEROS_PARTS_H

#include "broker/shell/kerberos.h"
#include "common/kerberos_ticket.h"

#include <gssapi/gssapi_ext.h>
#include <krb5.h>
#include <pthread.h>

#define KERBEROS_FUNCTIONS(F)          \
    F(gss_accept_sec_context)          \
    F(gss_acquire_cred_from)           \
    F(gss_delete_sec_context)          \
    F(gss_display_name)                \
    F(gss_display_status)              \
    F(gss_import_name)                 \
    F(gss_init_sec_context)            \
    F(gss_release_buffer)              \
    F(gss_release_cred)                \
    F(gss_release_name)                \
    F(gss_unwrap)                      \
    F(gss_wrap)                        \
    F(krb5_build_principal)            \
    F(krb5_cc_close)                   \
    F(krb5_cc_default)                 \
    F(krb5_cc_destroy)                 \
    F(krb5_cc_get_name)                \
    F(krb5_cc_get_principal)           \
    F(krb5_cc_initialize)              \
    F(krb5_cc_new_unique)              \
    F(krb5_cc_resolve)                 \
    F(krb5_cc_retrieve_cred)           \
    F(krb5_cc_store_cred)              \
    F(krb5_free_context)               \
    F(krb5_free_cred_contents)         \
    F(krb5_free_default_realm)         \
    F(krb5_free_error_message)         \
    F(krb5_free_host_realm)            \
    F(krb5_free_keytab_entry_contents) \
    F(krb5_free_principal)             \
    F(krb5_free_unparsed_name)         \
    F(krb5_get_default_realm)          \
    F(krb5_get_error_message)          \
    F(krb5_get_host_realm)             \
    F(krb5_get_init_creds_keytab)      \
    F(krb5_get_renewed_creds)          \
    F(krb5_init_context)               \
    F(krb5_kt_add_entry)               \
    F(krb5_kt_close)                   \
    F(krb5_kt_default)                 \
    F(krb5_kt_end_seq_get)             \
    F(krb5_kt_next_entry)              \
    F(krb5_kt_resolve)                 \
    F(krb5_kt_start_seq_get)           \
    F(krb5_parse_name_flags)           \
    F(krb5_unparse_name)

struct kerberos_library {
#define KERBEROS_FIELD(name) __typeof__(name) *(name);
    KERBEROS_FUNCTIONS(KERBEROS_FIELD)
#undef KERBEROS_FIELD
    gss_OID principal_name_type, mechanism;
    gss_OID_set mechanisms;
    char replay_cache[48]; /* Empty: the library's default. */
};

/* A ticket-granting ticket in a memory cache, where the service tickets that it yields are kept too. */
struct kerberos_tickets {
    int refs; /* Atomic. */
    krb5_context krb5;
    krb5_ccache cache;
    char *cache_name, *realm;
    struct kerberos_lifetime lifetime;
    bool from_cache; /* Not from the keytab. */
};

struct kerberos_identity {
    const struct kerberos_library *lib;
    bool accepts, use_keytab, use_ticket_cache;
    char *principal, *keytab, *ticket_cache;

    pthread_mutex_t lock; /* Of `tickets`. It is never held while a KDC is asked. */
    struct kerberos_tickets *tickets;

    pthread_mutex_t login_lock; /* One login at a time; and of what follows. */
    int64_t failed_ms;
    struct buf failure;
};

/* ---- kerberos_library.c ---- */

const struct kerberos_library *kerberos_load(struct buf *why); /* NULL: it cannot be loaded. */
uint64_t kerberos_unique_number(void);
/* Around each call that may block, for shell_kerberos_drain(). */
void kerberos_call_begin(void);
void kerberos_call_end(void);
/* Both append ": " and the library's message. `krb5` may be NULL. */
void kerberos_put_error(const struct kerberos_library *lib, krb5_context krb5, krb5_error_code code,
                        struct buf *why);
void kerberos_put_status(const struct kerberos_library *lib, OM_uint32 major, OM_uint32 minor,
                         struct buf *why);
krb5_context kerberos_start(const struct kerberos_library *lib, struct buf *why); /* Reads krb5.conf. */

/* ---- kerberos_keytab.c ---- */

/* Keys of an identity, copied into a keytab in memory for one call of the library. */
struct kerberos_keys {
    krb5_context krb5;
    krb5_keytab keytab;
    char name[40];
    uint32_t version;      /* The version that the file gives the key that was chosen for a ticket. */
    bool has_alternatives; /* Two keys have one type, so the library may choose another from the file. */
};

const char *kerberos_keytab_name(const struct kerberos_identity *identity); /* For messages. */
krb5_error_code kerberos_keytab_open(const struct kerberos_identity *identity, krb5_context krb5,
                                     krb5_keytab *keytab);
NODISCARD enum err kerberos_check_keytab(const struct kerberos_identity *identity, struct buf *why);
/* Reads the one key to try on `ticket`, or all keys if that is NULL. After an error nothing is open. */
NODISCARD enum err kerberos_keys_open(const struct kerberos_identity *identity,
                                      const struct kerberos_key_id *ticket, struct kerberos_keys *keys,
                                      struct buf *why);
void kerberos_keys_close(const struct kerberos_library *lib, struct kerberos_keys *keys);

/* ---- kerberos_tickets.c ---- */

NODISCARD enum err kerberos_log_in(struct kerberos_identity *identity, struct kerberos_lifetime *lifetime,
                                   struct buf *why);
/* Valid ones, after a login if that is needed. NULL: there are none. */
struct kerberos_tickets *kerberos_tickets_get(struct kerberos_identity *identity, struct buf *why);
void kerberos_tickets_unref(const struct kerberos_library *lib, struct kerberos_tickets *tickets);

#endif
