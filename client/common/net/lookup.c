#include "client/common/net/lookup.h"

#include <netdb.h>
#include <pthread.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/thread.h"

enum { HOST_MAX = 256 };

/* A name that has a thread. It is constant until that thread gives it up. */
struct lookup_name {
    bool is_used;
    int flags;
    char host[HOST_MAX];
};

static pthread_once_t fork_once = PTHREAD_ONCE_INIT;
static struct {
    pthread_mutex_t lock; /* Guards what follows, and the members of every lookup. */
    struct lookup_name names[LOOKUP_THREADS_MAX];
    struct lookup *waiting;
} resolver = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void lock_resolver(void)
{
    (void)pthread_mutex_lock(&resolver.lock);
}

static void unlock_resolver(void)
{
    (void)pthread_mutex_unlock(&resolver.lock);
}

/* The child has none of the threads, so it would wait for their names forever. */
static void reset_in_child(void)
{
    memset(resolver.names, 0, sizeof resolver.names);
    for (; resolver.waiting != NULL; resolver.waiting = resolver.waiting->next)
        resolver.waiting->name = NULL;
    unlock_resolver();
}

static void watch_forks(void)
{
    (void)pthread_atfork(lock_resolver, unlock_resolver, reset_in_child);
}

static void deliver(struct lookup *lookup, const struct lookup_result *result)
{
    CHECK((result->status == 0) == (result->count > 0));
    lookup->name = NULL;
    lookup->result = *result;
    lookup->has_result = true;
    if (lookup->bell != NULL)
        (void)uv_async_send(lookup->bell);
}

/* ---- The thread of a name ------------------------------------------------------------------ */

static void query_system(const struct lookup_name *name, struct lookup_result *result)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = name->flags};
    struct addrinfo *found = NULL;

    result->status = getaddrinfo(name->host, NULL, &hints, &found);
    if (result->status != 0)
        return;
    for (const struct addrinfo *at = found; at != NULL && result->count < LOOKUP_ADDRESSES_MAX;
         at = at->ai_next)
        memcpy(&result->addresses[result->count++], at->ai_addr, at->ai_addrlen);
    freeaddrinfo(found);
}

static void resolve_name(void *arg)
{
    struct lookup_name *name = arg;
    struct lookup_result result = {0};

    query_system(name, &result);
    lock_resolver();
    for (struct lookup **link = &resolver.waiting; *link != NULL;) {
        struct lookup *lookup = *link;

        if (lookup->name == name) {
            *link = lookup->next;
            deliver(lookup, &result);
        } else {
            link = &lookup->next;
        }
    }
    name->is_used = false;
    unlock_resolver();
}

/* ---- Callers ------------------------------------------------------------------------------- */

/* Find the name's thread, or start one. Returns NULL if no thread is available. */
static struct lookup_name *join_name(const char *host, int flags)
{
    struct lookup_name *unused = NULL;
    struct thread thread;

    for (struct lookup_name *at = resolver.names; at < resolver.names + LOOKUP_THREADS_MAX; at++) {
        if (!at->is_used)
            unused = at;
        else if (at->flags == flags && strcmp(at->host, host) == 0)
            return at;
    }
    if (unused == NULL)
        return NULL;
    unused->flags = flags;
    memcpy(unused->host, host, strlen(host) + 1);
    if (thread_start(&thread, "lookup", 0, resolve_name, unused) != ERR_OK)
        return NULL;
    (void)pthread_detach(thread.id);
    unused->is_used = true;
    return unused;
}

void lookup_start(struct lookup *lookup, const char *host, int flags, uv_async_t *bell)
{
    bool fits = strlen(host) < HOST_MAX;

    (void)pthread_once(&fork_once, watch_forks);
    lock_resolver();
    CHECK(lookup->name == NULL);
    lookup->bell = bell;
    lookup->has_result = false;
    lookup->name = fits ? join_name(host, flags) : NULL;
    if (lookup->name != NULL) {
        lookup->next = resolver.waiting;
        resolver.waiting = lookup;
    } else {
        deliver(lookup, &(struct lookup_result){.status = fits ? EAI_AGAIN : EAI_NONAME});
    }
    unlock_resolver();
}

bool lookup_take(struct lookup *lookup, struct lookup_result *ret_result)
{
    bool has_result;

    lock_resolver();
    has_result = lookup->has_result;
    if (has_result)
        *ret_result = lookup->result;
    lookup->has_result = false;
    unlock_resolver();
    return has_result;
}

void lookup_cancel(struct lookup *lookup)
{
    lock_resolver();
    if (lookup->name != NULL) {
        struct lookup **link = &resolver.waiting;

        while (*link != lookup)
            link = &(*link)->next;
        *link = lookup->next;
    }
    lookup->name = NULL;
    lookup->has_result = false;
    unlock_resolver();
}
