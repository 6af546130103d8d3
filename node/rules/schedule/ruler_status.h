/*
 * ruler_status.h - the rules that this process has loaded, and the status of their evaluation.
 *
 * Thread   Any: both are reports (node/worker/report_table.h).
 */
#ifndef NODE_RULES_SCHEDULE_RULER_STATUS_H
#define NODE_RULES_SCHEDULE_RULER_STATUS_H

#include "node/rules/evaluate/rule_table.h"
#include "node/rules/notify/notifier_http.h"

enum { RULER_WEBHOOKS_MAX = 2 * RULE_WEBHOOKS_MAX /* With orphans (webhooks.h). */ };

struct ruler_progress {
    uint64_t at_ms;      /* When a receiver last took a message or had none (worker_now_ms()). */
    uint32_t timeout_ms; /* Of one request. */
    bool is_idle;        /* Nothing waits for it. */
};

struct ruler_receiver {
    struct ruler_progress progress;
    char url[NOTIFIER_URL_MAX];
    uint64_t sent, failures;    /* Alerts that were sent, and requests that failed. */
    int64_t shift_ms;           /* How far its clock is ahead of the site's. */
    char error[ERR_DETAIL_MAX]; /* The error of the last request, or "". */
};

/** Only the meta leader has a queue. */
struct ruler_webhook {
    char name[RULE_WEBHOOK_NAME_MAX + 1];
    uint64_t delivered, failures; /* Requests of this node. */
    uint32_t waiting;             /* Messages in its queue. */
    uint64_t lost;                /* Messages that were abandoned, and not dismissed. */
    uint64_t lost_ms;             /* When this node last abandoned one (worker_now_ms()), or 0. */
    struct ruler_progress progress;
    char error[ERR_DETAIL_MAX]; /* Why messages are held up or at risk, or "". */
    char loss[ERR_DETAIL_MAX];  /* Why the last one was abandoned, or "". */
};

struct ruler_status {
    bool is_active; /* This node evaluates the rules. Otherwise the next three are 0. */
    uint32_t failing, pending, firing;      /* Failing rules, and pending and firing alerts. */
    uint64_t evaluations, failures, missed; /* As in struct rule_table. */
    char error[ERR_DETAIL_MAX];             /* The first failing rule's name and error. */
    char error_database[OPTIONS_PATH_MAX];  /* The database of that rule. */
    uint32_t receiver_count;
    struct ruler_receiver receivers[RULE_RECEIVERS_MAX];
    uint32_t webhook_count;
    struct ruler_webhook webhooks[RULER_WEBHOOKS_MAX];
    struct ruler_webhook unsent; /* What this node had only in memory (webhook_unsent.h). */
};

/** Replace the set, taking over the caller's reference. `set` may be NULL. */
void ruler_status_put_set(struct rule_set *set);
/** Return a new reference to the set, or NULL if there is none. */
struct rule_set *ruler_status_take_set(void);
/** Record why no new set could be loaded. The next set replaces this with its first error, if
 * any. */
void ruler_status_put_load_error(const char *why);

void ruler_status_publish(const struct ruler_status *status);
void ruler_status_read(struct ruler_status *ret_status, char ret_load_error[ERR_DETAIL_MAX]);

#endif
