/*
 * options.h - the settings of a node: read from one YAML file, checked wholly, never changed later.
 *
 *     defaults < file < member.yaml < environment (MILLRACE_SECTION_KEY) < --set section.key=value
 *
 *     node: {id: 1, data_dir: /var/lib/millrace}
 *     cluster:
 *       id: plant-7
 *       nodes:
 *         - {id: 1, host: 10.0.0.1}
 *         - {id: 2, host: 10.0.0.2}
 *         - {id: 3, host: 10.0.0.3}
 *     access: {required: true}
 *
 * That file is enough. setting.c has the table of all settings: path, kind, range, default and what
 * they are for; options_print() writes them all down. Anything unknown, doubtful, out of range or
 * given twice is an error that names its place:
 *
 *     node.yaml:12: limits.body_bytes: "32 gigs" is not a size (examples: 512KiB, 32MiB); ...
 */
#ifndef NODE_SETTINGS_OPTIONS_H
#define NODE_SETTINGS_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "client/common/payload/payload_rules.h"
#include "node/settings/budget.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/log_line.h"
#include "storage/text/encoding.h"

#define OPTIONS_MAP_FILE    "sitemap"     /* node/cluster/repair/state/map_file.h */
#define OPTIONS_MEMBER_FILE "member.yaml" /* In the folder of the configuration file. */

enum {
    OPTIONS_NODES_MAX = 32,
    OPTIONS_CONNECTIONS_MAX = 4000000,
    OPTIONS_FOUNDERS_MAX = 9,
    OPTIONS_NAME_MAX = 64, /* Limit for names and hosts, in bytes with the NUL. */
    OPTIONS_PATH_MAX = 1024,
    OPTIONS_FILE_MAX = 1024 * 1024, /* Limit for the configuration file, in bytes. */
};

enum { OPTIONS_SEAL_BYTES_DERIVED_MAX = 64 * 1024 * 1024 };

/** A node of the cluster, as other nodes reach it. */
struct options_node {
    uint64_t id;
    char host[OPTIONS_NAME_MAX]; /* An IP address, or a name to be looked up. */
    uint16_t native_port;
    uint16_t http_port;
    uint16_t peer_port;
};

struct options_limits {
    uint32_t connections;
    uint64_t body_bytes;
    uint32_t line_bytes;
    uint64_t inflight_bytes;
    uint32_t idle_ms;
    uint32_t queries;
    uint32_t query_time_ms;
    uint64_t query_bytes;
    uint32_t future_ms; /* 0: no limit. */
};

/** A port for line protocol without HTTP. */
struct options_lines {
    uint16_t port;                /* 0: it is off. */
    char allow[OPTIONS_PATH_MAX]; /* For networks_parse(). */
    char database[OPTIONS_PATH_MAX];
    char precision[OPTIONS_NAME_MAX]; /* "auto", or for line_time_unit(). */
};

enum { OPTIONS_BROKERS_MAX = 8, OPTIONS_TOPICS_MAX = 32, OPTIONS_TOPIC_MAX = 256 };

/** An MQTT broker that the site subscribes to. Texts that were not given are "". */
struct options_broker {
    char name[OPTIONS_NAME_MAX];
    char url[OPTIONS_PATH_MAX];
    char host[OPTIONS_TOPIC_MAX]; /* From the URL, as are the next two; IPv6 without brackets. */
    uint16_t port;
    bool tls;
    uint32_t topic_count;                               /* At least 1. */
    char topics[OPTIONS_TOPICS_MAX][OPTIONS_TOPIC_MAX]; /* Valid topic filters. */
    char database[OPTIONS_PATH_MAX];                    /* "": mqtt.database. */
    char client_id[OPTIONS_PATH_MAX];
    char user[OPTIONS_PATH_MAX];
    char password_file[OPTIONS_PATH_MAX];
    char tls_ca[OPTIONS_PATH_MAX], tls_cert[OPTIONS_PATH_MAX], tls_key[OPTIONS_PATH_MAX];
    bool rebirth;             /* Sparkplug rebirth requests may be published to it. */
    bool names_rebirth;       /* The key is given, rather than left at its default. */
    uint64_t secrets_version; /* Not a setting: it changes with the stored secrets that it uses. */
};

