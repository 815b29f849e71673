/*
 * tls_name.c - the name in a certificate as Java's X500Principal.getName() writes it, since that is what
 * Kafka's users put into their rules: RFC 2253, the last part first. OpenSSL has the same with small
 * differences.
 */
#include "broker/shell/tls_parts.h"

/* Other kinds have no name in RFC 2253. */
static const char *keyword_of(const ASN1_OBJECT *kind)
{
    switch (OBJ_obj2nid(kind)) {
    case NID_commonName: return "CN";
    case NID_countryName: return "C";
    case NID_localityName: return "L";
    case NID_stateOrProvinceName: return "ST";
    case NID_organizationName: return "O";
    case NID_organizationalUnitName: return "OU";
    case NID_streetAddress: return "STREET";
    case NID_domainComponent: return "DC";
    case NID_userId: return "UID";
    default: return NULL;
    }
}

static void put_text(struct buf *out, const unsigned char *text, int size)
{
    int first = 0, last = size;
    while (first < size && (text[first] == ' ' || text[first] == '\r'))
        first++;
    while (last > first && (text[last - 1] == ' ' || text[last - 1] == '\r'))
        last--;
    for (int i = 0; i < size; i++) {
        if (text[i] == '\0') {
            buf_printf(out, "\\00");
            continue;
        }
        if (i < first || i >= last || strchr(",=+<>#;\"\\", text[i]))
            buf_put_u8(out, '\\');
        buf_put_u8(out, text[i]);
    }
}

/* "1.2.840.113549.1.9.1=#160d...": the value as it stands in the certificate. */
static void put_unnamed(struct buf *out, const ASN1_OBJECT *kind, const ASN1_STRING *value)
{
    char number[4096]; /* OpenSSL prints no identifier of more than 586 bytes. */
    unsigned char *bytes = NULL;
    ASN1_TYPE type = {.type = ASN1_STRING_type(value)};
    type.value.asn1_string = (ASN1_STRING *)(uintptr_t)value;
    OBJ_obj2txt(number, sizeof number, kind, 1);
    buf_printf(out, "%s=#", keyword_of(kind) ? keyword_of(kind) : number);
    int size = i2d_ASN1_TYPE(&type, &bytes);
    for (int i = 0; i < size; i++)
        buf_printf(out, "%02x", bytes[i]);
    OPENSSL_free(bytes);
}

/* Java prints other string types, such as UniversalString and NumericString, in hex. */
static bool is_text(const ASN1_STRING *value)
{
    int type = ASN1_STRING_type(value);
    return type == V_ASN1_UTF8STRING || type == V_ASN1_PRINTABLESTRING || type == V_ASN1_IA5STRING ||
           type == V_ASN1_T61STRING || type == V_ASN1_BMPSTRING;
}

static void put_entry(struct buf *out, const X509_NAME_ENTRY *entry)
{
    const ASN1_OBJECT *kind = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *keyword = keyword_of(kind);
    unsigned char *text = NULL;
    int size = keyword && is_text(value) ? ASN1_STRING_to_UTF8(&text, value) : -1;
    if (size < 0) {
        put_unnamed(out, kind, value);
        return;
    }
    buf_printf(out, "%s=", keyword);
    put_text(out, text, size);
    OPENSSL_free(text);
}

void tls_put_name(struct buf *out, X509 *certificate)
{
    const X509_NAME *name = X509_get_subject_name(certificate);
    int count = X509_NAME_entry_count(name), end = count;
    /* Entries of one set stand together, in their order; the sets stand the other way round. */
    while (end > 0) {
        int begin = end - 1, set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, begin));
        while (begin > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, begin - 1)) == set)
            begin--;
        for (int i = begin; i < end; i++) {
            if (i > begin || end < count)
                buf_put_u8(out, i > begin ? '+' : ',');
            put_entry(out, X509_NAME_get_entry(name, i));
        }
        end = begin;
    }
}
