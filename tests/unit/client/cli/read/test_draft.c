/* Texts in which a value, a row, a time or an option could be lost without a word. */
#include "tests/unit/client/cli/read/site_fake.h"

static const char *const host[] = {"host"}, *const parts[] = {"Y"}, *const spare[] = {"a"};

Test(draft, stores_or_names_every_member_of_json)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"fields\":{\"a\":1,\"n\":{\"x\":2}},\"v\":5,\"m\":{\"y\":3}}",
         "t a=1,v=5,n_x=2,m_y=3 0\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"measurement\":\"t\",\"fields\":{\"a\":1},\"host\":\"h\","
         "\"tags\":null}",
         "t,host=h a=1 0\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"tags\":{\"host\":\"h\"},\"fields\":{\"a\":1},\"host\":\"i\"}",
         "t,host=h a=1,host=\"i\" 0\n",
         ""},
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"fields\":{\"a\":1},\"a\":2}",
         "t a=2 0\n",
         "lost 1: the row has \"a\" twice"},
        {{.table = "t", .omitted = spare, .omitted_count = 1},
         "{\"time\":\"2026-01-31\",\"fields\":{\"v\":1},\"a\":2}",
         "t v=1 0\n",
         "=omitted  \"a\""},
        {{.table = "t"},
         "{\"metric\":{\"__name__\":\"t\"},\"values\":[1],\"timestamps\":[1769817600000],\"q\":5}",
         "",
         "\"q\" stands beside a series"},
        {{.table = "t", .omitted = spare, .omitted_count = 1},
         "{\"metric\":{\"__name__\":\"t\"},\"values\":[1],\"timestamps\":[1769817600000],\"a\":5}",
         "t value=1 0\n",
         "=omitted  \"a\""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, tells_invalid_rows_from_comments_and_units)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,1\n########,2\n#REF!,3\n",
         "t v=1 0\n",
         "bad 4: invalid timestamp \"#REF!\": a spreadsheet"},
        {{.table = "t"},
         "Zeit,s\n####,FAULT\n2026-01-31,RUN\n",
         "t s=\"RUN\" 0\n",
         "bad 2: invalid timestamp \"####\""},
        {{.table = "t"},
         "time,s\nbad,FAULT\n2026-01-31,RUN\n",
         "t s=\"RUN\" 0\n",
         "bad 2: invalid timestamp \"bad\""},
        {{.table = "t"},
         "time,s,v\nUTC,text,kW\n2026-01-31,RUN,1\n",
         "t s=\"RUN\",v=1 0\n",
         "note 2: lines without times"},
        {{.table = "t"},
         "time,v\n2026-01-31,1\n#2026-02-01,2\n",
         "t v=1 0\n",
         "note 3: \"#2026-02-01,2\" is treated as a comment"},
        {{.table = "t"}, "time,v\n2026-01-31,1\n########\n", "t v=1 0\n", "note 3"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, joins_or_names_a_time_of_day_beside_the_date)
{
    static const struct example examples[] = {
        {{.table = "old"},
         "date,up,host\n2026-01-31,07:50,1\n2026-01-31,07:55,2\n",
         "",
         "midnight"},
        {{.table = "t"}, "date,up,h:tag\n2026-01-31,07:50,1\n2026-01-31,07:55,2\n", "", "midnight"},
        {{.table = "t", .zone = "UTC"},
         "Date;Heure;v\n31/01/2026;00:01;1 %\n31/01/2026;00:02;2 %\n",
         "",
         "with --time 'Date,Heure', or"},
        {{.table = "t", .zone = "UTC"},
         "Date;Heure;v\n31/01/2026;00:01;1\n01/02/2026;00:02;2\n",
         "",
         "with --time 'Date,Heure'"},
        {{.table = "t", .zone = "UTC"},
         "Date;Heure;v\n31/01/2026;00:01;1\n31/01/2026;00:02;2\n",
         "t v=1 60\nt v=2 120\n",
         ""},
        {{.table = "t", .zone = "UTC"},
         "Heure;Date;u\n00:01;31/01/2026;kW\n00:02;31/01/2026;kW\nTotal\n",
         "t u=\"kW\" 60\nt u=\"kW\" 120\n",
         "bad 4"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "date,h,host,v\n2026-01-31,00:01,1,1\n2026-01-31,00:01,2,2\n2026-01-31,00:02,1,3\n",
         "t,host=1 v=1 60\nt,host=2 v=2 60\nt,host=1 v=3 120\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "date,up,host\n2026-01-31,07:50,1\n2026-01-31,07:55,2\n",
         "",
         "midnight"},
        {{.table = "t"}, "{\"date\":\"2026-01-31\",\"h\":\"00:01\"}", "", "with --time 'date,h'"},
        {{.table = "t", .time = "h", .parts = parts, .part_count = 1},
         "{\"Y\":\"2026-01-31\",\"h\":\"00:01\",\"v\":1}",
         "t v=1 60\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, takes_no_local_time_for_utc)
{
    static const struct example examples[] = {
        {{.table = "t", .has_local_zone = true}, "time,v\n2026-01-31 00:00,1\n", "", "--zone UTC"},
        {{.table = "t", .has_local_zone = true},
         "{\"time\":\"2026-01-31\",\"v\":1}",
         "",
         "--zone UTC"},
        {{.table = "t", .has_local_zone = true},
         "time,v\n2026-01-31 00:00Z,1\n2026-01-31 00:01,2\n",
         "",
         "end 0: line 3"},
        {{.table = "t", .has_local_zone = true},
         "time,v\n2026-01-31 00:00Z,1\n1769817660,2\n",
         "t v=1 0\nt v=2 60\n",
         ""},
        {{.table = "t", .has_local_zone = true}, "time_utc,v\n31.01.2026,1\n", "t v=1 0\n", ""},
        {{.table = "t", .has_local_zone = true, .zone = "UTC"},
         "time,v\n2026-01-31,1\n",
         "t v=1 0\n",
         ""},
        /* Nor on a machine in UTC, if the file shows the conventions of a region. */
        {{.table = "t"}, "time,v\n31.01.2026 00:00,1\n", "", "--zone UTC"},
        {{.table = "t"}, "time,v\n1/31/2026 1:00 PM,1\n", "", "--zone UTC"},
        {{.table = "t"}, "time;v\n2026-01-31 00:00;1\n", "", "--zone UTC"},
        {{.table = "t", .time_format = "%d%m%Y"}, "time,v\n31012026,1\n", "", "--zone UTC"},
        {{.table = "t"}, "time,v\n2026-01-31 1:05 PM,1\n", "", "--zone UTC"},
        {{.table = "t"}, "time\tv\n2026-01-31 00:00\t1,5\n", "", "decimal commas suggest"},
        /* Or mentions another zone. */
        {{.table = "t"}, "Local time,v\n2026-01-31 00:00,1\n", "", "\"Local time\" suggests"},
        {{.table = "t"}, "Time (Europe/Berlin),v\n2026-01-31 00:00,1\n", "", "suggests"},
        {{.table = "t"}, "Zeit (MEZ),v\n2026-01-31 00:00,1\n", "", "suggests"},
        {{.table = "t"}, "# Time zone: Central\ntime,v\n2026-01-31 00:00,1\n", "", "suggests"},
        {{.table = "t"}, "time,v\nGMT-5,kW\n2026-01-31 00:00,1\n", "", "suggests"},
        {{.table = "t"}, "time,v,z\n2026-01-31 00:00,1,+01:00\n", "", "\"z\" suggests"},
        {{.table = "t"}, "{\"time\":\"2026-01-31\",\"utcOffset\":3600}", "", "suggests"},
        {{.table = "t"},
         "time,v\n2026-01-31 00:00,1\n2026-01-31 01:05+01:00,2\n",
         "",
         "others have one"},
        {{.table = "t"}, "time,zone,tz\n2026-01-31 00:00,3,UTC\n", "t zone=3,tz=\"UTC\" 0\n", ""},
        {{.table = "t"}, "time,tz\n2026-01-31 00:00Z,CET\n", "t tz=\"CET\" 0\n", ""},
        {{.table = "t"}, "# Timezone: UTC\ntime,v\n2026-01-31 00:00,1\n", "t v=1 0\n", "skipped"},
        {{.table = "t", .has_local_zone = true},
         "Date,Time UTC,v\n2026-01-31,00:01,1\n",
         "t v=1 60\n",
         ""},
        {{.table = "t", .has_local_zone = true},
         "time,v\nUTC,kW\n2026-01-31 00:01,1\n",
         "t v=1 60\n",
         "skipped"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, takes_no_days_of_a_spreadsheet_for_unix_time)
{
    static const struct example examples[] = {
        {{.table = "t"}, "time,v\n46035.33,1\n", "", "format that column as a date"},
        {{.table = "t", .unit_ns = 1000000000},
         "time,v\n46035.33,1\n46036,2\n",
         "",
         "format that column as a date"},
        {{.table = "t", .unit_ns = 1000000000},
         "time,v\n0,1\n46035,2\n",
         "t v=1 -1769817600\nt v=2 -1769771565\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, takes_no_list_for_a_number)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,\"118,118,118,118,118\"\n",
         "t v=\"118,118,118,118,118\" 0\n",
         ""},
        {{.table = "t"},
         "time,v\n2026-01-31,\"118,119,121\"\n",
         "",
         "end 0: column \"v\" has groups"},
        {{.table = "t"},
         "time,v\n2026-01-31,101\n2026-02-01,101 205\n",
         "",
         "end 0: column \"v\" has groups"},
        {{.table = "t"},
         "time,a,v\n2026-01-31,0.5,\"640,480\"\n",
         "",
         "end 0: column \"v\" has groups"},
        {{.table = "t", .zone = "UTC"},
         "time,a,v\n2026-01-31,\"0,5\",\"640,500\"\n",
         "t a=0.5,v=640.5 0\n",
         "decimal comma"},
        {{.table = "t"},
         "time,v\n2026-01-31,\"98,102,101\"\n2026-02-01,\"101,99,100\"\n",
         "t v=\"98,102,101\" 0\nt v=\"101,99,100\" 86400\n",
         ""},
        {{.table = "t"},
         "time,v\n2026-01-31,100 001\n2026-02-01,99 999\n",
         "t v=100001 0\nt v=99999 86400\n",
         ""},
        {{.table = "t"}, "time,v\n2026-01-31,\"640,480\"\n", "", "end 0: column \"v\" has groups"},
        {{.table = "t"},
         "time,v\n2026-01-31,98 102 101 100 103\n",
         "",
         "end 0: column \"v\" has groups"},
        {{.table = "t"},
         "time,v\n2026-01-31,1 000\n2026-02-01,1 000 000 000 001\n",
         "t v=1000 0\nt v=1000000000001 86400\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, tells_lists_from_numbers_by_the_other_values)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,\"1,2,3\"\n2026-02-01,\"4,5\"\n2026-02-02,7\n",
         "t v=\"1,2,3\" 0\nt v=\"4,5\" 86400\nt v=\"7\" 172800\n",
         ""},
        {{.table = "t"},
         "time,l,v\n2026-01-31T00:00Z,\"1,2\",20.5\n",
         "",
         "end 0: column \"l\" has commas"},
        {{.table = "t"},
         "time,v\n2026-01-31,\"98,101,121\"\n",
         "",
         "end 0: column \"v\" has groups"},
        {{.table = "t"}, "time,v\n2026-01-31,101 205\n2026-02-01,99 101\n", "", "has groups"},
        {{.table = "t"},
         "time,v\n2026-01-31,999.5\n2026-02-01,1 234\n",
         "t v=999.5 0\nt v=1234 86400\n",
         ""},
        {{.table = "t"}, "time,v\n2026-01-31,\"118,119.5\"\n", "t v=118119.5 0\n", ""},
        {{.table = "t", .decimal = '.'},
         "time,v\n2026-01-31,\"118,119,121\"\n",
         "t v=118119121 0\n",
         ""},
        {{.table = "t"}, "time,v:integer\n2026-01-31,118'119'121\n", "t v=118119121i 0\n", ""},
        {{.table = "t"}, "time,v:string\n2026-01-31,101 205\n", "t v=\"101 205\" 0\n", ""},
        {{.table = "old"},
         "{\"time\":\"2026-01-31\",\"f\":\"101 205\"}",
         "",
         "lost 1: column \"f\": \"101 205\" may be a list"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, keeps_every_digit_of_a_large_whole_number)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,7\n2026-02-01,-9007199254740993\n",
         "t v=7i 0\nt v=-9007199254740993i 86400\n",
         ""},
        {{.table = "t"}, "time,v\n2026-01-31,9007199254740992\n", "t v=9007199254740992 0\n", ""},
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"a\":{\"b\":8949020000123456789},\"v\":18446744073709551615}",
         "t v=18446744073709551615u,a_b=8949020000123456789i 0\n",
         ""},
        {{.table = "t"},
         "time,v\n2026-01-31,89490200001234567891\n",
         "t v=\"89490200001234567891\" 0\n",
         ""},
        {{.table = "t"},
         "time,v\n2026-01-31,0.5\n2026-02-01,9007199254740993\n",
         "t v=0.5 0\nt v_integer=9007199254740993i 86400\n",
         "kept in \"v_integer\""},
        {{.table = "t"},
         "time,v\n2026-01-31,9007199254740993.0\n",
         "t v_integer=9007199254740993i 0\n",
         "kept in"},
        {{.table = "t", .decimal = '.'},
         "time,v\n2026-01-31,\"9,007,199,254,740,993\"\n",
         "t v_integer=9007199254740993i 0\n",
         "kept in"},
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"v\":89490200001234567891}",
         "t v=\"89490200001234567891\" 0\n",
         ""},
        /* Floats as a query prints them. */
        {{.table = "old"},
         "time,f\n2026-01-31,12345678901234567000\n",
         "old f=1.2345678901234567e+19 0\n",
         ""},
        {{.table = "t"}, "time,v\n2026-01-31,100000000000000000000\n", "t v=1e+20 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, stores_an_empty_or_missing_value_only_in_a_string_field)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,s,v\n2026-01-31,E42,--\n2026-02-01,\"\",--\n",
         "t s=\"E42\" 0\nt s=\"\" 86400\n",
         "\"--\" and similar"},
        {{.table = "old"},
         "time,s,f,s2,s3\n2026-01-31,\"\",\"\",none,\n",
         "old s=\"\",s2=\"none\" 0\n",
         ""},
        {{.table = "old"}, "{\"time\":\"2026-01-31\",\"s\":\"\",\"f\":\"\"}", "old s=\"\" 0\n", ""},
        {{.table = "t"}, "time,a,b\n2026-01-31,\"\",1\n", "t a=\"\",b=1 0\n", ""},
        {{.table = "t"}, "time,a\n2026-01-31,\"\"\n2026-02-01,1\n", "t a=1 86400\n", "skipped"},
        {{.table = "old"}, "\"time\",\"s\",\"f\"\n\"2026-01-31\",\"\",\"1\"\n", "old f=1 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, keeps_the_strings_of_influxdb_that_look_like_numbers)
{
    static const struct example examples[] = {
        {{0},
         "name,tags,time,z,f,v\nt,,1769817600,12,1.10,0.5\nt,,1769817601,007,2,10\n",
         "t z=\"12\",f=\"1.10\",v=0.5 0\nt z=\"007\",f=\"2\",v=10 1\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, takes_no_counter_for_the_time)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "Wh,at\n1500000000,31-Jan-26 12h00\n1500000010,31-Jan-26 13h00\n",
         "",
         "both \"Wh\" and \"at\""},
        {{.table = "t"},
         "energy,stamp\n1500000000,1769817600\n1500000010,1769817660\n",
         "",
         "both \"energy\" and \"stamp\""},
        {{.table = "t"},
         "{\"energy\":1500000000,\"stamp\":1769817600}",
         "",
         "both \"energy\" and \"stamp\""},
        {{.table = "t"},
         "Serial,Period,v\n1234567890,202601,1\n1234567891,202601,2\n",
         "",
         "--time 'Serial'"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "host,v,at\n1,1,1769817600000\n2,2,1769817600000\n",
         "",
         "--time 'at'"},
        {{.table = "t"},
         "at,serial\n1769817600,1500000000\n1769817601,1500000000\n",
         "t serial=1500000000 0\nt serial=1500000000 1\n",
         "=if it is no time, use --time"},
        {{.table = "t"}, "energy,ts\n1500000000,1769817600\n", "t energy=1500000000 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, gives_no_value_the_time_of_another_in_silence)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "A,a,B,b\n2026-01-31 00:00,1,2026-01-31 00:00,2\n2026-01-31 00:01,1,2026-01-31 00:05,2\n",
         "",
         "both \"A\" and \"B\""},
        {{.table = "t", .zone = "UTC"},
         "Local,UTC,v\n2026-01-31 01:00,2026-01-31 00:00,1\n2026-01-31 02:00,2026-01-31 01:00,1\n",
         "",
         "both \"Local\" and \"UTC\""},
        {{.table = "t"},
         "A,B\n2026-01-31,2026-01-31\n",
         "t B=\"2026-01-31\" 0\n",
         "=\"B\" also has times"},
        {{.table = "t"},
         "A,B\n2026-01-31,2026-02-01\n2026-02-01,2026-02-02\n",
         "t B=\"2026-02-01\" 0\nt B=\"2026-02-02\" 86400\n",
         "=\"B\" also has times"},
        {{.table = "t"},
         "time,B\n2026-01-31,2026-03-01\n",
         "t B=\"2026-03-01\" 0\n",
         "=\"B\" also has times"},
        {{.table = "t", .time = "B"},
         "A,B\n2026-03-01,2026-01-31\n",
         "t A=\"2026-03-01\" 0\n",
         "=\"A\" also has times"},
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"v\":1,\"ev\":[{\"ts\":1769817660,\"c\":3}]}\n{\"time\":\"2026-"
         "02-01\",\"v\":2,\"ev\":[]}",
         "t v=1 0\nt c=3 60\nt v=2 86400\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"um\":\"2026-01-31\",\"host\":\"a\",\"v\":1,\"m\":{\"x\":2},\"ev\":[{\"at\":\"2026-02-"
         "01\",\"n\":{\"y\":3}}]}",
         "t,host=a v=1,m_x=2 0\nt,host=a n_y=3 86400\n",
         ""},
        {{.table = "t"},
         "{\"h\":{\"time\":[\"2026-01-31\",\"2026-02-01\"],\"t\":[1,2]}}",
         "",
         "an array of times"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, refuses_names_that_match_nothing)
{
    static const char *const paths[] = {"dev.id", "dev.fw"};
    static const struct example examples[] = {
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"hots\":\"a\",\"v\":1}",
         "",
         "end 0: --tags: found no value named \"host\""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"host\":{\"id\":\"a\"},\"v\":1}",
         "",
         "end 0: --tags"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"fields\":{\"v\":1}}",
         "",
         "end 0: --tags"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"host\":null,\"v\":1}",
         "t v=1 0\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"fields\":{\"host\":\"a\",\"v\":1}}",
         "t,host=a v=1 0\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"table\":\"t\",\"fields\":{\"v\":1}}",
         "t v=1i 0\n",
         ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"time\":\"soon\",\"host\":\"a\"}",
         "",
         "bad 1: invalid timestamp"},
        {{.table = "t", .omitted = spare, .omitted_count = 1},
         "{\"time\":\"2026-01-31\",\"v\":1}",
         "",
         "end 0: --omit: found nothing named \"a\""},
        {{.table = "t", .tags = paths, .tag_count = 1, .omitted = paths + 1, .omitted_count = 1},
         "{\"time\":\"2026-01-31\",\"dev\":{\"id\":\"a\",\"fw\":2,\"v\":1}}",
         "t,dev_id=a dev_v=1 0\n",
         "=omitted  \"dev_fw\""},
        {{.table = "t", .tags = paths, .tag_count = 1},
         "{\"time\":\"2026-01-31\",\"v\":1,\"dev\":{\"id\":\"a\"},\"e\":[{\"ts\":1769817660,\"c\":"
         "3}]}",
         "t,dev_id=a v=1 0\nt,dev_id=a c=3 60\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, names_a_remedy_that_works)
{
    static const struct example examples[] = {
        {{.table = "copy"}, "name,tags,time,v\nt,,2026-01-31,1\n", "", "--table does not apply"},
        {{.table = "t"},
         "Year,Day,MST,sun\n2026,31,950,10.1123\n2026,31,951,10.1124\n",
         "",
         "--time A,B,C"},
        {{.table = "t"}, "time|a\n2026-01-31|1\n", "", "replace the delimiter"},
        {{.table = "t", .time = "at", .zone = "UTC"},
         "at,v\nSat Jan 31 00:01:00 CET 2026,1\n",
         "",
         "--time-format reads other forms"},
        {{.table = "t", .time = "at", .time_format = "%* %b %d %H:%M:%S %* %Y", .zone = "UTC"},
         "at,v\nSat Jan 31 00:01:00 CET 2026,1\n",
         "t v=1 60\n",
         ""},
        {{.table = "t", .zone = "UTC"},
         "n;time;v\na;2026-01-31;1\n$RT_COUNT$;5;\n",
         "t n=\"a\",v=1 0\n",
         "the rows before it have dates"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft, warns_of_a_name_that_the_rest_of_a_text_may_have)
{
    const struct intake_options options = {.table = "t", .tags = host, .tag_count = 1};
    struct slice text =
        slice_from_text("{\"time\":1769817600,\"v\":1}\n{\"time\":1769817601,\"v\":2}\n");
    struct site site = {0};

    read_texts(&site, &options, true, &text, 1, 30);
    cr_expect_str_eq((char *)site.stored.data, "t v=1 0\nt v=2 1\n");
    cr_expect_str_eq((char *)site.said.data,
                     "note 1: --tags: found no value named \"host\" so far\n"
                     "end 0: --tags: found no value named \"host\"\n");
    site_fini(&site);
}
