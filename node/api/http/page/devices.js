// devices.js - the health of devices: MQTT from this node's status, Modbus from the rows that gateways write.

// A gateway writes a device's state at least every five minutes.
const MODBUS_SILENT_MS = 10 * 60 * 1000, MODBUS_DATABASES_MAX = 32, MODBUS_DEVICES_MAX = 500;

function showMqtt({mqtt}) {
  if (!mqtt) {
    put('mqtt', note('MQTT is not configured on this node.'));
    return;
  }
  const isFailing = broker => broker.state == 'connecting' && broker.problem;
  const rules = mqtt.rules.map(({name, topic, counts}) =>
    [name, topic, counts.stored, counts.ignored, counts.rejected ? alarm(counts.rejected) : 0]);
  const brokers = mqtt.brokers.map(broker => [broker.name, broker.url,
    isFailing(broker) ? alarm(broker.state) : broker.state, broker.messages, detail(isFailing(broker) || '')]);
  const rejections = (mqtt.rejections ?? []).map(one => [localTime(one.time_ns / 1e6), one.topic, detail(one.reason)]);
  putScrolled('mqtt', make('h3', {}, 'MQTT on this node'),
    note(`${plural(mqtt.connections, 'connection')}, ${plural(mqtt.counts.stored, 'message')} stored, ` +
      `${mqtt.counts.rejected} rejected`),
    ...rules.length ? [scrollable(table(['rule', 'topic', 'stored', 'ignored', 'rejected'], rules, at => at > 1))] : [],
    ...brokers.length ? [scrollable(table(['broker', 'address', 'state', 'messages', 'error'], brokers))] : [],
    ...rejections.length ? [scrollable(table(['rejected at', 'topic', 'reason'], rejections))] : []);
}

async function showModbus(signal) {
  const source = {db: '', policy: '', signal};
  const databases = (await namesOf(source, 'SHOW DATABASES')).slice(0, MODBUS_DATABASES_MAX);
  const newest = db => `SELECT "state", "error", "machine", "failed" FROM ${quote(db)}.."modbus_status" GROUP BY * ` +
    `ORDER BY time DESC LIMIT 1 SLIMIT ${MODBUS_DEVICES_MAX}`;
  const results = databases.length ? await influxql(source, databases.map(newest).join(';')) : [];
  const devices = results.flatMap(result => result.series).map(({tags, values}) => {
    const [time, state, error, machine, failed] = values[0], ms = Math.max(0, now() - Date.parse(time));
    return {...tags, state: ms > MODBUS_SILENT_MS ? 'not reported' : state, error, machine, failed, ms};
  }).sort((a, b) => String(a.device).localeCompare(b.device));
  const failing = devices.filter(one => one.state != 'ok');
  const rows = [...failing, ...devices.filter(one => one.state == 'ok')].map(one => [one.device, one.bus,
    one.state == 'ok' ? 'ok' : alarm(one.state), `${age(one.ms / 1000)} ago`, one.machine, one.failed,
    detail(one.error ?? '')]);
  putScrolled('modbus', ...rows.length ? [make('h3', {}, 'Modbus'),
    scrollable(table(['device', 'bus', 'state', 'reported', 'gateway', 'failed polls', 'error'], rows))]
    : [note('No gateway has reported a Modbus device.')]);
}
