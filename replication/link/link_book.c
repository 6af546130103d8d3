#include "replication/link/link_book.h"

#include <inttypes.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/lookup.h"
#include "replication/link/link.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/rand.h"

struct addresses {
    struct sockaddr_storage list[LINK_BOOK_ADDRESSES_MAX]; /* The ports are ignored. */
    uint32_t count;
};

/* What is known about one peer. */
struct page {
    struct link_book *book; /* NULL: the page was never used. */
    uint64_t server;
    uint64_t used;         /* The book's `uses` when it was last locked. */
    struct link_peer name; /* The name to resolve. */
    struct lookup lookup;
    bool looking;                 /* The result of `lookup` has not been taken yet. */
    int status;                   /* What the last getaddrinfo() returned. */
    struct addresses found;       /* The result of the last lookup that found any address. */
    struct sockaddr_storage good; /* Where it last responded; AF_UNSPEC if it never has. */
    struct sockaddr_storage from; /* From where it last connected; AF_UNSPEC if it never has. */
    uint64_t start;               /* The incarnation ID that it sent then. */
    uint32_t news;
    uint64_t differs_until_ms; /* `difference` counts until then (clk_coarse_ms()). */
    struct link_difference difference;
    char failure[ERR_DETAIL_MAX]; /* Of the last attempt to connect; "": there was none. */
};

struct link_book {
    struct fixed_settings settings;
    uint64_t start;
    pthread_mutex_t lock; /* Guards what follows. */
    uint64_t uses;
    struct page pages[LINK_BOOK_PAGES];
};

enum err link_book_new(const struct fixed_settings *settings, struct link_book **ret_book)
{
    struct link_book *book = calloc(1, sizeof *book);

    if (book == NULL)
        return err_set(ERR_NO_MEMORY, "links: %zu bytes", sizeof *book);
    book->settings = *settings;
    while (book->start == 0)
        rand_entropy(&book->start, sizeof book->start);
    (void)pthread_mutex_init(&book->lock, NULL);
    *ret_book = book;
    return ERR_OK;
}

void link_book_free(struct link_book *book)
{
    for (struct page *at = book->pages; at < book->pages + LINK_BOOK_PAGES; at++)
        lookup_cancel(&at->lookup);
    (void)pthread_mutex_destroy(&book->lock);
    free(book);
}

const struct fixed_settings *link_book_fixed_settings(const struct link_book *book)
{
    return &book->settings;
}

uint64_t link_book_start(const struct link_book *book)
{
    return book->start;
}

/* Lock the book, and return the page of a peer. A new peer gets the least recently used page. */
static struct page *lock_page(struct link_book *book, uint64_t server)
{
    struct page *page = NULL;

    (void)pthread_mutex_lock(&book->lock);
    for (struct page *at = book->pages; at < book->pages + LINK_BOOK_PAGES; at++) {
        if (at->server == server && at->book != NULL) {
            page = at;
            break;
        }
        if (page == NULL || at->used < page->used)
            page = at;
    }
    CHECK(page != NULL);
    if (page->server != server || page->book == NULL) {
        lookup_cancel(&page->lookup);
        *page = (struct page){.book = book, .server = server};
    }
    page->used = ++book->uses;
    return page;
}

static void unlock_page(struct page *page)
{
    (void)pthread_mutex_unlock(&page->book->lock);
}

/* ---- Addresses ----------------------------------------------------------------------------- */

static bool is_same_host(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
    if (a->ss_family != b->ss_family)
        return false;
    if (a->ss_family == AF_INET)
        return ((const struct sockaddr_in *)a)->sin_addr.s_addr ==
               ((const struct sockaddr_in *)b)->sin_addr.s_addr;
    return memcmp(((const struct sockaddr_in6 *)a)->sin6_addr.s6_addr,
                  ((const struct sockaddr_in6 *)b)->sin6_addr.s6_addr,
                  sizeof(struct in6_addr)) == 0;
}

static bool has(const struct addresses *addresses, const struct sockaddr_storage *address)
{
    for (uint32_t i = 0; i < addresses->count; i++) {
        if (is_same_host(&addresses->list[i], address))
            return true;
    }
    return false;
}

static void add(struct addresses *addresses, const struct sockaddr_storage *address)
{
    if (address->ss_family != AF_UNSPEC && addresses->count < LINK_BOOK_ADDRESSES_MAX &&
        !has(addresses, address))
        addresses->list[addresses->count++] = *address;
}

