/*
 * The default rule, for what devices really send; limits; and fitting rows to a schema.
 */
#include "client/common/payload/payload.h"

#include "client/common/payload/payload_build.h"
#include "tests/support/payload_rig.h"
#include "tests/support/seed.h"

TestSuite(payload, .init = rig_open, .fini = rig_close);

/* ---- Bare values --------------------------------------------------------------------------- */

Test(payload, a_bare_value_has_a_field_for_its_type)
{
    expect("a/b", "21", "a,topic=a/b value=21");
    expect("a/b", "-1.5e2", "a,topic=a/b value=-150");
    expect("a/b", "+08.50", "a,topic=a/b value=8.5");
    expect("a/b", "False", "a,topic=a/b value_boolean=false");
    expect("a/b", "ON", "a,topic=a/b value_string=\"ON\"");
    expect("a/b", "21,5", "a,topic=a/b value_string=\"21,5\"");
    expect("a/b", "10.0.0.1", "a,topic=a/b value_string=\"10.0.0.1\"");
    expect("a/b", "-", "a,topic=a/b value_string=\"-\"");
    expect("a/b", "say \"hi\" \\o/", "a,topic=a/b value_string=\"say \\\"hi\\\" \\\\o/\"");
}

Test(payload, what_is_no_value_gives_no_row)
{
    static const char *const payloads[] = {
        "null",      "NaN",
        "-nan",      "inf",
        "-Infinity", "1e999",
        "{}",        "[]",
        "[{}]",      "{\"a\":null,\"c\":nan,\"d\":{},\"e\":-inf,\"ts\":1769860800}"};

    for (size_t i = 0; i < sizeof payloads / sizeof *payloads; i++)
        expect("a", payloads[i], "nothing");
}

/* Its table decides whether it is stored (payload_type.h). */
Test(payload, an_empty_text_is_in_its_row)
{
    expect("a", " \r\n", "a,topic=a value_string=\"\"");
    expect("a", "{\"n\":1,\"b\":\"\"}", "a,topic=a n=1,b=\"\"");
    cr_assert_eq(decode_bytes("a", (struct slice){0}), PAYLOAD_ROWS);
    cr_assert_eq(decode_bytes("/", (struct slice){0}), PAYLOAD_NOTHING, "it has no table");
}

Test(payload, a_byte_order_mark_and_trailing_blanks_and_nuls_are_trimmed)
{
    expect("a", "\xef\xbb\xbf {\"x\":1}\r\n", "a,topic=a x=1");
    (void)decode_bytes("a", PAYLOAD_TEXT("7.5\n\0\0\0"));
    cr_assert_str_eq(rows_text(), "a,topic=a value=7.5");
}

Test(payload, only_whole_numbers_beyond_2_to_the_53_are_integers)
{
    expect("a", "{\"a\":9007199254740992,\"b\":9007199254740993,\"c\":-9007199254740993}",
           "a,topic=a a=9007199254740992,b=9007199254740993i,c=-9007199254740993i");
    expect("a", "{\"a\":18446744073709551615,\"b\":1000000000000000000000,\"c\":1e18}",
           "a,topic=a a=18446744073709551615u,b=1e+21,c=1e+18");
    expect("a", "0000000000000000000000012", "a,topic=a value=12");
}

Test(payload, what_is_not_text_is_rejected)
{
    expect_rejected("a", "caf\xe9", "the payload is not UTF-8 text: byte 4 is 0xE9");
    expect_rejected("a\xff", "1", "the topic is not UTF-8");
    cr_assert_eq(decode_bytes("a", PAYLOAD_TEXT("1\0rest")), PAYLOAD_REJECTED);
}

/* ---- Topics -------------------------------------------------------------------------------- */

