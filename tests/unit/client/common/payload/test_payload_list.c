/*
 * Lists of records in JSON. The rig's arrival is at 1800000000 s.
 */
#include "client/common/payload/payload_list.h"

#include "tests/support/payload_rig.h"
#include "tests/support/seed.h"

TestSuite(payload_list, .init = rig_open, .fini = rig_close);

Test(payload_list, kepware_gives_each_tag_its_field_time_and_quality)
{
    expect_json("k",
                "{'timestamp':1799999999000,'values':["
                "{'id':'L1.Temp','v':71.5,'q':true,'t':1799999998100},"
                "{'id':'L1.On','v':true,'q':true,'t':1799999998100},"
                "{'id':'L1.Flow','v':0,'q':false,'t':0},"
                "{'id':'L1.Temp','v':71.6,'q':true,'t':1799999998200}]}",
                "k,topic=k L1.Temp=71.5,L1.On=true 1799999998100000000\n"
                "k,topic=k L1.Temp=71.6 1799999998200000000",
                0, 1);
    /* Advanced templates: */
    expect_json("k",
                "[{'tagname':'A','timestamp':1799999998000,'value':1,'quality':true},"
                "{'tagname':'B','timestamp':1799999998000,'value':2,'quality':'true'},"
                "{'tagname':'C','timestamp':1799999998000,'value':3,'quality':'false'}]",
                "k,topic=k A=1,A_quality=true,B=2,B_quality='true',C_doubtful=3,C_quality='false' "
                "1799999998000000000",
                0, 1);
    expect_json("k", "[{'id':'A','v':1,'q':true,'t':1799999998000}]",
                "k,topic=k A=1 1799999998000000000", 0, 0);
}

Test(payload_list, a_value_without_a_time_has_that_of_its_message)
{
    expect_json("a", "{'ts':1799999990,'fw':2,'data':[{'name':'x','value':1}]}",
                "a,topic=a fw=2 1799999990000000000\na,topic=a x=1 1799999990000000000", 0, 0);
    expect_json("a", "[{'name':'x','value':1},{'name':'y','value':2}]", "a,topic=a x=1,y=2", 0, 0);
    expect_json("a", "{'data':[{'name':'x','value':1,'ts':512}]}", "a,topic=a x=1,x_ts=512", 0, 0);
    cr_expect_eq(rig.result.implausible_times, 1);
    expect_json("a", "{'data':[{'name':'x','value':1,'ts':'2027-01-15 06:00:00'}]}",
                "a,topic=a x=1,x_ts='2027-01-15 06:00:00'", 1, 0);
    use_rules("[{topic: a, time: arrival}]");
    expect_json("a", "{'data':[{'name':'x','value':1,'t':1799999990}]}", "a,topic=a x=1", 0, 0);
}

Test(payload_list, nothing_of_a_named_value_is_lost)
{
    expect_json("a", "{'data':[{'name':'x','value':{'a':1},'unit':'V','type':'float','max':9}]}",
                "a,topic=a x_a=1,x_unit='V',x_type='float',x_max=9", 0, 0);
    expect_json("a", "{'in':[{'name':'x','value':1}],'out':[{'id':7,'value':2}]}",
                "a,topic=a in_x=1,out_id7=2", 0, 0);
    expect_json("a", "{'data':[{'name':'x','value':1},{'name':'x','value':2}]}",
                "a,topic=a x=1\na,topic=a x=2 @1", 0, 0);
    expect_json("a", "{'data':[{'name':'x','value':1},{'value':2},3,null,{}]}", "a,topic=a x=1", 2,
                0);
    expect_json("a", "{'data':[{'name':'L1','value':230,'i':2,'q':0}]}",
                "a,topic=a L1=230,L1_i=2,L1_q=0", 0, 0);
}

Test(payload_list, a_voltage_is_not_the_value_of_its_record)
{
    expect_json("a", "{'ph':[{'id':1,'v':230,'i':2}]}", "a,topic=a ph_0_id=1,ph_0_v=230,ph_0_i=2",
                0, 0);
    expect_json("a", "{'ph':[{'name':'L1','v':230,'i':2}]}", "a,ph=L1,topic=a ph_v=230,ph_i=2", 0,
                0);
    expect_json("a", "[{'device':'d','v':3.3,'t':21.5}]", "a,topic=a device='d',v=3.3,t=21.5", 0,
                0);
    expect_json("a", "[{'id':'T','v':3.3,'t':1799999990}]", "a,topic=a T=3.3 1799999990000000000",
                0, 0);
}

