#include "client/common/payload/payload_rule.h"
#include "client/common/payload/payload_type.h"
#include "tests/support/payload_rig.h"

TestSuite(payload_type, .init = rig_open, .fini = rig_close);

/* The fields of one table, each with the type of its first value. */
static struct {
    char name[32];
    enum field_type type;
} table[32];
static unsigned table_count, splits;

static unsigned type_of(void *ctx, struct slice name)
{
    (void)ctx;
    for (unsigned i = 0; i < table_count; i++) {
        if (slice_equal(name, slice_from_text(table[i].name)))
            return table[i].type;
    }
    return 0;
}

static void count_split(void *ctx, struct slice name, struct slice split)
{
    (void)ctx;
    cr_assert(split.size > name.size && type_of(NULL, split) == 0);
    splits++;
}

static void store(const char *topic, const char *payload, const char *fields)
{
    cr_assert_eq(decode_bytes(topic, slice_from_text(payload)), PAYLOAD_ROWS, "%s", payload);
    payload_row(rig.payload, 0, rig.arrival_ns, &rig.row);
    (void)!payload_retype(rig.payload, &rig.row, type_of, count_split, NULL);
    for (const struct line_field *f = rig.row.fields; f < rig.row.fields + rig.row.field_count;
         f++) {
        if (type_of(NULL, f->name) == 0) {
            (void)snprintf(table[table_count].name, sizeof table->name, "%.*s", (int)f->name.size,
                           f->name.data);
            table[table_count++].type = f->type;
        }
        cr_assert_eq(type_of(NULL, f->name), f->type);
    }
    cr_assert_eq(payload_retype(rig.payload, &rig.row, type_of, NULL, NULL), ERR_TYPE_CONFLICT);
    bytes_clear(&rig.text);
    put_row();
    bytes_put_u8(&rig.text, 0);
    cr_expect_str_eq(strchr((const char *)rig.text.data, ' ') + 1, fields, "%s gives %s", payload,
                     (const char *)rig.text.data);
}

Test(payload_type, integers_go_where_they_fit_and_declared_floats_stay_together)
{
    use_rules("- {topic: typed, types: {i: float}}\n- {topic: e, format: edgex}");
    store("m", "m i=1i,u=1u,f=1", "i=1i,u=1u,f=1");
    store("m", "m i=0,u=5i,f=2i", "i_float=0,u=5u,f=2");
    store("m", "m i=0.5,u=-5i,f=3u", "i_float=0.5,u_integer=-5i,f=3");
    store("m", "m i=7u", "i=7i");
    store("m", "m i=9223372036854775808u", "i_unsigned=9223372036854775808u");
    store("typed", "{\"i\":7}", "i_float=7");
    store("e",
          "{\"readings\":[{\"resourceName\":\"i\",\"valueType\":\"Float64\",\"value\":\"7\"}]}",
          "i_float=7");
    cr_assert_eq(splits, 3);
}

Test(payload_type, json_is_narrowed_only_if_it_is_written_as_a_whole_number)
{
    store("m", "m i=1i,u=1u", "i=1i,u=1u");
    store("m", "{\"i\":7,\"u\":9007199254740993}", "i=7i,u=9007199254740993u");
    store("m", "{\"i\":7.0,\"u\":-1}", "i_float=7,u_float=-1");
    store("m", "{\"i\":7e2}", "i_float=700");
}

Test(payload_type, a_quoted_number_counts_as_a_number_if_its_field_is_numeric)
{
    use_rules("- {topic: typed, types: {f: string}}");
    store("m", "{\"new\":\"21.5\"}", "new=\"21.5\"");
    store("m", "\"21.5\"", "value_string=\"\\\"21.5\\\"\"");
    store("m", "m f=1,i=1i,b=true,value=1", "f=1,i=1i,b=true,value=1");
    store("m", "{\"f\":\" +021.50\",\"i\":\"-7\",\"b\":\"1\"}", "f=21.5,i=-7i,b_string=\"1\"");
    store("m", "\"21.5\"", "value=21.5");
    store("m", "{\"i\":\"7.5\",\"f\":\"9007199254740993\"}",
          "i_float=7.5,f=9007199254740992,f_integer=9007199254740993i");
    store("m", "{\"f\":\"0316\",\"i\":\"89014103211118510720\"}",
          "f=316,i_string=\"89014103211118510720\"");
    store("m", "{\"f\":\"1e999\",\"i\":\"7 kW\"}", "f_string=\"1e999\",i_string=\"7 kW\"");
    store("m", "m f=\"21.5\"", "f_string=\"21.5\"");
    store("typed", "{\"f\":\"21.5\"}", "f_string=\"21.5\"");
}

