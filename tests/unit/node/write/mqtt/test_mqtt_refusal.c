/*
 * Which connections that the port refuses are a warning, and what it says.
 */
#include "node/deliveries/deliveries.h"
#include "tests/unit/node/write/mqtt/port_rig.h"

static void take_flow(void *ctx, const struct flow *flow)
{
    *(struct flow *)ctx = *flow;
}

static bool warning_has(const char *text)
{
    struct flow flow = {0};

    deliveries_each(worker_now_ms(), take_flow, &flow);
    return flow.warning[0] != '\0' &&
           (strstr(flow.warning, text) != NULL || strstr(flow.remedy, text) != NULL);
}

static void connect_without_tls(struct slice first)
{
    new_peer();
    fake_peer_connect(&peer);
    peer.conn->refused = first;
    peer.conn->events->end(peer.conn, err_set(ERR_VERSION, "this port requires TLS"));
    peer.conn->refused = (struct slice){0};
    pass(2000);
}

Test(mqtt_refusal, a_refused_device_is_a_warning_and_a_probe_is_none, .init = start)
{
    struct mqtt_connect connect = {.client_id = S("dev"), .password = S("mrt_secret")};

    set_client(ACCESS_WRITER, S(""));
    fake_peer_connect(&peer);
    hang_up();
    fake_peer_connect(&peer);
    pass(ADMISSION_MS + 1);
    fake_peer_connect(&peer);
    bytes_put(&out, "GET / HTTP/1.0\r\n\r\n", 18);
    send_out(SIZE_MAX);
    pass(2000);
    connect_without_tls(S("GET / HTTP/1.0\r\n\r\n"));
    worker.access_current = false;
    cr_assert_eq(connect_with(connect), MQTT_UNAVAILABLE);
    worker.access_current = true;
    cr_assert_not(warning_has(""));

    cr_assert_eq(connect_with(connect), MQTT_BAD_PASSWORD);
    cr_expect(warning_has("device \"dev\"") && warning_has("does not recognize this token"));
    cr_expect(warning_has("role writer") && !warning_has("secret"));
    connect.client_id = connect.password;
    cr_assert_eq(connect_with(connect), MQTT_BAD_PASSWORD);
    cr_expect(warning_has("refusals: 2; the last: ") && !warning_has("secret"));
    connect_without_tls(S("\x10"));
    cr_expect(warning_has("this port requires TLS") && warning_has("turn on TLS"));

    fake_peer_connect(&peer);
    bytes_put(&out, "\x10\x0c\0\4MQTT\4\x42\0\0\0\0", 14);
    send_out(SIZE_MAX);
    pass(2000);
    cr_expect(warning_has("a password requires a user name"));
    stop();
}
