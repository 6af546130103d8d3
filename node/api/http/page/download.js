// download.js - saves the result of a query, or the readings behind it, as a CSV file.
//
// A file has exact values and all rows. If that is in doubt, its name says so, since it outlives the page's notice.

const CELLS_DOWNLOADED = 5000000;

// Text that a spreadsheet would evaluate gets an apostrophe, and the timestamp of its row gets quotes (formula.h).
const isFormula = cell => typeof cell == 'string' && /^'* *[-=+@\t\r\n＝＋－＠]/.test(cell);
const csvQuoted = text => `"${text.replaceAll('"', '""')}"`;

function csvLine(cells, hasTime) {
  const isMarked = hasTime && cells.some(isFormula);
  return cells.map((cell, at) => {
    const text = Object.is(cell, -0) ? '-0' : String(cell ?? '');
    if (isFormula(cell)) return csvQuoted('\'' + text);
    return cell === '' || /[",;\t\r\n]/.test(text) || isMarked && at == 0 ? csvQuoted(text) : text;
  }).join(',') + '\n';
}

// An empty line separates the results of several statements. Excel needs the byte order mark to read UTF-8.
function csvOf(results) {
  const lines = [];
  for (const {series} of results.filter(result => result.series.length)) {
    const {names, rows} = gridOf(series);
    lines.push((lines.length ? '\n' : '') + csvLine(names, false));
    const hasTime = names[0] == 'time';
    for (const row of rows) {
      if (hasTime && typeof row[0] == 'string' && zone != 'UTC') row[0] = exactTime(row[0]);
      lines.push(csvLine(row, hasTime));
    }
  }
  return new Blob(['\ufeff', lines.join('')], {type: 'text/csv;charset=utf-8'});
}

function save(name, blob) {
  const link = make('a', {href: URL.createObjectURL(blob), download: name});
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60 * SECOND);
}

// The query for the rows that a chart summarizes. It keeps the conditions of InfluxQL as they were written.
function readingsQuery({table, fields, tags, where, tz = ''}) {
  const conditions = where == null ? [...conditionsOf(tags), IN_RANGE] : where ? [where] : [];
  const columns = fields.map(field => quote(field) + '::field').join(', ') || '*';
  return `SELECT ${columns} ${fromClause(table, conditions)}\nGROUP BY * ${tz}`.trim();
}

// Runs the query of a state again, for the same span, because the file may be larger than what the page shows.
// Returns a notice for the user.
async function download(state, span, stem, signal) {
  const source = {...state, signal, consistency}, isLocal = consistency == 'any';
  const results = await execute(source, state, span, CELLS_DOWNLOADED);
  if (results.some(result => result.isCut)) {
    throw Error('Nothing was saved, because the file would be too large to download here. Choose a shorter time ' +
      'range, or use millrace query --format csv.');
  }
  const count = results.reduce((sum, {series}) => sum + gridOf(series).count, 0);
  if (!count) return 'Nothing was saved, because the time range has no rows.';
  const time = exactTime(iso(span.to).replace(/\.\d+/, '')).replaceAll(':', '');
  save(`${stem}-${time}${isLocal ? '-incomplete' : ''}.csv`, csvOf(results));
  return [isLocal ? 'This node is not ready, so the file may lack recent rows.' : `Saved ${plural(count, 'row')}.`,
    ...results.flatMap(result => result.messages)].join(' ');
}
