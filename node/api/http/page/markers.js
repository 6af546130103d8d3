// markers.js - applies staleness markers to the lines and readings of simple queries.
//
// A marker says that a value is unknown from there on, as after a bad sample of OPC UA. Queries skip markers, so a
// chart would join its line across one, and a tile would show the value before it. A display repeats its queries all
// day, so InfluxQL gets the markers in the same request, and none of these queries reads far back to look for one.
//
// `run(q, room)` returns the results of InfluxQL. They may have `room` times as many cells as usual.

// A cell of a result in which a marker has ended the value.
const ENDED = Symbol();

const showsValues = ({field, call}) => field != null && READING_CALL.test(call ?? '');
const outerOf = q => outerSyntaxOf(syntaxOf(q));
const hasWindows = q => /\btime\s*\(/i.test(outerOf(q));
const hasLimits = q => /\bS?(LIMIT|OFFSET)\b/i.test(outerOf(q));

// If the node refuses a statement that the page has made, the caller uses the one that the user has written.
function unlessRefused(error) {
  if (error.message == NO_RESPONSE || error.cause == 503) throw error;
}

// ---- Rows and windows ----

// The last columns of raw rows are stale() of each of `fields`.
function endRows(one, selection, fields) {
  const columns = one.columns.slice(0, -fields.length);
  const places = columns.map((_, at) => at ? fields.indexOf(roleOf(selection, columns, at).field) : -1);
  const cellsOf = row => places.map((n, at) => row[at] ?? (n >= 0 && row[columns.length + n] ? ENDED : null));
  return {...one, columns, values: one.values.map(cellsOf)};
}

// The last columns of windows have the times of the last value and the last marker of each of `fields`. A marker that
// no value follows in its window gets a row of its own, in which the other cells are undefined.
function endWindows(one, selection, fields) {
  const columns = one.columns.slice(0, -2 * fields.length);
  const roles = columns.map((_, at) => roleOf(selection, columns, at));
  const endsOf = row => fields.flatMap((field, n) => {
    const [value, marker] = row.slice(columns.length + 2 * n);
    if (marker == null || value != null && value >= marker) return [];
    const time = iso(Math.max(Number(marker) / 1e6, Date.parse(row[0]) + 1));
    return [roles.map((role, at) => !at ? time : role.field == field && showsValues(role) ? ENDED : undefined)];
  });
  return {...one, columns, values: one.values.flatMap(row => [row.slice(0, columns.length), ...endsOf(row)])};
}

// The result of a query with ENDED at its markers, or undefined if that does not apply. A fill heeds markers itself.
async function runWithMarkers(run, source, q, selection) {
  const isWindows = hasWindows(q), {columns, table} = selection ?? {};
  if (!columns || !columns.every(role => !!role.call == isWindows) ||
    /\bfill\s*\((?!\s*(none|null)\s*\))/i.test(syntaxOf(q))) return;
  const fields = columns.length ? [...new Set(columns.filter(showsValues).map(role => role.field))]
    : (await fieldsOf(table, source).catch(unlessRefused) ?? [])
      .filter(([name, type]) => type == 'float' || name.startsWith('value_')).map(([name]) => name);
  if (!fields.length) return;
  const added = fields.map(quote).map((field, n) => isWindows
    ? `last_time(${field}) AS "#value ${n}", last_time(stale(${field})) AS "#marker ${n}"`
    : `stale(${field}) AS "#marker ${n}"`);
  const from = outerOf(q).search(/\bFROM\b/i);
  // The added columns at most triple the cells, and must not make a result too large.
  const [result] = await run(`${q.slice(0, from)}\n, ${added.join(', ')} ${q.slice(from)}`, 3)
    .catch(unlessRefused) ?? [];
  return result &&
    {...result, series: result.series.map(one => (isWindows ? endWindows : endRows)(one, selection, fields))};
}

// ---- The newest rows ----

// For each pair of a field and the clauses that follow it, a result with its values or markers, as [time, value].
// Unlike a search for the last marker, this stops at the LIMIT of the clauses.
async function valueRows(run, pairs) {
  const statements = pairs.map(([field, clauses]) =>
    `SELECT ${quote(field)}::field, stale(${quote(field)}) ${clauses}`);
  const results = await run(statements.join('\n;')).catch(unlessRefused);
  if (results?.length != pairs.length || results.some(result => result.isCut)) return;
  // DESC has also reversed the order of the series.
  return results.map(({series, messages}) => ({messages, series: series.reverse().map(({name, tags = {}, values}) =>
    ({name, tags, values: values.map(([time, value]) => [time, value ?? ENDED])}))}));
}

// The readings of the columns last(x) of a statement without windows, with `messages`. Undefined if it has none.
async function lastReadings(run, q, selection) {
  const roles = selection?.columns.filter(role => role.call == 'last') ?? [], outer = outerOf(q);
  if (!roles.length || hasWindows(q)) return;
  const end = outer.search(/\b(ORDER\s+BY|S?LIMIT|S?OFFSET|fill|tz)\b|;|$/i);
  const clauses = `${q.slice(outer.search(/\bFROM\b/i), end)}\nORDER BY time DESC LIMIT 1 ${selection.tz ?? ''}`;
  const results = await valueRows(run, roles.map(role => [role.field, clauses]));
  if (!results) return;
  const groups = new Map();
  results.forEach(({series}, n) => series.forEach(({name, tags, values: [[time, value]]}) => {
    const key = Object.values(tags).join('\0');
    const title = selection.columns.length == 1 ? name : roles[n].alias ?? roles[n].field;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push({title, tags, value, time: Date.parse(time), origin: {name, ...roles[n]}});
  }));
  return {readings: [...groups.keys()].sort().flatMap(key => groups.get(key)),
    messages: [...new Set(results.flatMap(result => result.messages))]};
}

// The readings of a value panel. The value of one that a marker has ended is ENDED, and its time that of the marker.
async function markedReadings(run, source, q, span, selection) {
  const last = await lastReadings(run, q, selection);
  if (last && selection.columns.every(role => role.call == 'last') && !hasLimits(q)) return {...last, series: []};
  const result = await influxqlReadings(async text => {
    const result = await runWithMarkers(run, source, text, selection) ?? (await run(text))[0];
    await markTagColumns(source, result, text);
    return result;
  }, q, span, selection);
  const keyOf = ({tags, origin}) => JSON.stringify([tags, origin.call, origin.field]);
  const ends = new Map(last?.readings.filter(one => one.value === ENDED).map(one => [keyOf(one), one.time]));
  return {...result, readings: result.readings.map(one =>
    ends.has(keyOf(one)) ? {...one, value: ENDED, time: ends.get(keyOf(one))} : one)};
}

// ---- PromQL ----

// last_over_time() skips markers, but a plain selector has no value after one. It looks back only as far as the longest
// run of empty steps, and is not needed if there is none.
async function breakPromqlLines(source, q, span, {lines, step, isSampled}, cellsMax) {
  const [, before, name, matchers] = SIMPLE_PROMQL.exec(q) ?? [];
  if (!isSampled || !READING_CALL.test(/(\w+)_over_time/.exec(before)?.[1] ?? '?')) return;
  const longest = Math.max(0, ...lines.flatMap(({points}) => distancesOf(points.map(point => point.time))));
  if (longest <= step) return;
  const [result] = await promql(source, `${name}{${matchers ?? ''}}`, span, cellsMax,
    {lookback_delta: Math.ceil((longest + step) / SECOND)}).catch(unlessRefused) ?? [];
  if (!result || result.isCut) return;
  const byTags = groupsOf(result.series, one => JSON.stringify(one.tags));
  for (const line of lines) {
    const own = byTags.get(JSON.stringify(line.tags))?.filter(one => (line.origin.name ?? one.name) == one.name);
    const known = new Set(own?.flatMap(one => one.values.map(row => Date.parse(row[0]))));
    const start = nextStep(span.from, span.step);
    line.points = line.points.flatMap((point, at) => {
      let time = start + Math.ceil((point.time - start) / span.step) * span.step;
      while (known.has(time) && time < line.points[at + 1]?.time) time += span.step;
      const isEnded = time <= span.to && time < line.points[at + 1]?.time;
      return isEnded ? [point, {time: Math.max(time, point.time + 1), value: null}] : [point];
    });
  }
}
