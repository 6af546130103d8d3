#include "client/gateway/gateway_poll.h"

#include <stdlib.h>

#include "storage/base/backoff.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

#define BACKOFF_MAX_NS (30 * NS_PER_S)
#define NO_FIELD       UINT32_MAX

enum {
    FAILURES_MAX =
        /* The slow failures of working requests in one poll. After that, the device has probably
         * died. */
    2,
    RETRY_FAILURES_MAX = 16, /* The same for suspended requests, however long the interval is. */
    PROBE_STRIDE = 1031, /* A prime above LINE_FIELDS_MAX: probes jump, and reach every field. */
    REPLAN_FACTOR = 4,
    REPLAN_AFTER_MAX = 1 << 16,
};

/* One poll. */
struct run {
    struct gateway_poll *poll;
    gateway_read_fn read;
    void *ctx;
    struct line *row;
    char *text;                         /* The unused part of the buffer for strings. */
    bool works;                         /* A request has succeeded. */
    uint32_t failures;                  /* Requests that took long to fail. */
    uint32_t read_count, refused_count; /* Fields that were read, and that have an exception. */
    uint32_t blank_count;               /* Those of the first kind that are blank. */
    uint16_t words[GATEWAY_BITS_MAX];
};

/* ---- The plan ------------------------------------------------------------------------------ */

/* The request that covers these fields. */
static struct gateway_request cover(const struct gateway_profile *profile, uint32_t at,
                                    uint32_t count)
{
    const struct gateway_field *fields = &profile->fields[at];
    uint32_t first = gateway_field_first(fields), end = 0;

    for (uint32_t i = 0; i < count; i++)
        end = max_u32(end, gateway_field_end(&fields[i]));
    return (struct gateway_request){fields->area, (uint16_t)first, (uint16_t)(end - first),
                                    (uint16_t)at, (uint16_t)count, false,
                                    false};
}

/* How many fields from `at` on fit into one request. */
static uint32_t count_neighbors(const struct gateway_profile *profile, uint32_t at)
{
    const struct gateway_field *first = &profile->fields[at];
    uint32_t max = gateway_field_area_has_bits(first->area) ? GATEWAY_BITS_MAX : profile->words_max;
    uint32_t end = gateway_field_end(first), count = 1;

    for (; at + count < profile->field_count; count++) {
        const struct gateway_field *next = &first[count];

        if (next->area != first->area || gateway_field_first(next) > end + profile->gap ||
            gateway_field_end(next) - gateway_field_first(first) > max)
            break;
        end = max_u32(end, gateway_field_end(next));
    }
    return count;
}

static void plan(struct gateway_poll *poll)
{
    const struct gateway_profile *profile = poll->device->profile;

    poll->request_count = poll->rest = poll->backoff = poll->replan_in = 0;
    poll->refused = false;
    for (uint32_t at = 0, count; at < profile->field_count; at += count) {
        count = count_neighbors(profile, at);
        poll->requests[poll->request_count++] = cover(profile, at, count);
    }
}

/* Find the cut that is nearest to the middle. A gap is the likely fault, and neighbors often belong
 * together, so any gap is better than none. Returns 0 if all fields have the same span. */
static int find_cut(const struct gateway_field *fields, int count)
{
    uint32_t end = 0;
    int cut = 0, best = 0;

    for (int i = 1; i < count; i++) {
        const struct gateway_field *left = &fields[i - 1], *right = &fields[i];
        int merit = count - abs(2 * i - count);

        end = max_u32(end, gateway_field_end(left));
        merit += gateway_field_first(right) > end ? count : 0;
        if (merit > best && (gateway_field_first(left) != gateway_field_first(right) ||
                             gateway_field_end(left) != gateway_field_end(right))) {
            best = merit;
            cut = i;
        }
    }
    return cut;
}

