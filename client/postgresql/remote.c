#include "client/postgresql/remote.h"

#include "client/postgresql/strings.h"

/* A result that fits in a batch of fewer rows has almost certainly ended. */
enum { SHORT_BATCH_ROWS = 256 };

static void release_array(struct ArrowArray *array)
{
    if (array->release != NULL)
        array->release(array);
    *array = (struct ArrowArray){0};
}

static void release_client(struct remote *remote, void (*give_back)(struct millrace *))
{
    if (remote->stream.release != NULL)
        remote->stream.release(&remote->stream);
    millrace_cursor_close(remote->cursor);
    remote->cursor = NULL;
    if (remote->client != NULL)
        give_back(remote->client);
    remote->client = NULL;
}

static void stop(struct remote *remote, void (*give_back)(struct millrace *))
{
    release_array(&remote->batch);
    release_array(&remote->ahead);
    if (remote->schema.release != NULL)
        remote->schema.release(&remote->schema);
    release_client(remote, give_back);
}

void remote_stop(struct remote *remote)
{
    stop(remote, pool_release);
}

static void on_reset(void *remote)
{
    remote_stop(remote);
}

struct remote *remote_new(Oid server, Oid user)
{
    struct remote *remote = palloc0(sizeof *remote);

    remote->server = server;
    remote->user = user;
    remote->cleanup = (MemoryContextCallback){.func = on_reset, .arg = remote};
    MemoryContextRegisterResetCallback(CurrentMemoryContext, &remote->cleanup);
    return remote;
}

/* An error can be caught while the memory context lives on, so the client is released here. One
 * that reaches no node may be refusing a site that was restored, so it is not used again. */
static _Noreturn void fail(struct remote *remote, enum millrace_code code)
{
    const char *message = pstrdup(millrace_last_error(NULL));
    bool is_cut_off = code == MILLRACE_UNAVAILABLE || code == MILLRACE_TIMEOUT;

    stop(remote, is_cut_off ? pool_discard : pool_release);
    pool_fail(remote->server, code, message);
}

void remote_next_result(struct remote *remote)
{
    enum millrace_code code;

    if (remote->client == NULL || remote->results_left == 0 || remote->stream.release != NULL)
        elog(ERROR, "the response of Millrace is not at the start of a result");
    remote->results_left--;
    if (remote->schema.release != NULL)
        remote->schema.release(&remote->schema);
    code = millrace_cursor_stream(remote->cursor, &remote->stream);
    if (code == MILLRACE_OK && remote->stream.get_schema(&remote->stream, &remote->schema) != 0)
        code = MILLRACE_NO_MEMORY;
    if (code != MILLRACE_OK)
        fail(remote, code);
}

void remote_start_several(struct remote *remote, const char *text, const char *params, int count)
{
    struct millrace_text_options options = {
        .size = sizeof options, .params = params ? strings_to_utf8(params) : NULL, .read_only = 1};
    enum millrace_code code;

    remote_stop(remote);
    text = strings_to_utf8(text);
    remote->client = pool_acquire(remote->server, remote->user, remote->policy);
    code = millrace_influxql(remote->client, text, &options, &remote->cursor);
    if (code != MILLRACE_OK)
        fail(remote, code);
    remote->level = millrace_feature_level(remote->client);
    remote->results_left = count;
    remote_next_result(remote);
}

void remote_start(struct remote *remote, const char *statement, const char *params)
{
    remote_start_several(remote, statement, params, 1);
}

static void end_result(struct remote *remote)
{
    const char *warnings = millrace_cursor_warnings(remote->cursor);
    struct ArrowArrayStream second;
    enum millrace_code code;

    if (remote->reports_warnings && warnings[0] != '\0')
        ereport(WARNING, errmsg("%s", strings_message(warnings)));
    if (remote->results_left > 0) {
        remote->stream.release(&remote->stream);
        return;
    }
    code = millrace_cursor_stream(remote->cursor, &second);
    if (code == MILLRACE_OK) {
        second.release(&second);
        remote_stop(remote);
        pool_fail(remote->server, MILLRACE_INVALID, "expected one statement, but got several");
    }
    if (code != MILLRACE_END)
        fail(remote, code);
    release_client(remote, pool_release);
}

static void read_ahead(struct remote *remote)
{
    if (remote->stream.release == NULL || remote->ahead.release != NULL)
        return;
    if (remote->stream.get_next(&remote->stream, &remote->ahead) != 0)
        fail(remote, millrace_cursor_code(remote->cursor));
    if (remote->ahead.release == NULL)
        end_result(remote);
}

bool remote_next(struct remote *remote)
{
    CHECK_FOR_INTERRUPTS();
    release_array(&remote->batch);
    read_ahead(remote);
    remote->batch = remote->ahead;
    remote->ahead = (struct ArrowArray){0};
    /* Under a LIMIT, PostgreSQL never reads to the end, so the scan would keep its client. */
    if (remote->batch.length < SHORT_BATCH_ROWS)
        read_ahead(remote);
    return remote->batch.release != NULL;
}
