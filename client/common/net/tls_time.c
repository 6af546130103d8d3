#include "client/common/net/tls_time.h"

#include <pthread.h>
#include <time.h>

#include "storage/text/number_text.h"

enum { AGREES_S = 600 };

#define MACHINE_CLOCK "this machine's clock"
#define SITE_TIME     "the site's time"
#define LAST_KNOWN    "the site's last known time"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Under the lock. */
static struct {
    struct tls_site_time site; /* Zeroed in a client program. */
    bool outvoted;
    /* The latest start among accepted peers. A peer that helped to establish the site's time is not
     * rejected for that time at its next connection. */
    int64_t accepted_begins_s;
} state;

void tls_time_set(const struct tls_site_time *site)
{
    (void)pthread_mutex_lock(&lock);
    state.site = *site;
    state.outvoted = state.outvoted && !site->agreed;
    (void)pthread_mutex_unlock(&lock);
}

void tls_time_contradicted(uint32_t count)
{
    (void)pthread_mutex_lock(&lock);
    state.outvoted = state.outvoted || count >= state.site.majority;
    (void)pthread_mutex_unlock(&lock);
}

bool tls_time_is_confirmed(void)
{
    bool confirmed;

    (void)pthread_mutex_lock(&lock);
    confirmed = state.site.confirmed;
    (void)pthread_mutex_unlock(&lock);
    return confirmed;
}

/* ---- Choosing a time: under the lock ------------------------------------------------------- */

static bool is_node(void)
{
    return state.site.majority > 0;
}

static struct tls_now best_time(void)
{
    const struct tls_site_time *site = &state.site;
    int64_t own_s = time(NULL);

    if (!is_node() || (site->confirmed && !site->agreed))
        return (struct tls_now){own_s, MACHINE_CLOCK, true};
    if (site->site_s == 0)
        return own_s >= site->written_s ? (struct tls_now){own_s, MACHINE_CLOCK, false}
                                        : (struct tls_now){site->written_s, LAST_KNOWN, false};
    /* The site's time is a moment old, and a certificate may be newer than that. */
    if (own_s >= site->site_s && own_s <= site->site_s + AGREES_S)
        return (struct tls_now){own_s, SITE_TIME, true};
    return (struct tls_now){site->site_s, SITE_TIME, true};
}

/* Return the earliest that the time can be, for use while no majority agrees on it. */
static struct tls_now earliest_time(struct tls_period ours)
{
    const struct tls_site_time *site = &state.site;
    int64_t own_s = time(NULL), last_s = site->site_s != 0 ? site->site_s : site->written_s;
    bool credible = site->confirmed || own_s >= ours.begins_s;

    if (state.outvoted || (last_s == 0 && !site->confirmed))
        return (struct tls_now){ours.begins_s, "the start of this node's certificate", false};
    if (credible && (last_s == 0 || own_s < last_s))
        return (struct tls_now){own_s, MACHINE_CLOCK, false};
    return (struct tls_now){last_s, LAST_KNOWN, false};
}

/* ---- Checking ------------------------------------------------------------------------------ */

struct tls_now tls_time_now(void)
{
    struct tls_now now;

    (void)pthread_mutex_lock(&lock);
    now = best_time();
    (void)pthread_mutex_unlock(&lock);
    return now;
}

static enum tls_verdict check_period(struct tls_period period, struct tls_now now,
                                     bool checks_start)
{
    char begins[NUMBER_TEXT_SIZE], ends[NUMBER_TEXT_SIZE], used[NUMBER_TEXT_SIZE];
    bool expired = now.unix_s > period.ends_s;

    if (!expired && (!checks_start || now.unix_s >= period.begins_s))
        return TLS_VALID;
    number_text_utc(period.begins_s, 0, begins);
    number_text_utc(period.ends_s, 0, ends);
    number_text_utc(now.unix_s, 0, used);
    (void)err_set(ERR_INVALID, "%s: it is valid from %s to %s%s, and %s is %s",
                  expired ? "has expired" : "is not yet valid", begins, ends,
                  period.limited_by_ca ? " (limited by its CA)" : "", now.source, used);
    return expired ? TLS_EXPIRED : TLS_NOT_YET_VALID;
}

enum tls_verdict tls_time_check(struct tls_period period)
{
    return check_period(period, tls_time_now(), true);
}

enum tls_verdict tls_time_check_peer(struct tls_period ours, struct tls_period theirs)
{
    enum tls_verdict verdict;

    (void)pthread_mutex_lock(&lock);
    if (!is_node()) {
        verdict = check_period(theirs, best_time(), true);
    } else if (state.site.agreed) {
        struct tls_now now = best_time();

        /* A time before the start of our own certificate is behind, whoever agrees on it. */
        verdict = check_period(
            theirs, now, now.unix_s >= ours.begins_s && theirs.begins_s > state.accepted_begins_s);
    } else {
        verdict = check_period(theirs, earliest_time(ours), false);
    }
    if (verdict == TLS_VALID && theirs.begins_s > state.accepted_begins_s)
        state.accepted_begins_s = theirs.begins_s;
    (void)pthread_mutex_unlock(&lock);
    return verdict;
}
