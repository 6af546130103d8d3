/*
 * Which messages have a layout, and that it gives what the general decoder gives.
 */
#include <criterion/criterion.h>

#include "client/common/payload/payload_layout.h"
#include "storage/base/clk.h"
#include "tests/support/payload_pair.h"
#include "tests/support/seed.h"

#define PICK(random, array) (array)[seed_below(random, sizeof(array) / sizeof *(array))]

Test(payload_layout, usual_messages_are_understood_once)
{
    static const struct {
        unsigned set;
        const char *topic, *first, *similar, *different;
    } cases[] = {
        {0, "a", "21.5", "-3e2", "nan"},
        {0, "a", "true\n", "False\n", "1\n"},
        {0, "a", "ON", "not ready", "t v=1"},
        {0, "a", "{\"x\":1,\"s\":\"a\"}", "{\"x\":2.5,\"s\":\"é\"}", "{\"x\":1,\"s\":\"\"}"},
        {0, "a", "{\"n\":{\"x\":[1,true]}}", "{\"n\":{\"x\":[22,false]}}", "{\"n\":{\"x\":[1]}}"},
        {0, "a", "{\"x\":1,\"ts\":1800000000001}", "{\"x\":1,\"ts\":1799990000123}",
         "{\"x\":1,\"ts\":1000000000000}"},
        {2, "a/1", "{\"x\":1,\"ts\":1800000000}", "{\"x\":1,\"ts\":4102444799}",
         "{\"x\":1,\"ts\":4102444800}"},
        {0, "a", "{\"x\":1,\"ts\":5}", "{\"x\":1,\"ts\":6}", "{\"x\":1,\"ts\":1800000000}"},
        {0, "a", "{\"Time\":\"2027-01-15T09:00:00\"}", "{\"Time\":\"2027-01-15T09:00:01\"}",
         "{\"Time\":\"2027-01-15T09:00:01Z\"}"},
        {0, "s/1/events/rpc", "{\"m\":\"A\"}", "{\"m\":\"B\"}", "{\"m\":\"NotifyStatus\"}"},
        {1, "a/1", "{\"id\":\"a\",\"x\":1}", "{\"id\":\"b\",\"x\":1}", "{\"id\":\"\",\"x\":1}"},
        {1, "b/x", "1", "2", "2.5"},
        {1, "c", "{\"x\":1}", "{\"x\":2}", "{\"x\":2,\"x_\":3}"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct payload_pair pair = payload_pair_open(1 << 20);

        pair.set = cases[i].set;
        cr_expect_not(payload_pair_hits(&pair, cases[i].topic, cases[i].first), "case %zu", i);
        cr_expect(payload_pair_hits(&pair, cases[i].topic, cases[i].similar), "case %zu", i);
        cr_expect_not(payload_pair_hits(&pair, cases[i].topic, cases[i].different), "case %zu", i);
        payload_pair_close(&pair);
    }
}

Test(payload_layout, a_value_that_decides_the_series_has_no_slot)
{
    struct payload_pair pair = payload_pair_open(1 << 20);

    cr_expect_not(payload_pair_hits(&pair, "rtl_433/1", "{\"model\":\"m\",\"id\":1,\"x\":1}"));
    cr_expect_not(payload_pair_hits(&pair, "rtl_433/1", "{\"model\":\"m\",\"id\":2,\"x\":1}"));
    payload_pair_close(&pair);
}

Test(payload_layout, a_missed_identity_is_doubted_also_after_a_large_message)
{
    struct payload_pair pair = payload_pair_open(1 << 20);
    struct payload_message message = {.topic = {"a", 1}, .arrival_ns = PAYLOAD_PAIR_START_NS};
    struct payload_result result = {0};
    struct bytes large = {0};
    char text[64];

    for (unsigned i = 0; i <= PAYLOAD_MEMORY_KEPT; i++)
        bytes_put_text(&large, i == 0 ? "[" : "null,");
    bytes_put(&large, "]", 2);
    for (unsigned i = 0; i < 40; i++) {
        if (i == 30) /* Its nodes are freed. */
            cr_expect_not(payload_pair_hits(&pair, "b", (const char *)large.data));
        (void)snprintf(text, sizeof text, "{\"n\":{\"mac\":\"pump-%u\"},\"x\":%u}", i % 2,
                       i % 2 * 1000 + i);
        message.bytes = slice_from_text(text);
        message.arrival_ns += NS_PER_S;
        result = payload_pair_decode(&pair, message);
    }
    cr_expect(result.has_known_layout && result.doubt == PAYLOAD_DOUBT_LIKELY);
    cr_expect_not_null(strstr(result.doubt_reason, "n.mac"));
    bytes_fini(&large);
    payload_pair_close(&pair);
}

/* ---- Random devices ------------------------------------------------------------------------ */

/* `form` repeats for all messages of a device, and `values` does not. */
struct device {
    uint64_t form, values;
    int64_t now_ns;
    struct bytes text;
};

static void put_scalar(struct device *device)
{
    static const char *const odd[] = {"null",
                                      "\"\"",
                                      "NaN",
                                      "-0",
                                      "1e999",
                                      "2E3",
                                      "+1",
                                      ".5",
                                      "5.",
                                      "-",
                                      "007",
                                      "TRUE",
                                      "9007199254740993",
                                      "18446744073709551615",
                                      "0.1234567890123456789",
                                      "\"a\\nb\"",
                                      "\"\xe9\"",
                                      "\"é\"",
                                      "{}",
                                      "ON",
                                      "a b",
                                      "t v=1",
                                      "1000000000",
                                      "\"1970-01-01T00:00:05\""};
    static const char *const words[] = {"pump-1", "pump-2", "on",   "12",          "1.5",
                                        "nan",    "bad",    "good", "unavailable", "NotifyStatus"};
    static const int64_t units[] = {1, 1000, 1000000, 1000000000};
    uint64_t kind = seed_below(&device->form, 9), *random = &device->values;
    int64_t time_ns = device->now_ns - (seed_below(random, 4) == 0 ? 900 * NS_PER_S : 0);
    unsigned number = (unsigned)seed_next(random);
    char text[64];

    if (seed_below(random, 24) == 0)
        kind = seed_below(random, 20);
    number >>= seed_below(random, 32);
    if (kind <= 1)
        (void)snprintf(text, sizeof text, "%.*f", (int)seed_below(random, 9), number / 7.0 - 9);
    else if (kind == 2)
        (void)snprintf(text, sizeof text, "%u", number % 3);
    else if (kind == 3)
        (void)snprintf(text, sizeof text, "%s", number % 2 == 0 ? "true" : "false");
    else if (kind == 4)
        (void)snprintf(text, sizeof text, "\"%s\"", PICK(random, words));
    else if (kind == 5)
        (void)snprintf(text, sizeof text, "%lld", (long long)(time_ns / PICK(random, units)));
    else if (kind <= 7)
        (void)snprintf(text, sizeof text, "\"2027-01-15T08:%02u:00%s\"", number % 60,
                       kind == 6 ? "Z" : "");
    else
        (void)snprintf(text, sizeof text, "%s", PICK(random, odd));
    bytes_put_text(&device->text, text);
}

static void put_container(struct device *device, unsigned depth, bool is_array)
{
    static const char *const names[] = {"x",     "x",     "y",     "y",       "id",
                                        "id",    "ts",    "ts",    "Time",    "n_x",
                                        "value", "topic", "model", "quality", ""};
    static const char *const parents[] = {"n", "n", "params", "ts"};

    bytes_put_text(&device->text, is_array ? "[" : "{");
    for (uint64_t left = 1 + seed_below(&device->form, 4); left-- > 0;) {
        bool nests = depth < 2 && seed_below(&device->form, 6) == 0;

        if (!is_array) {
            bytes_put_text(&device->text, "\"");
            bytes_put_text(&device->text,
                           nests ? PICK(&device->form, parents) : PICK(&device->form, names));
            bytes_put_text(&device->text, seed_below(&device->form, 4) == 0 ? "\" : " : "\":");
        }
        if (nests)
            put_container(device, depth + 1, seed_below(&device->form, 4) == 0);
        else
            put_scalar(device);
        bytes_put_text(&device->text, left > 0 ? "," : is_array ? "]" : "}");
    }
}

static struct payload_message next_message(struct device *device, uint64_t form)
{
    static const char *const topics[] = {"a/1",          "a/2",           "b/x", "b/n",
                                         "c/1",          "d/1",           "d/2", "rtl_433/1",
                                         "s/events/rpc", "s/1/events/rpc"};
    static const char *const clients[] = {"one", "one", "one", "one", "two", "", "\xff", "\t"};
    struct payload_message message = {0};
    uint64_t *random = &device->values;

    device->form = form;
    device->now_ns += (int64_t)seed_below(random, NS_PER_S);
    bytes_clear(&device->text);
    if (seed_below(&device->form, 5) == 0)
        put_scalar(device);
    else
        put_container(device, 0, false);
    if (seed_below(random, 30) == 0) {
        uint8_t *byte = &device->text.data[seed_below(random, device->text.size)];

        *byte = (uint8_t)PICK(random, " \"\\,}e.-1=\x80");
    }
    message.topic = slice_from_text(PICK(&device->form, topics));
    message.bytes = bytes_slice(&device->text);
    message.bytes.size -= seed_below(random, 100) == 0;
    message.client = slice_from_text(PICK(random, clients));
    message.is_will = seed_below(random, 100) == 0;
    message.arrival_ns = seed_below(random, 100) == 0 ? 0 : device->now_ns;
    return message;
}

Test(payload_layout, it_equals_the_general_decoder_while_rules_and_types_change)
{
    enum { DEVICES = 4000, MESSAGES = 25 };
    struct payload_pair pair = payload_pair_open(0);
    struct device device = {.values = seed_of_run("payload_layout"),
                            .now_ns = PAYLOAD_PAIR_START_NS};
    unsigned hits = 0, doubts = 0;

    for (unsigned i = 0; i < DEVICES; i++) {
        uint64_t form = seed_next(&device.values);

        payload_cache_limit(pair.cached, (size_t)seed_below(&device.values, 8192));
        payload_cache_limit(pair.cached, 1 << 20);
        for (unsigned k = 0; k < MESSAGES; k++) {
            struct payload_result result = payload_pair_decode(&pair, next_message(&device, form));

            hits += result.has_known_layout;
            doubts += result.has_known_layout && result.doubt != PAYLOAD_DOUBT_NONE;
            if (seed_below(&device.values, MESSAGES) == 0)
                pair.set = (unsigned)seed_below(&device.values, PAYLOAD_PAIR_RULE_SETS);
            pair.schema += seed_below(&device.values, 4) == 0;
        }
    }
    cr_expect(hits > DEVICES * MESSAGES / 8 && doubts > 100, "%u hits, %u doubts", hits, doubts);
    cr_expect_gt(pair.plain_count, 100);
    bytes_fini(&device.text);
    payload_pair_close(&pair);
}
