// alarms.js - the alarms that the user may read, and which of them belong to a line or a value.
//
// An alarm is {name, database, policy, table, field, tags, condition, limit, deadband, duration_ms, dismissed}, and
// the node turns it into a rule. A tag has a value, or a list of them. A listed entry has the alarm as `alarm`, with
// its `id`, `version`, `state` and `alerts`.

// The list is read every ten seconds. Once it has missed two turns, the states in it are unknown.
const ALARMS_AGE_MAX_MS = 25000;
// The results of these functions have the unit of their field, so that its limits apply to them.
const READING_CALL = /^(|first|last|min|max|mean|avg|median|mode)$/;

// {alarms, may_edit, receivers, at, isUnread}
let alarmList = {alarms: [], at: moment(), isUnread: true};
// The name of the default retention policy of each database that has alarms.
const defaultPolicies = new Map();

// A limit that a double would round is a BigInt.
const parseAlarms = text => JSON.parse(
  text.replace(/("(?:\\.|[^"\\])*")(?::(-?\d{16,})(?=[,}]))?/g,
    (all, name, digits) => digits && name == '"limit"' ? `${name}:["${digits}"]` : all),
  (key, value) => key == 'limit' && Array.isArray(value) ? BigInt(value[0]) : value);
const alarmJson = ({limit, ...rest}) => typeof limit != 'bigint' ? JSON.stringify({...rest, limit})
  : `{"limit":${limit},${JSON.stringify(rest).slice(1)}`;

async function readDefaultPolicy(db) {
  const rows = await cachedIn({db}, rowsOf, 'SHOW RETENTION POLICIES').catch(() => {});
  if (rows) defaultPolicies.set(db, rows.find(row => row.at(-1) === true)?.[0]);
}

const showLimits = () => charts.forEach(chart => chart.showMarks());

async function readAlarms(signal) {
  const at = moment();
  const list = await within(DOCUMENT_TIMEOUT_MS, signal,
    async signal => parseAlarms(await (await get('page/alarms', {}, signal)).text()));
  // A slow response must not replace a newer one.
  if (!(alarmList.at?.steady > at.steady)) alarmList = {...list, at};
  showLimits();
  Promise.all([...new Set(list.alarms.map(({alarm}) => alarm.database))].map(readDefaultPolicy)).then(showLimits);
  return list;
}

