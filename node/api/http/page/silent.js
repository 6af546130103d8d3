// silent.js - finds the series that have gone silent, by comparing the age of their last row with their usual interval.
//
// Each query reads the newest ROWS_PER_SERIES rows of at most SERIES_PER_QUERY series. Queries run one after another,
// and a check pauses after SERIES_PER_CHECK series or QUERIES_PER_CHECK queries until the user asks for more.

const ROWS_PER_SERIES = 20, SERIES_PER_QUERY = 500, SERIES_PER_CHECK = 5000, QUERIES_PER_CHECK = 200;
const SERIES_SHOWN = 300, DEVICE_TIMEOUT_MS = 30000;
// Most intervals of a series are shorter than its ninth decile, even if it reports only changes.
const SILENT_INTERVALS = 3, SILENT_MIN_MS = MINUTE, AHEAD_MAX_MS = 5 * MINUTE;
// A row does not say when it was stored, so nothing tells imported history from a device that died long ago. Both are
// listed, but apart from the recent outages.
const ENDED_MIN_MS = 7 * DAY, ENDED_INTERVALS = 30;
const SERIES_STATES = {silent: 'bad', 'clock ahead': 'warn', 'too few rows': 'plain', reporting: 'good',
  ended: 'warn'};

// {controller, pages, series, errors, time, endedAt, isPaused}
let check;

const deviceQuery = (signal, db, q) => within(DEVICE_TIMEOUT_MS, signal,
  async signal => (await influxql({db, signal, consistency: 'leader'}, q))[0].series);
const deviceNames = async (signal, db, q) => (await deviceQuery(signal, db, q))[0]?.values.map(row => row[0]) ?? [];

function judgeSeries(db, {name, tags = {}, values}, time) {
  const times = values.map(row => Date.parse(row[0])), distances = distancesOf(times), silence = time - times[0];
  const interval = quantile(distances, 0.9);
  const state = silence < -AHEAD_MAX_MS ? 'clock ahead' : distances.length < 2 ? 'too few rows'
    : silence > Math.max(ENDED_MIN_MS, ENDED_INTERVALS * interval) ? 'ended'
      : silence > Math.max(SILENT_MIN_MS, SILENT_INTERVALS * interval) ? 'silent' : 'reporting';
  return {db, name, tags, state, silence, first: times.at(-1), last: times[0], usual: quantile(distances, 0.5)};
}

// Yields the series of each query. A table that cannot be read is reported, and does not hide the others.
async function* pagesOfSeries(databases, errors, signal) {
  for (const db of databases) {
    const names = await deviceNames(signal, db, `SHOW MEASUREMENTS LIMIT ${TABLES_MAX}`);
    if (names.length == TABLES_MAX) errors.push(`Only the first ${TABLES_MAX} tables of ${db} are checked.`);
    for (const name of names.filter(name => !isInternal(name))) {
      for (let offset = 0, isFull = true; isFull; offset += SERIES_PER_QUERY) {
        const time = now(), series = await deviceQuery(signal, db, `SELECT row() FROM ${quote(name)} GROUP BY * ` +
          `ORDER BY time DESC LIMIT ${ROWS_PER_SERIES} SLIMIT ${SERIES_PER_QUERY} SOFFSET ${offset}`).catch(error => {
          if (error.message == NO_RESPONSE || error.cause == 503) throw error;
          errors.push(`The table ${name} is not checked: ${error.message}`);
          return [];
        });
        isFull = series.length == SERIES_PER_QUERY;
        yield series.map(one => judgeSeries(db, one, time));
      }
    }
  }
}

function linkToSeries({db, name, tags, first, last}) {
  const conditions = Object.entries(tags).map(([tag, value]) => `${quote(tag)} = ${literal(value)} AND `).join('');
  const q = `SELECT * FROM ${quote(name)} WHERE ${conditions}time >= $from AND time < $to\nORDER BY time DESC`;
  const range = {from: first - MINUTE, to: last + Math.max(MINUTE, last - first)};
  return make('a', {href: addressOf({db, language: 'influxql', q, range})}, `${name} ${pairsOf(tags)}`.trim());
}

function seriesTable(listed) {
  const rows = listed.slice(0, SERIES_SHOWN).map(one => [linkToSeries(one), badge(SERIES_STATES[one.state], one.state),
    one.silence < 0 ? '' : age(Math.round(one.silence / SECOND)), one.usual ? age(one.usual / SECOND) : '–',
    localSecond(one.last), one.db]);
  const names = ['series', 'state', 'silent for', 'usual interval', 'last row', 'database'];
  return [...rows.length ? [cardTable(names, rows)] : [],
    ...listed.length > SERIES_SHOWN ? [note(`These are the first ${SERIES_SHOWN} of ${listed.length}.`)] : []];
}

// Those that have gone silent last come first.
function showSeries() {
  const {series, errors, time, endedAt, isPaused} = check, order = Object.keys(SERIES_STATES);
  const count = state => series.filter(one => one.state == state).length;
  const listed = series.filter(({state}) => state != 'ended' && ($('all-series').checked || order.indexOf(state) < 2))
    .sort((a, b) => order.indexOf(a.state) - order.indexOf(b.state) || a.state == 'silent' && b.last - a.last);
  const ended = series.filter(one => one.state == 'ended').sort((a, b) => b.last - a.last);
  put('series-summary', `${count('silent')} of ${series.length} series ${count('silent') == 1 ? 'was' : 'were'} ` +
    `silent at ${localSecond(time)}.`, count('too few rows') ? ` Too few rows to tell: ${count('too few rows')}.` : '',
  ended.length ? ` Another ${ended.length} ended over a week ago.` : '',
  !endedAt ? ' Checking…' : isPaused ? ' More series are not checked yet.' : '');
  $('check-more').hidden = !endedAt || !isPaused;
  put('series-error', errors.slice(0, 5).join(' '));
  putScrolled('series', ...seriesTable(listed), ...!ended.length ? [] : [make('h3', {}, 'Ended over a week ago'),
    note('Each is a device that has failed or was removed, or imported history.'), ...seriesTable(ended)]);
}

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
  if (own != check) return;
  $('series').ariaBusy = false;
  showSeries();
}

function checkDevices() {
  check?.controller.abort();
  const own = check = {controller: new AbortController(), series: [], errors: [], time: now()};
  const {signal} = own.controller, chosen = $('device-db').value;
  own.pages = async function* () {
    const all = (await deviceNames(signal, '', 'SHOW DATABASES')).filter(name => !isInternal(name));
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
    if (check.endedAt && since(check.endedAt) > MINUTE && !check.isPaused && !check.wasContinued) checkDevices();
  },
};

$('check-again').onclick = $('device-db').onchange = devicesView.open;
$('all-series').onchange = showSeries;
$('check-more').onclick = () => {
  check.wasContinued = true;
  continueCheck(check);
  showSeries();
};
