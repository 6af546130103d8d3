#include "node/settings/setting.h"

#include <arpa/inet.h>
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "client/common/net/networks.h"
#include "node/settings/options_yaml.h"
#include "storage/text/amount.h"
#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

#define KIB UINT64_C(1024)
#define MIB (KIB * 1024)
#define GIB (MIB * 1024)
#define TIB (GIB * 1024)

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

#define AT(field) offsetof(struct options, field)
#define OF(field) offsetof(struct options_node, field)

/* ---- The tables ---------------------------------------------------------------------------- */

const struct setting settings[] = {
    {"node.id", SETTING_NUMBER, AT(node.id), 1, 65535, "", NULL,
     "ID of this node, as listed in cluster.nodes. Two machines must never run with the same ID."},
    {"node.name", SETTING_TEXT, AT(node.name), 0, 0, "", "node followed by the ID, such as node1",
     "Display name of this node in metrics and status output."},
    {"node.data_dir", SETTING_PATH, AT(node.data_dir), 0, 0, "", NULL,
     "Directory for the log, segments and node state. Only one process can use it at a time."},
    {"node.membership_file", SETTING_PATH, AT(node.membership_file), 0, 0, "",
     "node.data_dir with the suffix .membership",
     "File outside the data directory that records that the site has grown or has removed this "
     "node, so that the node never founds a second site with an empty directory."},
    {"node.secrets_dir", SETTING_PATH, AT(node.secrets_dir), 0, 0, "/etc/millrace/secrets", NULL,
     "Directory with a file for each secret that stored settings name, unless the site stores the "
     "secret itself."},

    {"site.name", SETTING_FILE, AT(site.name), 0, 0, "", "cluster.id",
     "Display name of the site, in status output and the web UI. Unlike cluster.id, it can "
     "change."},

    {"cluster.id", SETTING_TEXT, AT(cluster.id), 0, 0, "", NULL,
     "Name of the site. It must be the same on all nodes, and prevents nodes of different sites "
     "from connecting to each other."},
    {"cluster.shards", SETTING_COUNT, AT(cluster.shards), 1, 1024, "4", NULL,
     "Number of shards that series are distributed over. It must be the same on all nodes and "
     "changes only with millrace restore --split."},
    {"cluster.join", SETTING_SWITCH, AT(cluster.join), 0, 0, "false", NULL,
     "With an empty data directory, never found a site: get the site map from the nodes in "
     "cluster.nodes, and wait for millrace cluster add. A node that has data ignores it."},
    {"cluster.wait_for_founders", SETTING_SWITCH, AT(cluster.wait_for_founders), 0, 0, "true", NULL,
     "Has no effect: a site is always founded only once all nodes in cluster.nodes run."},

    {"listen.host", SETTING_ADDRESS, AT(listen.host), 0, 0, "",
     "0.0.0.0 if the node's own settings require authentication, otherwise 127.0.0.1",
     "Address that the native, HTTP and peer ports listen on. Use :: for both IPv4 and IPv6. "
     "Without authentication, anyone who reaches it can read and delete all data."},
    {"listen.browser_names", SETTING_NAMES, AT(listen.browser_names), 0, 0, "",
     "this node's host in cluster.nodes, if that is a name",
     "Without authentication and TLS, the public DNS names at which browsers may open this node. "
     "IP addresses and local names always work."},
    {"listen.native_port", SETTING_PORT, AT(listen.native_port), 1, 65535, "",
     "this node's native_port in cluster.nodes", "Port for clients that use the native protocol."},
    {"listen.http_port", SETTING_PORT, AT(listen.http_port), 1, 65535, "",
     "this node's http_port in cluster.nodes",
     "Port for the HTTP API, including line protocol, health checks and metrics."},
    {"listen.peer_port", SETTING_PORT, AT(listen.peer_port), 1, 65535, "",
     "this node's peer_port in cluster.nodes", "Port for connections from the other nodes."},
    {"listen.admin_host", SETTING_ADDRESS, AT(listen.admin_host), 0, 0, "127.0.0.1", NULL,
     "Address that the admin port listens on. Anyone who can reach it can read all metrics."},
    {"listen.admin_port", SETTING_PORT, AT(listen.admin_port), 1, 65535, "7403", NULL,
     "Port for metrics, health checks and status."},
    {"listen.admin_socket", SETTING_PATH, AT(listen.admin_socket), 0, 0, "",
     "admin.sock in node.data_dir",
     "Unix socket for millrace node and other administrative commands. Anyone who can open it can "
     "run them."},

    {"udp.port", SETTING_PORT, AT(udp.port), 0, 65535, "0", NULL,
     "Port on listen.host for line protocol over UDP, with no acknowledgments and no TLS. 0 "
     "disables it."},
    {"udp.allow", SETTING_NETWORKS, AT(udp.allow), 0, 0, "",
     "none; required if the port is enabled",
     "Networks that are allowed to send, such as [10.0.0.0/8, 192.0.2.7]."},
    {"udp.database", SETTING_DATABASE, AT(udp.database), 0, 0, "default", NULL,
     "Database that the lines are written to. With access.required, the client named udp needs the "
     "writer role for it."},
    {"udp.precision", SETTING_TEXT, AT(udp.precision), 0, 0, "auto", NULL,
     "Unit of timestamps: ns, us, ms, s, m, h, or auto to infer it from the magnitude."},

    {"tcp.port", SETTING_PORT, AT(tcp.port), 0, 65535, "0", NULL,
     "Port on listen.host for line protocol over TCP, with no acknowledgments and no TLS. 0 "
     "disables it."},
    {"tcp.allow", SETTING_NETWORKS, AT(tcp.allow), 0, 0, "",
     "none; required if the port is enabled",
     "Networks that are allowed to send, such as [10.0.0.0/8, 192.0.2.7]."},
    {"tcp.database", SETTING_DATABASE, AT(tcp.database), 0, 0, "default", NULL,
     "Database that the lines are written to. With access.required, the client named tcp needs the "
     "writer role for it."},
    {"tcp.precision", SETTING_TEXT, AT(tcp.precision), 0, 0, "auto", NULL,
     "Unit of timestamps: ns, us, ms, s, m, h, or auto to infer it from the magnitude."},

    {"mqtt.port", SETTING_PORT, AT(mqtt.port), 0, 65535, "0", NULL,
     "Port on mqtt.host that devices publish to with MQTT 3.1.1 or 5, usually 1883. 0 disables "
     "it."},
    {"mqtt.host", SETTING_ADDRESS, AT(mqtt.host), 0, 0, "", "listen.host",
     "Address that the MQTT port listens on."},
    {"mqtt.packet_bytes", SETTING_SIZE32, AT(mqtt.packet_bytes), KIB, 16 * MIB, "",
     "limits.line_bytes if that is set, otherwise 16MiB",
     "Maximum size of an MQTT packet, also from a broker. A larger message is rejected. A value "
     "above 1MiB is lowered to fit a quarter of limits.inflight_bytes."},
    {"mqtt.database", SETTING_DATABASE, AT(mqtt.database), 0, 0, "default", NULL,
     "Database that MQTT messages are written to, unless their rule or broker names another."},
    {"mqtt.rejected_bytes", SETTING_SIZE, AT(mqtt.rejected_bytes), 0, 64 * GIB, "8MiB", NULL,
     "Bytes of rejected messages that this node keeps in a day for one client or broker, once all "
     "kept messages take half of their 5% of the smallest disk. A value below the default always "
     "applies. One topic gets at most half, and all clients 16 times as much. 0 keeps none."},

    {"tls.cert", SETTING_FILE, AT(tls.cert), 0, 0, "", "none (TLS is disabled)",
     "Certificate of this node. It must have the SPIFFE ID spiffe://DOMAIN/site/SITE/node/N, where "
     "SITE is cluster.id and N is node.id."},
    {"tls.key", SETTING_FILE, AT(tls.key), 0, 0, "", "none", "Private key of the certificate."},
    {"tls.ca", SETTING_FILE, AT(tls.ca), 0, 0, "", "none",
     "Trusted CA certificates. During a CA rotation, the file holds both the old and the new one."},
    {"tls.deny", SETTING_FILE, AT(tls.deny), 0, 0, "", "none",
     "File that lists rejected certificates, with one hexadecimal serial number or SPIFFE ID per "
     "line."},
    {"tls.mode", SETTING_TLS, AT(tls.demand), 0, 0, "accept", NULL,
     "With accept, all ports allow both TLS and plaintext connections, so that a site can enable "
     "TLS one node at a time. With demand, TLS is required. A new site with certificates must set "
     "this. udp.port and tcp.port never use TLS."},
    {"tls.managed", SETTING_SWITCH, AT(tls.managed), 0, 0, "false", NULL,
     "The site has its own CA, and this node makes its certificates. millrace init and millrace "
     "join set this in member.yaml. TLS and authentication are then required, unless the site "
     "stores otherwise."},
    {"tls.names", SETTING_NAMES, AT(tls.names), 0, 0, "", "none",
     "In a managed site, further DNS names and IP addresses for the certificates of the nodes."},
    {"tls.lifetime", SETTING_AGE, AT(tls.lifetime_ms), 0, 3650 * DAY, "0", NULL,
     "In a managed site, the validity period of the HTTP port's certificate, at least 2d. It is "
     "renewed daily. With 0, or while the clock is not confirmed, the certificate never expires."},
    {"tls.client_ca", SETTING_NAMES, AT(tls.client_ca), 0, 0, "", "none",
     "In a managed site, the stored secrets that hold the CA certificates of clients. Without "
     "one, clients authenticate only with tokens."},
    {"tls.browser_names", SETTING_NAMES, AT(tls.browser_names), 0, 0, "", "none",
     "In a managed site, the networks, IP addresses and DNS names at which browsers open the web "
     "UI. millrace ca show --browser prints a CA that is valid only for them."},
    {"tls.server_cert", SETTING_NAMES, AT(tls.server_cert), 0, 0, "", "none",
     "In a managed site, up to 8 stored secrets, each with a certificate of your own, its chain "
     "and its key, in PEM. HTTP and MQTT clients get it if they connect to one of its DNS names."},
    {"access.required", SETTING_SWITCH, AT(access.required), 0, 0, "false", NULL,
     "Require clients to authenticate with a certificate or a token, and enforce the permissions "
     "set with millrace role. Tokens are protected in transit only with tls.mode: demand."},

    {"workers", SETTING_COUNT, AT(workers), 1, 64, "",
     "the cores that the affinity mask and the cgroup's CPU quota allow, with 256MiB and 256 open "
     "files for each if they exceed cluster.shards plus one",
     "Number of worker threads, which serve connections. Some of them also run the Raft groups: "
     "one for every four shards. With eight or more workers, those serve no clients."},
    {"pool_threads", SETTING_COUNT, AT(pool_threads), 1, 64, "",
     "half of workers as far as memory.limit allows, at least 1",
     "Number of threads for seals and other long jobs. Twice as many run large queries."},

    {"databases.auto_create", SETTING_SWITCH, AT(databases.auto_create), 0, 0, "true", NULL,
     "Create a database on the first write to it. If false, such a write is rejected."},
    {"databases.retention", SETTING_AGE, AT(databases.retention_ms), 0, 36500 * DAY, "0", NULL,
     "Retention period of databases that are created without one. 0 keeps rows forever. Below an "
     "hour, write min instead of m. Use millrace db alter to change an existing database."},
    {"databases.rejected_retention", SETTING_AGE, AT(databases.rejected_retention_ms), 0,
     36500 * DAY, "0", NULL,
     "How long a database keeps rejected MQTT and CoAP messages. 0 keeps them as long as its rows. "
     "Another value applies when the first one arrives; after that, use millrace db alter "
     "DATABASE/_rejected."},

    {"databases.encoding", SETTING_ENCODING, AT(databases.encoding), 0, 0, "utf-8", NULL,
     "How to handle a line that is not valid UTF-8, unless the request specifies an encoding: "
     "utf-8 rejects it, latin1 converts it, and bytes stores it unchanged."},

    {"prometheus.lookback", SETTING_TIME, AT(prometheus.lookback_ms), SECOND, 30 * DAY, "5m", NULL,
     "How long a sample remains the current value of its series in PromQL. Raise it for devices "
     "that report less often."},
    {"prometheus.plain_tables", SETTING_NAMES, AT(prometheus.plain_tables), 0, 0, "prometheus",
     NULL, "Tables whose fields are exposed as metrics without the table name as a prefix."},
    {"prometheus.histogram_ranges", SETTING_NAMES, AT(prometheus.histogram_ranges), 0, 0, "",
     "none",
     "The values that the buckets of an exponential histogram must resolve, for each metric, such "
     "as mains_volts=360..440."},
    {"otlp.promote", SETTING_NAMES, AT(otlp.promote), 0, 0, "", "none",
     "OpenTelemetry resource attributes that become labels of every series, such as host.name. "
     "otel.scope.name adds the scope."},

    {"rules.files", SETTING_NAMES, AT(rules.files), 0, 0, "", "none",
     "Prometheus rule files to evaluate, as paths or globs. Give every node the same files."},
    {"rules.webhook_files", SETTING_NAMES, AT(rules.webhook_files), 0, 0, "", "none",
     "Files that each describe a webhook for alerts, as paths or globs. Give every node the same "
     "files."},
    {"rules.database", SETTING_DATABASE, AT(rules.database), 0, 0, "default", NULL,
     "Database that rules query and write to, unless their group names another."},
    {"rules.interval", SETTING_TIME, AT(rules.interval_ms), 100, DAY, "1m", NULL,
     "Evaluation interval of the groups that do not set their own."},
    {"rules.external_labels", SETTING_NAMES, AT(rules.external_labels), 0, 0, "", "none",
     "Labels that are added to every notification, each as NAME=VALUE."},
    {"rules.external_url", SETTING_FILE, AT(rules.external_url), 0, 0, "", "none",
     "URL of the site's web UI, for the links in notifications."},

    {"alertmanager.urls", SETTING_NAMES, AT(alertmanager.urls), 0, 0, "", "none",
     "Up to 8 Alertmanagers, such as http://10.0.0.9:9093. Each receives every alert."},
    {"alertmanager.user", SETTING_FILE, AT(alertmanager.user), 0, 0, "", "none",
     "User name for HTTP basic authentication."},
    {"alertmanager.password_file", SETTING_FILE, AT(alertmanager.password_file), 0, 0, "", "none",
     "File with the password of alertmanager.user. It is read for every request."},
    {"alertmanager.token_file", SETTING_FILE, AT(alertmanager.token_file), 0, 0, "", "none",
     "File with a bearer token, instead of a user and password. It is read for every request."},
    {"alertmanager.tls_ca", SETTING_FILE, AT(alertmanager.tls_ca), 0, 0, "", "the system's CAs",
     "PEM file with the CAs that are trusted for https URLs."},
    {"alertmanager.tls_cert", SETTING_FILE, AT(alertmanager.tls_cert), 0, 0, "", "none",
     "PEM file with a client certificate for https URLs."},
    {"alertmanager.tls_key", SETTING_FILE, AT(alertmanager.tls_key), 0, 0, "", "none",
     "PEM file with the private key of alertmanager.tls_cert."},
    {"alertmanager.timeout", SETTING_TIME, AT(alertmanager.timeout_ms), 100, 10 * MINUTE, "20s",
     NULL, "Time limit for one request, including the connection. A failed request is retried."},
    {"alertmanager.resend", SETTING_TIME, AT(alertmanager.resend_ms), 100, HOUR, "1m", NULL,
     "Minimum interval between notifications for a rule whose alerts have not changed."},

    {"backup.every", SETTING_AGE, AT(backup.every_ms), 0, 365 * DAY, "0", NULL,
     "Interval between scheduled backups, such as 24h. 0 disables them. Set it with millrace "
     "config set; a node refuses it in its own file."},
    {"backup.keep", SETTING_COUNT, AT(backup.keep), 1, 1000, "7", NULL,
     "Number of scheduled backups that each node keeps. Older ones are removed only after a newer "
     "one has been verified."},
    {"backup.to", SETTING_PATH, AT(backup.to), 0, 0, "/var/backups/millrace", NULL,
     "Directory for scheduled backups. It must exist on each node, and the node's user must be "
     "able to write to it."},

    {"fleet.patience", SETTING_AGE, AT(fleet.patience_ms), 0, 365 * DAY, "15m", NULL,
     "How long a site whose uplink sends to this one may be out of contact before that is a "
     "problem. With 0, it never is."},
    {"fleet.patience_by_site", SETTING_NAMES, AT(fleet.patience_by_site), 0, 0, "", "none",
     "Sites that get another patience, such as ship-*=14d. The first name that matches applies."},

    {"raft.election", SETTING_TIME, AT(raft.election_ms), 50, MINUTE, "300ms", NULL,
     "Election timeout: how long followers wait without a leader before they elect a new one. Use "
     "at least 10 times the latency between nodes."},
    {"raft.heartbeat", SETTING_TIME, AT(raft.heartbeat_ms), 5, 20 * SECOND, "40ms", NULL,
     "Maximum interval between messages from a leader to its followers, unless raft.idle_heartbeat "
     "applies. It must be at most a third of raft.election."},
    {"raft.idle_heartbeat", SETTING_TIME, AT(raft.idle_heartbeat_ms), 5, 20 * SECOND, "",
     "raft.heartbeat if that is set, or else a third of raft.election, at most 100ms",
     "Interval between heartbeats while all followers have everything or a link is full, "
     "if it is longer than "
     "raft.heartbeat. It must be at most a third of raft.election."},

    {"log.file_bytes", SETTING_SIZE, AT(log.file_bytes), 32 * MIB, GIB, "64MiB", NULL,
     "Size of each file of the shared log under a high load; under a low load, files are smaller. "
     "It must be a multiple of 4KiB."},
    {"log.bytes_max", SETTING_SIZE, AT(log.bytes_max), 128 * MIB, 16 * TIB, "4GiB", NULL,
     "Maximum size of the log that is kept for lagging followers. A follower that falls further "
     "behind fetches segments instead."},
    {"log.writes_per_day", SETTING_SIZE, AT(log.writes_per_day), 0, TIB, "0", NULL,
     "Write budget for flash storage: bytes per day that small commits may write, at least 1GB. "
     "When it is used up, commits are delayed so that they share writes. Bulk loads are not "
     "throttled. 0 disables it."},
    {"log.writes_burst", SETTING_SIZE, AT(log.writes_burst), 0, TIB, "1GiB", NULL,
     "Amount of unused write budget that a node saves up for bursts of commits, which are not "
     "delayed until it is spent."},
    {"log.commit_delay", SETTING_TIME, AT(log.commit_delay_ms), 0, 100, "100ms", NULL,
     "Longest time for which a write waits for others to share its commit, which saves flash. It "
     "applies to connections that pause between writes, and only if another such write is expected "
     "meanwhile. A device on a fast schedule waits for 10ms at most. 0 turns it off."},

    {"storage.seal_bytes", SETTING_SIZE, AT(storage.seal_bytes), 64 * KIB, GIB, "",
     "64MiB, divided among up to four shards unless storage.head_bytes_max is set",
     "Size at which a shard's in-memory blocks are sealed into a segment. When many shards are "
     "equally full, seals start at half this size so that they are staggered. It is lowered to a "
     "quarter of a shard's share of storage.head_bytes_max, or to half if memory is scarce."},
    {"storage.head_bytes_max", SETTING_SIZE, AT(storage.head_bytes_max), 8 * MIB, TIB, "",
     "half of log.bytes_max or 256MiB, whichever is more, as far as memory.limit allows",
     "Maximum size of the in-memory blocks of all shards together. A shard that has used up its "
     "share rejects writes until it has sealed."},
    {"storage.series_max", SETTING_COUNT, AT(storage.series_max), 1, 4000000000, "10000000", NULL,
     "Maximum number of series per shard, not counting retired ones. New series beyond this limit "
     "are rejected. Small databases may exceed it by a sixteenth, so that a large one cannot stop "
     "them."},
    {"storage.producers_max", SETTING_COUNT, AT(storage.producers_max), 64, 1000000, "4096", NULL,
     "Number of writers whose last batch each shard remembers, so that retries do not create "
     "duplicates. It must be the same on all nodes."},
    {"storage.scrub_rate", SETTING_SIZE, AT(storage.scrub_rate), 0, GIB, "16MiB", NULL,
     "Bytes per second read by the daily scrub, which verifies all files; 16MiB is enough for "
     "1.3TiB. With 0, files are scrubbed only on request (millrace scrub)."},
    {"storage.compact_memory", SETTING_SIZE, AT(storage.compact_memory), MIB, GIB, "32MiB", NULL,
     "Memory for rows during a compaction. A node runs one compaction at a time."},
    {"storage.segment_bytes_max", SETTING_SIZE, AT(storage.segment_bytes_max), MIB, TIB, "1GiB",
     NULL, "Maximum size of a segment produced by compaction."},
    {"storage.erase_after", SETTING_TIME, AT(storage.erase_after_ms), SECOND, 30 * DAY, "10m", NULL,
     "Delay before deleted rows are erased from the files; it can take up to twice as long. The "
     "rows are hidden from queries immediately. They can be erased earlier, to free space or "
     "series, "
     "so the delay is no way to recover them."},
    {"storage.last_bytes", SETTING_SIZE, AT(storage.last_bytes), 0, TIB, "",
     "as much as memory.limit allows, at most 1GiB",
     "Memory, across all shards, for caching the last values of queried series, at 100 bytes or "
     "more per series. It is allocated on demand. 0 disables the cache."},

    {"memory.limit", SETTING_SIZE, AT(memory.limit), BUDGET_LIMIT_MIN, BUDGET_LIMIT_MAX, "",
     "three quarters of the machine's memory, or the cgroup limit if that is lower",
     "Memory limit of the whole process. Settings under storage and limits that exceed their share "
     "of it are lowered."},
    {"memory.connections", SETTING_SIZE, AT(memory.connections), 0, TIB, "0", NULL,
     "Memory reserved from memory.limit for connections. It is needed only to give them more than "
     "half of that limit. The rest, at least 48MiB, is divided as usual."},

    {"limits.connections", SETTING_COUNT, AT(limits.connections), 1, OPTIONS_CONNECTIONS_MAX, "",
     "as many as half of memory.limit and the hard limit on open files allow",
     "Maximum number of open client connections on the native, HTTP, MQTT and TCP line protocol "
     "ports together. MQTT sessions leave one eighth of them, at most 256, to the other ports."},
    {"limits.body_bytes", SETTING_SIZE, AT(limits.body_bytes), 64 * KIB, GIB, "32MiB", NULL,
     "Maximum size of an HTTP request body, both before and after decompression."},
    {"limits.line_bytes", SETTING_SIZE32, AT(limits.line_bytes), KIB, MIB, "",
     "1MiB, at most limits.body_bytes", "Maximum length of one line of line protocol."},
    {"limits.inflight_bytes", SETTING_SIZE, AT(limits.inflight_bytes), MIB, 64 * GIB, "",
     "32MiB for each worker and at least 64MiB, as far as memory.limit allows",
     "Maximum size of the writes in flight (received but not yet acknowledged). Beyond it, clients "
     "are told to retry later."},
    {"limits.idle", SETTING_TIME, AT(limits.idle_ms), SECOND, HOUR, "2m", NULL,
     "Time after which an idle connection is closed."},
    {"limits.queries", SETTING_COUNT, AT(limits.queries), 1, 64, "",
     "twice workers as far as memory.limit allows, at least 4",
     "A node rejects new InfluxQL and Prometheus queries while this many, plus 64 for each worker, "
     "are reading from shards."},
    {"limits.query_time", SETTING_TIME, AT(limits.query_time_ms), 100, HOUR, "30s", NULL,
     "Time limit of a query. For a streamed response, it applies to each chunk."},
    {"limits.query_bytes", SETTING_SIZE, AT(limits.query_bytes), MIB, 64 * GIB, "256MiB", NULL,
     "Memory limit of one query, including its response."},
    {"limits.future", SETTING_TIME, AT(limits.future_ms), 0, 40 * DAY, "0", NULL,
     "Reject rows whose timestamp is further in the future than this. 0 means no limit."},

    {"quotas.names_percent", SETTING_COUNT, AT(quotas.names_percent), 1, 100, "25", NULL,
     "Share of the site's room for table and field names that names of one pattern may use, such "
     "as fields that differ only in an ID. 100 disables the quotas for names."},
    {"quotas.series_percent", SETTING_COUNT, AT(quotas.series_percent), 1, 100, "50", NULL,
     "Share of storage.series_max that the series of one table and pattern may use, such as series "
     "that differ only in an ID. 100 disables the quotas for series, and the reserve."},

    {"log_level", SETTING_LEVEL, AT(log_level), 0, 0, "info", NULL,
     "Minimum severity of the messages logged to standard error: error, warn, info or debug."},
};
const size_t setting_count = sizeof settings / sizeof *settings;
static_assert(sizeof settings / sizeof *settings <= SETTINGS_MAX, "readers keep a bit for each");

