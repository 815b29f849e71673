/*
 * kerberos_keytab.c - finds a principal's keys in a keytab as Java does; see kerberos_parts.h.
 *
 * MIT Kerberos needs the exact name and key version. So it gets a keytab in memory, in which the chosen keys
 * have the name and the version that it will look for. If they fail, it gets the file, from which it chooses
 * differently where a version occurs twice or an 8-bit version has wrapped.
 */
#include "broker/shell/kerberos_parts.h"

#include "common/vec.h"

#include <stdio.h>
#include <sys/stat.h>

struct search {
    const struct kerberos_identity *identity;
    krb5_context krb5;
    krb5_principal principal;
    VEC(krb5_keytab_entry) entries; /* The principal's keys, in the order of the file. */
};

const char *kerberos_keytab_name(const struct kerberos_identity *identity)
{
    return identity->keytab ? identity->keytab : "(the default)";
}

krb5_error_code kerberos_keytab_open(const struct kerberos_identity *identity, krb5_context krb5,
                                     krb5_keytab *keytab)
{
    return identity->keytab ? identity->lib->krb5_kt_resolve(krb5, identity->keytab, keytab)
                            : identity->lib->krb5_kt_default(krb5, keytab);
}

static bool is_same_text(const krb5_data *a, const krb5_data *b, bool ignores_case)
{
    if (a->length != b->length || a->length == 0)
        return a->length == b->length;
    return (ignores_case ? strncasecmp(a->data, b->data, a->length) : memcmp(a->data, b->data, a->length)) ==
           0;
}

/* A name without a realm matches any realm. */
static bool is_wanted(const struct search *search, krb5_const_principal name, bool ignores_case)
{
    krb5_const_principal wanted = search->principal;
    bool same = wanted->length == name->length &&
                (wanted->realm.length == 0 || is_same_text(&wanted->realm, &name->realm, ignores_case));

    for (int i = 0; same && i < wanted->length; i++)
        same = is_same_text(&wanted->data[i], &name->data[i], ignores_case);
    return same;
}

static krb5_error_code collect(struct search *search, krb5_keytab keytab, bool ignores_case)
{
    const struct kerberos_library *lib = search->identity->lib;
    krb5_kt_cursor position;
    krb5_keytab_entry entry;

    krb5_error_code code = lib->krb5_kt_start_seq_get(search->krb5, keytab, &position);
    if (code)
        return code;

    while (!(code = lib->krb5_kt_next_entry(search->krb5, keytab, &entry, &position))) {
        if (is_wanted(search, entry.principal, ignores_case))
            vec_push(&search->entries, entry);
        else
            lib->krb5_free_keytab_entry_contents(search->krb5, &entry);
    }

    lib->krb5_kt_end_seq_get(search->krb5, keytab, &position);
    return search->entries.count > 0 ? 0 : code;
}

/* Active Directory ignores the case of names. In other realms it matters, so the exact name comes first. */
static enum err run_search(struct search *search, int parse_flags, struct buf *why)
{
    const struct kerberos_identity *identity = search->identity;
    const struct kerberos_library *lib = identity->lib;
    krb5_keytab keytab = NULL;

    krb5_error_code code =
        lib->krb5_parse_name_flags(search->krb5, identity->principal, parse_flags, &search->principal);
    if (!code)
        code = kerberos_keytab_open(identity, search->krb5, &keytab);
    if (!code)
        code = collect(search, keytab, false);
    if (code == KRB5_KT_END)
        code = collect(search, keytab, true);

    if (code == KRB5_KT_END) {
        buf_printf(why, "the keytab %s has no key for %s; `klist -k` lists its principals",
                   kerberos_keytab_name(identity), identity->principal);
    } else if (code) {
        buf_printf(why, "cannot read the key of %s from the keytab %s", identity->principal,
                   kerberos_keytab_name(identity));
        kerberos_put_error(lib, search->krb5, code, why);
    }

    if (keytab)
        lib->krb5_kt_close(search->krb5, keytab);
    return code ? ERR_INVALID : OK;
}