struct options_mqtt {
    char host[OPTIONS_NAME_MAX];
    uint32_t packet_bytes;
    uint16_t port; /* 0: it is off. */
    char database[OPTIONS_PATH_MAX];
    uint64_t rejected_bytes; /* Of dead letters, in a day, for one client; 0: none are kept. */
    uint32_t broker_count;
    struct options_broker brokers[OPTIONS_BROKERS_MAX];
    char rules[PAYLOAD_RULES_TEXT_MAX]; /* As payload_rules_text() gives them. */
};

/** Prometheus rule files. Lists have commas between their entries. */
struct options_rules {
    char files[OPTIONS_PATH_MAX];         /* Paths and globs. */
    char webhook_files[OPTIONS_PATH_MAX]; /* Likewise. */
    char database[OPTIONS_PATH_MAX];
    uint32_t interval_ms;
    char external_labels[OPTIONS_PATH_MAX]; /* NAME=VALUE */
    char external_url[OPTIONS_PATH_MAX];
};

/** Where alerts are sent. Texts that were not given are "". */
struct options_alertmanager {
    char urls[OPTIONS_PATH_MAX];
    char user[OPTIONS_PATH_MAX], password_file[OPTIONS_PATH_MAX], token_file[OPTIONS_PATH_MAX];
    char tls_ca[OPTIONS_PATH_MAX], tls_cert[OPTIONS_PATH_MAX], tls_key[OPTIONS_PATH_MAX];
    uint32_t timeout_ms, resend_ms;
    uint64_t secrets_version; /* As in struct options_broker. */
};

/** The schedule of backups. Only the site's stored settings can turn it on. */
struct options_backup {
    uint64_t every_ms; /* 0: there is no schedule. */
    uint32_t keep;
    char to[OPTIONS_PATH_MAX]; /* An absolute path. */
};

/** How long a site that sends to this one may be silent (fleet_patience.h). */
struct options_fleet {
    uint64_t patience_ms; /* 0: silence is never a problem. */
    char patience_by_site[OPTIONS_PATH_MAX];
};

/** Why a node listens where it does (exposure.h). */
enum options_exposure { OPTIONS_CHOSEN, OPTIONS_LOOPBACK, OPTIONS_INHERITED };