const struct setting setting_of_nodes[] = {
    {"id", SETTING_NUMBER, OF(id), 1, 65535, "", NULL, "The node.id of the node."},
    {"host", SETTING_HOST, OF(host), 0, 0, "", NULL,
     "Address at which other nodes and clients reach the node."},
    {"native_port", SETTING_PORT, OF(native_port), 1, 65535, "7400", NULL,
     "Port for the native protocol."},
    {"http_port", SETTING_PORT, OF(http_port), 1, 65535, "7401", NULL, "HTTP."},
    {"peer_port", SETTING_PORT, OF(peer_port), 1, 65535, "7402", NULL, "Port for the other nodes."},
};
const size_t setting_of_nodes_count = sizeof setting_of_nodes / sizeof *setting_of_nodes;

/* The units in which numbers are printed. Each list ends with NULL. */
struct unit {
    const char *name;
    uint64_t scale;
};

static const struct unit no_units[] = {{"", 1}, {NULL, 0}};
static const struct unit size_units[] = {{"TiB", TIB}, {"GiB", GIB}, {"MiB", MIB}, {"KiB", KIB},
                                         {"B", 1},     {"", 1},      {NULL, 0}};
static const struct unit time_units[] = {{"d", DAY},    {"h", HOUR}, {"m", MINUTE},
                                         {"s", SECOND}, {"ms", 1},   {NULL, 0}};

