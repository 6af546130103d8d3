#include "node/rollups/compute/rollup_tables.h"

#include <stdio.h>

#include "storage/text/quote.h"

/* The names must leave space for the cause and its remedy. */
enum { NAMES_SIZE_MAX = QUOTE_MAX + 16 };

static void copy_name(char to[NAME_SIZE_MAX + 1], const char *name)
{
    (void)snprintf(to, NAME_SIZE_MAX + 1, "%s", name);
}

static bool is_left_out(const struct rollup_tables *self, const char *table)
{
    for (uint32_t i = 0; i < self->left_out_count; i++) {
        if (strcmp(self->left_out[i], table) == 0)
            return true;
    }
    return false;
}

static bool leave_out(struct rollup_tables *self, const char *table, enum err err)
{
    if (self->left_out_count == ROLLUP_TABLES_LEFT_OUT_MAX)
        return false;
    if (self->left_out_count == 0)
        err_save(&self->error, err);
    copy_name(self->left_out[self->left_out_count++], table);
    return true;
}

static bool is_wanted(const struct rollup_tables *self, const struct continuous_query *query,
                      const struct job_table *table)
{
    return continuous_query_reads(query, slice_from_text(table->name)) &&
           !is_left_out(self, table->name);
}

enum err rollup_tables_check(struct rollup_tables *self, const struct continuous_query *query,
                             const struct job_schema *schema)
{
    uint32_t count;
    const struct job_table *tables = job_schema_tables(schema, query->stored.source.data, &count);

    for (uint32_t i = 0; i < count; i++) {
        enum err err = continuous_query_check_table(query, &tables[i]);

        if (err != ERR_OK && is_wanted(self, query, &tables[i]) &&
            !leave_out(self, tables[i].name, err))
            return err;
    }
    return ERR_OK;
}

/* ---- Attempts -------------------------------------------------------------------------------- */

void rollup_tables_choose(struct rollup_tables *self, const struct continuous_query *query,
                          const struct job_schema *schema)
{
    uint32_t count;
    const struct job_table *tables = job_schema_tables(schema, query->stored.source.data, &count);
    const char *last = "";

    self->first[0] = self->last[0] = '\0';
    self->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(tables[i].name, self->done) <= 0 || !is_wanted(self, query, &tables[i]))
            continue;
        if (self->width > 0 && self->count == self->width) {
            copy_name(self->last, last);
            return;
        }
        last = tables[i].name;
        if (self->count++ == 0)
            copy_name(self->first, last);
    }
}

bool rollup_tables_has(const struct rollup_tables *self, const char *table)
{
    return strcmp(table, self->done) > 0 &&
           (self->last[0] == '\0' || strcmp(table, self->last) <= 0) && !is_left_out(self, table);
}

bool rollup_tables_advance(struct rollup_tables *self)
{
    if (self->last[0] == '\0') {
        rollup_tables_rewind(self);
        return false;
    }
    memcpy(self->done, self->last, sizeof self->done);
    return true;
}

bool rollup_tables_fail(struct rollup_tables *self, enum err err)
{
    /* A width of 0 follows a single table, so the others are tried together again. */
    self->width = self->count / 2;
    return self->count > 1 || (self->count == 1 && leave_out(self, self->first, err));
}

void rollup_tables_rewind(struct rollup_tables *self)
{
    self->done[0] = '\0';
    self->width = 0;
}

/* ---- The report ------------------------------------------------------------------------------ */

void rollup_tables_end(struct rollup_tables *self, struct err_note *error)
{
    char names[NAMES_SIZE_MAX + 32] = "";
    uint32_t count = self->left_out_count, named = 0;
    size_t size = 0;

    rollup_tables_rewind(self);
    self->left_out_count = 0;
    for (; named < count; named++) {
        struct quote name = quote(slice_from_text(self->left_out[named]));

        if (size + strlen(name.text) + sizeof ", \"\"" > NAMES_SIZE_MAX)
            break;
        size += (size_t)snprintf(names + size, sizeof names - size, "%s\"%s\"",
                                 named > 0 ? ", " : "", name.text);
    }
    if (named < count)
        (void)snprintf(names + size, sizeof names - size, " and %u more", count - named);
    if (count > 0)
        err_save(error, err_wrap(err_restore(&self->error), "left out table%s %s",
                                 count > 1 ? "s" : "", names));
}
