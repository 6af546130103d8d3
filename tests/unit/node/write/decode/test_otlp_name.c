#include <criterion/criterion.h>

#include "node/write/decode/otlp_name.h"

static enum err translate(const char *name, const char *unit, enum otlp_name_type type,
                          struct slice *ret_name)
{
    static char buffer[NAME_SIZE_MAX];

    return otlp_name_of(slice_from_text(name), slice_from_text(unit), type, buffer, ret_name);
}

Test(otlp_name, follows_the_rules_of_prometheus)
{
    static const struct {
        const char *name, *unit;
        enum otlp_name_type type;
        const char *expected;
    } cases[] = {
        {"oven.temp", "s", OTLP_NAME_COUNTER, "oven_temp_seconds_total"},
        {"total.loaves.total", "1", OTLP_NAME_COUNTER, "loaves_total"},
        {"ratio.of.fan", "1", OTLP_NAME_GAUGE, "of_fan_ratio"},
        {"fan", "1", OTLP_NAME_OTHER, "fan"},
        {"belt.seconds.idle", "s", OTLP_NAME_GAUGE, "belt_seconds_idle"},
        {"belt", " m / s ", OTLP_NAME_GAUGE, "belt_meters_per_second"},
        {"bake", "{loaf}/h", OTLP_NAME_GAUGE, "bake_per_hour"},
        {"bake", "By/{loaf}", OTLP_NAME_GAUGE, "bake_bytes"},
        {"turns", "1/min", OTLP_NAME_GAUGE, "turns_per_min"},
        {"use", "kW.h", OTLP_NAME_OTHER, "use_kW_h"},
        {"area", "[m^]/[d]", OTLP_NAME_OTHER, "area_m_per_d"},
        {"_a__b-c:d.", "/", OTLP_NAME_OTHER, "a_b_c:d"},
        {"3d.parts", "%", OTLP_NAME_OTHER, "_3d_parts_percent"},
        {"größe", "°C", OTLP_NAME_OTHER, "größe_C"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice name;

        cr_assert_eq(translate(cases[i].name, cases[i].unit, cases[i].type, &name), ERR_OK);
        cr_assert(slice_is(name, cases[i].expected), "%.*s", (int)name.size, name.data);
    }
}

Test(otlp_name, rejects_what_is_empty_or_too_long)
{
    char text[NAME_SIZE_MAX + 1] = "";
    struct slice name;

    memset(text, 'x', NAME_SIZE_MAX);
    cr_assert_eq(translate(text, "", OTLP_NAME_OTHER, &name), ERR_OK);
    cr_assert_eq(translate(text, "", OTLP_NAME_COUNTER, &name), ERR_LIMIT);
    cr_assert_eq(translate("x", text, OTLP_NAME_OTHER, &name), ERR_LIMIT);
    cr_assert_eq(translate("._", "s", OTLP_NAME_COUNTER, &name), ERR_INVALID);
}
