#include "node/site/fleet/fleet_table.h"

#include <stdlib.h>
#include <string.h>

#include "node/settings/fleet_patience.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum {
    HOUR_MS = 3600 * 1000,
    PAUSE_MS_MAX = HOUR_MS / 2,
    SITES_PER_HOUR = 1024, /* The times of contact are stored an hour later for so many sites. */
    PATIENCES_TO_RECONNECT = 3, /* A short patience also shortens a new leader's wait. */
};

void fleet_table_fini(struct fleet_table *table)
{
    for (uint32_t i = 0; i < table->count; i++)
        bytes_fini(&table->sites[i].summary);
    free(table->sites);
    access_fini(&table->clients);
    *table = (struct fleet_table){0};
}

struct slice fleet_table_name(const struct fleet_site *site)
{
    struct slice tag =
        site->source != NULL ? site->source->tag : slice_from_text(site->client->tag);
    const char *equals = tag.size > 0 ? memchr(tag.data, '=', tag.size) : NULL;

    if (equals == NULL)
        return site->source != NULL ? site->source->host : tag;
    return (struct slice){equals + 1, tag.size - (size_t)(equals + 1 - tag.data)};
}

/* The ID is the first member of a row. */
static struct fleet_site *find(const struct fleet_table *table, uint32_t count, uint64_t id)
{
    return count == 0 ? NULL
                      : bsearch(&id, table->sites, count, sizeof *table->sites, array_compare_u64);
}

static int64_t quiet_ms_of(const struct fleet_site *site, uint64_t now_ms)
{
    return fleet_table_is_connected(site, now_ms) ? 0 : (int64_t)now_ms - site->heard_ms;
}

static void set_version(struct fleet_site *site, struct slice version)
{
    if (slice_equal(version, (struct slice){site->version, site->version_size}))
        return;
    site->version_size = (uint8_t)version.size;
    if (version.size > 0)
        memcpy(site->version, version.data, version.size);
    site->stored.is_current = false;
}

/* ---- The record ---------------------------------------------------------------------------- */

static void mark_stored(struct fleet_site *site, uint64_t now_ms)
{
    site->stored.contact_s = site->contact_s;
    site->stored.quiet_ms = quiet_ms_of(site, now_ms);
    site->stored.is_silent = site->is_silent;
    site->stored.is_current = true;
}

static enum err take_site(struct fleet_table *table, struct reader *reader, uint64_t now_ms)
{
    struct fleet_site site = {.id = reader_u64(reader)};
    struct slice version;

    site.counter = reader_varint(reader);
    site.contact_s = (int64_t)(reader_varint(reader) & INT64_MAX);
    site.heard_ms = (int64_t)now_ms - (int64_t)reader_u32(reader) * 1000;
    site.is_silent = reader_bool(reader);
    version = reader_slice(reader, FLEET_WORD_MAX);
    if (reader->bad || table->count == REGISTRY_SOURCES_MAX ||
        (table->count > 0 && site.id <= table->sites[table->count - 1].id))
        return err_set(ERR_CORRUPT, "site %u in the record of the fleet is corrupt", table->count);
    if (!ARRAY_GROW(table->sites, table->capacity, table->count, 16))
        return err_set(ERR_NO_MEMORY, "no memory for the sites of the fleet");
    set_version(&site, version);
    mark_stored(&site, now_ms);
    table->sites[table->count++] = site;
    return ERR_OK;
}

enum err fleet_table_start(struct fleet_table *table, struct slice record, uint64_t now_ms)
{
    struct reader reader = reader_on(record.data, record.size);
    uint8_t version = record.size > 0 ? reader_u8(&reader) : FLEET_TABLE_VERSION;
    enum err err = ERR_OK;

    fleet_table_fini(table);
    if (version != FLEET_TABLE_VERSION)
        err = err_set(ERR_VERSION, "the record of the fleet has the unknown version %u", version);
    while (err == ERR_OK && reader_left(&reader) > 0)
        err = take_site(table, &reader, now_ms);
    if (err != ERR_OK)
        fleet_table_fini(table);
    table->started_ms = table->stored_ms = now_ms;
    return err;
}

