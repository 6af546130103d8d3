// value.js - current values, each with its age. A reading is {title, tags, value, time, origin, isComputed}.
//
// An age is that of the row, never that of the query. Where the row's time is unknown, the reading has none.

const READINGS_MAX = 24, STALE_AFTER = '5m';
// How far PromQL looks back for the last sample of a selector.
const VALUE_LOOKBACK_S = 7 * 86400;

// ---- InfluxQL ----

// The newest value in each column of each series. An aggregate has the start of its range as its time, or the epoch.
// A series with `times` has one row, and the time of each of its columns.
function readingsOf(series, span, selection) {
  return series.flatMap(splitByTags).flatMap(one => one.columns.flatMap((column, at) => {
    const {name, tags, columns, values, tagColumns, times} = one, timeOfRow = row => Date.parse(row[0]);
    const isPeak = [at - 1, at + 1].some(middle => isBetweenPeaks(selection, columns, middle));
    const rows = values.filter(row => row[at] != null);
    if (column == 'time' || isPeak || tagColumns?.includes(column) || !rows.length) return [];
    const newest = rows.reduce((a, b) => timeOfRow(b) > timeOfRow(a) ? b : a);
    const time = times ? times[at] : columns[0] == 'time' ? timeOfRow(newest) : 0;
    const title = columns.length == 2 ? name : name == series[0].name && name == series.at(-1).name ? column
      : `${name}.${column}`;
    return {title, tags, value: newest[at], time: time != span.from && time,
      origin: {name, ...roleOf(selection, columns, at)}};
  }));
}

