#include "node/worker/open_writers.h"

#include <pthread.h>
#include <string.h>

#include "client/common/net/conn.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct open_writer writers[OPEN_WRITERS_MAX];

static bool is_same(const struct open_writer *a, const struct open_writer *b)
{
    return a->protocol != NULL && strcmp(a->protocol, b->protocol) == 0 &&
           strcmp(a->source, b->source) == 0 && strcmp(a->client, b->client) == 0 &&
           a->is_anonymous == b->is_anonymous && a->is_plaintext == b->is_plaintext;
}

/* The writer's own entry, or else the oldest one. */
static struct open_writer *entry_for(const struct open_writer *writer)
{
    struct open_writer *oldest = writers;

    for (struct open_writer *each = writers; each < writers + OPEN_WRITERS_MAX; each++) {
        if (is_same(each, writer))
            return each;
        oldest = each->at_ms < oldest->at_ms ? each : oldest;
    }
    return oldest;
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
    pthread_mutex_lock(&lock);
    *entry_for(&writer) = writer;
    pthread_mutex_unlock(&lock);
}

uint32_t open_writers_list(uint64_t now_ms, struct open_writer ret_writers[OPEN_WRITERS_MAX])
{
    uint32_t count = 0;

    pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < OPEN_WRITERS_MAX; i++) {
        if (writers[i].protocol != NULL && writers[i].at_ms + OPEN_WRITERS_MS > now_ms)
            ret_writers[count++] = writers[i];
    }
    pthread_mutex_unlock(&lock);
    return count;
}
