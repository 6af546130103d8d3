// held.js - draws a state or a setpoint that is reported only when it changes across the whole time range.
//
// Its last change may be long before the range. fill(previous) would also carry the measured values of the same chart
// across their outages, and hide that a device which repeats its state has died. So the page reads the last few rows
// before the range, and carries only a state whose rows are changes.

const HELD_LOOKBACK_MS = 30 * DAY, HELD_ROWS = 12;

const isWithin = (line, tags) => Object.entries(line.tags).every(([tag, value]) => (tags[tag] ?? '') == value);
const pointOfRow = ([time, value]) =>
  ({time: timeOf(time), value: isPlotted(value) ? Number(value) : isString(value) ? value : null});

// The lines of a series that has values of a field only before the range. Their only points are the markers in it.
function emptyLinesOf({name, tags, values}, field, {series, selection}, span) {
  const ends = series.flatMap(splitByTags).filter(one => isWithin(one, tags)).flatMap(one => one.values.filter(row =>
    row.some((cell, at) => cell === ENDED && roleOf(selection, one.columns, at).field == field)));
  const columns = ['time', ...selection.columns.map(role => role.alias ?? role.call ?? role.field)];
  const cell = values.map(row => row[1]).find(isString) ?? 0;
  const row = [iso(span.from),
    ...selection.columns.map(role => role.field == field && showsValues(role) ? cell : null)];
  return linesOf({series: [{name, tags, columns, values: [row]}], selection})
    .map(line => ({...line, isStepped: true, points: ends.map(([time]) => pointOfRow([time]))}));
}

// The last message of a log is no state. Unlike states, messages are long or do not repeat.
function areStates(rows) {
  const texts = rows.flatMap(row => row.slice(1)).filter(isString);
  return texts.length > 0 && !texts.some(isLongText) && new Set(texts).size < HELD_ROWS;
}

// `older` has the rows before the range, the newest first.
function holdLine(line, older, span) {
  const before = older.map(pointOfRow).reverse(), {points} = line, end = Math.min(span.to, now());
  if (!line.isStepped || !isChangeOnly([...before, ...points])) return;
  if (before.at(-1)?.value != null && !(points[0]?.time <= span.from))
    points.unshift({...before.at(-1), time: span.from});
  if (points.at(-1)?.value != null && points.at(-1).time < end) points.push({time: end, value: points.at(-1).value});
  // A value also holds up to a marker.
  line.points = points.flatMap((point, at) => point.value == null && points[at - 1]?.value != null
    ? [{time: (point.time + Math.max(points[at - 1].time, point.time - 1)) / 2, value: points[at - 1].value}, point]
    : [point]);
  line.isHeld = true;
}

// Returns the lines of InfluxQL, and those that have rows only before the range. See markers.js for `run`.
async function withHeldLines(run, source, q, span, result) {
  const {lines, selection, isSparse} = result;
  if (!isSparse && !lines.some(line => line.isText) || !/\$from\b/.test(selection?.where) || hasLimits(q) ||
    !selection.columns.every(role => !!role.call == hasWindows(q))) return lines;
  const linesOfField = field => lines.filter(({origin}) => origin.field == field && showsValues(origin));
  const mayBeHeld = line => line.isStepped && (isSparse || line.isText) && isChangeOnly(line.points);
  const named = [...new Set(selection.columns.filter(showsValues).map(role => role.field))];
  // A field without a line may be a boolean or a text, which is a state whatever its name.
  const types = new Map(!hasWindows(q) && named.some(field => !linesOfField(field).length)
    ? await fieldsOf(selection.table, source).catch(unlessRefused) : []);
  const fields = named.filter(field => linesOfField(field).length ? linesOfField(field).some(mayBeHeld)
    : isSparse && (hasWindows(q) || isCode(field) || types.get(field) == 'string'));
  const results = fields.length && await newestRows(run, fields, {count: HELD_ROWS, rest: `SLIMIT ${LINES_MAX + 1}`,
    from: `${fromClause(selection.table, [`(${selection.where}\n)`, 'time < $to'])} GROUP BY *`,
    span: {...span, from: Math.max(span.from - HELD_LOOKBACK_MS, -TIME_MAX), to: span.from}});
  const isPerSeries = !hasWindows(q) || /\bGROUP\s+BY\b[^]*\*/i.test(outerOf(q));
  const added = (results || []).flatMap(({series}, n) => {
    const own = linesOfField(fields[n]);
    const isState = ([, value]) => isCode(fields[n]) && isNumber(value) || typeof value == 'boolean';
    const unseen = series.length > (isPerSeries ? LINES_MAX : 1) ? []
      : series.filter(({tags, values}) => (values.some(isState) || areStates(values)) &&
        !own.some(line => isWithin(line, tags)));
    const fresh = unseen.flatMap(one => emptyLinesOf(one, fields[n], result, span));
    for (const line of [...own, ...fresh]) {
      const found = series.filter(one => isWithin(line, one.tags));
      if (found.length < 2) holdLine(line, found[0]?.values ?? [], span);
    }
    return fresh.filter(line => line.points.some(point => point.value != null));
  });
  return [...lines, ...added];
}
