// markers.js - applies staleness markers to the lines and readings of InfluxQL.
//
// A marker says that a value is unknown from there on, as after a bad sample of OPC UA. InfluxQL skips markers, so a
// chart would join its line across one, and a tile would show the value before it. A second query finds them.

// Returns the series of the table, whose rows have the times of the last value and the last marker of each field.
// A site below feature level 11 has no stale(), and its results stay as they are.
async function readMarkers(run, {table, fields, where}, condition, grouping) {
  const columns = fields.map(field => `last_time(${quote(field)}), last_time(stale(${quote(field)}))`).join(', ');
  const from = fromClause(table, [where && `(${where}\n)`, condition].filter(Boolean));
  const result = await run(`SELECT ${columns} ${from} GROUP BY ${grouping} fill(none)`).catch(error => {
    if (error.message == NO_RESPONSE || error.cause == 503) throw error;
  });
  return result && !result.isCut ? result.series : [];
}

// The times of the markers of a line or a reading that no value follows in their row. One that stands for several
// series has none.
function endsOf(series, fields, item) {
  const own = series.filter(({tags = {}}) => Object.entries(item.tags).every(([tag, value]) => tags[tag] == value));
  const at = 1 + 2 * fields.indexOf(item.origin.field);
  return own.length != 1 || at < 0 ? []
    : own[0].values.filter(row => row[at + 1] != null && (row[at] == null || row[at + 1] > row[at]))
      .map(row => Number(row[at + 1]) / 1e6);
}

const showsValues = item => item.origin.field != null && READING_CALL.test(item.origin.call ?? '');
const fieldsIn = items => [...new Set(items.map(item => item.origin.field))];

// Gives each line a null at its markers. `run` returns the result of a query over the chart's span.
async function breakAtMarkers(run, {selection}, all) {
  const lines = linesShown(all).filter(showsValues), fields = fieldsIn(lines);
  if (!lines.length || !/\$from\b/.test(selection.where)) return;
  const series = await readMarkers(run, {...selection, fields}, '', 'time($interval), *');
  for (const line of lines) {
    line.points.push(...endsOf(series, fields, line).map(time => ({time, value: null})));
    line.points.sort((a, b) => a.time - b.time);
  }
}

// Gives each reading that a marker has ended the time of that marker, as `endedAt`.
async function endAtMarkers(run, {selection, readings: all}) {
  const readings = all.filter(one => one.time && showsValues(one) && /^(last)?$/.test(one.origin.call ?? ''));
  if (!readings.length) return;
  const fields = fieldsIn(readings), oldest = readings.reduce((time, one) => Math.min(time, one.time), Infinity);
  const series = await readMarkers(run, {...selection, fields}, `time >= ${literal(iso(oldest))}`, '*');
  for (const reading of readings) [reading.endedAt] = endsOf(series, fields, reading);
}
