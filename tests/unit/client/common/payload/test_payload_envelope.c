/*
 * Envelopes that name the series of their values. The rig's arrival is at 1800000000 s.
 */
#include "client/common/payload/payload_envelope.h"

#include "tests/support/payload_rig.h"

TestSuite(payload_envelope, .init = rig_open, .fini = rig_close);

Test(payload_envelope, points_have_their_tables_tags_and_times)
{
    expect_json(
        "a",
        "[{'measurement':'air','fields':{'t':5.5},'tags':{'room':'n'},"
        "'timestamp':'2027-01-15T07:59:58.000Z'},{'measurement':'door','fields':{'open':true}}]",
        "air,room=n,topic=a t=5.5 1799999998000000000\ndoor,topic=a open=true", 0, 0);
    expect_json("a",
                "{'metrics':[{'fields':{'used':7},'name':'disk','tags':{'topic':'x','time':'y'},"
                "'timestamp':1799999990}]}",
                "disk,time_=y,topic=a,topic_=x used=7 1799999990000000000", 0, 0);
    expect_json("a", "{'name':'esp','fields':{'t':1}}", "a,topic=a name='esp',fields_t=1", 0, 0);
    expect_rejected("a", "{\"measurement\":\"m\",\"fields\":{\"x\":1},\"tags\":{\"\":\"v\"}}",
                    "the tag name");
    use_rules("[{topic: a, table: t}, {topic: b, tags: [tags.room]}]");
    expect_json("a", "{'measurement':'m','fields':{'x':1}}", "t,topic=a x=1", 0, 0);
    expect_json("b", "{'measurement':'m','fields':{'x':1},'tags':{'room':'n'}}",
                "b,room=n measurement='m',fields_x=1", 0, 0);
}

Test(payload_envelope, a_pair_has_fields_and_tags)
{
    expect_json("a", "[{'x':1,'s':'on'},{'room':'n'}]", "a,room=n,topic=a x=1,s='on'", 0, 0);
    expect_json("a", "[[{'x':1,'time':1799999990000},{'room':'n'}],[{'x':2},{'room':'s'}]]",
                "a,room=n,topic=a x=1 1799999990000000000\na,room=s,topic=a x=2", 0, 0);
    expect_json("a", "[{'x':1},{'x':'err'}]", "a,topic=a x=1\na,topic=a x='err' @1", 0, 0);
    expect_json("a", "[{'x':1},{'y':2}]", "a,topic=a x=1\na,topic=a y=2 @1", 0, 0);
}

Test(payload_envelope, two_objects_are_a_pair_only_if_the_second_names_an_origin)
{
    expect_json("a", "[{'x':1},{'s':'ok'}]", "a,topic=a x=1\na,topic=a s='ok' @1", 0, 0);
    expect_json("a", "[{'x':1},{'deviceState':'on'}]",
                "a,topic=a x=1\na,topic=a deviceState='on' @1", 0, 0);
    expect_json("a", "[{'x':1},{'sensor_id':'s','k':'v'}]", "a,k=v,sensor_id=s,topic=a x=1", 0, 0);
    expect_json("a", "[{'x':'low'},{'tag1':'s'}]", "a,tag1=s,topic=a x='low'", 0, 0);
}

Test(payload_envelope, litmus_separates_tags_that_share_a_topic_and_counts_failed_reads)
{
    static const char good[] =
        "{'deviceName':'plc','tagName':'t','success':true,'registerId':'r','value':1}";

    expect_json("hub.plc.t", good,
                "hub.plc.t,topic=hub.plc.t "
                "deviceName='plc',tagName='t',success=true,registerId='r',value=1",
                0, 0);
    expect_json("a", good,
                "a,device=plc,item=t,topic=a "
                "deviceName='plc',tagName='t',success=true,registerId='r',value=1",
                0, 0);
    expect_json("a/plc/t",
                "{'deviceName':'plc','tagName':'t','success':false,'registerId':'r','value':0}",
                "a,topic=a/plc/t deviceName='plc',tagName='t',success=false,registerId='r'", 0, 1);
    expect_json("a/plc/t",
                "[{'deviceName':'plc','tagName':'t','success':false,'registerId':'r','value':0}]",
                "a,topic=a/plc/t deviceName='plc',tagName='t',success=false,registerId='r'", 0, 1);
    expect_json("a", "{'success':false,'value':3}", "a,topic=a success=false,value=3", 0, 0);
}