static const struct unit *units_of(enum setting_kind kind)
{
    if (kind == SETTING_SIZE || kind == SETTING_SIZE32)
        return size_units;
    return kind == SETTING_TIME || kind == SETTING_AGE ? time_units : no_units;
}

bool setting_is_text(enum setting_kind kind)
{
    return kind == SETTING_TEXT || kind == SETTING_HOST || kind == SETTING_ADDRESS ||
           kind == SETTING_PATH || kind == SETTING_FILE || kind == SETTING_DATABASE ||
           kind == SETTING_NETWORKS || kind == SETTING_NAMES;
}

const char *setting_kind_name(enum setting_kind kind)
{
    switch (kind) {
    case SETTING_COUNT:
    case SETTING_NUMBER:
        return "a whole number";
    case SETTING_SIZE:
    case SETTING_SIZE32:
        return "a size (examples: 512KiB, 32MiB)";
    case SETTING_TIME:
        return "a duration (examples: 300ms, 30s, 24h)";
    case SETTING_AGE:
        return "a duration (examples: 12h, 30d)";
    case SETTING_PORT:
        return "a port";
    case SETTING_SWITCH:
        return "true or false";
    case SETTING_TEXT:
        return "a name of at most 63 letters, digits, '-', '_' and '.'";
    case SETTING_HOST:
        return "an address or host name of at most 63 bytes";
    case SETTING_ADDRESS:
        return "an IP address (examples: 127.0.0.1, 0.0.0.0, ::)";
    case SETTING_PATH:
    case SETTING_FILE:
        return "a path of at most 1023 bytes";
    case SETTING_DATABASE:
        return "a database name of at most 1023 bytes";
    case SETTING_NETWORKS:
        return "a list of up to 64 networks, at most 1023 bytes long (example: 10.0.0.0/8, "
               "192.0.2.7)";
    case SETTING_NAMES:
        return "a list of names, at most 1023 bytes long";
    case SETTING_TLS:
        return "accept or demand";
    case SETTING_ENCODING:
        return ENCODING_NAMES;
    case SETTING_LEVEL:
        return "one of error, warn, info, debug";
    }
    return "a value";
}

