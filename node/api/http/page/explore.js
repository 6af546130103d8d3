// explore.js - runs the query in the editor. The address holds its state, so links and the Back button work.
//
// The state is {q, language, db, policy, range, refresh}. One task runs at a time; a new one cancels it.

const CELLS_SHOWN = 200000, SCHEMA_AGE_MAX_MS = 5000;

let running, refreshTimer;
// The last check for new names, as {controller, endedAt}. It has no `endedAt` while it runs.
let schemaWatch;
// Brings the ages of the latest values up to date, if any are shown.
let showLatestAges;
// The state that ran last, with the span that its range covered, and the choice that its query amounts to, if any.
let shown;
// The last query that the tree has suggested, with the panels that it can become.
let suggested;
// The charts are made anew with each refresh, but their lines stay hidden and keep their colors.
const resultCharts = [], hiddenLines = new Set(), lineColors = new Map();

const readState = () => ({q: $('q').value, language: $('language').value, db: $('db').value, policy: $('policy').value,
  range: readRange(), refresh: $('refresh').value});

// An InfluxQL query follows the time range only if it names it.
const usesRange = ({q, language}) => language != 'influxql' || /\$(from|to)\b/.test(q);

// A selector misses a device that reports less often than the lookback.
async function explainEmpty(result, {q, db, policy}, {from, to, step}, signal) {
  if (result.series.length || result.isCut) return;
  const [older] = await promql({db, policy, signal}, withInterval(q, step), {to}, CELLS_SHOWN,
    {lookback_delta: Math.ceil((to - from + 7 * DAY) / SECOND), limit: 1}).catch(() => []);
  if (older?.series.length) {
    result.why = 'There are samples, but they are older than the lookback (5 minutes by default). ' +
      'Use last_over_time(METRIC[1h]) with a window that covers the time between reports.';
  }
}

// Raw rows do not say that they come from several series.
async function warnOfMixedRows(result, state) {
  const mixed = new Set(), {q} = state;
  await markTagColumns(state, result, q);
  for (const one of result.series.slice(0, LINES_MAX).filter(one => one.tagColumns)) {
    const isUnseen = tag => !one.columns.includes(tag) && one.tags?.[tag] == null && !q.includes(tag);
    for (const tag of (await tagsOf(one.name)).filter(isUnseen)) {
      if ((await tagValuesOf(one.name, tag, 2)).length > 1) mixed.add(tag);
    }
  }
  if (mixed.size) result.messages.push(`Rows may differ in ${[...mixed].join(', ')}. Add GROUP BY * to separate them.`);
}

function start(task, {keepsResult} = {}) {
  running?.abort();
  schemaWatch?.controller.abort();
  clearTimeout(refreshTimer);
  const own = running = new AbortController();
  put('took', 'Running…');
  put('alarm-saved');
  task(own.signal).then(() => own == running && put('error'), error => {
    if (own != running) return;
    put('took');
    if (!keepsResult) showResults([]);
    put('error', error.message);
  }).finally(() => own == running && scheduleRefresh());
}

// ---- The address ----

const addressOf = ({q, language, db, policy, range, refresh}) =>
  addressFrom({db, policy, language, ...entriesOfRange(range), refresh, q});

// Whatever is missing or invalid in a link gets its default.
function stateOf(entries) {
  const {q = '', language, db, policy, refresh} = entries;
  return {q, language, db, policy, refresh, range: rangeOfEntries(entries) ?? {last: '1h'}};
}

// The first state replaces the bare address, so that Back leaves the page.
function publish(state) {
  const address = addressOf(state);
  if (address != location.hash && !$('explore').hidden)
    history[shown && location.hash ? 'pushState' : 'replaceState'](null, '', address);
}

// ---- The latest values ----

// A chart has only the means of its windows. So a choice of a few series by their tags also gets their latest values:
// those of all fields if they fit on the screen, and otherwise those of the chosen ones.
async function latestOf(choice, {db, policy}, signal) {
  if (!choice?.tags.size) return [];
  const source = {db, policy, signal}, {table, tags} = choice;
  const from = (...more) => fromClause(table, [...conditionsOf(tags), ...more]);
  const [series, all] = await Promise.all(
    [cachedIn(source, namesOf, `SHOW SERIES ${from()} LIMIT ${READINGS_MAX + 1}`), fieldsOf(table, source)]);
  const fields = [all.map(([name]) => name), choice.fields].find(({length}) => length * series.length <= READINGS_MAX);
  if (!fields?.length) return [];
  const q = `SELECT ${fields.map(field => `last(${quote(field)})`).join(', ')} ${from('time < $to')} GROUP BY *`;
  const span = spanOf({last: '1h'}), run = text => execute(source, {q: text, language: 'influxql'}, span, CELLS_SHOWN);
  return (await markedReadings(run, source, q, span, influxqlSelection(q))).readings;
}

