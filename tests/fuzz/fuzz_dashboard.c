/*
 * The document of a dashboard. The HTTP route puts a valid one into its response as it is, so that
 * must be one JSON object, with nothing after it.
 */
#include "node/site/config/config_dashboard.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum err err = config_dashboard_check("dashboards/a", (struct slice){(const char *)data, size});
    size_t first = 0;

    if (err != ERR_OK) {
        CHECK(err == ERR_INVALID || err == ERR_TOO_LARGE);
        CHECK(text_starts_with(err_detail(), "dashboards/a:"));
        return 0;
    }
    CHECK(memchr(data, 0, size) == NULL);
    while (is_space(data[first]))
        first++;
    while (is_space(data[size - 1]))
        size--;
    CHECK(data[first] == '{');
    CHECK(data[size - 1] == '}');
    return 0;
}
