// silent.js - finds the series that have gone silent, or that have text in place of their numbers.
//
// A row says when it was measured, but not when it arrived. So one check cannot tell a device that has just died from a
// logger that uploads in batches, and calls both overdue. Two checks can: they see how far an upload advances a series.
//
// Each query reads the newest ROWS_PER_SERIES rows of at most SERIES_PER_QUERY series. Queries run one after another,
// and a check pauses after SERIES_PER_CHECK series or QUERIES_PER_CHECK queries until the user asks for more.

const ROWS_PER_SERIES = 20, SERIES_PER_QUERY = 500, SERIES_PER_CHECK = 5000, QUERIES_PER_CHECK = 200;
const SERIES_SHOWN = 300, DEVICE_TIMEOUT_MS = 30000, RECHECK_MS = MINUTE;
// Most intervals of a series are shorter than its ninth decile, even if it reports only changes.
const SILENT_INTERVALS = 3, SILENT_MIN_MS = MINUTE, AHEAD_MAX_MS = 5 * MINUTE, OVERDUE_MAX_MS = HOUR;
// Nothing tells imported history from a device that died long ago. Both are listed, but apart from the recent outages.
const ENDED_MIN_MS = 7 * DAY, ENDED_INTERVALS = 30;
const SERIES_STATES = {silent: 'bad', garbled: 'bad', overdue: 'warn', 'clock ahead': 'warn', 'too few rows': 'plain',
  reporting: 'good', ended: 'warn'};
const isHarmless = state => state == 'reporting' || state == 'too few rows';

// {controller, pages, series, errors, time, endedAt, isPaused}
let check;
// By series: {time, last} of its previous check, and the milliseconds that its last observed upload has covered. The
// browser remembers the latter.
const sightings = new Map(), uploads = rememberedUploads();

function rememberedUploads() {
  try {
    return new Map(JSON.parse(remembered('uploads')));
  } catch {
    return new Map();
  }
}

const deviceQuery = (signal, source, q) => within(DEVICE_TIMEOUT_MS, signal,
  async signal => (await influxql({...source, signal, consistency: 'leader'}, q))[0].series);
const deviceRows = async (signal, source, q) => (await deviceQuery(signal, source, q))[0]?.values ?? [];
const deviceNames = async (signal, source, q) => (await deviceRows(signal, source, q)).map(row => row[0]);

// ---- Judging a series ----

// An advance is one upload only if the checks were close together. If it is mostly a gap, the device was off instead.
function observeUpload(key, times, time) {
  const before = sightings.get(key), advance = times[0] - before?.last;
  sightings.set(key, {time, last: times[0]});
  if (advance > 0 && time - before.time <= 2 * RECHECK_MS) {
    const gap = Math.max(0, ...distancesOf(times.filter(one => one >= before.last)));
    uploads.delete(key);
    uploads.set(key, gap > advance / 2 ? 0 : advance);
  }
  return uploads.get(key);
}

// A value that does not fit the type of its field goes to NAME_TYPE, and a payload that is plain text to `value`.
const familyOf = field => field.replace(/_(float|integer|unsigned|boolean|string)$/, '');
const standsIn = (text, number) => familyOf(text) == familyOf(number) || familyOf(text) == 'value';

// Pairs of a text field and the other fields whose values it may receive.
function standInsOf(fields) {
  const numbers = fields.filter(([, type]) => type != 'string').map(([name]) => name);
  return fields.filter(([, type]) => type == 'string')
    .map(([text]) => [text, numbers.filter(number => standsIn(text, number))]).filter(([, some]) => some.length);
}

// `lasts` has the time of the last value of each field. A series that never had a number is meant to have text.
function garbledField(standIns, lasts, patience) {
  return standIns.map(([text, numbers]) => ({text, since: Math.max(...numbers.map(name => lasts[name] ?? -Infinity))}))
    .find(({text, since}) => since > -Infinity && lasts[text] - since > patience);
}

