/*
 * curl.c - blocking HTTP requests through libcurl; see curl.h.
 *
 * A libcurl handle keeps its connection alive. Idle handles wait on a stack, so there are as many as calls
 * have run at once, and the most recent connection is used first.
 */
#define _GNU_SOURCE
#include "broker/shell/curl.h"

#include "broker/shell/clock.h"
#include "broker/shell/file_cache.h"
#include "common/crc32c.h"
#include "common/encoding.h"
#include "common/minmax.h"
#include "common/store_config.h"
#include "common/vec.h"
#include "common/version.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    BUFFER_BYTES = 256 * 1024,
    PROGRESS_BYTES = 16 * 1024, /* Less than this within the timeout is a stall. */
    IDLE_SECONDS = 15,          /* S3 closes a connection after about 20 s without a request. */
    OPTION_CAINFO_BLOB = 40309, /* libcurl 7.77. */
    OPTION_QUICK_EXIT = 322,    /* libcurl 7.87: a timeout does not wait for the name server's response. */
};

#define FUNCTIONS(F)       \
    F(curl_global_init)    \
    F(curl_version_info)   \
    F(curl_easy_init)      \
    F(curl_easy_reset)     \
    F(curl_easy_cleanup)   \
    F(curl_easy_setopt)    \
    F(curl_easy_perform)   \
    F(curl_easy_getinfo)   \
    F(curl_easy_strerror)  \
    F(curl_slist_append)   \
    F(curl_slist_free_all) \
    F(curl_getdate)

static struct {
    FUNCTIONS(S3_FUNCTION_FIELD)
} lib;

#define SET(handle, option, value) lib.curl_easy_setopt(handle, CURLOPT_##option, value)

struct s3_http {
    const char *ca_file, *system_ca_file;
    const struct s3_tls *tls; /* NULL: it is for a bucket. */
    bool has_ca_dir; /* Until a certificate fails: its CA may be only in the system's file. Atomic. */
    pthread_mutex_t lock;
    VEC(CURL *) idle;
};

struct transfer {
    struct s3_exchange *exchange;
    CURL *handle;
    int64_t sent;
    uint32_t crc; /* Of what was sent. */
    int part;     /* Where the next received byte goes. */
    size_t part_pos;
    int64_t moved, moved_ms; /* The last progress. */
    enum err err;            /* Why a callback ended the transfer. */
    struct buf *why;
};

int64_t s3_now_ms(void)
{
    return clock_ms(CLOCK_MONOTONIC);
}

int64_t s3_wall_ms(void)
{
    return clock_ms(CLOCK_REALTIME);
}

/* ---- the library ---- */

/* `user` NULL: a bucket. */
static enum err load_library(const char *const files[2], const char *names, void *functions, const char *user,
                             struct buf *why)
{
    enum { FUNCTIONS_MAX = 16, NAME_BYTES = 64 };
    void *found[FUNCTIONS_MAX], *library = dlopen(files[0], RTLD_NOW | RTLD_LOCAL);
    char name[NAME_BYTES], problem[PATH_MAX];
    size_t count = 0;
    text_join(problem, sizeof problem, str_of(library ? "" : dlerror()), "");
    if (!library && files[1])
        library = dlopen(files[1], RTLD_NOW | RTLD_LOCAL);
    for (struct str item; library && list_next(&names, &item);) {
        verify(count < FUNCTIONS_MAX);
        text_join(name, sizeof name, item, "");
        if (!(found[count++] = dlsym(library, name))) {
            text_join(problem, sizeof problem, str_of(dlerror()), "");
            library = NULL;
        }
    }
    if (!library && user) {
        buf_printf(why,
                   "%s needs libcurl, which cannot be loaded: %s. Install it: apt-get install libcurl4, or "
                   "dnf install libcurl",
                   user, problem);
        return ERR_UNSUPPORTED;
    }
    if (!library) {
        buf_printf(
            why,
            "a store on S3 or Azure needs libcurl and expat, and one cannot be loaded: %s. Install them: "
            "apt-get install libcurl4 libexpat1, or dnf install libcurl expat",
            problem);
        return ERR_UNSUPPORTED;
    }
    memcpy(functions, found, count * sizeof found[0]);
    return OK;
}

enum err s3_load_library(const char *const files[2], const char *names, void *functions, struct buf *why)
{
    return load_library(files, names, functions, NULL, why);
}