// Without an `alarm`, it removes the entry. The cause of the error is 409 if the entry has another version by now.
async function storeAlarm({id, version}, alarm) {
  await postChange('page/alarms', {id, base: version, ...!alarm && {drop: true}}, alarm ? alarmJson(alarm) : '')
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
  limitText(alarm) + (alarm.duration_ms ? ` for ${exactAge(alarm.duration_ms)}` : '') +
  (alarm.deadband ? `, with a deadband of ${alarm.deadband}` : '');

// The labels of an alarm's alert that name its series. The list of alarms has them without those that its rule adds.
function seriesLabelsOf({alertname, alarm: id, rule_database: database, ...labels}) {
  const listed = alarmList.alarms.find(one => one.id == id)?.alerts?.map(alert => alert.labels) ?? [];
  return listed.filter(own => Object.entries(own).every(([name, value]) => labels[name] == value))
    .sort((a, b) => Object.keys(b).length - Object.keys(a).length)[0] ?? labels;
}

// ---- The alarms of a line or a value ----

const choiceOfAlarm = ({table, field, tags = {}}) =>
  ({table, fields: [field], tags: new Map(Object.entries(tags).map(([tag, value]) => [tag, [value].flat()]))});

// As a label, a tag may have underscores in place of other signs, and more at its end if its name is taken. Names in
// other scripts are converted alike, so two own ones must be equal.
const labelKey = tag => tag.replace(/\W/gu, '_').replace(/^\d/, '_$&').replace(/_+$/, '');
const isSameTag = (a, b) => [a, b].every(name => /[^ -~]/.test(name)) ? a == b : labelKey(a) == labelKey(b);
const valuesAt = (pairs, tag) => [...pairs].filter(([name]) => isSameTag(name, tag)).flatMap(pair => pair[1]);

// The values that a tag has in a line or a reading, or none if they are not known. PromQL keeps the name of a metric
// only together with all its labels.
const valuesIn = (selection, {tags, origin}, tag) => [valuesAt(Object.entries(tags), tag),
  !selection.columns && origin.name ? [''] : valuesAt(selection.tags, tag)].find(values => values.length) ?? [];

// Whether a line or a reading may include the series that have these tags.
const mayHaveTags = (selection, item, tags = {}) => Object.entries(tags).every(([tag, value]) => {
  const values = valuesIn(selection, item, tag);
  return !values.length || [value].flat().some(one => values.includes(one));
});

// An alert has all tags of its series, so that lacks the others.
const mayHaveSeries = (selection, item, {rule_late: isLate, ...labels}) => mayHaveTags(selection, item, labels) &&
  Object.entries(item.tags).every(([tag, value]) => !value || valuesAt(Object.entries(labels), tag).length);

// Whether a condition that the page does not understand, such as "line" != 'a', may leave out the alarm's series.
const mayLackTags = (selection, item, tags = {}) => Object.keys(tags).some(tag =>
  !valuesIn(selection, item, tag).length && selection.others?.some(text =>
    text.match(new RegExp(IDENTIFIER, 'gi'))?.map(unquoted).includes(tag)));

const policyOf = (db, policy) => policy || (defaultPolicies.get(db) ?? '');

// The metrics of some tables are named after their fields alone. Only the node knows which, so this is false until it
// has responded.
const plainFields = new Map();
function hasPlainName({database: db, policy, table, field}) {
  const key = JSON.stringify([db, policy, table, field]), forget = () => plainFields.delete(key);
  if (!plainFields.has(key)) {
    plainFields.set(key, false);
    cachedIn({db, policy}, prometheusList, 'label/__name__/values',
      {'match[]': `{__table__=${JSON.stringify(table)}, __field__=${JSON.stringify(field)}}`})
      .then(names => plainFields.set(key, names.includes(field)), () => setTimeout(forget, NAMES_CACHE_MS))
      .then(showLimits);
  }
  return plainFields.get(key);
}

function showsField(selection, {name, call, field}, alarm) {
  if (selection.columns) return name == alarm.table && field == alarm.field && READING_CALL.test(call ?? '');
  const metrics = metricsOf(alarm.table, alarm.field);
  return READING_CALL.test(selection.call ?? '') && (selection.metric
    ? metrics.includes(selection.metric) && (selection.metric != alarm.field || hasPlainName(alarm))
    : selection.table == alarm.table && (name ? metrics.includes(name) : selection.fields.includes(alarm.field)));
}

// The entries that watch a line or a reading of a result.
const alarmsOf = ({db, policy}, {selection}, item) => !selection ? [] : alarmList.alarms.filter(({alarm}) =>
  alarm.database == db && policyOf(db, policy) == policyOf(db, alarm.policy) &&
  showsField(selection, item.origin, alarm) && mayHaveTags(selection, item, alarm.tags));

// A chart can have several fields and series, so the text of a limit says which it is for.
function limitMark(alarm) {
  const subject = `${alarm.field == 'value' ? alarm.table : alarm.field} ${pairsOf(alarm.tags)}`.trim();
  return {value: Number(alarm.limit), text: `Alarm: ${subject} ${limitText(alarm)}`};
}

// The marks of a chart for the limits of its lines.
const limitsOf = (source, result, lines) => [...new Set(lines.flatMap(line => alarmsOf(source, result, line)
  .filter(({alarm}) => isNumber(alarm.limit) && !mayLackTags(result.selection, line, alarm.tags))))]
  .map(({alarm}) => limitMark(alarm));

// The worst state of the alarms of a reading, as {kind, text}. It is undefined while none has anything to report.
function alarmStateOf(source, result, reading) {
  const entries = alarmsOf(source, result, reading);
  const alerts = entries.flatMap(({alarm, alerts = []}) => alerts.map(alert => ({...alert, alarm})))
    .filter(alert => mayHaveSeries(result.selection, reading, alert.labels));
  const [firing, pending] = ['firing', 'pending'].map(state => alerts.find(alert => alert.state == state));
  const unknown = {kind: 'warn', text: 'Alarm state unknown'};
  if ((entries.length || alarmList.isUnread) && since(alarmList.at) > ALARMS_AGE_MAX_MS) return unknown;
  if (firing) {
    const isSilent = firing.silent && firing.alarm.condition != 'silent';
    return {kind: 'bad', text: `Alarm: ${limitText(firing.alarm)}${isSilent ? ', sensor silent' : ''}`};
  }
  if (pending) return {kind: 'warn', text: `Pending: ${limitText(pending.alarm)}`};
  const isUnsure = one => one.state == 'unknown' || one.error || one.warning || one.no_data || one.more_alerts;
  if (entries.some(isUnsure)) return unknown;
}
