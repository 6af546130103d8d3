/* Rows that are narrower or wider than their header. */
#include "tests/unit/client/cli/read/site_fake.h"

#define ONE   "2026-01-31T00:01Z"
#define TWO   "2026-01-31T00:02Z"
#define THREE "2026-01-31T00:03Z"

Test(csv_width, reads_short_rows_that_are_usual)
{
    static const char *const last[] = {"b"};
    static const struct example examples[] = {
        {{.table = "t"},
         "time,a,b\n" ONE ",1\n" TWO ",2.5,3\n" THREE ",4\n",
         "t a=1 60\nt a=2.5,b=3 120\nt a=4 180\n",
         ""},
        {{.table = "t"},
         "s,at,a,b\n#1," ONE "\n#2," TWO "\nz," THREE ",1,on\n",
         "t s=\"#1\" 60\nt s=\"#2\" 120\nt s=\"z\",a=1,b=\"on\" 180\n",
         ""},
        {{.table = "t"},
         "s,at,a\nz," ONE ",1\nx," TWO "\ny," THREE "\n",
         "t s=\"z\",a=1 60\nt s=\"x\" 120\nt s=\"y\" 180\n",
         ""},
        {{.table = "t", .omitted = last, .omitted_count = 1},
         "time,a,b\n" ONE ",1\n",
         "t a=1 60\n",
         ""},
        {{.table = "t", .decimal = '.'},
         "time,a,b\n" ONE ",1\n" TWO ",2\n" THREE ",3,4\n",
         "t a=1 60\nt a=2 120\nt a=3,b=4 180\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(csv_width, notices_a_truncated_line)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,a,b\n" ONE ",1.5,2\n" TWO ",3\n",
         "t a=1.5,b=2 60\n",
         "bad 3: the row has fewer"},
        {{.table = "t"},
         "time,a,b\n" ONE ",1\n" TWO ",2.5,3\n",
         "t a=2.5,b=3 120\n",
         "bad 2: the row has fewer"},
        {{.table = "t"},
         "time,a,b\n" ONE ",1\n" TWO ",2\n" THREE ",3.5,4\n2026-01-31T00:04Z,5",
         "t a=1 60\nt a=2 120\nt a=3.5,b=4 180\n",
         "bad 5: the last line"},
        {{.table = "t"},
         "time,a:float,b:float\n" ONE ",1\n" TWO ",2\n" THREE ",3.5,4\n",
         "t a=3.5,b=4 180\n",
         "bad 3: the row has fewer"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(csv_width, ignores_the_same_surplus_in_all_rows)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,a,b\n" ONE ",1,2,\n" TWO ",3.5,,\n\nThe end\n",
         "t a=1,b=2 60\nt a=3.5 120\n",
         "lines without times"},
        {{.table = "t"}, "time;a;b\n" ONE ";1;2;\n", "t a=1,b=2 60\n", ""},
        {{.table = "t", .decimal = '.'}, "time,a,b\n" ONE ",1,2,\n", "t a=1,b=2 60\n", ""},
        {{.table = "t"},
         "time,a,b,\n" ONE ",1,2,\n" TWO ",3,4\n",
         "t a=1,b=2 60\nt a=3,b=4 120\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(csv_width, compares_longer_rows_with_the_short_ones)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,t,h,note\n" ONE ",21,5,40.5\n" TWO ",22,41.5\n" THREE ",22,42.5\n",
         "",
         "in column 3"},
        {{.table = "t"},
         "time,p,q,note\n" ONE ",999.5,8\n" TWO ",998.5,8\n" THREE ",1,234.5,7\n",
         "",
         "in column 2"},
        {{.table = "t"},
         "time,s,v,note\n" ONE ",Smith,J,4\n" TWO ",Doe,5\n" THREE ",Roe,6\n",
         "",
         "in column 3"},
        {{.table = "t"},
         "time,t,h,note\n" ONE ",21,5,40\n" TWO ",22,41\n" THREE ",22,1,42\n",
         "",
         "end 0: line 2: the rows are not as wide"},
        {{.table = "t"},
         "time,s,v,note\n" ONE ",Doe,4,ok\n" TWO ",Doe,5.5\n" THREE ",Roe,6.5\n",
         "t s=\"Doe\",v=4,note=\"ok\" 60\nt s=\"Doe\",v=5.5 120\nt s=\"Roe\",v=6.5 180\n",
         ""},
        {{.table = "t", .decimal = '.'},
         "time,t,h,n\n" ONE ",21,5,40.5\n" TWO ",22,41.5\n" THREE ",22,42.5\n",
         "t t=21,h=5,n=40.5 60\nt t=22,h=41.5 120\nt t=22,h=42.5 180\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(csv_width, stores_no_cell_under_another_title)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,a,b\n" ONE ",21,5,\n" TWO ",22,\n",
         "t a=22 120\n",
         "bad 2: the row has more"},
        {{.table = "t"},
         "time,a,b,c,d\n" ONE ",21,5,9,25,,\n" TWO ",22,9,5,,\n",
         "",
         "bad 3: the row has more"},
        {{.table = "t"},
         "time,a,b\n" ONE ",21,5,\n" TWO ",22,5,\n",
         "",
         "end 0: line 2: the rows are not as wide"},
        {{.table = "t"},
         "time,a,b\n" ONE ",21\n" TWO ",22\n" THREE ",22,5\n",
         "",
         "--decimal point"},
        {{.table = "t"},
         "time,who,v\n" ONE ",Smith, John,\n",
         "",
         "bad 2: \"Smith, John\" may be one value"},
        {{.table = "t"},
         "time,Temp, C,Hum\n" ONE ",21.5,40\n" TWO ",22.5,41\n",
         "",
         "end 0: all rows have fewer"},
        {{.table = "t"},
         "time,a,b\n" ONE ",x\n" TWO ",y\n" THREE ",u,v,1.5\n",
         "",
         "end 0: line 4: the row has more"},
    };

    check(examples, sizeof examples / sizeof *examples);
}
