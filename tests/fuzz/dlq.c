/* dlq.c - a source partition's bytes, as they are copied to a dead-letter topic. */
#include "broker/coordinators/share/dlq_batch.h"
#include "common/check.h"
#include "common/mem.h"
#include "tests/fuzz/fuzz.h"

enum { LIMIT = 4096, UNPACKED_MAX = 1 << 20 };

void fuzz_dlq(const uint8_t *data, size_t size)
{
    static const struct share_run runs[] = {{.batch = {0, 2, SHARE_ARCHIVING, 1}, .rejected = true},
                                            {.batch = {4, 40, SHARE_ARCHIVING, 5}}};
    uint8_t *source = fuzz_sign_all(data, size);
    struct record_batch batch;
    struct record_report report;
    struct dlq_batch out;
    dlq_batch_build(&(struct dlq_spec){.group = STR("g"),
                                       .topic = STR("t"),
                                       .runs = runs,
                                       .run_count = countof(runs),
                                       .source = {source, (int32_t)size},
                                       .batch_bytes = LIMIT,
                                       .record_bytes = LIMIT,
                                       .unpacked_max = UNPACKED_MAX},
                    &out);
    if (out.count) {
        verify(out.bytes.size <= LIMIT);
        verify(out.count == (out.last <= 2 ? out.last + 1 : out.last));
        verify(!batch_view(out.bytes.data, out.bytes.size, &batch));
        records_check(&batch, &(struct record_rules){.max_timestamp = INT64_MAX}, LIMIT, &report);
        verify(!report.error);
    }
    buf_free(&out.bytes);
    mem_free(source);
}