/* Replace a request by two. Returns false if all of its fields have the same addresses. */
static bool halve(struct gateway_poll *poll, uint32_t at)
{
    const struct gateway_profile *profile = poll->device->profile;
    struct gateway_request whole = poll->requests[at];
    int cut = find_cut(&profile->fields[whole.field_at], whole.field_count);

    if (cut == 0)
        return false;
    memmove(&poll->requests[at + 1], &poll->requests[at],
            (poll->request_count++ - at) * sizeof *poll->requests);
    poll->requests[at] = cover(profile, whole.field_at, (uint32_t)cut);
    poll->requests[at + 1] =
        cover(profile, (uint32_t)(whole.field_at + cut), (uint32_t)(whole.field_count - cut));
    poll->requests[at].is_suspended = poll->requests[at + 1].is_suspended = whole.is_suspended;
    return true;
}

enum err gateway_poll_init(struct gateway_poll *poll, const struct gateway_device *device)
{
    const struct gateway_profile *profile = device->profile;
    size_t text_size = 1;

    CHECK(profile->field_count > 0);
    for (uint32_t i = 0; i < profile->field_count; i++) {
        if (profile->fields[i].type == GATEWAY_TEXT)
            text_size += (size_t)profile->fields[i].count * GATEWAY_TEXT_PER_WORD;
    }
    *poll = (struct gateway_poll){.device = device,
                                  .cause_at = NO_FIELD,
                                  .requests = calloc(profile->field_count, sizeof *poll->requests),
                                  .blanks = calloc(profile->field_count, sizeof *poll->blanks),
                                  .text = malloc(text_size)};
    if (poll->requests == NULL || poll->blanks == NULL || poll->text == NULL) {
        gateway_poll_fini(poll);
        return err_set(ERR_NO_MEMORY, "no memory for device %s", device->name);
    }
    plan(poll);
    return ERR_OK;
}

void gateway_poll_fini(struct gateway_poll *poll)
{
    free(poll->requests);
    free(poll->blanks);
    free(poll->text);
    *poll = (struct gateway_poll){0};
}

/* ---- One request --------------------------------------------------------------------------- */

static enum gateway_outcome send_request(struct run *run, const struct gateway_request *request)
{
    return run->read(run->ctx, run->poll->device->unit, request, run->words);
}

/* Keep err_detail() as the cause of a field. That of the first field wins, so the status does not
 * change with the requests that a poll happens to retry. */
static void blame(struct gateway_poll *poll, uint32_t field_at)
{
    const struct gateway_field *field = &poll->device->profile->fields[field_at];

    if (field_at > poll->cause_at)
        return;
    poll->cause_at = field_at;
    err_save(&poll->cause,
             err_wrap(ERR_INVALID, "field %s at %s %u", quote(field->name).text,
                      gateway_field_area_name(field->area), (unsigned)field->address));
}

static void add_values(struct run *run, const struct gateway_request *request)
{
    struct gateway_poll *poll = run->poll;

    for (uint32_t at = request->field_at; at < request->field_at + request->field_count; at++) {
        const struct gateway_field *field = &poll->device->profile->fields[at];
        const uint16_t *words = &run->words[field->address - request->address];
        struct line_field *value = &run->row->fields[run->row->field_count];
        const char *fault = gateway_field_fault(field, words);

        if (fault != NULL) {
            (void)err_set(ERR_INVALID, "%s", fault);
            blame(poll, at);
            continue;
        }
        run->read_count++;
        poll->cause_at = poll->cause_at == at ? NO_FIELD : poll->cause_at;
        if (gateway_field_decode(field, words, run->text, value)) {
            run->text += value->text.size;
            run->row->field_count++;
            poll->blanks[at] = 1;
        } else {
            run->blank_count++;
            poll->blanks[at] += poll->blanks[at] > 0 && poll->blanks[at] < UINT32_MAX;
        }
    }
}

