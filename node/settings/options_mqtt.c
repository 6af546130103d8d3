#include "node/settings/options_mqtt.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/formats/mqtt_packet.h"
#include "storage/text/quote.h"

#define KEY(name, kind)                                                      \
    {                                                                        \
#name, kind, offsetof(struct options_broker, name), 0, 0, "", "", "" \
    }

const struct setting options_mqtt_keys[OPTIONS_MQTT_KEYS] = {
    KEY(name, SETTING_TEXT),      KEY(url, SETTING_PATH),      KEY(database, SETTING_DATABASE),
    KEY(client_id, SETTING_PATH), KEY(user, SETTING_PATH),     KEY(password_file, SETTING_FILE),
    KEY(tls_ca, SETTING_FILE),    KEY(tls_cert, SETTING_FILE), KEY(tls_key, SETTING_FILE),
    KEY(rebirth, SETTING_SWITCH),
};

/* ---- Checking ------------------------------------------------------------------------------ */

static bool is_filter(struct slice topic)
{
    for (size_t i = 0; i < topic.size; i++) {
        if ((unsigned char)topic.data[i] < 0x20)
            return false;
    }
    return topic.size < OPTIONS_TOPIC_MAX && mqtt_packet_filter_is_valid(topic);
}

enum err options_mqtt_add_topic(struct options_broker *broker, struct slice topic)
{
    if (!is_filter(topic))
        return err_set(ERR_INVALID,
                       "topics: \"%s\" is not a topic filter of at most %d bytes, such as "
                       "\"plant/+/temp\" or \"#\", in quotes",
                       quote(topic).text, OPTIONS_TOPIC_MAX - 1);
    if (topic.size >= 7 && memcmp(topic.data, "$share/", 7) == 0)
        return err_set(ERR_INVALID, "topics: shared subscriptions are not supported, or needed: "
                                    "one node subscribes for the site");
    if (broker->topic_count == OPTIONS_TOPICS_MAX)
        return err_set(ERR_INVALID, "topics: more than %d", OPTIONS_TOPICS_MAX);
    memcpy(broker->topics[broker->topic_count++], topic.data, topic.size);
    return ERR_OK;
}

