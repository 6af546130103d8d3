/*
 * The rule keys rows, name, value, quality and good. The rig's arrival is at 1800000000 s.
 */
#include "client/common/payload/payload_record.h"

#include "tests/support/payload_rig.h"

TestSuite(payload_record, .init = rig_open, .fini = rig_close);

Test(payload_record, a_rule_names_the_list_and_the_members_of_its_records)
{
    use_rules("[{topic: a, rows: d.w, name: kanal, value: wert, time: zeit, quality: gut, "
              "good: [1, ja]}]");
    expect_json("a",
                "{'zeit':1799999980,'d':{'w':[{'kanal':'T','wert':1,'zeit':1799999990,'gut':1},"
                "{'kanal':'P','wert':2,'gut':'JA','x':0},{'kanal':'F','wert':3,'gut':0},"
                "{'kanal':7,'wert':4}]}}",
                "a,topic=a P=2,7=4 1799999980000000000\na,topic=a T=1 1799999990000000000", 0, 1);
    expect_json("a", "{'d':{'w':[{'wert':1},{'kanal':'T'}]}}", "nothing", 2, 0);
    expect_json("a", "{'d':{'w':{'kanal':'T','wert':1}}}", "a,topic=a T=1", 0, 0);
    expect_json("a", "{'other':1}", "nothing", 1, 0);
}

Test(payload_record, the_usual_members_need_no_key)
{
    use_rules("[{topic: a, rows: w, name: k}, {topic: b, rows: w, name: k, value: v}]");
    expect_json(
        "a", "{'bat':9,'w':[{'k':'T','v':1,'t':1799999990,'x':2},{'k':'P','v':0,'q':false}]}",
        "a,topic=a P_doubtful=0,P_q=false,bat=9\na,topic=a T=1,T_x=2 1799999990000000000", 0, 1);
    expect_json("b", "{'w':[{'k':'P','v':0,'q':false}]}", "b,topic=b P_doubtful=0", 0, 1);
    expect_json("a", "{'bat':9}", "a,topic=a bat=9", 0, 0);
}

Test(payload_record, a_name_applies_to_single_objects_and_to_arrays_too)
{
    use_rules("[{topic: 'a/{_field}', name: k, table: t}, {topic: b, name: '0', value: '1'}]");
    expect_json("a/p", "{'k':'T','value':1}", "t,topic=a/p p_T=1", 0, 0);
    expect_json("a/p", "[{'k':'T','min':1},{'k':'P','min':2}]", "t,topic=a/p p_T_min=1,p_P_min=2",
                0, 0);
    expect_json("b", "[['T',1],['P',2]]", "b,topic=b T=1,P=2", 0, 0);
}

Test(payload_record, tags_and_times_come_from_the_innermost_object_that_has_them)
{
    use_rules("[{topic: a, rows: 'lines.*.w', tags: [site, line]}]");
    expect_json(
        "a",
        "{'site':'s','lines':[{'line':'A','ts':1799999990,'w':[{'x':1},{'x':2,'line':'C'}]},"
        "{'w':[{'x':3}]}]}",
        "a,line=A,site=s x=1 1799999990000000000\na,line=C,site=s x=2 1799999990000000001\n"
        "a,site=s x=3",
        0, 0);
}

Test(payload_record, the_samples_of_a_waveform_become_rows)
{
    use_rules("[{topic: a, rows: wave}]");
    expect_json("a", "{'wave':[5,5,6]}",
                "a,topic=a value=5\na,topic=a value=5 @1\na,topic=a value=6 @2", 0, 0);
    cr_assert_eq(decode_bytes("a", slice_from_text(repeated("{\"wave\":[", "#,", 20000, "]}"))),
                 PAYLOAD_ROWS);
    cr_assert_eq(rig.result.row_count, 20000);
}

Test(payload_record, a_quality_of_unknown_meaning_keeps_the_message)
{
    use_rules("[{topic: a, quality: status}]");
    expect_json("a", "[{'x':1,'status':'OK'},{'x':2,'status':'Bad'},{'x':3,'status':0}]",
                "a,topic=a x=1", 1, 1);
    cr_expect_not_null(strstr(rig.result.left_out_reason, "good"));
}

Test(payload_record, keys_that_contradict_each_other_are_rejected)
{
    static const char *const bad[][2] = {
        {"[{topic: a, good: [1]}]", "good needs quality"},
        {"[{topic: a, value: v, fields: [x]}]", "both value and fields"},
        {"[{topic: a, format: line, rows: r}]", "rows has no effect"},
        {"[{topic: a, quality: q, good: 1}]", "a list of values"}};
    struct payload_rules *rules = NULL;

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_expect_eq(payload_rules_read("f", slice_from_text(bad[i][0]), "", &rules), ERR_INVALID);
        cr_expect_not_null(strstr(err_detail(), bad[i][1]), "%s", err_detail());
    }
}

Test(payload_record, the_fields_of_a_record_stay_together_when_its_name_returns)
{
    use_rules("[{topic: a, rows: w, name: k, fields: [x, y]}]");
    expect_json("a", "{'w':[{'k':'T','x':1,'y':2},{'k':'T','x':1,'y':3}]}",
                "a,topic=a T_x=1,T_y=2\na,topic=a T_x=1,T_y=3 @1", 0, 0);
}