Test(payload, the_table_is_the_first_level_that_is_not_empty)
{
    expect("//a//b/", "1", "a,topic=//a//b/ value=1");
    expect("Küche 1/a,b=c", "1", "Küche\\ 1,topic=Küche\\ 1/a\\,b\\=c value=1");
    expect("$aws/things", "1", "$aws,topic=$aws/things value=1");
    expect_rejected("", "1", "the topic is empty");
    expect_rejected("//", "1", "the table name \"\" is empty");
    expect_rejected("a/b\n", "1", "tag \"topic\" has a control character");
    expect_rejected("a/b\\", "1", "ends with a backslash");
    expect_rejected("#a", "1", "begins with #");
    expect_rejected(repeated("", "x", 1025, ""), "1", "is too long");
    expect_rejected(repeated("a/", "x", 16000, ""), "1", "too long for a series");
}

Test(payload, heads_are_equal_only_for_equal_series)
{
    static const char *const topics[] = {"t/ab/c", "t/a/bc", "t/abc/", "t//abc", "u/ab/c"};
    char heads[5][64] = {{0}};

    use_rules("[{topic: \"{_table}/{x}/{y}\"}]");
    for (size_t round = 0; round < 10; round++) {
        size_t at = round % 5;
        char head[64] = "";

        cr_assert_eq(decode_bytes(topics[at], slice_from_text(round < 5 ? "1" : "ON")),
                     PAYLOAD_ROWS);
        payload_row(rig.payload, 0, 0, &rig.row);
        memcpy(head, rig.row.head.data, rig.row.head.size);
        cr_assert_eq(head[0], 0);
        for (size_t other = 0; other < 5; other++)
            cr_assert_eq(memcmp(head, heads[other], sizeof head) == 0, round >= 5 && other == at);
        memcpy(heads[at], head, sizeof head);
    }
}

/* ---- JSON ---------------------------------------------------------------------------------- */

Test(payload, json_is_flattened)
{
    expect("a",
           "{\"n\":1,\"s\":\"21.5\",\"b\":true,\"o\":{\"p\":{\"q\":2},\"l\":[3,[4],{\"r\":5}]}}",
           "a,topic=a n=1,s=\"21.5\",b=true,o_p_q=2,o_l_0=3,o_l_1_0=4,o_l_2_r=5");
    expect("a", "[1,null,true]", "a,topic=a value_0=1,value_2=true");
    expect("a", "[{\"x\":1},2]", "a,topic=a value_0_x=1,value_1=2");
    expect("a", "{\"\\u00b0C\":\"\\ud83d\\ude00\\t\",\"a b\":1,}", "a,topic=a °C=\"😀\t\",a\\ b=1");
}

Test(payload, of_two_fields_with_one_name_the_later_counts)
{
    expect("a", "{\"a\":1,\"b\":2,\"a\":\"x\"}", "a,topic=a a=\"x\",b=2");
    expect("a", "{\"a_b\":1,\"a\":{\"b\":2}}", "a,topic=a a_b=2");
    expect("a", "{\"a\":1,\"a\":null}", "a,topic=a a=1");
}

Test(payload, a_field_gives_way_to_a_tag_and_a_bad_name_costs_only_its_value)
{
    expect("a", "{\"topic\":1}", "a,topic=a topic_=1");
    expect("a", "{\"\":1,\"a\\u0000\":2,\"b\\n\":3,\"c\\\\\":4,\"ok\":5}", "a,topic=a ok=5");
    cr_assert_eq(rig.result.left_out, 4);
    cr_assert_str_eq(rig.result.left_out_reason, "left out \"\": its name is empty");
    expect("a", repeated("{\"ok\":1,\"", "x", 1025, "\":2}"), "a,topic=a ok=1");
    expect("a", repeated("{\"ok\":1,\"", "x", 1025, "\":[1,2,3]}"), "a,topic=a ok=1");
    cr_assert_eq(rig.result.left_out, 1);
}

