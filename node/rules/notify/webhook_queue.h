/*
 * webhook_queue.h - what one webhook has yet to be told. It does no I/O.
 *
 * A rule's state only says how its alerts are now, but a receiver that was down must also learn of
 * an alert that came and went. So the queue has an *episode* for each time that an alert has fired.
 * It yields two messages, and ends when both are delivered or abandoned:
 *
 *     a rule's state --observe()--> episodes --choose()--> firing, then resolved --end()--> gone
 *                                    |     ^
 *                                 put()   get()        the meta group's document
 *
 * Observing compares states, not transitions. An episode whose alert has vanished, as in a long
 * outage of the site, is therefore resolved too.
 *
 * INVARIANTS  A message is chosen only once it is stored, and only once the end of the previous
 *             message of its alert is stored. So a successor may repeat the last message of an
 *             alert, but never an earlier one. Each message is delivered or counted in `lost`.
 * GUESSES     A message whose response was only doubted may have arrived. It is therefore sent at
 *             most WEBHOOK_DOUBTS_MAX times by one leader, and then counted as lost.
 * STORMS      Only WEBHOOK_QUEUE_BYTES_MAX of the episodes are stored. The others are sent from
 *             memory, and the stored queue counts them as lost, in case that node fails. A
 *             successor finds most of them in the rules' states, and repeats them from their start.
 * Memory      The episodes have at most WEBHOOK_QUEUE_MEMORY_MAX. At either limit, the rule that
 *             uses the most gives way.
 * BYTES       See "Webhook queues" in docs/internals/formats.md.
 * Thread      One.
 */
#ifndef NODE_RULES_NOTIFY_WEBHOOK_QUEUE_H
#define NODE_RULES_NOTIFY_WEBHOOK_QUEUE_H

#include "node/rules/evaluate/rule_set.h"

enum {
    WEBHOOK_QUEUE_VERSION = 1,
    WEBHOOK_QUEUE_BYTES_MAX = 192 * 1024,
    WEBHOOK_QUEUE_MEMORY_MAX = 1024 * 1024,
    /* Beyond so many, a rule's record is removed once its state has no alert that has fired. */
    WEBHOOK_RULES_KEPT = 1000,
    WEBHOOK_ANNOTATION_MAX = 4000, /* A longer one is cut off, and ends with "...". */
    /* After so many rejections or doubts, a message no longer holds up the next of its alert. */
    WEBHOOK_REJECTIONS_MAX = 5,
    WEBHOOK_DOUBTS_MAX = 10, /* The last five attempts are spread over an hour. */
};

/** The next message of an episode. The numbers are stored. */
enum webhook_stage { WEBHOOK_FIRING, WEBHOOK_RESOLVED, WEBHOOK_FINISHED };

struct webhook_episode {
    uint64_t rule;                    /* The rule's ID. */
    struct slice labels, annotations; /* As when it fired. Both point into `texts`. */
    char *texts;                      /* Owned. */
    double value;
    int64_t fired_ms, resolved_ms; /* The second is 0 while the episode is open. */
    enum webhook_stage stage;

    /* These are not stored. */
    uint64_t id;                           /* Unique within the queue. */
    uint64_t revision;                     /* The queue's revision that has its next message. */
    uint32_t failures, rejections, doubts; /* Of that message. */
    uint64_t retry_ms;                     /* It is not repeated before this time. */
    bool is_resting;                       /* That is one of the long pauses after a doubt. */
    bool is_sending;
};

/** What keeps a rule's past alerts from being queued again. They remain in its state for a while,
 * and can return to it from an outdated checkpoint at any later failover. */
struct webhook_rule {
    uint64_t id;
    int64_t resolved_ms; /* The latest resolution that was observed. */
    int64_t dropped_ms;  /* When the latest of the open episodes that did not fit had fired. */
};

