/* aside.c - the manifest of records that a replica has set aside. */
#include "storage/aside_dir.h"
#include "tests/fuzz/fuzz.h"

void fuzz_aside_manifest(const uint8_t *data, size_t size)
{
    struct aside_manifest manifest;
    if (!aside_manifest_parse((struct str){(const char *)data, (int32_t)size}, &manifest))
        return;

    verify(manifest.state < ASIDE_STATES);
    verify(manifest.time_ms >= 0);
    verify(!strchr(manifest.topic, '/'));
}