Test(payload, control_characters_and_escapes_are_noticed_at_every_position)
{
    for (int size = 1; size < 20; size++) {
        for (int at = 0; at < size; at++) {
            static const char filler[] = "! #]![#! ]#[!] #![]!";
            char json[64];

            (void)snprintf(json, sizeof json, "{\"%.*s\\t%.*s\":1}", at, filler, size - at - 1,
                           filler);
            expect("a", json, "nothing");
            cr_assert_eq(rig.result.left_out, 1);
            (void)snprintf(json, sizeof json, "{\"%.*s\x1f%.*s\":1}", at, filler, size - at - 1,
                           filler);
            expect_rejected("a", json, "a control character in a string");
        }
    }
    expect("a", "{\"negative\":-12.5,\"t\":TRUE,\"f\":false}",
           "a,topic=a negative=-12.5,t=true,f=false");
    expect_rejected("a", "{\"word\":tree}", "not tree");
    expect_rejected("a", "{\"word\":1.2.3}", "not 1.2.3");
}

Test(payload, broken_json_is_rejected)
{
    expect_rejected("a", "{\"a\":1,\"b", "unterminated string");
    expect_rejected("a", "{\"a\":1", "expected \",\" or \"}\"");
    expect_rejected("a", "{a:1}", "expected a name in double quotes");
    expect_rejected("a", "{\"a\":ovf}", "expected a value at byte 6, not ovf");
    expect_rejected("a", "{\"a\":1}{\"a\":2}", "expected the end of the message at byte 8");
    expect_rejected("a", "[{\"a\":1},{\"a\":}]", "expected a value");
    expect_rejected("a", "{\"a\":\"\\ud800\"}", "escape");
}

Test(payload, a_top_level_time_is_the_timestamp)
{
    expect("a", "{\"ts\":1769860800,\"x\":1}", "a,topic=a x=1 1769860800000000000");
    cr_assert_eq(rig.result.stamps, 0);
    expect("a", "{\"TimeStamp\":\"1769860800123\",\"x\":1}", "a,topic=a x=1 1769860800123000000");
    expect("a", "{\"ts\":1769860800.123456789,\"x\":1}", "a,topic=a x=1 1769860800123456789");
    expect("a", "{\"ts\":1.7698608e9,\"x\":1}", "a,topic=a x=1 1769860800000000000");
    expect("a", "{\"TIME\":\"2026-01-31T07:00:00.5-05:00\",\"x\":1}",
           "a,topic=a x=1 1769860800500000000");
    expect("a", "{\"ts\":1769860800,\"time\":\"noon\",\"x\":1}",
           "a,topic=a time_=\"noon\",x=1 1769860800000000000");
    expect("a", "{\"time\":\"2026-01-31T12:00:00\",\"x\":1}",
           "a,topic=a time_=\"2026-01-31T12:00:00\",x=1");
    cr_assert_eq(rig.result.stamps, 1);
    expect("a", "{\"time\":\"1970-01-01T00:00:07Z\",\"x\":1}",
           "a,topic=a time_=\"1970-01-01T00:00:07Z\",x=1");
    expect("a", "{\"time\":\"2100-01-01T00:00:00Z\",\"x\":1}",
           "a,topic=a time_=\"2100-01-01T00:00:00Z\",x=1");
    expect("a", "{\"ts\":86400,\"times\":1,\"o\":{\"ts\":2}}", "a,topic=a ts=86400,times=1,o_ts=2");
}

Test(payload, records_without_a_time_do_not_replace_each_other)
{
    expect("a", "[{\"x\":1},{\"x\":2,\"ts\":1769860800},{\"x\":3},{}]",
           "a,topic=a x=1\n"
           "a,topic=a x=2 1769860800000000000\n"
           "a,topic=a x=3 @1");
    cr_assert_eq(rig.result.stamps, 2);
}

/* ---- Line protocol ------------------------------------------------------------------------- */

