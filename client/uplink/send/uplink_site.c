#include "client/uplink/send/uplink_site.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/protocol/level.h"
#include "client/lib/client_policy.h"
#include "client/lib/query.h"
#include "client/uplink/uplink_record.h"
#include "storage/base/clk.h"

/* A request for a mark has to outlast an election. A page may have to scan a lot for its rows. */
enum { MARK_TIMEOUT_MS = 5000, QUERY_TIMEOUT_MS = 20000 };

static struct uplink_site *site_of(struct uplink_source *source)
{
    return (struct uplink_site *)source;
}

static enum err note(struct uplink_source *source, enum err err)
{
    if (err != ERR_TIMEOUT && err != ERR_UNAVAILABLE)
        site_of(source)->responded_ns = clk_now_ns();
    return err;
}

static struct uplink_clock read_clock(struct uplink_source *source)
{
    int64_t site_ns = clk_wall_ns() + site_of(source)->offset_ns;

    return (struct uplink_clock){clk_now_ns(), site_ns > 0 ? site_ns : 0};
}

static enum err call_mark(struct uplink_source *source, const struct mark_request *request,
                          struct mark_reply *reply)
{
    struct uplink_site *site = site_of(source);

    return note(source, mark_call_within(site->m, &site->continuity, request, reply));
}

static enum err read_tables(struct uplink_source *source, const struct changes_range *range,
                            struct changes_tables *tables)
{
    struct changes_range timed = *range;

    timed.timeout_ms = QUERY_TIMEOUT_MS;
    timed.continuity = &site_of(source)->continuity;
    return note(source, changes_reader_tables(site_of(source)->m, &timed, tables));
}

static enum err read_page(struct uplink_source *source, const struct changes_range *range,
                          const struct changes_page *page, struct query_place *place)
{
    struct changes_range timed = *range;

    timed.timeout_ms = QUERY_TIMEOUT_MS;
    timed.continuity = &site_of(source)->continuity;
    return note(source, changes_reader_page(site_of(source)->m, &timed, page, place));
}

static enum err call_registry(struct uplink_source *source, const struct registry_request *request,
                              struct bytes *response)
{
    return note(source, uplink_record_call(site_of(source)->m, request, response));
}

enum err uplink_site_open(struct uplink_site *site, const struct local_site *nodes,
                          const char *database)
{
    static const struct uplink_source_ops ops = {read_clock, call_mark, read_tables, read_page,
                                                 call_registry};
    struct millrace_options options = {.timeout_ms = MARK_TIMEOUT_MS};
    uint64_t history[2];
    enum err err;

    *site = (struct uplink_site){.responded_ns = clk_now_ns()};
    err = local_site_open(nodes, &options, &site->m);
    if (err != ERR_OK)
        return err;
    atomic_store_explicit(&site->m->io->keeps_era, true, memory_order_relaxed);
    err = client_policy_resolve(site->m, database, &site->storage);
    if (err != ERR_OK) {
        struct err_note why;

        err_save(&why, err);
        uplink_site_close(site);
        return err_restore(&why);
    }
    history[0] = site->m->io->cluster; /* It is constant once the client is open. */
    history[1] = atomic_load_explicit(&site->m->io->site_era, memory_order_relaxed);
    site->source = (struct uplink_source){&ops,
                                          site->storage.text,
                                          io_shards(site->m->io),
                                          key_hash(history, sizeof history) | 1,
                                          site->host,
                                          false};
    uplink_site_note_level(site,
                           atomic_load_explicit(&site->m->io->site_level, memory_order_relaxed));
    if (gethostname(site->host, sizeof site->host - 1) != 0)
        (void)snprintf(site->host, sizeof site->host, "gateway");
    return ERR_OK;
}

void uplink_site_note_level(struct uplink_site *site, uint32_t level)
{
    site->source.has_journals |= level >= LEVEL_RECEIPTS;
}

void uplink_site_close(struct uplink_site *site)
{
    (void)millrace_close(site->m);
    site->m = NULL;
}

bool uplink_site_has_moved(struct uplink_site *site, const char *database)
{
    struct policy_storage storage;

    return client_policy_resolve(site->m, database, &storage) == ERR_OK &&
           strcmp(storage.text, site->storage.text) != 0;
}
