#include "client/gateway/scrape/scrape_config.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/http/http_transfer.h"
#include "client/uplink/local_site.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"

enum {
    LABELS_MAX = 16, /* Of a job, and of a target. */
    LABEL_SIZE_MAX = 255,
    DROP_SIZE_MAX = 2048,
    COUNT_MAX = 1000000,
    IDENTITY_SIZE = 17, /* A hash in hexadecimal, and a NUL. */
};

struct scrape_job scrape_config_default(void)
{
    return (struct scrape_job){.path = "/metrics",
                               .every_ns = 15 * NS_PER_S,
                               .timeout_ns = 10 * NS_PER_S,
                               .body_max = (size_t)8 * 1024 * 1024,
                               .samples_max = 20000,
                               .series_max = 50000,
                               .names_max = 2000};
}

/* ---- Targets ------------------------------------------------------------------------------- */

static void set_label(struct scrape_target *target, const char *name, const char *value)
{
    uint32_t at = 0;

    while (at < target->label_count && !slice_is(target->labels[at].name, name))
        at++;
    target->labels[at] = (struct tag){slice_from_text(name), slice_from_text(value)};
    target->label_count += at == target->label_count;
}

static void read_labels(struct yaml_value labels, struct scrape_target *target)
{
    for (uint32_t i = 0, count = yaml_config_members(labels, LABELS_MAX); i < count; i++) {
        struct yaml_value label = yaml_config_at(labels, i);
        const char *end = label.key, *value = yaml_config_text(label, "");

        while (ascii_is_word(*end))
            end++;
        if (*end != '\0' || end == label.key || ascii_is_digit(label.key[0]) ||
            text_starts_with(label.key, "__"))
            yaml_config_fail(label, "the name of a label has letters, digits and _, and begins "
                                    "with neither a digit nor __");
        if (end - label.key > LABEL_SIZE_MAX || strlen(value) > LABEL_SIZE_MAX)
            yaml_config_fail(label, "is longer than %d bytes", LABEL_SIZE_MAX);
        set_label(target, label.key, value);
    }
}

/* The value is not quoted in an error, because a URL may contain a password. */
static const char *read_address(struct yaml_value target)
{
    struct yaml_value value =
        yaml_config_is_scalar(target) ? target : yaml_config_need(target, "address");
    const char *address = yaml_config_text(value, ""), *port = address;
    bool has_brackets = ascii_take(&port, '[');

    while (ascii_is_word(*port) || (*port != '\0' && strchr(has_brackets ? ".:" : ".-", *port)))
        port++;
    if (port == address + has_brackets || port - address > LABEL_SIZE_MAX ||
        (has_brackets && !ascii_take(&port, ']')) || !ascii_take(&port, ':') ||
        port[strspn(port, "0123456789")] != '\0' || strlen(port) > 5 ||
        strtoul(port, NULL, 10) - 1 >= UINT16_MAX)
        yaml_config_fail(value, "expected HOST:PORT; the job has the keys scheme and path");
    return address;
}

static bool is_loopback(const char *address)
{
    static const char *const starts[] = {"localhost:",     "localhost.:", "localhost.localdomain:",
                                         "ip6-localhost:", "127.",        "0.0.0.0:",
                                         "[::1]:",         "[::]:",       "[::ffff:127."};

    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        if (slice_starts_with_any_case(slice_from_text(address), starts[i]))
            return true;
    }
    return false;
}

static const char *host_name(struct yaml_config *yaml)
{
    char *name = yaml_config_alloc(yaml, HOST_NAME_MAX + 1, 1);

    return name != NULL && gethostname(name, HOST_NAME_MAX) == 0 && name[0] != '\0' ? name : "?";
}

static void read_target(struct yaml_value entry, struct yaml_value value,
                        const struct scrape_job *job, struct scrape_target *target)
{
    target->labels = yaml_config_alloc(entry.yaml, 2 * LABELS_MAX + 3, sizeof *target->labels);
    if (target->labels == NULL)
        return;
    set_label(target, "job", job->name);
    set_label(target, "instance", target->address);
    if (job->machine != NULL)
        set_label(target, "machine", job->machine);
    read_labels(yaml_config_get(entry, "labels"), target);
    if (!yaml_config_is_scalar(value)) {
        yaml_config_keys(value, "address, labels");
        read_labels(yaml_config_get(value, "labels"), target);
    }
}

uint64_t scrape_config_identity(const struct scrape_job *job, const struct scrape_target *target)
{
    uint64_t identity = key_hash(job->database, strlen(job->database));

    for (const struct tag *at = target->labels; at < target->labels + target->label_count; at++) {
        uint64_t pair[] = {key_hash(at->name.data, at->name.size),
                           key_hash(at->value.data, at->value.size)};

        identity += key_hash(pair, sizeof pair);
    }
    return identity;
}

/* If the file replaces the label `machine`, the host name no longer says whether two machines write
 * the same series. Then the labels of the loopback targets do. */
