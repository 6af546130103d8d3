#include "node/query/metric_names/metric_unknown.h"

#include <stdio.h>

#include "node/query/metric_names/metric_name.h"
#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

enum { SHOWN_MAX = 80 };

struct search {
    struct nearest_name nearest;
    char meant[SHOWN_MAX + 1];     /* The nearest name so far, or "". */
    const struct job_table *table; /* That of `field`. */
    const char *field;             /* A string field that has the name, or NULL. */
};

static void try_field(struct search *search, const struct metric_scope *scope,
                      const struct job_table *table, const struct job_field *field)
{
    struct slice typed = search->nearest.typed;
    struct metric_names names;
    bool is_nearer;

    metric_name_of(slice_from_text(table->name), slice_from_text(field->name), scope->plain_tables,
                   &names);
    if (field->type == FIELD_STRING) {
        if (slice_is(typed, names.own) || slice_is(typed, names.converted)) {
            search->table = table;
            search->field = field->name;
        }
        return;
    }
    if (strlen(names.converted) > SHOWN_MAX)
        return;
    /* A user who sees the field in a table often leaves out the table. */
    is_nearer = nearest_name_offer(&search->nearest, slice_from_text(names.converted));
    if (strcmp(field->name, REMOTE_WRITE_FIELD) != 0)
        is_nearer |= nearest_name_offer(&search->nearest, slice_from_text(field->name));
    if (is_nearer)
        memcpy(search->meant, names.converted, strlen(names.converted) + 1);
}

void metric_unknown_describe(const struct job_schema *schema, const struct metric_scope *scope,
                             const char *name, char text[ERR_DETAIL_MAX])
{
    struct search search = {.nearest = nearest_name_of(slice_from_text(name))};
    uint32_t count = 0;
    const struct job_table *tables = job_schema_tables(schema, scope->database, &count);
    int size;

    for (uint32_t t = 0; t < count; t++) {
        for (uint32_t i = 0; i < tables[t].field_count; i++)
            try_field(&search, scope, &tables[t], &tables[t].fields[i]);
    }
    /* The name is right, so only the same table can have what was meant. */
    if (search.field != NULL) {
        search = (struct search){.nearest = nearest_name_of(search.nearest.typed),
                                 .table = search.table,
                                 .field = search.field};
        for (uint32_t i = 0; i < search.table->field_count; i++)
            try_field(&search, scope, search.table, &search.table->fields[i]);
    }
    if (search.field != NULL)
        size = snprintf(text, ERR_DETAIL_MAX,
                        "\"%s\" is the string field \"%s\" of table \"%s\", but PromQL reads only "
                        "numbers",
                        quote(search.nearest.typed).text, quote(slice_from_text(search.field)).text,
                        quote(slice_from_text(search.table->name)).text);
    else
        size = snprintf(text, ERR_DETAIL_MAX, "no metric is named \"%s\"",
                        quote(search.nearest.typed).text);
    if (search.meant[0] != '\0' && size > 0 && size < ERR_DETAIL_MAX)
        (void)snprintf(text + size, (size_t)(ERR_DETAIL_MAX - size), "; did you mean \"%s\"?",
                       search.meant);
}