function judgeSeries(source, {name, tags = {}, values}, time, findGarbled) {
  const times = values.map(row => Date.parse(row[0])), distances = distancesOf(times), silence = time - times[0];
  const interval = quantile(distances, 0.9), patience = Math.max(SILENT_MIN_MS, SILENT_INTERVALS * interval);
  const upload = observeUpload(JSON.stringify([source.db, source.policy, name, tags]), times, time);
  const isLate = silence > Math.max(patience, SILENT_INTERVALS * (upload ?? 0)), garbled = findGarbled(patience);
  const state = silence < -AHEAD_MAX_MS ? 'clock ahead' : distances.length < 2 ? 'too few rows'
    : silence > Math.max(ENDED_MIN_MS, ENDED_INTERVALS * interval) ? 'ended'
      : isLate && (upload != null || silence > OVERDUE_MAX_MS) ? 'silent'
        : garbled ? 'garbled' : isLate ? 'overdue' : 'reporting';
  return {...source, name, tags, state, silence, garbled, upload, first: times.at(-1), last: times[0],
    usual: quantile(distances, 0.5)};
}

// ---- Reading ----

// By the tags of each series in a page: the time of the last value of each field.
async function readLasts(signal, source, page) {
  const series = await deviceQuery(signal, source, `SELECT last_time(*) ${page}`);
  return new Map(series.map(({tags = {}, columns, values: [row]}) => [JSON.stringify(tags), Object.fromEntries(columns
    .map((name, at) => [name.replace('last_time_', ''), at && row[at] != null ? Number(row[at]) / 1e6 : null]))]));
}

async function* pagesOfTable(signal, source, name) {
  const standIns = standInsOf(await deviceRows(signal, source, `SHOW FIELD KEYS FROM ${quote(name)}`));
  for (let offset = 0, isFull = true; isFull; offset += SERIES_PER_QUERY) {
    const from = `FROM ${quote(name)} GROUP BY *`, page = `SLIMIT ${SERIES_PER_QUERY} SOFFSET ${offset}`, time = now();
    const series = await deviceQuery(signal, source,
      `SELECT row() ${from} ORDER BY time DESC LIMIT ${ROWS_PER_SERIES} ${page}`);
    const lasts = standIns.length ? await readLasts(signal, source, `${from} ${page}`) : new Map();
    isFull = series.length == SERIES_PER_QUERY;
    yield series.map(one => judgeSeries(source, one, time,
      patience => garbledField(standIns, lasts.get(JSON.stringify(one.tags ?? {})) ?? {}, patience)));
  }
}

const policyText = ({db, policy, isDefault}) => isDefault ? db : `${db}/${policy}`;

// A table that cannot be read is reported, and does not hide the others.
async function* pagesOfPolicy(signal, source, errors) {
  const names = await deviceNames(signal, source, `SHOW MEASUREMENTS LIMIT ${TABLES_MAX}`);
  if (names.length == TABLES_MAX)
    errors.push(`Only the first ${TABLES_MAX} tables of ${policyText(source)} are checked.`);
  for (const name of names.filter(name => !isInternal(name))) {
    try {
      yield* pagesOfTable(signal, source, name);
    } catch (error) {
      if (error.message == NO_RESPONSE || error.cause == 503) throw error;
      errors.push(`The table ${name} is not checked: ${error.message}`);
    }
  }
}

async function* pagesOfSeries(databases, errors, signal) {
  for (const db of databases) {
    for (const [policy, , , , isDefault] of await deviceRows(signal, {db}, 'SHOW RETENTION POLICIES'))
      if (policy != REJECTED_POLICY) yield* pagesOfPolicy(signal, {db, policy, isDefault}, errors);
  }
}

// ---- Showing ----

function linkToSeries({db, policy, isDefault, name, tags, first, last}) {
  const conditions = Object.entries(tags).map(([tag, value]) => `${quote(tag)} = ${literal(value)} AND `).join('');
  const q = `SELECT * FROM ${quote(name)} WHERE ${conditions}time >= $from AND time < $to\nORDER BY time DESC`;
  const range = {from: first - MINUTE, to: last + Math.max(MINUTE, last - first)};
  return make('a', {href: addressOf({db, policy: isDefault ? '' : policy, language: 'influxql', q, range})},
    `${name} ${pairsOf(tags)}`.trim());
}

// Between two checks, even a series that sends each row at once advances by up to 2 * RECHECK_MS.
const seriesRemark = ({garbled, upload}) =>
  garbled ? `Only text in ${garbled.text} since ${localSecond(garbled.since)}`
    : upload > 2 * RECHECK_MS ? `Uploads every ${age(Math.round(upload / SECOND))}` : '';

