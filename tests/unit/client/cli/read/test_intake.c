/* Rows that are printed and read again, and texts from other programs. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/cli_row.h"
#include "client/cli/read/intake.h"
#include "storage/text/zone.h"
#include "tests/support/seed.h"
#include "tests/unit/client/cli/read/site_fake.h"

enum { ROWS = 300, FIELDS = 8, TAGS = 4, TEXT_MAX = 24 };

/* Bytes that formats treat in their own ways, and any others. */
static struct slice random_text(uint64_t *chance, size_t least, char buffer[TEXT_MAX])
{
    static const char hostile[] = "\",:\n\r\\{}[] \t=#'a\x7f\xc3\xa9";
    size_t size = least + seed_below(chance, TEXT_MAX - least);

    for (size_t i = 0; i < size; i++)
        buffer[i] = seed_below(chance, 4) > 0 ? hostile[seed_below(chance, sizeof hostile)]
                                              : (char)seed_below(chance, 256);
    return (struct slice){buffer, size};
}

static uint64_t random_bits(uint64_t *chance)
{
    static const uint64_t special[] = {
        0,           UINT64_C(1) << 63, 0x7ff0000000000000, 0xfff0000000000000,
        1,           UINT64_MAX,        0x7ff8000000000000, 0x7ff8000000000001,
        1 << 24 | 1, INT64_MAX,         0x4340000000000001, 0x3ff0000000000000};

    return seed_below(chance, 2) == 0 ? special[seed_below(chance, 12)] : seed_next(chance);
}

struct table {
    struct cli_row_field fields[FIELDS];
    struct slice tags[TAGS];
    char buffer[FIELDS + TAGS][TEXT_MAX];
};

/* Names are different: they begin with their numbers. */
static void make_table(struct table *table, uint64_t *chance)
{
    for (uint32_t i = 0; i < FIELDS + TAGS; i++) {
        struct slice name = random_text(chance, 1, table->buffer[i]);

        table->buffer[i][0] = (char)('0' + i);
        if (i < FIELDS)
            table->fields[i] = (struct cli_row_field){name, FIELD_FLOAT + i % 5};
        else
            table->tags[i - FIELDS] = name;
    }
}

struct written {
    struct tag tags[TAGS];
    struct cli_row_cell cells[FIELDS];
    char buffer[TAGS + FIELDS][TEXT_MAX];
    uint32_t tag_count, cell_count;
    int64_t time_ns;
};

static void make_row(struct written *row, const struct table *table, uint64_t *chance)
{
    row->tag_count = row->cell_count = 0;
    for (uint32_t i = 0; i < TAGS; i++)
        if (seed_below(chance, 2) == 0)
            row->tags[row->tag_count++] =
                (struct tag){table->tags[i], random_text(chance, 1, row->buffer[i])};
    for (uint32_t i = 0; i < FIELDS; i++) {
        struct cli_row_cell *cell = &row->cells[row->cell_count];

        if (i > 0 && seed_below(chance, 2) == 0)
            continue;
        *cell = (struct cli_row_cell){.field = i, .bits = random_bits(chance)};
        if (table->fields[i].type == FIELD_BOOL)
            cell->bits &= 1;
        if (table->fields[i].type == FIELD_STRING)
            cell->text = random_text(chance, 0, row->buffer[TAGS + i]);
        row->cell_count++;
    }
    row->time_ns = (int64_t)random_bits(chance);
}

static void assert_row(const struct line *line, const struct table *table,
                       const struct written *row)
{
    uint32_t found = 0;

    cr_assert_eq(line->time_ns, row->time_ns);
    cr_assert_eq(line->tag_count, row->tag_count);
    for (uint32_t i = 0; i < row->tag_count; i++) {
        cr_assert(slice_equal(line->tags[i].name, row->tags[i].name));
        cr_assert(slice_equal(line->tags[i].value, row->tags[i].value));
    }
    cr_assert_eq(line->field_count, row->cell_count);
    for (uint32_t i = 0; i < line->field_count; i++) {
        const struct line_field *field = &line->fields[i];

        for (uint32_t own = 0; own < row->cell_count; own++) {
            if (!slice_equal(field->name, table->fields[row->cells[own].field].name))
                continue;
            found++;
            cr_assert_eq(field->type, table->fields[row->cells[own].field].type);
            if (field->type == FIELD_STRING)
                cr_assert(slice_equal(field->text, row->cells[own].text));
            else
                cr_assert_eq(field->bits, row->cells[own].bits, "%d: %llx not %llx",
                             (int)field->type, (unsigned long long)field->bits,
                             (unsigned long long)row->cells[own].bits);
        }
    }
    cr_assert_eq(found, line->field_count);
}

static void read_text(struct site *site, const struct intake_options *options, bool json,
                      struct slice text, size_t step)
{
    read_texts(site, options, json, &text, 1, step);
}

/* ---- Our own texts ------------------------------------------------------------------------- */

struct expected {
    const struct table *table;
    const struct written *next; /* The row that has to come. */
};

static void take_expected(void *ctx, const struct line *row)
{
    struct expected *expected = ctx;

    assert_row(row, expected->table, expected->next++);
}

