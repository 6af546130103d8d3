#include "client/gateway/gateway_poll.h"

#include <stdlib.h>

#include "client/wire/quote.h"

/* ---- The plan ------------------------------------------------------------------------------ */

static uint32_t end_of(const struct gateway_field *field)
{
    return (uint32_t)field->address + field->count;
}

/* The request that covers these fields. */
static struct gateway_request cover(const struct gateway_profile *profile, uint32_t at,
                                    uint32_t count)
{
    const struct gateway_field *first = &profile->fields[at];
    uint32_t end = 0;

    for (uint32_t i = 0; i < count; i++)
        end = end_of(&first[i]) > end ? end_of(&first[i]) : end;
    return (struct gateway_request){first->area, first->address, (uint16_t)(end - first->address),
                                    (uint16_t)at, (uint16_t)count};
}

/* How many fields from `at` on fit into one request. */
static uint32_t count_neighbors(const struct gateway_profile *profile, uint32_t at)
{
    const struct gateway_field *first = &profile->fields[at];
    uint32_t max = gateway_field_area_has_bits(first->area) ? GATEWAY_BITS_MAX : profile->words_max;
    uint32_t end = end_of(first), count = 1;

    for (; at + count < profile->field_count; count++) {
        const struct gateway_field *next = &first[count];

        if (next->area != first->area || next->address > end + profile->gap ||
            end_of(next) - first->address > max)
            break;
        end = end_of(next) > end ? end_of(next) : end;
    }
    return count;
}

static void plan(struct gateway_poll *poll)
{
    const struct gateway_profile *profile = poll->device->profile;

    poll->request_count = 0;
    for (uint32_t at = 0, count; at < profile->field_count; at += count) {
        count = count_neighbors(profile, at);
        poll->requests[poll->request_count++] = cover(profile, at, count);
    }
}

/* Replace a request by two. False: all of its fields have the same addresses. */
static bool halve(struct gateway_poll *poll, uint32_t at)
{
    const struct gateway_profile *profile = poll->device->profile;
    struct gateway_request whole = poll->requests[at];
    const struct gateway_field *fields = &profile->fields[whole.field_at];
    int cut = 0;

    for (int i = 1; i < whole.field_count; i++) {
        bool differs =
            fields[i].address != fields[i - 1].address || fields[i].count != fields[i - 1].count;

        if (differs && abs(2 * i - whole.field_count) < abs(2 * cut - whole.field_count))
            cut = i;
    }
    if (cut == 0)
        return false;
    memmove(&poll->requests[at + 1], &poll->requests[at],
            (poll->request_count++ - at) * sizeof *poll->requests);
    poll->requests[at] = cover(profile, whole.field_at, (uint32_t)cut);
    poll->requests[at + 1] =
        cover(profile, (uint32_t)(whole.field_at + cut), (uint32_t)(whole.field_count - cut));
    return true;
}

enum err gateway_poll_init(struct gateway_poll *poll, const struct gateway_device *device)
{
    const struct gateway_profile *profile = device->profile;
    size_t text_size = 1;

    for (uint32_t i = 0; i < profile->field_count; i++) {
        if (profile->fields[i].type == GATEWAY_TEXT)
            text_size += (size_t)profile->fields[i].count * GATEWAY_TEXT_PER_WORD;
    }
    *poll = (struct gateway_poll){.device = device,
                                  .requests = calloc(profile->field_count, sizeof *poll->requests),
                                  .text = malloc(text_size)};
    if (poll->requests == NULL || poll->text == NULL) {
        gateway_poll_fini(poll);
        return err_set(ERR_NO_MEMORY, "no memory for device %s", device->name);
    }
    plan(poll);
    return ERR_OK;
}

void gateway_poll_fini(struct gateway_poll *poll)
{
    free(poll->requests);
    free(poll->text);
    *poll = (struct gateway_poll){0};
}

/* ---- One poll ------------------------------------------------------------------------------ */

/* Add the values of a response to the row. Returns the room that is left for strings. */
static char *add_values(const struct gateway_profile *profile,
                        const struct gateway_request *request, const uint16_t *words, char *text,
                        struct line *row)
{
    for (uint32_t i = 0; i < request->field_count; i++) {
        const struct gateway_field *field = &profile->fields[request->field_at + i];
        struct line_field *value = &row->fields[row->field_count];

        if (gateway_field_decode(field, &words[field->address - request->address], text, value)) {
            text += value->text.size;
            row->field_count++;
        }
    }
    return text;
}

static void begin_row(const struct gateway_device *device, struct line *row)
{
    row->table = device->profile->table;
    row->tag_count = device->tag_count;
    memcpy(row->tags, device->tags, device->tag_count * sizeof *device->tags);
    row->field_count = 0;
    row->has_time = false;
}

/* Judge a poll in which every request had its response. `first` names the first refused field. */
static enum gateway_outcome conclude(struct gateway_poll *poll, uint32_t refused,
                                     const struct err_note *first)
{
    bool all = refused == poll->device->profile->field_count;

    if (all || (poll->refused && refused == 0))
        plan(poll);
    poll->refused = refused > 0;
    if (refused == 0)
        return GATEWAY_OK;
    if (refused == 1)
        (void)err_restore(first);
    else
        (void)err_set(first->code, "%s (%u fields are refused)", first->detail, (unsigned)refused);
    return all ? GATEWAY_ERROR : GATEWAY_REFUSED;
}

enum gateway_outcome gateway_poll_run(struct gateway_poll *poll, gateway_read_fn read, void *ctx,
                                      struct line *ret_row)
{
    const struct gateway_profile *profile = poll->device->profile;
    uint16_t words[GATEWAY_BITS_MAX];
    struct err_note first = {.code = ERR_OK};
    char *text = poll->text;
    uint32_t refused = 0;

    begin_row(poll->device, ret_row);
    for (uint32_t at = 0; at < poll->request_count;) {
        const struct gateway_request *request = &poll->requests[at];
        enum gateway_outcome outcome = read(ctx, poll->device->unit, request, words);

        if (outcome == GATEWAY_OK) {
            text = add_values(profile, request, words, text, ret_row);
        } else if (outcome != GATEWAY_REFUSED) {
            ret_row->field_count = 0;
            return outcome;
        } else if (halve(poll, at)) {
            continue;
        } else {
            if (refused == 0)
                err_save(&first, err_wrap(ERR_INVALID, "field %s at %s %u",
                                          quote(profile->fields[request->field_at].name).text,
                                          gateway_field_area_name(request->area),
                                          (unsigned)request->address));
            refused += request->field_count;
        }
        at++;
    }
    return conclude(poll, refused, &first);
}