// Nothing says how often these fields change, so none is called stale.
function showLatest(readings, choice) {
  const {box, showAges} = readings.length ? tilesOf(readings, {stale_after: ''}, true, () => {}) : {};
  showLatestAges = showAges;
  put('latest', ...box ? [make('h3', {}, `Latest values of ${[...choice.tags.values()].flat().join(', ')}`), box] : []);
}

// ---- Tasks ----

function showResults(results, span) {
  if (!results.length) showLatest([]);
  const {state} = shown ?? {};
  resultCharts.splice(0).forEach(chart => chart.destroy());
  putScrolled('result', ...results.flatMap(({charted, ...result}) => elementsOf(result, charted, () => {
    const chart = newChart({label: 'Chart of the table below', zoom, hidden: hiddenLines, colors: lineColors});
    const buttons = state.language != 'influxql' || !shown.choice ? []
      : counterButtons(shown.choice, charted.lines, choice => choose(choice, {isTick: true}));
    resultCharts.push(chart);
    return [chart.box, note(chart.show(charted, span, {marksOf: drawn => limitsOf(state, charted, drawn)})),
      ...buttons.length ? [make('div', {class: 'actions'}, ...buttons)] : []];
  })));
  $('add-panel').disabled = $('add-alarm').disabled = results.length != 1;
  $('download').disabled = !results.some(result => result.series.length || result.isCut);
  $('download-readings').disabled = $('download').disabled || !shown.choice;
}

async function show(state, signal) {
  const started = performance.now(), span = spanOf(state.range);
  const selection = selectionOf(state.q, state.language);
  if (state.q != shown?.state.q || state.db != shown.state.db) hiddenLines.clear();
  // The buttons keep working during a refresh.
  const own = shown = {state, span, selection, choice: shown?.state == state ? shown.choice : undefined};
  const [results, choice] = await Promise.all([execute({...state, signal}, state, span, CELLS_SHOWN),
    choiceOfSelection(selection).catch(() => {})]);
  for (const result of results) result.selection = selection;
  await Promise.all(results.map(result => state.language == 'influxql'
    ? warnOfMixedRows(result, state).catch(() => {}) : explainEmpty(result, state, span, signal)));
  // The table has the rows of the query as it was written, so the chart needs a result of its own.
  for (const result of results)
    result.charted = await chartedResult({...state, signal}, state, span, CELLS_SHOWN, {}, result);
  const latest = await latestOf(choice, state, signal).catch(error => void results[0].messages.push(error.message));
  signal.throwIfAborted();
  showLatest(latest ?? [], choice);
  showChosen((own.choice = choice) ?? choiceIn(chosen.table));
  showResults(results, usesRange(state) && state.language != 'instant' ? span : undefined);
  if (!usesRange(state) && /^\s*SELECT/i.test(state.q))
    $('result').append(note('To follow the time range, add "time >= $from AND time < $to" to the WHERE clause.'));
  put('took', `${Math.round(performance.now() - started)} ms`);
}

async function run(signal) {
  const state = readState();
  showRange(state.range);
  $('link').hidden = true;
  if (!state.q.trim()) return put('took');
  publish(state);
  await show(state, signal);
}

// Only what the user has written goes into the history.
async function submit(signal) {
  const state = readState();
  await run(signal);
  if (state.q.trim()) remember(state);
  showHistory(recall);
}

// A tick changes the chart that the user is looking at, and so keeps its range.
async function suggest(choice, signal, {isTick, isLeaf} = {}) {
  showChosen(choice);
  const typed = $('q').value, found = await suggestion(currentSource(signal), choice, $('language').value);
  signal.throwIfAborted();
  if ($('q').value != typed) return put('took');
  suggested = found;
  $('q').value = found.q;
  if (found.range && !isTick) showRange(found.range);
  await run(signal);
  // On a phone, the tree is above the chart. A click on a table only opens it, so the tree then stays in view.
  if (isLeaf && $('editor').offsetTop > $('schema').offsetTop) $(showLatestAges ? 'latest' : 'editor').scrollIntoView();
}

// Puts a state into the editor and runs it. Without a query, it suggests one for the first table.
// A `draft` is a text that stays in the editor in place of the query.
async function restore(state, signal, draft) {
  const select = (id, value) =>
    $(id).selectedIndex = Math.max(0, [...$(id).options].findIndex(one => one.value == value));
  $('q').value = draft ?? state.q;
  select('language', state.language);
  select('refresh', state.refresh);
  showRange(state.range);
  if (!tables.length || state.db != $('db').value || (state.policy ?? '') != $('policy').value || !state.q) {
    await loadSchema(state, signal);
    showTables(choose);
  }
  if (state.q) return show({...readState(), q: state.q}, signal).then(() => openTable(shown.choice?.table));
  if (tables.length) {
    openTable(tables[0]);
    return suggest(choiceIn(tables[0]), signal);
  }
  put('took');
  showResults([]);
  // The address must name a database that the user has chosen, or the next tick would leave it.
  if (state.db != addressEntries().db) publish(readState());
  put('result', make('p', {}, $('db').length > 1
    ? `The database "${$('db').value}" has no data yet. Choose another database, publish`
    : 'There is no data yet. Publish', ' an MQTT message, send line protocol to /write, or run ',
    make('code', {}, 'millrace collect'), '. The first rows then appear here.'));
}

