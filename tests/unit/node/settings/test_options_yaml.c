/*
 * YAML into settings: what a source gave is known for each setting, whatever way it is written, and
 * every refusal names its line. The values themselves are setting.h's.
 */
#include "node/settings/options_yaml.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "node/settings/setting.h"

static struct options options;
static struct options_source source;

static void set_up(void)
{
    source = (struct options_source){.options = &options, .name = "a.yaml"};
}

TestSuite(options_yaml, .init = set_up);

static enum err read_bytes(const char *text, size_t size)
{
    memset(&options, 0, sizeof options);
    set_up();
    return options_yaml_read(&source, text, size);
}

static enum err read(const char *text)
{
    return read_bytes(text, strlen(text));
}

static void expect_good(const char *text)
{
    cr_assert_eq(read(text), ERR_OK, "%s\n%s", err_detail(), text);
}

static void expect_bad(const char *text, const char *says)
{
    cr_assert_eq(read(text), ERR_INVALID, "%s", text);
    cr_assert_eq(strncmp(err_detail(), says, strlen(says)), 0, "%s\n  says      %s\n  expected  %s",
                 text, err_detail(), says);
}

static bool is_given(const char *path)
{
    const struct setting *setting = setting_find(settings, setting_count, path, strlen(path));

    cr_assert_not_null(setting, "%s", path);
    return source.given[setting - settings];
}

static size_t count_given(void)
{
    size_t count = 0;

    for (size_t i = 0; i < setting_count; i++)
        count += source.given[i];
    return count;
}

/* ---- What is given ------------------------------------------------------------------------- */

Test(options_yaml, knows_which_settings_were_given)
{
    expect_good("workers: 3\nnode:\n  id: 7\n");
    cr_assert(is_given("workers") && is_given("node.id") && count_given() == 2);
    cr_assert_eq(options.workers, 3);
    cr_assert_eq(options.node.id, 7);
    cr_assert_not(source.lists_given[OPTIONS_LIST_NODES]);
    expect_good("cluster: {nodes: []}");
    cr_assert_eq(count_given(), 0);
    cr_assert(source.lists_given[OPTIONS_LIST_NODES]);
}

Test(options_yaml, nothing_is_a_file_without_settings)
{
    static const char *const texts[] = {"",           "\n", "# nothing\n", "---\n",
                                        "---\n...\n", "{}", "node:\n",     "node: {}\nlimits:\n"};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        expect_good(texts[i]);
        cr_assert_eq(count_given(), 0, "%s", texts[i]);
    }
}

Test(options_yaml, takes_each_way_to_write_the_same)
{
    static const char *const texts[] = {
        "node:\n  id: 7\n  name: seven\n",
        "{node: {id: 7, name: seven}}",
        "\"node\": {'id': \"7\", \"name\": 'seven'}",
        "--- # a comment\nnode:\n    name: seven # behind\n    id: 7\n...\n",
        "node:\r\n  id: 7\r\n  name: seven\r\n",
        "\xef\xbb\xbfnode: {id: 7, name: seven}",
        "%YAML 1.1\n---\nnode: {id: !!int 7, name: !!str seven}",
    };

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        expect_good(texts[i]);
        cr_assert_eq(options.node.id, 7, "%s", texts[i]);
        cr_assert_str_eq(options.node.name, "seven");
    }
}

Test(options_yaml, reads_no_further_than_it_is_told)
{
    cr_assert_eq(read_bytes("workers: 12", 10), ERR_OK, "%s", err_detail());
    cr_assert_eq(options.workers, 1);
}

/* ---- Nodes --------------------------------------------------------------------------------- */

Test(options_yaml, a_node_has_the_usual_ports_unless_it_says_others)
{
    expect_good("cluster: {nodes: [{host: a, id: 4}, {id: 5, host: b, peer_port: 9}]}");
    cr_assert_eq(options.cluster.node_count, 2);
    cr_assert_eq(options.cluster.nodes[0].id, 4);
    cr_assert_eq(options.cluster.nodes[0].native_port, 7400);
    cr_assert_eq(options.cluster.nodes[0].http_port, 7401);
    cr_assert_eq(options.cluster.nodes[0].peer_port, 7402);
    cr_assert_eq(options.cluster.nodes[1].peer_port, 9);
    cr_assert_str_eq(options.cluster.nodes[1].host, "b");
}

