/* s3_settings.c - where S3 requests go, from the configs and AWS's environment variables; see s3.h. */
#include "broker/shell/store/s3.h"

#include <arpa/inet.h>
#include <errno.h>
#include <unistd.h>

#define PROVIDER STORE_AIVEN "storage.aws.credentials.provider.class"
#define SDK_PACKAGE "software.amazon.awssdk.auth.credentials."

enum { REGION_BYTES_MAX = 63, LABEL_BYTES_MAX = 63 };

/* ---- URLs ---- */

bool s3_url_suits_container(const struct s3_url *url)
{
    return url->tls || s3_url_is_loopback(url) || strcmp(url->host, "169.254.170.2") == 0 ||
           strcmp(url->host, "169.254.170.23") == 0 || strcmp(url->host, "fd00:ec2::23") == 0;
}

/* ---- settings ---- */

struct reading {
    const struct config *config;
    struct s3_settings *settings;
    struct buf *why;
    struct s3_profile profile;
    const char *profile_fault; /* Why the profile is not known in full; NULL: it is. */
};

struct choice {
    const char *value; /* NULL: nothing sets it. */
    const char *key;   /* What does. */
};

/* A config, or else the first of two environment variables. Each of the three may be NULL. */
static struct choice choose(const struct reading *reading, const char *name, const char *variable,
                            const char *other)
{
    const char *value = name ? store_config_text(reading->config, name) : NULL;
    struct choice choice = {value, name ? store_config_key(reading->config, name) : variable};
    if (!choice.value && variable && s3_variable(variable))
        choice = (struct choice){s3_variable(variable), variable};
    if (!choice.value && other && s3_variable(other))
        choice = (struct choice){s3_variable(other), other};
    if (choice.value)
        choice.value = arena_str(&reading->settings->arena, str_of(choice.value)).data;
    return choice;
}

static enum err invalid(const struct reading *reading, const char *key, const char *problem)
{
    buf_printf(reading->why, "%s: %s", key, problem);
    return ERR_INVALID;
}

/* ---- the profile ---- */

static void read_profile(struct reading *reading)
{
    struct s3_profile *profile = &reading->profile;
    struct buf fault = {0};

    if (s3_profile_read(&reading->settings->arena, profile, &fault))
        *profile = (struct s3_profile){0};
    else if (profile->services && !profile->services_found)
        buf_printf(&fault, "the AWS profile %s names the section [services %s], which is missing",
                   profile->name, profile->services);

    if (fault.size)
        reading->profile_fault = arena_str(&reading->settings->arena, str_of(s3_text(&fault))).data;
    buf_free(&fault);
}

static bool ignores_profile_endpoints(const struct reading *reading)
{
    const char *variable = s3_variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
    const char *value = variable ? variable : reading->profile.ignores_endpoints;
    return value && strcasecmp(value, "true") == 0;
}

/* `choice`, or else the profile's endpoint of one service, or else that of all services. */
static struct choice or_profile_endpoint(const struct reading *reading, struct choice choice, const char *own)
{
    const char *value = own ? own : reading->profile.endpoint;
    if (choice.value || !value || ignores_profile_endpoints(reading))
        return choice;
    return (struct choice){value, "endpoint_url of the AWS profile"};
}

/* ---- the steps ---- */

static enum err read_region(const struct reading *reading)
{
    struct s3_settings *settings = reading->settings;
    struct choice region = choose(reading, STORE_S3 "region", "AWS_REGION", "AWS_DEFAULT_REGION");
    settings->region_key = region.key;
    if (!region.value && reading->profile.region)
        region = (struct choice){reading->profile.region, "the region of the AWS profile"};
    settings->region = region.value ? region.value : "us-east-1";
    if (settings->region[strspn(settings->region, S3_NAME_CHARACTERS)] ||
        strlen(settings->region) > REGION_BYTES_MAX)
        return invalid(reading, region.key, "must be a region's code, such as eu-west-1");
    return OK;
}

/* Each of AWS's partitions has a domain, as the SDKs' partitions.json lists them. GovCloud has the default.
 */