/* ---- Looking up ---------------------------------------------------------------------------- */

const struct setting *setting_find(const struct setting *table, size_t count, const char *path,
                                   size_t size)
{
    for (size_t i = 0; i < count; i++) {
        if (strlen(table[i].path) == size && memcmp(table[i].path, path, size) == 0)
            return &table[i];
    }
    return NULL;
}

const struct setting *setting_section(const char *name, size_t size)
{
    for (size_t i = 0; i < setting_count; i++) {
        if (strncmp(settings[i].path, name, size) == 0 && settings[i].path[size] == '.')
            return &settings[i];
    }
    return NULL;
}

const char *setting_suggest(const char *path)
{
    const char *nearest = NULL;
    /* With more changes than this it is probably another word. */
    size_t least = strlen(path) / 3 + 1;

    if (strlen(path) >= 64)
        return NULL;
    for (size_t i = 0; i < setting_count + OPTIONS_LISTS; i++) {
        const char *known =
            i < setting_count ? settings[i].path : options_yaml_lists[i - setting_count];
        const char *dot = strchr(known, '.');
        size_t changes =
            nearest_name_distance(slice_from_text(path), slice_from_text(known), least);

        /* The key is right, but its section is wrong or missing. */
        if (dot != NULL && strcmp(dot + 1, path) == 0)
            return known;
        if (changes < least) {
            least = changes;
            nearest = known;
        }
    }
    return nearest;
}

