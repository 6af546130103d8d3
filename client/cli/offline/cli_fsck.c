/*
 * cli_fsck.c - `millrace fsck`: verify the data directory of a node that does not run.
 *
 * Everything is read on a dry disk, so nothing is changed, not even what a start would tidy up. The
 * node's lock is held meanwhile: a node that is started now says that the directory is in use.
 */
#include "client/cli/offline/cli_fsck.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_progress.h"
#include "client/cli/offline/cli_damage.h"
#include "client/cli/offline/cli_offline.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/output/cli_print.h"
#include "storage/base/bytes.h"
#include "storage/block/block_reader.h"
#include "storage/block/entry.h"
#include "storage/disk/dry_disk.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/text/plural.h"
#include "storage/verify/shard_check.h"

static const char usage[] =
    "millrace fsck [--json] DIR      verify the data directory of a stopped node\n"
    "\n"
    "Checks the manifests, catalogs and schema, every segment in full (like `millrace segment\n"
    "verify`), the log (with the checks that run at startup), and their consistency with each\n"
    "other. Also finds unreferenced files. Prints one line per fault on standard output, then a\n"
    "summary, which counts the rows of the segments and of the log. Changes nothing.\n"
    "\n"
    "  --json            print the faults and the summary as JSON\n"
    "\n"
    "Examples\n"
    "  millrace fsck /var/lib/millrace\n"
    "  millrace fsck --json /var/lib/millrace | jq '.faults[].file'\n"
    "\n"
    "Exit codes: 0 no faults, 1 corrupt or cannot be checked, 2 usage error\n";

static const char advice[] =
    "What to do: start the node. It repairs segments and catalogs from other nodes and manifests\n"
    "from their copies, and fetches all missing data if its log is corrupt. A single node has no\n"
    "replica to repair from: keep its directory, and see docs/operate/repair.md to salvage the\n"
    "intact data.\n";

enum {
    PATH_SIZE = 4096,
    SHARDS_MAX = 4096,
    EPOCH_SIZE_MAX = 64,
};

struct fsck {
    const struct disk *disk;
    const char *dir;
    struct cli_damage printer;
    uint32_t shards; /* One more than the highest number of a shard's folder. */
    bool has_shard[SHARDS_MAX];
    struct shard_check found[SHARDS_MAX];
    uint64_t schema_index; /* The last log index that the saved schema covers. */
    bool schema_damaged;
    struct site_map map; /* Version 0: there is none, so the node has every shard. */
    struct cli_fsck_log log;
    _Atomic uint64_t bytes_read; /* The log is read ahead by a thread of its own. */
};

static struct fsck fsck; /* Static, since it is large and there is only one in a process. */

static void path_of(const char *name, char ret_path[PATH_SIZE])
{
    (void)snprintf(ret_path, PATH_SIZE, "%s/%s", fsck.dir, name);
}

/* ---- The directory's own files ------------------------------------------------------------- */

/* Lock the data directory. A missing lock file is not created. -1: that failed, and a message said
 * why. */