Test(payload_list, siemens_industrial_edge_marks_bad_values_with_qc)
{
    expect_json("ie",
                "{'vals':[{'id':'101','qc':3,'val':1},{'id':'102','qc':2,'val':2},"
                "{'id':'103','qc':1,'val':3},{'id':'104','qc':0,'val':0}]}",
                "ie,topic=ie 101=1,102=2", 0, 2);
    expect_json("a", "{'data':[{'id':'T','qc':1,'value':3}]}", "a,topic=a T=3,T_qc=1", 0, 0);
}

Test(payload_list, a_fault_is_stored_like_any_other_state)
{
    expect_json("a", "{'c':[{'name':'plc','status':'good'}]}", "a,c=plc,topic=a c_status='good'", 0,
                0);
    expect_json("a", "{'c':[{'name':'plc','status':'bad'}]}", "a,c=plc,topic=a c_status='bad'", 0,
                0);
    expect_json("a", "{'c':[{'name':'x','error':0},{'name':'y','error':7}]}",
                "a,c=x,topic=a c_error=0\na,c=y,topic=a c_error=7", 0, 0);
    expect_json("a", "[{'name':'fan','error':false}]", "a,topic=a name='fan',error=false", 0, 0);
    expect_json("a", "[{'name':'key','valid':false}]", "a,topic=a name='key',valid=false", 0, 0);
    expect_json("a", "[{'id':'s','value':1,'status':0}]",
                "a,item=s,topic=a id='s',value=1,status=0", 0, 0);
    expect_json("a", "[{'id':'s','value':1,'status':'stale'}]",
                "a,item=s,topic=a id='s',value=1,status='stale'", 0, 0);
    expect_json("a", "{'data':[{'name':'depth','value':30.42,'good':false}]}",
                "a,topic=a depth=30.42,depth_good=false", 0, 0);
}

Test(payload_list, a_record_that_is_only_a_name_has_a_row)
{
    expect_json("a", "{'alarms':[{'name':'hot'},null]}", "a,alarms=hot,topic=a alarms_name='hot'",
                0, 0);
    expect_json("a", "{'data':[{'name':'x','value':1},{'type':'reset'}]}",
                "a,topic=a x=1,reset_type='reset'", 0, 0);
    expect_json("a", "{'tags':[{'id':'E2','ts':1799999990}]}",
                "a,item=E2,topic=a id='E2' 1799999990000000000", 0, 0);
}

Test(payload_list, the_batteries_of_victron_do_not_make_value_a_tag)
{
    expect_json("N", "{'value':[{'soc':90,'id':'ttyO0','name':'BMV'}]}",
                "N,item=ttyO0,topic=N soc=90,name='BMV'", 0, 0);
}

Test(payload_list, records_of_one_name_and_time_stay_whole)
{
    /* Teltonika reads the same register of two servers. */
    expect_json("a",
                "{'in':[{'ts':1799999990,'server_id':1,'name':'u','data':'[230]'},"
                "{'ts':1799999990,'server_id':2,'name':'u','data':'[230]'}]}",
                "a,in=u,topic=a in_server_id=1,in_data='[230]' 1799999990000000000\n"
                "a,in=u,topic=a in_server_id=2,in_data='[230]' 1799999990000000000",
                0, 0);
}

Test(payload_list, a_name_that_returns_keeps_its_value_and_its_other_members_together)
{
    expect_json("a", "[{'type':'t','room':'a','value':3},{'type':'t','room':'b','value':3}]",
                "a,topic=a t=3,t_room='a'\na,topic=a t=3,t_room='b' @1", 1, 0);
    expect_json("a", "[{'name':'x','value':1},{'name':'x','value':2},{'name':'x','value':1}]",
                "a,topic=a x=1\na,topic=a x=2 @1\na,topic=a x=1 @2", 0, 0);
    expect_json("a",
                "[{'name':'x','value':1},{'name':'x_u','value':2},{'name':'x','value':3,'u':4},{'"
                "name':'x_u','value':5}]",
                "a,topic=a x=1,x_u=2\na,topic=a x=3,x_u=4 @1\na,topic=a x_u=5 @2", 0, 0);
}

