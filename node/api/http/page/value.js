// value.js - current values, each with its age. A reading is {title, tags, value, time}.
//
// An age is that of the row, never that of the query. Where the row's time is unknown, the reading has none.

const READINGS_MAX = 24, STALE_AFTER = '5m';
// How far PromQL looks back for the last sample of a selector.
const VALUE_LOOKBACK_S = 7 * 86400;

// The newest value in each column of each series. An aggregate has the start of its range as its time, or the epoch.
const readingsOf = (series, span) => series.flatMap(splitByTags).flatMap(({name, tags, columns, values, tagColumns}) =>
  columns.flatMap((column, at) => {
    const isBar = /^time,min,\w+,max$/.test(columns) && at != 2, timeOfRow = row => Date.parse(row[0]);
    const rows = values.filter(row => row[at] != null);
    if (column == 'time' || isBar || tagColumns?.includes(column) || !rows.length) return [];
    const newest = rows.reduce((a, b) => timeOfRow(b) > timeOfRow(a) ? b : a);
    const time = columns[0] == 'time' ? timeOfRow(newest) : 0;
    return {title: columns.length > 2 ? column : name, tags, value: newest[at], time: time != span.from && time};
  }));

// Matches fill() with the option that invents rows up to the present, and skips over quoted text.
const FILL = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\bfill\s*\(\s*(previous|[-+.\d$][^)]*?)\s*\)/gi;

// A window that fill() has filled is recent even if its device is silent. With fill(previous), the ages come from the
// same query without filling. A constant has no age. `run` returns the result of a query.
async function influxqlReadings(run, q, span) {
  const fills = [...q.matchAll(FILL)].map(match => match[1]).filter(Boolean);
  const isHeld = fills.length && fills.every(option => /previous/i.test(option));
  const unfilled = isHeld && await run(q.replace(FILL, (text, option) => option ? 'fill(none)' : text));
  const stamps = unfilled && !unfilled.isCut ? readingsOf(unfilled.series, span) : [], result = await run(q);
  const keyOf = ({title, tags}) => JSON.stringify([title, tags]);
  const times = new Map(stamps.sort((a, b) => b.time - a.time).map(one => [keyOf(one), one.time]));
  return {...result, readings: readingsOf(result.series, span)
    .map(one => fills.length ? {...one, time: times.get(keyOf(one))} : one)};
}

// The time of a PromQL result is that of its evaluation. Only a selector can be asked for the time of its sample.
async function promqlReadings(source, q, {to, step}, cellsMax) {
  const [, before, name, matchers, after] = SIMPLE_PROMQL.exec(q.trim()) ?? [];
  const isSelector = (name || matchers) && !/^\d/.test(name) && !before && !after;
  const run = async text => (await promql(source, withInterval(text, step), {to}, cellsMax,
    isSelector && {lookback_delta: VALUE_LOOKBACK_S}))[0];
  // The times are read first, so a sample that arrives between the two queries looks older, and not newer.
  const stamps = isSelector ? (await run(`timestamp(${q})`)).series : [], result = await run(q);
  const times = new Map(stamps.map(({tags, values}) => [pairsOf(tags), values[0][1] * SECOND]));
  return {...result, readings: result.series.map(({name, tags, values}) =>
    ({title: name, tags, value: values.at(-1)[1], time: times.get(pairsOf(tags))}))};
}

// A number that wraps reads as two, so the style sheet shrinks it to fit. One that rounds to zero has no sign.
function figureOf(value, decimals) {
  const text = typeof value == 'number' && decimals != null ? value.toFixed(decimals).replace(/^-(?=[0.]+$)/, '')
    : rounded(value, 4);
  const figure = make('data', {title: value}, text);
  if (typeof value != 'string') figure.style.setProperty('--characters', text.length);
  return figure;
}

// The elements of the readings, and a function that brings their ages up to date. In a fixed range, they have times.
function tilesOf(all, {unit = '', decimals, stale_after: staleAfter = STALE_AFTER}, isLive) {
  // If some must be left out, the oldest stay, so that no silent device is hidden.
  const readings = all.length <= READINGS_MAX ? all : [...all].sort((a, b) => a.time - b.time).slice(0, READINGS_MAX);
  const names = shortNames(readings);
  const tiles = readings.map(({value}, at) => make('div', {class: 'tile'},
    make('span', {class: 'name'}, readings.length > 1 ? names[at] : ''),
    make('div', {}, figureOf(value, decimals), make('small', {}, unit)), make('span', {class: 'age'})));
  const showAges = () => readings.forEach(({time}, at) => {
    const ms = now() - time, isOld = isLive && !!time && (ms > lengthOf(staleAfter) || ms < -MINUTE);
    const seconds = Math.max(0, Math.round(ms / SECOND));
    tiles[at].classList.toggle('silent', isOld);
    setText(tiles[at].lastChild, !time ? 'computed, age unknown' : !isLive || ms < -MINUTE ? `at ${localSecond(time)}`
      : isOld ? `stale, ${age(seconds)}` : `${age(seconds)} ago`);
  });
  showAges();
  return {box: make('div', {class: 'tiles'}, ...tiles), showAges};
}
