/*
 * no_ca_bundle.c - keeps each unit test from parsing the system's CA certificates.
 *
 * WHY. Criterion starts a process for each test and initialises libgit2 in it, for its diffs. libgit2 then
 * has mbedTLS parse the system's CA bundle, which takes longer than most tests. Cairn uses OpenSSL, so this
 * definition replaces nothing that is under test.
 */
int mbedtls_x509_crt_parse_file(void *chain, const char *path);

int mbedtls_x509_crt_parse_file(void *chain, const char *path)
{
    (void)chain;
    (void)path;
    return 0;
}
