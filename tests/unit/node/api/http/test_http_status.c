/*
 * The status tables of the manual. Each cause in docs/reference/http-api.md is provoked on each
 * write route, and docs/write/line-protocol.md has to show that every agent retries after a
 * temporary one.
 */
#include "node/api/http/http_internal.h"
#include "node/worker/allowance.h"
#include "tests/unit/node/api/http/http_client.h"

enum { LINE_BYTES = 256, CELLS_MAX = 6, ROWS_MAX = 32 };

struct row {
    char text[LINE_BYTES];
    const char *cells[CELLS_MAX];
};

/* Read the table that starts with `header`. Returns the number of rows. */
static size_t read_table(const char *path, const char *header, struct row *rows)
{
    FILE *page = fopen(path, "r");
    char line[LINE_BYTES] = "";
    size_t count = 0;

    cr_assert_not_null(page, "%s", path);
    while (strncmp(line, header, strlen(header)) != 0)
        cr_assert_not_null(fgets(line, sizeof line, page), "%s has no %s", path, header);
    cr_assert_not_null(fgets(line, sizeof line, page));
    while (fgets(rows[count].text, LINE_BYTES, page) != NULL && rows[count].text[0] == '|') {
        char *rest = rows[count].text + 1;

        for (size_t i = 0; i < CELLS_MAX; i++)
            rows[count].cells[i] = strsep(&rest, "|");
        cr_assert_lt(++count, ROWS_MAX);
    }
    (void)fclose(page);
    return count;
}

static size_t read_causes(struct row *rows)
{
    return read_table(TESTS_DIR "/../docs/reference/http-api.md", "| Cause | `/write` |", rows);
}

/* ---- What a node sends --------------------------------------------------------------------- */

static const struct cause {
    const char *words; /* Of its row in the manual. */
    const char *method, *parameters, *headers;
    size_t url_padding, header_padding;
    enum err code, line_code;
    uint64_t accepted;
    bool stalls;
} causes[] = {
    {"all rows are on", .accepted = 1},
    {"some lines are invalid", .line_code = ERR_INVALID, .accepted = 1},
    {"some lines are invalid", .line_code = ERR_TYPE_CONFLICT, .accepted = 1},
    {"every line has", .line_code = ERR_TYPE_CONFLICT},
    {"every line has", .line_code = ERR_LIMIT},
    {"every line has", .line_code = ERR_TOO_OLD},
    {"malformed", .headers = "Content-Length : 0\r\n"},
    {"malformed", .parameters = "db=%0a&bucket=%0a"},
    {"token is missing", .headers = "Authorization: none\r\n"},
    {"no permission", .parameters = "db=secret&bucket=secret"},
    {"was dropped", .code = ERR_NOT_FOUND},
    {"not POST", .method = "PUT"},
    {"body exceeds", .headers = "Content-Length: 9999999999\r\n"},
    {"body exceeds", .code = ERR_TOO_LARGE},
    {"URL is too long", .url_padding = HTTP_URL_MAX},
    {"Content-Encoding", .headers = "Content-Encoding: zstd\r\n"},
    {"Expect", .headers = "Expect: more\r\n"},
    {"headers are too long", .header_padding = HTTP_HEADERS_MAX},
    {"corrupt", .code = ERR_CORRUPT},
    {"Transfer-Encoding", .headers = "Transfer-Encoding: gzip, chunked\r\n"},
    {"backpressure", .code = ERR_BUSY},
    {"no leader", .code = ERR_NOT_LEADER},
    {"no leader", .code = ERR_UNAVAILABLE},
    {"no leader", .code = ERR_TIMEOUT},
    {"no leader", .code = ERR_DISK_FULL},
    {"no leader", .code = ERR_CANCELED},
    {"no leader", .code = ERR_NO_MEMORY},
    {"no leader", .code = ERR_NO_FILES},
    {"too slowly", .headers = "Content-Length: 1\r\n", .stalls = true},
};

static enum err check_access(void *ctx, const struct access_key *key, unsigned roles,
                             struct slice database, struct allowance **seat)
{
    static struct allowance allowance;

    (void)ctx, (void)roles;
    *seat = key->kind == ACCESS_TOKEN ? &allowance : NULL;
    if (*seat == NULL || slice_equal(database, (struct slice){"secret", 6}))
        return err_set(ERR_DENIED, "denied");
    return ERR_OK;
}

static void leave(struct allowance *seat)
{
    (void)seat;
}

static const char *or_else(const char *text, const char *otherwise)
{
    return text != NULL ? text : otherwise;
}