Test(options_yaml, a_later_list_of_nodes_replaces_an_earlier_one)
{
    static const char text[] = "[{id: 9, host: z}]";

    expect_good("cluster: {nodes: [{id: 4, host: a}, {id: 5, host: b}]}");
    source.name = "MILLRACE_CLUSTER_NODES";
    cr_assert_eq(options_yaml_read_list(&source, OPTIONS_LIST_NODES, text, strlen(text)), ERR_OK,
                 "%s", err_detail());
    cr_assert_eq(options.cluster.node_count, 1);
    cr_assert_eq(options.cluster.nodes[0].id, 9);
}

Test(options_yaml, a_list_of_nodes_alone_is_nothing_else)
{
    static const struct {
        const char *text, *says;
    } cases[] = {
        {"{id: 1, host: a}", "flag:1: cluster.nodes: expected a list of nodes"},
        {"nodes: []", "flag:1: cluster.nodes: expected a list of nodes"},
        {"[{id: 1}]", "flag:1: cluster.nodes: this node has no host"},
        {"[\n{host: a}]", "flag:2: cluster.nodes: this node has no id"},
        {"[]\n---\n[a]", "flag:2: a second YAML document starts here; only one is allowed"},
        {"[{id: 1, host: a}", "flag:2: invalid YAML: "},
        {"[{id: 1, host: [a]}]", "flag:1: host: "},
        {"[{id: 1, ? [a] : b}]", "flag:1: cluster.nodes: expected key: value"},
        {"[*a]", "flag:1: invalid YAML: found undefined alias"},
    };

    source.name = "flag";
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(options_yaml_read_list(&source, OPTIONS_LIST_NODES, cases[i].text,
                                            strlen(cases[i].text)),
                     ERR_INVALID, "%s", cases[i].text);
        cr_assert_eq(strncmp(err_detail(), cases[i].says, strlen(cases[i].says)), 0, "%s\n%s",
                     cases[i].text, err_detail());
    }
}

/* ---- Refusals ------------------------------------------------------------------------------ */

Test(options_yaml, names_the_line_of_what_it_refuses)
{
    expect_bad("\n\nnode:\n  id: none\n", "a.yaml:4: node.id: \"none\" is not a whole number");
    expect_bad("node:\n  id:\n", "a.yaml:");
    expect_bad("node: {id: 1}\n\nnode: {name: b}\n",
               "a.yaml:3: node is set twice, first on line 1");
    expect_bad("node:\n  id: 1\n  id: 2\n", "a.yaml:3: node.id is set twice, first on line 2");
    expect_bad("cluster:\n  nodes: []\n  nodes: []\n",
               "a.yaml:3: cluster.nodes is set twice, first on line 2");
    expect_bad("workers: 1\n...\n---\nworkers: 2\n",
               "a.yaml:3: a second YAML document starts here");
    expect_bad("workers: &a 1\nraft: {election: *a}\n",
               "a.yaml:1: raft.election: \"1\" is not a duration");
    expect_bad("cluster:\n  - nodes\n",
               "a.yaml:2: cluster is a section; expected settings below it");
}

Test(options_yaml, leaves_out_nothing_that_it_does_not_know)
{
    char text[400], says[400];

    expect_bad("node.id: 1\nid: 1\n", "a.yaml:2: unknown setting id: did you mean ");
    expect_bad("nodes: []\n", "a.yaml:1: unknown setting nodes");
    expect_bad("workers:\n  nodes: []\n", "a.yaml:2: workers: expected a whole number");
    /* Longer than any path, and beginning like one. */
    (void)snprintf(text, sizeof text, "workers%0200d: 1\n", 0);
    (void)snprintf(says, sizeof says, "a.yaml:1: unknown setting workers%033d...", 0);
    expect_bad(text, says);
}