/* ---- Text to value ------------------------------------------------------------------------- */

/* Make the message "PATH: "TEXT" is not a size (examples: ...); the range is 64KiB to 1GiB". */
static enum err refuse(const struct setting *setting, const char *text, size_t size)
{
    char range[64];

    setting_range(setting, range, sizeof range);
    return err_set(ERR_INVALID, "%s: \"%s\" is not %s%s%s", setting->path,
                   quote((struct slice){text, size}).text, setting_kind_name(setting->kind),
                   range[0] != '\0' ? "; the range is " : "", range);
}

/* Read a size, or a time in ms, that is more than a bare number. */
static enum err parse_amount(const struct setting *setting, const char *text, size_t size,
                             uint64_t *ret_value)
{
    char copy[SETTING_TEXT_MAX], range[64];
    int64_t ns = 0;
    enum err err;

    if (units_of(setting->kind) == no_units || size >= sizeof copy || memchr(text, 0, size) != NULL)
        return refuse(setting, text, size);
    memcpy(copy, text, size);
    copy[size] = '\0';
    if (units_of(setting->kind) == size_units) {
        err = amount_size(copy, ret_value);
    } else {
        err = amount_duration(copy, &ns);
        if (err == ERR_OK && ns % 1000000 != 0)
            err = err_set(ERR_INVALID, "expected a whole number of milliseconds");
        *ret_value = (uint64_t)ns / 1000000;
    }
    if (err == ERR_OK)
        return ERR_OK;
    setting_range(setting, range, sizeof range);
    return err_wrap(err, "%s: \"%s\" is not %s; the range is %s", setting->path,
                    quote((struct slice){text, size}).text, setting_kind_name(setting->kind),
                    range);
}

