/* The lists of tags that InfluxDB 1.x prints. */
#include "tests/unit/client/cli/read/site_fake.h"

#define HEADER    "name,tags,time,v\n"
#define ROW(tags) "m,\"" tags "\",1769817600000000000,1\n"

Test(csv_tags, splits_no_value_at_its_comma)
{
    static const char *const names[] = {"a", "k"};
    static const struct example examples[] = {
        {{0}, HEADER ROW("a=x,y,k=1, 2,"), "m,a=x\\,y,k=1\\,\\ 2\\, v=1 0\n", ""},
        {{0}, HEADER ROW("a=x\\,b\\=c,k=1"), "m,a=x\\,b\\=c,k=1 v=1 0\n", ""},
        {{0}, HEADER ROW("k=a,b=c"), "", "list all tags with --tags"},
        {{0}, HEADER ROW("a=x,b=c,k=1") ROW("a=y,k=1"), "", "list all tags with --tags"},
        {{.tags = names, .tag_count = 2},
         HEADER ROW("a=x,b=c,k=1") ROW("a=y,k=1"),
         "m,a=x\\,b\\=c,k=1 v=1 0\nm,a=y,k=1 v=1 0\n",
         ""},
        {{.tags = names, .tag_count = 1},
         HEADER ROW("a=x,k=1") ROW("a=y,k=1"),
         "m,a=x,k=1 v=1 0\nm,a=y,k=1 v=1 0\n",
         ""},
        {{0}, HEADER ROW("a=x") "n,b=y,1769817600000000000,1\n", "m,a=x v=1 0\nn,b=y v=1 0\n", ""},
        {{0}, HEADER ROW("x,a=1"), "", "expected TAG=VALUE"},
    };

    check(examples, sizeof examples / sizeof *examples);
}
