// alerts.js - the rules of all databases that the user may read, with their state, annotations and history.

const RULES_SHOWN = 200, ALERTS_SHOWN = 50, ALERTS_REFRESH_MS = 10000, ALERTS_TIMEOUT_MS = 30000;
const RULE_STATES = {firing: 'bad', failing: 'bad', pending: 'warn', 'not evaluated': 'plain', ok: 'good'};

// The rules that the user has opened or closed, by their keys.
const openRules = new Map();
// {controller, startedAt, isRunning, range, histories}
let alertsLoad;

const ruleDatabases = ({rules}) => rules?.loaded ? rules.databases ?? [rules.database] : [];

// Returns null for a database that this token may not read.
const readRules = (db, path, signal) => prometheusList({db, signal}, path, {}).catch(error => {
  if (error.cause != 403) throw error;
  return null;
});

// The part of the health view: the problems.
async function findFiringAlerts(signal, status) {
  const names = new Set();
  for (const db of ruleDatabases(status)) {
    for (const alert of (await readRules(db, 'alerts', signal))?.alerts ?? [])
      if (alert.state == 'firing') names.add(alert.labels.alertname);
  }
  put('alert-count', names.size || '');
  return [...names].map(name => `Alert ${name} is firing.`);
}

// ---- History ----

// The periods in which alerts were pending or firing: {labels, state, from, to}. Each step covers the time since the
// one before, so no short alert is missed. If there are too many series, their labels are left out.
async function readEpisodes(db, span, signal) {
  const all = 'max_over_time(ALERTS[$interval])', {step} = span;
  let result = await promqlRange({db, signal}, all, span, PANEL_CELLS_MAX);
  if (result.isCut) {
    result = await promqlRange({db, signal}, `max by (alertname, alertstate) (${all})`,
      {...span, to: span.to + step - 1}, CELLS_SHOWN);
  }
  if (result.isCut) throw Error('The history is too large. Choose a shorter range.');
  return result.series.flatMap(({tags: {alertstate: state, ...labels}, values}) => {
    const episodes = [];
    for (const time of values.map(row => Date.parse(row[0]))) {
      if (episodes.at(-1)?.to == time - step) episodes.at(-1).to = time;
      else episodes.push({labels, state, from: time - step, to: time});
    }
    return episodes;
  });
}

// Rules can share a name, and then differ in their labels.
const isOfRule = (rule, labels) => labels.alertname == rule.name && Object.entries(rule.labels ?? {})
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

const stateOfRule = ({state, health}) => state == 'firing' ? state : health == 'err' ? 'failing'
  : state == 'pending' ? state : health == 'ok' ? 'ok' : 'not evaluated';

// Without its threshold, the chart also shows the values before and after the alert.
function chartAddress({query, db}, range) {
  const [, measured] = /^([^<>]*?)\s*(?:[<>]=?|[=!]=)\s*-?[\d.]+(?:e\d+)?\s*$/.exec(query) ?? [];
  const q = measured && !/\b(and|or|unless)\b/i.test(measured) ? measured : query;
  return addressOf({db, language: 'promql', range, q});
}

// Only a web address becomes a link, and it shows where it leads.
const annotationsOf = annotations => Object.entries(annotations ?? {}).map(([name, text]) =>
  make('div', {}, make('span', {}, name + ' '),
    /^https?:\/\/\S+$/.test(text) ? make('a', {href: text, target: '_blank', rel: 'noreferrer'}, text) : text));

function ruleElement(rule, episodes, span, range) {
  const state = stateOfRule(rule), key = JSON.stringify([rule.db, rule.file, rule.group, rule.name, rule.labels]);
  const alerts = rule.alerts ?? [], otherLabels = ({alertname, ...labels}) => detail(pairsOf(labels) || '–');
  const active = alerts.slice(0, ALERTS_SHOWN).map(one => [otherLabels(one.labels),
    badge(RULE_STATES[one.state], one.state), localSecond(Date.parse(one.activeAt)),
    Number.isFinite(+one.value) ? rounded(+one.value) : one.value,
    make('div', {class: 'detail'}, ...annotationsOf(one.annotations))]);
  const past = episodes.sort((a, b) => b.to - a.to).slice(0, ALERTS_SHOWN).map(one => [otherLabels(one.labels),
    badge(RULE_STATES[one.state], one.state), localSecond(one.from),
    one.to >= span.to ? 'ongoing' : localSecond(one.to)]);
  const part = (title, names, rows, count) => !count ? []
    : [make('h3', {}, title, count > rows.length ? `: ${rows.length} of ${count}` : ''), cardTable(names, rows)];
  const summary = alerts[0]?.annotations?.summary ?? '';
  const element = make('details', {class: 'card rule'},
    make('summary', {onclick: () => void openRules.set(key, !element.open)}, badge(RULE_STATES[state], state),
      make('div', {}, make('b', {}, rule.name), ' ',
        make('span', {}, summary, alerts.length > 1 ? ` (and ${alerts.length - 1} more)` : '')),
      rule.type == 'alerting' ? stripOf(episodes, span) : make('span', {}, 'recording rule')),
    make('p', {class: 'error'}, rule.lastError ?? ''),
    make('p', {}, make('code', {}, rule.query), rule.duration ? ` for ${age(rule.duration)} ` : ' ',
      make('a', {href: chartAddress(rule, range)}, 'Show chart')),
    ...alerts.length ? [] : annotationsOf(rule.annotations),
    ...part('Active', ['labels', 'state', 'since', 'value', 'annotations'], active, alerts.length),
    ...part(`History, to the nearest ${age(span.step / SECOND)}`, ['labels', 'state', 'from', 'to'], past,
      episodes.length),
    note(`Group ${rule.group} in ${rule.file}, database ${rule.db}`));
  element.open = openRules.get(key) ?? /firing|failing/.test(state);
  return element;
}

// ---- The view ----

// A history changes only once in a step, unless a rule changes its state.
async function historyOf(own, db, rules, signal) {
  const span = spanOf(own.range), states = rules.map(rule => [rule.state, rule.alerts?.length]);
  const known = own.histories.get(db);
  if (since(known?.at) < span.step && isSame(known.states, states)) return known;
  const history = {span, states, at: moment(), episodes: await readEpisodes(db, span, signal)};
  own.histories.set(db, history);
  return history;
}

async function readAllRules(own, signal) {
  const all = [], remarks = [];
  for (const db of ruleDatabases(statusBefore)) {
    const {groups} = await readRules(db, 'rules', signal) ?? {};
    const rules = groups?.flatMap(({name, file, rules}) => rules.map(rule => ({...rule, db, file, group: name}))) ?? [];
    if (!groups) remarks.push(note(`This token cannot read the rules of the database ${db}.`));
    const history = rules.length && await historyOf(own, db, rules, signal).catch(error => {
      remarks.push(make('p', {class: 'error'}, `The history of ${db} is missing: ${error.message}`));
      return {span: spanOf(own.range), episodes: []};
    });
    all.push(...rules.map(rule => ({rule, history})));
  }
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
    .map(({rule, history: {episodes, span}}) =>
      ruleElement(rule, episodes.filter(one => isOfRule(rule, one.labels)), span, own.range)),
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
  },
  close() {
    alertsLoad?.controller.abort();
    alertsLoad = undefined;
    $('rules').classList.add('outdated');
  },
  tick() {
    if (!alertsLoad.isRunning && since(alertsLoad.startedAt) > ALERTS_REFRESH_MS) loadAlerts(alertsLoad);
  },
};
