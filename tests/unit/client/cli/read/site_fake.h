/*
 * site_fake.h - runs texts through an intake, into a site that keeps their rows and messages.
 *
 * Its table "old" has the tag host, the integer n, the float f and the string s.
 */
#ifndef TESTS_UNIT_CLIENT_CLI_READ_SITE_FAKE_H
#define TESTS_UNIT_CLIENT_CLI_READ_SITE_FAKE_H

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/data/cli_understood.h"
#include "client/cli/read/intake.h"
#include "client/common/formats/line_write.h"

struct site {
    struct bytes stored, said;
    char *understood;                                /* The summary, as it is printed. */
    void (*take)(void *ctx, const struct line *row); /* If set, it gets the rows instead. */
    void *ctx;
};

static enum err on_tags(void *ctx, struct slice table, struct bytes *out)
{
    (void)ctx;
    if (slice_equal(table, slice_from_text("old")))
        bytes_put_string(out, "host", 4);
    return ERR_OK;
}

static enum err on_types(void *ctx, struct line *row, bool any_bytes)
{
    (void)ctx;
    (void)any_bytes;
    for (uint32_t i = 0; i < row->field_count && slice_equal(row->table, slice_from_text("old"));
         i++) {
        char name = *row->fields[i].name.data;

        if (slice_is(row->fields[i].name, "n_float"))
            continue;
        row->fields[i].type = name == 'n' ? FIELD_INT : name == 'f' ? FIELD_FLOAT : FIELD_STRING;
    }
    return ERR_OK;
}

/* Keeps it as line protocol, with the time in seconds since 2026-01-31. */
static enum err on_row(void *ctx, const struct line *row, bool any_bytes)
{
    struct site *site = ctx;

    (void)any_bytes;
    if (site->take != NULL) {
        site->take(site->ctx, row);
        return ERR_OK;
    }
    cr_assert(line_write_head(row->table, row->tags, row->tag_count, &site->stored));
    for (const struct line_field *at = row->fields; at < row->fields + row->field_count; at++)
        cr_assert(line_write_field(at == row->fields, at->name, at->type, at->bits, at->text,
                                   &site->stored));
    line_write_time(row->time_ns / 1000000000 - 1769817600, &site->stored);
    return ERR_OK;
}

static void say(struct site *site, const char *kind, uint64_t line, const char *text)
{
    char all[1024];

    bytes_put(&site->said, all,
              (size_t)snprintf(all, sizeof all, "%s %d: %s\n", kind, (int)line, text));
}

static void on_bad(void *ctx, uint64_t line)
{
    say(ctx, "bad", line, err_detail());
}

static void on_lost(void *ctx, uint64_t line)
{
    say(ctx, "lost", line, err_detail());
}

static void on_note(void *ctx, uint64_t line, const char *text)
{
    say(ctx, "note", line, text);
}

static enum err feed(struct intake *intake, struct slice text, size_t step)
{
    enum err err = ERR_OK;

    for (size_t at = 0, end = 0, used = 0; end < text.size && err == ERR_OK; at += used) {
        end = text.size - end > step ? end + step : text.size;
        err = intake_feed(intake, (struct slice){text.data + at, end - at}, end < text.size, &used);
    }
    return err;
}

/* Read texts that grow by `step` bytes at a time. */
static void read_texts(struct site *site, const struct intake_options *options, bool json,
                       const struct slice *texts, size_t count, size_t step)
{
    struct intake_sink sink = {site,    on_tags, on_types, on_row, on_bad,
                               on_note, on_lost, on_types, NULL};
    struct intake *intake = intake_new(options, &sink);
    enum err err = ERR_OK;
    size_t size;
    FILE *out = open_memstream(&site->understood, &size);

    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        intake_begin(intake, json);
        err = feed(intake, texts[i], step);
    }
    if (err != ERR_OK)
        say(site, "end", 0, err_detail());
    bytes_put_u8(&site->stored, 0);
    bytes_put_u8(&site->said, 0);
    cli_understood_print(out, intake_summary(intake), 10);
    (void)fclose(out);
    intake_free(intake);
}

static void site_fini(struct site *site)
{
    bytes_fini(&site->stored);
    bytes_fini(&site->said);
    free(site->understood);
}

struct example {
    struct intake_options options;
    const char *text, *stored; /* A form feed in the text begins a second file. */
    /* A part of the expected message, or empty if none is expected. After "=", it is a part of the
     * summary, and no message is expected. */
    const char *said;
};

static void check(const struct example *examples, size_t count)
{
    for (const struct example *at = examples; at < examples + count; at++) {
        const char *second = strchrnul(at->text, '\f'), *said;
        struct slice texts[] = {{at->text, (size_t)(second - at->text)},
                                slice_from_text(second + (*second != '\0'))};
        struct site site = {0};

        read_texts(&site, &at->options, *at->text == '{' || *at->text == '[', texts,
                   1 + (*second != '\0'), 1 << 20);
        said = (const char *)site.said.data;
        cr_expect_str_eq((char *)site.stored.data, at->stored, "%.400s=> %s%s", at->text,
                         site.stored.data, said);
        cr_expect(*at->said && *at->said != '=' ? strstr(said, at->said) != NULL : *said == '\0',
                  "%.400s=> %s", at->text, said);
        cr_expect(*at->said != '=' || strstr(site.understood, at->said + 1) != NULL, "%.400s=> %s",
                  at->text, site.understood);
        site_fini(&site);
    }
}

#endif
