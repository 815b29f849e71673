/* config_report.c - what a starting node says about its configs; broker/base/config/config_review.h decides
 * it. */
#include "broker/node/server/server.h"

#include "broker/base/config/config_review.h"
#include "common/config_dirs.h"
#include "common/logger.h"
#include "common/version.h"

#include <stdio.h>

enum { PRINTED_MAX = 20 }; /* A file that is no properties file has an unknown key in every line. */

static void put_finding(struct buf *out, const struct config_finding *finding)
{
    buf_printf(out, "%s: %s", finding->name, finding->reason);
    if (*finding->origin)
        buf_printf(out, " (from %s)", finding->origin);
}

enum err config_report_rejected(const struct config *config, struct buf *why)
{
    struct config_review review;
    enum err err = OK;
    config_review_init(&review, config);
    for (size_t i = 0; i < review.findings.count; i++) {
        if (review.findings.items[i].verdict != CONFIG_REJECTED)
            continue;
        buf_printf(why, "%s", err ? "\ncairn: " : "");
        put_finding(why, &review.findings.items[i]);
        err = ERR_INVALID;
    }
    config_review_deinit(&review);
    return err;
}

void config_report_log(const struct config *config, const struct logger *logger)
{
    const char *dirs = config_log_dirs(config);
    struct config_review review;
    log_event(logger, LOG_INFO, "config", "starting",
              "roles=%s listeners=%s log.dirs=%s version=" CAIRN_VERSION " commit=%s data_format=%d",
              config_text(config, "process.roles"), config_text(config, "listeners"), dirs ? dirs : "",
              cairn_commit(), CAIRN_DATA_FORMAT);
    config_review_init(&review, config);
    for (size_t i = 0; i < review.findings.count; i++) {
        const struct config_finding *finding = &review.findings.items[i];
        if (finding->verdict == CONFIG_NO_EFFECT)
            log_event(logger, LOG_INFO, "config", "config accepted, but it has no effect in Cairn",
                      "setting=%s", finding->name);
        else
            log_event(
                logger, LOG_WARN, "config",
                finding->verdict == CONFIG_ADJUSTED ? "a config is not used as written" : "ignoring a config",
                "setting=%s from=\"%s\" reason=\"%s\"", finding->name, finding->origin, finding->reason);
    }
    config_review_deinit(&review);
}

void config_report_print(const struct config *config)
{
    struct config_review review;
    size_t count = 0;
    config_review_init(&review, config);
    for (size_t i = 0; i < review.findings.count; i++) {
        struct buf line = {0};
        if (review.findings.items[i].verdict != CONFIG_IGNORED || ++count > PRINTED_MAX)
            continue;
        put_finding(&line, &review.findings.items[i]);
        fprintf(stderr, "cairn: warning: ignoring %.*s\n", (int)line.size, (char *)line.data);
        buf_free(&line);
    }
    if (count > PRINTED_MAX)
        fprintf(stderr, "cairn: warning: ignoring %zu more keys; is this a broker's properties file?\n",
                count - PRINTED_MAX);
    config_review_deinit(&review);
}
