#include "client/common/payload/payload_senml.h"

#include "client/common/payload/payload_json.h"
#include "client/common/payload/payload_type.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

#define RELATIVE_NS ((INT64_C(1) << 28) * NS_PER_S)

/* The labels before BASES apply to later records as well. */
enum label { BN, BT, BV, BS, BASES, N = BASES, T, V, S, VS, VB, VD, LABELS };

static const struct {
    struct slice name;
    enum field_type type; /* FIELD_FLOAT: any number. */
} labels[LABELS] = {
    {PAYLOAD_SLICE("bn"), FIELD_STRING}, {PAYLOAD_SLICE("bt"), FIELD_FLOAT},
    {PAYLOAD_SLICE("bv"), FIELD_FLOAT},  {PAYLOAD_SLICE("bs"), FIELD_FLOAT},
    {PAYLOAD_SLICE("n"), FIELD_STRING},  {PAYLOAD_SLICE("t"), FIELD_FLOAT},
    {PAYLOAD_SLICE("v"), FIELD_FLOAT},   {PAYLOAD_SLICE("s"), FIELD_FLOAT},
    {PAYLOAD_SLICE("vs"), FIELD_STRING}, {PAYLOAD_SLICE("vb"), FIELD_BOOL},
    {PAYLOAD_SLICE("vd"), FIELD_STRING},
};

enum {
    NAMES_MAX = 256, /* Of one base name, whose units are told apart. */
    VERSION = 10,
    VERSION_SECONDARY_UNITS = 26, /* RFC 9100. Units are only names here, so any will do. */
};

/* What is known at the current record. */
struct pack {
    const struct json_node *found[LABELS];
    struct slice base_unit, unit;
    bool has_null;         /* The record has a label without a value. */
    struct slice base_tag; /* The name of the tag for the base name. */
    uint32_t name_count;
    struct tag names[NAMES_MAX]; /* Each with the unit that it had first. */
};

static bool has_string(struct json_node *record, enum label label)
{
    const struct json_node *node = json_tree_find(record, labels[label].name);

    return node != NULL && node->kind == JSON_KIND_SCALAR && node->field.type == FIELD_STRING;
}

/* Returns LABELS if it is none of them. */
static enum label find_label(struct slice name)
{
    enum label label = BN;

    while (label < LABELS && !slice_equal_short(labels[label].name, name))
        label++;
    return label;
}

/* The labels that describe a value, and are not stored. */
static bool is_metadata(struct slice name)
{
    static const char *const names[] = {"u", "bu", "ut", "bver", "ct", "bct"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (slice_equal_short(name, slice_from_text(names[i])))
            return true;
    }
    return false;
}

static bool is_mandatory(struct slice name)
{
    return name.size > 0 && name.data[name.size - 1] == '_';
}

/* Plain JSON may have a member `bt` too, such as the bean temperature of a roaster. So a pack that
 * begins without a name needs a base first, a value somewhere, and nothing foreign before that. */
static bool begins_with_base(struct json_node *root)
{
    bool has_base = false, has_value = false;

    JSON_TREE_EACH (record, root) {
        JSON_TREE_EACH (member, record) {
            struct slice name = member->field.name;
            enum label label = find_label(name);

            if (label == LABELS && !is_metadata(name) && !is_mandatory(name))
                return false;
            has_base |= name.data[0] == 'b';
            has_value |= label >= V && label < LABELS;
        }
        if (!has_base || has_value)
            break;
    }
    return has_base && has_value;
}

bool payload_senml_detect(struct json_node *root)
{
    return root->kind == JSON_KIND_ARRAY && root->span > 1 && root[1].kind == JSON_KIND_OBJECT &&
           (has_string(root + 1, N) || has_string(root + 1, BN) || begins_with_base(root));
}

/* A later version may change the meaning of any label (RFC 8428, 4.4). */
static enum err check_version(const struct json_node *member)
{
    struct line_field version = member->field;

    if (member->kind == JSON_KIND_SCALAR && payload_type_convert(&version, FIELD_UINT) &&
        (version.bits <= VERSION || version.bits == VERSION_SECONDARY_UNITS))
        return ERR_OK;
    return err_set(ERR_INVALID, "\"bver\" is not a known version, which are 1 to 10 and 26");
}

static enum err read_other(struct payload *payload, const struct json_node *member,
                           struct pack *pack)
{
    struct slice name = member->field.name;

