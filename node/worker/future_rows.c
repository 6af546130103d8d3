#include "node/worker/future_rows.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/types.h"

struct report {
    char database[NAME_SIZE_MAX + 1];
    uint64_t expires_ms;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct report reports[FUTURE_ROWS_MAX];

/* Returns the database's report, or else the oldest one. */
static struct report *find_report(const char *database)
{
    struct report *oldest = &reports[0];

    for (uint32_t i = 0; i < FUTURE_ROWS_MAX; i++) {
        if (strcmp(reports[i].database, database) == 0)
            return &reports[i];
        if (reports[i].expires_ms < oldest->expires_ms)
            oldest = &reports[i];
    }
    return oldest;
}

void future_rows_report(const char *database, uint64_t now_ms)
{
    struct report *report;

    (void)pthread_mutex_lock(&lock);
    report = find_report(database);
    (void)snprintf(report->database, sizeof report->database, "%s", database);
    report->expires_ms = now_ms + FUTURE_ROWS_VALID_MS;
    (void)pthread_mutex_unlock(&lock);
}

void future_rows_each(uint64_t now_ms, void (*visit)(void *ctx, const char *database), void *ctx)
{
    (void)pthread_mutex_lock(&lock);
    for (uint32_t i = 0; i < FUTURE_ROWS_MAX; i++) {
        if (now_ms < reports[i].expires_ms)
            visit(ctx, reports[i].database);
    }
    (void)pthread_mutex_unlock(&lock);
}
