// held.js - gives the states and setpoints of an InfluxQL result their durations.
//
// A result does not say how long its rows hold. Its windows hide repetitions, its conditions hide rows, and the last
// change may be long before its range. fill(previous) would also carry measured values across their outages, and hide
// that a device has died. So the page reads a few raw rows of each series at the edges of the range, in one request,
// and periods.js decides by those. A text for which that is impossible gets no duration, and a note says why.

const HELD_LOOKBACK_MS = 30 * DAY, HELD_ROWS = 24, HELD_SERIES_MAX = 500, HELD_FIELDS_MAX = 8;
const NO_DURATION = {
  filtered: 'the query\'s conditions may leave out the rows that end them',
  mixed: 'a lane has rows of several series. Add GROUP BY *',
  complex: 'the query is not a simple one, so it may leave out the rows that end them',
  unread: 'the page could not read how their series report. Select fewer series or fields',
};

const isWithin = (line, tags) => Object.entries(line.tags).every(([tag, value]) => (tags[tag] ?? '') == value);
const pointOfRow = ([time, value]) =>
  ({time: timeOf(time), value: isPlotted(value) ? Number(value) : isString(value) ? value : null});

// The last message of a log is no state. Unlike states, messages are long or do not repeat.
function areStates(rows) {
  const texts = rows.flatMap(row => row.slice(1)).filter(isString);
  return texts.length > 0 && !texts.some(isLongText) && new Set(texts).size <= HELD_ROWS / 2;
}

// ---- The rows at the edges ----

// For each field, a history (periods.js) of each series, with its `name`, its `tags` and the `values` of `latest`.
async function historiesOf(run, table, fields, {from, to, onTags}) {
  const clauses = (start, end, order, count) => fromClause(table, [...onTags,
    ...start > -TIME_MAX ? [`time >= ${start}ms`] : [], `time < ${Math.min(Math.max(end, -TIME_MAX), TIME_MAX)}ms`]) +
    ` GROUP BY * ORDER BY time ${order} LIMIT ${count} SLIMIT ${HELD_SERIES_MAX}`;
  const start = from - HELD_LOOKBACK_MS;
  const parts = [clauses(start, to, 'DESC', HELD_ROWS), clauses(start, from, 'DESC', 1),
    clauses(to, Math.min(to + HELD_LOOKBACK_MS, Math.max(to, Math.floor(now()))), 'ASC', EVEN_ROWS)];
  const results = await valueRows(run, fields.flatMap(field => parts.map(part => [field, part])), fields.length);
  const pointsIn = one => (one?.values ?? []).map(pointOfRow).sort((a, b) => a.time - b.time);
  return results && fields.map((_, n) => {
    const [latest, before, after] = results.slice(n * parts.length, (n + 1) * parts.length)
      .map(({series}) => new Map(series.map(one => [pairsOf(one.tags), one])));
    return [...latest].map(([key, one]) =>
      ({...one, latest: pointsIn(one), before: pointsIn(before.get(key)), after: pointsIn(after.get(key))}));
  });
}

// The histories that the rows of a line may come from.
function historiesOfLine(line, histories, {from}) {
  const found = histories.filter(one => isWithin(line, one.tags));
  const active = found.filter(one => one.latest.at(-1).time >= from);
  return active.length ? active : found;
}

// The lines of a series that has values of a field only before the range. Their only points are the markers in it.
function emptyLinesOf({name, tags, values}, field, {series, selection}) {
  const ends = series.filter(one => isWithin(one, tags)).flatMap(one => one.values.filter(row =>
    row.some((cell, at) => cell === ENDED && roleOf(selection, one.columns, at).field == field)));
  const roles = selection.columns.length ? selection.columns : [{field}];
  const columns = ['time', ...roles.map(role => role.alias ?? role.call ?? role.field)];
  const cell = values.map(row => row[1]).find(isString) ?? 0;
  const row = [iso(0), ...roles.map(role => role.field == field && showsValues(role) ? cell : null)];
  return linesOf({series: [{name, tags, columns, values: [row]}], selection})
    .map(line => ({...line, isStepped: true, points: ends.map(([time]) => pointOfRow([time]))}));
}