Test(payload_type, a_counter_stays_in_its_field_beyond_2_to_53_and_stays_exact)
{
    store("m", "{\"n\":9007199254740992}", "n=9007199254740992");
    store("m", "{\"n\":9007199254740993}", "n=9007199254740992,n_integer=9007199254740993i");
    store("m", "{\"n\":-9007199254740994}", "n=-9007199254740994,n_integer=-9007199254740994i");
    store("m", "m n=10000000000000000001u", "n=1e+19,n_unsigned=10000000000000000001u");
    store("m", "{\"big\":9007199254740993}", "big=9007199254740993i");
    store("m", "{\"big\":3}", "big=3i");
}

Test(payload_type, a_full_row_keeps_only_the_exact_value)
{
    store("m", "{\"n\":1}", "n=1");
    (void)decode_bytes("m", slice_from_text(repeated("{", "\"f#\":1,", LINE_FIELDS_MAX - 1,
                                                     "\"n\":9007199254740993}")));
    payload_row(rig.payload, 0, rig.arrival_ns, &rig.row);
    cr_assert_eq(payload_retype(rig.payload, &rig.row, type_of, NULL, NULL), ERR_OK);
    cr_assert_eq(rig.row.field_count, LINE_FIELDS_MAX);
    cr_assert(slice_equal(rig.row.fields[LINE_FIELDS_MAX - 1].name, PAYLOAD_TEXT("n_integer")));
}

Test(payload_type, a_placeholder_does_not_decide_a_type)
{
    use_rules("- {topic: 'f/{_field}'}");
    store(
        "m", "{\"a\":\"unavailable\",\"b\":\"N/A\",\"c\":\"--.-\",\"d\":\"None\",\"e\":\"none\"}",
        "a_string=\"unavailable\",b_string=\"N/A\",c_string=\"--.-\",d_string=\"None\",e=\"none\"");
    store("m", "{\"a\":21,\"b\":true,\"c\":\"idle\"}", "a=21,b=true,c=\"idle\"");
    store("m", "{\"a\":\"error\",\"c\":\"error\"}", "a_string=\"error\",c=\"error\"");
    store("f/temp", "Unknown", "temp_string=\"Unknown\"");
    store("f/temp", "21.5", "temp=21.5");
    store("m", "unknown", "value_string=\"unknown\"");
}

Test(payload_type, an_empty_text_is_stored_if_a_later_row_of_its_message_has_a_text)
{
    store(
        "m",
        "[{\"a\":\"\",\"b\":\"\",\"c\":\"\",\"d\":\"\"},{\"a\":\"E42\",\"b\":\"7\",\"c\":\"n/a\"}]",
        "a=\"\"");
}

Test(payload_type, a_declared_string_is_no_placeholder)
{
    use_rules("- {topic: typed, types: {a: string, x: float}}\n"
              "- {topic: 't/{_field}', format: text}\n- {topic: e, format: edgex}");
    store("typed", "{\"a\":\"error\",\"x\":\"error\",\"y\":\"error\"}",
          "a=\"error\",x_string=\"error\",y_string=\"error\"");
    store("t/b", "error", "b=\"error\"");
    store("m", "m c=\"error\"", "c=\"error\"");
    store("m", "[{\"n\":\"d\",\"vs\":\"error\"}]", "d=\"error\"");
    store("e",
          "{\"readings\":[{\"resourceName\":\"e\",\"valueType\":\"String\",\"value\":\"N/A\"}]}",
          "e=\"N/A\"");
    store("e",
          "{\"readings\":[{\"resourceName\":\"f\",\"valueType\":\"String\",\"value\":\"NaN\"},"
          "{\"resourceName\":\"g\",\"valueType\":\"String\",\"value\":\"overflow\"},"
          "{\"resourceName\":\"e\",\"valueType\":\"String\",\"value\":\"overflow\"}]}",
          "f_string=\"NaN\",g_string=\"overflow\",e=\"overflow\"");
}

Test(payload_type, a_member_value_is_named_like_a_bare_one_unless_its_field_exists)
{
    store("m", "{\"value\":\"ON\"}", "value_string=\"ON\"");
    store("m", "{\"value\":true}", "value_boolean=true");
    store("m", "{\"value\":1}", "value=1");
    table_count = 0;
    store("m", "m value=\"old\"", "value=\"old\"");
    store("m", "{\"value\":\"ON\"}", "value=\"ON\"");
}

Test(payload_type, each_new_field_is_counted_once)
{
    for (int i = 0; i < 4; i++)
        payload_type_report_split(PAYLOAD_TEXT("d"), slice_from_text(i < 2 ? "a" : "b"),
                                  PAYLOAD_TEXT("x"), PAYLOAD_TEXT("x_float"));
    cr_assert_eq(payload_type_split_count(), 2);
}