static const char *domain_of(const char *region)
{
    static const struct {
        const char *prefix, *domain;
    } partitions[] = {
        {"cn-", "amazonaws.com.cn"},   {"eusc-", "amazonaws.eu"},      {"us-iso-", "c2s.ic.gov"},
        {"us-isob-", "sc2s.sgov.gov"}, {"eu-isoe-", "cloud.adc-e.uk"}, {"us-isof-", "csp.hci.ic.gov"},
    };

    for (size_t i = 0; i < countof(partitions); i++)
        if (strncmp(region, partitions[i].prefix, strlen(partitions[i].prefix)) == 0)
            return partitions[i].domain;
    return "amazonaws.com";
}

/* With the URL of AWS's `service` if nothing else is chosen. The path has no '/' at its end. */
static enum err read_url(const struct reading *reading, struct choice choice, const char *service,
                         struct s3_url *url)
{
    const char *region = reading->settings->region;
    if (!choice.value)
        choice.value =
            arena_printf(&reading->settings->arena, "https://%s.%s.%s", service, region, domain_of(region))
                .data;
    if (!s3_url_parse(choice.value, url) || strchr(url->path, '?'))
        return invalid(
            reading, choice.key,
            "must be https://HOST[:PORT] or http://HOST[:PORT], without a user name or parameters");
    for (size_t size = strlen(url->path); size && url->path[size - 1] == '/';)
        url->path[--size] = '\0';
    return OK;
}

/* A name with a dot would not match the wildcard certificate. */
static bool is_host_label(const char *bucket)
{
    return !bucket[strspn(bucket, "abcdefghijklmnopqrstuvwxyz0123456789-")] &&
           strlen(bucket) <= LABEL_BYTES_MAX;
}

