/* logger_test.c - a line has the fields that its caller named, whatever stands in their values. */
#include "common/logger.h"

#include "common/buf.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct buf said;

static int64_t no_time(struct env *env)
{
    (void)env;
    return 0;
}

static void keep_line(struct env *env, const char *line, size_t size)
{
    (void)env;
    said.size = 0;
    buf_printf(&said, "%.*s", (int)size, line);
}

static struct logger logger_of(bool json)
{
    static const struct env_ops ops = {.now_ms = no_time, .wall_ms = no_time, .log = keep_line};
    static struct env env = {.ops = &ops};
    return (struct logger){.env = &env, .node_id = 1, .level = LOG_INFO, .json = json};
}

static void expect_end(const char *end)
{
    cr_expect(text_ends_with((char *)said.data, end), "%s\ndoes not end with %s", (char *)said.data, end);
}

Test(logger, ordinary_values_stand_as_the_caller_wrote_them)
{
    struct logger logger = logger_of(false);
    log_event(&logger, LOG_INFO, "net", "it is so",
              "to=%s:%d who=\"User:%.*s\" none=%s log.size=%lld part=%.1f%%", "a", 1, 2, "bob", "", 1LL << 40,
              0.5);
    cr_expect_str_eq((char *)said.data,
                     "time=1970-01-01T00:00:00.000Z level=info node=1 subsystem=net "
                     "msg=\"it is so\" to=a:1 who=\"User:bo\" none= log.size=1099511627776 part=0.5%");
    log_event(&logger, LOG_INFO, "net", "no more", "%s", "");
    expect_end("msg=\"no more\"");
}

Test(logger, no_value_makes_a_field)
{
    static const struct {
        const char *value, *written;
    } cases[] = {
        {"a\" level=error x=\"", "\"a\\\" level=error x=\\\"\""},
        {"/tmp/p 1", "\"/tmp/p 1\""},
        {"a=b", "\"a=b\""},
        {"a \\", "\"a \\\\\""},
        {"a\nb \xff\xc3\xa4", "\"a?b ?\xc3\xa4\""},
    };
    struct logger text = logger_of(false), json = logger_of(true);
    for (size_t i = 0; i < countof(cases); i++) {
        char end[200];
        const char *value = cases[i].value;
        log_event(&text, LOG_INFO, "net", "m", "bare=%s quoted=\"%s\" last=%d", value, value, 7);
        snprintf(end, sizeof end, "msg=\"m\" bare=%s quoted=%s last=7", cases[i].written, cases[i].written);
        expect_end(end);
        log_event(&json, LOG_INFO, "net", "m", "bare=%s quoted=\"%s\" last=%d", value, value, 7);
        snprintf(end, sizeof end, "\"m\",\"bare\":%s,\"quoted\":%s,\"last\":\"7\"}", cases[i].written,
                 cases[i].written);
        expect_end(end);
    }
    log_event(&text, LOG_INFO, "net", "m", "%s", "level=error");
    expect_end("msg=\"m\" detail=\"level=error\"");
}

Test(logger, a_value_that_is_cut_short_has_its_last_quote)
{
    char name[5000] = "";
    struct logger logger = logger_of(false);
    memset(name, 'x', sizeof name - 1);
    log_event(&logger, LOG_INFO, "group", "m", "group=\"%s\" generation=%d", name, 1);
    expect_end("xx\"");
    cr_expect_lt(said.size, 1200);
}
