/*
 * centers_rig.h - what the tests of influxql_centers.c and influxql_remedy.c share.
 */
#ifndef TESTS_SUPPORT_CENTERS_RIG_H
#define TESTS_SUPPORT_CENTERS_RIG_H

#include <criterion/criterion.h>

#include "client/common/protocol/statement.h"
#include "client/common/protocol/uplink_destination.h"
#include "node/query/influxql/influxql.h"
#include "node/query/influxql/output/influxql_items.h"
#include "storage/base/clk.h"
#include "storage/block/mark_request.h"
#include "tests/support/query_rig.h"

#define CENTERS_NOW_NS (1000 * NS_PER_S)

/** Run statements in a database. Returns a line for each text of the response: its string cells,
 * tags and warnings, and its error. The result is valid until the next call. */
static inline const char *centers_run(struct query_rig *rig, const char *database, const char *text,
                                      query_rig_hook hook)
{
    static char lines[1 << 14];
    struct influxql_request request = {.text = slice_from_text(text),
                                       .database = slice_from_text(database),
                                       .style.form = &influxql_items_native};
    struct statement_item item;
    struct bytes out = {0};
    struct reader items;
    struct job *job;
    size_t size = 0;

    cr_assert_eq(influxql_new(&request, &job), ERR_OK, "%s: %s", text, err_detail());
    cr_assert_eq(query_rig_run_with(rig, job, CENTERS_NOW_NS, hook, NULL, &out), ERR_OK);
    items = reader_on(out.data, out.size);
    while (statement_get_item(&items, &item) == ERR_OK) {
        if (item.text.size == 0)
            continue;
        cr_assert_lt(size + item.text.size + 1, sizeof lines);
        memcpy(lines + size, item.text.data, item.text.size);
        size += item.text.size;
        lines[size++] = '\n';
    }
    lines[size] = '\0';
    bytes_fini(&out);
    return lines;
}

/** Give a database the uplink "hq". A NULL destination leaves that as it is. */
static inline void centers_add_uplink(struct query_rig *rig, const char *database, bool forwards,
                                      const struct uplink_destination *destination)
{
    struct mark mark = mark_initial(
        (struct mark_key){slice_from_text(database), MARK_UPLINK, slice_from_text("hq")});
    struct bytes state = {0};

    mark.version = MARK_VERSION_ANY;
    mark.wants_deletes = forwards;
    query_rig_mark(rig, &mark);
    if (destination == NULL)
        return;
    uplink_destination_put(destination, &state);
    query_rig_register(rig, database, "hq" UPLINK_DESTINATION_SUFFIX, bytes_text(&state));
    bytes_fini(&state);
}

static inline struct uplink_destination centers_fleet(void)
{
    return (struct uplink_destination){.is_site = true,
                                       .guarded_ns = INT64_MIN,
                                       .into = slice_from_text("fleet"),
                                       .tag = slice_from_text("site=7")};
}

#endif