static enum err read_endpoint(const struct reading *reading)
{
    struct s3_settings *settings = reading->settings;
    struct choice endpoint = choose(reading, STORE_S3 "endpoint", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL");
    struct choice style = choose(reading, STORE_S3 "path.style.access", NULL, NULL);
    struct in6_addr address;
    struct s3_url url;

    /* The profile may name another store, whose records must not go to Amazon. */
    if (!endpoint.value && reading->profile_fault && !ignores_profile_endpoints(reading)) {
        buf_printf(reading->why, "cannot tell where the store is: %s. Correct that, or set %s",
                   reading->profile_fault, endpoint.key);
        return ERR_INVALID;
    }

    /* The profile's addressing style is that of the profile's endpoint. */
    bool is_profiles = !endpoint.value;
    endpoint = or_profile_endpoint(reading, endpoint, reading->profile.s3_endpoint);
    if (is_profiles && endpoint.value && !style.value &&
        str_is(str_of(reading->profile.addressing_style), "virtual"))
        style.value = "false";

    enum err err = read_url(reading, endpoint, "s3", &url);
    if (err)
        return err;
    if (*url.path)
        return invalid(reading, endpoint.key,
                       "must have no path; the bucket and the prefix belong in " STORE_URL);
    bool by_path = style.value ? strcasecmp(style.value, "true") == 0
                               : endpoint.value || !is_host_label(settings->bucket);
    by_path |= strchr(url.host, ':') || inet_pton(AF_INET, url.host, &address) == 1;
    settings->origin = arena_printf(&settings->arena, "http%s://%s%s%s", url.tls ? "s" : "",
                                    by_path ? "" : settings->bucket, by_path ? "" : ".", url.authority)
                           .data;
    settings->host = strchr(settings->origin, '/') + 2;
    settings->bucket_path = by_path ? arena_printf(&settings->arena, "/%s", settings->bucket).data : "";
    settings->direct = s3_url_is_loopback(&url);
    settings->endpoint_key = endpoint.key;
    return OK;
}

static enum err read_keys(const struct reading *reading)
{
    struct s3_settings *settings = reading->settings;
    struct choice id = choose(reading, STORE_S3 "access.key.id", NULL, NULL);
    struct choice secret = choose(reading, STORE_S3 "secret.access.key", NULL, NULL);
    settings->id = id.value;
    settings->secret = secret.value;
    settings->token = choose(reading, STORE_S3 "session.token", NULL, NULL).value;
    if ((id.value || secret.value || settings->token) && !(id.value && secret.value))
        return invalid(reading, id.value ? secret.key : id.key,
                       "is not set; set both the access key id and the secret access key, or neither");
    return OK;
}

/* The AWS SDK's classes that Aiven's plug-in can name. Each stands for one source. */
static enum err read_sources(const struct reading *reading)
{
    static const char *const classes[S3_SOURCES] = {
        "Static", "EnvironmentVariable", "Profile", "WebIdentityTokenFile", "Container", "InstanceProfile"};
    struct s3_settings *settings = reading->settings;
    const char *provider = config_text(reading->config, PROVIDER);
    bool all = !provider || strcmp(provider, SDK_PACKAGE "DefaultCredentialsProvider") == 0, known = all;
    for (int i = 0; i < S3_SOURCES; i++) {
        struct str name = arena_printf(&settings->arena, SDK_PACKAGE "%sCredentialsProvider", classes[i]);
        bool named = provider && str_is(name, provider);
        settings->sources[i] = named || i == S3_SETTINGS || (all && i != S3_INSTANCE);
        known |= named;
    }
    settings->sources[S3_INSTANCE] |= config_bool(reading->config, STORE_S3 "instance.metadata.enable");
    return known
               ? OK
               : invalid(reading, PROVIDER,
                         "Java classes cannot be loaded, and this one is not built in. Remove the key to use "
                         "the configs, the environment, a profile, a web identity or the container's role");
}

static enum err read_services(const struct reading *reading)
{
    struct s3_settings *settings = reading->settings;
    struct choice instance =
        choose(reading, STORE_S3 "instance.metadata.endpoint", "AWS_EC2_METADATA_SERVICE_ENDPOINT", NULL);
    struct s3_url url;
    struct choice sts = choose(reading, NULL, "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL");
    enum err err =
        read_url(reading, or_profile_endpoint(reading, sts, reading->profile.sts_endpoint), "sts", &url);
    if (err)
        return err;
    settings->sts_url = s3_url_print(&url, &settings->arena);
    if (!settings->sources[S3_INSTANCE])
        return OK;
    instance.value = instance.value ? instance.value : "http://169.254.169.254";
    err = read_url(reading, instance, "", &url);
    settings->instance_url = s3_url_print(&url, &settings->arena);
    return err;
}

enum err s3_settings_read(const struct config *config, const struct store_location *location,
                          struct s3_settings *settings, struct buf *why)
{
    static enum err (*const steps[])(const struct reading *) = {read_region, read_endpoint, read_keys,
                                                                read_sources, read_services};
    struct reading reading = {.config = config, .settings = settings, .why = why};
    *settings = (struct s3_settings){
        .timeout_ms = config_int(config, STORE_S3 "timeout.ms"),
        .bucket_key = config_given(config, STORE_URL) ? STORE_URL : STORE_AIVEN "storage.s3.bucket.name"};
    settings->bucket = arena_str(&settings->arena, str_of(location->bucket)).data;
    settings->prefix = arena_str(&settings->arena, str_of(location->prefix)).data;
    settings->storage_class = choose(&reading, STORE_S3 "storage.class", NULL, NULL).value;
    struct choice ca = choose(&reading, STORE_S3 "ssl.ca.location", "AWS_CA_BUNDLE", "SSL_CERT_FILE");
    read_profile(&reading);
    if (!ca.value)
        ca = (struct choice){reading.profile.ca_bundle, "ca_bundle of the AWS profile"};
    settings->ca_file = ca.value;
    if (ca.value && access(ca.value, R_OK)) {
        buf_printf(why, "%s: cannot read %s: %s", ca.key, ca.value, strerror(errno));
        return ERR_INVALID;
    }
    enum err err = OK;
    for (size_t i = 0; i < countof(steps) && !err; i++)
        err = steps[i](&reading);
    return err;
}
