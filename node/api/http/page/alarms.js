// alarms.js - the alarms that the user may read, and which of them belong to a line or a value.
//
// An alarm is {name, database, policy, table, field, tags, condition, limit, duration_ms, dismissed}, and the node
// turns it into a rule. An entry of the list has it as `alarm`, with its `id`, `version`, `state` and `alerts`.

// The list is read every ten seconds. Once it has missed two turns, the states in it are unknown.
const ALARMS_AGE_MAX_MS = 25000;
// The results of these functions have the unit of their field, so that its limits apply to them.
const READING_CALL = /^(|first|last|min|max|mean|avg|median|mode)$/;

// {alarms, may_edit, receivers, at}
let alarmList = {alarms: []};

async function readAlarms(signal) {
  const at = moment();
  // Behind a load balancer, a node of an older release may respond. Its site cannot have alarms yet.
  const list = await within(DOCUMENT_TIMEOUT_MS, signal, async signal => (await get('page/alarms', {}, signal)).json())
    .catch(error => error.cause == 404 ? {alarms: []} : Promise.reject(error));
  // A slow response must not replace a newer one.
  if (!(alarmList.at?.steady > at.steady)) alarmList = {...list, at};
  charts.forEach(chart => chart.showMarks());
  return list;
}

// Without an `alarm`, it removes the entry. The cause of the error is 409 if the entry has another version by now.
async function storeAlarm({id, version}, alarm) {
  await postChange('page/alarms', {id, base: version, ...!alarm && {drop: true}}, alarm ? JSON.stringify(alarm) : '')
    .catch(async error => {
      await readAlarms().catch(() => {});
      throw error.cause == 409 ? Error(CONFLICT, {cause: 409}) : error;
    });
  await readAlarms().catch(() => {});
}

// ---- Texts ----

const NOBODY_NOTIFIED = 'Nobody will be notified, because this site has no webhook and no Alertmanager. ' +
  'Alarms then show only in this web UI.';

// A length of time, exactly and in the largest unit that allows that.
function exactAge(ms) {
  const [, count, unit] = /(\d+)(\w+)/.exec(duration(ms));
  return `${count} ${unit == 'm' ? 'min' : unit}`;
}

const limitText = ({condition, limit}) =>
  condition == 'silent' ? condition : `${condition == 'equal' ? 'equal to' : condition} ${limit}`;

const describeAlarm = alarm => `${alarm.field} of ${`${alarm.table} ${pairsOf(alarm.tags)}`.trim()} is ` +
  limitText(alarm) + (alarm.duration_ms ? ` for ${exactAge(alarm.duration_ms)}` : '');

// The labels of an alarm's alert that name its series. The list of alarms has them without those that its rule adds.
function seriesLabelsOf({alertname, alarm: id, rule_database: database, ...labels}) {
  const listed = alarmList.alarms.find(one => one.id == id)?.alerts?.map(alert => alert.labels) ?? [];
  return listed.filter(own => Object.entries(own).every(([name, value]) => labels[name] == value))
    .sort((a, b) => Object.keys(b).length - Object.keys(a).length)[0] ?? labels;
}

// ---- The alarms of a line or a value ----

const choiceOfAlarm = ({table, field, tags = {}}) =>
  ({table, fields: [field], tags: new Map(Object.entries(tags).map(([tag, value]) => [tag, [value]]))});

// Whether a line or a reading may include the series that have these tags.
const mayHaveTags = (selection, item, tags = {}) => Object.entries(tags).every(([tag, value]) =>
  Object.hasOwn(item.tags, tag) ? item.tags[tag] == value : selection.tags.get(tag)?.includes(value) ?? true);

function showsField(selection, {name, call, field}, alarm) {
  if (selection.columns) return name == alarm.table && field == alarm.field && READING_CALL.test(call ?? '');
  const metrics = metricsOf(alarm.table, alarm.field);
  return READING_CALL.test(selection.call ?? '') && (selection.metric ? metrics.includes(selection.metric)
    : selection.table == alarm.table && (name ? metrics.includes(name) : selection.fields.includes(alarm.field)));
}

// The entries that watch a line or a reading of a result.
const alarmsOf = ({db, policy}, {selection}, item) => !selection ? [] : alarmList.alarms.filter(({alarm}) =>
  alarm.database == db && (!policy || !alarm.policy || policy == alarm.policy) &&
  showsField(selection, item.origin, alarm) && mayHaveTags(selection, item, alarm.tags));

// The marks of a chart for the limits of its lines.
const limitsOf = (source, result, lines) => [...new Set(lines.flatMap(line => alarmsOf(source, result, line)))]
  .filter(({alarm}) => typeof alarm.limit == 'number')
  .map(({alarm}) => ({value: alarm.limit, text: `Alarm ${limitText(alarm)}`, title: alarm.name}));

// The worst state of the alarms of a reading, as {kind, text}. It is undefined while none has anything to report.
function alarmStateOf(source, result, reading) {
  const entries = alarmsOf(source, result, reading);
  const alerts = entries.flatMap(({alarm, alerts = []}) => alerts.map(alert => ({...alert, alarm})))
    .filter(alert => mayHaveTags(result.selection, reading, alert.labels));
  const [firing, pending] = ['firing', 'pending'].map(state => alerts.find(alert => alert.state == state));
  const unknown = {kind: 'warn', text: 'Alarm state unknown'};
  if (entries.length && since(alarmList.at) > ALARMS_AGE_MAX_MS) return unknown;
  if (firing) {
    const isSilent = firing.silent && firing.alarm.condition != 'silent';
    return {kind: 'bad', text: `Alarm: ${limitText(firing.alarm)}${isSilent ? ', sensor silent' : ''}`};
  }
  if (pending) return {kind: 'warn', text: `Pending: ${limitText(pending.alarm)}`};
  const isUnsure = one => one.state == 'unknown' || one.error || one.warning || one.no_data || one.more_alerts;
  if (entries.some(isUnsure)) return unknown;
}
