#include "client/common/protocol/gateway_report.h"

#include "storage/base/types.h"

enum { LABEL_MAX = 255 };

static void put_text(struct bytes *out, const char *text, size_t max)
{
    bytes_put_string(out, text, strnlen(text, max));
}

static struct slice get_text(struct reader *reader, size_t min, size_t max)
{
    struct slice text = reader_slice(reader, max);

    reader->bad |= text.size < min || (text.size > 0 && memchr(text.data, 0, text.size) != NULL);
    return text;
}

struct gateway_report gateway_report_begin(uint64_t process)
{
    struct gateway_report report = {0};

    bytes_put_u64(&report.bytes, process);
    return report;
}

void gateway_report_add(struct gateway_report *report, const char *kind, const char *database,
                        const char *name, uint32_t count, const char *error)
{
    if (report->count == GATEWAY_REPORT_PROBLEMS_MAX)
        return;
    report->count++;
    put_text(&report->bytes, kind, GATEWAY_REPORT_KIND_MAX);
    put_text(&report->bytes, database, NAME_SIZE_MAX);
    put_text(&report->bytes, name, GATEWAY_REPORT_NAME_MAX);
    put_text(&report->bytes, error, GATEWAY_REPORT_ERROR_MAX);
    bytes_put_u32(&report->bytes, count);
}

enum err gateway_report_get(struct slice bytes, struct gateway_problems *ret_problems)
{
    struct reader reader = reader_on(bytes.data, bytes.size);

    ret_problems->process = reader_u64(&reader);
    ret_problems->count = 0;
    while (reader_left(&reader) > 0 && ret_problems->count < GATEWAY_REPORT_PROBLEMS_MAX) {
        struct gateway_problem *problem = &ret_problems->all[ret_problems->count++];

        problem->kind = get_text(&reader, 1, GATEWAY_REPORT_KIND_MAX);
        problem->database = get_text(&reader, 1, NAME_SIZE_MAX);
        problem->name = get_text(&reader, 0, GATEWAY_REPORT_NAME_MAX);
        problem->error = get_text(&reader, 0, GATEWAY_REPORT_ERROR_MAX);
        problem->count = reader_u32(&reader);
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

    ret_plan->database = get_text(&reader, 1, NAME_SIZE_MAX);
    ret_plan->site = get_text(&reader, 1, NAME_SIZE_MAX);
    ret_plan->client = get_text(&reader, 1, LABEL_MAX);
    ret_plan->every_ms = reader_u32(&reader);
    ret_plan->count = 0;
    while (reader_left(&reader) > 0 && ret_plan->count < GATEWAY_PLAN_MEMBERS_MAX) {
        struct gateway_member *member = &ret_plan->members[ret_plan->count++];

        member->name = get_text(&reader, 1, LABEL_MAX);
        member->address = get_text(&reader, 0, LABEL_MAX);
    }
    return reader_done(&reader) && ret_plan->every_ms >= GATEWAY_PLAN_EVERY_MIN_MS
               ? ERR_OK
               : err_set(ERR_INVALID, "malformed plan for monitoring");
}