static void end_search(struct search *search)
{
    const struct kerberos_library *lib = search->identity->lib;

    for (size_t i = 0; i < search->entries.count; i++)
        lib->krb5_free_keytab_entry_contents(search->krb5, &search->entries.items[i]);
    vec_free(&search->entries);
    lib->krb5_free_principal(search->krb5, search->principal);
}

enum err kerberos_check_keytab(const struct kerberos_identity *identity, struct buf *why)
{
    struct stat file;
    if (identity->keytab && stat(identity->keytab, &file) == 0 && !S_ISREG(file.st_mode)) {
        buf_printf(why, "the keytab %s is not a regular file", identity->keytab);
        return ERR_INVALID;
    }

    struct search search = {.identity = identity, .krb5 = kerberos_start(identity->lib, why)};
    if (!search.krb5)
        return ERR_INVALID;

    /* Finding the default realm may need DNS. */
    enum err err = run_search(&search, KRB5_PRINCIPAL_PARSE_NO_DEF_REALM, why);
    end_search(&search);
    identity->lib->krb5_free_context(search.krb5);
    return err;
}

static void add_key(const struct search *search, krb5_keytab_entry entry, struct kerberos_keys *keys)
{
    entry.principal = search->principal;
    mem_require(!search->identity->lib->krb5_kt_add_entry(search->krb5, keys->keytab, &entry));
}

/* Of two keys with one rank, Java takes the one that was added later. */
static enum err add_key_for(const struct search *search, const struct kerberos_key_id *ticket,
                            struct kerberos_keys *keys, struct buf *why)
{
    krb5_keytab_entry best = {0};
    int64_t best_rank = -1;

    for (size_t i = 0; i < search->entries.count; i++) {
        const krb5_keytab_entry *entry = &search->entries.items[i];
        int64_t rank =
            kerberos_ticket_rank_key(ticket, (struct kerberos_key_id){entry->key.enctype, entry->vno});
        if (rank >= best_rank) {
            best = *entry;
            best_rank = rank;
        }
    }

    if (best_rank < 0) {
        buf_printf(why,
                   "the keytab %s has no key of the ticket's encryption type %d; `klist -ke` lists its types",
                   kerberos_keytab_name(search->identity), (int)ticket->encryption_type);
        return ERR_INVALID;
    }

    keys->version = best.vno;
    best.vno = ticket->version;
    add_key(search, best, keys);
    return OK;
}

static bool has_type_twice(const struct search *search)
{
    for (size_t i = 0; i < search->entries.count; i++)
        for (size_t j = 0; j < i; j++)
            if (search->entries.items[i].key.enctype == search->entries.items[j].key.enctype)
                return true;
    return false;
}

enum err kerberos_keys_open(const struct kerberos_identity *identity, const struct kerberos_key_id *ticket,
                            struct kerberos_keys *keys, struct buf *why)
{
    *keys = (struct kerberos_keys){.krb5 = kerberos_start(identity->lib, why)};
    if (!keys->krb5)
        return ERR_INVALID;

    /* All threads share the names of keytabs in memory. */
    (void)snprintf(keys->name, sizeof keys->name, "MEMORY:cairn-%llu",
                   (unsigned long long)kerberos_unique_number());
    mem_require(!identity->lib->krb5_kt_resolve(keys->krb5, keys->name, &keys->keytab));

    struct search search = {.identity = identity, .krb5 = keys->krb5};
    enum err err = run_search(&search, 0, why);
    if (!err && ticket)
        err = add_key_for(&search, ticket, keys, why);
    for (size_t i = 0; !err && !ticket && i < search.entries.count; i++)
        add_key(&search, search.entries.items[i], keys);
    keys->has_alternatives = has_type_twice(&search);
    end_search(&search);

    if (err)
        kerberos_keys_close(identity->lib, keys);
    return err;
}

void kerberos_keys_close(const struct kerberos_library *lib, struct kerberos_keys *keys)
{
    lib->krb5_kt_close(keys->krb5, keys->keytab);
    lib->krb5_free_context(keys->krb5);
}