// `listed` has a list for each state.
function seriesTable(listed) {
  const shown = listed.flatMap(some => some.slice(0, SERIES_SHOWN));
  const rows = shown.map(one => [linkToSeries(one), badge(SERIES_STATES[one.state], one.state),
    one.silence < 0 ? '' : age(Math.round(one.silence / SECOND)), one.usual ? age(one.usual / SECOND) : '–',
    localSecond(one.last), policyText(one), seriesRemark(one)]);
  const names = ['series', 'state', 'no row for', 'usual interval', 'last row', 'database', 'remark'];
  return [...rows.length ? [cardTable(names, rows)] : [], ...listed.filter(some => some.length > SERIES_SHOWN)
    .map(some => note(`Of the ${some.length} series with the state "${some[0].state}", ${SERIES_SHOWN} are listed.`))];
}

// Those that have gone silent last come first. Each state has a limit of its own, so that none hides another.
function showSeries() {
  const {series, errors, time, endedAt, isPaused} = check, states = groupsOf(series, one => one.state);
  const count = state => states.get(state)?.length ?? 0;
  const sorted = state => (states.get(state) ?? []).sort((a, b) => isHarmless(state) ? 0 : b.last - a.last);
  const listed = Object.keys(SERIES_STATES)
    .filter(state => state != 'ended' && ($('all-series').checked || !isHarmless(state))).map(sorted);
  put('series-summary', `${count('silent')} of ${series.length} series ${count('silent') == 1 ? 'was' : 'were'} ` +
    `silent at ${localSecond(time)}.`, count('garbled') ? ` Text in place of numbers: ${count('garbled')}.` : '',
  count('overdue') ? ` Overdue: ${count('overdue')}.` : '',
  count('too few rows') ? ` Too few rows to tell: ${count('too few rows')}.` : '',
  count('ended') ? ` Another ${count('ended')} ended over a week ago.` : '',
  !endedAt ? ' Checking…' : isPaused ? ' More series are not checked yet.' : '');
  $('check-more').hidden = !endedAt || !isPaused;
  put('series-error', errors.slice(0, 5).join(' '));
  putScrolled('series', ...seriesTable(listed), ...!count('overdue') ? [] : [note('An overdue series has stopped, or ' +
    'uploads in batches. This browser learns which from the uploads that it sees while this view is open.')],
  ...!count('ended') ? [] : [make('h3', {}, 'Ended over a week ago'),
    note('Each is a device that has failed or was removed, or imported history.'), ...seriesTable([sorted('ended')])]);
}

// ---- Checks ----

async function continueCheck(own) {
  const most = own.series.length + SERIES_PER_CHECK;
  Object.assign(own, {isPaused: true, endedAt: undefined});
  $('series').ariaBusy = true;
  try {
    for (let queries = 0; own.isPaused && queries < QUERIES_PER_CHECK && own.series.length < most; queries++) {
      const {value = [], done} = await own.pages.next();
      own.series.push(...value);
      own.isPaused = !done;
    }
  } catch (error) {
    own.errors.unshift(`The check is incomplete: ${error.message}`);
    own.isPaused = false;
  }
  own.endedAt = moment();
  rememberValue('uploads', JSON.stringify([...uploads].slice(-SERIES_PER_CHECK)));
  if (own != check) return;
  $('series').ariaBusy = false;
  showSeries();
}

function checkDevices() {
  check?.controller.abort();
  const own = check = {controller: new AbortController(), series: [], errors: [], time: now()};
  const {signal} = own.controller, chosen = $('device-db').value;
  own.pages = async function* () {
    const all = (await deviceNames(signal, {db: ''}, 'SHOW DATABASES')).filter(name => !isInternal(name));
    const databases = chosen ? [chosen] : all;
    if (!isSame(all, [...$('device-db').options].slice(1).map(option => option.value)))
      put('device-db', new Option('All', ''), ...all.map(name => new Option(name, name, false, name == chosen)));
    await showRejected(databases, signal);
    yield* pagesOfSeries(databases, own.errors, signal);
  }();
  continueCheck(own);
}

const devicesView = {
  open() {
    put('series-summary', 'Checking…');
    checkDevices();
  },
  close() {
    check.controller.abort();
    check = undefined;
  },
  // A site that needs more than one check is not checked again unasked.
  tick() {
    if (check.endedAt && since(check.endedAt) > RECHECK_MS && !check.isPaused && !check.wasContinued) checkDevices();
  },
};

$('check-again').onclick = $('device-db').onchange = devicesView.open;
$('all-series').onchange = showSeries;
$('check-more').onclick = () => {
  check.wasContinued = true;
  continueCheck(check);
  showSeries();
};