struct options {
    struct {
        uint64_t id;
        char name[OPTIONS_NAME_MAX];
        char data_dir[OPTIONS_PATH_MAX];
        char membership_file[OPTIONS_PATH_MAX + 16]; /* Has room for a suffix to any data_dir. */
        char secrets_dir[OPTIONS_PATH_MAX];
        bool skips_documents; /* Not a setting: --skip-documents. */
    } node;
    struct {
        char name[OPTIONS_PATH_MAX]; /* "": cluster.id stands for it. */
    } site;
    struct {
        char id[OPTIONS_NAME_MAX];
        uint32_t shards;
        bool join;
        bool wait_for_founders;
        /* Not a setting: options_load() found OPTIONS_MAP_FILE in the data directory. */
        bool has_map;
        uint32_t node_count;
        struct options_node nodes[OPTIONS_NODES_MAX];
    } cluster;
    struct {
        char host[OPTIONS_NAME_MAX];    /* An IP address. */
        enum options_exposure exposure; /* Not a setting. */
        char browser_names[OPTIONS_PATH_MAX];
        uint16_t native_port;
        uint16_t http_port;
        uint16_t peer_port;
        char admin_host[OPTIONS_NAME_MAX];
        uint16_t admin_port;
        char admin_socket[OPTIONS_PATH_MAX + 16]; /* Has room for a name in any data_dir. */
    } listen;
    struct options_lines udp, tcp;
    struct options_mqtt mqtt;
    struct { /* Files; "": none. */
        char cert[OPTIONS_PATH_MAX];
        char key[OPTIONS_PATH_MAX];
        char ca[OPTIONS_PATH_MAX];
        char deny[OPTIONS_PATH_MAX];
        bool demand; /* Connections without TLS are refused. */
        /* Not a setting: the node's own settings say `demand`, so no stored value weakens it. */
        bool demand_locally;
        bool lacks_mode; /* Not a setting: the node has a certificate, but no `mode` is given. */
        bool managed;    /* The node makes its certificates. It has none of the files above. */
        char names[OPTIONS_PATH_MAX];
        uint64_t lifetime_ms; /* 0: the certificate is undated. */
        /* The names of secrets. */
        char client_ca[OPTIONS_PATH_MAX], server_cert[OPTIONS_PATH_MAX];
        char browser_names[OPTIONS_PATH_MAX];
        /* Not a setting: those of this section that the node's file sets in vain, because
         * member.yaml replaces them. Their paths, with commas between them. */
        char ignored[160];
    } tls;
    struct {
        bool required;         /* Clients have to show who they are. */
        bool required_locally; /* Not a setting; like tls.demand_locally. */
    } access;
    uint32_t workers;
    uint32_t pool_threads;
    struct {
        bool auto_create;
        uint64_t retention_ms; /* For databases that are made by their first write; 0: forever. */
        bool retention_is_ambiguous;    /* It was written as 6m, so no database gets it. */
        uint64_t rejected_retention_ms; /* For a new policy of dead letters. */
        enum encoding encoding;
    } databases;
    struct {
        char plain_tables[OPTIONS_PATH_MAX];
        char histogram_ranges[OPTIONS_PATH_MAX]; /* See histogram_range.h. */
        uint32_t lookback_ms;
    } prometheus;
    struct {
        char promote[OPTIONS_PATH_MAX];
    } otlp;
    struct options_rules rules;
    struct options_alertmanager alertmanager;
    struct options_backup backup;
    struct options_fleet fleet;
    struct {
        uint32_t election_ms;
        uint32_t heartbeat_ms;
        uint32_t idle_heartbeat_ms;
    } raft;
    struct {
        uint64_t file_bytes;
        uint64_t bytes_max;
        uint64_t writes_per_day; /* The write budget in bytes; 0: there is none. */
        uint64_t writes_burst;   /* The depth of its bucket in bytes. */
        uint32_t commit_delay_ms;
    } log;
    struct {
        uint64_t seal_bytes;
        bool seal_bytes_derived; /* It was not given, so it follows a shard's part of the heads. */
        uint64_t head_bytes_max; /* For the whole node. Each replica has an equal part. */
        uint32_t series_max;     /* For one shard. */
        uint32_t producers_max;  /* For one shard. */
        uint64_t scrub_rate;     /* In bytes per second; 0: scrub only on request. */
        uint64_t compact_memory;
        uint64_t segment_bytes_max;
        uint32_t erase_after_ms;
        uint64_t last_bytes; /* For the whole node. Each shard has an equal part. */
    } storage;
    struct {
        uint64_t limit;       /* Bytes of the whole process. Other settings fit it: budget.h. */
        uint64_t connections; /* Bytes of it that are set aside before it is divided. */
    } memory;
    struct options_limits limits;
    struct { /* The share of the narrowest group (storage/base/quota.h); 100: there is no quota. */
        uint32_t names_percent, series_percent;
    } quotas;
    enum log_level log_level;
};

#define OPTIONS_AMBIGUOUS \
    "the m in databases.retention could mean minutes or months: write min, or days such as 180d"
#define OPTIONS_OWN_CERTIFICATE                                                                \
    "to serve a certificate of your own, store it with its key as a secret, and name that in " \
    "tls.server_cert"

static inline bool options_has_tls(const struct options *options)
{
    return options->tls.managed || options->tls.cert[0] != '\0';
}

/**
 * Put together the settings of a node from all sources, and check them.
 *
 * file       path of the YAML file, or NULL
 * dev        NULL, or a data directory: one node on loopback that needs no file
 * sets       set_count texts "section.key=value". Here and in the environment cluster.nodes is
 *            written as in the file: [{id: 1, host: a}, {id: 2, host: b}, {id: 3, host: c}]
 * Errors     ERR_INVALID with place, setting, what is allowed; of the file ERR_NOT_FOUND, ERR_IO,
 *            ERR_TOO_LARGE. *ret_options is undefined then.
 */
MUST_CHECK enum err options_load(struct options *ret_options, const char *file, const char *dev,
                                 const char *const *sets, size_t set_count);

/** As options_load(), for the text of a file, without the environment and the machine's
 * memory. `name` is used in messages. */
MUST_CHECK enum err options_parse(struct options *ret_options, const char *name, const char *text,
                                  size_t size);

/** Check and lower valid settings again, after some have been replaced. ERR_INVALID. */
MUST_CHECK enum err options_check_again(struct options *options);

/** Check the tls settings that only a managed site has. ERR_INVALID. */
MUST_CHECK enum err options_check_managed(const struct options *options);

/** Write all settings as a YAML file, each with its comment. Loading that file gives the same
 * settings. */
MUST_CHECK enum err options_print(const struct options *options, FILE *out);

#endif
