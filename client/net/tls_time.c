#include "client/net/tls_time.h"

#include <openssl/x509.h>
#include <stdatomic.h>

enum { NO_NODE = -1, AGREES_S = 600 };

static _Atomic int64_t site_now_s = NO_NODE, site_written_s;

void tls_time_set(int64_t site_s, int64_t written_s)
{
    atomic_store(&site_written_s, written_s);
    atomic_store(&site_now_s, site_s);
}

static int64_t unix_s(const ASN1_TIME *date)
{
    struct tm parts;

    return ASN1_TIME_to_tm(date, &parts) == 1 ? timegm(&parts) : 0;
}

static int64_t later(int64_t a_s, int64_t b_s)
{
    return a_s > b_s ? a_s : b_s;
}

time_t tls_time_for(const X509 *ours, const X509 *theirs, bool of_node)
{
    int64_t site_s = atomic_load(&site_now_s), written_s = atomic_load(&site_written_s);
    int64_t own_s = time(NULL), begins_s;

    if (site_s == NO_NODE || ours == NULL)
        return (time_t)own_s;
    if (site_s != 0) /* It is a moment old, and a certificate may be as new. */
        return (time_t)(own_s >= site_s && own_s <= site_s + AGREES_S ? own_s : site_s);
    begins_s = unix_s(X509_get0_notBefore(ours));
    if (!of_node || (own_s >= begins_s && own_s <= unix_s(X509_get0_notAfter(ours))))
        return (time_t)later(own_s, written_s);
    return (time_t)later(later(begins_s, written_s), unix_s(X509_get0_notBefore(theirs)));
}
