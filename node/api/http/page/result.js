// result.js - a result as rows, and as a table.

const ROWS_SHOWN = 500;

// Series can differ in their tags and columns, so a row has a cell for those of all series.
function gridOf(series) {
  const union = lists => [...new Set(lists.flat())];
  const isNamed = series.some(one => one.name != series[0].name);
  const tags = union(series.map(one => Object.keys(one.tags ?? {})));
  const columns = union(series.map(one => one.columns)), times = columns[0] == 'time' ? columns.splice(0, 1) : [];
  function* rows() {
    for (const one of series) {
      const values = new Map(Object.entries(one.tags ?? {}));
      const shared = [...isNamed ? [one.name] : [], ...tags.map(tag => values.get(tag))];
      const places = columns.map(column => one.columns.indexOf(column));
      for (const row of one.values) yield [...times.map(() => row[0]), ...shared, ...places.map(at => row[at])];
    }
  }
  return {names: [...times, ...isNamed ? ['name'] : [], ...tags, ...columns], rows: rows(),
    count: series.reduce((count, one) => count + one.values.length, 0)};
}

// The first rows, with local times and rounded numbers. The title of such a cell has its exact value.
function tableOf(series, rowsMax) {
  const {names, rows, count} = gridOf(series), first = [];
  const shownCell = (cell, at) => at == 0 && names[0] == 'time' && cell
    ? make('time', {title: exactTime(cell)}, localTime(Date.parse(cell)))
    : cell === ENDED ? null
    : typeof cell == 'number' && +rounded(cell) != cell ? make('data', {title: cell}, rounded(cell)) : cell;
  for (const row of rows) {
    if (first.push(row) == rowsMax) break;
  }
  return {count, box: scrollable(
    table(names, first.map(row => row.map(shownCell)), at => first.some(row => isNumber(row[at]))))};
}

// `charted` is what the chart of the result draws (charted.js). If that is anything, `chart` returns its elements.
function elementsOf(result, charted, chart) {
  const notes = [...new Set([...result.messages, ...charted.messages])].map(text => make('p', {}, text));
  const {count, box} = tableOf(result.series, ROWS_SHOWN);
  const hasChart = charted.lines.some(({points, bars, isText}) => points.length > 1 || bars.length ||
    isText && (points[0].to > points[0].time || result.selection));
  if (result.isCut && !hasChart) {
    notes.push(make('p', {class: 'error'},
      'The result is too large for the web UI. Narrow the query, download it as CSV, or use millrace query.'));
  }
  if (!count && !result.isCut) {
    notes.push(make('p', {}, 'No rows. ', hasChart ? 'The chart shows the last change before this time range.'
      : result.why ?? 'Check the names and the time range.'));
  }
  return [...notes, ...hasChart ? chart() : [], ...!count ? []
    : [box, note(`Rows 1 to ${Math.min(count, ROWS_SHOWN)} of ${result.isCut ? 'at least ' : ''}${count}`)]];
}
