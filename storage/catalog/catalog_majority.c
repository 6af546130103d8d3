#include "storage/catalog/catalog_majority.h"

#include "storage/catalog/catalog_parts.h"
#include "storage/catalog/catalog_tables.h"

static bool has_nearly_all(const struct catalog_view *view, uint32_t table)
{
    uint32_t at = catalog_view_table_position(view, table), own, others;

    if (at == CATALOG_NONE)
        return false;
    own = catalog_tables_at(view->parts->tables, at)->series;
    others = catalog_series(view->catalog) - own;
    return others <= CATALOG_MAJORITY_OTHERS_MAX && others < own;
}

static void add_series(struct catalog_majority *majority, const struct catalog_view *view,
                       uint32_t steps)
{
    uint32_t at = catalog_view_seek(view, majority->end);

    for (; at < view->series && steps > 0; at++, steps--) {
        uint32_t id = catalog_view_id(view, at);

        if (catalog_view_table(view, id) != majority->table &&
            !catalog_view_is_forgotten(view, at)) {
            if (majority->other_count == CATALOG_MAJORITY_OTHERS_MAX) {
                /* Forgotten series fill the list. The next pass leaves them out. */
                *majority = (struct catalog_majority){.table = majority->table};
                return;
            }
            majority->others[majority->other_count++] = id;
        }
        majority->end = id + 1;
    }
}

bool catalog_majority_extend(struct catalog_majority *majority, const struct catalog *catalog,
                             uint32_t table, uint32_t steps)
{
    struct catalog_view view = catalog_view(catalog);

    if (has_nearly_all(&view, table)) {
        if (majority->table != table)
            *majority = (struct catalog_majority){.table = table};
        add_series(majority, &view, steps);
    }
    catalog_view_fini(&view);
    return majority->table == table;
}
