/*
 * Each scalar of a message is in a row, or the message is kept.
 *
 * The messages are built from the names and words that the decoder reacts to. Each scalar occurs
 * once in its message, so the rows alone show whether it has survived.
 */
#include "client/common/payload/payload_account.h"

#include <glob.h>

#include "tests/support/payload_rig.h"
#include "tests/support/seed.h"

TestSuite(payload_account, .init = rig_open, .fini = rig_close);

enum { SCALARS_MAX = 400, ROUNDS = 12000 };

static struct {
    uint64_t random;
    struct bytes text;
    char scalars[SCALARS_MAX][40]; /* Each as the rows show it, or else as `times` does. */
    char times[SCALARS_MAX][24];
    unsigned count;
    uint32_t used_words;
} made;

#define PICK(array) (array)[seed_below(&made.random, sizeof(array) / sizeof *(array))]

static void put_scalar(void)
{
    static const char *const words[] = {"BAD",   "Good", "stale", "invalid", "Error",
                                        "Float", "text", "OK",    "true",    "false"};
    char *shown = made.scalars[made.count], *time = made.times[made.count];
    unsigned n = made.count++, kind = (unsigned)seed_below(&made.random, 12);
    unsigned word = (unsigned)seed_below(&made.random, sizeof words / sizeof *words);
    bool is_quoted = true;

    time[0] = '\0';
    if (kind < 3 && (made.used_words >> word & 1) == 0) {
        made.used_words |= 1u << word;
        (void)snprintf(shown, sizeof *made.scalars, "%s", words[word]);
        is_quoted = word < 8;
    } else if (kind == 3) { /* They are two seconds apart, so that none repeats another. */
        (void)snprintf(shown, sizeof *made.scalars, "%u", 1799990000 + 2 * n);
        is_quoted = false;
    } else if (kind == 4) {
        (void)snprintf(shown, sizeof *made.scalars, "2027-01-15T07:%02u:%02uZ", n / 30, n % 30 * 2);
        (void)snprintf(time, sizeof *made.times, " %u", 1799996400 + 2 * n);
    } else if (kind == 5) {
        (void)snprintf(shown, sizeof *made.scalars, "%s:%02u:%02u",
                       n % 3 == 0 ? "1970-01-01T00" : "2027-01-15T09", n / 30, n % 30);
    } else if (kind < 8) {
        (void)snprintf(shown, sizeof *made.scalars, "w%uw", n);
    } else {
        (void)snprintf(shown, sizeof *made.scalars, "%u.25", 5000 + n);
        is_quoted = false;
    }
    bytes_put_text(&made.text, is_quoted ? "\"" : "");
    bytes_put_text(&made.text, shown);
    bytes_put_text(&made.text, is_quoted ? "\"" : "");
}

static void put_value(unsigned depth);

static void put_object(unsigned depth)
{
    static const char *const names[] = {
        "name",   "tag",   "type",    "id",       "sensor", "value",    "value",       "val",
        "v",      "ts",    "time",    "Time",     "t",      "quality",  "qualityCode", "q",
        "good",   "valid", "status",  "error",    "unit",   "dataType", "statusCode",  "data",
        "values", "tags",  "samples", "x",        "y",      "fields",   "measurement", "model",
        "mic",    "topic", "payload", "timestamp"};

    bytes_put_u8(&made.text, '{');
    for (uint64_t left = 1 + seed_below(&made.random, 4); left > 0; left--) {
        bytes_put_u8(&made.text, '"');
        bytes_put_text(&made.text, PICK(names));
        bytes_put_text(&made.text, "\":");
        put_value(depth + 1);
        bytes_put_text(&made.text, left > 1 ? "," : "");
    }
    /* Names, tags and times need a value to describe. This also rules out Kepware's format. */
    bytes_put_text(&made.text, ",\"z\":");
    (void)snprintf(made.scalars[made.count], sizeof *made.scalars, "%u.25", 5000 + made.count);
    made.times[made.count][0] = '\0';
    bytes_put_text(&made.text, made.scalars[made.count++]);
    bytes_put_u8(&made.text, '}');
}

static void put_list(unsigned depth)
{
    bytes_put_u8(&made.text, '[');
    for (uint64_t left = 1 + seed_below(&made.random, 3); left > 0; left--) {
        if (seed_below(&made.random, 10) == 0)
            put_scalar();
        else
            put_object(depth);
        bytes_put_text(&made.text, left > 1 ? "," : "");
    }
    bytes_put_u8(&made.text, ']');
}

static void put_value(unsigned depth)
{
    uint64_t kind = depth < 3 && made.count < SCALARS_MAX / 2 ? seed_below(&made.random, 7) : 2;

    if (kind == 0)
        put_object(depth);
    else if (kind == 1)
        put_list(depth);
    else
        put_scalar();
}