Test(payload, line_protocol_is_stored_as_written)
{
    expect("x/y",
           "m\\ 1,k\\,=v\\  k\\,=\"a\\\"b\",e=\"\",n=1u 1769860800\n"
           "# comment\n"
           "m\\ 2,l=\\=w f\\ =t",
           "m\\ 1,k\\,=v\\  k\\,=\"a\\\"b\",e=\"\",n=1u 1769860800000000000\n"
           "m\\ 2,l=\\=w f\\ =true");
    cr_assert_eq(rig.result.stamps, 1);
}

Test(payload, text_that_is_not_line_protocol_throughout_stays_text)
{
    expect("a/b", "m x=1\noops", "a,topic=a/b value_string=\"m x=1\noops\"");
    expect("a/b", "x=1", "a,topic=a/b value_string=\"x=1\"");
    expect("a/b", "T=21.5 H=40", "a,topic=a/b value_string=\"T=21.5 H=40\"");
    expect("a/b", "# x=1", "a,topic=a/b value_string=\"# x=1\"");
    cr_assert_eq(decode_bytes("a", slice_from_text(repeated("", "QUJD", 600, " x=1"))),
                 PAYLOAD_ROWS);
}

/* ---- Limits -------------------------------------------------------------------------------- */

static void expect_count(const char *payload, uint32_t rows, uint32_t fields)
{
    cr_assert_eq(decode_bytes("a", slice_from_text(payload)), PAYLOAD_ROWS, "%s",
                 rig.result.reason);
    cr_assert_eq(rig.result.row_count, rows);
    payload_row(rig.payload, rows - 1, 0, &rig.row);
    cr_assert_eq(rig.row.field_count, fields);
}

Test(payload, depth_and_fields_are_limited)
{
    expect_count(repeated("", "[", 16, "1]]]]]]]]]]]]]]]]"), 1, 1);
    expect_rejected("a", repeated("", "[", 17, "1]]]]]]]]]]]]]]]]]"), "more than 16 levels");
    expect_count(repeated("{", "\"f#\":1,", 1024, "}"), 1, 1024);
}

Test(payload, the_fields_beyond_a_full_row_go_to_rows_of_the_same_time)
{
    bool seen[2500] = {false};
    unsigned count = 0;

    cr_assert_eq(decode_bytes("a", slice_from_text(repeated("[", "#,", 2500, "]"))), PAYLOAD_ROWS);
    for (uint32_t at = 0; at < rig.result.row_count; at++) {
        payload_row(rig.payload, at, rig.arrival_ns, &rig.row);
        cr_assert_eq(rig.row.time_ns, rig.arrival_ns);
        for (uint32_t i = 0; i < rig.row.field_count; i++) {
            unsigned value = (unsigned)float_from_bits(rig.row.fields[i].bits);
            char name[32];

            (void)snprintf(name, sizeof name, "value_%u", value);
            cr_assert(slice_equal(rig.row.fields[i].name, slice_from_text(name)));
            count += !seen[value];
            seen[value] = true;
        }
    }
    cr_assert_eq(count, 2500);
}

Test(payload, memory_and_work_are_limited_and_a_large_message_leaves_nothing_behind)
{
    expect_count(repeated("[", "{\"x\":#},", 50000, "]"), 50000, 1);
    expect_rejected("a", repeated("[", "{},", PAYLOAD_VALUES_MAX + 1, "]"), "rows or values");
    expect_rejected("a", repeated("", "m a=1,b=1,c=1,d=1\n", PAYLOAD_VALUES_MAX / 4 + 1, ""),
                    "rows or values");
    expect_rejected("a", repeated("[", "0,", JSON_TREE_NODES_MAX, "]"), "the JSON has more than");
    expect_rejected("a", repeated(repeated("{\"", "x", 1000, "\":{"), "\"#\":null,", 10000, "}}"),
                    "8 MiB");
    expect_rejected(repeated("a/", "x", 15000, ""), repeated("[", "{\"x\":1},", 5000, "]"),
                    "tags this long");
    expect("a", "1", "a,topic=a value=1");
    cr_assert(rig.payload->chunks == NULL && rig.payload->row_capacity <= 4096 &&
              rig.payload->value_capacity <= 4096 && rig.payload->json.capacity <= 4096);
}

