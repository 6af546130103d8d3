#include "client/common/protocol/peer_hints.h"

#include <string.h>

#include "client/common/protocol/invitation.h"

static bool add(struct peer_hints *hints, struct slice host)
{
    char *text;

    if (hints->count == PEER_HINTS_MAX || host.size == 0 || host.size >= SITE_HOST_MAX)
        return false;
    text = memcpy(hints->hosts[hints->count++], host.data, host.size);
    /* An IPv6 address has at least two colons, so a single one begins a port. */
    return strlen(text) == host.size && invitation_is_host(text) &&
           (strchr(text, ':') == NULL || strchr(text, ':') != strrchr(text, ':'));
}

enum err peer_hints_parse(struct slice text, struct peer_hints *ret_hints)
{
    struct peer_hints hints = {0};

    for (size_t begin = 0, end = 0; end <= text.size; end++) {
        if (end < text.size && text.data[end] != ',')
            continue;
        if (end == begin || !add(&hints, (struct slice){text.data + begin, end - begin}))
            return err_set(ERR_INVALID,
                           "expected up to %d addresses or names, with commas and without ports",
                           (int)PEER_HINTS_MAX);
        begin = end + 1;
    }
    *ret_hints = hints;
    return ERR_OK;
}
