/*
 * Fuzzes Prometheus's text format. The input is a series of responses of one target, with NULs
 * between them. Only valid series may result, and no value may pass for a staleness marker. The
 * input is also read as a gateway's report, as a plan and as the document `monitoring`.
 */
#include "client/common/monitoring/monitoring_document.h"
#include "client/common/protocol/gateway_report.h"
#include "client/gateway/scrape/scrape_series.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/encoding.h"

enum { REPORT_SERIES = 5 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_text(struct slice text)
{
    CHECK(text.size > 0);
    CHECK(encoding_valid(text) == text.size);
}

static void count_value(void *ctx, const struct key_parts *series, int64_t time_ns, uint64_t bits)
{
    uint32_t *values = ctx;

    CHECK(time_ns > 0);
    check_text(series->table);
    for (size_t i = 0; i < series->tag_count; i++) {
        check_text(series->tags[i].name);
        check_text(series->tags[i].value);
    }
    CHECK(slice_is(key_tag(series, "job"), "j"));
    *values += bits != SCRAPE_STALE_BITS;
}

static void scrape_all(struct slice rest)
{
    struct tag labels[] = {{{"job", 3}, {"j", 1}}, {{"exported_job", 12}, {"e", 1}}};
    struct scrape_target target = {.labels = labels, .label_count = 2};
    struct scrape_response response = {.time_ns = 1700000000 * NS_PER_S};
    struct scrape_job job = scrape_config_default();
    struct scrape_series series = {0};

    job.database = "d";
    job.samples_max = job.series_max = 20;
    job.names_max = 10;
    for (int round = 0; rest.size > 0 && round < 8; round++) {
        struct scrape_outcome outcome;
        uint32_t values = 0;

        response.body = (struct slice){rest.data, strnlen(rest.data, rest.size)};
        scrape_series_store(&series, &job, &target, &response,
                            (struct scrape_sink){count_value, &values}, &outcome);
        CHECK(values == outcome.stored + REPORT_SERIES);
        CHECK(outcome.is_up || outcome.stored == 0);
        CHECK((outcome.problem[0] == '\0') == (outcome.is_up && outcome.left_out == 0));
        CHECK(series.keys.count <= job.series_max + REPORT_SERIES);
        response.time_ns += 30000 * NS_PER_S;
        response.body.size += response.body.size < rest.size;
        rest = (struct slice){rest.data + response.body.size, rest.size - response.body.size};
    }
    scrape_series_fini(&series);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {size > 0 ? (const char *)data : "", size};
    struct gateway_report report;
    struct monitoring monitoring;
    struct gateway_plan plan;

    scrape_all(input);
    if (gateway_report_get(input, &report) == ERR_OK)
        CHECK(report.has_sources == (report.database[0] != '\0'));
    if (gateway_report_get_plan(input, &plan) == ERR_OK)
        CHECK(plan.every_ms > 0);
    if (slice_starts_with(input, "database") &&
        monitoring_document_parse(input, &monitoring) == ERR_OK)
        CHECK(monitoring_document_is_database(monitoring.database));
    return 0;
}
