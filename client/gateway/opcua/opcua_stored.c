#include "client/gateway/opcua/opcua_stored.h"

#include <stdlib.h>

#include "storage/base/key_index.h"

void opcua_stored_fini(struct opcua_stored *stored)
{
    free(stored->rows);
    *stored = (struct opcua_stored){0};
}

enum err opcua_stored_add(struct opcua_stored *stored, struct opcua_stored_row row)
{
    if (stored->count == OPCUA_STORED_MAX ||
        !ARRAY_GROW(stored->rows, stored->capacity, stored->count, 64))
        return err_set(ERR_NO_MEMORY, "no memory for the last row of each series");
    stored->rows[stored->count++] = row;
    stored->is_sorted = false;
    return ERR_OK;
}

static int compare_paths(const void *left, const void *right)
{
    const struct opcua_stored_row *a = left, *b = right;

    return (a->path > b->path) - (a->path < b->path);
}

/* A path has several series if its tags have changed. Only the newest row remains. */
static void sort(struct opcua_stored *stored)
{
    uint32_t last = 0;

    qsort(stored->rows, stored->count, sizeof *stored->rows, compare_paths);
    for (uint32_t i = 1; i < stored->count; i++) {
        if (stored->rows[i].path != stored->rows[last].path)
            stored->rows[++last] = stored->rows[i];
        else if (stored->rows[i].time_ns > stored->rows[last].time_ns)
            stored->rows[last] = stored->rows[i];
    }
    stored->count = last + 1;
    stored->is_sorted = true;
}

const struct opcua_stored_row *opcua_stored_find(struct opcua_stored *stored, struct slice path)
{
    struct opcua_stored_row key = {.path = key_hash(path.data, path.size)};

    if (stored->count == 0)
        return NULL;
    if (!stored->is_sorted)
        sort(stored);
    return bsearch(&key, stored->rows, stored->count, sizeof key, compare_paths);
}