static void identify_machine(struct yaml_config *yaml, struct scrape_job *job)
{
    uint64_t identity = 0;
    bool is_replaced = false;
    char *text;

    for (struct scrape_target *at = job->targets; at < job->targets + job->target_count; at++) {
        if (!is_loopback(at->address))
            continue;
        identity += scrape_config_identity(job, at);
        for (uint32_t i = 0; i < at->label_count; i++)
            is_replaced |=
                slice_is(at->labels[i].name, "machine") && at->labels[i].value.data != job->machine;
    }
    if (is_replaced && (text = yaml_config_alloc(yaml, IDENTITY_SIZE, 1)) != NULL) {
        (void)snprintf(text, IDENTITY_SIZE, "%016" PRIx64, identity);
        job->machine = text;
    }
}

static void read_targets(struct yaml_value entry, uint32_t capacity, struct scrape_job *job)
{
    struct yaml_value list = yaml_config_need(entry, "targets");
    uint32_t count = yaml_config_items(list, SCRAPE_TARGETS_MAX);

    if (count == 0 || count > capacity)
        yaml_config_fail(list, "expected at least one, and at most %d in all jobs",
                         SCRAPE_TARGETS_MAX);
    job->targets = yaml_config_alloc(entry.yaml, count, sizeof *job->targets);
    job->target_count = job->targets != NULL ? count : 0;
    for (uint32_t i = 0; i < job->target_count; i++) {
        job->targets[i].address = read_address(yaml_config_at(list, i));
        if (job->machine == NULL && is_loopback(job->targets[i].address))
            job->machine = host_name(entry.yaml);
    }
    for (uint32_t i = 0; i < job->target_count; i++)
        read_target(entry, yaml_config_at(list, i), job, &job->targets[i]);
    if (!yaml_config_failed(entry.yaml))
        identify_machine(entry.yaml, job);
}

static bool has_same_labels(const struct scrape_target *a, const struct scrape_target *b)
{
    uint32_t shared = 0;

    for (const struct tag *x = a->labels; x < a->labels + a->label_count; x++) {
        for (const struct tag *y = b->labels; y < b->labels + b->label_count; y++)
            shared += slice_equal(x->name, y->name) && slice_equal(x->value, y->value);
    }
    return shared == a->label_count && shared == b->label_count;
}

/* Two targets with the same labels would overwrite each other's samples. */
static void check_distinct(struct yaml_value entry, const struct scrape_jobs *jobs,
                           const struct scrape_job *job, const struct scrape_target *target)
{
    for (const struct scrape_job *other = jobs->all; other <= job; other++) {
        const struct scrape_target *end =
            other == job ? target : other->targets + other->target_count;

        for (const struct scrape_target *at = other->targets; at < end; at++) {
            if (strcmp(other->database, job->database) == 0 && has_same_labels(at, target))
                yaml_config_fail(yaml_config_get(entry, "targets"),
                                 "%s has the same labels as an earlier target", target->address);
        }
    }
}

/* ---- Jobs ---------------------------------------------------------------------------------- */

static void read_request(struct yaml_value entry, struct scrape_job *job)
{
    struct yaml_value path = yaml_config_get(entry, "path");
    struct yaml_value scheme = yaml_config_get(entry, "scheme");
    bool has_files;

    job->path = yaml_config_text(path, job->path);
    if (job->path[0] != '/' || strpbrk(job->path, " #") != NULL)
        yaml_config_fail(path, "expected a path that begins with /, and has neither spaces nor #");
    job->token = local_site_token(yaml_config_get(entry, "token_file"));
    job->token_file = yaml_config_path(yaml_config_get(entry, "token_file"), NULL);
    job->tls_ca = yaml_config_path(yaml_config_get(entry, "tls_ca"), NULL);
    job->tls_cert = yaml_config_path(yaml_config_get(entry, "tls_cert"), NULL);
    job->tls_key = yaml_config_path(yaml_config_get(entry, "tls_key"), NULL);
    if ((job->tls_cert == NULL) != (job->tls_key == NULL))
        yaml_config_fail(entry, "tls_cert and tls_key need each other");
    has_files = job->tls_ca != NULL || job->tls_cert != NULL;
    job->has_tls = yaml_config_choice(scheme, "http, https", has_files) == 1;
    if (has_files && !job->has_tls)
        yaml_config_fail(scheme, "tls_ca and tls_cert need https");
}

static uint32_t read_count(struct yaml_value entry, const char *key, uint32_t otherwise)
{
    return (uint32_t)yaml_config_int(yaml_config_get(entry, key), 1, COUNT_MAX, otherwise);
}

