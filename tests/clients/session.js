// node session.js PORT DATABASE: a session of npm's influx, for test_sessions.py. Prints [command, outcome] a line.
const {InfluxDB} = require('influx');

const [port, database] = process.argv.slice(2);
const db = new InfluxDB({host: '127.0.0.1', port, database});
const range = 'time >= 1700000000s and time < 1700000060s';
const points = Array.from({length: 40}, (_, i) => ({
  tags: {hall: ['north', 'Süd 2'][i % 2]},
  fields: {bar: i / 4, open: i % 3 == 0, state: `says "${i}"`},
  timestamp: new Date(1700000000000 + 1250 * i),
}));
const commands = [
  async () => (await db.ping(5000))[0].online,
  () => db.createDatabase(database),
  async () => (await db.getDatabaseNames()).includes(database),
  () => db.writeMeasurement('pump', points),
  () => db.getMeasurements(),
  () => db.getSeries(),
  () => db.getSeries({measurement: 'pump'}),
  () => db.getUsers(),
  () => db.createRetentionPolicy('week', {duration: '7d', replication: 1}),
  async () => (await db.showRetentionPolicies()).map(policy => [policy.name, policy.duration, policy.default]),
  () => db.query('select * from pump order by time desc limit 3'),
  async () => (await db.query('select last(bar) from pump'))[0].time.getNanoTime(),
  async () => (await db.query(`select mean(bar) from pump where ${range} group by time(20s), hall`)).groups(),
  () => db.query(['select count(bar) from pump', 'show tag keys']),
  () => db.query('select bar from pump where hall = $h and bar > $b', {placeholders: {h: 'Süd 2', b: 8.5}}),
  () => db.queryRaw('select max(bar) from pump', {precision: 's', retentionPolicy: 'autogen'}),
  () => db.query('select bar from pump', {database: 'none'}).catch(error => error.message),
  () => db.dropSeries({measurement: m => m.name('pump'), where: e => e.tag('hall').equals.value('north')}),
  () => db.query('select count(bar) from pump group by hall'),
  () => db.dropMeasurement('pump'),
  () => db.getMeasurements(),
  () => db.dropDatabase(database),
];

(async () => {
  for (const command of commands) console.log(JSON.stringify([String(command), await command()]));
})();