/* Halve a request that has failed, or else name its field. Returns the requests to advance by. */
static uint32_t isolate(struct run *run, uint32_t at, enum gateway_outcome outcome)
{
    struct gateway_poll *poll = run->poll;
    struct gateway_request *request = &poll->requests[at];
    bool is_slow = outcome == GATEWAY_TIMEOUT || outcome == GATEWAY_ERROR;
    bool was_suspended = request->is_suspended, is_halved;

    request->is_suspended |= is_slow;
    run->failures += is_slow;
    is_halved = halve(poll, at);
    if (is_halved && outcome != GATEWAY_REFUSED && poll->replan_in == 0) {
        if (poll->replan_after < REPLAN_AFTER_MAX)
            poll->replan_after = max_u32(1, REPLAN_FACTOR * poll->replan_after);
        poll->replan_in = poll->replan_after;
    }
    if (is_halved && !is_slow)
        return 0;
    blame(poll, request->field_at);
    if (!is_halved) {
        poll->refused = true;
        request->is_suspended = outcome != GATEWAY_REFUSED;
        run->refused_count += is_slow ? 0 : request->field_count;
    }
    if (request->is_suspended && !was_suspended)
        poll->rest = poll->backoff = 0;
    return is_halved ? 2 : 1;
}

/* Send the request at `*at`, and advance. Returns GATEWAY_OK unless the poll has to end. */
static enum gateway_outcome step(struct run *run, uint32_t *at)
{
    struct gateway_request *request = &run->poll->requests[*at];
    enum gateway_outcome outcome = send_request(run, request);

    /* The device has just responded, so the frame was probably lost. */
    if (outcome == GATEWAY_TIMEOUT && run->works && !request->is_suspended)
        outcome = send_request(run, request);
    /* A device that has failed as a whole is not searched for a faulty field at each retry. */
    if (outcome == GATEWAY_EXCEPTION && !run->works && run->poll->failures > 0)
        outcome = GATEWAY_ERROR;
    if (outcome == GATEWAY_UNREACHABLE && run->read_count > 0)
        blame(run->poll, request->field_at);
    if (outcome == GATEWAY_UNREACHABLE || outcome == GATEWAY_CANCELED ||
        (!run->works && (outcome == GATEWAY_TIMEOUT || outcome == GATEWAY_ERROR)))
        return outcome;
    request->is_done = true;
    if (outcome != GATEWAY_OK) {
        *at += isolate(run, *at, outcome);
        return GATEWAY_OK;
    }
    run->works = true;
    request->is_suspended = false;
    add_values(run, request);
    ++*at;
    return GATEWAY_OK;
}

/* ---- One poll ------------------------------------------------------------------------------ */

/* Find out whether a device that has failed responds at all; see DEAD. */
static enum gateway_outcome probe(struct run *run)
{
    const struct gateway_poll *poll = run->poll;
    uint32_t number = poll->failures / 2;
    const struct gateway_request *within = &poll->requests[number % poll->request_count];
    uint32_t skipped = number / poll->request_count % within->field_count * PROBE_STRIDE;
    struct gateway_request request =
        cover(poll->device->profile, within->field_at + skipped % within->field_count, 1);
    enum gateway_outcome outcome = send_request(run, &request);

    run->works = outcome == GATEWAY_OK;
    return outcome == GATEWAY_REFUSED || outcome == GATEWAY_EXCEPTION ? GATEWAY_OK : outcome;
}

/* Send the requests of one kind, from `*at` on and wrapping around, until too many have failed. */
static enum gateway_outcome send_all(struct run *run, bool suspended, uint32_t failures_max,
                                     uint32_t *at)
{
    const struct gateway_poll *poll = run->poll;
    enum gateway_outcome outcome = GATEWAY_OK;
    uint32_t skipped = 0;

    run->failures = 0;
    while (outcome == GATEWAY_OK && skipped < poll->request_count && run->failures < failures_max) {
        *at %= poll->request_count;
        if (poll->requests[*at].is_suspended == suspended && !poll->requests[*at].is_done) {
            outcome = step(run, at);
            skipped = 0;
        } else {
            ++*at;
            skipped++;
        }
    }
    return outcome;
}

static enum gateway_outcome retry_suspended(struct run *run)
{
    struct gateway_poll *poll = run->poll;
    uint32_t backoff_max = max_u32(1, (uint32_t)(BACKOFF_MAX_NS / poll->device->every_ns));
    uint32_t failures_max = max_u32(1, (uint32_t)(poll->device->every_ns / BACKOFF_MAX_NS));
    enum gateway_outcome outcome;