Test(payload_list, channels_of_one_type_keep_their_positions)
{
    expect_json("a", "{'c':[{'type':'AI','value':3},{'type':'AI','value':4}]}",
                "a,topic=a c_0_type='AI',c_0_value=3,c_1_type='AI',c_1_value=4", 1, 0);
}

Test(payload_list, samples_that_are_stored_by_position_are_counted)
{
    expect_json("a", "{'samples':[{'ts':'2027-01-15 06:00:00','x':1}]}",
                "a,topic=a samples_0_ts='2027-01-15 06:00:00',samples_0_x=1", 1, 0);
    expect_json("a", "{'samples':[{'ts':1799999990,'x':1},{'x':2}]}",
                "a,topic=a samples_0_ts=1799999990,samples_0_x=1,samples_1_x=2", 1, 0);
}

Test(payload_list, samples_are_rows_whatever_their_times)
{
    expect_json("a", "{'samples':[{'ts':1799999990,'bar':4},{'ts':1799999990,'bar':5}]}",
                "a,topic=a bar=4 1799999990000000000\na,topic=a bar=5 1799999990000000000", 0, 0);
    expect_json("a", "{'samples':[{'ts':12,'bar':4},{'ts':1799999990,'bar':5}]}",
                "a,topic=a ts=12,bar=4\na,topic=a bar=5 1799999990000000000", 0, 0);
}

Test(payload_list, one_name_of_two_devices_is_in_two_series)
{
    expect_json("a",
                "[{'sensor':'s1','type':'temp','value':1},{'sensor':'s2','type':'temp','value':2}]",
                "a,sensor=s1,topic=a temp=1\na,sensor=s2,topic=a temp=2", 0, 0);
    expect_json("a", "[{'id':'s1','value':1},{'id':'s2','value':2}]",
                "a,item=s1,topic=a id='s1',value=1\na,item=s2,topic=a id='s2',value=2 @1", 0, 0);
    use_rules("[{topic: '{device}', table: t}]");
    expect_json("gw", "{'data':[{'device':'d','name':'x','value':1}]}", "t,device=gw,device_=d x=1",
                0, 0);
}

Test(payload_list, node_red_gives_the_names_of_registers_and_of_topics)
{
    expect_json("a",
                "[{'register':'MB-INPUTS','name':'iLevel','addressStart':4,'addressOffset':2,"
                "'coilStart':0,'bits':32,'value':812}]",
                "a,topic=a iLevel=812", 0, 0);
    expect_json(
        "a",
        "{'topic':'ns=2;s=T','payload':4,'statusCode':{'value':0},'_msgid':'9f',"
        "'sourceTimestamp':'2027-01-15T07:59:58Z','serverTimestamp':'2027-01-15T07:59:59Z'}",
        "a,topic=a ns\\=2;s\\=T=4 1799999998000000000", 0, 0);
    expect_json("a", "{'data':[3,4],'buffer':{'type':'Buffer','data':[0,3]}}",
                "a,topic=a data_0=3,data_1=4,buffer_type='Buffer',buffer_data_0=0,buffer_data_1=3",
                0, 0);
}

Test(payload_list, named_records_become_series_and_timed_ones_rows)
{
    expect_json("a", "{'up':5,'disks':[{'name':'sda','used':7},{'name':'sdb','used':8}],'z':1}",
                "a,topic=a up=5,z=1\na,disks=sda,topic=a disks_used=7\n"
                "a,disks=sdb,topic=a disks_used=8",
                0, 0);
    expect_json("a", "{'items':[{'id':'d','tags':[{'name':'x','value':1}]}]}",
                "a,item=d,topic=a x=1", 0, 0);
    expect_json("a", "{'samples':[{'ts':1799999990,'bar':4},{'ts':1799999991,'bar':5}]}",
                "a,topic=a bar=4 1799999990000000000\na,topic=a bar=5 1799999991000000000", 0, 0);
}

