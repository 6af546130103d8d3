/*
 * scrape_config.h - the jobs that a gateway scrapes: the section `scrape` of its configuration.
 *
 *     scrape:
 *       - {job: node, targets: ["10.0.0.1:9100", "10.0.0.2:9100"], every: 15s, drop: "go_.*"}
 *
 * docs/write/scraping.md has all keys.
 *
 * LOOPBACK  All machines get the same file, but "localhost" is another target on each. Such a job
 *           runs on every machine, and its series get the label `machine` to keep them apart. Two
 *           machines whose series would be the same compete for one lease, which gets reported.
 * Memory    Everything lives as long as the yaml_config.
 * Thread    Any, once it is read.
 */
#ifndef CLIENT_GATEWAY_SCRAPE_SCRAPE_CONFIG_H
#define CLIENT_GATEWAY_SCRAPE_SCRAPE_CONFIG_H

#include <regex.h>

#include "client/common/yaml/yaml_config.h"
#include "storage/base/types.h"

enum {
    SCRAPE_JOBS_MAX = 64,
    SCRAPE_TARGETS_MAX = 512, /* Of all jobs. Each keeps a connection open. */
    SCRAPE_NAME_MAX = 127,    /* Bytes of a job's name. */
    SCRAPE_BODY_MAX = 32 * 1024 * 1024,
};

enum scrape_source {
    SCRAPE_HTTP,
    SCRAPE_SELF,   /* This gateway, which needs no port. */
    SCRAPE_SILENT, /* A gateway that the site does not hear from, so each scrape fails. */
};

struct scrape_target {
    enum scrape_source source;
    const char *address; /* HOST:PORT, or the name of a gateway. */
    struct tag *labels;  /* For all its series, including job and instance. Their names differ. */
    uint32_t label_count;
};

struct scrape_job {
    const char *name, *database, *path;
    const char *machine; /* NULL, or what identifies this machine if each runs the job itself. */
    int64_t every_ns, timeout_ns;
    bool has_tls;
    bool may_be_off; /* It is no problem if a target is unreachable. */
    const char *tls_ca, *tls_cert, *tls_key, *token; /* Each may be NULL. */
    const char *token_file;                          /* NULL, or where a newer `token` may be. */
    const char *drop;                                /* A regular expression, or NULL. */
    /* The limits of each target: for one response, and for the distinct ones of a day. */
    size_t body_max;
    uint32_t samples_max, series_max, names_max;
    struct scrape_target *targets;
    uint32_t target_count;
};

struct scrape_jobs {
    struct scrape_job *all;
    uint32_t count;
};

/** A job without a name and targets, which has the defaults. */
struct scrape_job scrape_config_default(void);

/** Read the section, which may be absent. Errors are kept in its yaml_config. */
void scrape_config_read(struct yaml_value section, struct scrape_jobs *ret_jobs);

/** Check the regular expressions, and that the TLS files can be read. ERR_INVALID, ERR_IO. */
MUST_CHECK enum err scrape_config_check(const struct scrape_jobs *jobs);

/** Compile a job's `drop` to match whole names. The caller uses regfree(). ERR_INVALID. */
MUST_CHECK enum err scrape_config_compile(const char *drop, regex_t *ret_regex);

/** A hash of the database and the labels of a target, in whatever order. */
uint64_t scrape_config_identity(const struct scrape_job *job, const struct scrape_target *target);

/** The job with this name, or NULL. */
const struct scrape_job *scrape_config_find(const struct scrape_jobs *jobs, const char *name);

#endif
