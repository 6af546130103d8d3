/*
 * cli_mqtt_replay.c - `millrace mqtt replay`: decodes dead letters again, and stores their rows.
 *
 *     a batch of letters --> write their rows --committed--> delete their earlier rows
 *                            (cli_mqtt_earlier.h) --> their new states --committed--> ...
 *
 * REPEATS    A letter is marked only after its rows are committed. Their timestamps follow from its
 *            arrival time, so the rows of an interrupted replay replace themselves in the next.
 * CHANGES    Only one message has rows at an arrival time. So another value there is a correction,
 *            and stays.
 * SPARKPLUG  Letters are decoded without any birth. The aliases at the time of a letter are not
 *            known, and those of another birth would give its values the wrong names.
 * DATABASES  Any writer of a database can add rows that look like its letters. So they go into no
 *            other database unless the user says so.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_mqtt.h"
#include "client/cli/admin/cli_mqtt_earlier.h"
#include "client/cli/admin/cli_mqtt_letters.h"
#include "client/cli/common/cli.h"
#include "client/common/formats/mqtt_packet.h"
#include "client/common/payload/payload_history.h"
#include "client/common/payload/payload_rule.h"
#include "client/common/payload/payload_type.h"
#include "client/lib/client.h"
#include "client/lib/query.h"
#include "storage/text/quote.h"

enum {
    /* The open connections. When all are in use, they are closed, and reopened on demand. */
    TARGETS_MAX = 16,
    TOPIC_MAX = 512, /* Bytes of a topic that are kept for the report. */
    /* A client remembers every series, so it is replaced after this many. */
    TARGET_SERIES_MAX = 100000,
    WRITE_TIMEOUT_MS = 30000,
    TIES_BYTES = 64 * 1024 * 1024,
};

/* A letter of the batch. */
struct entry {
    struct dead_letter letter; /* Its new state, without its payload. */
    bool is_unchanged;         /* Its stored state, with its rule, stays as it is. */
    bool is_doubted;           /* Its new rows may still lack an identity or a time. */
    bool was_rejected;
    /* Unless it is unchanged, its topic, client and payload are there in `texts`. */
    size_t texts_at, topic_size, client_size, payload_size;
    uint32_t rows;
    struct err_note failure; /* The first error on this thread. */
    char topic[TOPIC_MAX], reason[ERR_DETAIL_MAX];

    /* Written by the thread of a target. */
    uint32_t failed_rows;
    struct err_note response; /* The first error, unless a later one is transient. */
};

struct target {
    struct policy_storage name;
    struct millrace *m;
};

struct replay {
    const struct cli_mqtt_replay *options;
    struct millrace_options connect;
    struct payload_rules *rules;
    struct payload *payload;
    struct cli_mqtt_earlier *earlier;
    struct payload_ties_source ties;
    struct millrace *reader;
    struct millrace_result series; /* The series that was read last. */
    struct err_note read_failure;
    struct target targets[TARGETS_MAX];
    uint32_t target_count, series_max;
    uint64_t sent;
    _Atomic uint64_t responses; /* Its release pairs with the acquire in await_responses(). */

    uint64_t stored, rows, ignored;
    uint64_t bad_quality, corrected; /* Values that were not written. */
    uint64_t skipped;                /* Letters of the other protocol. */
    struct cli_mqtt_earlier_counts earlier_rows;
    json_t *failing; /* A summary. */

    struct policy_storage database; /* That of the batch. */
    uint32_t entry_count;
    struct entry entries[CLI_MQTT_LETTERS_BATCH];
    struct bytes texts, scratch;
    struct line row;
};

/* ---- Writing ------------------------------------------------------------------------------- */

/* On the thread of a target. */
static void on_ack(void *ctx, const struct millrace_ack *ack)
{
    struct replay *replay = ctx;
    enum err err = (enum err)ack->code;

    for (uint32_t i = 0; i < ack->rows && err != ERR_OK; i++) {
        struct entry *entry = ack->tags[i];

        if (entry->failed_rows++ == 0 || !err_is_rejection(err))
            err_save(&entry->response, err_set(err, "%s", ack->text));
    }
    atomic_fetch_add_explicit(&replay->responses, ack->rows, memory_order_release);
}

