/* avro_time.c - Avro's dates, times, timestamps and durations in ISO 8601. See avro_logical.h. */
#include "broker/base/schema/avro_logical.h"

#include "common/cursor.h"
#include "common/date.h"

#include <inttypes.h>
#include <time.h>

enum { DAY_SECONDS = 86400, DAYS_TO_YEAR_1 = -719162, DAYS_TO_YEAR_10000 = 2932897, TEXT_SIZE_MAX = 64 };

static int64_t units_per_second(const struct avro_type *type)
{
    int64_t units = 1;
    for (int32_t i = 0; i < type->scale; i++)
        units *= 10;
    return units;
}

static bool is_printable(const struct avro_type *type, int64_t seconds)
{
    if (type->logical == AVRO_TIME)
        return seconds >= 0 && seconds < DAY_SECONDS;
    return seconds >= (int64_t)DAYS_TO_YEAR_1 * DAY_SECONDS &&
           seconds < (int64_t)DAYS_TO_YEAR_10000 * DAY_SECONDS;
}

bool avro_time_put(const struct avro_type *type, int64_t value, struct buf *out)
{
    int64_t units = units_per_second(type), seconds = value / units, fraction = value % units;
    if (fraction < 0) {
        fraction += units;
        seconds--;
    }
    if (type->logical == AVRO_DATE)
        seconds = value * DAY_SECONDS;

    struct tm parts;
    time_t instant = (time_t)seconds;
    if (!is_printable(type, seconds) || !gmtime_r(&instant, &parts))
        return false;

    if (type->logical != AVRO_TIME)
        buf_printf(out, "%04d-%02d-%02d%s", parts.tm_year + 1900, parts.tm_mon + 1, parts.tm_mday,
                   type->logical == AVRO_DATE ? "" : "T");
    if (type->logical != AVRO_DATE)
        buf_printf(out, "%02d:%02d:%02d.%0*" PRId64 "%s", parts.tm_hour, parts.tm_min, parts.tm_sec,
                   (int)type->scale, fraction, type->logical == AVRO_TIMESTAMP ? "Z" : "");
    return true;
}

static bool has_digit(const struct cursor *in)
{
    return cursor_left(in) && *in->at >= '0' && *in->at <= '9';
}

static bool skip(struct cursor *in, char c)
{
    bool is_next = cursor_left(in) && *in->at == (uint8_t)c;
    in->at += is_next;
    return is_next;
}

/* Reads what follows a point, in `units` of a second. Any further digit must be zero. */
static int64_t read_fraction(struct cursor *in, int64_t units)
{
    int64_t fraction = 0;
    in->bad |= !has_digit(in);
    while (has_digit(in)) {
        int digit = *in->at++ - '0';
        units /= 10;
        in->bad |= digit && !units;
        fraction += digit * units;
    }
    return fraction;
}

/* date_parse() keeps only milliseconds, so the fraction is read here. */
static bool read_instant(const struct avro_type *type, struct str text, struct date *date, int64_t *fraction)
{
    static const char EPOCH[] = "1970-01-01T";

    char whole[sizeof EPOCH + TEXT_SIZE_MAX];
    if (text.size > TEXT_SIZE_MAX)
        return false;
    size_t size = text_join(whole, sizeof whole, type->logical == AVRO_TIME ? STR(EPOCH) : STR(""), "");
    memcpy(whole + size, text.data, (size_t)text.size);
    size += (size_t)text.size;

    struct cursor in = cursor_of(whole, size);
    while (cursor_left(&in) && *in.at != '.' && *in.at != ',')
        in.at++;
    *fraction = skip(&in, '.') || skip(&in, ',') ? read_fraction(&in, units_per_second(type)) : 0;

    return !in.bad && date_parse((struct str){whole, (int32_t)size}, date) == DATE_OK;
}

bool avro_time_read(const struct avro_type *type, struct str text, int64_t *value)
{
    struct date date;
    int64_t fraction = 0;
    if (!read_instant(type, text, &date, &fraction) || date.has_zone != (type->logical == AVRO_TIMESTAMP))
        return false;

    int64_t seconds = date.ms / 1000 - (date.ms % 1000 < 0);
    if (type->logical == AVRO_DATE) {
        *value = seconds / DAY_SECONDS;
        return seconds % DAY_SECONDS == 0;
    }

    /* The lowest value lies between two whole seconds, of which the lower one does not fit. */
    int64_t units = units_per_second(type);
    if (seconds < 0) {
        seconds++;
        fraction -= units;
    }
    return !__builtin_mul_overflow(seconds, units, value) && !__builtin_add_overflow(*value, fraction, value);
}

/* A duration is three little-endian numbers of four bytes. */
enum { MONTHS, DAYS, MILLISECONDS, DURATION_PARTS };

void avro_duration_put(const uint8_t bytes[AVRO_DURATION_SIZE], struct buf *out)
{
    uint32_t parts[DURATION_PARTS];
    for (size_t i = 0; i < DURATION_PARTS; i++)
        parts[i] = __builtin_bswap32(get_be32(bytes + 4 * i));

    buf_printf(out, "P%" PRIu32 "M%" PRIu32 "DT%" PRIu32 ".%03" PRIu32 "S", parts[MONTHS], parts[DAYS],
               parts[MILLISECONDS] / 1000, parts[MILLISECONDS] % 1000);
}

struct designator {
    char letter;
    int part;
    int64_t factor;
};

/* Reads numbers with their letters, in the order of the list. Returns whether there was any. */
static bool read_designated(struct cursor *in, const struct designator *next, int64_t parts[DURATION_PARTS])
{
    bool has_any = has_digit(in);
    while (!in->bad && has_digit(in)) {
        int64_t number = 0;
        while (has_digit(in) && number <= UINT32_MAX)
            number = number * 10 + (*in->at++ - '0');

        bool has_fraction = skip(in, '.');
        int64_t fraction = has_fraction ? read_fraction(in, 1000) : 0;
        while (next->letter && !skip(in, next->letter))
            next++;

        in->bad |= !next->letter || (has_fraction && next->letter != 'S');
        parts[next->part] += number * next->factor + fraction;
        next++;
    }
    return has_any;
}

bool avro_duration_read(struct str text, uint8_t bytes[AVRO_DURATION_SIZE])
{
    static const struct designator OF_DATE[] = {
        {'Y', MONTHS, 12}, {'M', MONTHS, 1}, {'W', DAYS, 7}, {'D', DAYS, 1}, {0}};
    static const struct designator OF_TIME[] = {
        {'H', MILLISECONDS, 3600000}, {'M', MILLISECONDS, 60000}, {'S', MILLISECONDS, 1000}, {0}};

    struct cursor in = cursor_of(text.data, (size_t)text.size);
    int64_t parts[DURATION_PARTS] = {0};
    if (!skip(&in, 'P'))
        return false;

    bool is_complete = read_designated(&in, OF_DATE, parts);
    if (skip(&in, 'T'))
        is_complete = read_designated(&in, OF_TIME, parts);

    for (size_t i = 0; i < DURATION_PARTS; i++) {
        in.bad |= parts[i] > UINT32_MAX;
        put_be32(bytes + 4 * i, __builtin_bswap32((uint32_t)parts[i]));
    }
    return is_complete && !in.bad && !cursor_left(&in);
}
