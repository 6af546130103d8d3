#include "client/common/protocol/fleet_wire.h"

#include "client/common/protocol/watermarks.h"
#include "storage/base/check.h"

enum {
    IS_CRITICAL = 1,
    IS_ACKNOWLEDGED = 2,
    HEAD_SIZE_MAX = 1 + FLEET_WORD_MAX + 5 + 1, /* The version and the two counts. */
    REPORT_SIZE_MAX = 2 * 10 + FLEET_SUMMARY_MAX,
    PROGRESS_SIZE_MAX = 10 + WATERMARKS_UPSTREAM_MAX,
    HAS_PROGRESS = 4, /* Added to enum fleet_reporting. */
};

static void put_text(struct bytes *out, struct slice text, size_t size_max)
{
    size_t size = text.size < size_max ? text.size : size_max;

    while (size > 0 && size < text.size && ((uint8_t)text.data[size] & 0xc0) == 0x80)
        size--;
    bytes_put_string(out, text.data, size);
}

static void put_number(struct bytes *out, int64_t number)
{
    bytes_put_varint(out, number > 0 ? (uint64_t)number : 0);
}

static int64_t take_number(struct reader *reader, int64_t max)
{
    uint64_t number = reader_varint(reader);

    reader->bad |= number > (uint64_t)max;
    return reader->bad ? 0 : (int64_t)number;
}

/* ---- Summaries ----------------------------------------------------------------------------- */

static void put_problem(const struct fleet_problem *problem, struct bytes *out)
{
    put_text(out, problem->kind, FLEET_WORD_MAX);
    bytes_put_u8(out, (problem->is_critical ? IS_CRITICAL : 0) |
                          (problem->is_acknowledged ? IS_ACKNOWLEDGED : 0));
    put_number(out, problem->since_s);
    put_number(out, problem->count);
    put_text(out, problem->subject, FLEET_SUBJECT_MAX);
    put_text(out, problem->cause, FLEET_CAUSE_MAX);
    put_text(out, problem->remedy, FLEET_REMEDY_MAX);
}

void fleet_wire_put_summary(const struct fleet_summary *summary, size_t size_max, struct bytes *out)
{
    struct bytes problems = {0};
    uint32_t count = 0;
    size_t size = 0;

    CHECK(size_max >= HEAD_SIZE_MAX);
    CHECK(size_max <= FLEET_SUMMARY_MAX);
    CHECK(summary->count <= FLEET_PROBLEMS_MAX);
    for (; count < summary->count; count++) {
        struct fleet_problem problem = summary->problems[count];

        put_problem(&problem, &problems);
        /* The kind and the severity of a problem are worth more than another one's texts. */
        if (HEAD_SIZE_MAX + problems.size > size_max) {
            problem.cause.size = problem.remedy.size = 0;
            problems.size = size;
            put_problem(&problem, &problems);
        }
        if (HEAD_SIZE_MAX + problems.size > size_max)
            break;
        size = problems.size;
    }
    put_text(out, summary->version, FLEET_WORD_MAX);
    bytes_put_varint(out, summary->omitted + (summary->count - count));
    bytes_put_u8(out, (uint8_t)count);
    bytes_put(out, problems.data, size);
    out->failed |= problems.failed;
    bytes_fini(&problems);
}

static void take_problem(struct reader *reader, struct fleet_problem *problem)
{
    uint8_t flags;

    problem->kind = reader_slice(reader, FLEET_WORD_MAX);
    flags = reader_u8(reader);
    problem->is_critical = (flags & IS_CRITICAL) != 0;
    problem->is_acknowledged = (flags & IS_ACKNOWLEDGED) != 0;
    problem->since_s = take_number(reader, INT64_MAX);
    problem->count = take_number(reader, INT64_MAX);
    problem->subject = reader_slice(reader, FLEET_SUBJECT_MAX);
    problem->cause = reader_slice(reader, FLEET_CAUSE_MAX);
    problem->remedy = reader_slice(reader, FLEET_REMEDY_MAX);
}

/* A later release may append to a summary, and set further flags. */
enum err fleet_wire_get_summary(struct slice bytes, struct fleet_summary *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);

    ret->version = reader_slice(&reader, FLEET_WORD_MAX);
    ret->omitted = (uint32_t)take_number(&reader, INT32_MAX);
    ret->count = reader_u8(&reader);
    for (uint32_t i = 0; i < ret->count && i < FLEET_PROBLEMS_MAX; i++)
        take_problem(&reader, &ret->problems[i]);
    if (reader.bad || ret->count > FLEET_PROBLEMS_MAX || bytes.size > FLEET_SUMMARY_MAX)
        return err_set(ERR_INVALID, "a site's summary of %zu bytes is malformed or too large",
                       bytes.size);
    return ERR_OK;
}