Test(payload_account, each_scalar_of_any_message_is_in_a_row_or_the_message_is_kept)
{
    static const char *const topics[] = {
        "a", "a", "a", "flat", "zone", "rows", "v1/gateway/telemetry"};
    unsigned stored = 0;

    made.random = seed_of_run("messages");
    use_rules("[{topic: flat, flatten: true}, {topic: zone, zone: '+00:30'},"
              " {topic: rows, rows: data, name: name}]");
    for (unsigned round = 0; round < ROUNDS; round++) {
        const char *topic = PICK(topics), *rows;

        bytes_clear(&made.text);
        made.count = made.used_words = 0;
        (seed_below(&made.random, 3) == 0 ? put_list : put_object)(0);
        if (decode_bytes(topic, bytes_text(&made.text)) == PAYLOAD_REJECTED ||
            rig.result.left_out > 0)
            continue;
        rows = rows_text();
        stored++;
        for (unsigned i = 0; i < made.count; i++) {
            const char *scalar = made.scalars[i];
            unsigned minute, second;

            if (topic[0] == 'z' && strncmp(scalar, "2027-01-15T09", 13) == 0) {
                minute = (unsigned)strtoul(scalar + 14, NULL, 10);
                second = (unsigned)strtoul(scalar + 17, NULL, 10);
                (void)snprintf(made.times[i], sizeof *made.times, " %u",
                               1800001800 + minute * 60 + second);
            }
            if (strstr(rows, scalar) == NULL &&
                (made.times[i][0] == '\0' || strstr(rows, made.times[i]) == NULL))
                cr_assert_fail("%s %.*s\nloses %s:\n%s", topic, (int)made.text.size, made.text.data,
                               scalar, rows);
        }
    }
    cr_expect_gt(stored, ROUNDS / 2, "keeping every message is no solution");
    bytes_fini(&made.text);
}

/* Returns how many scalars of a message change its rows, or have it kept, when they change. */
static unsigned expect_each_to_matter(const char *topic, char *text, size_t size)
{
    static char before[8192];
    char *ends[SCALARS_MAX];
    unsigned count = 0;

    (void)snprintf(before, sizeof before, "%s", rows_text());
    for (uint32_t i = 0; i < rig.payload->json.count && count < SCALARS_MAX; i++) {
        const struct json_node *node = &rig.payload->json.nodes[i];
        size_t at = (uintptr_t)node->field.text.data - (uintptr_t)text;

        if (node->kind == JSON_KIND_SCALAR && node->field.type != FIELD_BOOL &&
            node->field.text.size > 0 && at < size)
            ends[count++] = text + at + node->field.text.size - 1;
    }
    for (unsigned i = 0; i < count; i++) {
        *ends[i] ^= 1;
        (void)decode_bytes(topic, (struct slice){text, size});
        cr_expect(rig.result.left_out > 0 || strcmp(rows_text(), before) != 0, "%.*s is not in %s",
                  (int)(ends[i] + 1 - text), text, before);
        *ends[i] ^= 1;
    }
    return count;
}

Test(payload_account, each_scalar_of_the_samples_matters_unless_their_format_ignores_some)
{
    unsigned scalars = 0;
    glob_t files;

    cr_assert_eq(glob(TESTS_DIR "/fuzz/corpus/payload/*", 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        FILE *file = fopen(files.gl_pathv[i], "r");
        char text[4096] = "", *bytes;
        size_t size;

        cr_assert_not_null(file);
        size = fread(text, 1, sizeof text - 1, file);
        cr_assert_eq(fclose(file), 0);
        if (memchr(text, 1, size) != NULL || (bytes = strchr(text, ' ')) == NULL ||
            strstr(strrchr(files.gl_pathv[i], '/'), "opcua") != NULL)
            continue;
        *bytes++ = '\0';
        size -= (size_t)(bytes - text);
        if (decode_bytes(text, (struct slice){bytes, size}) == PAYLOAD_ROWS &&
            rig.payload->has_members &&
            rig.payload->rule->fields.count + rig.result.left_out == 0 &&
            (rig.result.bad_quality == 0 || strstr(rows_text(), "_doubtful") != NULL))
            scalars += expect_each_to_matter(text, bytes, size);
    }
    globfree(&files);
    cr_expect_gt(scalars, 80, "only %u scalars were checked", scalars);
}

Test(payload_account, a_scalar_that_a_decoder_has_no_place_for_is_left_out)
{
    expect_json("a", "{'measurement':'m','fields':{'x':1},'fields':{'y':2}}", "m,topic=a y=2", 1,
                0);
    cr_expect_not_null(strstr(rig.result.left_out_reason, "\"x\": no row has a place"));
    expect_json("a", "{'Value':1,'SourceTimestamp':'soon'}", "a,topic=a value=1", 1, 0);
}

Test(payload_account, a_second_timestamp_of_a_record_does_not_replace_the_first)
{
    static const char dated[] = "a,topic=a x=1,x_t=1799990004 1799990006000000000";

    expect_json("a", "[{'name':'x','value':1,'t':1799990004,'Time':1799990006}]", dated, 0, 0);
    expect_json("a", "{'data':[{'name':'x','value':1,'t':1799990004,'Time':1799990006}]}", dated, 0,
                0);
    expect_json("a",
                "{'measurement':'m','fields':{'x':1},'timestamp':1799990004,'time':1799990006}",
                "m,topic=a x=1 1799990006000000000", 1, 0);
    use_rules("[{topic: a, time: at}]");
    expect_json("a", "[{'name':'x','value':1,'t':1799990004,'at':1799990006}]", dated, 0, 0);
}

Test(payload_account, a_rule_ignores_what_it_does_not_select)
{
    use_rules("[{topic: a, fields: [x]}]");
    expect_json("a", "{'x':{'y':1},'z':2,'list':[3]}", "a,topic=a y=1", 0, 0);
}