enum err s3_http_load(const char *user, struct buf *why)
{
    static const char *const files[] = {"libcurl.so.4", "libcurl-gnutls.so.4"};
    return lib.curl_easy_init ? OK : load_library(files, FUNCTIONS(S3_FUNCTION_NAME), &lib, user, why);
}

/*
 * With a CA file, each connection parses and keeps all of its certificates, which takes about 1 MB. From a
 * directory of hashed names, OpenSSL reads only the one that it needs.
 */
static bool has_ca_dir(const curl_version_info_data *info)
{
    char pattern[PATH_MAX];
    glob_t found;
    if (info->age < CURLVERSION_SEVENTH || !info->capath || !info->ssl_version ||
        strncmp(info->ssl_version, "OpenSSL", strlen("OpenSSL")) != 0)
        return false;
    text_join(pattern, sizeof pattern, str_of(info->capath), "/????????.0");
    if (glob(pattern, GLOB_NOSORT, NULL, &found))
        return false;
    globfree(&found);
    return true;
}

enum err s3_http_open(const char *ca_file, struct s3_http **http, struct buf *why)
{
    enum err err = s3_http_load(NULL, why);
    if (err)
        return err;
    CURLcode code = lib.curl_global_init(CURL_GLOBAL_DEFAULT);
    if (code) {
        buf_printf(why, "cannot initialise libcurl: %s", lib.curl_easy_strerror(code));
        return ERR_UNSUPPORTED;
    }
    *http = mem_zalloc(sizeof **http);
    (*http)->ca_file = ca_file;
    const curl_version_info_data *info = lib.curl_version_info(CURLVERSION_NOW);
    (*http)->has_ca_dir = !ca_file && has_ca_dir(info);
    (*http)->system_ca_file = (*http)->has_ca_dir ? info->cainfo : NULL;
    pthread_mutex_init(&(*http)->lock, NULL);
    return OK;
}

static bool set_pem(CURL *handle, int option, const struct buf *pem)
{
    struct curl_blob blob = {pem->data, pem->size, CURL_BLOB_NOCOPY};
    return pem->size == 0 || lib.curl_easy_setopt(handle, (CURLoption)option, &blob) == CURLE_OK;
}

/* false: this libcurl does not take PEM text. */
static bool set_tls(CURL *handle, const struct s3_tls *tls)
{
    if (tls->trusted.size > 0) {
        SET(handle, CAINFO, (const char *)NULL);
        SET(handle, CAPATH, (const char *)NULL);
    }
    if (tls->accepts_any_host)
        SET(handle, SSL_VERIFYHOST, 0L);
    return set_pem(handle, OPTION_CAINFO_BLOB, &tls->trusted) &&
           set_pem(handle, CURLOPT_SSLCERT_BLOB, &tls->chain) &&
           set_pem(handle, CURLOPT_SSLKEY_BLOB, &tls->key);
}

enum err s3_http_open_with(const struct s3_tls *tls, struct s3_http **http, struct buf *why)
{
    enum err err = s3_http_open(NULL, http, why);
    if (err)
        return err;
    CURL *handle = lib.curl_easy_init();
    mem_require(handle != NULL);
    bool is_supported = set_tls(handle, tls);
    lib.curl_easy_cleanup(handle);
    (*http)->tls = tls;
    (*http)->has_ca_dir &= tls->trusted.size == 0;
    if (is_supported)
        return OK;
    buf_printf(why,
               "a truststore or keystore needs libcurl 7.77 or later, built with OpenSSL; upgrade it, or "
               "remove them and add the CA to the system's CA certificates");
    s3_http_close(*http);
    *http = NULL;
    return ERR_UNSUPPORTED;
}

void s3_http_close(struct s3_http *http)
{
    for (size_t i = 0; i < http->idle.count; i++)
        lib.curl_easy_cleanup(http->idle.items[i]);
    vec_free(&http->idle);
    pthread_mutex_destroy(&http->lock);
    mem_free(http);
}

/* ---- callbacks ---- */

static size_t fail_body(struct transfer *transfer, enum err err, const char *problem)
{
    buf_printf(transfer->why, "%s", problem);
    transfer->err = err;
    transfer->exchange->is_final = true;
    return CURL_READFUNC_ABORT;
}