/* ---- Watermarks ---------------------------------------------------------------------------- */

void fleet_wire_put_progress(const struct fleet_progress *progress, struct bytes *out)
{
    put_number(out, progress->watermark_ms);
    bytes_put(out, progress->upstream.data, progress->upstream.size);
}

enum err fleet_wire_get_progress(struct slice bytes, struct fleet_progress *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct fleet_progress progress = {.watermark_ms = take_number(&reader, WATERMARKS_MS_MAX)};

    progress.upstream = (struct slice){(const char *)reader.at, reader_left(&reader)};
    if (reader.bad || !watermarks_are_valid(progress.upstream))
        return err_set(ERR_INVALID, "a site's watermarks of %zu bytes are malformed", bytes.size);
    *ret = progress;
    return ERR_OK;
}

/* It begins like a request for the page after the highest ID. */
void fleet_wire_put_watermarks_request(struct slice storage, struct bytes *out)
{
    bytes_put_u64(out, UINT64_MAX);
    bytes_put_slice(out, storage);
}

bool fleet_wire_get_watermarks_request(struct slice bytes, struct slice *ret_storage)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    uint64_t after = reader_u64(&reader);

    *ret_storage = reader_slice(&reader, NAME_SIZE_MAX);
    return after == UINT64_MAX && reader_done(&reader);
}

/* ---- Reports and contacts ------------------------------------------------------------------ */

void fleet_wire_put_report(const struct fleet_report *report, struct bytes *out)
{
    put_number(out, report->lag_s);
    put_number(out, report->backlog_rows);
    bytes_put(out, report->summary.data, report->summary.size);
}

enum err fleet_wire_get_report(struct slice bytes, struct fleet_report *ret)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct fleet_report report = {.lag_s = take_number(&reader, INT64_MAX)};
    struct fleet_summary summary;

    report.backlog_rows = take_number(&reader, INT64_MAX);
    if (reader.bad)
        return err_set(ERR_INVALID, "a site's report of %zu bytes is malformed", bytes.size);
    report.summary = (struct slice){(const char *)reader.at, reader_left(&reader)};
    if (report.summary.size > 0 && fleet_wire_get_summary(report.summary, &summary) != ERR_OK)
        return ERR_INVALID;
    *ret = report;
    return ERR_OK;
}

void fleet_wire_put_contact(const struct fleet_contact *contact, struct bytes *out)
{
    struct bytes report = {0};

    bytes_put_u64(out, contact->id);
    bytes_put_u64(out, contact->nonce);
    bytes_put_varint(out, contact->quiet_s);
    put_text(out, contact->release, FLEET_WORD_MAX);
    bytes_put_u8(out, (uint8_t)(contact->reporting | (contact->has_progress ? HAS_PROGRESS : 0)));
    if (contact->has_progress)
        bytes_put_slice(out, contact->progress);
    if (contact->reporting != FLEET_REPORTED)
        return;
    fleet_wire_put_report(&contact->report, &report);
    bytes_put_slice(out, bytes_text(&report));
    out->failed |= report.failed;
    bytes_fini(&report);
}

enum err fleet_wire_get_contact(struct reader *reader, struct fleet_contact *ret)
{
    uint8_t reporting;

    *ret = (struct fleet_contact){.id = reader_u64(reader)};
    ret->nonce = reader_u64(reader);
    ret->quiet_s = (uint32_t)take_number(reader, UINT32_MAX);
    ret->release = reader_slice(reader, FLEET_WORD_MAX);
    reporting = reader_u8(reader);
    ret->has_progress = (reporting & HAS_PROGRESS) != 0;
    if (ret->has_progress) {
        reporting -= HAS_PROGRESS;
        ret->progress = reader_slice(reader, PROGRESS_SIZE_MAX);
    }
    if (reader->bad || reporting > FLEET_REPORTED)
        return err_set(ERR_INVALID, "a list of uplinks in contact is malformed");
    ret->reporting = (enum fleet_reporting)reporting;
    return reporting == FLEET_REPORTED
               ? fleet_wire_get_report(reader_slice(reader, REPORT_SIZE_MAX), &ret->report)
               : ERR_OK;
}
