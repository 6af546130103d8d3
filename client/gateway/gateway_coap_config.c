#include "client/gateway/gateway_coap_config.h"

#include <arpa/inet.h>

#include "client/common/protocol/dead_letter_budget.h"
#include "client/uplink/local_site.h"

enum { DEFAULT_PORT = 5683 };

/* Read "NETWORK,..." or a list of them. */
static void read_allow(struct yaml_value value, struct networks *all)
{
    bool list = !yaml_config_is_scalar(value);
    uint32_t count = list ? yaml_config_items(value, NETWORKS_MAX) : 1;

    for (uint32_t i = 0; i < count; i++) {
        struct networks some;

        if (!networks_parse(yaml_config_text(list ? yaml_config_at(value, i) : value, ""), &some) ||
            all->count + some.count > NETWORKS_MAX) {
            yaml_config_fail(value, "expected at most %d networks such as 10.0.0.0/8 or fd00::/8",
                             NETWORKS_MAX);
            return;
        }
        memcpy(all->network + all->count, some.network, some.count * sizeof *some.network);
        all->count += some.count;
    }
    if (all->count == 0)
        yaml_config_fail(value, "list the networks that may send, such as [10.0.0.0/8]");
}

void gateway_coap_config_read(struct yaml_value section, struct gateway_coap_config *ret_config)
{
    struct yaml_value host;
    struct in6_addr address;

    *ret_config = (struct gateway_coap_config){0};
    if (!yaml_config_has(section))
        return;
    yaml_config_keys(section,
                     "host, port, allow, database, client_parameter, rejected_bytes, rules");
    ret_config->port =
        (uint16_t)yaml_config_int(yaml_config_get(section, "port"), 1, UINT16_MAX, DEFAULT_PORT);
    host = yaml_config_get(section, "host");
    ret_config->host = yaml_config_text(host, "0.0.0.0");
    if (inet_pton(AF_INET, ret_config->host, &address) != 1 &&
        inet_pton(AF_INET6, ret_config->host, &address) != 1)
        yaml_config_fail(host, "expected an IP address, such as 10.0.0.1 or \"::\"");
    read_allow(yaml_config_get(section, "allow"), &ret_config->allow);
    ret_config->database = local_site_database(yaml_config_get(section, "database"));
    /* The default is the endpoint name of LwM2M and of RFC 9176. */
    ret_config->rejected_bytes = yaml_config_size(yaml_config_get(section, "rejected_bytes"), 0,
                                                  UINT64_C(64) << 30, DEAD_LETTER_BUDGET_BOUND);
    ret_config->client_parameter =
        yaml_config_text(yaml_config_get(section, "client_parameter"), "ep");
}

enum err gateway_coap_config_rules(struct gateway_coap_config *config, struct yaml_value section)
{
    struct yaml_value rules = yaml_config_get(section, "rules");
    enum err err = config->port != 0 ? payload_rules_from_yaml(rules.file, rules.node, "coap.rules",
                                                               &config->rules)
                                     : ERR_OK;

    payload_rules_warn(config->rules, "coap.rules");
    return err == ERR_OK ? ERR_OK : yaml_tree_hint(rules.file, err);
}

void gateway_coap_config_fini(struct gateway_coap_config *config)
{
    payload_rules_free(config->rules);
    config->rules = NULL;
}