Test(payload_envelope, each_node_behind_a_meshtastic_gateway_has_its_series)
{
    expect_json("msh", "{'channel':0,'from':11,'payload':{'voltage':4},'sender':'!7e'}",
                "msh,device=11,topic=msh channel=0,from=11,payload_voltage=4,sender='!7e'", 0, 0);
    expect_json("a", "{'channel':0,'from':11,'payload':4,'sender':'me'}",
                "a,topic=a channel=0,from=11,payload=4,sender='me'", 0, 0);
}

Test(payload_envelope, a_position_of_owntracks_has_the_time_of_its_fix)
{
    static const char fix[] = "{'_type':'location','lat':50,'tst':1799990000}";

    expect_json("o", fix, "o,topic=o _type='location',lat=50,tst=1799990000 1799990000000000000", 0,
                0);
    use_rules("[{topic: o, flatten: true}]");
    expect_json("o", fix, "o,topic=o _type='location',lat=50,tst=1799990000", 0, 0);
}

Test(payload_envelope, signal_k_has_a_series_for_each_vessel_and_source)
{
    expect_json("k",
                "{'context':'self','updates':[{'$source':'gps','timestamp':'2027-01-15T07:59:58Z',"
                "'values':[{'path':'nav.sog','value':2},{'path':'nav.pos','value':{'lat':51}}]},"
                "{'source':{'label':'log'},'values':[{'path':'nav.sog','value':3}]}]}",
                "k,context=self,source=gps,topic=k nav.sog=2,nav.pos_lat=51 1799999998000000000\n"
                "k,context=self,source=log,topic=k nav.sog=3",
                0, 0);
}

Test(payload_envelope, each_device_of_a_thingsboard_gateway_has_its_series)
{
    expect_json(
        "v1/gateway/telemetry",
        "{'A':[{'ts':1799999990000,'values':{'t':1}},{'ts':1799999991000,'values':{'t':2}}],"
        "'B':[{'t':3},4]}",
        "v1,device=A,topic=v1/gateway/telemetry t=1 1799999990000000000\n"
        "v1,device=A,topic=v1/gateway/telemetry t=2 1799999991000000000\n"
        "v1,device=B,topic=v1/gateway/telemetry t=3",
        1, 0);
}

Test(payload_envelope, the_telemetry_of_a_thingsboard_device_is_ordinary_json)
{
    expect_json("v1/devices/me/telemetry", "[{'ts':1799999990000,'values':{'t':1}}]",
                "v1,topic=v1/devices/me/telemetry values_t=1 1799999990000000000", 0, 0);
    expect_json("v1/devices/me/telemetry", "[{'t':1},{'s':'ok'}]",
                "v1,topic=v1/devices/me/telemetry t=1\nv1,topic=v1/devices/me/telemetry s='ok' @1",
                0, 0);
}

Test(payload_envelope, neuron_counts_its_errors_and_separates_drivers_that_share_a_topic)
{
    static const char values[] = "{'node':'plc','group':'fast','timestamp':1799999990000,"
                                 "'values':{'a':1},'errors':{'b':2014},'metas':{}}";

    expect_json("/neuron/plc/fast", values,
                "neuron,topic=/neuron/plc/fast node='plc',group='fast',values_a=1,errors_b=2014 "
                "1799999990000000000",
                0, 1);
    expect_json("n", values,
                "n,device=plc,device_group=fast,topic=n node='plc',group='fast',values_a=1,"
                "errors_b=2014 1799999990000000000",
                0, 1);
    expect_json(
        "n/fast",
        "{'node':'plc','group':'fast','timestamp':1799999990000,"
        "'tags':[{'name':'b','error':2014},{'name':'a','value':1}]}",
        "n,device=plc,topic=n/fast node='plc',group='fast',b_error=2014,a=1 1799999990000000000", 0,
        1);
}