/** A zeroed struct is empty and valid. */
struct webhook_queue {
    bool is_of_document;              /* The webhook was a stored document, not a node's file. */
    int64_t since_ms;                 /* Alerts that were resolved before this time are ignored. */
    uint64_t lost;                    /* Messages that were abandoned. */
    char loss[ERR_DETAIL_MAX];        /* Why the last one was, and the remedy. */
    struct webhook_episode *episodes; /* Owned. Sorted by rule, labels and age. */
    struct webhook_rule *rules;       /* Owned. */
    uint32_t count, capacity, rule_count, rule_capacity;
    size_t bytes;              /* Of the episodes. */
    uint64_t revision, stored; /* Each change raises the first. The second is on a quorum. */
    uint64_t last_id;
    uint64_t turn; /* The next message is of the first rule from this ID on that has one. */
};

enum webhook_outcome {
    WEBHOOK_DELIVERED,
    WEBHOOK_FAILED,
    WEBHOOK_REJECTED, /* The receiver objects to this very message. */
    WEBHOOK_DOUBTED,  /* The response seems to be no confirmation, but may be one. */
    WEBHOOK_LIMITED,  /* The receiver wants fewer requests, so the sender pauses all messages. */
    WEBHOOK_CANCELED,
};

void webhook_queue_fini(struct webhook_queue *queue);

/** Compare a rule's state (rule_state.h) at an evaluation time with its episodes. */
void webhook_queue_observe(struct webhook_queue *queue, uint64_t rule, struct slice state,
                           int64_t now_ms);
/** Add the alerts of a restored state that have just fired, unless the queue has them. The other
 * episodes are left to the next evaluation. */
void webhook_queue_recover(struct webhook_queue *queue, uint64_t rule, struct slice state,
                           int64_t now_ms);
/** The time of a rule's last resolution, if every alert that had fired before it was queued.
 * Otherwise 0. */
int64_t webhook_queue_resolved_ms(const struct webhook_queue *queue, uint64_t rule);
/** Resolve the episodes of rules that are not in a set. */
void webhook_queue_keep_rules(struct webhook_queue *queue, const struct rule_set *set,
                              int64_t now_ms);

/** Get the episode whose message is next, and mark it as being sent; NULL: there is none. Rules
 * take turns. Within a rule, new messages come first, and failed ones take turns. `now_ms` is
 * monotonic. The result is borrowed until a message is delivered or the queue changes otherwise. */
const struct webhook_episode *webhook_queue_choose(struct webhook_queue *queue, bool may_retry,
                                                   uint64_t now_ms);
/** Choose another message with the rule and the status of a chosen one, to be sent with it. One
 * that was rejected or doubted always goes alone. `*at` starts at 0. NULL: there is none. */
const struct webhook_episode *webhook_queue_choose_alike(struct webhook_queue *queue,
                                                         const struct webhook_episode *chosen,
                                                         uint32_t *at);
/** End the long pauses of doubted messages, because they may succeed now. */
void webhook_queue_wake(struct webhook_queue *queue);
/** Record the outcome of a chosen message, whose episode may be gone. */
void webhook_queue_end(struct webhook_queue *queue, uint64_t id, enum webhook_outcome outcome,
                       uint64_t now_ms);
/** Count the messages that wait, and those of them that have failed. */
uint32_t webhook_queue_waiting(const struct webhook_queue *queue, uint32_t *ret_failed);
/** Count messages as abandoned, for the reason in err_detail(). */
void webhook_queue_lose(struct webhook_queue *queue, uint64_t count);

/** ERR_LIMIT: some episodes are too many to be stored. */
MUST_CHECK enum err webhook_queue_check_size(const struct webhook_queue *queue);
void webhook_queue_put(const struct webhook_queue *queue, struct bytes *out);
/** What was encoded at this revision is stored. */
void webhook_queue_stored(struct webhook_queue *queue, uint64_t revision);
/** Decode untrusted bytes. ERR_CORRUPT, ERR_VERSION, ERR_NO_MEMORY. */
MUST_CHECK enum err webhook_queue_get(struct slice bytes, struct webhook_queue *ret_queue);

#endif