/* Take the result of the page's lookup, if that has ended. */
static void take_lookup(struct page *page)
{
    struct lookup_result result;
    struct addresses found = {0};

    if (!page->looking || !lookup_take(&page->lookup, &result))
        return;
    for (uint32_t i = 0; i < result.count; i++)
        add(&found, &result.addresses[i]);
    for (uint32_t i = 0; i < found.count; i++)
        page->news += !has(&page->found, &found.list[i]);
    if (found.count > 0) {
        page->found = found;
        if (!has(&found, &page->good))
            page->good.ss_family = AF_UNSPEC;
    }
    page->status = result.status;
    page->looking = false;
}

enum err link_book_address(struct link_book *book, const struct link_peer *peer, uint32_t attempt,
                           struct sockaddr_storage *ret_address)
{
    struct sockaddr_in *v4 = (struct sockaddr_in *)ret_address;
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)ret_address;
    struct addresses all = {0};
    struct page *page;
    int status;

    if (uv_ip4_addr(peer->host, peer->port, v4) == 0 ||
        uv_ip6_addr(peer->host, peer->port, v6) == 0)
        return ERR_OK;
    page = lock_page(book, peer->server);
    /* The known addresses belong to a former name. */
    if (strcmp(page->name.host, peer->host) != 0) {
        lookup_cancel(&page->lookup);
        page->looking = false;
        page->name = *peer;
        page->found.count = 0;
        page->good.ss_family = AF_UNSPEC;
        page->status = 0;
    }
    take_lookup(page);
    status = page->status;
    add(&all, &page->good);
    for (uint32_t i = 0; i < page->found.count; i++)
        add(&all, &page->found.list[i]);
    if (page->looking || status != 0)
        add(&all, &page->from);
    if (!page->looking)
        lookup_start(&page->lookup, peer->host, 0, NULL);
    page->looking = true;
    unlock_page(page);
    if (all.count == 0)
        return err_set(status == 0 ? ERR_BUSY : ERR_IO, "cannot resolve the host name: %s",
                       status == 0 ? "no response yet" : gai_strerror(status));
    *ret_address = all.list[attempt % all.count];
    if (ret_address->ss_family == AF_INET)
        v4->sin_port = htons(peer->port);
    else
        v6->sin6_port = htons(peer->port);
    return ERR_OK;
}

/* ---- Handshakes ---------------------------------------------------------------------------- */

uint32_t link_book_news(struct link_book *book, uint64_t server)
{
    struct page *page = lock_page(book, server);
    uint32_t news;

    take_lookup(page);
    news = page->news;
    unlock_page(page);
    return news;
}

void link_book_accepted(struct link_book *book, uint64_t server, uint64_t start,
                        const struct sockaddr_storage *from)
{
    struct page *page = lock_page(book, server);

    page->news += start == 0 || start != page->start;
    page->start = start;
    page->from = *from;
    unlock_page(page);
}

void link_book_reached(struct link_book *book, uint64_t server,
                       const struct sockaddr_storage *address,
                       const struct link_difference *difference)
{
    struct page *page = lock_page(book, server);

    take_lookup(page);
    page->good = *address;
    page->differs_until_ms = difference == NULL ? 0 : clk_coarse_ms() + LINK_BOOK_DIFFERENCE_MS;
    if (difference != NULL)
        page->difference = *difference;
    unlock_page(page);
}

void link_book_attempted(struct link_book *book, const struct link_peer *peer, const char *why)
{
    struct page *page = lock_page(book, peer->server);

    page->failure[0] = '\0';
    if (why != NULL)
        (void)snprintf(page->failure, sizeof page->failure,
                       "no connection to node %" PRIu64 " at %s:%u: %.*s", peer->server, peer->host,
                       peer->port, (int)(sizeof page->failure - sizeof peer->host - 64), why);
    unlock_page(page);
}

bool link_book_failure(struct link_book *book, uint64_t server, char ret_text[ERR_DETAIL_MAX])
{
    struct page *page = lock_page(book, server);

    memcpy(ret_text, page->failure, sizeof page->failure);
    unlock_page(page);
    return ret_text[0] != '\0';
}

bool link_book_differs(struct link_book *book, uint64_t server,
                       struct link_difference *ret_difference)
{
    struct page *page = lock_page(book, server);
    bool differs = clk_coarse_ms() < page->differs_until_ms;

    if (differs)
        *ret_difference = page->difference;
    unlock_page(page);
    return differs;
}
