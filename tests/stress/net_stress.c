/*
 * Threads use what all connections of a process share. No update may be lost, no record may be
 * torn, and no socket may be given to two listeners.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/common/http/libcurl.h"
#include "client/common/net/listener.h"
#include "client/common/net/listener_kept.h"
#include "client/common/net/service.h"
#include "client/common/net/tls_peers.h"
#include "client/common/net/tls_time.h"
#include "client/uplink/target/center_directory.h"
#include "storage/base/log_line.h"
#include "tests/support/rotating_site.h"
#include "tests/support/threads.h"

enum { TURNS = 500, VERSIONS = 100, RESTARTS = 50 };

static void load_libcurl(uint32_t number)
{
    (void)number;
    CHECK(libcurl_load() == ERR_OK);
    CHECK(libcurl_get()->url_strerror(CURLUE_OK) != NULL);
}

/* ---- Listeners ----------------------------------------------------------------------------- */

static uint16_t port;
/* They outlive their threads, because ThreadSanitizer does not see libuv close a descriptor. */
static uv_loop_t loops[THREADS];

static void ignore(struct listener *listener)
{
    (void)listener;
}

static void count_socket(void *count, int fd)
{
    CHECK(listener_kept_port(fd) == port);
    ++*(uint32_t *)count;
}

static void share_port(uint32_t number)
{
    for (uint32_t turn = 0; turn < TURNS; turn++) {
        struct listener listener = {0};
        uint32_t in_use = 0;

        CHECK(listener_open(&listener, &loops[number], "127.0.0.1", port, true, ignore) == ERR_OK);
        listener_kept_each(count_socket, &in_use);
        CHECK(in_use >= 2 && in_use <= THREADS + 1);
        CHECK(listener_close(&listener, ignore));
        (void)uv_run(&loops[number], UV_RUN_DEFAULT);
    }
}

static void stress_listeners(void)
{
    struct listener first = {0};

    listener_kept_begin();
    CHECK(listener_open(&first, uv_default_loop(), "127.0.0.1", 0, true, ignore) == ERR_OK);
    port = listener_port(&first);
    for (uint32_t i = 0; i < THREADS; i++)
        CHECK(uv_loop_init(&loops[i]) == 0);
    threads_run(share_port);
    CHECK(listener_close(&first, ignore));
    (void)uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    listener_kept_end();
    CHECK(!listener_kept_has(port));
}

/* ---- Certificates -------------------------------------------------------------------------- */

static void note_peers(uint32_t number)
{
    for (uint32_t turn = 0; turn < TURNS; turn++) {
        struct tls_peer_note note;

        (void)err_set(ERR_INVALID, "%u", number % 2);
        tls_peers_failed(1, (enum tls_peer_problem)(number % 2));
        if (tls_peers_note(1, &note))
            CHECK(note.text[0] == '0' + (int)note.problem);
        CHECK(tls_peers_accepted_us(number + 1) <= THREADS);
    }
}

/* The site's time is either agreed or unknown, and never agreed and unknown at once. */
static void check_periods(uint32_t number)
{
    static const struct tls_site_time times[] = {{.site_s = 2000, .agreed = true, .majority = 2},
                                                 {.written_s = 2000, .majority = 2}};
    const struct tls_period ours = {.begins_s = 1000, .ends_s = INT32_MAX};

    for (uint32_t turn = 0; turn < TURNS; turn++) {
        struct tls_now now;

        tls_time_set(&times[(number + turn) % 2]);
        now = tls_time_now();
        CHECK(now.known == (now.unix_s == 2000));
        CHECK(tls_time_check_peer(ours, ours) == TLS_VALID);
        CHECK(tls_time_check_peer(ours, (struct tls_period){.ends_s = 1999}) == TLS_EXPIRED);
    }
}

/* ---- The directory of a center ------------------------------------------------------------- */

static struct center_directory *center;
static struct bytes offers[VERSIONS];

static void learn_members(uint32_t number)
{
    struct site_directory trusted;

    center_directory_get(center, &trusted);
    for (uint32_t version = number; version < VERSIONS; version += THREADS) {
        struct bytes unsaved = {0};

        CHECK(center_directory_learn(center, &trusted, bytes_text(&offers[version])) == ERR_OK);
        CHECK(trusted.version > version);
        CHECK(strtoull(trusted.nodes + strlen("node-"), NULL, 10) == trusted.version);
        if (center_directory_unsaved(center, &unsaved) != CENTER_SAVED)
            center_directory_restore(center, bytes_text(&unsaved));
        bytes_fini(&unsaved);
    }
}

static void stress_center(void)
{
    struct site_directory directory;
    struct rotating_site site;

    rotating_site_init(&site, 1);
    for (uint32_t version = 0; version < VERSIONS; version++) {
        directory = rotating_site_directory(&site, 0, version + 1);
        site_directory_put(&directory, &offers[version]);
    }
    CHECK(center_directory_new("invitation", "hq:7400", directory.ca, &center) == ERR_OK);
    threads_run(learn_members);
    center_directory_get(center, &directory);
    CHECK(directory.version == VERSIONS);
    center_directory_free(center);
    rotating_site_fini(&site);
}

/* ---- The watchdog -------------------------------------------------------------------------- */

static bool is_running;
static atomic_uint checks; /* Relaxed, so that only the service orders the uses of `is_running`. */

static bool is_alive(void *arg, uint64_t ms)
{
    (void)arg, (void)ms;
    atomic_fetch_add_explicit(&checks, 1, memory_order_relaxed);
    (void)usleep(100);
    CHECK(is_running);
    return true;
}

/* The node restarts during each check of the service's thread, and must wait for its end. */
static void stress_service(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int manager = socket(AF_UNIX, SOCK_DGRAM, 0);
    int size = snprintf(address.sun_path, sizeof address.sun_path, "@net_stress-%d", (int)getpid());
    struct service *service;

    CHECK(setenv("NOTIFY_SOCKET", address.sun_path, 1) == 0);
    CHECK(setenv("WATCHDOG_USEC", "1000", 1) == 0);
    address.sun_path[0] = '\0';
    CHECK(bind(manager, (const struct sockaddr *)&address,
               (socklen_t)(sizeof address.sun_family + (size_t)size)) == 0);
    service = service_open();
    (void)close(manager); /* Nobody reads the notifications, so they would block. */
    for (uint32_t i = 0; i < RESTARTS; i++) {
        is_running = true;
        service_runs(service, is_alive, NULL);
        while (atomic_exchange_explicit(&checks, 0, memory_order_relaxed) == 0)
            (void)usleep(10);
        service_starts(service);
        is_running = false;
    }
    service_close(service);
}

int main(void)
{
    log_line_set_level(LOG_ERROR);
    threads_run(load_libcurl);
    stress_listeners();
    threads_run(note_peers);
    threads_run(check_periods);
    stress_center();
    stress_service();
    return 0;
}