/* Cut at its NUL it would be a setting, or what one may be. */
Test(options_yaml, nothing_with_a_nul_in_it_is_taken)
{
    expect_bad("\"workers\\0x\": 3\n", "a.yaml:1: unknown setting workers");
    cr_assert_eq(options.workers, 0);
    expect_bad("node:\n  \"id\\0\": 3\n", "a.yaml:2: unknown setting node.id");
    expect_bad("\"limits\\0\": {idle: 1s}\n", "a.yaml:1: unknown setting limits");
    expect_bad("cluster: {\"nodes\\0\": []}\n", "a.yaml:1: unknown setting cluster.nodes");
    expect_bad("databases: {auto_create: \"true\\0x\"}\n", "a.yaml:1: databases.auto_create: ");
    expect_bad("log_level: \"info\\0\"\n", "a.yaml:1: log_level: ");
    expect_bad("workers: \"1\\0\"\n", "a.yaml:1: workers: ");
    expect_bad("node: {name: \"a\\0\"}\n", "a.yaml:1: node.name: ");
}

Test(options_yaml, what_is_not_yaml_is_said_with_its_line)
{
    expect_bad("workers: 1\n\tnode: 2\n", "a.yaml:2: invalid YAML: ");
    expect_bad("workers: \"1\n", "a.yaml:2: invalid YAML: ");
    cr_assert_eq(read_bytes("workers: \xff\xfe\n", 12), ERR_INVALID);
    cr_assert_eq(read_bytes("a\0b", 3), ERR_INVALID);
    /* Deep enough for whoever follows it by calling himself. */
    {
        static char deep[20000];

        memset(deep, '[', sizeof deep - 1);
        cr_assert_eq(read(deep), ERR_INVALID);
    }
}

/* ---- As people write and save it ----------------------------------------------------------- */

Test(options_yaml, reads_marks_words_and_units)
{
    static const char text[] =
        "databases:\r\n  auto_create: Yes\r\n  retention: 30days\r\n  encoding: ISO-8859-1\r\n"
        "access: {required: ON}\r\nmemory: {limit: 1GB}\r\n"
        "limits: {idle: 5min, future: 1h30m}\r\n";
    char marked[sizeof text + 3] = "\xef\xbb\xbf", wide[2 * sizeof text] = "\xff\xfe";

    memcpy(marked + 3, text, sizeof text);
    for (size_t i = 0; i + 1 < sizeof text; i++)
        wide[2 + 2 * i] = text[i];
    for (int form = 0; form < 2; form++) {
        cr_assert_eq(form == 0 ? read(marked) : read_bytes(wide, sizeof wide), ERR_OK, "%s",
                     err_detail());
        cr_assert(options.databases.auto_create && options.access.required);
        cr_assert_eq(options.databases.encoding, ENCODING_LATIN1);
        cr_assert_eq(options.databases.retention_ms, 2592000000);
        cr_assert_eq(options.memory.limit, 1000000000);
        cr_assert_eq(options.limits.idle_ms, 300000);
        cr_assert_eq(options.limits.future_ms, 5400000);
    }
    expect_good("access: {required: Off}\ndatabases: {auto_create: NO}");
    cr_assert_not(options.databases.auto_create || options.access.required);
}

Test(options_yaml, names_what_an_editor_does_not_show)
{
    expect_bad("node:\n\tid: 1\n", "a.yaml:2: invalid YAML: the line is indented with a tab");
    expect_bad("node:\n  id: 1\n\tname: a\n",
               "a.yaml:3: invalid YAML: the line is indented with a tab");
    expect_bad("workers: 1\n# K\xf6ln, Bonn\n", "a.yaml:2: invalid YAML");
    cr_assert_not_null(strstr(err_detail(), "Latin-1"));
    expect_bad("node:\n  name:\xc2\xa0x\n", "a.yaml:2: ");
    cr_assert_not_null(strstr(err_detail(), "line 2 has a no-break space"));
    expect_bad("```yaml\nworkers: 1\n```\n", "a.yaml:1: ");
    cr_assert_not_null(strstr(err_detail(), "Markdown"));
}