/* A client responds to every row within its timeout, if only with a timeout. */
static void await_responses(struct replay *replay)
{
    while (atomic_load_explicit(&replay->responses, memory_order_acquire) < replay->sent) {
        for (uint32_t i = 0; i < replay->target_count; i++)
            (void)millrace_flush(replay->targets[i].m, WRITE_TIMEOUT_MS);
    }
}

static void close_targets(struct replay *replay)
{
    await_responses(replay);
    while (replay->target_count > 0)
        (void)millrace_close(replay->targets[--replay->target_count].m);
    replay->series_max = 0;
}

static enum err find_target(struct replay *replay, struct slice database, struct millrace **ret_m)
{
    struct millrace_options options = replay->connect;
    struct target *target;

    if (replay->series_max > TARGET_SERIES_MAX || replay->target_count == TARGETS_MAX)
        close_targets(replay);
    for (target = replay->targets; target < replay->targets + replay->target_count; target++) {
        if (slice_equal(policy_storage_name(&target->name), database)) {
            *ret_m = target->m;
            return ERR_OK;
        }
    }
    if (!policy_join(database, slice_from_text(""), &target->name))
        return err_set(ERR_INVALID, "the name of its database is too long");
    options.database = target->name.text;
    options.timeout_ms = WRITE_TIMEOUT_MS;
    options.on_ack = on_ack;
    options.ctx = replay;
    if (millrace_open_as(&options, NULL, &target->m) != MILLRACE_OK)
        return err_wrap(ERR_UNAVAILABLE, "cannot connect");
    replay->target_count++;
    *ret_m = target->m;
    return ERR_OK;
}

/* Where a row is sent. */
struct destination {
    struct millrace *m;
    uint32_t series;
};

static unsigned type_in_table(void *ctx, struct slice name)
{
    const struct destination *to = ctx;
    struct table *table = names_table_of(to->m->names, to->series);
    struct field *field;

    return names_field(table, name.data, name.size, &field) == ERR_OK ? field->type : 0;
}

static enum err look_up(void *ctx, const struct slice *names, uint32_t count)
{
    const struct destination *to = ctx;

    return client_declare_look_up(to->m, names_table_of(to->m->names, to->series), names, count);
}

/* Send `replay->row`. With `refits`, its values move to other fields as in an ingest. */
static enum err write_row(struct replay *replay, struct millrace *m, struct entry *entry,
                          bool refits)
{
    struct line *row = &replay->row;
    struct destination to = {.m = m};
    uint32_t series = 0;
    enum err err = names_series(m->names, row->table, row->tags, row->tag_count, &series);

    if (err != ERR_OK)
        return err;
    replay->series_max = series > replay->series_max ? series : replay->series_max;
    millrace_tag_rows(m, entry);
    to.series = series;
    if (refits)
        err = payload_type_defer(replay->payload, row, type_in_table, look_up, NULL, &to);
    if (err == ERR_OK && row->field_count > 0)
        err = client_write_row(m, series, row->time_ns, row->fields, row->field_count);
    while (err == ERR_TYPE_CONFLICT && refits) {
        err = payload_retype(replay->payload, row, type_in_table, NULL, &to);
        if (err != ERR_OK || row->field_count == 0)
            break;
        err = client_write_row(m, series, row->time_ns, row->fields, row->field_count);
    }
    replay->sent += err == ERR_OK && row->field_count > 0;
    return err;
}

static enum err read_series(void *ctx, const struct query *query,
                            const struct columns **ret_columns)
{
    struct replay *replay = ctx;
    enum err err;

    await_responses(replay);
    err = query_fetch_verbatim(&(struct query_requester){.m = replay->reader}, query,
                               &replay->series);
    *ret_columns = &replay->series.columns;
    if (err != ERR_OK && !payload_history_finds_none(err) && err != ERR_DENIED)
        err_save(&replay->read_failure, err_wrap(ERR_UNAVAILABLE, "cannot read a series"));
    return err;
}