    if (poll->rest > 0 && run->read_count > 0) {
        poll->rest--;
        return GATEWAY_OK;
    }
    poll->backoff = (uint32_t)backoff_next(poll->backoff, 1, backoff_max);
    poll->rest = poll->backoff - 1;
    outcome = send_all(run, true, min_u32(failures_max, RETRY_FAILURES_MAX), &poll->retry_at);
    poll->retry_at += outcome != GATEWAY_OK; /* The next poll tries another one first. */
    return outcome;
}

static bool has_suspended(const struct gateway_poll *poll)
{
    for (uint32_t i = 0; i < poll->request_count; i++) {
        if (poll->requests[i].is_suspended)
            return true;
    }
    return false;
}

/* The outcome of a poll that has reached the device. */
static enum gateway_outcome conclude(const struct run *run)
{
    struct gateway_poll *poll = run->poll;
    uint32_t count = poll->device->profile->field_count, lacking = count - run->read_count;

    if (poll->replan_in == 0)
        poll->replan_after = 0;
    if (run->refused_count == count || (poll->refused && lacking == 0) ||
        (poll->replan_in > 0 && !has_suspended(poll) && --poll->replan_in == 0))
        plan(poll);
    poll->is_blank = lacking == 0 && run->row->field_count == 0 && run->blank_count > 0;
    if (lacking == 0 && !poll->is_blank)
        return GATEWAY_OK;
    if (poll->is_blank)
        (void)err_set(ERR_INVALID, "it responds, but all of its values are NaN or missing");
    else if (poll->cause_at == NO_FIELD)
        (void)err_set(ERR_INVALID, "some requests have failed, and are retried");
    else if (lacking == 1)
        (void)err_restore(&poll->cause);
    else
        (void)err_set(ERR_INVALID, "%s (%u fields are refused)", poll->cause.detail,
                      (unsigned)lacking);
    return lacking == count ? GATEWAY_ERROR : GATEWAY_REFUSED;
}

static void begin_row(const struct gateway_device *device, struct line *row)
{
    row->table = device->profile->table;
    row->tag_count = device->tag_count;
    memcpy(row->tags, device->tags, device->tag_count * sizeof *device->tags);
    row->field_count = 0;
    row->has_time = false;
}

enum gateway_outcome gateway_poll_run(struct gateway_poll *poll, gateway_read_fn read, void *ctx,
                                      struct line *ret_row)
{
    struct run run = {.poll = poll, .read = read, .ctx = ctx, .row = ret_row, .text = poll->text};
    enum gateway_outcome outcome = GATEWAY_OK;
    uint32_t at = 0;

    CHECK(poll->request_count > 0);
    begin_row(poll->device, ret_row);
    poll->is_blank = false;
    for (uint32_t i = 0; i < poll->request_count; i++)
        poll->requests[i].is_done = false;
    if (poll->failures > 0 && poll->failures % 2 == 0)
        outcome = probe(&run);
    if (outcome == GATEWAY_OK)
        outcome = send_all(&run, false, FAILURES_MAX, &at);
    if (outcome == GATEWAY_OK && run.failures < FAILURES_MAX)
        outcome = retry_suspended(&run);
    if (outcome == GATEWAY_CANCELED) {
        ret_row->field_count = 0;
        return outcome;
    }
    if (outcome == GATEWAY_OK || run.read_count > 0)
        outcome = conclude(&run);
    poll->failures = gateway_poll_has_failed(outcome) ? poll->failures + 1 : 0;
    return outcome;
}

uint32_t gateway_poll_blanks(const struct gateway_poll *poll, uint32_t polls,
                             const struct gateway_field **ret_first)
{
    const struct gateway_profile *profile = poll->device->profile;
    uint32_t count = 0;

    for (uint32_t i = 0; i < profile->field_count; i++) {
        if (poll->blanks[i] > 0 && poll->blanks[i] - 1 > polls && count++ == 0)
            *ret_first = &profile->fields[i];
    }
    return count;
}
