/*
 * curl.h - blocking HTTP requests through libcurl, for the stores and for OAuth.
 *
 * THREAD: any, once the library is loaded.
 */
#ifndef BROKER_SHELL_CURL_H
#define BROKER_SHELL_CURL_H

#include "common/arena.h"
#include "common/crc32c.h"
#include "common/store.h"

struct s3_pair {
    const char *name, *value;
};

/* As a C string, valid until the buffer changes. Its size stays. */
static inline const char *s3_text(struct buf *buf)
{
    buf_reserve(buf, 1);
    buf->data[buf->size] = '\0';
    return (const char *)buf->data;
}

static inline struct store_body s3_body_of(const struct buf *buf)
{
    return (struct store_body){
        .data = buf->data, .size = (int64_t)buf->size, .crc = crc32c(0, buf->data, buf->size)};
}

enum { S3_XML_MAX = 4 << 20 };

void s3_copy_printable(char *out, size_t room, struct str text);
/* A file of at most 1 MiB, as UTF-8 without a byte order mark and outer white space. */
NODISCARD enum err s3_read_file(const char *path, struct arena *arena, struct str *text, struct buf *why);

/* ---- requests ---- */

struct s3_http;

struct s3_exchange {
    const char *method, *url;
    const struct s3_pair *headers;
    size_t header_count;
    bool direct;                   /* Never through a proxy. */
    int64_t timeout_ms;            /* Without progress. A third of it to connect. */
    int64_t connect_timeout_ms;    /* 0: as above. */
    size_t text_size_max;          /* 0: S3_XML_MAX. */
    const struct store_body *body; /* Its last bytes are sent only if its CRC is right. May be NULL. */
    const struct iovec *parts;     /* For the body of a 2xx response. NULL: it goes to `text`. */
    int part_count;
    const char *ca_config; /* Where the user names a CA, for errors. NULL: the config for S3. */

    /* Results, all zero before: */
    int status;
    struct buf text;
    int64_t received;       /* Bytes in `parts`. */
    bool too_long;          /* The rest of the response's body was not read. */
    char content_range[80]; /* Response headers. */
    char region[64];
    char azure_code[64]; /* x-ms-error-code. */
    int64_t date_ms;
    int64_t retry_after_ms; /* 0: there is no valid Retry-After. */
    bool has_etag;
    bool is_final; /* Of an error: another try cannot help. */
};

/* `ca_file` NULL: the system's CA certificates. */
NODISCARD enum err s3_http_open(const char *ca_file, struct s3_http **http, struct buf *why);
/* For other users than a bucket: PEM text. Empty: the system's CA certificates; no client certificate. */
struct s3_tls {
    struct buf trusted, chain, key;
    const char *ca_config; /* Where the user names a CA, for errors. */
    bool accepts_any_host;
};
/* Loads libcurl. `user` is what needs it, for the error. */
NODISCARD enum err s3_http_load(const char *user, struct buf *why);
/* After s3_http_load(). It keeps `tls`. */
NODISCARD enum err s3_http_open_with(const struct s3_tls *tls, struct s3_http **http, struct buf *why);
void s3_http_close(struct s3_http *http);
/* OK: there is a response, of any status. Redirects are not followed. The caller frees `text`. */
NODISCARD enum err s3_http_run(struct s3_http *http, struct s3_exchange *exchange, struct buf *why);
int64_t s3_now_ms(void);
int64_t s3_wall_ms(void);

/* From one list of a library's functions: a struct of pointers, and the `names` for it. */
#define S3_FUNCTION_FIELD(name) __typeof__(name) *(name);
#define S3_FUNCTION_NAME(name) #name ","
/* Loads the first of the two files that exists, and stores the address of each name, in their order. */
NODISCARD enum err s3_load_library(const char *const files[2], const char *names, void *functions,
                                   struct buf *why);

/* ---- url.c ---- */

#define S3_NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

struct s3_url {
    bool tls;
    char authority[320]; /* HOST or HOST:PORT, without a default port. */
    char host[264];      /* IPv6 without its brackets. */
    char path[1024];     /* With any query. May be empty. */
};

/* Without a scheme it is https. false: it is no URL, or has a user name. */
bool s3_url_parse(const char *text, struct s3_url *url);
const char *s3_url_print(const struct s3_url *url, struct arena *arena);
bool s3_url_is_loopback(const struct s3_url *url);

#endif
