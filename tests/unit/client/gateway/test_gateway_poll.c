#include "client/gateway/gateway_poll.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "client/gateway/gateway_config.h"

static struct gateway_config config;
static struct gateway_poll poll;
static struct line row;

/* The device: each word is its address. */
static char asked[1024];
static int illegal_from = -1, illegal_to = -1, silent_at = -1;

static enum gateway_outcome respond(void *ctx, uint8_t unit, const struct gateway_request *request,
                                    uint16_t *words)
{
    size_t used = strlen(asked);

    (void)ctx;
    cr_assert_eq(unit, 1);
    (void)snprintf(asked + used, sizeof asked - used, "%s%c%d+%d", used > 0 ? " " : "",
                   *gateway_field_area_name(request->area), request->address, request->count);
    if (request->address == silent_at)
        return GATEWAY_TIMEOUT;
    if (request->address <= illegal_to && request->address + request->count > illegal_from) {
        (void)err_set(ERR_INVALID, "illegal");
        return GATEWAY_REFUSED;
    }
    for (int i = 0; i < request->count; i++)
        words[i] = (uint16_t)(request->address + i);
    return GATEWAY_OK;
}

static void finish(void)
{
    gateway_poll_fini(&poll);
    gateway_config_fini(&config);
}

TestSuite(gateway_poll, .fini = finish);

static void use(const char *profile)
{
    char text[2048];

    finish();
    (void)snprintf(text, sizeof text,
                   "{modbus: [{bus: 'tcp://h', devices: [{name: d, profile: p}]}],"
                   " profiles: {p: {%s}}}",
                   profile);
    cr_assert_eq(gateway_config_parse(&config, "t", slice_from_text(text)), ERR_OK, "%s",
                 err_detail());
    cr_assert_eq(gateway_poll_init(&poll, config.buses.all[0].devices), ERR_OK);
}

static void expect(enum gateway_outcome outcome, uint32_t fields, const char *requests)
{
    asked[0] = '\0';
    cr_assert_eq(gateway_poll_run(&poll, respond, NULL, &row), outcome);
    cr_assert_str_eq(asked, requests);
    cr_assert_eq(row.field_count, fields);
}

Test(gateway_poll, neighbors_share_a_request_but_areas_and_holes_do_not)
{
    use("fields: {c: {holding: 4}, a: {holding: 0, type: u32}, b: {holding: 2}, "
        "bit: {holding: 0, bit: 1}, i: {input: 5}, k: {coil: 7}, l: {coil: 8}}");
    expect(GATEWAY_OK, 7, "c7+2 h0+3 h4+1 i5+1");
    cr_assert_str_eq(row.fields[4].name.data, "b");
    cr_assert_eq(row.fields[4].bits, 2);
}

Test(gateway_poll, a_request_spans_holes_up_to_the_gap)
{
    use("gap: 2, fields: {a: {input: 0}, b: {input: 3}, c: {input: 7}}");
    expect(GATEWAY_OK, 3, "i0+4 i7+1");
}

Test(gateway_poll, limits_never_split_a_value)
{
    use("gap: 2000, fields: {a: {input: 0}, b: {input: 123, type: u32}, c: {holding: 0},"
        "d: {holding: 124, type: u32}, e: {coil: 0}, f: {coil: 1999}, g: {coil: 2000}}");
    expect(GATEWAY_OK, 7, "c0+2000 c2000+1 h0+1 h124+2 i0+125");
    use("max_words: 3, fields: {a: {input: 65532, type: u32}, b: {input: 65534, type: u32}}");
    expect(GATEWAY_OK, 2, "i65532+2 i65534+2");
}

Test(gateway_poll, a_refused_field_is_found_named_and_left_out_until_it_works)
{
    use("fields: {a: {input: 0}, b: {input: 1}, c: {input: 2, bit: 0}, c2: {input: 2, bit: 1},"
        "d: {input: 3}}");
    illegal_from = illegal_to = 2;
    expect(GATEWAY_REFUSED, 3, "i0+4 i0+2 i2+2 i2+1 i3+1");
    cr_assert_str_eq(err_detail(), "field c at input 2: illegal (2 fields are refused)");
    expect(GATEWAY_REFUSED, 3, "i0+2 i2+1 i3+1");
    illegal_to = -1;
    expect(GATEWAY_OK, 5, "i0+2 i2+1 i3+1");
    expect(GATEWAY_OK, 5, "i0+4");
}

Test(gateway_poll, an_illegal_hole_is_avoided_from_then_on)
{
    use("gap: 9, fields: {a: {input: 0}, b: {input: 5}}");
    illegal_from = illegal_to = 3;
    expect(GATEWAY_OK, 2, "i0+6 i0+1 i5+1");
    expect(GATEWAY_OK, 2, "i0+1 i5+1");
    expect(GATEWAY_OK, 2, "i0+1 i5+1");
}

Test(gateway_poll, a_device_that_refuses_everything_fails_and_keeps_its_plan)
{
    use("fields: {a: {input: 0}, b: {input: 1}}");
    illegal_to = 9;
    expect(GATEWAY_ERROR, 0, "i0+2 i0+1 i1+1");
    illegal_to = -1;
    expect(GATEWAY_OK, 2, "i0+2");
}

Test(gateway_poll, a_timeout_discards_the_earlier_responses)
{
    use("fields: {a: {input: 0}, b: {input: 5}, c: {input: 9}}");
    silent_at = 5;
    expect(GATEWAY_TIMEOUT, 0, "i0+1 i5+1");
}

Test(gateway_poll, texts_do_not_overwrite_each_other)
{
    use("fields: {a: {input: 0x4142, type: text, words: 1}, b: {input: 0x4143, type: text, "
        "words: 2}}");
    expect(GATEWAY_OK, 2, "i16706+3");
    cr_assert(slice_equal(row.fields[0].text, slice_from_text("AB")));
    cr_assert(slice_equal(row.fields[1].text, slice_from_text("ACAD")));
}
