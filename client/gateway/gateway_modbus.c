#include "client/gateway/gateway_modbus.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/select.h>

#include "client/common/protocol/gateway_flows.h"
#include "client/gateway/gateway_connection.h"
#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_metrics.h"
#include "client/gateway/gateway_schedule.h"
#include "client/gateway/gateway_share.h"
#include "client/gateway/gateway_thread.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/text/quote.h"

/* The time between checks of a lease that another machine holds. */
#define STANDBY_NS (100 * NS_PER_MS)
/* The time between checks of a lease that this machine holds. */
#define SLEEP_MAX_NS    (500 * NS_PER_MS)
#define STATUS_EVERY_NS (60 * NS_PER_S)
/* The web UI considers a status row missing after twice this time. */
#define STATUS_IDLE_NS (300 * NS_PER_S)
#define IMMINENT_NS    (3 * NS_PER_S)
/* This much time after a start is not a gap, since a new site takes 3 s to come up. */
#define START_NS (5 * NS_PER_S)

enum {
    REMEMBER_MS = 20000,
    FORGET_MS = 120000, /* A failure after this long on standby is a new one. */
    BACKOFF_MS = 15000, /* Adds to the patience, since failing devices are polled less often. */
};

static_assert((int)GATEWAY_BUSES_MAX <= (int)GATEWAY_LEASES_MAX, "each bus may need a lease");
static_assert(GATEWAY_BUS_NAME_MAX - 1 <= GATEWAY_LEASE_NAME_MAX, "a lease has its bus's name");

static const char *const state_names[] = {
    [GATEWAY_OK] = "ok",           [GATEWAY_REFUSED] = "partial",         [GATEWAY_ERROR] = "error",
    [GATEWAY_TIMEOUT] = "timeout", [GATEWAY_UNREACHABLE] = "unreachable",
};

struct device {
    struct gateway_poll poll;
    /* The poller's mutex guards the changes of this paragraph. */
    struct gateway_share share;
    uint64_t polled_ms;         /* When its last poll ended. */
    enum gateway_outcome state; /* The outcome of its last poll. */
    char cause[ERR_DETAIL_MAX]; /* The cause of `state`; "" if that is GATEWAY_OK. */
    bool has_worked;            /* It has been GATEWAY_OK or off since the takeover. */
    uint32_t blank_count;       /* Its fields that have lost their values. */
    struct slice blank;         /* The name of the first of them. */

    /* The time of its last status row, or 0 if it has had none since the takeover. */
    int64_t status_ns;
    bool is_known; /* It was polled since the takeover. */
    uint64_t polls, failed, dropped;
};

/* One bus. Everything is for its thread alone, except what is atomic or guarded. */
struct poller {
    struct gateway_modbus *modbus;
    const struct gateway_bus *bus;
    uint32_t lease; /* The number of its lease, unless the bus is serial. */
    struct gateway_feed *feed;
    struct gateway_thread thread;
    pthread_mutex_t mutex;
    char name[FLOW_NAME_MAX + 1];          /* That of its flow. */
    struct gateway_connection *connection; /* Owned. */
    struct device *devices;                /* Owned. */
    struct gateway_schedule schedule;      /* Its turns are owned. */
    _Atomic bool was_connected;            /* It has been connected at least once. */
    bool is_kept;                          /* It is polled without a valid lease. */
    uint64_t created_ns;
    uint64_t taken_ns; /* When another gateway was last known to poll it. */
    char label[GATEWAY_BUS_NAME_MAX + 4];
    _Atomic bool has_values; /* A poll has read some, or a device was off, since the takeover. */
    _Atomic bool active;     /* This machine polls the bus. */
    _Atomic uint64_t polls, failed, partial, missed, backed_off;
    _Atomic uint64_t polled_ms; /* When a poll last ended, or else when it was created. */
    struct line row;
};

struct gateway_modbus {
    struct gateway_writer *writer;
    struct gateway_leases *leases;             /* Owned; NULL if there is no bus. */
    struct poller *pollers[GATEWAY_BUSES_MAX]; /* Owned. */
    uint32_t poller_count;
    const struct gateway_buses *buses; /* Borrowed: also those of other machines. */
    const char *machine;
    uint64_t changed_ms;
};

