/* keystore.c - JKS and PEM stores; see fuzz.h. OpenSSL parses PKCS12. */
#include "broker/shell/keystore.h"
#include "tests/fuzz/fuzz.h"

#include <openssl/err.h>
#include <openssl/sha.h>

static void read_store(const struct keystore_source *source, bool jks)
{
    struct keystore store = {0};
    struct buf why = {0};
    enum err err =
        jks ? keystore_read_jks(source, &store, &why) : keystore_read_pem(source, source->data, &store, &why);
    verify((err != OK) == (why.size > 0));
    verify(!source->trust || store.entries.count == 0);
    for (size_t i = 0; !err && i < store.entries.count; i++)
        verify(store.entries.items[i].key && sk_X509_num(store.entries.items[i].chain) > 0);
    for (size_t i = 0; i < why.size; i++)
        verify(why.data[i] >= ' ' && why.data[i] <= '~');
    keystore_free(&store);
    buf_free(&why);
    ERR_clear_error();
}

/* A JKS input gets the checksum for the password "p" appended, so that its keys are read too. */
void fuzz_keystore(const uint8_t *data, size_t size)
{
    static const char prefix[] = "\0pMighty Aphrodite";
    bool jks = size > 0 && data[0] == 0xfe;
    struct buf file = {0};
    uint8_t checksum[SHA_DIGEST_LENGTH];
    buf_put(&file, prefix, sizeof prefix - 1);
    buf_put(&file, data, size);
    if (jks)
        buf_put(&file, SHA1(file.data, file.size, checksum), sizeof checksum);
    struct bytes store = {file.data + sizeof prefix - 1, (int32_t)(file.size - (sizeof prefix - 1))};
    read_store(&(struct keystore_source){.data = store, .trust = true}, jks);
    read_store(&(struct keystore_source){.data = store, .password = "p", .key_password = "p"}, jks);
    buf_free(&file);
}
