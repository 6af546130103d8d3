#include "node/site/audit/audit_tally.h"

#include <pthread.h>
#include <stdatomic.h>

#include "storage/base/clk.h"

static atomic_bool is_counting;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* For the next two. */
static struct audit_refusals counted;
static uint64_t ration_ms;

void audit_tally_enable(bool is_on)
{
    atomic_store(&is_counting, is_on);
}

struct audit_refusals *audit_tally_lock(void)
{
    (void)pthread_mutex_lock(&lock);
    return &counted;
}

void audit_tally_unlock(void)
{
    (void)pthread_mutex_unlock(&lock);
}

void audit_tally_count(const struct audit_origin *origin)
{
    if (!atomic_load(&is_counting))
        return;
    audit_refusals_add(audit_tally_lock(), origin);
    audit_tally_unlock();
}

void audit_tally_refuse(const struct conn *conn, const char *port)
{
    struct audit_peer peer;
    struct audit_origin origin;

    if (!atomic_load(&is_counting))
        return;
    peer = audit_origin_peer(conn, port);
    origin = audit_origin_of(&peer, "");
    audit_tally_count(&origin);
}

bool audit_tally_admit(const struct audit_origin *origin)
{
    bool is_admitted;

    (void)audit_tally_lock();
    is_admitted = audit_refusals_admit(&ration_ms, clk_coarse_ms());
    audit_tally_unlock();
    if (!is_admitted)
        audit_tally_count(origin);
    return is_admitted;
}