static enum err parse_number(const struct setting *setting, const char *text, size_t size,
                             uint64_t *ret_value)
{
    uint64_t value = 0;
    size_t digits = 0;
    bool overflows = false;
    char range[64];

    for (; digits < size && '0' <= text[digits] && text[digits] <= '9'; digits++) {
        overflows |= __builtin_mul_overflow(value, UINT64_C(10), &value);
        overflows |= __builtin_add_overflow(value, (uint64_t)(text[digits] - '0'), &value);
    }
    if (size == 0 ||
        (digits == size && units_of(setting->kind) == time_units && (value != 0 || overflows)))
        return refuse(setting, text, size);
    if (digits < size && parse_amount(setting, text, size, &value) != ERR_OK)
        return ERR_INVALID;
    setting_range(setting, range, sizeof range);
    if (overflows || value < setting->min || value > setting->max)
        return err_set(ERR_INVALID, "%s: %s is out of range (%s)", setting->path,
                       quote((struct slice){text, size}).text, range);
    *ret_value = value;
    return ERR_OK;
}

static void store_number(const struct setting *setting, void *base, uint64_t value)
{
    char *field = (char *)base + setting->offset;
    uint32_t word = (uint32_t)value;
    uint16_t half = (uint16_t)value;

    if (setting->kind == SETTING_PORT)
        memcpy(field, &half, sizeof half);
    else if (setting->kind == SETTING_NUMBER || setting->kind == SETTING_SIZE ||
             setting->kind == SETTING_AGE)
        memcpy(field, &value, sizeof value);
    else
        memcpy(field, &word, sizeof word);
}