static int lock(void)
{
    char path[PATH_SIZE];
    int fd;

    path_of("lock", path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return cli_error("fsck", -1, "%s: %s: is this the data directory of a node?", path,
                         strerror(errno));
    /* A shared lock keeps a node out too, and NFS grants no other on a file that is only read. */
    if (flock(fd, LOCK_SH | LOCK_NB) != 0) {
        (void)close(fd);
        return cli_error("fsck", -1, "%s is in use by a running node: stop it first", fsck.dir);
    }
    return fd;
}

static void check_epoch(void)
{
    char path[PATH_SIZE], text[EPOCH_SIZE_MAX + 1] = "", *end;
    uint8_t *bytes;
    size_t size;
    unsigned long epoch;
    enum err err;

    path_of("epoch", path);
    err = disk_read_all(fsck.disk, path, EPOCH_SIZE_MAX, &bytes, &size);
    if (err == ERR_NOT_FOUND)
        return; /* This node was never started. */
    if (err != ERR_OK) {
        damage_report_error(&fsck.printer.sink, path);
        return;
    }
    memcpy(text, bytes, size);
    free(bytes);
    epoch = strtoul(text, &end, 10);
    if (end == text || epoch == 0 || epoch >= UINT32_MAX)
        damage_report(
            &fsck.printer.sink, path, 0,
            "invalid start counter: replace it with a number larger than any previous value");
}

static void check_schema(void)
{
    struct meta_state state;
    enum err err = meta_state_load(fsck.disk, fsck.dir, &state);

    if (err == ERR_NOT_FOUND)
        return; /* Nothing was saved yet, so the log has everything. */
    if (err != ERR_OK) {
        damage_report_error(&fsck.printer.sink, NULL);
        fsck.schema_damaged = true;
        return;
    }
    fsck.schema_index = state.applied;
    fsck.map = state.site;
    meta_state_fini(&state);
    /* The next start would mend one bad copy. It is reported all the same. */
    if (twin_verify(fsck.disk, fsck.dir, META_FILE, META_FILE_MAX, meta_check) != ERR_OK)
        damage_report_error(&fsck.printer.sink, NULL);
}

/* ---- Shards -------------------------------------------------------------------------------- */

static void find_shard(void *arg, const char *name)
{
    static const char prefix[] = "shard-";
    uint64_t number;

    (void)arg;
    if (strncmp(name, prefix, strlen(prefix)) != 0 ||
        !cli_number(name + strlen(prefix), 0, SHARDS_MAX - 1, &number))
        return;
    fsck.has_shard[number] = true;
    if (number >= fsck.shards)
        fsck.shards = (uint32_t)number + 1;
}

/* Whether the node should have no store of a shard, or is only receiving or deleting one. */
static bool is_absent(uint32_t shard)
{
    const struct site_node *node = site_map_node(&fsck.map, fsck.log.node);
    const struct cli_fsck_group *group = fsck.log.good ? &fsck.log.groups[shard + 1] : NULL;

    if (group == NULL)
        return fsck.map.version != 0;
    /* An arbiter has a log but no store. Its backup has the stores that were fetched for it. */
    return (node != NULL && node->arbiter && !fsck.has_shard[shard]) ||
           (group->last == 0 && (group->dropped || fsck.map.version != 0));
}

static enum err check_shards(void)
{
    enum err err = fsck.disk->list(fsck.disk->ctx, fsck.dir, find_shard, NULL);

    if (fsck.log.group_count > fsck.shards + 1)
        fsck.shards = fsck.log.group_count - 1; /* The folder of the last shard may be missing. */
    for (uint32_t i = 0; i < fsck.shards && err == ERR_OK; i++) {
        char name[32], path[PATH_SIZE];

        (void)snprintf(name, sizeof name, "shard-%" PRIu32, i);
        path_of(name, path);
        if (fsck.has_shard[i])
            err = shard_check_run(fsck.disk, path, i, &fsck.printer.sink, &fsck.found[i]);
        else if (!is_absent(i))
            damage_report(&fsck.printer.sink, path, DAMAGE_NOWHERE,
                          "the shard's directory is missing");
    }
    return err;
}

/* ---- The log, and what it says of the rest ------------------------------------------------- */

/* The state in a file covers the entries up to `index`. The log has to continue from there, or the
 * node would not start: group_start.c checks the same. */
static void check_join(const char *name, uint32_t group, uint64_t index)
{
    const struct cli_fsck_group *own = &fsck.log.groups[group];
    char path[PATH_SIZE];

    path_of(name, path);
    /* No file holds entry 1, the first configuration. */
    if ((index < own->snapshot && own->snapshot > 1) || index > own->last)
        damage_report(&fsck.printer.sink, path, DAMAGE_NOWHERE,
                      "it covers the log up to index %" PRIu64 ", but the log has %" PRIu64
                      " to %" PRIu64 " of group %" PRIu32 ": one of the two is a stale copy",
                      index, own->snapshot + 1, own->last, group);
}

static enum err check_log(void)
{
    char path[PATH_SIZE];

    path_of("log", path);
    return cli_fsck_log_check(fsck.disk, path, SHARDS_MAX + 1, &fsck.printer.sink, &fsck.log);
}

static void check_joins(void)
{
    if (!fsck.log.good)
        return;
    if (!fsck.schema_damaged)
        check_join(META_FILE, 0, fsck.schema_index);
    for (uint32_t i = 0; i < fsck.shards; i++) {
        char name[64];

        (void)snprintf(name, sizeof name, "shard-%" PRIu32 "/manifest.mrm", i);
        if (fsck.found[i].knows_sealed && !is_absent(i))
            check_join(name, i + 1, fsck.found[i].sealed_index);
    }
}

/* Add a block that no segment has yet to the totals of its shard. Series are numbered from 0. */
static enum err count_entry(void *arg, uint32_t group, uint64_t index, struct buf *command)
{
    struct shard_check *found = group > 0 ? &fsck.found[group - 1] : NULL;
    struct entry_header header;
    struct block_view view;

    (void)arg;
    if (found == NULL || command == NULL || !found->knows_sealed || index <= found->sealed_index ||
        entry_check(command->bytes, command->size, &header) != ERR_OK ||
        header.kind != ENTRY_BLOCK ||
        block_view(command->bytes + sizeof header, command->size - sizeof header, false, &view) !=
            ERR_OK)
        return ERR_OK;
    found->rows += view.header.rows;
    found->points += view.header.points;
    if (view.header.fresh > 0 && block_view_id_max(&view) >= found->series)
        found->series = block_view_id_max(&view) + 1;
    return ERR_OK;
}

static enum err count_log(void)
{
    char path[PATH_SIZE];

    path_of("log", path);
    return fsck.log.good ? cli_fsck_log_each(fsck.disk, path, &fsck.log, count_entry, NULL)
                         : ERR_OK;
}

/* ---- The command --------------------------------------------------------------------------- */

static bool is_held(uint32_t shard)
{
    return !is_absent(shard) || (fsck.has_shard[shard] && !fsck.log.good);
}

static void print_shard_ids(void)
{
    const char *separator = "";

    printf(", \"shard_ids\": [");
    for (uint32_t i = 0; i < fsck.shards; i++) {
        if (is_held(i)) {
            printf("%s%" PRIu32, separator, i);
            separator = ", ";
        }
    }
    printf("], \"site_shards\": %" PRIu32,
           fsck.map.version != 0 ? fsck.map.group_count - 1 : fsck.shards);
}

static void print_summary(bool json)
{
    const struct damage_sink *sink = &fsck.printer.sink;
    struct shard_check all = {0};
    uint64_t series = 0;
    uint32_t shards = 0;
    char of[32] = "";

    for (uint32_t i = 0; i < fsck.shards; i++) {
        shards += is_held(i);
        all.segments += fsck.found[i].segments;
        all.segment_bytes += fsck.found[i].segment_bytes;
        all.rows += fsck.found[i].rows;
        all.points += fsck.found[i].points;
        series += fsck.found[i].series;
    }
    if (fsck.map.version != 0 && shards + 1 < fsck.map.group_count)
        (void)snprintf(of, sizeof of, " of %" PRIu32, fsck.map.group_count - 1);
    if (json) {
        printf("%s],\n \"dir\": ", sink->count + sink->notes > 0 ? "\n" : "");
        cli_print_json_string(stdout, fsck.dir, strlen(fsck.dir));
        print_shard_ids();
        printf(", \"shards\": %" PRIu32 ", \"segments\": %" PRIu32 ", \"segment_bytes\": %" PRIu64
               ", \"rows\": %" PRIu64 ", \"values\": %" PRIu64 ", \"series\": %" PRIu64
               ", \"log_records\": %" PRIu64 ", \"good\": %s}\n",
               shards, all.segments, all.segment_bytes, all.rows, all.points, series,
               fsck.log.records, sink->count == 0 ? "true" : "false");
    } else {
        printf("%s: %" PRIu32 "%s shard%s, %s of %" PRIu64 " bytes, %s and %s, %" PRIu64
               " series, %s in the log: %s\n",
               fsck.dir, shards, of, shards == 1 && *of == '\0' ? "" : "s",
               plural(all.segments, "segment").text, all.segment_bytes,
               plural(all.rows, "row").text, plural(all.points, "value").text, series,
               plural(fsck.log.records, "record").text, sink->count == 0 ? "good" : "damaged");
    }
    if (!json && sink->count > 0)
        fprintf(stderr, "%s. %s", plural(sink->count, "fault").text, advice);
}

static enum err read_and_show(struct file *file, uint64_t offset, void *bytes, size_t size)
{
    cli_progress_show(atomic_fetch_add(&fsck.bytes_read, size) + size, 0);
    return disk_system()->read(file, offset, bytes, size);
}

int cli_fsck_run(const char *dir, bool json)
{
    struct disk watched = *disk_system();
    struct dry_disk dry;
    enum err err;
    int fd;

    watched.read = read_and_show;
    fsck.disk = dry_disk_init(&dry, &watched);
    fsck.dir = dir;
    fd = lock();
    if (fd < 0)
        return CLI_FAILED;
    cli_damage_init(&fsck.printer, stdout, json);
    fputs(json ? "{\"faults\": [" : "", stdout);
    if (!json || !isatty(STDOUT_FILENO)) /* JSON leaves its lines open. */
        cli_progress_start("fsck", "", 0);
    check_epoch();
    check_schema();
    err = check_log();
    if (err == ERR_OK)
        err = check_shards();
    if (err == ERR_OK)
        err = count_log();
    cli_progress_stop();
    if (err == ERR_OK) {
        check_joins();
        print_summary(json);
    }
    if (err != ERR_OK && json)
        puts("], \"good\": false}");
    if (err != ERR_OK)
        cli_error("fsck", 0, "%s: %s", err_name(err), err_detail());
    cli_fsck_log_fini(&fsck.log);
    (void)close(fd);
    return err == ERR_OK && fsck.printer.sink.count == 0 ? CLI_OK : CLI_FAILED;
}

int cli_fsck(int argc, char **argv)
{
    bool json = false;
    const struct cli_option options[] = {{"json", .flag = &json}, {0}};
    int code = cli_option_parse("fsck", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc != 1)
        return cli_usage("fsck", "expected one DIR");
    return cli_fsck_run(argv[0], json);
}
