#include "client/gateway/gateway_poll.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/gateway/gateway_config.h"
#include "storage/base/rand.h"

static struct gateway_config config;
static struct gateway_poll poll;
static struct line row;

/* The device: each word is its address. */
static char requested[1024];
static int illegal_from = -1, illegal_to = -1, lost_at = -1;
static enum gateway_outcome refusal = GATEWAY_REFUSED; /* What the illegal addresses cause. */
static int refusals, offset;                           /* The second is added to each word. */

static enum gateway_outcome respond(void *ctx, uint8_t unit, const struct gateway_request *request,
                                    uint16_t *words)
{
    size_t used = strlen(requested);

    (void)ctx;
    cr_assert_eq(unit, 1);
    (void)snprintf(requested + used, sizeof requested - used, "%s%c%d+%d", used > 0 ? " " : "",
                   *gateway_field_area_name(request->area), request->address, request->count);
    if (request->address == lost_at) {
        lost_at = -1;
        return GATEWAY_TIMEOUT;
    }
    if (request->address <= illegal_to && request->address + request->count > illegal_from) {
        (void)err_set(ERR_INVALID, "illegal");
        refusals++;
        return refusal;
    }
    for (int i = 0; i < request->count; i++)
        words[i] = (uint16_t)(request->address + i + offset);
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
    requested[0] = '\0';
    cr_assert_eq(gateway_poll_run(&poll, respond, NULL, &row), outcome, "%s", requested);
    cr_assert_str_eq(requested, requests, "%s", requested);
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

Test(gateway_poll, a_request_is_cut_at_a_gap_first)
{
    use("gap: 20, fields: {w: {input: 83}, w_sf: {input: 84}, state: {input: 93}}");
    illegal_from = illegal_to = 90;
    expect(GATEWAY_OK, 3, "i83+11 i83+2 i93+1");
}

Test(gateway_poll, a_value_is_never_parted_from_its_exponent)
{
    use("fields: {a: {input: 0, exponent: 2}, b: {input: 1, exponent: 2}, c: {input: 4, exponent: "
        "2}}");
    expect(GATEWAY_OK, 3, "i0+5");
    cr_assert_eq(float_from_bits(row.fields[2].bits), 400);
    illegal_from = illegal_to = 0;
    expect(GATEWAY_REFUSED, 2, "i0+5 i0+3 i1+4");
    use("max_words: 3, fields: {b: {input: 1, exponent: 3}, c: {input: 4, exponent: 3}}");
    expect(GATEWAY_OK, 2, "i1+3 i3+2");
}

Test(gateway_poll, an_invalid_value_is_named)
{
    use("fields: {a: {input: 10, exponent: 11}, b: {input: 12}}");
    expect(GATEWAY_REFUSED, 1, "i10+3");
    cr_assert_not_null(strstr(err_detail(), "field a at input 10: its exponent is not"));
}

Test(gateway_poll, a_lost_frame_is_requested_again_if_the_device_has_just_responded)
{
    use("fields: {a: {input: 0}, b: {input: 5}, c: {input: 9}}");
    lost_at = 5;
    expect(GATEWAY_OK, 3, "i0+1 i5+1 i5+1 i9+1");
}

Test(gateway_poll, a_field_with_another_exception_is_isolated_and_retried_less_often)
{
    use("fields: {a: {input: 0}, b: {input: 1}, c: {input: 9}}");
    refusal = GATEWAY_EXCEPTION;
    illegal_from = illegal_to = 0;
    expect(GATEWAY_REFUSED, 2, "i0+2 i0+1 i1+1 i9+1");
    expect(GATEWAY_REFUSED, 2, "i1+1 i9+1 i0+1");
    expect(GATEWAY_REFUSED, 2, "i1+1 i9+1");
    cr_assert_str_eq(err_detail(), "field a at input 0: illegal");
    illegal_to = -1;
    expect(GATEWAY_OK, 3, "i1+1 i9+1 i0+1");
    expect(GATEWAY_OK, 3, "i0+2 i9+1");
}

Test(gateway_poll, a_dead_or_sleeping_device_costs_one_request_for_each_poll)
{
    use("fields: {a: {input: 0}, b: {input: 1}, c: {input: 9}}");
    refusal = GATEWAY_TIMEOUT;
    illegal_to = 9;
    expect(GATEWAY_TIMEOUT, 0, "i0+2");
    expect(GATEWAY_TIMEOUT, 0, "i0+2");
    expect(GATEWAY_TIMEOUT, 0, "i9+1");
    refusal = GATEWAY_EXCEPTION;
    expect(GATEWAY_ERROR, 0, "i0+2");
    illegal_to = -1;
    expect(GATEWAY_OK, 3, "i1+1 i0+2 i9+1");
}

Test(gateway_poll, a_device_that_dies_in_a_poll_keeps_what_was_read_and_regains_its_plan)
{
    use("fields: {a: {input: 0}, b: {input: 5}, c: {input: 6}, d: {input: 8}, e: {input: 10}}");
    refusal = GATEWAY_TIMEOUT;
    illegal_from = 1;
    illegal_to = 99;
    expect(GATEWAY_REFUSED, 1, "i0+1 i5+2 i5+2 i8+1 i8+1");
    illegal_to = -1;
    expect(GATEWAY_OK, 5, "i0+1 i10+1 i5+1 i6+1 i8+1");
    expect(GATEWAY_OK, 5, "i0+1 i5+2 i8+1 i10+1");
}

/* Returns the fields of the last row. */
static uint32_t poll_often(int polls)
{
    refusals = 0;
    for (int i = 0; i < polls; i++) {
        requested[0] = '\0';
        (void)gateway_poll_run(&poll, respond, NULL, &row);
        for (uint32_t k = 0; k < row.field_count; k++)
            cr_assert_eq(row.fields[k].bits, strtoul(row.fields[k].name.data + 1, NULL, 10));
    }
    return row.field_count;
}

Test(gateway_poll, any_faulty_range_costs_only_its_own_fields_and_little_time)
{
    static const enum gateway_outcome faults[] = {GATEWAY_EXCEPTION, GATEWAY_ERROR,
                                                  GATEWAY_TIMEOUT};
    struct rand random;

    rand_init(&random, 1);
    for (int round = 0; round < 90; round++) {
        char profile[1024] = "gap: 2, fields: {";
        uint32_t count = 0, good = 0;

        refusal = faults[round % 3];
        illegal_from = (int)rand_below(&random, 30);
        illegal_to = illegal_from + (int)rand_below(&random, 10);
        for (int at = 0; at < 30; at += 1 + (int)rand_below(&random, 4), count++) {
            (void)snprintf(strchr(profile, '\0'), 32, "f%d: {input: %d},", at, at);
            good += at < illegal_from || at > illegal_to;
        }
        memcpy(strchr(profile, '\0'), "}", 2);
        use(profile);
        cr_assert_eq(poll_often(900), good, "round %d", round);
        cr_assert_eq(poll_often(300), good, "round %d", round);
        cr_assert(refusal == GATEWAY_EXCEPTION || refusals <= 10, "round %d: %d", round, refusals);
        illegal_to = -1;
        cr_assert_eq(poll_often(31), count, "round %d", round);
    }
}

Test(gateway_poll, texts_do_not_overwrite_each_other)
{
    use("fields: {a: {input: 0x4142, type: text, words: 1}, b: {input: 0x4143, type: text, "
        "words: 2}}");
    expect(GATEWAY_OK, 2, "i16706+3");
    cr_assert(slice_equal(row.fields[0].text, slice_from_text("AB")));
    cr_assert(slice_equal(row.fields[1].text, slice_from_text("ACAD")));
}

Test(gateway_poll, a_poll_without_any_value_is_not_ok)
{
    use("fields: {a: {holding: 0, missing: 0}, b: {holding: 1, missing: 1}}");
    expect(GATEWAY_REFUSED, 0, "h0+2");
    cr_assert_not_null(strstr(err_detail(), "NaN or missing"));
    offset = 5;
    expect(GATEWAY_OK, 2, "h0+2");
}

Test(gateway_poll, a_blank_field_counts_only_if_it_has_had_a_value)
{
    const struct gateway_field *first = NULL;

    use("fields: {spare: {holding: 0, missing: [0, 5]}, b: {holding: 1, missing: 6}, "
        "c: {holding: 2}}");
    expect(GATEWAY_OK, 2, "h0+3");
    offset = 5;
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(gateway_poll_blanks(&poll, 2, &first), 0);
        expect(GATEWAY_OK, 1, "h0+3");
    }
    cr_assert_eq(gateway_poll_blanks(&poll, 2, &first), 1);
    cr_assert(slice_is(first->name, "b"));
    offset = 0;
    expect(GATEWAY_OK, 2, "h0+3");
    cr_assert_eq(gateway_poll_blanks(&poll, 0, &first), 0);
}
