/* Lists of series, labels and values, on real stores, with and without the help of the shards. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdio.h>

#include "node/query/promql/promql_list.h"
#include "tests/support/query_rig.h"
#include "tests/support/seed.h"

#define ALL "{__name__=~'.+'}"

static enum err (*real_step)(struct job *, struct job_env *, enum job_next *);
static bool refuses_series; /* The shards' lists of series fail as if they were too large. */
static bool has_requested;

static enum err step_with_refusals(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    enum err err;

    for (uint32_t i = 0; refuses_series && has_requested && i < env->request_count; i++) {
        if (env->requests[i].query.range.list == QUERY_SERIES)
            err_save(&env->requests[i].outcome, err_set(ERR_LIMIT, "too large"));
    }
    err = real_step(job, env, ret_next);
    has_requested = err == ERR_OK && *ret_next == JOB_REQUEST;
    return err;
}

static struct bytes response_to(struct query_rig *rig, const struct promql_list *list)
{
    struct bytes out = {0};
    struct job *job;
    uint64_t bytes;

    cr_assert_eq(promql_list_new(list, &bytes, &job), ERR_OK);
    real_step = job->step;
    job->step = step_with_refusals;
    cr_assert_eq(query_rig_run(rig, job, 0, &out), ERR_OK, "%s", err_detail());
    bytes_put_u8(&out, 0);
    return out;
}

/* Selectors are separated by semicolons. The times are 1 s to 2 s. */
static const struct example {
    enum promql_list_kind kind;
    const char *name, *selectors;
    uint64_t limit;
    const char *data;
} examples[] = {
    {PROMQL_LIST_VALUES, "__name__", "", 0, "['cpu_idle','cpu_user','lone','up']"},
    {PROMQL_LIST_VALUES, "__name__", "{__name__=~'cpu.*'};", 0, "['cpu_idle','cpu_user']"},
    {PROMQL_LIST_VALUES, "__name__", "{host_name='b'};", 0, "['cpu_user']"},
    {PROMQL_LIST_VALUES, "__name__", "{job=''};", 0, "['cpu_idle','cpu_user','lone']"},
    {PROMQL_LIST_VALUES, "host_name", "", 0, "['a','b','old','own']"},
    {PROMQL_LIST_VALUES, "host_name", "cpu_user;", 0, "['a','b']"},
    {PROMQL_LIST_VALUES, "host_name", "cpu_idle;up;", 0, "['a','own']"},
    {PROMQL_LIST_VALUES, "host_name", "", 1, "['a'],'warnings':['results truncated due to limit']"},
    {PROMQL_LIST_VALUES, "job", "", 0, "['j']"},
    {PROMQL_LIST_VALUES, "job", "nothing;", 0, "[]"},
    {PROMQL_LIST_LABELS, "", "", 0, "['__name__','host-name','host_name','job','rack']"},
    {PROMQL_LIST_LABELS, "", "cpu_user;", 0, "['__name__','host_name']"},
    {PROMQL_LIST_LABELS, "", "lone;", 0, "['__name__']"},
    {PROMQL_LIST_LABELS, "", "cpu_user{host_name='old'};", 0, "[]"},
    {PROMQL_LIST_SERIES, "", "lone;cpu_idle;{host_name='a'};", 0,
     "[{'__name__':'cpu_idle','host_name':'a'},{'__name__':'cpu_user','host_name':'a'},"
     "{'__name__':'lone'}]"},
    {PROMQL_LIST_SERIES, "", "cpu_user;", 1,
     "[{'__name__':'cpu_user','host_name':'a'}],'warnings':['results truncated due to limit']"},
    {PROMQL_LIST_METADATA, "cpu_idle", "", 0,
     "{'cpu_idle':[{'type':'unknown','help':'Field idle of table cpu.','unit':''}]}"},
};