static size_t held, held_max;
static enum err beyond;

static enum err hold(void *ctx, size_t bytes)
{
    (void)ctx;
    if (bytes > held_max)
        return err_set(beyond, "no room");
    held = bytes;
    return ERR_OK;
}

Test(payload, the_owner_grants_all_memory_of_a_large_message)
{
    const struct payload *payload = rig.payload;
    const char *large = repeated("[", "{\"a\":{\"b\":#}},", 9000, "]");
    struct payload_message message = {.topic = {"a", 1}, .bytes = slice_from_text(large)};

    payload_limit(rig.payload, hold, NULL);
    expect("a", "{\"a\":{\"b\":1}}", "a,topic=a a_b=1");
    held_max = SIZE_MAX;
    expect_count(large, 9000, 1);
    cr_assert_gt(payload->chunk_bytes, 0);
    cr_assert_eq(held, payload->chunk_bytes + payload->row_capacity * sizeof *payload->rows +
                           payload->value_capacity * sizeof *payload->values +
                           payload->json.capacity * sizeof *payload->json.nodes);
    held_max = held - 1;
    beyond = ERR_LIMIT;
    expect_rejected("a", large, "no room");
    beyond = ERR_NO_MEMORY;
    cr_assert_eq(payload_decode(rig.payload, NULL, &message, &rig.result), ERR_NO_MEMORY);
    payload_rest(rig.payload);
    cr_assert_eq(held, 0);
}

/* ---- Types --------------------------------------------------------------------------------- */

/* A field's first letter gives its type, unless it has been renamed. Those of x have one more. */
static unsigned type_by_letter(void *ctx, struct slice name)
{
    static const char letters[] = "fiubs";

    (void)ctx;
    if (name.data[0] == 'x')
        return name.size <= strlen("x_string") ? FIELD_BOOL : 0;
    if (strchr(letters, name.data[0]) == NULL || memchr(name.data, '_', name.size) != NULL)
        return 0;
    return FIELD_FLOAT + (unsigned)(strchr(letters, name.data[0]) - letters);
}

static unsigned all_boolean(void *ctx, struct slice name)
{
    (void)ctx;
    return name.size <= strlen("f_string") ? FIELD_BOOL : 0;
}

static void expect_retyped(payload_type_fn type_of, const char *row)
{
    cr_assert_eq(payload_retype(rig.payload, &rig.row, type_of, NULL, NULL), ERR_OK);
    cr_assert_eq(payload_retype(rig.payload, &rig.row, type_of, NULL, NULL), ERR_TYPE_CONFLICT);
    bytes_clear(&rig.text);
    put_row();
    bytes_put_u8(&rig.text, 0);
    cr_assert_str_eq((const char *)rig.text.data, row);
}

Test(payload, a_value_of_another_type_gets_its_own_field)
{
    expect_count("m i=7,u=7i,i2=7u,f=-3i,b=1,s=true,new=1", 1, 7);
    expect_retyped(type_by_letter, "m i_float=7,u=7u,i2=7i,f=-3,b_float=1,s_boolean=true,new=1");
    expect_count("m f_string=\"old\",f=\"err\",x=\"a\"", 1, 3);
    expect_retyped(type_by_letter, "m f_string=\"err\",x_string_string=\"a\"");
    expect_retyped(all_boolean, "m f_string_string=\"err\",x_string_string=\"a\"");
}