static bool is_name_byte(char c)
{
    return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') || ('0' <= c && c <= '9') || c == '-' ||
           c == '_' || c == '.';
}

static bool text_is_good(enum setting_kind kind, const char *text)
{
    struct in6_addr room;

    if (kind == SETTING_NETWORKS)
        return networks_parse(text, &(struct networks){0});
    if (kind == SETTING_ADDRESS)
        return inet_pton(AF_INET, text, &room) == 1 || inet_pton(AF_INET6, text, &room) == 1;
    for (const char *at = text; *at != '\0'; at++) {
        if (kind == SETTING_PATH || kind == SETTING_FILE || kind == SETTING_DATABASE ||
                    kind == SETTING_NAMES
                ? (unsigned char)*at < 0x20
                : !is_name_byte(*at) && !(kind == SETTING_HOST && *at == ':'))
            return false;
    }
    return true;
}

static enum err parse_text(const struct setting *setting, void *base, const char *text, size_t size)
{
    bool optional = setting->kind == SETTING_FILE || setting->kind == SETTING_NETWORKS ||
                    setting->kind == SETTING_NAMES;
    size_t room = optional || setting->kind == SETTING_PATH || setting->kind == SETTING_DATABASE
                      ? OPTIONS_PATH_MAX
                      : OPTIONS_NAME_MAX;
    char copy[OPTIONS_PATH_MAX];

    if ((size == 0 && !optional) || size >= room || memchr(text, '\0', size) != NULL)
        return refuse(setting, text, size);
    memcpy(copy, text, size);
    copy[size] = '\0';
    if (!text_is_good(setting->kind, copy))
        return refuse(setting, text, size);
    memcpy((char *)base + setting->offset, copy, size + 1);
    return ERR_OK;
}

static enum err parse_word(const struct setting *setting, void *base, const char *text, size_t size)
{
    static const char *const switches[] = {"false", "true", "no", "yes", "off", "on"};
    char word[8] = "";
    enum encoding encoding;
    enum log_level level;

    if (size < sizeof word && memchr(text, '\0', size) == NULL)
        memcpy(word, text, size);
    if (setting->kind == SETTING_LEVEL && log_line_parse_level(word, &level)) {
        memcpy((char *)base + setting->offset, &level, sizeof level);
        return ERR_OK;
    }
    if (setting->kind == SETTING_ENCODING &&
        encoding_parse((struct slice){text, size}, &encoding)) {
        memcpy((char *)base + setting->offset, &encoding, sizeof encoding);
        return ERR_OK;
    }
    for (size_t i = 0; i < sizeof switches / sizeof *switches; i++) {
        bool on = i % 2 == 1;

        if (setting->kind != SETTING_SWITCH || strcasecmp(word, switches[i]) != 0)
            continue;
        memcpy((char *)base + setting->offset, &on, sizeof on);
        return ERR_OK;
    }
    if (setting->kind == SETTING_TLS &&
        (strcmp(word, "accept") == 0 || strcmp(word, "demand") == 0)) {
        bool demand = word[0] == 'd';

        memcpy((char *)base + setting->offset, &demand, sizeof demand);
        return ERR_OK;
    }
    return refuse(setting, text, size);
}

static bool is_retention(const struct setting *setting)
{
    return setting->kind == SETTING_AGE && (setting->offset == AT(databases.retention_ms) ||
                                            setting->offset == AT(databases.rejected_retention_ms));
}

enum err setting_check_new(const struct setting *setting, struct slice text)
{
    if (is_retention(setting) && amount_check_retention(text) != ERR_OK)
        return err_wrap(ERR_INVALID, "%s", setting->path);
    return ERR_OK;
}

/* Kept messages have a size limit, so they can do without an ambiguous period. Rows cannot. */
static void note_ambiguity(const struct setting *setting, struct options *options,
                           struct slice text)
{
    bool is_ambiguous = amount_check_retention(text) != ERR_OK;