Test(payload_list, the_records_of_an_array_do_not_inherit_each_others_tags)
{
    expect_json("a", "[{'d':[{'name':'p','x':1}]},{'y':2}]",
                "a,d=p,topic=a d_x=1\na,topic=a y=2 @1", 0, 0);
}

Test(payload_list, channels_keep_their_positions)
{
    expect_json(
        "a", "{'meters':[{'power':1,'timestamp':1799999990},{'power':2,'timestamp':1799999990}]}",
        "a,topic=a meters_0_power=1,meters_0_timestamp=1799999990,meters_1_power=2,"
        "meters_1_timestamp=1799999990",
        0, 0);
    expect_json("a", "{'r':[{'ison':true,'timer':0,'source':'http'}],'c':[{'id':1,'t':20.5}]}",
                "a,topic=a r_0_ison=true,r_0_timer=0,r_0_source='http',c_0_id=1,c_0_t=20.5", 0, 0);
    expect_json("a", "{'c':[{'value':1,'unit':'V'}],'m':[[1,2],[3,4]]}",
                "a,topic=a c_0_value=1,c_0_unit='V',m_0_0=1,m_0_1=2,m_1_0=3,m_1_1=4", 0, 0);
}

Test(payload_list, a_list_that_is_not_understood_is_counted)
{
    expect_json("a", "{'w':[{'kanal':'T1','wert':1}]}", "a,topic=a w_0_kanal='T1',w_0_wert=1", 1,
                0);
    cr_expect_not_null(strstr(rig.result.doubt_reason, "set rows and name"));
    expect_json("a", "{'w':[{'wert':1,'kanal':'T1'}]}", "a,topic=a w_0_wert=1,w_0_kanal='T1'", 1,
                0);
    expect_json("a", "{'w':[['T1',1]]}", "a,topic=a w_0_0='T1',w_0_1=1", 1, 0);
    expect_json("a", "{'w':[{'id':17,'x':1}]}", "a,topic=a w_0_id=17,w_0_x=1", 1, 0);
    expect_json("a", "{'w':[{'id':'0b1c2d3e-aaaa-bbbb-cccc-0123456789ab','x':1}]}",
                "a,topic=a w_0_id='0b1c2d3e-aaaa-bbbb-cccc-0123456789ab',w_0_x=1", 1, 0);
    expect_json("a", "{'w':[{'ts':1799999990},{'ts':1799999991}]}",
                "a,topic=a w_0_ts=1799999990,w_1_ts=1799999991", 1, 0);
}

Test(payload_list, an_array_too_long_for_fields_spares_the_rest_of_its_message)
{
    expect("a", repeated("{\"rms\":1,\"wave\":[", "#,", PAYLOAD_LIST_POSITIONS_MAX + 1, "]}"),
           "a,topic=a rms=1");
    cr_expect_not_null(strstr(rig.result.left_out_reason, "set rows"));
}

Test(payload_list, a_single_bad_value_has_a_field_of_its_own)
{
    static const char ignition[] =
        "{'name':'Fan','dataType':'Float','value':3,'timestamp':1799999990000,'qualityCode':%s}";
    char text[256];

    (void)snprintf(text, sizeof text, ignition, "192");
    expect_json("u", text,
                "u,topic=u name='Fan',dataType='Float',value=3,qualityCode=192 1799999990000000000",
                0, 0);
    (void)snprintf(text, sizeof text, ignition, "-2147483132");
    expect_json("u", text,
                "u,topic=u name='Fan',dataType='Float',value_doubtful=3,qualityCode=-2147483132 "
                "1799999990000000000",
                0, 1);
    expect_json("a", "{'p':{'value':1,'quality':'Bad_Stale'}}",
                "a,topic=a p_value_doubtful=1,p_quality='Bad_Stale'", 0, 1);
    expect_json("a", "{'v':230,'q':-40}", "a,topic=a v=230,q=-40", 0, 0);
    expect_json("a", "{'value':1,'quality':0}", "a,topic=a value=1,quality=0", 0, 0);
}

