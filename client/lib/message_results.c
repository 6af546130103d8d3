#include "client/lib/message_results.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "storage/base/check.h"

enum { CAPACITY_MIN = 64 };

enum err message_results_init(struct message_results *results)
{
    *results = (struct message_results){.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (results->fd < 0)
        return err_set(ERR_IO, "cannot create a file descriptor for acknowledgments: %s",
                       strerror(errno));
    return ERR_OK;
}

void message_results_fini(struct message_results *results)
{
    CHECK(results->count == 0);
    if (results->fd >= 0)
        (void)close(results->fd);
    free(results->ring);
}

static struct message_result *result_at(const struct message_results *results, size_t at)
{
    return &results->ring[(results->first + at) & (results->capacity - 1)];
}

enum err message_results_grow(struct message_results *results)
{
    size_t capacity = results->capacity > 0 ? 2 * results->capacity : CAPACITY_MIN;
    struct message_result *ring = calloc(capacity, sizeof *ring);

    if (ring == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the results of %zu rows", capacity);
    for (size_t i = 0; i < results->count; i++)
        ring[i] = *result_at(results, i);
    free(results->ring);
    results->ring = ring;
    results->capacity = capacity;
    results->first = 0;
    return ERR_OK;
}

void message_results_add(struct message_results *results, uint64_t number, enum millrace_code code,
                         const char *text)
{
    CHECK(results->count < results->capacity);
    if (results->count == 0)
        (void)eventfd_write(results->fd, 1);
    *result_at(results, results->count++) =
        (struct message_result){number, code, code == MILLRACE_OK ? NULL : strdup(text)};
}

size_t message_results_take(struct message_results *results, size_t count_max,
                            struct message_result *ret_results)
{
    size_t count = results->count < count_max ? results->count : count_max;
    eventfd_t signals;

    for (size_t i = 0; i < count; i++)
        ret_results[i] = *result_at(results, i);
    results->count -= count;
    /* Starting over at the front keeps a queue that is usually short in the cache. */
    results->first = results->count > 0 ? results->first + count : 0;
    if (count > 0 && results->count == 0)
        (void)eventfd_read(results->fd, &signals);
    return count;
}