/* ---- Waiting ------------------------------------------------------------------------------- */

static enum gateway_lease_state lease_state(struct poller *poller)
{
    return poller->bus->serial ? GATEWAY_LEASE_HELD
                               : gateway_lease_state(poller->modbus->leases, poller->lease);
}

static bool may_poll(struct poller *poller)
{
    enum gateway_lease_state state = lease_state(poller);

    return state == GATEWAY_LEASE_HELD || state == GATEWAY_LEASE_KEPT;
}

/* Whether another machine could poll the bus. */
static bool is_shared(const struct poller *poller)
{
    return !poller->bus->serial && poller->bus->machine == NULL;
}

static bool gate(void *ctx, uint64_t until_ns)
{
    struct poller *poller = ctx;
    uint64_t now_ns = clk_now_ns();

    return gateway_thread_sleep(&poller->thread, until_ns > now_ns ? until_ns - now_ns : 0) &&
           may_poll(poller);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static bool queue_row(struct poller *poller, int64_t time_ns, enum gateway_row kind)
{
    poller->row.has_time = true;
    poller->row.time_ns = time_ns;
    if (gateway_writer_put(poller->feed, &poller->row, kind) == ERR_OK)
        return true;
    log_every(10000, LOG_ERROR, "database=%s dropped a row: %s", poller->bus->database,
              err_detail());
    return false;
}

static void add_text(struct line *row, const char *name, const char *text)
{
    row->fields[row->field_count++] = (struct line_field){
        .name = slice_from_text(name), .type = FIELD_STRING, .text = slice_from_text(text)};
}

static void add_count(struct line *row, const char *name, uint64_t count)
{
    row->fields[row->field_count++] =
        (struct line_field){.name = slice_from_text(name), .type = FIELD_INT, .bits = count};
}

/* This uses the site's clock, as the readers of the row do. That clock may have been set back. */
static bool status_is_older(const struct device *device, int64_t now_ns, int64_t age_ns)
{
    return llabs(now_ns - device->status_ns) >= age_ns;
}

static void queue_status(struct poller *poller, uint32_t at, int64_t time_ns)
{
    struct device *device = &poller->devices[at];
    struct line *row = &poller->row;

    device->status_ns = time_ns;
    row->table = slice_from_text("modbus_status");
    row->tags[0] = device->poll.device->tags[0];
    row->tags[1] = (struct tag){slice_from_text("bus"), slice_from_text(poller->bus->name)};
    row->tag_count = 2;
    row->field_count = 0;
    add_text(row, "state", state_names[device->state]);
    add_text(row, "error", device->cause);
    add_text(row, "machine", poller->modbus->machine);
    add_count(row, "polls", device->polls);
    add_count(row, "failed", device->failed);
    add_count(row, "missed", poller->schedule.turns[at].missed);
    add_count(row, "dropped", device->dropped);
    (void)queue_row(poller, time_ns, GATEWAY_ROW_STATUS);
}

/* ---- One poll ------------------------------------------------------------------------------ */

/* Whether this outcome means that a device is switched off, as it may be. A serial port that is
 * missing is a fault of this machine. */
static bool is_off(const struct poller *poller, uint32_t at, enum gateway_outcome outcome)
{
    return poller->bus->devices[at].may_be_off &&
           (outcome == GATEWAY_TIMEOUT || (outcome == GATEWAY_UNREACHABLE && !poller->bus->serial));
}

/* Report the outcome of a poll that began at `begin_ns`, by the site's clock. */
static void report(struct poller *poller, uint32_t at, int64_t begin_ns,
                   enum gateway_outcome outcome, const char *cause)
{
    struct device *device = &poller->devices[at];
    bool failed = gateway_poll_has_failed(outcome), is_first = device->polls == 0;
    bool is_healthy = outcome == GATEWAY_OK || is_off(poller, at, outcome);
    bool changed = outcome != device->state || strcmp(cause, device->cause) != 0;
    int64_t every_ns = device->poll.device->every_ns;
    uint32_t patience =
        (uint32_t)((int64_t)gateway_source_patience(every_ns) * NS_PER_MS / every_ns);
    const struct gateway_field *blank = NULL;

    CHECK(state_names[outcome] != NULL);
    device->is_known = true;
    device->polls++;
    device->failed += failed;
    pthread_mutex_lock(&poller->mutex);
    device->polled_ms = clk_coarse_ms();
    poller->polled_ms = device->polled_ms;
    if (outcome == GATEWAY_OK)
        gateway_share_fill(&device->share, every_ns, begin_ns);
    else if (is_healthy)
        gateway_share_excuse(&device->share);
    else
        gateway_share_fail(&device->share, every_ns, device->polled_ms, cause);
    device->state = outcome;
    device->has_worked |= is_healthy;
    poller->has_values |= is_healthy;
    device->blank_count = gateway_poll_blanks(&device->poll, patience, &blank);
    device->blank = blank != NULL ? blank->name : (struct slice){0};
    memcpy(device->cause, cause, strlen(cause) + 1);
    pthread_mutex_unlock(&poller->mutex);
    poller->polls++;
    poller->failed += failed;
    poller->partial += outcome == GATEWAY_REFUSED;
    if (changed || is_first)
        LOG_LINE(outcome == GATEWAY_OK ? LOG_INFO : LOG_WARN, "device=%s state=%s %s",
                 device->poll.device->name, state_names[outcome],
                 outcome != GATEWAY_OK ? cause
                 : is_first            ? "works"
                                       : "works again");
    /* A serial port that was never opened may be that of another machine, which reports on it. */
    if (poller->bus->serial && !poller->was_connected)
        return;
    if (changed || device->status_ns == 0 || status_is_older(device, begin_ns, STATUS_EVERY_NS))
        queue_status(poller, at, begin_ns);
}

/* Likewise for the poll of a slot. */
static void record(struct poller *poller, uint32_t at, int64_t begin_ns,
                   enum gateway_outcome outcome, const char *cause)
{
    struct gateway_turn before = poller->schedule.turns[at];

    gateway_schedule_done(&poller->schedule, at, begin_ns, outcome);
    poller->missed += poller->schedule.turns[at].missed - before.missed;
    poller->backed_off += poller->schedule.turns[at].backed_off - before.backed_off;
    report(poller, at, begin_ns, outcome, cause);
}

/* Fill the poller's row. */
static enum gateway_outcome read_device(struct poller *poller, uint32_t at,
                                        struct err_note *ret_cause)
{
    enum gateway_outcome outcome = gateway_poll_run(
        &poller->devices[at].poll, gateway_connection_read, poller->connection, &poller->row);

    *ret_cause = (struct err_note){.code = ERR_OK};
    if (outcome != GATEWAY_OK)
        err_save(ret_cause, ERR_IO);
    /* A process that was frozen may have read its values long after the slot. */
    if (outcome == GATEWAY_CANCELED || !may_poll(poller))
        return GATEWAY_CANCELED;
    poller->was_connected |= outcome != GATEWAY_UNREACHABLE;
    poller->has_values |= outcome == GATEWAY_OK || poller->row.field_count > 0;
    return outcome;
}

static void poll_device(struct poller *poller, uint32_t at, int64_t slot_ns, int64_t begin_ns)
{
    struct err_note cause;
    enum gateway_outcome outcome = read_device(poller, at, &cause);

    if (outcome == GATEWAY_CANCELED)
        return;
    if (poller->row.field_count > 0 && !queue_row(poller, slot_ns, GATEWAY_ROW_VALUES)) {
        poller->devices[at].dropped++;
        if (is_shared(poller))
            gateway_lease_release(poller->modbus->leases, poller->lease);
    }
    record(poller, at, begin_ns, outcome, cause.detail);
    /* Each of the others would wait for the same connection. */
    for (uint32_t i = 0; outcome == GATEWAY_UNREACHABLE && i < poller->bus->device_count; i++) {
        if (poller->schedule.turns[i].due_ns <= begin_ns)
            record(poller, i, begin_ns, outcome, cause.detail);
    }
}

static bool needs_check(const struct poller *poller, uint32_t at, int64_t now_ns)
{
    return !poller->devices[at].is_known &&
           poller->schedule.turns[at].due_ns - now_ns > IMMINENT_NS;
}

/* Poll a device for its status. The values are not stored, since they belong to no slot. */
static void check_device(struct poller *poller, uint32_t at, int64_t now_ns)
{
    struct err_note cause;
    enum gateway_outcome outcome = read_device(poller, at, &cause);

    if (outcome != GATEWAY_CANCELED)
        report(poller, at, now_ns, outcome, cause.detail);
    for (uint32_t i = 0; outcome == GATEWAY_UNREACHABLE && i < poller->bus->device_count; i++) {
        if (needs_check(poller, i, now_ns))
            report(poller, i, now_ns, outcome, cause.detail);
    }
}

/* While no device is due, report on those with long intervals. Returns true if one was polled for
 * that. */
static bool report_idle(struct poller *poller, int64_t now_ns)
{
    for (uint32_t i = 0; i < poller->bus->device_count; i++) {
        const struct device *device = &poller->devices[i];

        if (needs_check(poller, i, now_ns)) {
            check_device(poller, i, now_ns);
            return true;
        }
        if (device->status_ns != 0 && status_is_older(device, now_ns, STATUS_IDLE_NS))
            queue_status(poller, i, now_ns);
    }
    return false;
}

/* ---- The thread of a bus ------------------------------------------------------------------- */

/* The lease of a dead bus rotates among the machines, which is not worth a log line each time. */
static enum log_level handover_level(const struct poller *poller)
{
    return poller->schedule.silent_ns != 0 ? LOG_DEBUG : LOG_INFO;
}

/* Resume the schedule. Returns the slots of working devices that nobody has polled. */
static uint64_t count_gap(struct poller *poller, int64_t now_ns)
{
    struct gateway_turn *turns = poller->schedule.turns;
    int64_t offset_ns = now_ns - (int64_t)clk_now_ns(); /* From the steady clock to the site's. */
    int64_t start_ns = poller->taken_ns > poller->created_ns ? 0 : START_NS;
    uint64_t missed = 0, backed_off = 0;

    for (uint32_t i = 0; i < poller->schedule.count; i++) {
        if (turns[i].due_ns == 0)
            turns[i].next_ns = offset_ns + (int64_t)poller->created_ns + start_ns;
        missed -= turns[i].missed;
        backed_off -= turns[i].backed_off;
    }
    gateway_schedule_resume(&poller->schedule, offset_ns + (int64_t)poller->taken_ns, now_ns);
    for (uint32_t i = 0; i < poller->schedule.count; i++) {
        missed += turns[i].missed;
        backed_off += turns[i].backed_off;
    }
    poller->missed += missed;
    poller->backed_off += backed_off;
    return missed;
}

static void take_over(struct poller *poller, int64_t now_ns)
{
    uint64_t missed;

    LOG_LINE(handover_level(poller), "bus=%s polling started", poller->bus->name);
    missed = count_gap(poller, now_ns);
    if (missed > 0)
        log_warn("bus=%s missed %" PRIu64 " slots while no gateway polled it", poller->bus->name,
                 missed);
    pthread_mutex_lock(&poller->mutex);
    for (uint32_t i = 0; i < poller->bus->device_count; i++) {
        struct device *device = &poller->devices[i];

        device->status_ns = 0;
        device->is_known = device->has_worked = false;
        if (poller->taken_ns > poller->created_ns &&
            clk_coarse_ms() - device->polled_ms > FORGET_MS)
            device->share = (struct gateway_share){0};
    }
    pthread_mutex_unlock(&poller->mutex);
    poller->has_values = false;
    poller->active = true;
}

static void stand_by(struct poller *poller)
{
    gateway_connection_close(poller->connection);
    LOG_LINE(handover_level(poller),
             "bus=%s polling stopped: this machine no longer holds the lease", poller->bus->name);
    poller->active = false;
    pthread_mutex_lock(&poller->mutex);
    for (uint32_t i = 0; i < poller->bus->device_count; i++)
        gateway_share_hand_over(&poller->devices[i].share);
    pthread_mutex_unlock(&poller->mutex);
}

/* Poll a device if one is due. Returns how long to wait before the next step. */
static int64_t step(struct poller *poller)
{
    struct gateway_leases *leases = poller->modbus->leases;
    int64_t now_ns = 0, slot_ns;
    bool has_time = gateway_lease_time(leases, &now_ns);
    enum gateway_lease_state state = lease_state(poller);
    uint32_t at;

    if (state == GATEWAY_LEASE_TAKEN)
        poller->taken_ns = clk_now_ns();
    if (state == GATEWAY_LEASE_KEPT && !poller->is_kept && has_time)
        log_info("bus=%s keeps polling without a lease, because the site grants none",
                 poller->bus->name);
    poller->is_kept = state == GATEWAY_LEASE_KEPT;
    if (is_shared(poller) && state == GATEWAY_LEASE_HELD && poller->active &&
        gateway_schedule_gives_up(&poller->schedule, now_ns))
        gateway_lease_release(leases, poller->lease);
    if (!has_time || !may_poll(poller)) {
        if (poller->active)
            stand_by(poller);
        return STANDBY_NS;
    }
    if (!poller->active)
        take_over(poller, now_ns);
    if (gateway_schedule_next(&poller->schedule, now_ns, &at, &slot_ns))
        poll_device(poller, at, slot_ns, now_ns);
    else if (!report_idle(poller, now_ns))
        return slot_ns - now_ns < SLEEP_MAX_NS ? slot_ns - now_ns : SLEEP_MAX_NS;
    return 0;
}

static void run_poller(void *arg)
{
    struct poller *poller = arg;
    uint64_t wait_ns = 0;

    while (gateway_thread_sleep(&poller->thread, wait_ns))
        wait_ns = (uint64_t)step(poller);
    gateway_connection_close(poller->connection);
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static void free_poller(struct poller *poller)
{
    for (uint32_t i = 0; poller->devices != NULL && i < poller->bus->device_count; i++)
        gateway_poll_fini(&poller->devices[i].poll);
    free(poller->devices);
    free(poller->schedule.turns);
    gateway_connection_free(poller->connection);
    pthread_mutex_destroy(&poller->mutex);
    free(poller);
}

/* One address is another bus on each machine that is named. */
static void name_bus(const struct gateway_bus *bus, char ret_name[FLOW_NAME_MAX + 1])
{
    char name[FLOW_TEXT_MAX + 1] = "";

    flow_set_text(name, "%s%s%s", bus->name, bus->machine != NULL ? " on " : "",
                  bus->machine != NULL ? bus->machine : "");
    /* The paths of serial ports differ at their ends. */
    memcpy(ret_name, name + (strlen(name) > FLOW_NAME_MAX ? strlen(name) - FLOW_NAME_MAX : 0),
           FLOW_NAME_MAX + 1);
}

static bool is_ours(const struct gateway_modbus *modbus, const struct gateway_bus *bus)
{
    return bus->machine == NULL || strcasecmp(bus->machine, modbus->machine) == 0;
}

/* Sets *ret_poller also after an error, if there is anything to free. */
static enum err new_poller(struct gateway_modbus *modbus, const struct gateway_bus *bus,
                           struct poller **ret_poller)
{
    struct poller *poller = *ret_poller = calloc(1, sizeof *poller);
    enum err err = ERR_OK;

    if (poller == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for bus %s", bus->name);
    poller->modbus = modbus;
    poller->bus = bus;
    pthread_mutex_init(&poller->mutex, NULL);
    name_bus(bus, poller->name);
    poller->feed =
        gateway_writer_feed(modbus->writer, FLOW_BUS, slice_from_text(bus->database), poller->name);
    poller->polled_ms = clk_coarse_ms();
    poller->created_ns = clk_now_ns();
    (void)snprintf(poller->label, sizeof poller->label, "bus=%s", bus->name);
    poller->connection = gateway_connection_new(bus, gate, poller);
    poller->devices = calloc(bus->device_count, sizeof *poller->devices);
    poller->schedule.turns = calloc(bus->device_count, sizeof *poller->schedule.turns);
    poller->schedule.count = bus->device_count;
    if (poller->feed == NULL || poller->connection == NULL || poller->devices == NULL ||
        poller->schedule.turns == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for bus %s", bus->name);
    for (uint32_t i = 0; i < bus->device_count && err == ERR_OK; i++) {
        poller->schedule.turns[i].every_ns = bus->devices[i].every_ns;
        err = gateway_poll_init(&poller->devices[i].poll, &bus->devices[i]);
    }
    return err;
}

static void inherit_device(struct poller *poller, uint32_t at, const struct poller *old,
                           uint32_t old_at)
{
    struct gateway_turn *turn = &poller->schedule.turns[at];
    const struct gateway_turn *old_turn = &old->schedule.turns[old_at];
    struct gateway_poll poll = poller->devices[at].poll;

    poller->devices[at] = old->devices[old_at];
    poller->devices[at].poll = poll;
    poller->devices[at].blank_count = 0; /* The name belongs to the old profile. */
    if (turn->every_ns == old_turn->every_ns)
        *turn = *old_turn;
    turn->missed = old_turn->missed;
    turn->backed_off = old_turn->backed_off;
}

/* Continue where the poller of the same bus has stopped, if there was one. */
static void inherit(struct poller *poller, const struct poller *old)
{
    if (strcmp(poller->bus->name, old->bus->name) != 0 ||
        strcmp(poller->bus->database, old->bus->database) != 0)
        return;
    poller->was_connected = old->was_connected;
    poller->is_kept = old->is_kept;
    poller->taken_ns = old->taken_ns;
    poller->schedule.polls = old->schedule.polls;
    poller->polls = old->polls;
    poller->failed = old->failed;
    poller->partial = old->partial;
    poller->missed = old->missed;
    poller->backed_off = old->backed_off;
    for (uint32_t i = 0; i < poller->bus->device_count; i++) {
        for (uint32_t k = 0; k < old->bus->device_count; k++) {
            if (strcmp(poller->bus->devices[i].name, old->bus->devices[k].name) == 0)
                inherit_device(poller, i, old, k);
        }
    }
}

/* libmodbus uses select(), and 3.1.6 does not check that a descriptor fits into an fd_set. */
static void limit_descriptors(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur > FD_SETSIZE) {
        limit.rlim_cur = FD_SETSIZE;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static void stop_threads(struct gateway_modbus *modbus)
{
    for (uint32_t i = 0; i < modbus->poller_count; i++)
        gateway_thread_interrupt(&modbus->pollers[i]->thread);
    for (uint32_t i = 0; i < modbus->poller_count; i++)
        gateway_thread_stop(&modbus->pollers[i]->thread);
}

static enum err start_threads(struct gateway_modbus *modbus, const struct local_site *site)
{
    struct gateway_lease leases[GATEWAY_BUSES_MAX];
    uint32_t count = 0;
    enum err err;

    if (modbus->poller_count == 0) {
        gateway_leases_stop(modbus->leases);
        modbus->leases = NULL;
        return ERR_OK;
    }
    for (uint32_t i = 0; i < modbus->poller_count; i++) {
        struct poller *poller = modbus->pollers[i];
        const struct gateway_bus *bus = poller->bus;

        poller->lease = count;
        if (!bus->serial)
            leases[count++] = (struct gateway_lease){poller->label, bus->name,
                                                     bus->machine != NULL ? modbus->machine : NULL,
                                                     bus->database};
    }
    limit_descriptors();
    err = modbus->leases != NULL ? gateway_leases_change(modbus->leases, site, leases, count)
                                 : gateway_leases_start(site, leases, count, &modbus->leases);
    for (uint32_t i = 0; i < modbus->poller_count && err == ERR_OK; i++)
        err = gateway_thread_start(&modbus->pollers[i]->thread, "modbus", run_poller,
                                   modbus->pollers[i]);
    return err;
}

static void free_pollers(struct poller **pollers, uint32_t count)
{
    for (uint32_t i = 0; i < count && pollers[i] != NULL; i++)
        free_poller(pollers[i]);
}

static enum err change(void *arg, const struct gateway_config *config)
{
    struct gateway_modbus *modbus = arg;
    const struct gateway_buses *buses = &config->buses;
    struct poller *pollers[GATEWAY_BUSES_MAX] = {0};
    uint32_t count = 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < buses->count && err == ERR_OK; i++) {
        const struct gateway_bus *bus = &buses->all[i];

        if (is_ours(modbus, bus))
            err = new_poller(modbus, bus, &pollers[count++]);
        else
            log_info("bus=%s is left to the machine %s; this is %s", bus->name, bus->machine,
                     modbus->machine);
    }
    if (err != ERR_OK) {
        free_pollers(pollers, count);
        return err;
    }
    stop_threads(modbus);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < modbus->poller_count; k++)
            inherit(pollers[i], modbus->pollers[k]);
    }
    free_pollers(modbus->pollers, modbus->poller_count);
    memcpy(modbus->pollers, pollers, sizeof pollers);
    modbus->poller_count = count;
    modbus->buses = buses;
    modbus->changed_ms = clk_coarse_ms();
    return start_threads(modbus, &config->site);
}

static void *create(const struct gateway_host *host)
{
    struct gateway_modbus *modbus = calloc(1, sizeof *modbus);

    if (modbus == NULL)
        return NULL;
    modbus->writer = host->writer;
    modbus->machine = host->name;
    return modbus;
}

static void free_modbus(void *arg)
{
    struct gateway_modbus *modbus = arg;

    stop_threads(modbus);
    gateway_leases_stop(modbus->leases);
    free_pollers(modbus->pollers, modbus->poller_count);
    free(modbus);
}

/* ---- Reports ------------------------------------------------------------------------------- */

bool gateway_modbus_counts(struct gateway_modbus *modbus, uint32_t at,
                           struct gateway_modbus_counts *ret_counts)
{
    struct poller *poller = at < modbus->poller_count ? modbus->pollers[at] : NULL;

    if (poller != NULL)
        *ret_counts = (struct gateway_modbus_counts){
            poller->bus,     poller->active, poller->polls,     poller->failed,
            poller->partial, poller->missed, poller->backed_off};
    return poller != NULL;
}

/* A gateway that does not poll the bus knows only for how long it has seen the device fail. */
static bool is_failing(const struct device *device, bool is_holder, uint64_t now_ms)
{
    if (is_holder)
        return gateway_share_is_low(&device->share, now_ms);
    return gateway_share_is_low(&device->share, device->polled_ms) &&
           now_ms - device->polled_ms < REMEMBER_MS;
}

/* The caller of these three holds the poller's mutex. */
static bool has_proof(const struct poller *poller, uint64_t now_ms)
{
    for (uint32_t i = 0; i < poller->bus->device_count; i++) {
        if (!poller->devices[i].has_worked && !is_failing(&poller->devices[i], true, now_ms))
            return false;
    }
    return poller->active && poller->has_values;
}

static void give_blanks(const struct poller *poller, const struct flow *whole, flow_fn take,
                        void *ctx)
{
    char text[FLOW_TEXT_MAX + 1];
    uint32_t count = 0;

    for (uint32_t i = 0; poller->active && i < poller->bus->device_count; i++) {
        const struct device *device = &poller->devices[i];

        if (device->blank_count == 0 || !device->has_worked || device->state != GATEWAY_OK)
            continue;
        flow_set_text(text,
                      "%" PRIu32
                      " of its fields had values, but now only NaN or missing ones (field %s)",
                      device->blank_count, quote(device->blank).text);
        gateway_source_warn(whole, poller->bus->devices[i].name, text, &count, take, ctx);
    }
}

static void give_bus(const struct poller *poller, flow_fn take, void *ctx)
{
    const struct gateway_bus *bus = poller->bus;
    const struct device *latest = NULL; /* Among those that are not off. */
    int64_t every_ns = INT64_MAX;
    uint64_t polled_ms = poller->polled_ms, now_ms = clk_coarse_ms();
    bool is_holder = true;
    struct flow flow;

    for (uint32_t i = 0; i < bus->device_count; i++) {
        every_ns = bus->devices[i].every_ns < every_ns ? bus->devices[i].every_ns : every_ns;
        if (!is_off(poller, i, poller->devices[i].state) &&
            (latest == NULL || poller->devices[i].polled_ms > latest->polled_ms))
            latest = &poller->devices[i];
    }
    flow_init(&flow, FLOW_BUS, bus->database, poller->name);
    flow.has_succeeded = has_proof(poller, now_ms);
    flow.quiet_ms = now_ms - polled_ms;
    flow.patience_ms = gateway_source_patience(every_ns) + BACKOFF_MS;
    if (!bus->serial)
        is_holder = gateway_lease_describe(poller->modbus->leases, poller->lease, &flow) ==
                        GATEWAY_LEASE_HELD &&
                    poller->active;
    if (latest != NULL && latest->state == GATEWAY_UNREACHABLE &&
        is_failing(latest, is_holder, now_ms) && gateway_share_is_down(&latest->share, now_ms)) {
        flow.state = FLOW_FAILING;
        flow_set_text(flow.cause, "%s", latest->cause);
        /* All machines have the same file, and another one may have the port. */
        if (bus->serial && bus->machine == NULL && !poller->was_connected)
            (void)snprintf(flow.part, sizeof flow.part, GATEWAY_FLOWS_ELSEWHERE);
        take(ctx, &flow);
        return;
    }
    take(ctx, &flow);
    give_blanks(poller, &flow, take, ctx);
    for (uint32_t i = 0; i < bus->device_count; i++) {
        if (!is_failing(&poller->devices[i], is_holder, now_ms))
            continue;
        (void)snprintf(flow.part, sizeof flow.part, "%s", bus->devices[i].name);
        gateway_share_describe(&poller->devices[i].share, now_ms,
                               "the bus is too slow to poll all of its devices in time",
                               "check the converter and the devices that time out, raise every, "
                               "or divide the devices among more buses",
                               &flow);
        take(ctx, &flow);
    }
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_modbus *modbus = arg;
    struct flow flow;

    for (uint32_t i = 0; i < modbus->poller_count; i++) {
        pthread_mutex_lock(&modbus->pollers[i]->mutex);
        give_bus(modbus->pollers[i], take, ctx);
        pthread_mutex_unlock(&modbus->pollers[i]->mutex);
    }
    for (uint32_t i = 0; i < modbus->buses->count; i++) {
        const struct gateway_bus *bus = &modbus->buses->all[i];

        if (is_ours(modbus, bus))
            continue;
        flow_init(&flow, FLOW_BUS, bus->database, "");
        name_bus(bus, flow.name);
        (void)snprintf(flow.part, sizeof flow.part, GATEWAY_FLOWS_ELSEWHERE);
        flow.quiet_ms = clk_coarse_ms() - modbus->changed_ms;
        flow.patience_ms = GATEWAY_SOURCE_PATIENCE_MS;
        flow_set_text(flow.cause, "no gateway on the machine %s polls it", bus->machine);
        flow_set_text(flow.remedy, "start the gateway there, or correct the key machine");
        take(ctx, &flow);
    }
}

static void write_metrics(void *modbus, struct bytes *out)
{
    gateway_metrics_buses(modbus, out);
}

static void log_counts(void *modbus)
{
    struct gateway_modbus_counts counts;

    for (uint32_t i = 0; gateway_modbus_counts(modbus, i, &counts); i++)
        log_line_write(LOG_INFO,
                       "bus=%s polls=%" PRIu64 " failed=%" PRIu64 " missed=%" PRIu64 " %s",
                       counts.bus->name, counts.polls, counts.failed, counts.missed,
                       counts.polling ? "polling" : "on standby");
}

const struct gateway_source_ops gateway_modbus_ops = {.create = create,
                                                      .change = change,
                                                      .flows = give_flows,
                                                      .metrics = write_metrics,
                                                      .log = log_counts,
                                                      .free = free_modbus};