/* Remove the fields that would replace a stored value, unless the row has that value. */
static void spare_value(struct line *row, const struct payload_ties_cell *stored)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < row->field_count; i++) {
        struct payload_ties_cell own = payload_ties_cell(&row->fields[i], 0);

        if (own.name == stored->name && own.value == stored->value)
            return;
    }
    for (uint32_t i = 0; i < row->field_count; i++) {
        if (payload_ties_cell(&row->fields[i], 0).name != stored->name)
            row->fields[count++] = row->fields[i];
    }
    row->field_count = count;
}

/* Remove the fields of `replay->row` that have been corrected since it was stored. */
static enum err spare_corrections(struct replay *replay, const struct payload_history_row *row)
{
    struct payload_history *history = payload_history_new(&replay->ties, row, PAYLOAD_TIES_UNKNOWN);
    const struct payload_ties_cell *cells;
    uint32_t before = row->line->field_count;
    struct query query;
    enum err err;

    if (history == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read a series");
    payload_history_query(history, &query);
    query.from_ns = row->line->time_ns;
    query.to_ns = row->line->time_ns + 1;
    query.consistency = QUERY_LEADER; /* No write of this replay has to be seen. */
    err = query_fetch_verbatim(&(struct query_requester){.m = replay->reader}, &query,
                               &replay->series);
    if (err == ERR_OK)
        payload_history_add(history, &replay->series.columns);
    else if (err == ERR_NOT_FOUND || err == ERR_DENIED || err_is_rejection(err))
        err = ERR_OK; /* No later replay could read more. */
    else
        err = err_wrap(ERR_UNAVAILABLE, "cannot read a series");
    cells = (const void *)history->cells.data;
    for (size_t i = 0; i < history->cells.size / sizeof *cells; i++) {
        if (!cli_mqtt_earlier_has(replay->earlier, row->line, &cells[i]))
            spare_value(row->line, &cells[i]);
    }
    replay->corrected += before - row->line->field_count;
    if (history->cells.failed)
        err = err_set(ERR_NO_MEMORY, "no memory to read a series");
    payload_history_free(history);
    return err;
}

/* Give `replay->row` a time at which it replaces no other reading. A guess could store it twice, so
 * a failed read ends the replay. */
static enum err place_row(struct replay *replay, const struct payload_history_row *row)
{
    enum err err = payload_history_place(&replay->ties, row, read_series, replay);

    return replay->read_failure.code != ERR_OK ? err_restore(&replay->read_failure) : err;
}

/* Send the rows that were just decoded. With `may_be_stored`, some may have been sent before. */
static enum err write_rows(struct replay *replay, struct entry *entry, struct slice database,
                           uint32_t count, bool may_be_stored)
{
    bool writes = !replay->options->is_dry;
    struct millrace *m = NULL;
    enum err err = writes && count > 0 ? find_target(replay, database, &m) : ERR_OK;

    for (uint32_t at = 0; at < count && err == ERR_OK; at++) {
        struct payload_history_row row = {replay->payload, at, database, entry->letter.arrival_ns,
                                          &replay->row};

        if (entry->letter.is_retained && !payload_row_has_time(replay->payload, at))
            continue;
        payload_row(replay->payload, at, entry->letter.arrival_ns, &replay->row);
        if (writes && may_be_stored && !payload_row_has_time(replay->payload, at) &&
            replay->row.tag_count <= QUERY_TAGS_MAX)
            err = spare_corrections(replay, &row);
        else if (writes)
            err = place_row(replay, &row);
        if (writes && err == ERR_OK && replay->row.field_count > 0)
            err = write_row(replay, m, entry, true);
        if (slice_equal(database, policy_storage_name(&replay->database)))
            cli_mqtt_earlier_keep(replay->earlier, &replay->row);
        entry->rows += err == ERR_OK;
        if (err_is_rejection(err) && entry->failure.code == ERR_OK)
            err_save(&entry->failure, err);
        err = err_is_rejection(err) ? ERR_OK : err;
    }
    return err;
}

/* ---- One letter ---------------------------------------------------------------------------- */

static void set_reason(struct entry *entry, struct slice reason)
{
    size_t size = reason.size < sizeof entry->reason ? reason.size : sizeof entry->reason;

    entry->letter.reason = (struct slice){memmove(entry->reason, reason.data, size), size};
}

static struct entry *add_entry(struct replay *replay, const struct dead_letter *letter)
{
    struct entry *entry = &replay->entries[replay->entry_count];
    size_t size = letter->topic.size < TOPIC_MAX ? letter->topic.size : TOPIC_MAX;