Test(payload_list, a_rule_that_selects_a_value_does_not_hide_its_quality)
{
    use_rules("[{topic: a, fields: [value, p.v]}]");
    expect_json("a", "{'value':1,'quality':'BAD','p':{'v':2,'q':true}}",
                "a,topic=a value_doubtful=1,v=2", 0, 1);
    expect_json("a", "{'value':1,'quality':'GOOD','p':{'v':2,'q':false}}",
                "a,topic=a value=1,v_doubtful=2", 0, 1);
}

Test(payload_list, an_ambiguous_quality_is_never_taken_for_good)
{
    expect_json("a", "[{'name':'x','value':1,'quality':0},{'name':'y','value':2,'quality':87}]",
                "a,topic=a x_doubtful=1,x_quality=0,y=2,y_quality=87", 1, 0);
}

Test(payload_list, the_rule_that_an_ambiguous_quality_calls_for_stores_its_value)
{
    static const char message[] = "{'d':[{'tag':'A','value':1,'quality':0}]}";

    expect_json("a", message, "a,topic=a d_A_doubtful=1,d_A_quality=0", 1, 0);
    cr_expect_not_null(strstr(rig.result.doubt_reason, "set rows, name, quality and good"));
    use_rules("[{topic: a, rows: d, name: tag, quality: quality, good: [0]}]");
    expect_json("a", message, "a,topic=a A=1", 0, 0);
}

Test(payload_list, rules_that_rely_on_positions_or_name_the_series_keep_working)
{
    use_rules("- {topic: a, flatten: true}\n"
              "- {topic: b, tags: {tag: values.0.id}}\n"
              "- {topic: c, tags: [name]}\n"
              "- {topic: d, fields: [values.0.v]}\n");
    expect_json("a", "{'values':[{'id':'T','v':1,'q':false}]}",
                "a,topic=a values_0_id='T',values_0_v=1,values_0_q=false", 0, 0);
    expect_json("b", "{'values':[{'id':'T','v':1}]}", "b,tag=T values_0_v=1", 0, 0);
    expect_json("c", "[{'name':'T','id':'i','value':1}]", "c,name=T id='i',value=1", 0, 0);
    expect_json("d", "{'values':[{'id':'T','v':1}]}", "d,topic=d v=1", 0, 0);
}

/* Each value encodes its tag, its age and its quality. */
Test(payload_list, any_selection_of_tags_in_any_order_keeps_names_times_and_qualities)
{
    uint64_t random = seed_of_run("tags");
    struct bytes text = {0};

    for (unsigned round = 0; round < 50; round++) {
        unsigned count = 1 + (unsigned)seed_below(&random, round < 45 ? 20 : 3000), good = 0;

        bytes_clear(&text);
        bytes_put_text(&text, "{\"values\":[");
        for (unsigned i = 0; i < count; i++) {
            unsigned tag = (unsigned)seed_below(&random, 2000),
                     age = (unsigned)seed_below(&random, 3);
            bool is_good = seed_below(&random, 5) > 0;
            char record[128];

            (void)snprintf(record, sizeof record, "{\"id\":\"T%u\",\"v\":%u,\"q\":%s,\"t\":%u},",
                           tag, ((i * 2000 + tag) * 3 + age) * 2 + is_good,
                           is_good ? "true" : "false", 1799999990 + age);
            bytes_put_text(&text, record);
            good += is_good;
        }
        bytes_put_text(&text, "]}");
        (void)decode_bytes("a", (struct slice){(const char *)text.data, text.size});
        cr_assert_eq(rig.result.bad_quality, count - good);
        for (uint32_t at = 0; at < rig.result.row_count; at++) {
            payload_row(rig.payload, at, rig.arrival_ns, &rig.row);
            for (uint32_t i = 0; i < rig.row.field_count; i++, good--) {
                unsigned value = (unsigned)float_from_bits(rig.row.fields[i].bits);
                char name[16];

                (void)snprintf(name, sizeof name, "T%u", value / 6 % 2000);
                cr_assert(value % 2 == 1 &&
                          slice_equal(rig.row.fields[i].name, slice_from_text(name)));
                cr_assert_eq(rig.row.time_ns / 1000000000, 1799999990 + value / 2 % 3);
            }
        }
        cr_assert_eq(good, 0);
    }
    bytes_fini(&text);
}
