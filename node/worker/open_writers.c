#include "node/worker/open_writers.h"

#include <string.h>

#include "client/common/net/conn.h"
#include "node/worker/report_table.h"

static uint64_t key_of(const struct open_writer *writer)
{
    const uint64_t words[] = {key_hash(writer->protocol, strlen(writer->protocol)),
                              key_hash(writer->source, strlen(writer->source)),
                              key_hash(writer->client, strlen(writer->client)),
                              writer->is_anonymous, writer->is_plaintext};

    return key_hash(words, sizeof words);
}

void open_writers_note(const struct worker *worker, const char *protocol, const struct conn *conn,
                       const struct access_key *key)
{
    const struct access_client *client = access_find(&worker->access, key);
    struct open_writer writer = {.protocol = protocol,
                                 .is_anonymous = !worker_options(worker)->access.required &&
                                                 access_judge(&worker->access, key,
                                                              ACCESS_WRITER | ACCESS_BOUND,
                                                              (struct slice){"", 0}) != ERR_OK,
                                 .is_plaintext = conn != NULL && !conn_is_encrypted(conn),
                                 .at_ms = worker_now_ms()};

    if (!writer.is_anonymous && !writer.is_plaintext)
        return;
    if (conn != NULL) {
        struct sockaddr_storage from = conn_remote(conn);

        (void)uv_ip_name((struct sockaddr *)&from, writer.source, sizeof writer.source);
    }
    if (client != NULL)
        memcpy(writer.client, client->name, sizeof writer.client);
    report_table_put(
        (struct report_slot){REPORT_OPEN_WRITER, key_of(&writer), writer.at_ms, OPEN_WRITERS_MS},
        &writer, sizeof writer);
}