    if (is_mandatory(name))
        return err_set(ERR_INVALID, "the mandatory extension \"%s\" is not supported",
                       quote(name).text);
    if (member->kind == JSON_KIND_NULL)
        payload_build_note(payload, name, "it has no value");
    else if (slice_equal_short(name, PAYLOAD_TEXT("bver")))
        return check_version(member);
    else if (member->kind == JSON_KIND_SCALAR && slice_equal_short(name, PAYLOAD_TEXT("u")))
        pack->unit = member->field.text;
    else if (member->kind == JSON_KIND_SCALAR && slice_equal_short(name, PAYLOAD_TEXT("bu")))
        pack->base_unit = member->field.text;
    else if (is_metadata(name))
        payload_build_note(payload, name, "this SenML label is not stored");
    else
        payload_build_leave_out(
            payload, name,
            "it is no known label; if this is not SenML, set format: json in a rule");
    return ERR_OK;
}

static enum err read_member(struct payload *payload, const struct json_node *member,
                            struct pack *pack)
{
    struct slice name = member->field.name;
    enum field_type type = member->field.type;
    enum label label = find_label(name);

    if (label == LABELS)
        return read_other(payload, member, pack);
    if (member->kind == JSON_KIND_NULL) {
        pack->has_null |= label >= V;
        payload_build_note(payload, name, "it has no value");
        return ERR_OK;
    }
    /* Devices also put strings and booleans into `v`. */
    if (member->kind != JSON_KIND_SCALAR ||
        (label != V && labels[label].type != (type <= FIELD_UINT ? FIELD_FLOAT : type)))
        return err_set(
            ERR_INVALID, "\"%s\" is not a %s; if this is not SenML, set format: json in a rule",
            labels[label].name.data,
            labels[label].type == FIELD_FLOAT ? "number" : field_type_name(labels[label].type));
    if (label >= BASES && pack->found[label] != NULL)
        payload_build_leave_out(payload, name, "a later value has the same name");
    pack->found[label] = member;
    return ERR_OK;
}

static enum err find_time(const struct json_node *const found[LABELS], struct payload_time *ret)
{
    int64_t base_ns = 0, ns = 0;

    if ((found[BT] != NULL && !payload_json_epoch(found[BT], NS_PER_S, &base_ns)) ||
        (found[T] != NULL && !payload_json_epoch(found[T], NS_PER_S, &ns)) ||
        __builtin_add_overflow(base_ns, ns, &ns))
        return err_set(ERR_INVALID, "its time is out of range; SenML counts seconds");
    *ret = (struct payload_time){.ns = ns, .is_own = ns >= RELATIVE_NS};
    return ERR_OK;
}

static enum err add_value(struct payload *payload, uint32_t row, struct slice name,
                          const struct json_node *value, const struct json_node *base)
{
    struct line_field field = value->field;

    field.name = name;
    if (base != NULL && field.type <= FIELD_UINT) {
        struct line_field addend = base->field;

        (void)payload_type_convert(&field, FIELD_FLOAT);
        (void)payload_type_convert(&addend, FIELD_FLOAT);
        field.bits = float_to_bits(float_from_bits(field.bits) + float_from_bits(addend.bits));
        field.text = (struct slice){0};
    }
    return payload_build_value(payload, row, &field);
}

/* Records may differ in their unit alone, such as a longitude and a latitude. Two units of one name
 * in a pack are two quantities too, and must not share a field. */
static enum err name_field(struct payload *payload, struct pack *pack, struct slice *ret_name)
{
    const struct json_node *own = pack->found[N];
    struct slice unit = pack->unit.size > 0 ? pack->unit : pack->base_unit;
    struct slice given = own != NULL && own->field.text.size > 0 ? own->field.text : payload->field;
    struct slice name = given.size > 0 ? given : PAYLOAD_TEXT("value");
    enum payload_units units = payload->rule->units;

    *ret_name = name;
    if (unit.size == 0)
        return ERR_OK;
    if (units == PAYLOAD_UNITS_ALWAYS || (units == PAYLOAD_UNITS_UNNAMED && given.size == 0))
        return payload_build_join(payload, name, PAYLOAD_TEXT("_"), unit, ret_name);
    for (uint32_t i = 0; i < pack->name_count; i++) {
        if (slice_equal_short(pack->names[i].name, name))
            return slice_equal_short(pack->names[i].value, unit)
                       ? ERR_OK
                       : payload_build_join(payload, name, PAYLOAD_TEXT("_"), unit, ret_name);
    }
    if (pack->name_count < NAMES_MAX)
        pack->names[pack->name_count++] = (struct tag){name, unit};
    return ERR_OK;
}

