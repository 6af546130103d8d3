#include "node/write/mqtt/mqtt_rules.h"

#include <stdlib.h>
#include <string.h>

struct mqtt_rules {
    _Atomic(const struct payload_rules *) current;
    struct payload_rules **sets; /* Owned: every set that has been in force. */
    uint32_t count, capacity;
};

enum err mqtt_rules_use(struct node *node, const char *text)
{
    struct mqtt_rules *rules = node->mqtt_rules;
    uint32_t at = 0;

    if (rules == NULL && (rules = node->mqtt_rules = calloc(1, sizeof *rules)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for mqtt.rules");
    while (at < rules->count && strcmp(payload_rules_text(rules->sets[at]), text) != 0)
        at++;
    if (at == rules->count && text[0] != '\0') {
        enum err err =
            ARRAY_GROW(rules->sets, rules->capacity, at, 4)
                ? payload_rules_read("mqtt.rules", slice_from_text(text), "", &rules->sets[at])
                : err_set(ERR_NO_MEMORY, "no memory for mqtt.rules");

        if (err != ERR_OK)
            return err;
        payload_rules_warn(rules->sets[rules->count++], "mqtt.rules");
    }
    /* The release makes the new set visible to a worker that loads the pointer. */
    atomic_store_explicit(&rules->current, text[0] != '\0' ? rules->sets[at] : NULL,
                          memory_order_release);
    return ERR_OK;
}

const struct payload_rules *mqtt_rules_current(const struct node *node)
{
    return node->mqtt_rules == NULL
               ? NULL
               : atomic_load_explicit(&node->mqtt_rules->current, memory_order_acquire);
}

const struct payload_rules *mqtt_rules_of(const struct worker *worker)
{
    return worker->settings != NULL ? worker->settings->mqtt_rules
                                    : mqtt_rules_current(worker->node);
}

void mqtt_rules_close(struct node *node)
{
    struct mqtt_rules *rules = node->mqtt_rules;

    if (rules == NULL)
        return;
    for (uint32_t i = 0; i < rules->count; i++)
        payload_rules_free(rules->sets[i]);
    free(rules->sets);
    free(rules);
    node->mqtt_rules = NULL;
}