static size_t on_read(char *data, size_t unit, size_t count, void *context)
{
    struct transfer *transfer = context;
    const struct store_body *body = transfer->exchange->body;
    size_t left = (size_t)(body->size - transfer->sent), size = min_of(left, unit * count);
    size_t got = size;
    enum err err = OK;
    if (body->data)
        memcpy(data, (const char *)body->data + transfer->sent, size);
    else if (size)
        err = body->file->ops->read(body->file, body->pos + transfer->sent, data, size, &got);
    if (err || got < size)
        return fail_body(transfer, err ? err : ERR_RANGE, "cannot read the local segment");
    transfer->crc = crc32c(transfer->crc, data, size);
    transfer->sent += (int64_t)size;
    /* A store that ignores Content-MD5 still discards an upload that is cut short. */
    if (size == left && transfer->crc != body->crc)
        return fail_body(transfer, ERR_CORRUPT,
                         "the bytes to upload do not match their checksum; check the local disk");
    return size;
}

/* libcurl sends a request again if a connection that it has kept turns out to be closed. */
static int on_seek(void *context, curl_off_t pos, int origin)
{
    struct transfer *transfer = context;
    if (pos != 0 || origin != SEEK_SET)
        return CURL_SEEKFUNC_CANTSEEK;
    transfer->sent = 0;
    transfer->crc = 0;
    transfer->moved = 0;
    return CURL_SEEKFUNC_OK;
}

static size_t fill_parts(struct transfer *transfer, const char *data, size_t size)
{
    struct s3_exchange *exchange = transfer->exchange;
    size_t done = 0;
    while (done < size && transfer->part < exchange->part_count) {
        const struct iovec *part = &exchange->parts[transfer->part];
        size_t room = part->iov_len - transfer->part_pos, piece = min_of(size - done, room);
        if (piece)
            memcpy((char *)part->iov_base + transfer->part_pos, data + done, piece);
        done += piece;
        transfer->part_pos = piece == room ? 0 : transfer->part_pos + piece;
        transfer->part += piece == room;
    }
    exchange->received += (int64_t)done;
    return done;
}

static size_t on_write(char *data, size_t unit, size_t count, void *context)
{
    struct transfer *transfer = context;
    struct s3_exchange *exchange = transfer->exchange;
    size_t size = unit * count, taken = 0;
    long status = 0;
    lib.curl_easy_getinfo(transfer->handle, CURLINFO_RESPONSE_CODE, &status);
    if (exchange->parts && status / 100 == 2)
        taken = fill_parts(transfer, data, size);
    else if (exchange->text.size + size <= (exchange->text_size_max ? exchange->text_size_max : S3_XML_MAX))
        buf_put(&exchange->text, data, taken = size);
    exchange->too_long = taken < size;
    return taken;
}

static bool take_header(struct str line, const char *name, char *value, size_t room)
{
    int32_t start = (int32_t)strlen(name), end = line.size;
    if (end < start || strncasecmp(line.data, name, (size_t)start) != 0)
        return false;
    while (start < end && (uint8_t)line.data[start] <= ' ')
        start++;
    while (start < end && (uint8_t)line.data[end - 1] <= ' ')
        end--;
    s3_copy_printable(value, room, (struct str){line.data + start, end - start});
    return true;
}

/* The header has seconds or a date (RFC 9110, 10.2.3). Returns milliseconds, or 0 for anything else. */
static int64_t parse_retry_after(const char *text)
{
    int64_t seconds = strtoll(text, NULL, 10);
    if (seconds == 0)
        seconds = (int64_t)lib.curl_getdate(text, NULL) - s3_wall_ms() / 1000;

    if (seconds < 0)
        return 0;
    return min_of(seconds, INT32_MAX) * 1000;
}

static size_t on_header(char *data, size_t unit, size_t count, void *context)
{
    struct s3_exchange *exchange = ((struct transfer *)context)->exchange;
    struct str line = {data, (int32_t)(unit * count)};
    char date[64], tag[1];
    exchange->has_etag |= take_header(line, "etag:", tag, sizeof tag);
    take_header(line, "content-range:", exchange->content_range, sizeof exchange->content_range);
    take_header(line, "x-amz-bucket-region:", exchange->region, sizeof exchange->region);
    take_header(line, "x-ms-error-code:", exchange->azure_code, sizeof exchange->azure_code);
    if (take_header(line, "retry-after:", date, sizeof date))
        exchange->retry_after_ms = parse_retry_after(date);
    if (take_header(line, "date:", date, sizeof date))
        exchange->date_ms = (int64_t)lib.curl_getdate(date, NULL) * 1000;
    return unit * count;
}