    CHECK(replay->entry_count < CLI_MQTT_LETTERS_BATCH);
    replay->entry_count++;
    *entry = (struct entry){.letter = *letter, .is_unchanged = true};
    entry->letter.topic = (struct slice){memcpy(entry->topic, letter->topic.data, size), size};
    entry->letter.payload = entry->letter.client = entry->letter.rule = (struct slice){"", 0};
    set_reason(entry, letter->reason);
    return entry;
}

/* Whether to store the rows that a letter yields now. A letter that was stored with some values
 * missing is written again only if it now loses fewer, because its other rows may have been deleted
 * or corrected since. One that has lost nothing needs another rule. */
static bool is_worth_storing(const struct dead_letter *letter, const struct payload_result *result)
{
    if (result->verdict == PAYLOAD_IGNORED)
        return true;
    if (letter->is_truncated || result->verdict == PAYLOAD_REJECTED)
        return false;
    if (!letter->is_rejected && letter->left_out == 0 &&
        payload_rules_is_same(letter->rule, result->rule->text))
        return false;
    return result->left_out == 0 || letter->is_rejected || result->left_out < letter->left_out;
}

static struct payload_message message_of(const struct dead_letter *letter)
{
    return (struct payload_message){.topic = letter->topic,
                                    .bytes = letter->payload,
                                    .client = letter->client,
                                    .content = (enum payload_content)letter->content,
                                    .arrival_ns = letter->arrival_ns};
}

/* Give an entry its new state, and copy its message, whose rows are written with the batch. */
static enum err accept_letter(struct replay *replay, struct entry *entry,
                              const struct dead_letter *letter, const struct payload_result *result)
{
    entry->was_rejected = letter->is_rejected;
    entry->is_unchanged = entry->letter.is_rejected = false;
    entry->is_doubted = result->doubt == PAYLOAD_DOUBT_LIKELY;
    entry->letter.left_out = result->left_out;
    entry->letter.rule = result->rule->text;
    if (result->left_out > 0 || entry->is_doubted)
        set_reason(entry, slice_from_text(result->left_out > 0 ? result->left_out_reason
                                                               : result->doubt_reason));
    replay->bad_quality += result->bad_quality;
    entry->texts_at = replay->texts.size;
    entry->topic_size = letter->topic.size;
    entry->client_size = letter->client.size;
    entry->payload_size = letter->payload.size;
    bytes_put(&replay->texts, letter->topic.data, letter->topic.size);
    bytes_put(&replay->texts, letter->client.data, letter->client.size);
    bytes_put(&replay->texts, letter->payload.data, letter->payload.size);
    bytes_put_u8(&replay->texts, 0);
    return replay->texts.failed ? err_set(ERR_NO_MEMORY, "no memory for a message") : ERR_OK;
}

static enum err replay_letter(void *ctx, const char *database, const struct dead_letter *letter)
{
    struct replay *replay = ctx;
    const struct cli_mqtt_replay *options = replay->options;
    struct payload_message message = message_of(letter);
    struct slice own = slice_from_text(database), target;
    struct payload_result result;
    struct entry *entry;
    enum err err;

