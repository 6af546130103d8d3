#include "node/cluster/membership/own_address.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/backoff.h"
#include "storage/base/check.h"

#define FORMAT "1"

/* ---- The file -------------------------------------------------------------------------------- */

static void recall_interface(struct own_address *own, struct slice file)
{
    char prefix[OWN_ADDRESS_FILE_MAX];
    size_t at = (size_t)snprintf(prefix, sizeof prefix, FORMAT " %s ", own->configured), size = 0;

    if (!slice_starts_with(file, prefix))
        return;
    while (at + size < file.size && isgraph((unsigned char)file.data[at + size]))
        size++;
    if (size < sizeof own->interface && at + size + 1 == file.size && file.data[at + size] == '\n')
        memcpy(own->interface, file.data + at, size);
}

void own_address_init(struct own_address *own, const char *configured, const char *mapped,
                      struct slice file)
{
    bool is_name = local_addresses_kind(configured) == LOCAL_ADDRESSES_NAME;

    *own = (struct own_address){.state = is_name ? OWN_ADDRESS_NAME : OWN_ADDRESS_LOCAL};
    (void)snprintf(own->configured, sizeof own->configured, "%s", configured);
    if (!is_name)
        recall_interface(own, file);
    /* If the node has moved before, the map says where to. */
    (void)snprintf(own->host, sizeof own->host, "%s",
                   own->interface[0] != '\0' && mapped[0] != '\0' ? mapped : configured);
}

void own_address_format(const struct own_address *own, char ret_text[OWN_ADDRESS_FILE_MAX])
{
    ret_text[0] = '\0';
    if (own->interface[0] != '\0')
        (void)snprintf(ret_text, OWN_ADDRESS_FILE_MAX, FORMAT " %s %s\n", own->configured,
                       own->interface);
}

/* ---- Choosing -------------------------------------------------------------------------------- */

/* `address` may be NULL. A NULL `interface` stands for any. */
static bool can_replace(const struct own_address *own, const struct local_address *address,
                        const char *interface)
{
    return address != NULL && !address->is_transient &&
           local_addresses_kind(address->host) == local_addresses_kind(own->configured) &&
           (interface == NULL || strcmp(address->interface, interface) == 0);
}

/* Returns the first of them, or NULL. */
static const char *count_replacements(const struct own_address *own,
                                      const struct local_addresses *machine, const char *interface,
                                      uint32_t *ret_count)
{
    const char *first = NULL;

    *ret_count = 0;
    for (uint32_t i = 0; i < machine->count; i++) {
        if (can_replace(own, &machine->list[i], interface) && ++*ret_count == 1)
            first = machine->list[i].host;
    }
    return first;
}

/* The result is borrowed from one of the arguments. */
static const char *choose(const struct own_address *own, const struct own_address_facts *facts)
{
    const struct local_address *present = local_addresses_find(&facts->machine, own->host);
    const struct local_address *source = local_addresses_find(&facts->machine, facts->source);
    const char *first;
    uint32_t count;

    if (own->interface[0] == '\0' || local_addresses_find(&facts->machine, own->configured) != NULL)
        return own->configured;
    if (can_replace(own, present, own->interface))
        return own->host;
    if (can_replace(own, source, own->interface))
        return source->host;
    first = count_replacements(own, &facts->machine, own->interface, &count);
    if (first != NULL)
        return first;
    if (can_replace(own, source, NULL))
        return source->host;
    first = count_replacements(own, &facts->machine, NULL, &count);
    /* While the interface exists, it may only be waiting for its address. */
    return count == 1 && !facts->has_interface ? first : own->host;
}

static bool move_if_due(struct own_address *own, const char *choice, uint64_t now_ms)
{
    bool is_due;

    if (strcmp(choice, own->next) != 0) {
        (void)snprintf(own->next, sizeof own->next, "%s", choice);
        own->chosen_ms = now_ms;
    }
    if (own->pause_ms > 0 && now_ms - own->moved_ms >= OWN_ADDRESS_CALM_MS)
        own->pause_ms = OWN_ADDRESS_PAUSE_MS_MIN;
    is_due = strcmp(own->next, own->host) != 0 && now_ms - own->chosen_ms >= own->pause_ms;
    if (is_due) {
        memcpy(own->host, own->next, sizeof own->host);
        own->moved_ms = now_ms;
    }
    if (is_due || own->pause_ms == 0)
        own->pause_ms =
            backoff_next(own->pause_ms, OWN_ADDRESS_PAUSE_MS_MIN, OWN_ADDRESS_PAUSE_MS_MAX);
    return is_due;
}

bool own_address_update(struct own_address *own, const struct own_address_facts *facts,
                        uint64_t now_ms)
{
    const struct local_address *configured = local_addresses_find(&facts->machine, own->configured);
    bool has_moved;

    if (own->state == OWN_ADDRESS_NAME)
        return false;
    if (configured != NULL)
        memcpy(own->interface, configured->interface, sizeof own->interface);
    has_moved = move_if_due(own, choose(own, facts), now_ms);
    if (local_addresses_find(&facts->machine, own->host) != NULL)
        own->state = OWN_ADDRESS_LOCAL;
    else
        own->state = own->interface[0] == '\0' ? OWN_ADDRESS_EXTERNAL : OWN_ADDRESS_GONE;
    CHECK(own->interface[0] != '\0' || strcmp(own->host, own->configured) == 0);
    return has_moved;
}