// Alone in a statement, a selector returns the time of its row. The other functions never do.
const SELECTOR = /\b(first|last|min|max|percentile)\s*\(/gi;
const AGGREGATE =
  /\b(count|distinct|increase|integral|mean|median|mode|spread|stddev|(exact_)?sum|(first|last)_time)\s*\(/i;
// The names of the columns that withStamps() adds begin with these.
const STAMP = '#time', STAMP_OF_EACH = '#times';

// Several functions in one statement share a row, whose time is that of none of them. For such a statement, this
// returns one in which each expression is followed by last_time() for each of its calls of last().
function withStamps(q) {
  const syntax = syntaxOf(q), outer = outerSyntaxOf(syntax);
  const [, head, list] = /^(\s*SELECT\b)([^]*?)\bFROM\b/i.exec(outer) ?? [];
  if (!list || /\btime\s*\(/i.test(outer)) return;
  const all = syntax.substr(head.length, list.length), selectors = all.match(SELECTOR)?.length ?? 0;
  if (!AGGREGATE.test(all) && selectors + /\(\s*\*/.test(all) < 2) return;
  let end = head.length - 1, count = 0;
  const items = list.split(',').map(({length}) => {
    const start = end + 1, item = syntax.slice(start, end = start + length);
    const calls = [...item.matchAll(/(\blast\s*\(\s*)([^()]*)\)/gi)].map(({index, 1: name, 2: field}) =>
      ({field: q.substr(start + index + name.length, field.length), isWildcard: field[0] == '*'}));
    // Without names of their own, the tiles would be called last, last_1 and so on.
    const alias = /^\s*last\s*\(\s*(\w+|"+)\s*\)\s*$/i.test(item) ? ` AS ${calls[0].field}` : '';
    return [q.slice(start, end) + alias, ...calls.map(({field, isWildcard}) =>
      `last_time(${field}) AS "${isWildcard ? STAMP_OF_EACH : STAMP} ${count++}"`)].join(', ');
  });
  return `${head}${items.join(',')} ${q.slice(end)}`;
}

// Moves the columns that withStamps() has added into `times`. An expression is as old as its oldest operand.
function withoutStamps(one) {
  const isStamp = at => one.columns[at]?.startsWith(STAMP), [row] = one.values, times = [];
  for (let at = 1; at < row.length; at++) {
    const stamps = [], isOfEach = one.columns[at].startsWith(STAMP_OF_EACH), first = at;
    while (isStamp(at)) stamps.push(Math.floor(Number(row[at++]) / 1e6));
    if (isOfEach) stamps.forEach((stamp, n) => times[first - stamps.length + n] = stamp);
    else if (stamps.length) times[first - 1] = Math.min(...stamps);
  }
  const kept = cells => one.columns.flatMap((_, at) => isStamp(at) ? [] : [cells[at]]);
  return {...one, columns: kept(one.columns), values: one.values.map(kept), times: kept(times)};
}

// Matches fill() with the option that invents rows up to the present, and skips over quoted text.
const FILL = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\bfill\s*\(\s*(previous|[-+.\d$][^)]*?)\s*\)/gi;

// The aggregate of a window has an age, but is no value that was stored.
const isOfWindow = (q, {origin}) => hasWindows(q) && origin.call != 'last';

// A window that fill() has filled is recent even if its device is silent. With fill(previous), the ages come from the
// same query without filling. A constant has no age.
async function filledReadings(run, q, span, fills, selection) {
  const isHeld = fills.every(option => /previous/i.test(option));
  const unfilled = isHeld && await run(q.replace(FILL, (text, option) => option ? 'fill(none)' : text));
  const stamps = unfilled && !unfilled.isCut ? readingsOf(unfilled.series, span, selection) : [], result = await run(q);
  const keyOf = ({title, tags}) => JSON.stringify([title, tags]);
  const stampOf = new Map(stamps.sort((a, b) => b.time - a.time).map(one => [keyOf(one), one]));
  return {...result, readings: readingsOf(result.series, span, selection).map(one => {
    const {time, value} = stampOf.get(keyOf(one)) ?? {};
    return {...one, time, isComputed: isOfWindow(q, one), ...value === ENDED && {value}};
  })};
}

// `run` returns the result of a query.
async function influxqlReadings(run, q, span, selection) {
  const fills = [...q.matchAll(FILL)].map(match => match[1]).filter(Boolean), stamped = withStamps(q);
  if (fills.length && /\btime\s*\(/i.test(q)) return filledReadings(run, q, span, fills, selection);
  // last_time() has limits that last() lacks, and an error should be about the statement that the user has written.
  const result = await run(stamped ?? q).catch(error => {
    if (!stamped || error.message == NO_RESPONSE || error.cause == 503) throw error;
    return run(q);
  });
  const readings = readingsOf(stamped ? result.series.map(withoutStamps) : result.series, span, selection);
  return {...result, readings: readings.map(one => ({...one, isComputed: isOfWindow(q, one)}))};
}

// ---- PromQL ----

const seriesKey = ({name, tags}) => JSON.stringify([name, tags]);

// The series of a selector that a marker has ended: last_over_time() skips markers, but the selector heeds them. Those
// in `current` are known to have a value. The selector is read last, so a new series is not taken for an ended one.
async function endedSeries(run, selector, current) {
  const without = (some, others) => {
    const keys = new Set(others.map(seriesKey));
    return some.filter(one => !keys.has(seriesKey(one)));
  };
  const recent = await run(`last_over_time(${selector}[${VALUE_LOOKBACK_S}s])`).catch(unlessRefused);
  const missing = without(recent?.series ?? [], current), {series, isCut} = missing.length ? await run(selector) : {};
  return series && !isCut ? without(missing, series) : [];
}

// The time of a PromQL result is that of its evaluation. The time of a sample is known only for a selector, alone or in
// last_over_time().
async function promqlReadings(source, q, {to, step}, cellsMax) {
  const [, before, name, matchers, after] = SIMPLE_PROMQL.exec(q.trim()) ?? [];
  const isSelector = (name || matchers) && !/^\d/.test(name) && /^(last_over_time\(\[[^:]*\]\))?$/.test(before + after);
  const run = async text => (await promql(source, withInterval(text, step), {to}, cellsMax,
    isSelector && {lookback_delta: VALUE_LOOKBACK_S}))[0];
  const timesOf = async (selector, prefix = '') => (await run(`timestamp(${selector})`)).series
    .map(({tags, values}) => [prefix + pairsOf(tags), values[0][1] * SECOND]);
  // timestamp() drops the name, so it fails for two metrics with the same labels. Each then needs its own query.
  const timesByName = async error => {
    if (name || error.cause != 422) throw error;
    const all = [];
    for (const each of [...new Set((await run(q)).series.map(one => one.name))].slice(0, READINGS_MAX))
      all.push(...await timesOf(`{__name__=~${JSON.stringify(regexOf(each))}, ${matchers}}`, each + '\n'));
    return all;
  };
  // The times are read first, so a sample that arrives between the queries looks older, and not newer.
  const selector = `${name}{${matchers ?? ''}}`;
  const times = new Map(isSelector ? await timesOf(selector).catch(timesByName) : []), result = await run(q);
  const timeOf = ({name, tags}) => times.get(pairsOf(tags)) ?? times.get(`${name}\n${pairsOf(tags)}`);
  // In last_over_time(), an ended series has a value but no time. Of several metrics, it may have that of another.
  const current = !before ? result.series : name ? result.series.filter(timeOf) : [];
  const ended = isSelector && (!before || current.length < result.series.length)
    ? await endedSeries(run, selector, current) : [], endedKeys = new Set(ended.map(seriesKey));
  return {...result, readings: [...result.series, ...before ? [] : ended].map(one => ({title: one.name, tags: one.tags,
    origin: {name: one.name},
    ...endedKeys.has(seriesKey(one)) ? {value: ENDED} : {value: one.values.at(-1)[1], time: timeOf(one)}}))};
}

// ---- Tiles ----

// A longer word would become too small to read, and wraps.
const WORD_LENGTH_MAX = 22;

// A number or a word that wraps reads as two, so the style sheet shrinks it to fit. Letters are wider than digits. The
// title has the exact value.
function figureOf(value, unit, decimals) {
  const [text, prefix] = isString(value) ? [stateLabel(value), ''] : currentFigure(value, unit, decimals);
  const figure = make('data', {title: value}, text);
  const longest = Math.max(...text.split(' ').map(word => word.length));
  figure.style.setProperty('--characters', isString(value) ? Math.min(1.1 * longest, WORD_LENGTH_MAX) : text.length);
  return [figure, make('small', {}, prefix + unit)];
}

// The elements of the readings, and a function that brings their ages and alarms up to date. In a fixed range, they
// have times, and no alarms. `alarmOf` returns {kind, text} for a reading whose alarms have something to report.
// `ownsUnit` tells the readings that have the unit.
function tilesOf(all, {unit = '', decimals, stale_after: staleAfter = STALE_AFTER}, isLive, alarmOf, ownsUnit) {
  // If some must be left out, the oldest stay, so that no silent device is hidden.
  const readings = (all.length <= READINGS_MAX ? all
    : all.toSorted((a, b) => (a.time || 0) - (b.time || 0)).slice(0, READINGS_MAX))
    .toSorted((a, b) => compareNames(pairsOf(a.tags), pairsOf(b.tags)));
  const names = shortNames(readings);
  const tiles = readings.map(({value}, at) => make('div', {class: 'tile'},
    make('span', {class: 'name'}, readings.length > 1 ? names[at] : ''),
    make('div', {}, ...value === ENDED ? [Object.assign(figureOf('unknown', '')[0], {className: 'plain'})]
      : figureOf(value, unit && ownsUnit(readings[at]) ? unit : '', decimals)),
    make('b', {class: 'alarm'}), make('span', {class: 'age'})));
  const showAges = () => readings.forEach((reading, at) => {
    const {time, value} = reading, [, , flag, ageBox] = tiles[at].children, alarm = isLive && alarmOf(reading);
    const endedAt = value === ENDED && time;
    const ms = now() - time, ageMax = staleAfter ? lengthOf(staleAfter) : Infinity;
    const isOld = isLive && !!time && !endedAt && (ms > ageMax || ms < -MINUTE);
    const seconds = Math.max(0, Math.round(ms / SECOND));
    const ageText = time && (!isLive || ms < -MINUTE ? `at ${localSecond(time)}`
      : isOld ? `stale, ${age(seconds)}` : `${age(seconds)} ago`);
    tiles[at].classList.toggle('silent', isOld);
    tiles[at].dataset.alarm = alarm?.kind ?? '';
    setText(flag, alarm?.text ?? '');
    setText(ageBox, endedAt ? `since ${localSecond(endedAt)}` : value === ENDED ? ''
      : !time ? 'computed, age unknown' : (reading.isComputed ? 'computed, ' : '') + ageText);
  });
  showAges();
  return {box: make('div', {class: 'tiles'}, ...tiles), showAges};
}
