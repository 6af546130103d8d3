#include "client/gateway/opcua/opcua_config.h"

#include <criterion/criterion.h>

#include "client/gateway/gateway_config.h"
#include "storage/base/clk.h"

#define PIN          "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define SERVER(keys) "opcua: [{name: a, url: 'opc.tcp://h', " keys "}]"
#define OPEN(keys)   SERVER("security: none, paths: ['#'], " keys)
#define PATH(text)   SERVER("security: none, tags: {hall: a}, paths: ['" text "']")
#define URL(text)    "opcua: [{name: a, security: none, paths: ['#'], url: '" text "'}]"

static struct gateway_config parse(const char *text)
{
    struct gateway_config config;

    cr_assert_eq(gateway_config_parse(&config, "etc/g.yaml", slice_from_text(text)), ERR_OK, "%s",
                 err_detail());
    return config;
}

Test(opcua_config, a_server_has_defaults_and_pins_in_any_spelling)
{
    struct gateway_config config =
        parse(SERVER("paths: ['#'], server_sha256: ['01:23:45:67:89:AB:CD:EF0123456789abcdef"
                     "0123456789abcdef0123456789abcdef', " PIN "]"));
    const struct opcua_server *server = opcua_config_find(&config.opcua, "a");

    cr_assert_eq(server->pin_count, 2);
    cr_assert_str_eq(server->pins[0].text, PIN);
    cr_assert_str_eq(server->identity->key_path, "etc/opcua.key");
    cr_assert_str_eq(server->database, "default");
    cr_assert_eq(server->repeat_ns, 60 * NS_PER_S);
    cr_assert(!server->has_standby);
    gateway_config_fini(&config);
}

Test(opcua_config, a_mistake_is_named)
{
    static const char *const cases[][2] = {
        {SERVER("paths: ['#']"), "set either server_sha256"},
        {SERVER("paths: ['#'], server_sha256: []"), "set either server_sha256"},
        {OPEN("server_sha256: " PIN), "set either server_sha256"},
        {SERVER("paths: ['#'], server_sha256: " PIN "0"), "64 hexadecimal digits"},
        {SERVER("paths: ['#'], server_sha256: " PIN ", user: u"), "both user and password_file"},
        {OPEN("user: u, password_file: p"), "never sent without encryption"},
        {SERVER("security: none, paths: []"), "at least one pattern"},
        {PATH("A+B/#"), "write + as %2B"},
        {PATH("/Plant"), "a level is empty"},
        {PATH("{path}"), "already have a tag"},
        {PATH("{hall}/#"), "already have a tag"},
        {PATH("{a}/{b}/{c}/{d}/{e}/{f}/{g}/{h}/{i}"), "at most 8 levels"},
        {OPEN("tags: {value: x}"), "already have a tag or field"},
        {OPEN("table: opcua_servers"), "that of the status"},
        {OPEN("deadband: 5%"), "expected a number"},
        {OPEN("deadband: nan"), "expected a number"},
        {OPEN("time: plc"), "source, server, arrival"},
        {OPEN("repeat: 10ms"), "at least 1s"},
        {URL("http://h"), "expected opc.tcp"},
        {URL("opc.tcp://u:secret@h"), "expected opc.tcp"},
        {URL("opc.tcp://h:99999"), "expected opc.tcp"},
        {"opcua: [&a {name: a, url: 'opc.tcp://h', security: none, paths: ['#']}, *a]",
         "no other server has"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct gateway_config config;

        cr_assert_eq(gateway_config_parse(&config, "g", slice_from_text(cases[i][0])), ERR_INVALID,
                     "%s", cases[i][0]);
        cr_assert(strstr(err_detail(), cases[i][1]) != NULL, "%s: %s", cases[i][0], err_detail());
    }
}

Test(opcua_config, a_reload_notices_each_change)
{
    static const char *const texts[] = {OPEN("every: 1s"),
                                        OPEN("every: 2s"),
                                        OPEN("exclude: [a]"),
                                        OPEN("database: d"),
                                        OPEN("table: t"),
                                        OPEN("tags: {a: b}"),
                                        OPEN("tags: {a: c}"),
                                        OPEN("deadband: 1"),
                                        OPEN("repeat: 0s"),
                                        OPEN("history: 0s"),
                                        OPEN("timeout: 1s"),
                                        OPEN("time: source"),
                                        OPEN("time: arrival"),
                                        OPEN("standby: true"),
                                        OPEN("max_series: 5"),
                                        URL("opc.tcp://g"),
                                        SERVER("security: none, paths: [a]"),
                                        SERVER("paths: ['#'], server_sha256: " PIN)};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        for (size_t k = 0; k <= i; k++) {
            struct gateway_config a = parse(texts[i]), b = parse(texts[k]);

            cr_assert_eq(opcua_config_equal(a.opcua.servers, b.opcua.servers), i == k, "%s",
                         texts[i]);
            gateway_config_fini(&a);
            gateway_config_fini(&b);
        }
    }
}
