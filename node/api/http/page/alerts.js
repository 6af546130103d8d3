// alerts.js - the rules of all databases that the user may read, with their state, annotations and history.

const RULES_SHOWN = 200, ALERTS_SHOWN = 50, ALERTS_REFRESH_MS = 10000, ALERTS_TIMEOUT_MS = 30000;
const RULE_STATES = {firing: 'bad', failing: 'bad', pending: 'warn', 'no data': 'warn', warning: 'warn',
  'not evaluated': 'plain', ok: 'good'};

// The rules that the user has opened or closed, by their keys.
const openRules = new Map();
// {controller, startedAt, isRunning, range, histories}
let alertsLoad;

// ---- History ----

// The rows of ALERTS_CHECKPOINT (node/rules/evaluate/rule_rows.h) at which an alert has changed its state. An alarm is
// pending since the time of a row, and not of an evaluation, so its start is found by the status.
const TRANSITIONS = '"fired" = "evaluated" OR "resolved" = "evaluated" OR "active" = "evaluated" OR "active" = 0 OR ' +
  '"status" = 1';
const CHECKPOINT_FIELDS = ['evaluated', 'active', 'fired', 'resolved', 'began', 'ended', 'status'];
const HISTORY_CELLS_MAX = 500000;

// Each name and value is SIZE:BYTES and a comma. The size is too small where the node has replaced invalid UTF-8.
function labelsOfCheckpoint(text) {
  const bytes = new TextEncoder().encode(text), parts = [], decode = (from, to) =>
    new TextDecoder().decode(bytes.subarray(from, to));
  for (let at = 0, end; at < bytes.length; at = end + 1) {
    const start = bytes.indexOf(':'.charCodeAt(), at) + 1;
    end = bytes.indexOf(','.charCodeAt(), start + +decode(at, start - 1));
    if (!start || end < start) break;
    parts.push(decode(start, end));
  }
  return Object.fromEntries(parts.flatMap((name, at) => at % 2 ? [] : [[name, parts[at + 1] ?? '']]));
}

// The periods in which one alert was pending or firing: {labels, state, from, to, isOpen}. One is open if its end is
// not among the rows, and `to` is then the last time at which it was stored.
function episodesOf(labels, rows) {
  const episodes = new Map();
  const extend = (state, from, to, isOpen, key = from) =>
    episodes.set(state + key, {labels, state, from, to, isOpen}).get(state + key);
  let pending;
  for (const [, evaluated, active, fired, resolved, began, ended, status] of rows.sort((a, b) => a[1] - b[1])) {
    const isFiring = active && fired && !resolved;
    if (pending) Object.assign(pending, {to: isFiring ? fired : evaluated, isOpen: false});
    // A late alert fires when its rows arrive, but is listed with their times.
    if (isFiring && labels.rule_late && !status) extend('firing', began, ended, false, fired).reportedAt = fired;
    else if (isFiring) extend('firing', fired, evaluated, true);
    else if (resolved == evaluated && episodes.get('firing' + fired)?.isOpen !== false)
      extend('firing', fired, resolved, false);
    // An outage moves the start of a pending alert, which is still the same period.
    pending = !active || isFiring ? undefined
      : Object.assign(pending ?? extend('pending', active), {to: evaluated, isOpen: true});
  }
  return [...episodes.values()];
}

// The last row of each alert adds the period that has no transition within the span. An uplink adds a tag to the
// checkpoints of other sites.
async function readEpisodes(db, {from, to}, signal) {
  const select = `SELECT ${CHECKPOINT_FIELDS.map(quote).join(', ')} FROM "ALERTS_CHECKPOINT" ` +
    'WHERE time >= $from AND time <= $to AND "alert" !~ /^9:__shard__,/';
  const results = await influxql({db, signal},
    `${select} AND (${TRANSITIONS}) GROUP BY *; ${select} GROUP BY * ORDER BY time DESC LIMIT 1`,
    {from: iso(from), to: iso(to)}, HISTORY_CELLS_MAX);
  if (results.some(result => result.isCut)) throw Error('The history is too large. Choose a shorter range.');
  const alerts = new Map();
  for (const {tags: {alert = '', rule, ...others} = {}, values} of results.flatMap(result => result.series)) {
    const key = JSON.stringify([alert, rule]);
    if (!Object.values(others).some(Boolean)) alerts.set(key, [...alerts.get(key) ?? [], ...values]);
  }
  return [...alerts].flatMap(([key, rows]) => episodesOf(labelsOfCheckpoint(JSON.parse(key)[0]), rows));
}

