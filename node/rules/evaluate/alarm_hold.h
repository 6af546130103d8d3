/*
 * alarm_hold.h - how long one Alertmanager must see the alerts of one alarm as firing.
 *
 * An Alertmanager looks at a group of alerts only every five minutes by default, and tells nobody
 * of one that has ended by then. So an alert that fires is *owed* to each Alertmanager
 * (rule_state.h), and is sent as firing until ALARM_HOLD_MS after that one has first accepted it.
 * It is then *released*. An Alertmanager forgets its alerts when it stops, so if it cannot be
 * reached meanwhile, the hold begins anew.
 *
 *     fired --> begin(), finish(), accept() --> held --> released: no longer owed
 *
 * A request has all alerts of a rule, so one *mark* covers those that had fired by its evaluation
 * time. The marks are only in memory. A successor holds all alerts anew that are still owed.
 *
 * Times    `fired_ms` and `known_ms` are evaluation times. `now_ms` and `until_ms` are monotonic.
 * Thread   One.
 */
#ifndef NODE_RULES_EVALUATE_ALARM_HOLD_H
#define NODE_RULES_EVALUATE_ALARM_HOLD_H

#include <stdint.h>

enum {
    ALARM_HOLD_MS = 6 * 60 * 1000,
    ALARM_HOLD_STEP_MS = 60 * 1000, /* The end of a hold is rounded up to this. */
    /* Owed alerts are sent at least this often, so that an outage within the first five minutes is
     * noticed before the hold ends. */
    ALARM_HOLD_RESEND_MS = 30 * 1000,
    ALARM_HOLD_MARKS_MAX = ALARM_HOLD_MS / ALARM_HOLD_STEP_MS + 1,
};

struct alarm_hold_mark {
    int64_t fired_ms; /* The alerts that have fired up to this time are held; 0: none. */
    uint64_t until_ms;
};

/** A zeroed struct has sent nothing. */
struct alarm_hold {
    int64_t begun_ms;            /* The state whose alerts are being put into requests, or 0. */
    struct alarm_hold_mark sent; /* The request in flight has the last of those. */
    int64_t released_ms;         /* The latest `fired_ms` of the marks that were removed. */
    uint32_t count;
    struct alarm_hold_mark marks[ALARM_HOLD_MARKS_MAX]; /* Their `until_ms` ascends. */
};

/** Until when an owed alert is held, if it is sent now. 0: it is released. */
uint64_t alarm_hold_until(const struct alarm_hold *hold, int64_t fired_ms, uint64_t now_ms);
/** The alerts that have fired up to the returned time are released. */
int64_t alarm_hold_released(const struct alarm_hold *hold, uint64_t now_ms);

/** A request gets the first alert of the state for this evaluation time. */
void alarm_hold_begin(struct alarm_hold *hold, int64_t known_ms);
/** The same request or a later one gets the last. */
void alarm_hold_finish(struct alarm_hold *hold, uint64_t now_ms);
/** A request with alerts of the rule was accepted. */
void alarm_hold_accept(struct alarm_hold *hold);
/** Such a request has failed. */
void alarm_hold_fail(struct alarm_hold *hold);
/** The Alertmanager cannot be reached. The alerts that are still held count as never accepted. */
void alarm_hold_restart(struct alarm_hold *hold, uint64_t now_ms);
/** This time is evaluated again, so further alerts may fire at it. */
void alarm_hold_rewind(struct alarm_hold *hold, int64_t known_ms);

#endif