static void print_and_read(enum cli_row_format format, uint64_t *chance)
{
    static struct table table;
    static struct written rows[ROWS];
    bool json = format == CLI_ROW_JSONL;
    struct intake_options options = {
        .table = "t", .keeps_last = true, .encoding = json ? ENCODING_UTF8 : ENCODING_BYTES};
    struct expected expected = {&table, rows};
    struct site site = {.take = take_expected, .ctx = &expected};
    struct cli_row_printer printer = {.format = format, .tabs = seed_below(chance, 2) == 0};
    char *text;
    size_t size;

    printer.out = open_memstream(&text, &size);
    make_table(&table, chance);
    cr_assert(cli_row_fields(&printer, table.fields, FIELDS));
    for (uint32_t i = 0; i < ROWS; i++) {
        make_row(&rows[i], &table, chance);
        cr_assert(cli_row_series(
            &printer, &(struct cli_row_series){slice_from_text("d"), slice_from_text("t"),
                                               rows[i].tags, rows[i].tag_count}));
        cr_assert(cli_row_print(&printer, rows[i].time_ns, rows[i].cells, rows[i].cell_count));
    }
    (void)fclose(printer.out);
    read_text(&site, &options, json, (struct slice){text, size}, 1 + seed_below(chance, 50));
    cr_assert_eq(expected.next, rows + ROWS, "%.400s", site.said.data);
    site_fini(&site);
    cli_row_fini(&printer);
    free(text);
}

Test(intake, brings_every_csv_back_to_the_bit)
{
    uint64_t chance = seed_of_run("intake csv");

    for (int i = 0; i < 20; i++)
        print_and_read(CLI_ROW_CSV, &chance);
}

Test(intake, brings_every_json_back_to_the_bit)
{
    uint64_t chance = seed_of_run("intake jsonl");

    for (int i = 0; i < 20; i++)
        print_and_read(CLI_ROW_JSONL, &chance);
}

/* ---- Others' texts ------------------------------------------------------------------------- */

#define ROW(fields) "{\"time\":\"2026-01-31\",\"table\":\"t\",\"fields\":" fields "}\n"

static const char *const host[] = {"host"};

