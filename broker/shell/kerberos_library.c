/* kerberos_library.c - loads MIT Kerberos and words its errors; see kerberos_parts.h. */
#define _GNU_SOURCE
#include "broker/shell/kerberos_parts.h"

#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): a process has one library. */
static struct {
    struct kerberos_library lib;
    bool loaded;
    pthread_mutex_t lock;
    pthread_cond_t idle;
    uint64_t last_number; /* Atomic. */
    int exit_status;
    int call_count;
    bool gave_up; /* On waiting for them. */
} process = {.lock = PTHREAD_MUTEX_INITIALIZER, .idle = PTHREAD_COND_INITIALIZER};

void shell_kerberos_use_config(const char *path)
{
    if (path && !str_is(str_of(getenv("KRB5_CONFIG")), path))
        mem_require(setenv("KRB5_CONFIG", path, 1) == 0);
}

uint64_t kerberos_unique_number(void)
{
    return __atomic_add_fetch(&process.last_number, 1, __ATOMIC_RELAXED);
}

void kerberos_call_begin(void)
{
    pthread_mutex_lock(&process.lock);
    process.call_count++;
    pthread_mutex_unlock(&process.lock);
}

void kerberos_call_end(void)
{
    pthread_mutex_lock(&process.lock);
    if (--process.call_count == 0)
        pthread_cond_broadcast(&process.idle);
    pthread_mutex_unlock(&process.lock);
}

bool shell_kerberos_drain(void)
{
    struct timespec end;
    clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec++;
    pthread_mutex_lock(&process.lock);
    while (process.call_count > 0 && !process.gave_up)
        process.gave_up = pthread_cond_timedwait(&process.idle, &process.lock, &end) != 0;
    bool idle = process.call_count == 0;
    pthread_mutex_unlock(&process.lock);
    return idle;
}

void shell_kerberos_note_exit(int status, void *unused)
{
    (void)unused;
    process.exit_status = status;
}

/* The library's destructors come after this one, and would free what a running call uses. */
__attribute__((destructor)) static void drain_at_exit(void)
{
    if (!process.loaded || shell_kerberos_drain())
        return;
    (void)fflush(NULL);
    _exit(process.exit_status);
}

/*
 * The default replay cache is a file in /var/tmp, which a container may lack or mount read-only. Like Java's,
 * this one is in memory: the library opens the anonymous file by its name in /proc.
 */
static void open_replay_cache(struct kerberos_library *lib)
{
    if (getenv("KRB5RCACHENAME") || getenv("KRB5RCACHETYPE") || getenv("KRB5RCACHEDIR"))
        return;
    int fd = memfd_create("kerberos-replay-cache", MFD_CLOEXEC);
    if (fd < 0)
        return;
    char path[32];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (access(path, R_OK | W_OK) == 0)
        (void)snprintf(lib->replay_cache, sizeof lib->replay_cache, "file2:%s", path);
    else
        close(fd);
}

/* libgssapi_krb5 links libkrb5, so one handle finds the symbols of both. */
static bool find_symbols(void *handle, struct kerberos_library *lib)
{
    const struct {
        const char *name;
        void *field;
    } functions[] =
        {
#define ROW(name) {#name, &lib->name},
            KERBEROS_FUNCTIONS(ROW)
#undef ROW
        },
      variables[] = {{"GSS_KRB5_NT_PRINCIPAL_NAME", &lib->principal_name_type},
                     {"gss_mech_krb5", &lib->mechanism},
                     {"gss_mech_set_krb5", &lib->mechanisms}};
    for (size_t i = 0; i < countof(functions); i++) {
        void *found = dlsym(handle, functions[i].name);
        if (!found)
            return false;
        memcpy(functions[i].field, &found, sizeof found);
    }
    for (size_t i = 0; i < countof(variables); i++) {
        const void *found = dlsym(handle, variables[i].name);
        if (!found)
            return false;
        memcpy(variables[i].field, found, sizeof(void *));
    }
    return true;
}

/* Identities are opened on one thread. */
const struct kerberos_library *kerberos_load(struct buf *why)
{
    if (process.loaded)
        return &process.lib;
    void *handle = dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
    if (!handle || !find_symbols(handle, &process.lib)) {
        buf_printf(why,
                   "GSSAPI needs MIT Kerberos, which cannot be loaded: %s. Install it: "
                   "apt-get install libgssapi-krb5-2, or dnf install krb5-libs",
                   dlerror());
        return NULL;
    }
    open_replay_cache(&process.lib);
    process.exit_status = EXIT_FAILURE;
#ifdef __GLIBC__
    mem_require(on_exit(shell_kerberos_note_exit, NULL) == 0);
#endif
    process.loaded = true;
    return &process.lib;
}

void kerberos_put_error(const struct kerberos_library *lib, krb5_context krb5, krb5_error_code code,
                        struct buf *why)
{
    const char *message = lib->krb5_get_error_message(krb5, code);
    buf_printf(why, ": %s", message);
    lib->krb5_free_error_message(krb5, message);
}

void kerberos_put_status(const struct kerberos_library *lib, OM_uint32 major, OM_uint32 minor,
                         struct buf *why)
{
    /* With GSS_S_FAILURE only the mechanism's code says something, and with a defective token only the other.
     */
    bool by_mechanism = minor != 0 && GSS_ROUTINE_ERROR(major) != GSS_S_DEFECTIVE_TOKEN;
    OM_uint32 ignored, more = 0;
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    if (lib->gss_display_status(&ignored, by_mechanism ? minor : major,
                                by_mechanism ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID, &more, &text))
        buf_printf(why, ": GSS-API status %#x, %u", major, minor);
    else
        buf_printf(why, ": %.*s", (int)text.length, (const char *)text.value);
    lib->gss_release_buffer(&ignored, &text);
}

krb5_context kerberos_start(const struct kerberos_library *lib, struct buf *why)
{
    krb5_context krb5 = NULL;
    krb5_error_code code = lib->krb5_init_context(&krb5);
    if (!code)
        return krb5;
    const char *path = getenv("KRB5_CONFIG");
    buf_printf(why, "cannot use the Kerberos configuration %s", path ? path : "/etc/krb5.conf");
    kerberos_put_error(lib, NULL, code, why);
    return NULL;
}
