#include "client/gateway/gateway_try.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/common/formats/line_write.h"
#include "client/gateway/gateway_connection.h"
#include "storage/base/clk.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"

enum { WORDS_PER_LINE = 8, BITS_PER_LINE = 32 };

struct trial {
    const struct gateway_bus *bus;
    const struct gateway_profile *profile;
    struct gateway_connection *connection;
    struct line row;
};

static bool sleep_until(void *ctx, uint64_t until_ns)
{
    uint64_t now_ns;

    (void)ctx;
    while ((now_ns = clk_now_ns()) < until_ns) {
        int64_t ns = (int64_t)(until_ns - now_ns);

        (void)nanosleep(&(struct timespec){(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)}, NULL);
    }
    return true;
}

static void print_words(const struct gateway_request *request, const uint16_t *words)
{
    bool bits = gateway_field_area_has_bits(request->area);
    int per_line = bits ? BITS_PER_LINE : WORDS_PER_LINE;

    for (int i = 0; i < request->count; i++) {
        if (i % per_line == 0)
            printf("  %5d:", request->address + i);
        printf(" %0*x", bits ? 1 : 4, (unsigned)words[i]);
        if (i % per_line == per_line - 1 || i == request->count - 1)
            putchar('\n');
    }
}

static void print_value(const struct gateway_field *field, const uint16_t *words)
{
    char text[GATEWAY_WORDS_MAX * GATEWAY_TEXT_PER_WORD];
    struct line_field value;

    if (!gateway_field_decode(field, words, text, &value)) {
        fputs("none", stdout);
    } else if (value.type == FIELD_STRING) {
        printf("\"%s\"", quote(value.text).text);
    } else {
        *number_text_value(text, value.type, value.bits) = '\0';
        fputs(text, stdout);
    }
}

/* The order of the profile is in brackets. */
static void print_field(const struct gateway_field *field, const uint16_t *words)
{
    static const char *const orders[GATEWAY_ORDER_COUNT] = {"ABCD", "CDAB", "BADC", "DCBA"};
    struct gateway_field other = *field;

    printf("  %s:", field->name.data);
    if (gateway_field_area_has_bits(field->area)) {
        putchar(' ');
        print_value(field, words);
    } else {
        for (other.order = 0; other.order < GATEWAY_ORDER_COUNT; other.order++) {
            printf(" %s%s=", other.order == field->order ? "[" : "", orders[other.order]);
            print_value(&other, words);
            fputs(other.order == field->order ? "]" : "", stdout);
        }
    }
    if (gateway_field_fault(field, words) != NULL)
        printf(" (%s)", gateway_field_fault(field, words));
    putchar('\n');
}

static enum gateway_outcome read_and_print(void *ctx, uint8_t unit,
                                           const struct gateway_request *request, uint16_t *words)
{
    struct trial *trial = ctx;
    uint64_t begin_ns = clk_now_ns();
    enum gateway_outcome outcome = gateway_connection_read(trial->connection, unit, request, words);

    printf("read %s %d to %d: ", gateway_field_area_name(request->area), request->address,
           request->address + request->count - 1);
    if (outcome != GATEWAY_OK) {
        puts(err_detail());
        return outcome;
    }
    printf("%.1f ms\n", (double)(clk_now_ns() - begin_ns) / (double)NS_PER_MS);
    print_words(request, words);
    for (uint32_t i = 0; i < request->field_count; i++) {
        const struct gateway_field *field = &trial->profile->fields[request->field_at + i];

        print_field(field, &words[field->address - request->address]);
    }
    return outcome;
}

static enum err print_row(const struct line *row)
{
    struct bytes out = {0};
    bool failed;

    /* The configuration allows only names that line protocol can express. */
    (void)line_write_head(row->table, row->tags, row->tag_count, &out);
    for (uint32_t i = 0; i < row->field_count; i++) {
        const struct line_field *field = &row->fields[i];

        (void)line_write_field(i == 0, field->name, field->type, field->bits, field->text, &out);
    }
    failed = out.failed;
    if (!failed)
        printf("%.*s\n", (int)out.size, (const char *)out.data);
    bytes_fini(&out);
    return failed ? err_set(ERR_NO_MEMORY, "no memory to print the row") : ERR_OK;
}

static enum err run(struct trial *trial, const struct gateway_device *device)
{
    struct gateway_poll poll;
    enum gateway_outcome outcome;
    enum err err = gateway_poll_init(&poll, device);

    if (err != ERR_OK)
        return err;
    outcome = gateway_poll_run(&poll, read_and_print, trial, &trial->row);
    if (poll.is_blank)
        outcome = GATEWAY_OK; /* The profile may still be right. */
    if (trial->row.field_count > 0)
        err = print_row(&trial->row);
    else if (outcome == GATEWAY_OK)
        puts("no row: all values are missing");
    else if (outcome == GATEWAY_TIMEOUT && !trial->bus->serial && !trial->bus->is_transparent)
        printf("Check unit. A converter in transparent mode needs \"bus: rtu+%s\", and a device "
               "that ignores new connections needs \"settle\".\n",
               trial->bus->name);
    gateway_poll_fini(&poll);
    return err == ERR_OK && outcome != GATEWAY_OK ? err_wrap(ERR_IO, "%s", device->name) : err;
}

enum err gateway_try(const struct gateway_buses *buses, const char *name)
{
    const struct gateway_bus *bus = NULL;
    const struct gateway_device *device = gateway_buses_find(buses, name, &bus);
    struct trial *trial;
    enum err err;

    if (device == NULL)
        return err_set(ERR_NOT_FOUND, "the configuration has no device \"%s\"",
                       quote(slice_from_text(name)).text);
    trial = calloc(1, sizeof *trial);
    if (trial == NULL ||
        (trial->connection = gateway_connection_new(bus, sleep_until, NULL)) == NULL) {
        free(trial);
        return err_set(ERR_NO_MEMORY, "no memory for bus %s", bus->name);
    }
    trial->bus = bus;
    trial->profile = device->profile;
    printf("%s: unit %d on %s\n", device->name, device->unit, bus->name);
    err = run(trial, device);
    gateway_connection_free(trial->connection);
    free(trial);
    return err;
}
