/* exposition.c - see exposition.h. */
#include "broker/base/telemetry/exposition.h"

#include "common/printable.h"
#include "common/utf8.h"

static const double WHOLE_MAX = 9007199254740992; /* 2^53: beyond it a double has gaps. */
static const struct buf no_labels;

static void put_text(struct buf *out, const char *text)
{
    buf_put(out, text, strlen(text));
}

void metric_begin(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void put_name(struct buf *out, const char *name, const struct buf *labels)
{
    put_text(out, name);
    if (labels->size) {
        buf_put_u8(out, '{');
        buf_put(out, labels->data, labels->size);
        buf_put_u8(out, '}');
    }
    buf_put_u8(out, ' ');
}

void metric_put(struct buf *out, const char *name, const struct buf *labels, int64_t value)
{
    put_name(out, name, labels);
    buf_put_decimal(out, value);
    buf_put_u8(out, '\n');
}

void number_put(struct buf *out, double value)
{
    if (value > -WHOLE_MAX && value < WHOLE_MAX && value == (double)(int64_t)value)
        buf_put_decimal(out, (int64_t)value);
    else
        buf_printf(out, "%.10g", value);
}

void metric_put_real(struct buf *out, const char *name, const struct buf *labels, double value)
{
    put_name(out, name, labels);
    number_put(out, value);
    buf_put_u8(out, '\n');
}

/* The format has no escape for control characters, so the label holds the text \x1b. */
static void put_escape(struct buf *labels, struct str value)
{
    buf_put_u8(labels, '\\');
    printable_put_escape(labels, value);
}

void label_put(struct buf *labels, const char *name, struct str value)
{
    if (labels->size)
        buf_put_u8(labels, ',');
    put_text(labels, name);
    put_text(labels, "=\"");
    while (value.size > 0) {
        int32_t size = utf8_size(value);
        if (size == 0)
            buf_put_u8(labels, '?');
        else if (*value.data == '\n')
            put_text(labels, "\\n");
        else if (*value.data == '"' || *value.data == '\\')
            buf_printf(labels, "\\%c", *value.data);
        else if (printable_size(value))
            buf_put(labels, value.data, (size_t)size);
        else
            put_escape(labels, value);
        value = (struct str){value.data + (size ? size : 1), value.size - (size ? size : 1)};
    }
    buf_put_u8(labels, '"');
}

void metric_gauge(struct buf *out, const char *name, const char *help, int64_t value)
{
    metric_begin(out, name, "gauge", help);
    metric_put(out, name, &no_labels, value);
}

void metric_counter(struct buf *out, const char *name, const char *help, uint64_t value)
{
    metric_begin(out, name, "counter", help);
    metric_put(out, name, &no_labels, (int64_t)value);
}
