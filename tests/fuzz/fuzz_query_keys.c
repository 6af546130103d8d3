/*
 * A list of tag values from a query. Each series that a shard looks up for it also meets the
 * condition, as a node that ignores the hint evaluates it.
 */
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/types.h"
#include "storage/catalog/pattern.h"
#include "storage/query/query_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void visit(void *pattern, struct slice key)
{
    struct key_parts parts;
    bool fits = false;

    if (pattern == NULL || key_parse(key.data, key.size, &parts) != 0)
        return;
    CHECK(pattern_test(pattern, parts.tags[0].value, &fits) == ERR_OK);
    CHECK(fits);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *list = strndup(size > 0 ? (const char *)data : "", size);
    struct query query = {.database = "db",
                          .table = "t",
                          .where = {{"a", list, QUERY_MATCHES}},
                          .where_count = 1,
                          .page.on = true};
    struct pattern *pattern = NULL;

    CHECK(list != NULL);
    query_keys_add_hint(&query);
    if (query_keys_each(&query, visit, NULL) && size <= QUERY_PATTERN_MAX) {
        CHECK(pattern_new(slice_from_text(list), PATTERN_WHOLE, "a", &pattern) == ERR_OK);
        CHECK(query_keys_each(&query, visit, pattern));
    }
    pattern_free(pattern);
    free(list);
    return 0;
}