Test(intake, takes_csv_as_spreadsheets_save_it)
{
    static const struct example examples[] = {
        {{.table = "t", .tags = host, .tag_count = 1, .zone = "UTC"},
         "Host;v;ok;TIME;\r\na;\"20,5\";TRUE;2026-01-31;\r\n;;;;\r\n\r\n",
         "t,host=a v=20.5,ok=true 0\n",
         ""},
        {{.table = "t"},
         "v\tTime\r1\t2026-01-31\r2\t2026-01-31 00:01\r",
         "t v=1 0\nt v=2 60\n",
         ""},
        {{.table = "t"},
         "Report\nDate,2026-01-31\n\ntime,v\n2026-01-31,1\n",
         "t v=1 0\n",
         "note 4: this line is the header"},
        {{.table = "t"},
         "time, h:tag, n:integer\n2026-01-31, \"a,b\", 1450.0\n",
         "t,h=a\\,b n=1450i 0\n",
         ""},
        {{.table = "t"},
         "time,s:string\n2026-01-31, 5\" \n2026-01-31 00:01,\"\"\n",
         "t s=\" 5\\\" \" 0\nt s=\"\" 60\n",
         ""},
        {{.table = "old"},
         "time,host,n,f,s\n2026-01-31,7,9007199254740993.000000,1,007\n",
         "old,host=7 n=9007199254740993i,f=1,s=\"007\" 0\n",
         ""},
        {{.table = "old"},
         "time,host,s:string\n2026-01-31,7,007\n",
         "old,host=7 s=\"007\" 0\n",
         "=host   tag"},
        {{.table = "t"},
         "time,ip\n2026-01-31,192.168.100.200\n",
         "t ip=\"192.168.100.200\" 0\n",
         "=ip     string"},
        {{.table = "old"},
         "time,n\n2026-01-31,1.45E+03\n2026-01-31 00:01,1.5\n",
         "old n=1450i 0\nold n_float=1.5 60\n",
         "note 3: column \"n\": \"1.5\" is not a valid integer"},
        {{.table = "t", .zone = "UTC"},
         "Date;Time;v\n31.01.2026;0:01;1.234,5\n",
         "t v=1234.5 60\n",
         ""},
        {{.table = "t", .time = "Zeit", .zone = "UTC"},
         "Zeit;v\n1769817660;1\n1769817720000;2\n",
         "t v=1 60\nt v=2 120\n",
         ""},
        {{.table = "old"},
         "time,time::tag,host::tag,host\n2026-01-31,a,b,c\n",
         "old,time=a,host=b host=\"c\" 0\n",
         ""},
        {{.table = "t"},
         "time,v\n2026-01-31,n/a\n2026-01-31 00:01,2\n",
         "t v=2 60\n",
         "\"n/a\" and similar values"},
        {{.table = "t"},
         "time,v\n2026-01-31,#DIV/0!\n2026-01-31 00:01,2\n",
         "t v_string=\"#DIV/0!\" 0\nt v=2 60\n",
         "note 2: column \"v\""},
        {{.table = "t"}, ",time,v\n0,2026-01-31,1\n", "t v=1 0\n", "=omitted  \"\""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, keeps_numbers_apart_from_booleans_and_skips_row_names)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,true\n2026-01-31 00:01,false\n2026-01-31 00:02,0.0\n",
         "t v_boolean=true 0\nt v_boolean=false 60\nt v=0 120\n",
         "such values are kept in \"v_boolean\""},
        {{.table = "t"},
         "time,v\n2026-01-31,true\n\ftime,v\n2026-01-31 00:01,1\n",
         "t v=true 0\nt v_float=1 60\n",
         "\"1\" is not a valid boolean"},
        {{.table = "t"},
         "\"v\",\"date\"\n\"1\",7,\"2026-01-31\"\n\"2\",8,\"2026-01-31 00:01\"\n",
         "t v=7 0\nt v=8 60\n",
         ""},
        {{.table = "t"}, "time,on:boolean\n2026-01-31,1\n", "t on=true 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, guesses_nothing_in_silence)
{
    static const struct example examples[] = {
        {{.table = "t", .zone = "UTC"},
         "time;v\n2026-01-31;1,034\n",
         "",
         "lost 2: column \"v\": \"1,034\" may have"},
        {{.table = "t", .decimal = '.', .zone = "UTC"},
         "time;v\n2026-01-31;1,234\n",
         "t v=1234 0\n",
         ""},
        {{.table = "t", .zone = "UTC"},
         "time;v\n2026-01-31;1.234\n2026-01-31 00:01;0,5\n",
         "t v=1234 0\nt v=0.5 60\n",
         "with a decimal comma"},
        {{.table = "t", .zone = "UTC"}, "time;v\n2026-01-31;1.125\n", "", "or --decimal point"},
        {{.table = "t", .zone = "UTC"},
         "time;a;b;c\n2026-01-31;1.234;0,5;0.5\n",
         "t b=0.5,c=0.5 0\n",
         "--decimal"},
        {{.table = "t", .zone = "UTC"}, "time,v\n01/02/2026,1\n", "", "--dates dmy"},
        {{.table = "t", .zone = "UTC"},
         "time,v\n01/02/2026,1\n31/01/2026,2\n",
         "t v=1 86400\nt v=2 0\n",
         "=day first"},
        {{.table = "t"}, "time,v\n1.76982E+18,1\n", "", "rounds long numbers"},
        {{.table = "t"}, "\"time\",\"s:string\"\n\"2026-01-31\",\"\"\n", "", "or a missing value"},
        {{.table = "t", .zone = "UTC"}, "time;v\n2026-01-31;1 234,125\n", "t v=1234.125 0\n", ""},
        {{.table = "t"}, "time,v\n4605.5,1\n", "", "--precision"},
        {{.table = "t", .unit_ns = 1},
         "time,v\n1769817600,1\n",
         "t v=1 -1769817599\n",
         "like --precision s"},
        {{.table = "t"},
         "time,id,v\n2026-01-31,1,5\n2026-01-31,2,5\n",
         "",
         "end 0: line 3: the row has the same timestamp as line 2"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "time,host,v\n2026-01-31,a,1\n2026-01-31,a,2\n",
         "",
         "end 0: line 3: the row has the same timestamp as line 2"},
        {{.table = "t"}, "time,host\n2026-01-31,a\n", "t host=\"a\" 0\n", "=host   string"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, refuses_csv_that_does_not_fit_its_header)
{
    static const struct example examples[] = {
        {{.table = "t"}, "2026-01-31,1\n", "", "--time"},
        {{0}, "time,v\n", "", "--table"},
        {{.table = "t", .tags = host, .tag_count = 1}, "time,hots\n", "", "no column \"host\""},
        {{.table = "t"}, "time,a:tag,v:flaot\n2026-01-31,a,1\n", "", "bad 2: no valid header"},
        {{.table = "t"}, "time,v,v\n2026-01-31,1,2\n", "t v=1,v_3=2 0\n", "--omit 3"},
        {{.table = "t"}, "time,a,b\n2026-01-31,1\n", "", "fewer columns"},
        {{.table = "t"}, "time,a\n2026-01-31,1,5\n", "", "more columns"},
        {{.table = "t"}, "time,a:float\n2026-01-31,\n", "", "no field values"},
        {{.table = "t"},
         "time,a:boolean\n2026-01-31,2\n",
         "t a_float=2 0\n",
         "not a valid boolean"},
        {{.table = "t"}, "time,a\n2026-01-31,\"x\"y\n", "", "after a closing quote"},
        {{.table = "t"},
         "time,v\n2026-01-31,\"1\n2026-01-31 00:01,\"2\"\n",
         "t v=2 60\n",
         "bad 2: a quote is not closed"},
        {{.table = "t"},
         "time,s:string\n2026-01-31,a\nsoon,time\n2026-01-31 00:01,b\n",
         "t s=\"a\" 0\nt s=\"b\" 60\n",
         "bad 3: invalid timestamp \"soon\""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, takes_csv_of_influxdb)
{
    static const struct example examples[] = {
        {{0},
         "#group,false,false,true,false,false,true,true,true\n"
         "#datatype,string,long,dateTime:RFC3339,dateTime:RFC3339,long,string,string,string\n"
         "#default,_result,,,,,,,z\n"
         ",result,table,_start,_time,_value,_field,_measurement,h\n"
         ",,0,2026-01-31,2026-01-31 00:01,3,n,m,\n"
         "\n"
         "#datatype,string,long,dateTime:RFC3339,string,string,unsignedLong\n"
         "#group,false,false,false,true,true,false\n"
         ",result,table,_time,_measurement,h,u\n"
         ",,1,2026-01-31,m,a,4\n"
         "\n"
         "#datatype,string,string\n"
         ",error,reference\n"
         ",out of memory,\n",
         "m,h=z n=3i 60\nm,h=a u=4u 0\n",
         "error: out of memory"},
        {{0},
         ",result,table,_time,_value,_field,_measurement,id\n,_result,0,2026-01-31,1,v,m,7\n",
         "m,id=7 v=1 0\n",
         ""},
        {{0},
         "#datatype measurement,tag,long,ignored,dateTime\nm,h,n,x,at\ncpu,a,1,y,2026-01-31\n",
         "cpu,h=a n=1i 0\n",
         ""},
        {{.table = "t"}, "#timezone +0100\ntime,v\n2026-01-31,1\n", "", "--zone"},
        {{0},
         "name,tags,time,v\nm,\"a=x\\ y,b=,c=1\",1769817600000000000,1\n",
         "m,a=x\\ y,c=1 v=1 0\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, removes_only_the_formula_escapes_that_an_export_has_added)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,\"'=h:tag\",s:string\n\"2026-01-31T00:00:00Z\",\"'-1\",\"''=a,b\"\n",
         "t,\\=h=-1 s=\"'=a,b\" 0\n",
         ""},
        {{.table = "old"},
         "time,host,s\n\"2026-01-31T00:00:00Z\",\"'@a\",\"\"\n2026-01-31T00:01:00Z,b,c\n",
         "old,host=@a s=\"\" 0\nold,host=b s=\"c\" 60\n",
         ""},
        /* As release 0.4.0 exports the texts '=1 and '=a,b. */
        {{.table = "t"},
         "time,'=a:string,b:string\n2026-01-31T00:00:00Z,'=1,\"'=a,b\"\n",
         "t '\\=a=\"'=1\",b=\"'=a,b\" 0\n",
         ""},
        {{.table = "t"},
         "\"time\",\"'=a:string\"\n\"2026-01-31T00:00:00Z\",\"'=1\"\n",
         "t '\\=a=\"'=1\" 0\n",
         ""},
        {{.table = "t"}, "time,a:string\n\"2026-01-31 00:00:00\",\"'=1\"\n", "t a=\"'=1\" 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

#define TOA5_START                                                                    \
    "\"TOA5\",\"mast\",\"CR300\",\"77\",\"CR300.Std.10\",\"CPU:wind.CR300\",\"512\"," \
    "\"Hourly\"\r\n"
#define TOA5_HEADER                                                                   \
    "\"TIMESTAMP\",\"RECORD\",\"Air\",\"Gust(1)\"\r\n\"TS\",\"RN\",\"\xc2\xb0\",\"m/" \
    "s\"\r\n\"\",\"\",\"Avg\",\"Max\"\r\n"

Test(intake, takes_files_of_campbell_loggers)
{
    static const struct example examples[] = {
        {{0},
         TOA5_START TOA5_HEADER "\"2026-01-31 00:00:00\",1,3.5,6\r\n",
         "Hourly,station=mast RECORD=1,Air=3.5,Gust(1)=6 0\n",
         "=zone UTC, like this machine"},
        {{.table = "t"},
         TOA5_START TOA5_HEADER
         "\"2026-01-30 24:00:00\",1,\"NAN\",\"-INF\"\r\n" TOA5_START TOA5_HEADER
         "\"2026-01-31 00:01:00.5\",2,1.125,0\r\n",
         "t RECORD=1 0\nt RECORD=2,Air=1.125,Gust(1)=0 60\n",
         "failed measurements"},
        {{.table = "t"},
         TOA5_HEADER "\"2026-01-31 00:00:00\",1,3.5,6\r\n",
         "t RECORD=1,Air=3.5,Gust(1)=6 0\n",
         ""},
        {{.zone = "UTC"},
         "TOA5;m;CR6;1;os;p;1;Day\nTIMESTAMP;Air\nTS;\xb0\n;Avg\n31.01.2026 00:00;3,5\n",
         "Day,station=m Air=3.5 0\n",
         "Windows-1252"},
        {{.table = "t"}, "TS,v\n2026-01-31,1\n", "t v=1 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

#define HOBO_HEADER "\"#\",\"Date Time, GMT+01:00\",\"T\"\n"

Test(intake, takes_files_of_hobo_loggers)
{
    static const struct example examples[] = {
        {{0},
         "\"Plot Title: cellar \"\r\n\"#\",\"Date Time, "
         "GMT-01:00\",\"\xb0\",\"Stopped\"\r\n1,01/30/26 11:00:00 PM,8.5,\r\n2,01/31/26 12:00:00 "
         "AM,9\r\n3,01/31/26 12:00:00 PM,,Logged\r\n",
         "cellar \xc2\xb0=8.5 0\ncellar \xc2\xb0=9 3600\ncellar Stopped=\"Logged\" 46800\n",
         "Windows-1252"},
        {{.path = "in/well.2.csv.gz"},
         "#,Date,\"Time, GMT+05:30\",T\n1,2026-01-31,5:30:00 a.m.,1\n",
         "well.2 T=1 0\n",
         "=table    well.2"},
        {{.table = "t"},
         "#;Datum Zeit, GMT+01:00;T\n1;01.02.2026 01:00:00;1,5\n",
         "t T=1.5 86400\n",
         "=zone +01:00 from the title"},
        {{.table = "t"},
         "Serial Number:7\nDate Time - GMT +02:00,T\n2026-01-31 02:00:00,1\n",
         "t T=1 0\n",
         "this line is the header"},
        {{.table = "t"},
         "#,Date-Time (EST),T\n1,01/30/2026 19:00:00,1\n#,Date-Time (EST),Started\n1,01/30/2026 "
         "19:01:00,Logged\n",
         "t T=1 0\nt Started=\"Logged\" 60\n",
         "=month first"},
        {{.table = "t"}, "#,Date-Time (CST/CDT),T\n1,01/31/2026 00:00:00,1\n", "", "with --zone"},
        {{.table = "t"}, "#,Date-Time (IST),T\n1,01/31/2026 00:00:00,1\n", "", "with --zone"},
        {{0}, HOBO_HEADER "1,01/31/26 01:00:00,1\n", "", "--table"},
        /* Each date is valid in every order. Only one of them has the rows an hour apart. */
        {{.table = "t"},
         HOBO_HEADER "1,02/01/26 23:00,1\n2,02/02/26 00:00,2\n",
         "t T=1 165600\nt T=2 169200\n",
         "=month first"},
        {{.table = "t"},
         HOBO_HEADER "1,01/02/26 23:00,1\n2,02/02/26 00:00,2\n",
         "t T=1 165600\nt T=2 169200\n",
         "=day first"},
        {{.table = "t"},
         HOBO_HEADER "1,26/02/01 23:00,1\n2,26/02/02 00:00,2\n",
         "t T=1 165600\nt T=2 169200\n",
         "=year first"},
        {{.table = "t"}, HOBO_HEADER "1,03/04/26 01:00,1\n2,03/04/26 02:00,2\n", "", "--dates dmy"},
        {{.table = "t"}, HOBO_HEADER "1,15.03.26 01:00,1\n", "", "--dates dmy"},
        {{.table = "t"}, HOBO_HEADER "1,03/04/26 01:00,1\n2,03/06/26 01:00,2\n", "", "--dates dmy"},
        {{.table = "t"}, HOBO_HEADER "1,02/02/2026 01:00,1\n", "t T=1 172800\n", ""},
        {{.table = "t", .dates = CALENDAR_DMY},
         HOBO_HEADER "1,01/02/26 01:00,1\n",
         "t T=1 86400\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, takes_the_offset_from_the_title_of_the_time_column)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "Time (UTC+1),v\n2026-01-31 01:00,1\n2026-01-31 00:01Z,2\n",
         "t v=1 0\nt v=2 60\n",
         ""},
        {{.table = "t"}, "{\"time_utc-03:30\":\"2026-01-30 20:30\",\"v\":1}", "t v=1 0\n", ""},
        {{.table = "t",
          .parts = host,
          .part_count = 1,
          .time = " GMT+02",
          .time_title = "At, GMT+02"},
         "\"At, GMT+02\",v\n2026-01-31 02:00,1\n",
         "t v=1 0\n",
         ""},
        {{.table = "t", .zone = "UTC"}, "Time (UTC+1),v\n2026-01-31,1\n", "", "--zone contradicts"},
        {{.table = "t", .zone = "+00:00"}, "Time (UTC+1),v\n2026-01-31,1\n", "t v=1 0\n", ""},
        {{.table = "t", .zone = "UTC"}, "Time (UTC),v\n2026-01-31,1\n", "t v=1 0\n", ""},
        {{.table = "t"}, "Time (CET),v\n2026-01-31,1\n", "", "with --zone"},
        {{.table = "t"}, "Time (CET),v\n2026-01-31T01:00+01:00,1\n", "t v=1 0\n", ""},
        {{.table = "t"}, "Time (UTC+1):float,date\n1,2026-01-31\n", "t Time\\ (UTC+1)=1 0\n", ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

/* `rows` are like "a0230 b0200": a series, and a local time on the night when Berlin's clocks go
 * back. `wanted` has minutes since midnight UTC for the rows that are stored. */
static void check_autumn(const char *rows, const char *wanted)
{
    const struct intake_options options = {.table = "t", .zone = "Europe/Berlin"};
    char text[512] = "time,s:tag,v:float\n", got[128] = "";
    struct site site = {0};

    for (size_t at = 0; at < strlen(rows); at += 6)
        snprintf(text + strlen(text), sizeof text - strlen(text), "2025-10-26 %.2s:%.2s,%c,1\n",
                 rows + at + 1, rows + at + 3, rows[at]);
    read_text(&site, &options, false, slice_from_text(text), 40);
    for (char *at = (char *)site.stored.data; (at = strstr(at, "v=1 ")) != NULL;)
        snprintf(got + strlen(got), sizeof got - strlen(got), "%s%ld", *got ? " " : "",
                 strtol(at + 4, &at, 10) / 60 + 97L * 1440);
    cr_expect_str_eq(got, wanted, "%s => %s\n%s", rows, got, site.said.data);
    cr_expect(strstr((char *)site.said.data, "order of rows") != NULL, "%s", rows);
    site_fini(&site);
}

Test(intake, resolves_the_repeated_hour_by_the_order_of_each_series)
{
    cr_assert_eq(zone_set("Europe/Berlin"), ERR_OK);
    check_autumn("a0130 a0200 a0230 a0200 a0230 a0300", "-30 0 30 60 90 120");
    check_autumn("a0300 a0230 a0200 a0230 a0200 a0130", "120 90 60 30 0 -30");
    check_autumn("a0100 a0200 a0200 a0300", "-60 0 60 120");
    check_autumn("a0100 b0100 a0200 b0200 a0200 b0200", "-60 -60 0 0 60 60");
    check_autumn("a0130 a0230 a0230 b0130 b0230 b0230", "-30 30 90 -30 30 90");
    check_autumn("a0159 a0200 a0200 a0259 a0200", "-1 0 0 59 60"); /* With a duplicate. */
    check_autumn("a0230 a0300", "120");                            /* No row before it. */
    check_autumn("a0000 a0200 a0400", "-120 180");                 /* Too sparse to tell. */
    check_autumn("a0130 a0300 a0230", "-30 120");                  /* Not in order. */
    check_autumn("a0130 a0230 a0220 a0210", "-30 30 80");          /* There is no third pass. */
}

Test(intake, resolves_the_repeated_hour_of_a_file_that_is_sorted_by_local_time)
{
    static const struct example examples[] = {
        {{.table = "t", .zone = "Europe/Berlin"},
         "time,v\n2026-10-25 01:30,1\n2026-10-25 02:00,2\n2026-10-25 02:00,3\n2026-10-25 02:30,4\n"
         "2026-10-25 02:30,4\n2026-10-25 03:00,5\n",
         "t v=1 23067000\nt v=2 23068800\nt v=3 23072400\nt v=4 23070600\nt v=4 23074200\n"
         "t v=5 23076000\n",
         "order of rows"},
        {{.table = "t"}, "time,v\n2026-10-25 02:00,2\n2026-10-25 02:00,3\n", "", "with --zone"},
    };
    const struct intake_options options = {.table = "t", .zone = "Europe/Berlin"};
    struct site site = {0};

    cr_assert_eq(zone_set("Europe/Berlin"), ERR_OK);
    check(examples, sizeof examples / sizeof *examples);
    read_text(&site, &options, false,
              slice_from_text("time,v\n2026-10-25 01:30,0\n2026-10-25 02:00,0\n2026-10-25 02:00,0\n"
                              "2026-10-25 02:30,0\n2026-10-25 02:30,0\n"),
              1 << 20);
    cr_expect(strstr(site.understood, "5 read, 0 replaced, 0 duplicates") != NULL, "%s",
              site.understood);
    site_fini(&site);
}

Test(intake, takes_json_of_others)
{
    static const struct example examples[] = {
        {{0},
         "[\n"
         " {\"fields\" : {\"a\": 1e3, \"b\":-7, \"c\":\"\\ud83d\\ude00\\/}\", \"d\":null},\n"
         "  \"more\":[1,{\"x\":null},\"]\"], \"time\":1769817600, \"table\":\"t\"}\n"
         "]",
         "t a=1000,b=-7i,c=\"😀/}\",more_0=1,more_2=\"]\" 0\n",
         ""},
        {{0},
         "{\"time\":\"2026-01-31\",\"table\":\"old\",\"fields\":{\"f\":1,\"n\":2.0}}\n",
         "old f=1,n=2i 0\n",
         ""},
        {{0},
         ROW("{\"v\":1}") "{\"time\":\"2026-01-31 "
                          "00:01\",\"table\":\"t\",\"fields\":{\"v\":1.5}}\n",
         "t v=1 0\nt v=1.5 60\n",
         ""},
        {{0},
         "{\"time\":\"2026-01-31\",\"table\":\"old\",\"fields\":{\"f\":\"1.5\"}}\n",
         "old f=1.5 0\n",
         "=f      float"},
        {{0}, ROW("{\"v\":\"1.5\"}"), "t v=\"1.5\" 0\n", "=v      string"},
        {{.table = "t", .tags = host, .tag_count = 1},
         "[{\"Time\":\"2026-01-31\",\"host\":7,\"v\":1},{\"Time\":\"2026-01-31 00:01\",\"v\":2}]",
         "t,host=7 v=1 0\nt v=2 60\n",
         ""},
        {{0},
         "{\"fields\":{\"v\":1},\"name\":\"m\",\"tags\":{\"a\":\"b\"},\"timestamp\":1769817600}",
         "m,a=b v=1 0\n",
         ""},
        {{0},
         "{\"metric\":{\"job\":\"x\",\"__name__\":\"up\"},\"values\":[1,null,0.5],\"timestamps\":["
         "1769817600000,1769817601000,1769817602000]}",
         "up,job=x value=1 0\nup,job=x value=0.5 2\n",
         "without field values"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, refuses_json_that_is_no_row)
{
    static const struct example examples[] = {
        {{0},
         "{\"fields\":\n{\"time\":\"2026-01-31\",\"table\":\"t\",\"fields\":{\"v\":1}}\n",
         "t v=1i 0\n",
         "bad 1"},
        {{0},
         "[{\"time\":\"2026-01-31\",\"table\":\"t\",\"fields\":{\"v\":1}}\n",
         "t v=1i 0\n",
         "truncated"},
        {{0},
         "{\"time\":\"2026-01-31\",\"table\":\"t\",\"database\":\"a\",\"fields\":{\"v\":1}}\n"
         "{\"time\":\"2026-01-31\",\"table\":\"t\",\"database\":\"b\",\"fields\":{\"v\":2}}\n",
         "t v=1i 0\n",
         "one database at a time"},
        {{0},
         "{\"metric\":{\"__name__\":\"up\"},\"values\":[1],\"timestamps\":[]}",
         "",
         "1 value and 0"},
        {{0}, "{\"metric\":{\"__name__\":null},\"values\":[1],\"timestamps\":[1]}", "", "--table"},
        {{0}, "{}", "", "no \"table\""},
        {{0}, "{\"table\":\"t\",\"fields\":{\"a\":1}}", "", "no \"time\""},
        {{0}, "{\"time\":\"now\",\"table\":\"t\",\"fields\":{\"a\":1}}\n", "", "invalid timestamp"},
        {{0}, ROW("{}"), "", "bad 1"},
        {{0}, ROW("{\"a\":null}"), "", "bad 1"},
        {{0}, ROW("{\"a\":\"\\ud800\"}"), "", "bad 1"},
        {{0}, ROW("{\"a\":\"x}"), "", "bad 1"},
        {{0}, ROW("{\"a\":x}"), "", "bad 1"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

static const char *const one[] = {"1"}, *const parts[] = {"Y", "M"}, *const spare[] = {"a", "4"};
static const struct tag meter[] = {{{"meter", 5}, {"7", 1}}};

Test(intake, finds_the_header_and_the_time_by_the_cells)
{
    static const struct example examples[] = {
        {{.table = "t"},
         ",v\n2026-01-31 01:00:00+01:00,1\n",
         "t v=1 0\n",
         "=offsets from the file"},
        {{.table = "t", .zone = "UTC"},
         "Wert;Messzeit\n1;31.01.2026 00:01\n",
         "t Wert=1 60\n",
         "=column \"Messzeit\""},
        {{.table = "t", .zone = "UTC"},
         "Tag;Uhr;v\n31.01.2026;00:01;1\n",
         "t v=1 60\n",
         "=column \"Tag,Uhr\""},
        {{.table = "t"},
         "Von,31.01.2026,\nBis,31.01.2026,\nPunkt,a,b\n,kW,kW\n2026-01-31,1,2\n2026-02-01,3,4\n"
         "\nb: the second phase\n",
         "t a=1,b=2 0\nt a=3,b=4 86400\n",
         "note 3: this line is the header"},
        {{.table = "t"},
         "Zeit,a\n2026-01-31,1\n\nZeit,b\n2026-02-01,2\n",
         "t a=1 0\nt b=2 86400\n",
         ""},
        {{.table = "t"},
         "at,v\n1769817600,1\n1769817660,2\n",
         "t v=1 0\nt v=2 60\n",
         "=Unix time in s"},
        {{.table = "t"}, "serial,v\n1769817600,1\n1769817600,2\n", "", "--time"},
        {{.table = "t"}, "time,at\n0.5,2026-01-31 00:01\n", "t time=0.5 60\n", ""},
        /* A title decides between several columns of times, as it always has. */
        {{.table = "t"}, "sent,time\n2026-02-01,2026-01-31\n", "t sent=\"2026-02-01\" 0\n", ""},
        {{.table = "t", .time = "date"},
         "date,sunrise\n2026-01-31,07:50\n",
         "t sunrise=\"07:50\" 0\n",
         ""},
        {{.table = "t"},
         "date,hour,v\n2026-01-31,00:00,1\n2026-01-31,00:01,2\n",
         "t v=1 0\nt v=2 60\n",
         ""},
        {{.table = "t", .time = "2"},
         "sent,,v\n2026-02-01,2026-01-31,1\n",
         "t sent=\"2026-02-01\",v=1 0\n",
         ""},
        {{.table = "t", .time = "2", .parts = one, .part_count = 1},
         "2026-01-31,00:01,5\n",
         "t column_3=5 60\n",
         ""},
        {{.table = "t"}, "2026-01-31,00:01,5\n", "", "with --time 1,2,"},
        {{.table = "t"}, "time,,v\n2026-01-31,1,2\n", "t column_2=1,v=2 0\n", ""},
        {{.table = "t"},
         "{\"id\":1769817000,\"um\":\"2026-01-31 00:01\"}",
         "t id=1769817000 60\n",
         "=column \"um\""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, waits_for_the_first_row_of_a_slow_pipe)
{
    struct site site = {0};

    read_text(&site, &(struct intake_options){.table = "t", .zone = "UTC"}, false,
              slice_from_text("Bericht\nZeit;v\n31.01.2026;1\n01.02.2026;2\n"), 1);
    cr_expect_str_eq((char *)site.stored.data, "t v=1 0\nt v=2 86400\n");
    site_fini(&site);
}

Test(intake, stores_no_time_that_it_cannot_be_sure_of)
{
    static const struct example examples[] = {
        {{.table = "t", .zone = "UTC"},
         "date;v\n2026013100;1\n",
         "",
         "use --time-format '%Y%m%d%H'"},
        {{.table = "t", .zone = "UTC"},
         "date;v\n2026013100;1\n2026013101;1\n2026013102;1\n2026013103;1\n",
         "",
         "end 0: timestamps such as"},
        {{.table = "t", .time_format = "%Y%m%d%H", .zone = "UTC"},
         "Stunde;v\n2026013101;1\n",
         "t v=1 3600\n",
         ""},
        {{.table = "t"}, "time,v\n4099999999,1\n", "", "confirm that with --precision s"},
        {{.table = "t", .unit_ns = 1000000000}, "time,v\n4099999999,1\n", "t v=1 2330182399\n", ""},
        {{.table = "t", .zone = "UTC"},
         "time,v\n11/11/2026,1\n11/12/2026,2\n",
         "",
         "end 0: line 3: the order"},
        {{.table = "t", .zone = "UTC"},
         "Date;Time;v\n31/01/2026;18.00.00;1\n",
         "",
         "'%d/%m/%Y %H.%M.%S'"},
        {{.table = "t", .time_format = "%d/%m/%Y %H.%M.%S", .zone = "UTC"},
         "Date;Time;v\n31/01/2026;00.01.00;1\n",
         "t v=1 60\n",
         ""},
        {{.table = "t", .time = "D", .parts = parts, .part_count = 2, .time_format = "%Y %m %d"},
         "Y,M,D,v\n2026,2,1,1\n",
         "t v=1 86400\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, loses_at_most_the_value_of_a_bad_cell)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,a,b\n2026-01-31,1,2\n2026-02-01,I/O Timeout,3\n2026-02-02,TRUE,4\n",
         "t a=1,b=2 0\nt a_string=\"I/O Timeout\",b=3 86400\nt a_boolean=true,b=4 172800\n",
         "kept in \"a_string\""},
        {{.table = "t"},
         "time,a\n2026-01-31,Bad\n2026-02-01,Bad\n2026-02-02,1\n",
         "t a_string=\"Bad\" 0\nt a_string=\"Bad\" 86400\nt a=1 172800\n",
         "kept in"},
        {{.table = "t"},
         "time,a:float,a_string\n2026-01-31,off,x\n",
         "t a_string_string=\"off\",a_string=\"x\" 0\n",
         "kept in"},
        {{.table = "t", .zone = "UTC"},
         "time;a;b\n2026-01-31;1,034;5\n",
         "t b=5 0\n",
         "lost 2: column \"a\""},
        {{.table = "t"}, "{\"time\":\"2026-01-31\",\"\":1,\"b\":2}", "t b=2 0\n", "lost 1"},
        {{0},
         "{\"time\":\"2026-01-31\",\"table\":\"t\",\"fields\":{\"a\":9223372036854775808,"
         "\"b\":{\"unsigned\":-1}}}",
         "t a=9223372036854775808u,b_float=-1 0\n",
         "kept in"},
        {{.table = "t"},
         "{\"time\":\"2026-01-31\",\"a_b\":1,\"a\":{\"b\":2}}",
         "t a_b=2 0\n",
         "lost 1: the row has \"a_b\" twice"},
        /* Here every name with f is a float, and so is not the place for a string. */
        {{.table = "old"}, "time,f,n\n2026-01-31,off,1\n", "old n=1i 0\n", "lost 2"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, notices_values_that_replace_each_other)
{
    static const struct example examples[] = {
        {{.table = "t"},
         "time,v\n2026-01-31,1\n\ftime,v\n2026-01-31,2\n",
         "t v=1 0\n",
         "end 0: line 2: the row has the same tags and timestamp as a row of an earlier file"},
        {{.table = "t"},
         "time,a,b\n2026-01-31,1,2\n2026-01-31,3,\n",
         "",
         "same timestamp as line 2"},
        {{.table = "t"},
         "time,v:float\n2026-01-31,1\n\ftime,v:float\n2026-01-31,2\n",
         "t v=1 0\n",
         "earlier file"},
        {{.table = "t"}, "time,v\n2026-01-31,5\n2026-01-31,5.0\n", "t v=5 0\nt v=5 0\n", ""},
        {{0}, ROW("{\"v\":1}") "\f" ROW("{\"v\":2}"), "t v=1i 0\n", "add --replace"},
        {{.replaces = true},
         ROW("{\"v\":1}") "\f" ROW("{\"v\":2}"),
         "t v=1i 0\nt v=2i 0\n",
         "=2 read, 1 replaced"},
        {{.table = "t"},
         "time,h:tag,v\n2026-01-31,a,1\n\ftime,h,v\n2026-01-31,b,2\n",
         "t,h=a v=1 0\nt,h=b v=2 0\n",
         ""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, adds_tags_and_omits_columns)
{
    static const struct example examples[] = {
        {{.table = "t",
          .constants = meter,
          .constant_count = 1,
          .omitted = spare,
          .omitted_count = 2},
         "time,A,v,v\n2026-01-31,1,2,3\n",
         "t,meter=7 v=2 0\n",
         "=time     column \"time\": zone UTC, like this machine\n"
         "range    2026-01-31T00:00:00Z to 2026-01-31T00:00:00Z\n"
         "table    t\n  meter  tag\n  v      float, 1 value\nomitted  \"A\", \"v\"\n"
         "rows     1 read, 0 replaced, 0 duplicates\n"},
        {{.table = "t", .omitted = spare, .omitted_count = 1},
         "{\"time\":\"2026-01-31\",\"a\":{\"b\":1},\"v\":2}",
         "t v=2 0\n",
         "=omitted  \"a\""},
        {{.table = "t", .omitted = spare, .omitted_count = 1}, "time,v\n", "", "no column \"a\""},
        {{.table = "t", .constants = meter, .constant_count = 1},
         "time,meter\n2026-01-31,8\n",
         "",
         "its own \"meter\""},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, flattens_nested_json)
{
    static const char *const nested[] = {"meta_id"};
    static const struct example examples[] = {
        {{.table = "t"},
         "{\"Time\":\"2026-01-31\",\"E\":{\"W\":5,\"V\":[230.5,null,\"x\"],\"on\":true,\"time\":3}"
         "}",
         "t E_W=5,E_V_0=230.5,E_V_2=\"x\",E_on=true,E_time=3 0\n",
         ""},
        {{.table = "t", .tags = nested, .tag_count = 1},
         "{\"meta\":{\"id\":7,\"at\":\"2026-01-31\"},\"v\":1}",
         "t,meta_id=7 v=1 0\n",
         "=column \"meta_at\""},
        {{.table = "t"},
         "{\"ts\":1769817600,\"a\":{\"b\":1}}\n{\"ts\":1769817660,\"a\":{\"b\":\"off\"}}",
         "t a_b=1 0\nt a_b_string=\"off\" 60\n",
         "kept in"},
        {{0}, ROW("{\"a\":{\"int\":1},\"b\":[2]}"), "t a_int=1,b_0=2 0\n", ""},
        {{.table = "t", .tags = host, .tag_count = 1},
         "{\"host\":\"a\",\"e\":{\"values\":[{\"at\":\"2026-01-31\",\"v\":1},7,{\"at\":\"2026-02-"
         "01\","
         "\"v\":2}],\"unit\":\"Wh\"}}",
         "t,host=a unit=\"Wh\",v=1 0\nt,host=a unit=\"Wh\",v=2 86400\n",
         "bad 1"},
    };

    check(examples, sizeof examples / sizeof *examples);
}

Test(intake, goes_on_after_a_line_that_is_too_long)
{
    char *text;

    cr_assert_gt(
        asprintf(&text, "time,v\n%*s\n2026-01-31,1\n", INTAKE_CSV_MAX + 20, "2026-02-01,2"), 0);
    check(&(struct example){{.table = "t"}, text, "t v=1 0\n", "bad 2: the line is 32 MiB"}, 1);
    free(text);
}