// Lines for the states that have no row in the result. A group of several series has no single state.
function unseenLines(histories, own, field, result, q) {
  const names = hasWindows(q) ? groupTagsOf(q) : undefined, isGrouped = /\bGROUP\b/i.test(outerOf(q));
  const split = {...result, series: result.series.flatMap(splitByTags)};
  const tagsOfGroup = ({tags}) => Object.fromEntries(Object.entries(tags)
    .filter(([tag, value]) => names ? names.includes(tag) : value || isGrouped));
  const isState = ([, value]) => result.isSparse && (isCode(field) && isNumber(value) || typeof value == 'boolean');
  return [...groupsOf(histories, one => pairsOf(tagsOfGroup(one))).values()]
    .filter(([{tags, values}, other]) => !other && (values.some(isState) || areStates(values)) &&
      !own.some(line => isWithin(line, tags)))
    .flatMap(([one]) => emptyLinesOf({...one, tags: tagsOfGroup(one)}, field, split));
}

// ---- Lines ----

function setPeriods(line, periods) {
  if (line.isText) Object.assign(line, {periods, points: periods, noDuration: undefined});
  else Object.assign(line, {points: pointsOfPeriods(periods), isHeld: true});
}

// The fields whose histories are needed. Texts come first, since they have no durations without one.
function heldFields({lines, selection}, types, holdsNumbers, mayHold) {
  const named = selection.columns.length ? selection.columns.filter(showsValues).map(role => role.field) : types.keys();
  const isText = field => types.get(field) == 'string';
  return [...new Set(named)].filter(field => {
    const own = lines.filter(({origin}) => origin.field == field);
    return own.length ? own.some(mayHold)
      : isText(field) || holdsNumbers && types.has(field) && (isCode(field) || types.get(field) == 'boolean');
  }).sort((a, b) => isText(b) - isText(a)).slice(0, HELD_FIELDS_MAX);
}

// Returns the lines of InfluxQL, and those that have rows only before the range. See markers.js for `run`.
async function withHeldLines(run, source, q, span, result) {
  const {lines, selection, isSparse} = result, width = windowOf(q, span);
  const texts = lines.filter(line => line.isText && !line.freeText);
  // Until more is known, a text covers only its window, or has no duration.
  const doubt = (some, reason, own = width) => some.forEach(line =>
    Object.assign(line, {periods: windowPeriods(line.points, own, now()), noDuration: reason, coversWindows: own > 0}));
  doubt(texts, selection ? undefined : NO_DURATION.complex);
  if (!selection?.columns.every(role => !!role.call == hasWindows(q))) return lines;
  const lacksLine = !selection.fields.length ||
    selection.fields.some(field => !lines.some(line => line.origin.field == field));
  if (!lacksLine && !lines.some(line => line.isState)) return lines;
  const known = await fieldsOf(selection.table, source).catch(unlessRefused), types = new Map(known);
  const scope = scopeOf(selection, span, types), holdsNumbers = isSparse && /\$from\b/.test(selection.where);
  if (scope.isFiltered) {
    doubt(texts, NO_DURATION.filtered, 0);
    for (const line of lines.filter(line => isSparse && line.isState && !line.isText)) {
      setPeriods(line, windowPeriods(line.points, 0));
      line.noDuration = NO_DURATION.filtered;
    }
    return lines;
  }
  // The first or the most frequent text of a window is not the one that holds after it.
  const mayHold = ({isState, isText, freeText, origin}) => isState && !freeText &&
    (isText ? (origin.call ?? 'last') == 'last' : holdsNumbers && showsValues(origin));
  doubt(texts.filter(mayHold), NO_DURATION.unread);
  Object.assign(scope, {to: Math.min(scope.to, Math.floor(now())), width,
    hasRowLimit: /\b(LIMIT|OFFSET)\b/i.test(outerOf(q))});
  const fields = known && scope.from < scope.to ? heldFields(result, types, holdsNumbers, mayHold) : [];
  const all = fields.length && await historiesOf(run, selection.table, fields, scope);
  return [...lines, ...(all || []).flatMap((histories, n) => {
    const own = lines.filter(({origin}) => origin.field == fields[n]);
    const fresh = hasLimits(q) ? [] : unseenLines(histories, own, fields[n], result, q)
      .filter(line => !line.isText || mayHold(line));
    for (const line of [...own.filter(mayHold), ...fresh]) {
      const [history, other] = historiesOfLine(line, histories, scope);
      if (history && !other) setPeriods(line, heldPeriods(line.points, history, scope));
      else if (other && line.isText) doubt([line], NO_DURATION.mixed);
    }
    return fresh.filter(line => line.points.some(point => point.value != null));
  })];
}

function durationNotes(lines) {
  return [...new Set(lines.filter(line => line.noDuration).map(({noDuration, coversWindows}) =>
    `States are drawn ${coversWindows ? 'only in their windows' : 'as marks without a duration'}, ` +
    `because ${noDuration}.`))];
}