static bool parse_url(struct options_broker *broker)
{
    static const char name_bytes[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    const char *at = broker->url;
    unsigned long port;
    bool bracket;
    size_t size;

    broker->tls = strncmp(at, "mqtts://", 8) == 0;
    if (!broker->tls && strncmp(at, "mqtt://", 7) != 0)
        return false;
    at += broker->tls ? 8 : 7;
    bracket = *at == '[';
    at += bracket;
    size = strspn(at, bracket ? "0123456789abcdefABCDEF:." : name_bytes);
    if (size == 0 || size >= sizeof broker->host || (bracket && at[size] != ']'))
        return false;
    memcpy(broker->host, at, size);
    at += size + bracket;
    port = broker->tls ? 8883 : 1883;
    if (*at == ':') {
        size = strspn(++at, "0123456789");
        port = size > 0 && size <= 5 ? strtoul(at, NULL, 10) : 0;
        at += size;
    }
    broker->port = (uint16_t)port;
    return port > 0 && port <= UINT16_MAX && (*at == '\0' || strcmp(at, "/") == 0);
}

enum err options_mqtt_add_broker(struct options_mqtt *mqtt)
{
    struct options_broker *broker = &mqtt->brokers[mqtt->broker_count];

    if (broker->name[0] == '\0' || broker->url[0] == '\0' || broker->topic_count == 0)
        return err_set(ERR_INVALID, "this broker has no %s",
                       broker->name[0] == '\0'  ? "name"
                       : broker->url[0] == '\0' ? "url"
                                                : "topics; [\"#\"] subscribes to all");
    /* The error does not quote the URL, which may contain a password. */
    if (!parse_url(broker))
        return err_set(ERR_INVALID, "url: expected mqtt://HOST[:PORT] or mqtts://HOST[:PORT]; "
                                    "credentials go into user and password_file, or in stored "
                                    "settings into user and password: {secret: NAME}");
    if ((broker->tls_cert[0] == '\0') != (broker->tls_key[0] == '\0'))
        return err_set(ERR_INVALID, "tls_cert and tls_key must be set together");
    if (!broker->tls && (broker->tls_ca[0] != '\0' || broker->tls_cert[0] != '\0'))
        return err_set(ERR_INVALID, "tls_ca and tls_cert require a url with mqtts://");
    if (broker->password_file[0] != '\0' && broker->user[0] == '\0')
        return err_set(ERR_INVALID, "password_file requires user");
    for (uint32_t i = 0; i < mqtt->broker_count; i++) {
        if (strcmp(mqtt->brokers[i].name, broker->name) == 0)
            return err_set(ERR_INVALID, "two brokers are named %s", broker->name);
    }
    mqtt->broker_count++;
    return ERR_OK;
}

bool options_mqtt_same_broker(const struct options_broker *a, const struct options_broker *b)
{
    /* This is exact, because each broker is zeroed first and no key is read twice. */
    return memcmp((const char *)a, (const char *)b, sizeof *a) == 0;
}

bool options_mqtt_same_brokers(const struct options_mqtt *a, const struct options_mqtt *b)
{
    bool is_same = a->broker_count == b->broker_count;

    for (uint32_t i = 0; is_same && i < a->broker_count; i++)
        is_same = options_mqtt_same_broker(&a->brokers[i], &b->brokers[i]);
    return is_same;
}

/* ---- Printing ------------------------------------------------------------------------------ */

static void print_broker(const struct options_broker *broker, FILE *out)
{
    char text[SETTING_TEXT_MAX];

    (void)fputs("    - {", out);
    for (size_t i = 0; i < OPTIONS_MQTT_KEYS; i++) {
        setting_format(&options_mqtt_keys[i], broker, text, sizeof text);
        if (text[0] == '\0' ||
            (options_mqtt_keys[i].kind == SETTING_SWITCH && !broker->names_rebirth))
            continue;
        (void)fprintf(out, "%s: ", options_mqtt_keys[i].path);
        setting_print(&options_mqtt_keys[i], broker, out);
        (void)fputs(", ", out);
    }
    for (uint32_t i = 0; i < broker->topic_count; i++) {
        (void)fputs(i == 0 ? "topics: [" : ", ", out);
        setting_print_text(broker->topics[i], out);
    }
    (void)fputs("]}\n", out);
}

void options_mqtt_print(const struct options_mqtt *mqtt, FILE *out)
{
    (void)fprintf(out,
                  "  # Up to %d brokers that the site subscribes to. Each has a name, a url "
                  "(mqtt://HOST[:PORT]\n"
                  "  # or mqtts://HOST[:PORT]) and a list of topics. The optional keys are "
                  "database, client_id,\n"
                  "  # user, password_file, tls_ca, tls_cert, tls_key and rebirth.\n"
                  "  # default: none\n"
                  "  brokers:%s\n",
                  OPTIONS_BROKERS_MAX, mqtt->broker_count == 0 ? " []" : "");
    for (uint32_t i = 0; i < mqtt->broker_count; i++)
        print_broker(&mqtt->brokers[i], out);
    (void)fprintf(
        out,
        "  # Up to %d rules that map topics to rows. The first that matches counts, and a reload\n"
        "  # applies changes. Each has a topic, such as \"plant/{hall}/{_field}\". The optional "
        "keys\n"
        "  # include table, database, format, fields, tags, types, time, zone and ignore. The\n"
        "  # manual's page on MQTT rules has them all.\n"
        "  # default: only the built-in rules\n"
        "  rules:%s\n",
        PAYLOAD_RULES_MAX, mqtt->rules[0] == '\0' ? " []" : "");
    for (const char *at = mqtt->rules; *at != '\0'; at += strcspn(at, "\n") + 1)
        (void)fprintf(out, "    %.*s\n", (int)strcspn(at, "\n"), at);
}