// It is equal for an alert and its periods in that state.
const alertKey = ({state, labels: {rule_database: database, ...labels}}) =>
  JSON.stringify([state, Object.entries(labels).sort()]);

// An open period lasts until now if its alert is still in that state, unless the span ends earlier.
function withPresent(episodes, {alerts = []}, {span, isLive}) {
  const active = new Set(alerts.map(alertKey));
  return episodes.sort((a, b) => b.from - a.from).map(one =>
    one.isOpen && isLive && active.delete(alertKey(one)) ? {...one, to: span.to, isOngoing: true} : one);
}

const edgesOf = ({from, to, isOpen, isOngoing}) =>
  [localSecond(from), isOngoing ? 'ongoing' : localSecond(to) + (isOpen ? ' or later' : '')];

// Rules can share a name, and then differ in their labels. An alarm keeps its history if it is renamed.
const isOfRule = (rule, labels) => rule.entry && labels.alarm ? labels.alarm == rule.entry.id
  : labels.alertname == rule.name && Object.entries(rule.labels ?? {})
    .every(([name, value]) => value.includes('{{') || (labels[name] ?? value) == value);

function stripOf(episodes, {from, to}) {
  const percent = ms => Math.min(Math.max(100 * (ms - from) / (to - from), 0), 100);
  const distinct = new Map(episodes.map(one => [[one.state, one.from, one.to].join(), one]));
  return make('div', {class: 'strip', role: 'img', 'aria-label': `${plural(episodes.length, 'period')} of activity`},
    ...[...distinct.values()].slice(0, STEPS_MAX).map(one => {
      const bar = make('i', {class: one.state, title: `${one.state} from ${localSecond(one.from)}`});
      Object.assign(bar.style, {left: `min(${percent(one.from)}%, 100% - 4px)`, right: 100 - percent(one.to) + '%'});
      return bar;
    }));
}

// ---- A rule ----

const stateOfRule = ({state, health, noData, warnings}) => state == 'firing' ? state : health == 'err' ? 'failing'
  : state == 'pending' ? state : noData ? 'no data' : warnings ? 'warning' : health == 'ok' ? 'ok' : 'not evaluated';

// Without its threshold, the chart also shows the values before and after the alert.
function chartAddress({query, db, alarm: isAlarm, entry}, range) {
  if (entry) {
    const {alarm, type = 'string'} = entry, choice = choiceOfAlarm(alarm);
    const q = type == 'string' ? readingsQuery(choice) : windowsQuery(choice, () => type, true);
    return addressOf({db, policy: alarm.policy, language: 'influxql', range, q});
  }
  if (isAlarm) return addressOf({db, language: 'influxql', range, q: query});
  const [, measured] = /^([^<>]*?)\s*(?:[<>]=?|[=!]=)\s*-?[\d.]+(?:e\d+)?\s*$/.exec(query) ?? [];
  const q = measured && !/\b(and|or|unless)\b/i.test(measured) ? measured : query;
  return addressOf({db, language: 'promql', range, q});
}

// Only a web address becomes a link, and it shows where it leads.
const annotationsOf = annotations => Object.entries(annotations ?? {}).map(([name, text]) =>
  make('div', {}, make('span', {}, name + ' '),
    /^https?:\/\/\S+$/.test(text) ? make('a', {href: text, target: '_blank', rel: 'noreferrer'}, text)
      : inZone(text)));

// ---- An alarm ----

// The next tick then reads the rules again.
function reloadAlerts() {
  if (alertsLoad) alertsLoad.startedAt = undefined;
}

// A click that changes an alarm. Its error stays until the next one, and is scrolled into view.
const alarmButton = (text, action, attributes) => button(text, () => action().then(() => put('alarms-error'), error => {
  put('alarms-error', error.message);
  $('alarms-error').scrollIntoView({block: 'center'});
}), {class: 'small', ...attributes});

const changeAlarm = async (question, entry, alarm) =>
  confirm(question) && storeAlarm(entry, alarm).finally(reloadAlerts);

const alarmTools = (entry, range) => !entry?.may_edit ? [] : [make('div', {class: 'bar'},
  alarmButton('Edit alarm', () => editAlarm(entry, range, reloadAlerts)),
  alarmButton('Remove alarm', () => changeAlarm(`Remove the alarm "${entry.alarm.name}"?`, entry),
    {class: 'small bad'}))];