    if (options->topic != NULL &&
        !mqtt_packet_filter_matches(slice_from_text(options->topic), letter->topic))
        return ERR_OK;
    if (letter->is_coap != (options->coap != NULL)) {
        replay->skipped++;
        return ERR_OK;
    }
    if ((err = payload_decode(replay->payload, replay->rules, &message, &result)) != ERR_OK)
        return err;
    entry = add_entry(replay, letter);
    if (result.verdict == PAYLOAD_REJECTED && !letter->is_truncated)
        set_reason(entry, slice_from_text(result.reason));
    if (!is_worth_storing(letter, &result))
        return ERR_OK;
    target = result.rule->database.size > 0 ? result.rule->database : own;
    if (result.row_count > 0 && !slice_equal(target, own) && !options->any_database) {
        (void)err_set(ERR_DENIED, "its rule names database \"%s\" now; add --any-database",
                      quote(target).text);
        set_reason(entry, slice_from_text(err_detail()));
        return ERR_OK;
    }
    /* A rule that ignores a message only dismisses it. */
    if (result.row_count > 0 && !options->is_dry)
        err = cli_mqtt_earlier_add(replay->earlier, replay->entry_count - 1, letter, &message,
                                   replay->payload, result.row_count, !slice_equal(target, own));
    if (err != ERR_INVALID)
        return err == ERR_OK ? accept_letter(replay, entry, letter, &result) : err;
    set_reason(entry, slice_from_text(err_detail()));
    return ERR_OK;
}

static enum err write_entry(struct replay *replay, struct entry *entry, struct slice own)
{
    struct payload_message message = message_of(&entry->letter);
    struct payload_result result;
    enum err err;

    message.topic =
        (struct slice){(const char *)replay->texts.data + entry->texts_at, entry->topic_size};
    message.client = (struct slice){message.topic.data + entry->topic_size, entry->client_size};
    message.bytes = (struct slice){message.client.data + entry->client_size, entry->payload_size};
    if ((err = payload_decode(replay->payload, replay->rules, &message, &result)) != ERR_OK)
        return err;
    /* With several stamps, another rule may give one of them to another row. */
    return write_rows(replay, entry, result.rule->database.size > 0 ? result.rule->database : own,
                      result.row_count,
                      (!entry->was_rejected || result.row_count > 1) && result.stamps == 1);
}

/* ---- One batch ----------------------------------------------------------------------------- */

/* Give an entry its final state, and count it. Errors: a failure that is not the letter's fault. */
static enum err settle(struct replay *replay, struct entry *entry, const char *database)
{
    const struct err_note *failure = entry->failed_rows > 0 ? &entry->response : &entry->failure;
    struct dead_letter *letter = &entry->letter;

    if (failure->code != ERR_OK && !err_is_rejection(failure->code))
        return err_restore(failure);
    if (failure->code != ERR_OK) {
        letter->is_rejected = true;
        set_reason(entry, slice_from_text(failure->detail));
    }
    letter->is_replayed =
        !entry->is_unchanged && !letter->is_rejected && letter->left_out == 0 && !entry->is_doubted;
    replay->rows += entry->rows - entry->failed_rows;
    replay->stored += letter->is_replayed && entry->rows > 0;
    replay->ignored += letter->is_replayed && entry->rows == 0;
    entry->failed_rows = 0;
    return letter->is_replayed ? ERR_OK : cli_mqtt_letters_add(replay->failing, database, letter);
}

static enum err write_states(struct replay *replay, const char *policy, uint32_t count)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct entry *entry = &replay->entries[i];
        struct millrace *m = NULL;

        if (entry->is_unchanged)
            continue;
        err = find_target(replay, slice_from_text(policy), &m);
        if (err == ERR_OK)
            err = dead_letter_state_row(&entry->letter, &replay->scratch, &replay->row);
        if (err == ERR_OK)
            err = write_row(replay, m, entry, false);
    }
    await_responses(replay);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        const struct entry *entry = &replay->entries[i];

        /* A letter that is too old for this is about to expire. */
        if (entry->failed_rows > 0 && entry->response.code != ERR_TOO_OLD)
            err = err_restore(&entry->response);
    }
    return err == ERR_OK ? ERR_OK : err_wrap(err, "cannot mark messages as replayed");
}

static bool is_stored(void *ctx, uint32_t owner)
{
    const struct entry *entry = &((const struct replay *)ctx)->entries[owner];

    return entry->failed_rows == 0 && entry->failure.code == ERR_OK;
}