static void read_job(struct yaml_value entry, struct scrape_job *job)
{
    struct yaml_value name;

    *job = scrape_config_default();
    yaml_config_keys(entry, "job, targets, labels, database, every, timeout, scheme, path, tls_ca, "
                            "tls_cert, tls_key, token_file, drop, body_max, samples_max, "
                            "series_max, names_max, may_be_off");
    name = yaml_config_need(entry, "job");
    job->name = yaml_config_text(name, "");
    if (strlen(job->name) > SCRAPE_NAME_MAX)
        yaml_config_fail(name, "is longer than %d bytes", SCRAPE_NAME_MAX);
    job->database = local_site_database(yaml_config_get(entry, "database"));
    job->every_ns = yaml_config_duration(yaml_config_get(entry, "every"), 100 * NS_PER_MS,
                                         3600 * NS_PER_S, job->every_ns);
    if (job->every_ns % NS_PER_MS != 0)
        yaml_config_fail(yaml_config_get(entry, "every"), "expected whole milliseconds");
    job->timeout_ns = yaml_config_duration(yaml_config_get(entry, "timeout"), NS_PER_MS,
                                           job->every_ns, job->timeout_ns);
    job->drop = yaml_config_text(yaml_config_get(entry, "drop"), NULL);
    job->body_max = (size_t)yaml_config_size(yaml_config_get(entry, "body_max"), 1, SCRAPE_BODY_MAX,
                                             job->body_max);
    job->samples_max = read_count(entry, "samples_max", job->samples_max);
    job->series_max = read_count(entry, "series_max", job->series_max);
    job->names_max = read_count(entry, "names_max", job->names_max);
    job->may_be_off = yaml_config_choice(yaml_config_get(entry, "may_be_off"), "false, true", 0);
    read_request(entry, job);
}

void scrape_config_read(struct yaml_value section, struct scrape_jobs *ret_jobs)
{
    uint32_t count = yaml_config_items(section, SCRAPE_JOBS_MAX), capacity = SCRAPE_TARGETS_MAX;
    struct scrape_jobs jobs = {yaml_config_alloc(section.yaml, count + 1, sizeof *jobs.all), 0};

    for (; jobs.count < count && !yaml_config_failed(section.yaml); jobs.count++) {
        struct yaml_value entry = yaml_config_at(section, jobs.count);
        struct scrape_job *job = &jobs.all[jobs.count];

        read_job(entry, job);
        if (scrape_config_find(&jobs, job->name) != NULL)
            yaml_config_fail(yaml_config_get(entry, "job"), "another job has this name");
        read_targets(entry, capacity, job);
        capacity -= job->target_count;
        for (uint32_t i = 0; i < job->target_count && !yaml_config_failed(section.yaml); i++)
            check_distinct(entry, &jobs, job, &job->targets[i]);
    }
    *ret_jobs = jobs;
}

const struct scrape_job *scrape_config_find(const struct scrape_jobs *jobs, const char *name)
{
    for (uint32_t i = 0; i < jobs->count; i++) {
        if (strcmp(jobs->all[i].name, name) == 0)
            return &jobs->all[i];
    }
    return NULL;
}

/* ---- Checks -------------------------------------------------------------------------------- */

/* Users bring expressions from Prometheus, where \d is a digit. POSIX would take it for a d. */
enum err scrape_config_compile(const char *drop, regex_t *ret_regex)
{
    char whole[DROP_SIZE_MAX + sizeof "^()$"], reason[ERR_DETAIL_MAX];
    int code;

    if (strlen(drop) > DROP_SIZE_MAX)
        return err_set(ERR_INVALID, "drop is longer than %d bytes", DROP_SIZE_MAX);
    for (const char *at = drop; *at != '\0'; at++) {
        if (*at == '\\' && ascii_is_word(at[1]))
            return err_set(ERR_INVALID, "drop: \\%c is not POSIX; use a class such as [0-9]",
                           at[1]);
    }
    (void)snprintf(whole, sizeof whole, "^(%s)$", drop);
    code = regcomp(ret_regex, whole, REG_EXTENDED | REG_NOSUB);
    if (code == 0)
        return ERR_OK;
    (void)regerror(code, ret_regex, reason, sizeof reason);
    return err_set(ERR_INVALID, "drop is no POSIX regular expression: %s", reason);
}

static enum err check_job(const struct scrape_job *job)
{
    const char *const files[] = {job->tls_ca, job->tls_cert, job->tls_key};
    regex_t regex;
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (files[i] != NULL && access(files[i], R_OK) != 0)
            return err_set(ERR_IO, "cannot read %s: %s", files[i], strerror(errno));
    }
    if (job->drop != NULL && (err = scrape_config_compile(job->drop, &regex)) == ERR_OK)
        regfree(&regex);
    return err;
}

enum err scrape_config_check(const struct scrape_jobs *jobs)
{
    for (uint32_t i = 0; i < jobs->count; i++) {
        enum err err = check_job(&jobs->all[i]);

        if (err != ERR_OK)
            return err_wrap(err, "scrape job %s", jobs->all[i].name);
    }
    return jobs->count > 0 ? http_transfer_load() : ERR_OK;
}
