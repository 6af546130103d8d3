#include "client/payload/payload_senml.h"

#include "client/payload/payload_json.h"
#include "client/payload/payload_type.h"
#include "client/wire/quote.h"

#define SECOND      INT64_C(1000000000)
#define RELATIVE_NS ((INT64_C(1) << 28) * SECOND)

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

static bool has_string(struct json_node *record, enum label label)
{
    const struct json_node *node = json_tree_find(record, labels[label].name);

    return node != NULL && node->kind == JSON_KIND_SCALAR && node->field.type == FIELD_STRING;
}

bool payload_senml_detect(struct json_node *root)
{
    return root->kind == JSON_KIND_ARRAY && root->span > 1 && root[1].kind == JSON_KIND_OBJECT &&
           (has_string(root + 1, N) || has_string(root + 1, BN));
}

static enum err read_member(struct payload *payload, const struct json_node *member,
                            const struct json_node *found[LABELS])
{
    struct slice name = member->field.name;
    enum field_type type = member->field.type;
    enum label label = BN;

    while (label < LABELS && !slice_equal_short(labels[label].name, name))
        label++;
    if (label == LABELS && name.size > 0 && name.data[name.size - 1] == '_')
        return err_set(ERR_INVALID, "the mandatory extension \"%s\" is not supported",
                       quote(name).text);
    if (label == LABELS || member->kind == JSON_KIND_NULL) {
        payload_build_note(payload, name,
                           label == LABELS ? "this SenML label is not stored" : "it has no value");
        return ERR_OK;
    }
    /* Devices also put strings and booleans into `v`. */
    if (member->kind != JSON_KIND_SCALAR ||
        (label != V && labels[label].type != (type <= FIELD_UINT ? FIELD_FLOAT : type)))
        return err_set(
            ERR_INVALID, "\"%s\" is not a %s; if this is not SenML, set format: json in a rule",
            labels[label].name.data,
            labels[label].type == FIELD_FLOAT ? "number" : field_type_name(labels[label].type));
    found[label] = member;
    return ERR_OK;
}

static enum err find_time(const struct json_node *const found[LABELS], struct payload_time *ret)
{
    int64_t base_ns = 0, ns = 0;

    if ((found[BT] != NULL && !payload_json_epoch(found[BT], SECOND, &base_ns)) ||
        (found[T] != NULL && !payload_json_epoch(found[T], SECOND, &ns)) ||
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

static enum err add_values(struct payload *payload, const struct json_node *const found[LABELS])
{
    bool is_named = found[N] != NULL && found[N]->field.text.size > 0;
    struct slice name = is_named                  ? found[N]->field.text
                        : payload->field.size > 0 ? payload->field
                                                  : PAYLOAD_TEXT("value");
    const struct json_node *value = found[V] ? found[V] : found[VS] ? found[VS] : found[VB];
    struct payload_time time = {0};
    uint32_t row = 0;
    enum err err = find_time(found, &time);

    if (found[VD] != NULL)
        payload_build_leave_out(payload, name, "it is binary");
    if (err == ERR_OK)
        err = payload_build_shared_row(payload, time, &row);
    if (err == ERR_OK && value != NULL)
        err = add_value(payload, row, name, value, found[BV]);
    if (err != ERR_OK || found[S] == NULL)
        return err;
    err = payload_build_join(payload, name, PAYLOAD_TEXT("_sum"), PAYLOAD_TEXT(""), &name);
    return err == ERR_OK ? add_value(payload, row, name, found[S], found[BS]) : err;
}

static enum err add_record(struct payload *payload, struct json_node *record,
                           const struct json_node *found[LABELS])
{
    const struct json_node *base_name = found[BN];
    enum err err = ERR_OK;

    if (record->kind != JSON_KIND_OBJECT)
        return err_set(ERR_INVALID, "it is not an object");
    for (enum label label = BASES; label < LABELS; label++)
        found[label] = NULL;
    JSON_TREE_EACH (member, record) {
        if ((err = read_member(payload, member, found)) != ERR_OK)
            return err;
    }
    if (found[BN] != base_name)
        err = payload_build_tag(payload, PAYLOAD_TEXT("device"), found[BN]->field.text);
    if (err == ERR_OK && (found[BN] != base_name || payload->series == NULL))
        err = payload_build_series(payload);
    return err == ERR_OK ? add_values(payload, found) : err;
}

enum err payload_senml_rows(struct payload *payload)
{
    const struct json_node *found[LABELS] = {0};
    struct json_node *root = payload->json.nodes;
    uint32_t number = 0;

    if (root->kind != JSON_KIND_ARRAY)
        return err_set(ERR_INVALID, "SenML: expected an array of records");
    JSON_TREE_EACH (record, root) {
        enum err err = add_record(payload, record, found);

        number++;
        if (err != ERR_OK)
            return err_wrap(err, "SenML record %u", number);
    }
    return ERR_OK;
}
