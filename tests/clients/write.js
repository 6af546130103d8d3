// write.js CLIENT DATABASE HTTP_PORT TCP_PORT: writes the rows on standard input with a client from npm.
const [name, database, port, tcpPort] = process.argv.slice(2);
const url = `http://127.0.0.1:${port}`;
const rows = JSON.parse(require("fs").readFileSync(0, "utf8"));

async function influx() {
  const { InfluxDB, FieldType: T } = require("influx");
  const fields = { bar: T.FLOAT, rpm: T.INTEGER, open: T.BOOLEAN, state: T.STRING };
  const schema = [{ measurement: "pump", tags: ["hall"], fields }];
  const client = new InfluxDB({ host: "127.0.0.1", port, database, schema });
  await client.createDatabase(database);
  if (!(await client.getDatabaseNames()).includes(database)) throw new Error("the database is not listed");
  if (!(await client.ping(30000))[0].online) throw new Error("no answer to ping");
  await client.writePoints(rows.map(({ time, hall, ...values }) => (
    { measurement: "pump", tags: { hall }, fields: values, timestamp: new Date(time) })));
}

async function v2() {
  const { InfluxDB, Point } = require("@influxdata/influxdb-client");
  const writer = new InfluxDB({ url, token: "any" }).getWriteApi("any", database, "ms");
  writer.writePoints(rows.map((r) => new Point("pump").tag("hall", r.hall).floatField("bar", r.bar)
    .intField("rpm", r.rpm).booleanField("open", r.open).stringField("state", r.state).timestamp(new Date(r.time))));
  await writer.close();
}

async function v3(writeOptions) {
  const { InfluxDBClient, Point } = require("@influxdata/influxdb3-client");
  const client = new InfluxDBClient({ host: url, token: "any", database, writeOptions });
  await client.write(rows.map((r) => Point.measurement("pump").setTag("hall", r.hall).setFloatField("bar", r.bar)
    .setIntegerField("rpm", r.rpm).setBooleanField("open", r.open).setStringField("state", r.state)
    .setTimestamp(new Date(r.time))));
  if (!(await client.getServerVersion())) throw new Error("no version");
  await client.close();
}

async function questdb(config) {
  const sender = await require("@questdb/nodejs-client").Sender.fromConfig(config);
  if (config.startsWith("tcp")) await sender.connect();
  for (const r of rows) {
    await sender.table("pump").symbol("hall", r.hall).floatColumn("bar", r.bar).intColumn("rpm", r.rpm)
      .booleanColumn("open", r.open).stringColumn("state", r.state).at(r.time, "ms");
  }
  await sender.flush();
  await sender.close();
}

({
  influx,
  v2,
  v3: () => v3({}),
  v3_no_sync: () => v3({ noSync: true, useV2Api: false }),
  questdb_http: () => questdb(`http::addr=127.0.0.1:${port}`),
  questdb_tcp: () => questdb(`tcp::addr=127.0.0.1:${tcpPort}`),
})[name]();
