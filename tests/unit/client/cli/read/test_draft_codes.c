/* Columns whose values have leading zeros. */
#include "tests/unit/client/cli/read/site_fake.h"

Test(draft_codes, a_new_field_does_not_drop_leading_zeros)
{
    static const struct example examples[] = {
        {{.table = "t"}, "time,id\n2026-01-31,007\n", "", "\"id\" has values with leading zeros"},
        {{.table = "t"}, "time,id\n2026-01-31,7\n2026-02-01,0042\n", "", "with leading zeros"},
        {{.table = "t"}, "time,id:string\n2026-01-31,007\n", "t id=\"007\" 0\n", ""},
        {{.table = "t"}, "time,id:float\n2026-01-31,007\n", "t id=7 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(draft_codes, padded_readings_stay_numbers)
{
    static const struct example examples[] = {
        {{.table = "old"}, "time,f\n2026-01-31,007\n", "old f=7 0\n", "keeps zeros"},
        {{.table = "t"}, "time,month\n2026-01-31,01\n", "t month=1 0\n", "keeps zeros"},
        {{.table = "t"},
         "time,v\n2026-01-31,007\n2026-02-01,7.5\n",
         "t v=7 0\nt v=7.5 86400\n",
         "keeps zeros"},
    };

    check(examples, sizeof examples / sizeof *examples);
}