static void check(struct query_rig *rig, const struct example *example)
{
    struct promql_list list = {.scope = {.database = "d", .plain_tables = ""},
                               .kind = example->kind,
                               .first_ms = 1000,
                               .last_ms = 2000,
                               .limit = example->limit};
    char selectors[64], expected[256];
    struct bytes out;

    (void)snprintf(list.name, sizeof list.name, "%s", example->name);
    list.selectors = (struct slice){selectors, strlen(example->selectors)};
    for (size_t at = 0; at < list.selectors.size; at++)
        selectors[at] = (char)(example->selectors[at] == ';' ? '\0' : example->selectors[at]);
    (void)snprintf(expected, sizeof expected, "{'status':'success','data':%s}", example->data);
    for (char *at = expected; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    out = response_to(rig, &list);
    cr_assert_str_eq((char *)out.data, expected, "%s, not %s", (char *)out.data, expected);
    bytes_fini(&out);
}

Test(promql_list, lists_are_the_same_before_and_after_a_seal)
{
    struct query_rig *rig = query_rig_new(2);

    query_rig_write(rig, "other", slice_from_text("up,job=theirs value=1 1000000000\n"));
    query_rig_write(rig, "d",
                    slice_from_text("cpu,host-name=a user=1,idle=2i,note=\"x\" 1000000000\n"
                                    "cpu,host-name=b user=1 2000999999\n"
                                    "cpu,host-name=b idle=1i 2001000000\n"
                                    "cpu,host-name=old,rack=r user=1 999999999\n"
                                    "cpu,host-name=old,rack=r user=1 3000000000\n"
                                    "up,job=j,host_name=own value=1 1500000000\n"
                                    "lone value=true 1500000000\n"));
    for (int sealed = 0; sealed <= 1; sealed++) {
        for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
            check(rig, &examples[i]);
        query_rig_seal(rig);
    }
    query_rig_free(rig);
}

/* Hosts come and go, some lack a field or a tag, and another database shares the catalog. */
static void write_hosts(struct query_rig *rig, const char *database, int64_t from_s, uint64_t *seed)
{
    uint64_t first = seed_below(seed, 300), gaps = seed_below(seed, 2);
    struct bytes lines = {0};

    for (uint64_t host = first; host < first + 200; host++) {
        for (int64_t s = from_s; s < from_s + 10 && (!gaps || seed_below(seed, 30) > 0); s++) {
            char line[96];

            (void)snprintf(line, sizeof line, "m,%shost=%s%u,rack=r%u %s=1 %lld000000000\n",
                           host % 150 < 5 ? "bay=1," : "", database, (unsigned)host,
                           (unsigned)host / 140, gaps && host % 50 == 7 ? "g" : "f", (long long)s);
            bytes_put_text(&lines, line);
        }
    }
    query_rig_write(rig, database, (struct slice){(char *)lines.data, lines.size});
    bytes_fini(&lines);
}

static json_t *data_of(struct query_rig *rig, const struct promql_list *list)
{
    struct bytes text = response_to(rig, list);
    json_t *response = json_loads((const char *)text.data, 0, NULL);
    json_t *data = json_incref(json_object_get(response, "data"));

    cr_assert(json_is_array(data), "%s", text.data);
    json_decref(response);
    bytes_fini(&text);
    return data;
}

/* Whether `listed` has the values of the label `name` in `series`, or without a name, their labels.
 * A list without selectors comes from the indexes, and may have those of other times too. */
static bool follows_from(json_t *listed, json_t *series, const char *name, bool is_exact)
{
    json_t *expected = json_object(), *value;
    const char *label;
    bool follows;

    for (size_t at = 0; at < json_array_size(series); at++) {
        json_object_foreach(json_array_get(series, at), label, value)
        {
            if (name[0] == '\0' || strcmp(label, name) == 0)
                json_object_set(expected, name[0] == '\0' ? label : json_string_value(value),
                                value);
        }
    }
    follows = !is_exact || json_array_size(listed) == json_object_size(expected);
    for (size_t at = 0; at < json_array_size(listed); at++)
        (void)json_object_del(expected, json_string_value(json_array_get(listed, at)));
    follows &= json_object_size(expected) == 0;
    json_decref(expected);
    return follows;
}

/* With a limit, series are listed from their newest samples, which is the reference. */
Test(promql_list, shortcuts_through_the_indexes_do_not_change_a_list)
{
    static const char *const selectors[] = {"", "m_f", "m_g", "m_f{rack!='r1'}", "m_f{bay='1'}"};
    static const char *const names[] = {"host", "rack", "bay", ""};
    uint64_t seed = seed_of_run("promql_list");
    struct query_rig *rig = query_rig_new(2);

    for (int round = 0; round < 120; round++) {
        const char *selector = selectors[seed_below(&seed, 5)], *name = names[seed_below(&seed, 4)];
        struct promql_list list = {
            .scope = {.database = "d", .plain_tables = ""},
            .kind = name[0] != '\0' ? PROMQL_LIST_VALUES : PROMQL_LIST_LABELS,
            .selectors = {selector, selector[0] != '\0' ? strlen(selector) + 1 : 0},
            .first_ms = 1000 * (int64_t)seed_below(&seed, 12 + (uint64_t)round / 2)};
        json_t *listed, *series, *sampled;

        if (round % 20 == 0)
            write_hosts(rig, round == 80 ? "e" : "d", 1 + round / 2, &seed);
        if (round % 20 == 5)
            query_rig_seal(rig);
        list.last_ms = list.first_ms + 1000 * (int64_t)seed_below(&seed, round % 2 ? 40 : 3);
        (void)snprintf(list.name, sizeof list.name, "%s", name);
        listed = data_of(rig, &list);
        list.kind = PROMQL_LIST_SERIES;
        if (selector[0] == '\0')
            list.selectors = (struct slice){ALL, sizeof ALL};
        refuses_series = round % 9 == 0;
        series = data_of(rig, &list);
        list.limit = 1000000;
        sampled = data_of(rig, &list);
        cr_assert(json_equal(series, sampled), "round %d", round);
        cr_assert(follows_from(listed, sampled, name, selector[0] != '\0'), "round %d", round);
        json_decref(listed);
        json_decref(series);
        json_decref(sampled);
    }
    query_rig_free(rig);
}