// An alert whose sensor is gone for good would otherwise fire forever.
function silenceOf(entry, labels) {
  const question = `Resolve this alert? The alarm ignores ${pairsOf(labels) || 'the sensor'} until it reports again.` +
    (entry?.customized ? ' Labels and annotations that were added to its document are removed.' : '');
  const dismiss = () => changeAlarm(question, entry,
    {...entry.alarm, dismissed: [...entry.alarm.dismissed ?? [], {labels}]});
  return [' ', badge('warn', 'sensor silent'), ...entry?.may_edit ? [' ', alarmButton('Dismiss', dismiss)] : []];
}

// Gives the rules of alarms their `entry`. An alarm that the node has not loaded yet gets a rule without a state.
async function withAlarms(rules, db, entries) {
  const own = await Promise.all(entries.filter(({alarm}) => alarm.database == db).map(async (entry, at) => {
    const {table, field, policy = '', name} = entry.alarm, file = `rules/${entry.id}.alarm`;
    const fields = at < RULES_SHOWN ? await fieldsOf(table, {db, policy}).catch(() => []) : [];
    const rule = rules.find(one => one.file == file) ??
      {type: 'alerting', name, labels: {alarm: entry.id}, db, file, group: entry.id, addedMs: Infinity};
    return Object.assign(rule, {entry: {...entry, type: new Map(fields).get(field)}});
  }));
  return [...own, ...rules.filter(rule => !rule.entry)];
}

// ---- The list ----

function ruleElement(rule, history, range) {
  const {span} = history, own = history.episodes.filter(one => isOfRule(rule, one.labels));
  // What was reported before an alarm was added belongs to one that was removed.
  const episodes = withPresent(own, rule, history)
    .filter(one => (one.reportedAt ?? one.to) >= (rule.addedMs ?? 0));
  // A firing alert has been active since it was pending, but is listed with the start of its present state.
  const starts = new Map(episodes.filter(one => one.isOngoing).map(one => [alertKey(one), one.from]));
  const state = stateOfRule(rule), key = JSON.stringify([rule.db, rule.file, rule.group, rule.name, rule.labels]);
  const {entry, alerts = []} = rule, isSilent = alerts.some(isSensorSilent);
  const otherLabels = ({alertname, ...labels}) =>
    detail(pairsOf(entry ? {...labels, alarm: '', rule_database: ''} : labels) || '–');
  const active = alerts.slice(0, ALERTS_SHOWN).map(one => [otherLabels(one.labels),
    make('div', {}, badge(RULE_STATES[one.state], one.state),
      ...isSensorSilent(one) ? silenceOf(entry, seriesLabelsOf(one.labels)) : []),
    localSecond(starts.get(alertKey(one)) ?? Date.parse(one.activeAt)),
    ...entry && !entry.customized ? [detail(inZone(one.annotations?.summary ?? ''))]
      : [Number.isFinite(+one.value) ? rounded(+one.value) : one.value,
        make('div', {class: 'detail'}, ...annotationsOf(one.annotations))]]);
  const past = episodes.sort((a, b) => b.to - a.to).slice(0, ALERTS_SHOWN).map(one => [otherLabels(one.labels),
    badge(RULE_STATES[one.state], one.state), ...edgesOf(one)]);
  const part = (title, names, rows, count) => !count ? []
    : [make('h3', {}, title, count > rows.length ? `: ${rows.length} of ${count}` : ''), cardTable(names, rows)];
  const summary = alerts[0]?.annotations?.summary ?? rule.noData ?? (entry ? describeAlarm(entry.alarm) : '');
  const element = make('details', {class: 'card rule'},
    make('summary', {onclick: () => void openRules.set(key, !element.open)}, badge(RULE_STATES[state], state),
      make('div', {}, make('b', {}, rule.name), ' ', ...isSilent ? [badge('warn', 'sensor silent'), ' '] : [],
        make('span', {}, inZone(summary), alerts.length > 1 ? ` (and ${alerts.length - 1} more)` : '')),
      rule.type == 'alerting' ? stripOf(episodes, span) : make('span', {}, 'recording rule')),
    make('p', {class: 'error'}, rule.lastError ?? ''),
    ...(rule.warnings ?? []).map(text => make('p', {class: 'notice warn'}, inZone(text))),
    make('p', {}, ...entry ? [`It fires when ${describeAlarm(entry.alarm)}. `]
      : [make('code', {}, rule.query), rule.duration ? ` for ${age(rule.duration)} ` : ' '],
    make('a', {href: chartAddress(rule, range)}, 'Show chart')),
    ...alarmTools(entry, range),
    ...alerts.length || entry ? [] : annotationsOf(rule.annotations),
    ...part('Active', ['labels', 'state', 'since',
      ...entry && !entry.customized ? ['summary'] : ['value', 'annotations']], active, alerts.length),
    ...part('History', ['labels', 'state', 'from', 'to'], past, episodes.length),
    note(`${entry ? 'Stored' : `Group ${rule.group}`} in ${rule.file}, database ${rule.db}`));
  element.open = openRules.get(key) ?? /firing|failing/.test(state);
  return element;
}