static unsigned provoke(const struct cause *cause, const char *path)
{
    static char request[2 * HTTP_HEADERS_MAX];
    struct ingest_error error = {.line = 1, .code = cause->line_code};
    const char *headers = or_else(cause->headers, "");
    bool bad_line = cause->line_code != ERR_OK;
    struct client *client = dial();
    unsigned status;

    site.ingest.result = (struct ingest_result){.code = cause->code,
                                                .accepted = cause->accepted,
                                                .rejected = bad_line,
                                                .error_count = bad_line,
                                                .errors = &error};
    (void)snprintf(request, sizeof request, "%s %s?%s&x=%0*d HTTP/1.1\r\nX: %0*d\r\n%s%s\r\n",
                   or_else(cause->method, "POST"), path, or_else(cause->parameters, ""),
                   (int)cause->url_padding, 0, (int)cause->header_padding, 0, headers,
                   strstr(headers, "Authorization") != NULL ? "" : "Authorization: Token t\r\n");
    say(client, request);
    if (cause->stalls) {
        TURN_UNTIL(site.server->conns != NULL && site.server->conns->request.in_body);
        http_conn_check_time(site.server->conns, uv_now(&site.loop) + HTTP_GRACE_MS + 1);
    }
    wait_answers(client, 1);
    status = client->status[0];
    cr_assert_eq(raw_has(client, "Retry-After: "), status == 429 || status == 503);
    cr_assert_str_not_empty(http_status_reason(status));
    hang_up(client);
    TURN_UNTIL(site.server->conns == NULL);
    return status;
}

static void check_routes(const struct cause *cause, const struct row *row)
{
    static const struct {
        const char *path;
        size_t column;
    } routes[] = {{"/write", 1},
                  {"/api/v2/write", 2},
                  {"/api/v3/write_lp", 2},
                  {"/api/v1/write", 3},
                  {"/api/v1/prom/write", 3}};

    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++) {
        unsigned status = provoke(cause, routes[i].path);

        cr_assert_eq(status, strtoul(row->cells[routes[i].column], NULL, 10), "%s gives %u for:%s",
                     routes[i].path, status, row->cells[0]);
    }
}

Test(http_status, every_write_route_responds_as_the_manual_says, .init = start, .fini = stop)
{
    struct row rows[ROWS_MAX];
    size_t count = read_causes(rows), tried = 0;

    site.server->handlers.judge = check_access;
    site.server->handlers.leave = leave;
    for (size_t r = 0; r < count; r++) {
        size_t before = tried;

        for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
            if (strstr(rows[r].cells[0], causes[i].words) == NULL)
                continue;
            check_routes(&causes[i], &rows[r]);
            tried++;
        }
        cr_assert_gt(tried, before, "no test provokes:%s", rows[r].cells[0]);
    }
    cr_assert_eq(tried, sizeof causes / sizeof *causes, "a cause is missing from the manual");
}

/* ---- What agents do with it ---------------------------------------------------------------- */

static const char *reaction(const char *status, size_t agent)
{
    static struct row rows[ROWS_MAX];
    size_t count =
        read_table(TESTS_DIR "/../docs/write/line-protocol.md", "| Status | Telegraf", rows);
    char digits[4];

    (void)snprintf(digits, sizeof digits, "%s", status + 1);
    for (size_t r = 0; r < count; r++) {
        if (strstr(rows[r].cells[0], digits) != NULL)
            return rows[r].cells[agent];
    }
    cr_assert_fail("the table of agents lacks status %s", digits);
    return "";
}

Test(http_status, agents_retry_what_is_temporary_and_drop_what_is_invalid)
{
    /* For each agent's column, the column of the route that it uses. */
    static const size_t route_of[CELLS_MAX] = {[1] = 1, [2] = 2, [3] = 3, [4] = 3, [5] = 1};
    struct row rows[ROWS_MAX];
    size_t count = read_causes(rows);

    for (size_t r = 0; r < count; r++) {
        const char *cause = rows[r].cells[0];

        for (size_t agent = 1; agent < CELLS_MAX; agent++) {
            const char *does = reaction(rows[r].cells[route_of[agent]], agent);

            cr_assert_str_neq(does, " not sent ", "%s", cause);
            if (strstr(cause, "temporary") != NULL)
                cr_assert_str_eq(does, " retries ", "%s", cause);
            if (strstr(cause, "invalid") != NULL || strstr(cause, "type conflict") != NULL)
                cr_assert_str_eq(does, " drops ", "%s", cause);
        }
    }
}