/* libcurl calls it at least once a second. */
static int on_progress(void *context, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    struct transfer *transfer = context;
    int64_t now = s3_now_ms();
    (void)down_total;
    (void)up_total;
    if (down + up >= transfer->moved + PROGRESS_BYTES) {
        transfer->moved = down + up;
        transfer->moved_ms = now;
    }
    if (now - transfer->moved_ms < transfer->exchange->timeout_ms)
        return 0;
    if (!transfer->err)
        buf_printf(transfer->why, "no progress for %lld ms", (long long)transfer->exchange->timeout_ms);
    transfer->err = ERR_TIMEOUT;
    return 1;
}

/* ---- a request ---- */

static struct curl_slist *list_headers(const struct s3_exchange *exchange)
{
    /* Without a value, libcurl leaves out its own. Not every store responds to "Expect: 100-continue". */
    struct curl_slist *list = lib.curl_slist_append(NULL, "Expect:");
    struct buf line = {0};
    for (size_t i = 0; list && i < exchange->header_count; i++) {
        line.size = 0;
        buf_printf(&line, "%s: %s", exchange->headers[i].name, exchange->headers[i].value);
        list = lib.curl_slist_append(list, s3_text(&line));
    }
    mem_require(list != NULL);
    buf_free(&line);
    return list;
}

