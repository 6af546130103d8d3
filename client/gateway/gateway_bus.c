#include "client/gateway/gateway_bus.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "client/uplink/local_site.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

/* libmodbus silently uses 9600 for a rate that it does not know. */
#define BAUDS \
    "300, 600, 1200, 2400, 4800, 9600, 19200, 38400, 57600, 115200, 230400, 460800, 921600"

enum { TCP_PORT = 502, TAGS_BYTES_MAX = KEY_SIZE_MAX / 2 };

const struct gateway_device *gateway_buses_find(const struct gateway_buses *buses, const char *name,
                                                const struct gateway_bus **ret_bus)
{
    for (uint32_t i = 0; i < buses->count; i++) {
        const struct gateway_bus *bus = &buses->all[i];

        for (uint32_t j = 0; j < bus->device_count; j++) {
            if (strcmp(bus->devices[j].name, name) == 0) {
                *ret_bus = bus;
                return &bus->devices[j];
            }
        }
    }
    return NULL;
}

/* ---- Devices ------------------------------------------------------------------------------- */

static const struct gateway_profile *find_profile(struct yaml_value value,
                                                  const struct gateway_profiles *profiles)
{
    const char *name = yaml_config_text(value, "");

    for (uint32_t i = 0; i < profiles->count; i++) {
        if (strcmp(profiles->all[i].name, name) == 0)
            return &profiles->all[i];
    }
    yaml_config_fail(value, "the section profiles has no \"%s\"",
                     quote(slice_from_text(name)).text);
    return NULL;
}

static void add_tag(struct yaml_value value, const char *name, struct gateway_device *device)
{
    struct tag tag = {gateway_profile_name(value, name),
                      slice_from_text(yaml_config_text(value, ""))};

    if (tag.value.size > NAME_SIZE_MAX ||
        (tag.value.size > 0 && tag.value.data[tag.value.size - 1] == '\\'))
        yaml_config_fail(value, "expected at most %d bytes that do not end with a backslash",
                         NAME_SIZE_MAX);
    if (device->tag_count > 0 && slice_equal(tag.name, device->tags[0].name))
        yaml_config_fail(value, "this tag is always the name of the device");
    for (uint32_t i = 0; i < device->profile->field_count; i++) {
        if (slice_equal(tag.name, device->profile->fields[i].name))
            yaml_config_fail(value, "\"%s\" is both a tag and a field of the profile",
                             quote(tag.name).text);
    }
    device->tags[device->tag_count++] = tag;
}

static void read_tags(struct yaml_value entry, struct gateway_device *device)
{
    struct yaml_value tags = yaml_config_get(entry, "tags");
    uint32_t count = yaml_config_members(tags, TAG_COUNT_MAX - 1);
    size_t size = 0;

    device->tags = yaml_config_alloc(entry.yaml, count + 1, sizeof *device->tags);
    if (device->tags == NULL)
        return;
    add_tag(yaml_config_get(entry, "name"), "device", device);
    for (uint32_t i = 0; i < count; i++) {
        struct yaml_value tag = yaml_config_at(tags, i);

        add_tag(tag, tag.key, device);
        size += device->tags[i + 1].name.size + device->tags[i + 1].value.size;
    }
    if (size > TAGS_BYTES_MAX)
        yaml_config_fail(tags, "have more than %d bytes", TAGS_BYTES_MAX);
}

static void read_device(struct yaml_value entry, const struct gateway_bus *bus,
                        const struct gateway_profiles *profiles, struct gateway_device *device)
{
    struct yaml_value unit = yaml_config_get(entry, "unit");

    yaml_config_keys(entry, "name, unit, profile, every, tags, may_be_off");
    device->name = yaml_config_text(yaml_config_need(entry, "name"), "");
    /* On a serial line, 0 is the broadcast address, to which no device responds. The standard
     * reserves 248 to 255, but devices come with them. */
    device->unit =
        (uint8_t)yaml_config_int(unit, bus->serial || bus->is_transparent ? 1 : 0, UINT8_MAX, 1);
    device->every_ns = yaml_config_duration(yaml_config_get(entry, "every"), 10 * NS_PER_MS,
                                            24 * 3600 * NS_PER_S, NS_PER_S);
    device->may_be_off =
        yaml_config_choice(yaml_config_get(entry, "may_be_off"), "false, true", bus->may_be_off);
    device->profile = find_profile(yaml_config_need(entry, "profile"), profiles);
    read_tags(entry, device);
}

/* Read the devices of the last bus. */
static void read_devices(struct yaml_value list, const struct gateway_profiles *profiles,
                         struct gateway_buses *buses)
{
    struct gateway_bus *bus = &buses->all[buses->count - 1];
    uint32_t count = yaml_config_items(list, GATEWAY_DEVICES_MAX), total = count;

    for (uint32_t i = 0; i < buses->count; i++)
        total += buses->all[i].device_count;
    if (count == 0)
        yaml_config_fail(list, "expected at least one, such as {name: press-7, profile: meter}");
    if (total > GATEWAY_DEVICES_MAX)
        yaml_config_fail(list, "a gateway has at most %d devices", GATEWAY_DEVICES_MAX);
    bus->devices = yaml_config_alloc(list.yaml, count, sizeof *bus->devices);
    for (uint32_t i = 0; i < count && !yaml_config_failed(list.yaml); i++) {
        struct yaml_value entry = yaml_config_at(list, i);
        const struct gateway_bus *other;

        read_device(entry, bus, profiles, &bus->devices[i]);
        if (gateway_buses_find(buses, bus->devices[i].name, &other) != NULL)
            yaml_config_fail(yaml_config_get(entry, "name"), "a device on %s has the same one",
                             other->name);
        bus->device_count++;
    }
}

