#include "client/gateway/gateway_feed.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/base/bytes.h"

enum { TROUBLE_QUIET_MS = 5000 }; /* Elections are routine, so shorter failures are no problem. */

static struct gateway_feed *find(struct gateway_feed *feed, enum flow_kind kind,
                                 struct slice database, const char *name, const char *part)
{
    while (feed != NULL &&
           (feed->kind != kind || strncmp(feed->part, part, FLOW_NAME_MAX) != 0 ||
            strncmp(feed->name, name, FLOW_NAME_MAX) != 0 || !slice_is(database, feed->database)))
        feed = feed->next;
    return feed;
}

struct gateway_feed *gateway_feed_get(struct gateway_feed **list, enum flow_kind kind,
                                      struct slice database, const char *name, const char *part)
{
    struct gateway_feed *feed;

    database.size = database.size < NAME_SIZE_MAX ? database.size : NAME_SIZE_MAX;
    feed = find(*list, kind, database, name, part);
    if (feed != NULL || (feed = calloc(1, sizeof *feed)) == NULL)
        return feed;
    feed->kind = kind;
    memcpy(feed->database, database.data, database.size);
    memcpy(feed->name, name, strnlen(name, FLOW_NAME_MAX));
    memcpy(feed->part, part, strnlen(part, FLOW_NAME_MAX));
    feed->next = *list;
    *list = feed;
    return feed;
}

void gateway_feed_free_all(struct gateway_feed *list)
{
    for (struct gateway_feed *next; list != NULL; list = next) {
        next = list->next;
        free(list);
    }
}

void gateway_feed_lose(struct gateway_feed *feed, uint64_t count, const char *what, const char *why,
                       uint64_t now_ms)
{
    feed->lost += count;
    feed->loss_ms = now_ms;
    flow_set_text(feed->loss, "%s%s", what, why);
}

/* Kept rows are retried, so their trouble lasts. That of other rows lasts only as far as further
 * rows have shown. */
static bool has_trouble(const struct gateway_feed *feed, uint64_t now_ms)
{
    uint64_t end_ms = feed->waiting > 0 ? now_ms : feed->last_trouble_ms;

    return feed->trouble_ms != 0 && end_ms - feed->trouble_ms > TROUBLE_QUIET_MS;
}

static void describe(struct gateway_feed *feed, struct flow *flow, uint64_t now_ms)
{
    /* What was stored under an earlier lease says nothing about this one. */
    feed->has_stored &= flow->has_succeeded;
    flow->has_succeeded &= feed->has_stored || feed->owed_ms == 0;
    if (feed->lost > 0) {
        flow->lost = feed->lost;
        flow->loss_age_ms = now_ms - feed->loss_ms;
        memcpy(flow->loss, feed->loss, sizeof flow->loss);
    }
    if (flow->state != FLOW_WORKING && feed->waiting == 0)
        feed->owed_ms = 0;
    if (feed->owed_ms != 0 && now_ms - feed->owed_ms > flow->quiet_ms) {
        flow->quiet_ms = now_ms - feed->owed_ms;
        if (flow->state == FLOW_WORKING && flow_has_stopped(flow))
            flow_set_text(flow->cause, "the site stores none of its values");
    }
    if (flow->state != FLOW_FAILING && has_trouble(feed, now_ms)) {
        flow->state = FLOW_FAILING;
        flow_set_text(flow->cause, "rows are not stored: %s", feed->trouble);
        flow_set_text(flow->remedy, "check the site, the database and the gateway's role for it");
    }
    /* The usual remedy of a flow is about its device, which may not be at fault. */
    if (feed->lost > 0 && flow->remedy[0] == '\0' && !flow_has_stopped(flow))
        flow_set_text(flow->remedy, "remove the cause; the gateway's log has the details");
}

void gateway_feed_complete(struct gateway_feed *list, struct flow *flow, uint64_t now_ms)
{
    struct gateway_feed *feed =
        find(list, flow->kind, slice_from_text(flow->database), flow->name, flow->part);

    if (feed == NULL || feed->is_reported)
        return;
    feed->is_reported = true;
    describe(feed, flow, now_ms);
    feed->has_proof = flow->state == FLOW_IDLE || (flow->has_succeeded && !flow_has_stopped(flow));
}

/* A part that is reported only for its losses must not prove more than its whole flow does. */
static enum flow_state state_of_orphan(struct gateway_feed *list, const struct gateway_feed *feed)
{
    const struct gateway_feed *whole =
        find(list, feed->kind, slice_from_text(feed->database), feed->name, "");

    return whole != NULL && whole->is_reported && !whole->has_proof ? FLOW_STANDBY : FLOW_IDLE;
}

void gateway_feed_orphans(struct gateway_feed *list, uint64_t now_ms, flow_fn take, void *ctx)
{
    struct flow flow;

    for (struct gateway_feed *feed = list; feed != NULL; feed = feed->next) {
        if (!feed->is_reported && feed->waiting == 0)
            feed->trouble_ms = feed->owed_ms = 0;
        if (!feed->is_reported && (feed->lost > 0 || feed->waiting > 0)) {
            flow_init(&flow, feed->kind, feed->database, feed->name);
            memcpy(flow.part, feed->part, sizeof flow.part);
            flow.state = state_of_orphan(list, feed);
            describe(feed, &flow, now_ms);
            take(ctx, &flow);
        }
    }
    for (struct gateway_feed *feed = list; feed != NULL; feed = feed->next)
        feed->is_reported = false;
}