static void set_connection(const struct s3_http *http, const struct s3_exchange *exchange, CURL *handle)
{
    SET(handle, NOSIGNAL, 1L);
    SET(handle, HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(handle, CONNECTTIMEOUT_MS,
        (long)(exchange->connect_timeout_ms ? exchange->connect_timeout_ms : exchange->timeout_ms / 3));
    SET(handle, MAXAGE_CONN, (long)IDLE_SECONDS);
    SET(handle, BUFFERSIZE, (long)BUFFER_BYTES);
    SET(handle, UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES);
    lib.curl_easy_setopt(handle, (CURLoption)OPTION_QUICK_EXIT, 1L);
    if (exchange->direct)
        SET(handle, PROXY, "");
    if (http->tls)
        mem_require(set_tls(handle, http->tls));
    if (http->ca_file) {
        SET(handle, CAINFO, http->ca_file);
        SET(handle, CAPATH, (const char *)NULL);
    }
}

static void set_request(struct transfer *transfer)
{
    const struct s3_exchange *exchange = transfer->exchange;
    CURL *handle = transfer->handle;
    SET(handle, URL, exchange->url);
    SET(handle, PATH_AS_IS, 1L);
    SET(handle, CUSTOMREQUEST, exchange->method);
    SET(handle, USERAGENT, "cairn/" CAIRN_VERSION);
    SET(handle, WRITEFUNCTION, on_write);
    SET(handle, WRITEDATA, transfer);
    SET(handle, HEADERFUNCTION, on_header);
    SET(handle, HEADERDATA, transfer);
    SET(handle, XFERINFOFUNCTION, on_progress);
    SET(handle, XFERINFODATA, transfer);
    SET(handle, NOPROGRESS, 0L);
    if (!exchange->body)
        return;
    SET(handle, UPLOAD, 1L);
    SET(handle, INFILESIZE_LARGE, (curl_off_t)exchange->body->size);
    SET(handle, READFUNCTION, on_read);
    SET(handle, READDATA, transfer);
    SET(handle, SEEKFUNCTION, on_seek);
    SET(handle, SEEKDATA, transfer);
}

static enum err explain(const struct s3_http *http, CURLcode code, const char *detail,
                        struct s3_exchange *exchange, struct buf *why)
{
    const char *ca_config = exchange->ca_config ? exchange->ca_config : STORE_S3 "ssl.ca.location";
    char text[CURL_ERROR_SIZE];
    s3_copy_printable(text, sizeof text, str_of(*detail ? detail : lib.curl_easy_strerror(code)));
    buf_printf(why, "%s", text);
    exchange->is_final = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    if (exchange->is_final)
        buf_printf(why, "; name the CA of a private certificate in %s",
                   http->tls ? http->tls->ca_config : ca_config);
    return code == CURLE_OPERATION_TIMEDOUT ? ERR_TIMEOUT : ERR_CLOSED;
}

static CURLcode perform(struct s3_http *http, struct transfer *transfer)
{
    if (__atomic_load_n(&http->has_ca_dir, __ATOMIC_RELAXED)) {
        SET(transfer->handle, CAINFO, (const char *)NULL);
        CURLcode code = lib.curl_easy_perform(transfer->handle);
        if (code != CURLE_PEER_FAILED_VERIFICATION)
            return code;
        __atomic_store_n(&http->has_ca_dir, false, __ATOMIC_RELAXED);
        SET(transfer->handle, CAINFO, http->system_ca_file);
    }
    return lib.curl_easy_perform(transfer->handle);
}

enum err s3_http_run(struct s3_http *http, struct s3_exchange *exchange, struct buf *why)
{
    char detail[CURL_ERROR_SIZE] = "";
    struct transfer transfer = {
        .exchange = exchange, .moved_ms = s3_now_ms() + exchange->connect_timeout_ms, .why = why};
    struct curl_slist *headers = list_headers(exchange);
    long status = 0;
    pthread_mutex_lock(&http->lock);
    transfer.handle = http->idle.count ? http->idle.items[--http->idle.count] : lib.curl_easy_init();
    pthread_mutex_unlock(&http->lock);
    mem_require(transfer.handle != NULL);
    set_connection(http, exchange, transfer.handle);
    set_request(&transfer);
    SET(transfer.handle, HTTPHEADER, headers);
    SET(transfer.handle, ERRORBUFFER, detail);
    CURLcode code = perform(http, &transfer);
    lib.curl_easy_getinfo(transfer.handle, CURLINFO_RESPONSE_CODE, &status);
    lib.curl_easy_reset(transfer.handle);
    lib.curl_slist_free_all(headers);
    pthread_mutex_lock(&http->lock);
    vec_push(&http->idle, transfer.handle);
    pthread_mutex_unlock(&http->lock);
    if (transfer.err)
        return transfer.err;
    /* A store may reject an upload and close the connection before it has all of the body. */
    if (code && !exchange->too_long && !(code == CURLE_SEND_ERROR && status >= 300))
        return explain(http, code, detail, exchange, why);
    exchange->status = (int)status;
    return OK;
}

/* ---- texts and files ---- */

enum { FILE_BYTES_MAX = 1 << 20, READ_BYTES = 4096 };

void s3_copy_printable(char *out, size_t room, struct str text)
{
    size_t size = text_join(out, room, text, "");
    for (size_t i = 0; i < size; i++)
        if (out[i] < ' ' || out[i] > '~' || out[i] == '"' || out[i] == '\\')
            out[i] = out[i] == '"' ? '\'' : '?';
}

/* Editors write a byte order mark and CR, PowerShell writes UTF-16, and web pages have no-break spaces. */
static void normalize(const struct buf *raw, struct buf *out)
{
    encoding_decode(buf_text(raw), out);
    for (size_t i = 0; i < out->size; i++) {
        if (out->data[i] == '\r')
            out->data[i] = '\n';
        else if (i + 1 < out->size && memcmp(out->data + i, "\xc2\xa0", 2) == 0)
            memset(out->data + i, ' ', 2);
    }
}

enum err s3_read_file(const char *path, struct arena *arena, struct str *text, struct buf *why)
{
    struct buf raw = {0}, plain = {0}, cause = {0};
    int fd = file_cache_open_briefly(path, O_RDONLY | O_NONBLOCK), error = fd < 0 ? errno : 0;
    for (ssize_t got = 1; !error && got > 0;) {
        buf_reserve(&raw, READ_BYTES);
        got = read(fd, raw.data + raw.size, READ_BYTES);
        raw.size += got > 0 ? (size_t)got : 0;
        error = got < 0 ? errno : raw.size > FILE_BYTES_MAX ? EFBIG : 0;
    }
    if (fd >= 0)
        close(fd);
    file_cache_refill();

    if (error)
        buf_printf(&cause, "%s", strerror(error));
    else if (encoding_check(buf_text(&raw), &cause))
        error = EILSEQ;
    if (error)
        buf_printf(why, "cannot read %s: %.*s", path, STR_ARG(buf_text(&cause)));

    normalize(&raw, &plain);
    *text = arena_str(arena, str_trim((struct str){s3_text(&plain), (int32_t)plain.size}));
    buf_free(&raw);
    buf_free(&plain);
    buf_free(&cause);
    return !error ? OK : error == ENOENT || error == ENOTDIR || error == EACCES ? ERR_MISSING : ERR_IO;
}
