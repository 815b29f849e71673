/*
 * kerberos_ticket.h - which key a client's Kerberos ticket asks for, and which key of a keytab is tried.
 *
 * WHY. A keytab for Active Directory often has the right key under a wrong version number. MIT Kerberos
 * refuses the ticket then, and Java does not. So the key is chosen here, by Java's rule.
 *
 * PURE. Nothing that is read here is trusted: the library still has to decrypt the ticket with that key.
 * SPEC: RFC 4120, 5.3 and 5.5.1; RFC 4121, 4.1.
 */
#ifndef COMMON_KERBEROS_TICKET_H
#define COMMON_KERBEROS_TICKET_H

#include "common/buf.h"

struct kerberos_key_id {
    int32_t encryption_type;
    uint32_t version; /* 0: it is not known. */
};

/* Reads a client's first token. false: it holds no ticket. */
bool kerberos_ticket_read_key_id(struct str token, struct kerberos_key_id *id);

/*
 * Of the keys with the ticket's encryption type, the one with its version is tried, or else one with version
 * 0, or else the newest. This gives that key the highest rank, and a key of another type a negative one.
 */
int64_t kerberos_ticket_rank_key(const struct kerberos_key_id *ticket, struct kerberos_key_id key);

#endif
