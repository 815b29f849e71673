/*
 * s3_retry.c - when a request to a store or a token service is tried again; see s3.h.
 *
 * WHY TWO RULES. A command ends with its first failed request, so it retries for all of timeout.ms. That time
 * counts from the first failure, since a long download or a stalled one may have taken it already. A node
 * repeats the whole task, so it gives up after a few tries, which frees the thread and reports the error.
 */
#include "broker/shell/store/s3.h"
#include "common/backoff.h"
#include "common/minmax.h"

#include <sys/random.h>
#include <time.h>

enum { NODE_TRIES = 6, BACKOFF_MS = 50, BACKOFF_MS_MAX = 3200 };

bool s3_status_may_pass(int status)
{
    return status == 408 || status == 429 || (status >= 500 && status != 501);
}

/* The pause is between half of a limit and that limit, which doubles with each failure. */
static int64_t backoff_ms(int failures)
{
    uint16_t random = 0;
    int64_t half = backoff_doubled_ms(failures - 1, BACKOFF_MS, BACKOFF_MS_MAX) / 2;
    return half + (getrandom(&random, sizeof random, 0) > 0 ? random % half : 0);
}

struct s3_retry s3_retry_begin(const struct s3_retry_policy *policy)
{
    return (struct s3_retry){.policy = policy, .end_ms = s3_now_ms() + policy->timeout_ms};
}

bool s3_retry_wait(struct s3_retry *retry, int64_t least_ms, struct buf *why)
{
    const struct s3_retry_policy *policy = retry->policy;
    if (++retry->failures == 1 && !policy->for_node)
        retry->end_ms = s3_now_ms() + policy->timeout_ms;

    int64_t left_ms = retry->end_ms - s3_now_ms(), ms = least_ms + backoff_ms(retry->failures);
    if (policy->for_node && (retry->failures >= NODE_TRIES || ms >= left_ms))
        return false;
    if (least_ms >= left_ms) {
        if (least_ms > 0)
            buf_printf(why, "; the server asks to wait %lld s", (long long)(least_ms + 999) / 1000);
        buf_printf(why, "; to retry for more than %lld ms, raise %s", (long long)policy->timeout_ms,
                   policy->timeout_key);
        return false;
    }

    /* A command's last try is at the very end, so it outlasts every shorter outage. */
    ms = min_of(ms, left_ms);
    nanosleep(&(struct timespec){ms / 1000, ms % 1000 * 1000000}, NULL);
    return true;
}

/* ---- token services ---- */

/* STS reports throttling and an unreachable identity provider with status 400, and OAuth 2.0 may do alike. */
static bool token_error_may_pass(struct s3_exchange *exchange)
{
    static const char *const codes[] = {"<Code>Throttling", "<Code>RequestLimitExceeded<",
                                        "<Code>IDPCommunicationError<", "\"temporarily_unavailable\""};
    for (size_t i = 0; exchange->status == 400 && i < countof(codes); i++)
        if (strstr(s3_text(&exchange->text), codes[i]))
            return true;

    return s3_status_may_pass(exchange->status);
}

enum err s3_retry_token_request(struct s3_http *http, const struct s3_retry_policy *policy,
                                struct s3_exchange *exchange, struct buf *why)
{
    const struct s3_exchange request = *exchange;
    struct s3_retry retry = s3_retry_begin(policy);
    size_t before = why->size;

    for (;;) {
        enum err err = s3_http_run(http, exchange, why);
        bool may_pass = err ? !exchange->is_final : token_error_may_pass(exchange);
        bool repeats = may_pass && !policy->for_node && s3_retry_wait(&retry, exchange->retry_after_ms, why);

        /* The caller explains a response, so `why` keeps only the reason for having none at the end. */
        if (repeats || !err)
            why->size = before;
        if (!repeats)
            return err;

        buf_free(&exchange->text);
        *exchange = request;
    }
}
