#include "node/worker/part.h"

#include "storage/base/check.h"

/* ---- Registration ---------------------------------------------------------------------------- */

/* The pointer in the list that points to `part`; with NULL, the end of the list. */
static struct part **slot_of(struct parts *parts, const struct part *part)
{
    struct part **slot = &parts->first;

    while (*slot != part) {
        CHECK(*slot != NULL);
        slot = &(*slot)->next;
    }
    return slot;
}

static void list_hot_hooks(struct parts *parts)
{
    struct part **bell = &parts->first_bell, **flush = &parts->first_flush;

    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->bell != NULL) {
            *bell = part;
            bell = &part->next_bell;
        }
        if (part->ops->flush != NULL) {
            *flush = part;
            flush = &part->next_flush;
        }
    }
    *bell = NULL;
    *flush = NULL;
}

void part_add(struct parts *parts, struct part *part, const struct part_ops *ops)
{
    *part = (struct part){.ops = ops};
    *slot_of(parts, NULL) = part;
    list_hot_hooks(parts);
}

void part_remove(struct parts *parts, struct part *part)
{
    *slot_of(parts, part) = part->next;
    list_hot_hooks(parts);
}

struct part *part_find(const struct parts *parts, const struct part_ops *ops)
{
    struct part *part = parts->first;

    while (part != NULL && part->ops != ops)
        part = part->next;
    CHECK(part != NULL);
    return part;
}

/* ---- Running the hooks ----------------------------------------------------------------------- */

void parts_tick(const struct parts *parts, uint64_t now_ms)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->tick != NULL)
            part->ops->tick(part, now_ms);
    }
}

void parts_wake(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->wake != NULL)
            part->ops->wake(part);
    }
}

void parts_reconfigure(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->reconfigure != NULL)
            part->ops->reconfigure(part);
    }
}

void parts_drain(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->drain != NULL)
            part->ops->drain(part);
    }
}

bool parts_have_writes(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->has_writes != NULL && part->ops->has_writes(part))
            return true;
    }
    return false;
}

bool parts_have_clients(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->has_clients != NULL && part->ops->has_clients(part))
            return true;
    }
    return false;
}

void parts_close(const struct parts *parts)
{
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->cancel != NULL)
            part->ops->cancel(part);
    }
    for (struct part *part = parts->first; part != NULL; part = part->next) {
        if (part->ops->close != NULL)
            part->ops->close(part);
    }
}

void parts_free(struct parts *parts)
{
    while (parts->first != NULL) {
        struct part *last = parts->first;

        while (last->next != NULL)
            last = last->next;
        part_remove(parts, last);
        if (last->ops->free != NULL)
            last->ops->free(last);
    }
}