void fleet_table_put_record(const struct fleet_table *table, uint64_t now_ms, struct bytes *out)
{
    bytes_put_u8(out, FLEET_TABLE_VERSION);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct fleet_site *site = &table->sites[i];

        bytes_put_u64(out, site->id);
        bytes_put_varint(out, site->counter);
        bytes_put_varint(out, (uint64_t)site->contact_s);
        bytes_put_u32(out, (uint32_t)min_i64(quiet_ms_of(site, now_ms) / 1000, UINT32_MAX));
        bytes_put_u8(out, site->is_silent);
        bytes_put_string(out, site->version, site->version_size);
    }
}

void fleet_table_stored(struct fleet_table *table, uint64_t now_ms)
{
    for (uint32_t i = 0; i < table->count; i++)
        mark_stored(&table->sites[i], now_ms);
    table->stored_ms = now_ms;
}

/* ---- Contacts ------------------------------------------------------------------------------ */

static void hear(struct fleet_site *site, uint64_t now_ms, int64_t contact_s)
{
    site->heard_ms = (int64_t)now_ms;
    site->is_silent = false;
    if (contact_s > 0)
        site->contact_s = contact_s;
}

/* One pass of fleet_table_follow(). */
struct update {
    struct fleet_table *table;
    uint32_t sorted;   /* The rows from before. New ones follow them. */
    uint32_t wanted;   /* The rows that have a source or a client. */
    struct bytes tags; /* Owned: the sorted hashes of the sources' tags. */
    uint64_t now_ms;
    enum err err;
};

/* Find a row, or add one whose silence begins now. NULL: there is no memory. */
static struct fleet_site *keep_row(struct update *update, uint64_t id)
{
    struct fleet_table *table = update->table;
    struct fleet_site *site = find(table, update->sorted, id);

    if (site != NULL)
        return site;
    if (!ARRAY_GROW(table->sites, table->capacity, table->count, 16)) {
        update->err = err_set(ERR_NO_MEMORY, "no memory for the sites of the fleet");
        return NULL;
    }
    table->sites[table->count] = (struct fleet_site){.id = id, .heard_ms = (int64_t)update->now_ms};
    return &table->sites[table->count++];
}

static void keep_source(struct update *update, const struct registry_source *source)
{
    uint32_t count = update->table->count;
    struct fleet_site *site = keep_row(update, source->id);

    if (site == NULL)
        return;
    if (update->table->count > count || site->counter != source->counter)
        hear(site, update->now_ms, source->seen_ns / NS_PER_S);
    site->counter = source->counter;
    site->source = source;
    update->wanted++;
}

/* A token without a creation time may have been used before uses were recorded. */
static bool is_expected(const struct update *update, const struct access_client *client)
{
    bool is_unused = client->token_count > 0 && text_starts_with(client->tag, "site=");
    uint64_t tag;

    for (uint32_t at = 0; at < client->token_count; at++)
        is_unused &= client->dates[at].created_s != 0 && client->dates[at].used_s == 0;
    if (!is_unused || update->tags.failed)
        return false;
    tag = key_hash(client->tag, strlen(client->tag));
    return update->tags.size == 0 ||
           bsearch(&tag, update->tags.data, update->tags.size / sizeof tag, sizeof tag,
                   array_compare_u64) == NULL;
}

static void keep_client(void *ctx, const void *item)
{
    struct update *update = ctx;
    const struct access_client *client = item;
    struct fleet_site *site;

    if (update->wanted >= REGISTRY_SOURCES_MAX || !is_expected(update, client))
        return;
    site = keep_row(update, key_hash(client->name, strlen(client->name)) | 1);
    if (site != NULL && site->source == NULL) {
        site->client = client;
        update->wanted++;
    }
}

/* A site may have a million clients, so only those of the rows and the changed ones are visited. */
static void keep_clients(struct update *update, const struct access *clients)
{
    struct fleet_table *table = update->table;

    if (update->tags.failed)
        update->err = err_set(ERR_NO_MEMORY, "no memory for the sites of the fleet");
    else if (update->tags.size > 0)
        qsort(update->tags.data, update->tags.size / sizeof(uint64_t), sizeof(uint64_t),
              array_compare_u64);
    for (uint32_t i = 0; i < update->sorted; i++) {
        const struct access_client *client = table->sites[i].client;

        table->sites[i].client = NULL;
        if (client != NULL && access_by_name(clients, slice_from_text(client->name)) == client)
            keep_client(update, client);
    }
    access_each_changed(clients, &table->clients, keep_client, update);
    access_fini(&table->clients);
    table->clients = access_share(clients);
}