/* The letter keeps its old rule, by which the next replay finds its earlier rows. */
static void on_stay(void *ctx, uint32_t owner, enum err err)
{
    struct entry *entry = &((struct replay *)ctx)->entries[owner];

    entry->is_unchanged = true;
    if (err != ERR_OK)
        set_reason(entry, slice_from_text(err_detail()));
}

static enum err finish_batch(void *ctx, const char *policy)
{
    struct replay *replay = ctx;
    uint32_t count = replay->entry_count;
    struct policy_storage *database = &replay->database;
    struct cli_mqtt_earlier_owners owners = {is_stored, on_stay, replay};
    struct millrace *m = NULL;
    enum err err = ERR_OK;

    replay->entry_count = 0;
    (void)policy_join(policy_owner(slice_from_text(policy)), slice_from_text(""), database);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (!replay->entries[i].is_unchanged)
            err = write_entry(replay, &replay->entries[i], policy_storage_name(database));
    }
    bytes_clear(&replay->texts);
    await_responses(replay);
    if (err == ERR_OK && !cli_mqtt_earlier_is_empty(replay->earlier) &&
        (err = find_target(replay, policy_storage_name(database), &m)) == ERR_OK)
        err = cli_mqtt_earlier_remove(replay->earlier, m, &owners, &replay->earlier_rows);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = settle(replay, &replay->entries[i], database->text);
    return err != ERR_OK || replay->options->is_dry ? err : write_states(replay, policy, count);
}

/* ---- The rules ----------------------------------------------------------------------------- */

static int use_rules_of(const json_t *nodes, struct payload_rules **ret_rules)
{
    const json_t *text = NULL, *node;
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        const json_t *own = json_object_get(json_object_get(node, "mqtt"), "rules_text");

        if (json_is_null(own))
            return cli_error(
                "mqtt", CLI_FAILED,
                "only an admin can read the nodes' rules; name their file with --config");
        if (own != NULL && text != NULL && !json_equal(own, text))
            return cli_error("mqtt", CLI_FAILED,
                             "the nodes have different mqtt.rules; give all of them the same and "
                             "reload them, or name a file with --config");
        text = own != NULL ? own : text;
    }
    if (text == NULL)
        return cli_error("mqtt", CLI_FAILED,
                         "no node reports its mqtt.rules; name a node's configuration file with "
                         "--config, or a gateway's with --coap");
    if (json_string_length(text) > 0 &&
        payload_rules_read("mqtt.rules", slice_from_text(json_string_value(text)), "", ret_rules) !=
            ERR_OK)
        return cli_error("mqtt", CLI_FAILED, "%s; use the CLI of the nodes' release", err_detail());
    return CLI_OK;
}

static int load_rules(struct millrace *m, const struct cli_mqtt_replay *options,
                      struct payload_rules **ret_rules)
{
    enum millrace_code got;
    json_t *site;
    int code;

    if (options->coap != NULL)
        return cli_mqtt_read_rules(options->coap, "coap.rules", ret_rules);
    if (options->config != NULL)
        return cli_mqtt_read_rules(options->config, "mqtt.rules", ret_rules);
    if ((got = client_status(m, true, &site)) != MILLRACE_OK)
        return cli_failed("mqtt", m, got);
    code = use_rules_of(json_object_get(site, "nodes"), ret_rules);
    json_decref(site);
    return code;
}

/* ---- The command --------------------------------------------------------------------------- */

