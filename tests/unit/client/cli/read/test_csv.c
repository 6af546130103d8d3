/* Records of a CSV text that may be rows, or lines to skip. */
#include "tests/unit/client/cli/read/site_fake.h"

#define ROWS   "2026-01-31,1\n2026-02-01,2\n2026-02-02,3\n2026-02-03,4\n"
#define STORED "t v=1 0\nt v=2 86400\nt v=3 172800\nt v=4 259200\n"

Test(csv, rows_above_the_header_are_not_taken_for_a_preamble)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "Tag,w\n2026-01-01,8\n2026-01-02,9\nMeter 2\nTag,v\n" ROWS,
         STORED,
         "bad 3: no valid header precedes this row"},
        {{.table = "t"},
         "Tag,w\n2026-01-01,8\n2026-01-02,9\nMeter 2\nTag,v,x\n"
         "2026-01-31,1,1\n2026-02-01,2,1\n2026-02-02,3,1\n",
         "t v=1,x=1 0\nt v=2,x=1 86400\nt v=3,x=1 172800\n",
         "bad 3: no valid header precedes this row"},
        {{.table = "t"},
         "From,2026-01-31\nTo,2026-02-03\nMeter,4711\nTag,v\n" ROWS,
         STORED,
         "note 4: this line is the header"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(csv, a_short_record_with_a_time_is_no_comment)
{
    static const struct example examples[] = {
        {{.table = "t", .zone = "UTC"},
         "id:tag;time;a;b\n# 3;2026-01-31;1\n#;2026-01-31;2\n# 4;2026-01-31;3;4\n",
         "t,id=#\\ 3 a=1 0\nt,id=# a=2 0\nt,id=#\\ 4 a=3,b=4 0\n",
         ""},
        {{.table = "t"},
         "id:tag,time,a\nx,2026-01-31,1\n# version, 3\n",
         "t,id=x a=1 0\n",
         "treated as a comment"},
    };

    check(examples, sizeof examples / sizeof *examples);
}