/* ---- Buses --------------------------------------------------------------------------------- */

/* Parse "HOST", "HOST:PORT" or "[V6]:PORT". */
static bool parse_endpoint(struct yaml_config *yaml, const char *text, struct gateway_bus *bus)
{
    bool v6 = *text == '[';
    size_t size = strcspn(text + v6, v6 ? "]" : ":/ ");
    const char *rest = text + v6 + size;
    char *host = yaml_config_alloc(yaml, size + 1, 1), *end;
    unsigned long port = TCP_PORT;

    if (host == NULL || size == 0 || (v6 && *rest++ != ']'))
        return false;
    if (rest[0] == ':' && isdigit((unsigned char)rest[1])) {
        port = strtoul(rest + 1, &end, 10);
        rest = end;
    }
    for (size_t i = 0; i < size; i++)
        host[i] = (char)tolower((unsigned char)text[v6 + i]);
    bus->address = host;
    bus->port = (uint16_t)port;
    /* The name is that of the lease, so one endpoint has one spelling. */
    return *rest == '\0' && port >= 1 && port <= UINT16_MAX &&
           snprintf(bus->name, sizeof bus->name, v6 ? "%stcp://[%s]:%lu" : "%stcp://%s:%lu",
                    bus->is_transparent ? "rtu+" : "", host, port) < (int)sizeof bus->name;
}

static void read_url(struct yaml_value value, struct gateway_bus *bus)
{
    const char *url = yaml_config_text(value, ""), *tcp;

    bus->serial = strncmp(url, "rtu:", 4) == 0;
    bus->is_transparent = strncmp(url, "rtu+", 4) == 0;
    tcp = bus->is_transparent ? url + 4 : url;
    if (bus->serial && url[4] != '\0' && strlen(url) < sizeof bus->name) {
        memcpy(bus->name, url, strlen(url) + 1);
        bus->address = url + 4;
    } else if (strncmp(tcp, "tcp://", 6) != 0 || !parse_endpoint(value.yaml, tcp + 6, bus)) {
        yaml_config_fail(
            value, "expected tcp://HOST[:PORT], rtu+tcp://HOST[:PORT] or rtu:/dev/NAME, not \"%s\"",
            quote(slice_from_text(url)).text);
    }
}

static void read_serial(struct yaml_value entry, struct gateway_bus *bus)
{
    struct yaml_value baud = yaml_config_get(entry, "baud");
    struct yaml_value parity = yaml_config_get(entry, "parity");
    struct yaml_value stop_bits = yaml_config_get(entry, "stop_bits");

    if (!bus->serial &&
        (yaml_config_has(baud) || yaml_config_has(parity) || yaml_config_has(stop_bits)))
        yaml_config_fail(entry, "baud, parity and stop_bits apply only to an rtu: bus");
    /* The defaults are those of the standard. */
    (void)yaml_config_choice(baud, BAUDS, 0);
    bus->baud = (int)yaml_config_int(baud, 1, INT32_MAX, 19200);
    bus->parity = "ENO"[yaml_config_choice(parity, "even, none, odd", 0)];
    bus->stop_bits = (int)yaml_config_int(stop_bits, 1, 2, 1);
}

/* The name without the kind of frames: one port is one bus. */
static const char *endpoint_of(const struct gateway_bus *bus)
{
    return bus->name + (bus->is_transparent ? strlen("rtu+") : 0);
}

static void read_bus(struct yaml_value entry, const struct gateway_profiles *profiles,
                     struct gateway_buses *buses)
{
    struct gateway_bus *bus = &buses->all[buses->count++];
    struct yaml_value url;

    yaml_config_keys(entry, "bus, devices, database, timeout, pause, settle, machine, baud, "
                            "parity, stop_bits, may_be_off");
    url = yaml_config_need(entry, "bus");
    read_url(url, bus);
    read_serial(entry, bus);
    bus->machine = yaml_config_text(yaml_config_get(entry, "machine"), NULL);
    for (const struct gateway_bus *other = buses->all; other < bus; other++) {
        bool apart = bus->machine != NULL && other->machine != NULL &&
                     strcasecmp(bus->machine, other->machine) != 0;

        if (strcmp(endpoint_of(other), endpoint_of(bus)) == 0 && !apart)
            yaml_config_fail(url, "is listed twice; put all of its devices into one entry");
    }
    bus->database = local_site_database(yaml_config_get(entry, "database"));
    bus->timeout_ns =
        yaml_config_duration(yaml_config_get(entry, "timeout"), NS_PER_MS, 30 * NS_PER_S, NS_PER_S);
    bus->pause_ns = yaml_config_duration(yaml_config_get(entry, "pause"), 0, 30 * NS_PER_S, 0);
    bus->settle_ns = yaml_config_duration(yaml_config_get(entry, "settle"), 0, 30 * NS_PER_S, 0);
    bus->may_be_off = yaml_config_choice(yaml_config_get(entry, "may_be_off"), "false, true", 0);
    read_devices(yaml_config_need(entry, "devices"), profiles, buses);
}

void gateway_buses_read(struct yaml_value root, struct gateway_buses *ret_buses)
{
    struct yaml_value section = yaml_config_get(root, "modbus");
    struct gateway_profiles profiles;
    uint32_t count;

    gateway_profiles_read(yaml_config_get(root, "profiles"), &profiles);
    count = yaml_config_items(section, GATEWAY_BUSES_MAX);
    *ret_buses =
        (struct gateway_buses){yaml_config_alloc(root.yaml, count, sizeof *ret_buses->all), 0};
    for (uint32_t i = 0; i < count && !yaml_config_failed(root.yaml); i++)
        read_bus(yaml_config_at(section, i), &profiles, ret_buses);
}