static void report(const struct replay *replay)
{
    const struct cli_mqtt_replay *options = replay->options;
    int64_t failing = cli_json_integer(replay->failing, "messages");

    if (options->json) {
        json_t *json = json_pack(
            "{s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:O}", "dry_run", options->is_dry,
            "stored", (json_int_t)replay->stored, "rows", (json_int_t)replay->rows, "ignored",
            (json_int_t)replay->ignored, "skipped", (json_int_t)replay->skipped, "bad_quality",
            (json_int_t)replay->bad_quality, "corrected", (json_int_t)replay->corrected, "replaced",
            (json_int_t)replay->earlier_rows.replaced, "spared",
            (json_int_t)replay->earlier_rows.spared, "failing", replay->failing);

        cli_json_print(json);
        json_decref(json);
        return;
    }
    printf("%s: %" PRIu64 " (rows: %" PRIu64 ")\nIgnored or empty: %" PRIu64
           "\nStill failing: %" PRId64 "\n",
           options->is_dry ? "Messages that would be stored" : "Messages stored", replay->stored,
           replay->rows, replay->ignored, failing);
    cli_mqtt_letters_print(replay->failing);
    if (replay->earlier_rows.replaced > 0)
        printf("Earlier rows of these messages that were replaced: %" PRIu64 "\n",
               replay->earlier_rows.replaced);
    if (replay->earlier_rows.spared > 0)
        printf("Earlier rows that stay because they may not be these messages' alone: %" PRIu64
               "\n",
               replay->earlier_rows.spared);
    if (replay->bad_quality > 0)
        printf("Values that their source marked as bad or stale: %" PRIu64 "\n",
               replay->bad_quality);
    if (replay->corrected > 0)
        printf("Values left out because their rows have other values now: %" PRIu64 "\n",
               replay->corrected);
    if (replay->skipped > 0)
        printf(options->coap != NULL ? "Skipped MQTT messages: %" PRIu64 "; run without --coap\n"
                                     : "Skipped CoAP messages: %" PRIu64
                                       "; name the gateway's configuration file with --coap\n",
               replay->skipped);
}

static int run(struct replay *replay, struct millrace *m)
{
    const struct cli_mqtt_replay *options = replay->options;
    struct cli_mqtt_letters_scan scan = {.database = options->database,
                                         .from_ns = options->from_ns,
                                         .to_ns = options->to_ns,
                                         .with_payloads = true,
                                         .letter = replay_letter,
                                         .batch = finish_batch,
                                         .ctx = replay};
    struct err_note result;

    err_save(&result, cli_mqtt_letters_read(m, &replay->connect, &scan));
    close_targets(replay);
    if (cli_mqtt_letters_sort(replay->failing) != ERR_OK)
        return cli_error("mqtt", CLI_FAILED, "%s", err_detail());
    report(replay);
    if (result.code != ERR_OK)
        return cli_error("mqtt", result.code == ERR_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED,
                         "the replay is incomplete: %s; it is safe to run it again", result.detail);
    return cli_json_integer(replay->failing, "messages") > 0 ? CLI_FAILED : CLI_OK;
}

int cli_mqtt_replay(const struct millrace_options *connect, const struct cli_mqtt_replay *options)
{
    static struct replay replay;
    struct millrace *m = NULL;
    struct payload_ties *ties = NULL;
    int code = cli_open("mqtt", connect, &m);

    replay.options = options;
    replay.reader = m;
    replay.connect = *connect;
    replay.connect.timeout_ms = WRITE_TIMEOUT_MS;
    if (code == CLI_OK)
        code = load_rules(m, options, &replay.rules);
    if (code == CLI_OK && ((replay.payload = payload_new()) == NULL ||
                           (replay.earlier = cli_mqtt_earlier_new()) == NULL ||
                           (ties = payload_ties_new(TIES_BYTES)) == NULL ||
                           (replay.failing = cli_mqtt_letters_summary()) == NULL))
        code = cli_error("mqtt", CLI_FAILED, "%s", strerror(ENOMEM));
    if (code == CLI_OK) {
        /* The port has stored other messages at all times, so every series has to be read. */
        replay.ties = payload_ties_begin(ties, INT64_MAX);
        code = run(&replay, m);
    }
    payload_ties_free(ties);
    result_fini(&replay.series);
    json_decref(replay.failing);
    payload_free(replay.payload);
    payload_rules_free(replay.rules);
    cli_mqtt_earlier_free(replay.earlier);
    bytes_fini(&replay.texts);
    bytes_fini(&replay.scratch);
    (void)millrace_close(m);
    return code;
}