Test(payload, a_name_too_long_for_its_type_stays_in_conflict)
{
    expect_count(repeated("{\"", "f", 1020, "\":\"text\"}"), 1, 1);
    cr_assert_eq(payload_retype(rig.payload, &rig.row, type_by_letter, NULL, NULL),
                 ERR_TYPE_CONFLICT);
    cr_assert_eq(rig.row.fields[0].name.size, 1020);
}

/* ---- Properties ---------------------------------------------------------------------------- */

struct model {
    uint64_t random;
    struct bytes json;
    unsigned count;
    struct {
        char name[64];
        unsigned value;
    } fields[1024];
};

/* Write a random value, and note the fields that it must give. Few names make for duplicates. */
static void put_random(struct model *model, const char *name, unsigned depth)
{
    static const char *const keys[] = {"a", "b", "a_b", "0", "a_0", "b_1", "c", "d"};
    unsigned kind = depth == 0   ? 0
                    : depth == 3 ? 2
                                 : (unsigned)seed_below(&model->random, 4),
             at = 0;
    unsigned count = (unsigned)seed_below(&model->random, 7);
    char text[64];

    if (kind >= 2) {
        while (at < model->count && strcmp(model->fields[at].name, name) != 0)
            at++;
        model->count += at == model->count;
        (void)snprintf(model->fields[at].name, sizeof model->fields[at].name, "%s", name);
        model->fields[at].value = (unsigned)seed_below(&model->random, 1000);
        (void)snprintf(text, sizeof text, " %u\n", model->fields[at].value);
        bytes_put_text(&model->json, text);
        return;
    }
    bytes_put_text(&model->json, kind == 0 ? "{" : "[");
    for (unsigned i = 0; i < count; i++) {
        const char *key =
            kind == 0 ? keys[seed_below(&model->random, 8)] : (char[]){(char)('0' + i), 0};

        (void)snprintf(text, sizeof text, kind == 0 ? "%s\"%s\":" : "%s%.0s", i > 0 ? "," : "",
                       key);
        bytes_put_text(&model->json, text);
        (void)snprintf(text, sizeof text, "%.40s%s%s", name, depth > 0 ? "_" : "", key);
        put_random(model, text, depth + 1);
    }
    bytes_put_text(&model->json, kind == 0 ? "}" : "]");
}

Test(payload, random_json_gives_the_fields_of_a_model_and_no_prefix_of_it_is_accepted)
{
    static struct model model;
    bool same = true;

    model.random = seed_of_run("payload");
    for (unsigned round = 0; round < 1000; round++) {
        struct slice json;

        model.count = 0;
        bytes_clear(&model.json);
        put_random(&model, "", 0);
        json = (struct slice){(const char *)model.json.data, model.json.size};
        rig.row.field_count = 0;
        if (decode_bytes("a", json) == PAYLOAD_ROWS)
            payload_row(rig.payload, 0, 0, &rig.row);
        same = rig.row.field_count == model.count;
        for (unsigned i = 0; i < model.count && same; i++)
            same = slice_equal(rig.row.fields[i].name, slice_from_text(model.fields[i].name)) &&
                   rig.row.fields[i].bits == float_to_bits(model.fields[i].value);
        cr_assert(same, "%.*s", (int)json.size, json.data);
        json.size = 1 + (size_t)seed_below(&model.random, json.size - 1);
        cr_assert_eq(decode_bytes("a", json), PAYLOAD_REJECTED);
    }
    bytes_fini(&model.json);
}

Test(payload, a_widened_float32_is_short_and_reads_back)
{
    uint64_t random = seed_of_run("widen");

    cr_assert(payload_build_widen(21.3f) == 21.3 && payload_build_widen(-1e-7f) == -1e-7);
    for (unsigned i = 0; i < 2000; i++) {
        uint32_t bits = (uint32_t)seed_below(&random, 0x7f7fffff);
        float value;

        memcpy(&value, &bits, sizeof value);
        cr_assert((float)payload_build_widen(value) == value, "%a", (double)value);
    }
}