// ---- The view ----

// Unless an alert has changed its state, a history can only lack one that came and went between two reads.
async function historyOf(own, db, rules, signal) {
  const span = spanOf(own.range), states = rules.map(rule => rule.alerts?.map(one => one.state + one.activeAt).sort());
  const known = own.histories.get(db);
  if (since(known?.at) < Math.min(span.step, MINUTE) && isSame(known.states, states)) return known;
  const isLive = span.to > now() - MINUTE;
  const history = {span, states, isLive, at: moment(), episodes: await readEpisodes(db, span, signal)};
  own.histories.set(db, history);
  return history;
}

async function readAllRules(own, signal) {
  const all = [], remarks = [];
  let isRestricted = false;
  const {alarms, receivers} = await readAlarms(signal);
  for (const db of new Set([...ruleDatabases(statusBefore), ...alarms.map(({alarm}) => alarm.database)])) {
    const {groups} = await readRules(db, 'rules', signal) ?? {};
    const rules = await withAlarms(groups?.flatMap(({name, file, rules}) =>
      rules.map(rule => ({...rule, db, file, group: name}))) ?? [], db, alarms);
    isRestricted ||= !groups;
    const history = rules.length && await historyOf(own, db, rules, signal).catch(error => {
      remarks.push(make('p', {class: 'error'}, `The history of ${db} is missing: ${error.message}`));
      return {span: spanOf(own.range), episodes: []};
    });
    all.push(...rules.map(rule => ({rule, history})));
  }
  if (isRestricted) remarks.push(note('Rules of databases that this token cannot read are left out.'));
  if (receivers === 0 && all.some(({rule}) => rule.type == 'alerting'))
    remarks.unshift(make('p', {class: 'notice warn'}, NOBODY_NOTIFIED));
  return {all, remarks};
}

async function loadAlerts(own) {
  Object.assign(own, {startedAt: moment(), isRunning: true});
  const {all, remarks, error} = await within(ALERTS_TIMEOUT_MS, own.controller.signal,
    signal => readAllRules(own, signal)).catch(error => ({error}));
  own.isRunning = false;
  if (own != alertsLoad) return;
  put('alerts-error', error ? `This view is out of date: ${error.message}` : '');
  $('rules').classList.toggle('outdated', !!error);
  if (error) return;
  const rank = ({rule}) => 2 * Object.keys(RULE_STATES).indexOf(stateOfRule(rule)) + (rule.type != 'alerting');
  putScrolled('rules', ...remarks, ...all.sort((a, b) => rank(a) - rank(b)).slice(0, RULES_SHOWN)
    .map(({rule, history}) => ruleElement(rule, history, own.range)),
  ...all.length > RULES_SHOWN ? [note(`These are the first ${RULES_SHOWN} of ${all.length} rules.`)] : []);
  $('no-rules').hidden = all.length + remarks.length > 0;
}

const alertsView = {
  open() {
    const range = rangeOfEntries(addressEntries()) ?? {last: '6h'};
    this.close();
    borrowTimeBar('alerts-time', () => location.hash = addressFrom({alerts: 1, ...entriesOfRange(readRange())}));
    showRange(range);
    loadAlerts(alertsLoad = {controller: new AbortController(), range, histories: new Map()});
    showWebhooks();
  },
  close() {
    alertsLoad?.controller.abort();
    alertsLoad = undefined;
    $('rules').classList.add('outdated');
  },
  tick() {
    if (!alertsLoad.isRunning && since(alertsLoad.startedAt) > ALERTS_REFRESH_MS) loadAlerts(alertsLoad);
    followWebhooks();
  },
};