/* Beside its base, a missing value or sum is zero (RFC 8428, 4.5.4). That does not make a number of
 * a text, of a null, or of a record that only sets bases. */
static void imply_zeros(struct pack *pack)
{
    static const struct json_node zero = {.field.type = FIELD_FLOAT, .kind = JSON_KIND_SCALAR};
    const struct json_node **found = pack->found;

    if (pack->has_null || found[VS] != NULL || found[VB] != NULL || found[VD] != NULL ||
        (found[V] != NULL ? found[V]->field.type > FIELD_UINT : !found[N] && !found[T]))
        return;
    if (found[BV] != NULL && found[V] == NULL && found[S] == NULL)
        found[V] = &zero;
    if (found[BS] != NULL && found[S] == NULL)
        found[S] = &zero;
}

static enum err add_values(struct payload *payload, struct pack *pack)
{
    const struct json_node *const *found = pack->found;
    const struct json_node *value = found[V] ? found[V] : found[VS] ? found[VS] : found[VB];
    struct payload_time time = {0};
    struct slice name;
    uint32_t row = 0;
    enum err err = name_field(payload, pack, &name);

    if (found[VD] != NULL)
        payload_build_leave_out(payload, name, "it is binary");
    if ((found[V] != NULL) + (found[VS] != NULL) + (found[VB] != NULL) > 1)
        payload_build_leave_out(payload, name, "its record has more than one value");
    if (err == ERR_OK)
        err = find_time(found, &time);
    if (err == ERR_OK)
        err = payload_build_shared_row(payload, time, &row);
    if (err == ERR_OK && value != NULL) {
        struct json_node own = *value;

        own.field.is_inferred &= value == found[V]; /* The other labels declare the type. */
        err = add_value(payload, row, name, &own, found[BV]);
    }
    if (err != ERR_OK || found[S] == NULL)
        return err;
    err = payload_build_join(payload, name, PAYLOAD_TEXT("_sum"), PAYLOAD_TEXT(""), &name);
    return err == ERR_OK ? add_value(payload, row, name, found[S], found[BS]) : err;
}

static enum err add_record(struct payload *payload, struct json_node *record, struct pack *pack)
{
    const struct payload_series *series = payload->series;
    const struct json_node *base_name = pack->found[BN];
    enum err err = ERR_OK;

    if (record->kind != JSON_KIND_OBJECT)
        return err_set(ERR_INVALID, "it is not an object");
    for (enum label label = BASES; label < LABELS; label++)
        pack->found[label] = NULL;
    pack->unit = (struct slice){0};
    pack->has_null = false;
    JSON_TREE_EACH (member, record) {
        if ((err = read_member(payload, member, pack)) != ERR_OK)
            return err;
    }
    imply_zeros(pack);
    if (pack->found[BN] != base_name)
        err = payload_build_tag(payload, pack->base_tag, pack->found[BN]->field.text);
    if (err == ERR_OK && (pack->found[BN] != base_name || series == NULL))
        err = payload_build_series(payload);
    if (payload->series != series)
        pack->name_count = 0;
    return err == ERR_OK ? add_values(payload, pack) : err;
}

/* A base name such as "/3303/0/" must not replace the device that the topic gives. */
static struct slice base_tag(const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->tag_count; i++) {
        if (slice_equal(payload->tags[i].name, PAYLOAD_TEXT("device")))
            return PAYLOAD_TEXT("bn");
    }
    return PAYLOAD_TEXT("device");
}

enum err payload_senml_rows(struct payload *payload)
{
    struct json_node *root = payload->json.nodes;
    struct pack pack = {.base_tag = base_tag(payload)};
    uint32_t number = 0;

    if (root->kind != JSON_KIND_ARRAY)
        return err_set(ERR_INVALID, "SenML: expected an array of records");
    JSON_TREE_EACH (record, root) {
        enum err err = add_record(payload, record, &pack);

        number++;
        if (err != ERR_OK)
            return err_wrap(err, "SenML record %u", number);
    }
    return ERR_OK;
}