    if (setting->offset == AT(databases.retention_ms))
        options->databases.retention_is_ambiguous = is_ambiguous;
    else if (is_ambiguous)
        options->databases.rejected_retention_ms = 0;
}

enum err setting_parse(const struct setting *setting, void *base, const char *text, size_t size)
{
    uint64_t value = 0;
    enum err err;

    if (setting_is_text(setting->kind))
        return parse_text(setting, base, text, size);
    switch (setting->kind) {
    case SETTING_SWITCH:
    case SETTING_LEVEL:
    case SETTING_ENCODING:
    case SETTING_TLS:
        return parse_word(setting, base, text, size);
    default:
        err = parse_number(setting, text, size, &value);
        if (err == ERR_OK)
            store_number(setting, base, value);
        if (err == ERR_OK && is_retention(setting))
            note_ambiguity(setting, base, (struct slice){text, size});
        return err;
    }
}

/* ---- Value to text ------------------------------------------------------------------------- */

/* Format a number with the largest unit that leaves it whole. */
static void format_number(const struct setting *setting, uint64_t value, char *out, size_t room)
{
    const struct unit *unit = units_of(setting->kind);

    if (value == 0 && unit != no_units) {
        (void)snprintf(out, room, "0");
        return;
    }
    while (value % unit->scale != 0)
        unit++; /* The loop ends, since the last unit has scale 1. */
    (void)snprintf(out, room, "%" PRIu64 "%s", value / unit->scale,
                   is_retention(setting) && strcmp(unit->name, "m") == 0 ? "min" : unit->name);
}

void setting_format(const struct setting *setting, const void *base, char *out, size_t room)
{
    const char *field = (const char *)base + setting->offset;
    uint64_t value = 0;

    if (setting_is_text(setting->kind)) {
        (void)snprintf(out, room, "%s", field);
        return;
    }
    /* It must stay ambiguous, or millrace config adopt would store it as minutes. */
    if (setting->kind == SETTING_AGE && setting->offset == AT(databases.retention_ms) &&
        ((const struct options *)base)->databases.retention_is_ambiguous) {
        (void)snprintf(out, room, "%" PRIu64 "m", *(const uint64_t *)(const void *)field / 60000);
        return;
    }
    switch (setting->kind) {
    case SETTING_TLS:
        (void)snprintf(out, room, "%s", *(const bool *)field ? "demand" : "accept");
        return;
    case SETTING_SWITCH:
        (void)snprintf(out, room, "%s", *(const bool *)field ? "true" : "false");
        return;
    case SETTING_LEVEL:
        (void)snprintf(out, room, "%s",
                       log_line_level_name(*(const enum log_level *)(const void *)field));
        return;
    case SETTING_ENCODING:
        (void)snprintf(out, room, "%s", encoding_name(*(const enum encoding *)(const void *)field));
        return;
    case SETTING_PORT:
        value = *(const uint16_t *)(const void *)field;
        break;
    case SETTING_NUMBER:
    case SETTING_SIZE:
    case SETTING_AGE:
        value = *(const uint64_t *)(const void *)field;
        break;
    default:
        value = *(const uint32_t *)(const void *)field;
        break;
    }
    format_number(setting, value, out, room);
}

void setting_range(const struct setting *setting, char *out, size_t room)
{
    char min[24], max[24];

    out[0] = '\0';
    if (setting->max == 0)
        return;
    format_number(setting, setting->min, min, sizeof min);
    format_number(setting, setting->max, max, sizeof max);
    (void)snprintf(out, room, "%s to %s", min, max);
}

void setting_format_public(const struct setting *setting, const void *base, char *out, size_t room)
{
    setting_format(setting, base, out, room);
    /* A password may have any character, so it reaches to the last '@' before the next URL. */
    for (char *at = out, *next; strstr(setting->path, "url") != NULL; at = next + strlen("://")) {
        char *last = NULL;

        next = strstr(at, "://");
        for (char *each = at + (*at != '\0'); *each != '\0' && (next == NULL || each < next);
             each++)
            last = *each == '@' ? each : last;
        if (last != NULL) {
            *at = '*';
            memmove(at + 1, last, strlen(last) + 1);
        }
        if ((next = strstr(at, "://")) == NULL)
            return;
    }
}

void setting_print_text(const char *text, FILE *out)
{
    (void)fputc('"', out);
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        bool is_break = at[0] == 0xe2 && at[1] == 0x80 && (at[2] & 0xfe) == 0xa8;

        /* YAML does not allow these characters, or takes them for line breaks. */
        if (is_break || (at[0] == 0xef && at[1] == 0xbf && (at[2] & 0xfe) == 0xbe)) {
            (void)fprintf(out, "\\u%04x", (is_break ? 0x2028u : 0xfffeu) | (at[2] & 1u));
            at += 2;
        } else if (at[0] == 0x7f || (at[0] == 0xc2 && (at[1] & 0xe0) == 0x80)) {
            at += at[0] == 0xc2;
            (void)fprintf(out, "\\x%02x", *at);
        } else {
            (void)fprintf(out, *at == '"' || *at == '\\' ? "\\%c" : "%c", *at);
        }
    }
    (void)fputc('"', out);
}

void setting_print(const struct setting *setting, const void *base, FILE *out)
{
    char text[SETTING_TEXT_MAX];

    setting_format_public(setting, base, text, sizeof text);
    if (setting_is_text(setting->kind))
        setting_print_text(text, out);
    else
        (void)fputs(text, out);
}