// A failed download leaves the result on the page.
function startDownload(state, stem) {
  start(signal => download(state, shown.span, stem, signal).then(notice => put('took', notice)), {keepsResult: true});
}

// The defaults of a panel. A query from a link gets them too, if the tree could have made it.
async function panelDefaults({state: {q, language}, choice}) {
  if (suggested?.q == q) return suggested.panel;
  const found = choice && await within(PANEL_TIMEOUT_MS, undefined,
    signal => suggestion(currentSource(signal), choice, language)).catch(() => {});
  return found && [found.q, found.rows, found.panel.queries.chart].includes(q) ? found.panel : {};
}

// A refresh repeats what ran last, not what is being typed. It waits while the result is hidden or in use.
function scheduleRefresh() {
  clearTimeout(refreshTimer);
  if (!$('refresh').value || !shown) return;
  refreshTimer = setTimeout(() => {
    if (document.hidden || $('result').matches(':active')) scheduleRefresh();
    else start(signal => show(shown.state, signal));
  }, lengthOf($('refresh').value));
}

// ---- Events ----

const choose = (choice, how) => start(signal => suggest(choice, signal, how));

function zoom(range) {
  showRange(range);
  start(run);
}

function recall(entry) {
  start(async signal => {
    const state = {...readState(), ...entry};
    publish(state);
    await restore(state, signal);
  });
}

// Browsers offer the clipboard only over TLS and on localhost, so the link is also shown.
function copyLink() {
  $('link').value = location.href;
  $('link').hidden = false;
  $('link').select();
  navigator.clipboard?.writeText(location.href).then(() => put('took', 'Link copied'), () => {});
}

// What is being typed outlasts a change of the zone or a visit to another view, after which the address has the query
// that ran last.
function openAddress() {
  const state = stateOf(addressEntries());
  start(signal => restore(state, signal, state.q == (shown?.state.q ?? '') && $('q').value || undefined));
}

// Databases, policies and tables appear as rows arrive. A failure is left to the header, which reports the link.
async function watchSchema() {
  if (schemaWatch && !(schemaWatch.endedAt && since(schemaWatch.endedAt) > SCHEMA_AGE_MAX_MS)) return;
  const controller = new AbortController(), own = schemaWatch = {controller}, before = tables;
  await within(NAMES_CACHE_MS, controller.signal,
    signal => loadSchema({db: $('db').value || undefined, policy: $('policy').value}, signal)).catch(() => {});
  own.endedAt = moment();
  if (!controller.signal.aborted && !isSame(tables, before)) showTables(choose, {keepsBranches: true});
}

const exploreView = {
  open() {
    borrowTimeBar('explore-time', () => start(run));
    openAddress();
  },
  // The time bar now belongs to another view, which a late result must not change.
  close() {
    running?.abort();
    running = undefined;
    clearTimeout(refreshTimer);
    put('took');
  },
  // An empty site is watched for its first rows.
  tick() {
    showLatestAges?.();
    const isInUse = $('q').value || $('took').textContent || document.activeElement.matches('select, input');
    const isWatched = tables.length || $('q').value;
    if (!tables.length && !isInUse) openAddress();
    else if (isWatched && $('took').textContent != 'Running…') watchSchema();
  },
};

$('editor').onsubmit = () => {
  closeCompletions();
  start(submit);
  return false;
};
$('q').onkeydown = event => {
  if (event.key == 'Enter' && (event.ctrlKey || event.metaKey)) $('editor').requestSubmit();
  else handleCompletionKey(event);
};
$('db').onchange = () => start(signal => restore({...readState(), q: '', policy: ''}, signal));
$('policy').onchange = () => start(run);
// A query of the other language would only fail, so the suggestion replaces it. The history still has it.
$('language').onchange = () => {
  const isOther = shown?.state.q == $('q').value &&
    (shown.state.language == 'influxql') != ($('language').value == 'influxql');
  if (isOther && tables.length) choose(tables.includes(chosen.table) ? chosen : choiceIn(tables[0]));
  else start(run);
};
$('filter').oninput = () => showTables(choose);
$('add-panel').onclick = async () => offerPanel(shown.state, await panelDefaults(shown));
$('add-alarm').onclick = () => offerAlarm(shown).then(() => put('error'), error => put('error', error.message));
$('copy-link').onclick = copyLink;
$('download').onclick = () => startDownload(shown.state, shown.state.db);
$('download-readings').onclick = () => {
  const {state, choice} = shown;
  if (choice) startDownload({...state, language: 'influxql', q: readingsQuery(choice)}, `${choice.table}-readings`);
};
$('clear-history').onclick = () => {
  writeHistory([]);
  showHistory(recall);
};
showHistory(recall);