enum err fleet_table_follow(struct fleet_table *table, const struct registry *registry,
                            const struct access *clients, uint64_t now_ms)
{
    struct update update = {table, table->count, .now_ms = now_ms};
    uint32_t kept = 0;

    for (uint32_t i = 0; i < table->count; i++)
        table->sites[i].source = NULL;
    for (uint32_t i = 0; i < registry->count; i++) {
        const struct registry_source *source = &registry->entries[i].source;

        if (source->tag.size > 0)
            bytes_put_u64(&update.tags, key_hash(source->tag.data, source->tag.size));
        if (source->state != REGISTRY_SUPERSEDED)
            keep_source(&update, source);
    }
    keep_clients(&update, clients);
    bytes_fini(&update.tags);
    if (table->count > update.sorted)
        qsort(table->sites, table->count, sizeof *table->sites, array_compare_u64);
    for (uint32_t i = 0; i < table->count; i++) {
        if (table->sites[i].source != NULL || table->sites[i].client != NULL)
            table->sites[kept++] = table->sites[i];
        else
            bytes_fini(&table->sites[i].summary);
    }
    table->count = kept;
    return update.err;
}

static void take_report(struct fleet_site *site, const struct fleet_report *report)
{
    struct fleet_summary summary;

    site->has_lag = true;
    site->lag_s = report->lag_s;
    site->backlog_rows = report->backlog_rows;
    if (report->summary.size == 0 || fleet_wire_get_summary(report->summary, &summary) != ERR_OK)
        return;
    if (summary.version.size > 0)
        set_version(site, summary.version);
    bytes_fini(&site->summary);
    bytes_put(&site->summary, report->summary.data, report->summary.size);
    if (site->summary.failed)
        bytes_fini(&site->summary);
}

void fleet_table_note(struct fleet_table *table, const struct fleet_contact *contact,
                      uint64_t now_ms, int64_t time_s)
{
    struct fleet_site *site = find(table, table->count, contact->id);

    /* A connection that its gateway has replaced may look alive for another minute. */
    if (site == NULL || site->source == NULL || site->source->nonce != contact->nonce)
        return;
    hear(site, now_ms, time_s - contact->quiet_s);
    site->connected_until_ms = now_ms + FLEET_TABLE_CONNECTED_MS;
    if (site->version_size == 0)
        set_version(site, contact->release);
    if (contact->reporting == FLEET_REPORTED)
        take_report(site, &contact->report);
}

/* ---- Silence ------------------------------------------------------------------------------- */

static void check_site(struct fleet_site *site, const struct options_fleet *options,
                       uint64_t led_ms, uint64_t now_ms)
{
    struct slice name = fleet_table_name(site);
    char text[REGISTRY_TAG_MAX + 1];

    /* A connected site needs no patience, and matching its name is most of the work. */
    site->patience_ms = 0;
    if (!fleet_table_is_connected(site, now_ms) && !fleet_table_is_refused(site)) {
        (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.data);
        site->patience_ms = fleet_patience_of(options, text);
    }
    site->is_silent = site->patience_ms != 0 &&
                      quiet_ms_of(site, now_ms) >= (int64_t)site->patience_ms &&
                      (site->is_silent || led_ms >= FLEET_TABLE_RECONNECT_MS ||
                       led_ms >= PATIENCES_TO_RECONNECT * site->patience_ms);
}

static bool has_news(const struct fleet_site *site, uint32_t sites, uint64_t now_ms)
{
    int64_t unstored_ms = quiet_ms_of(site, now_ms) - site->stored.quiet_ms;

    if (!site->stored.is_current || site->is_silent != site->stored.is_silent)
        return true;
    if (site->patience_ms != 0 && !site->is_silent &&
        unstored_ms >= (int64_t)min_u64(site->patience_ms / 4, HOUR_MS))
        return true;
    return llabs(site->contact_s - site->stored.contact_s) >=
           (int64_t)(HOUR_MS / 1000) * (1 + sites / SITES_PER_HOUR);
}

bool fleet_table_check(struct fleet_table *table, const struct options_fleet *options,
                       uint64_t now_ms)
{
    uint64_t pause_ms = min_u64(((uint64_t)table->count + 1) * 1000, PAUSE_MS_MAX);
    bool is_due = false;

    for (uint32_t i = 0; i < table->count; i++) {
        check_site(&table->sites[i], options, now_ms - table->started_ms, now_ms);
        is_due |= has_news(&table->sites[i], table->count, now_ms);
    }
    return is_due && now_ms - table->stored_ms >= pause_ms;
}
