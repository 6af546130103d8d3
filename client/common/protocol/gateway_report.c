#include "client/common/protocol/gateway_report.h"

#include <stdio.h>

#include "storage/base/types.h"

enum { LABEL_MAX = 255 };

#define SOURCES_KIND "running" /* The word that precedes the description of the sources. */

void gateway_report_put(const struct gateway_report *report, struct bytes *out)
{
    bytes_put_u64(out, report->process);
    if (!report->has_sources)
        return;
    bytes_put_slice(out, slice_from_text(SOURCES_KIND));
    bytes_put_slice(out, slice_from_text(report->database));
    bytes_put_slice(out, slice_from_text(report->host));
    bytes_put_slice(out, slice_from_text(report->example));
    bytes_put_u32(out, report->sources);
}

enum err gateway_report_get(struct slice bytes, struct gateway_report *ret_report)
{
    struct reader reader = reader_on(bytes.data, bytes.size);

    *ret_report = (struct gateway_report){.process = reader_u64(&reader)};
    ret_report->has_sources = reader_left(&reader) > 0;
    if (ret_report->has_sources) {
        bool is_known = slice_is(reader_slice(&reader, LABEL_MAX), SOURCES_KIND);

        reader.bad |= !is_known;
        reader_copy_text(&reader, 1, NAME_SIZE_MAX, ret_report->database);
        reader_copy_text(&reader, 0, GATEWAY_REPORT_HOST_MAX, ret_report->host);
        reader_copy_text(&reader, 0, GATEWAY_REPORT_EXAMPLE_MAX, ret_report->example);
        ret_report->sources = reader_u32(&reader);
    }
    return reader_done(&reader) ? ERR_OK : err_set(ERR_INVALID, "malformed report of a gateway");
}

void gateway_report_put_plan(const struct gateway_plan *plan, struct bytes *out)
{
    bytes_put_slice(out, plan->database);
    bytes_put_slice(out, plan->site);
    bytes_put_slice(out, plan->client);
    bytes_put_u32(out, plan->every_ms);
    for (uint32_t i = 0; i < plan->count; i++) {
        bytes_put_slice(out, plan->members[i].name);
        bytes_put_slice(out, plan->members[i].address);
    }
}

enum err gateway_report_get_plan(struct slice bytes, struct gateway_plan *ret_plan)
{
    struct reader reader = reader_on(bytes.data, bytes.size);

    ret_plan->database = reader_text(&reader, 1, NAME_SIZE_MAX);
    ret_plan->site = reader_text(&reader, 1, NAME_SIZE_MAX);
    ret_plan->client = reader_text(&reader, 1, LABEL_MAX);
    ret_plan->every_ms = reader_u32(&reader);
    ret_plan->count = 0;
    while (reader_left(&reader) > 0 && ret_plan->count < GATEWAY_PLAN_MEMBERS_MAX) {
        struct gateway_member *member = &ret_plan->members[ret_plan->count++];

        member->name = reader_text(&reader, 1, LABEL_MAX);
        member->address = reader_text(&reader, 0, LABEL_MAX);
    }
    return reader_done(&reader) && ret_plan->every_ms >= GATEWAY_PLAN_EVERY_MIN_MS
               ? ERR_OK
               : err_set(ERR_INVALID, "malformed plan for monitoring");
}
