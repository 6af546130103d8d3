// suggest.js - a first query for what was chosen in the tree, fitted to the newest rows however old or sparse.
//
// A choice is {table, fields, tags}, like a selection, and may have the `counters` among its fields, whose increase is
// charted. selection.js must be able to read each query that is made here.

const IN_RANGE = 'time >= $from AND time < $to';
// How many of the newest rows of each series tell its spacing and its kind of texts.
const SAMPLE_ROWS = 30;

const preferred = (names, liked) => names.find(name => liked.test(name)) ?? names[0];
const isClassic = name => /^[a-z_:][\w:]*$/i.test(name);
const labelOf = tag => /^[a-z_]\w*$/i.test(tag) ? tag : JSON.stringify(tag);
const aliasOf = (call, field) => `${field} (${call})`;

const conditionsOf = tags => [...tags].map(([tag, values]) => {
  const text = values.map(value => `${quote(tag)} = ${literal(value)}`).join(' OR ');
  return values.length > 1 ? `(${text})` : text;
});

const fromClause = (table, conditions) =>
  `FROM ${quote(table)}${conditions.length ? ' WHERE ' : ''}${conditions.join(' AND ')}`;

// The range that covers the newest thousand rows or the last hour of rows, the number of those rows, and the last time.
async function extentOf(source, selection) {
  const newest = await rowsOf(source, `SELECT ${selection} ORDER BY time DESC LIMIT 1000`);
  if (!newest.length) return {count: 0};
  const [[oldest]] = await rowsOf(source, `SELECT ${selection} LIMIT 1`), last = Date.parse(newest[0][0]);
  const first = Math.min(Date.parse(newest.at(-1)[0]), Math.max(Date.parse(oldest), last - 36e5));
  return {count: newest.length, last, range: rangeAround(first, last)};
}

// Whether a field of another table has this name too, as "b_c" of "a" has that of "c" of "a_b".
async function isSharedName(source, table, name) {
  const others = tables.filter(other => other != table && `${name}_`.startsWith(`${other}_`));
  const fields = await Promise.all(others.map(other => fieldsOf(other, source)));
  return others.some((other, at) => fields[at].some(([field]) => metricsOf(other, field).includes(name)));
}

// A selector with the field's own name. The node decides what that is, and refuses one that several fields have.
async function selectorOf(source, {table, fields, tags}) {
  const matcher = (label, texts) => texts.length > 1 ? `${label}=~${JSON.stringify(texts.map(regexEscaped).join('|'))}`
    : `${label}=${JSON.stringify(texts[0])}`;
  const byField = [matcher('__table__', [table]), matcher('__field__', fields)];
  const names = fields.length > 1 ? []
    : await prometheusList(source, 'label/__name__/values', {'match[]': `{${byField}}`});
  const name = metricsOf(table, fields[0]).find(name => names.includes(name));
  const isUnique = name && !await isSharedName(source, table, name) &&
    !(await promql(source, `{${JSON.stringify(name)}}`, {to: 0}, Infinity))[0].messages.length;
  const isPlain = isUnique && isClassic(name) && !/^(inf|nan)$/i.test(name);
  const matchers = [...isPlain ? [] : isUnique ? [JSON.stringify(name)] : byField,
    ...[...tags].map(([tag, values]) => matcher(labelOf(tag), values))];
  return (isPlain ? name : '') + (matchers.length ? `{${matchers.join(', ')}}` : '');
}

// The usual time between the rows of each series; 0 if it has only one.
const spacingsOf = series =>
  series.map(({values}) => quantile(distancesOf(values.map(row => Date.parse(row[0]))), 0.9) ?? 0);

// A rate needs two samples in its window, and an instant query one, even from the slowest of the series.
function promqlFor(selector, isCounter, language, series, silence) {
  const spacings = spacingsOf(series);
  const window = roundTime(Math.max(SECOND, 2 * Math.max(...spacings) + (language == 'instant' ? silence : 0)));
  if (isCounter) return `rate(${selector}[$interval + ${duration(window)}])`;
  if (language == 'promql') return `last_over_time(${selector}[$interval])`;
  return window > 300 * SECOND ? `last_over_time(${selector}[${duration(window)}])` : selector;
}

// The field that stands for a table. Text without a measured value is a table of events, which is listed instead.
function mainField(fields) {
  const named = pattern => fields.filter(([, type]) => pattern.test(type)).map(([name]) => name);
  const hasText = named(/string/).length > 0;
  const measured = named(hasText ? /float/ : /float|integer|unsigned/).filter(name => !isCode(name));
  return preferred(measured, /^(value|usage_user|used_percent)$/) ?? (hasText ? undefined : named(/./)[0]);
}

// The last message of a log is no state. Unlike states, messages are long, or most of these rows differ.
function areStates(rows) {
  const texts = rows.flatMap(row => row.slice(1)).filter(isString);
  return texts.length > 0 && !texts.some(isLongText) && new Set(texts).size <= SAMPLE_ROWS * 0.4;
}

// Whether the lines of a field look like a counter. That may restart near zero, but hardly ever falls in another way.
function isRising(lines) {
  const steps = lines.map(({points}) => points.flatMap(point => point.value ?? []))
    .flatMap(values => values.slice(1).map((value, at) => [values[at], value]));
  const rises = steps.filter(([from, to]) => to > from).length, falls = steps.filter(([from, to]) => to < from);
  // The mean of the window in which it restarts lies between, so a restart may take two steps.
  const restarts = falls.filter(([from, to]) => to >= 0 && to < from / 2).length;
  return rises > 2 && falls.length <= Math.min(rises / 5, 2 * restarts + rises / 100);
}

// Buttons that switch the counters of a chart between their readings and their increase. `choose` gets the new choice.
function counterButtons(choice, lines, choose) {
  const {counters = []} = choice, linesOfField = field => lines.filter(line => line.origin.field == field);
  return choice.fields.flatMap(field => {
    if (counters.includes(field)) {
      return button(`Chart the readings of ${field}`,
        () => choose({...choice, counters: counters.filter(other => other != field)}));
    }
    return !isRising(linesOfField(field).filter(line => !line.isState)) ? []
      : button(`Chart the increase of ${field}`, () => choose({...choice, counters: [...counters, field]}));
  });
}

// How old a current value may be: three of the usual intervals of its slowest series.
const staleAfterOf = series =>
  duration(roundTime(Math.max(MINUTE, ...spacingsOf(series).map(spacing => 3 * spacing || 5 * MINUTE))));

// The query that summarizes the fields in each window: for each series if there are few, and otherwise for all.
// States have a lane for each series either way (runs.js).
function windowsQuery({table, fields, tags, counters}, typeOf, isFew, where = [...conditionsOf(tags), IN_RANGE]) {
  const columns = fields.map(field => {
    if (typeOf(field) == 'string') return [`last(${quote(field)}) AS ${quote(aliasOf('last', field))}`];
    if (counters?.includes(field)) return [`increase(${quote(field)}) AS ${quote(aliasOf('increase', field))}`];
    const middle = typeOf(field) != 'boolean' && !isCode(field) ? ['mean'] : isFew ? ['last'] : [];
    return ['min', ...middle, 'max'].map(call => `${call}(${quote(field)}) AS ${quote(aliasOf(call, field))}`);
  }).map(calls => calls.join(', '));
  return `SELECT ${columns.join(',\n  ')}\n${fromClause(table, where)}\n` +
    `GROUP BY time($interval)${isFew ? ', *' : ''} fill(none)`;
}

// Returns {q, range, rows, panel}, without a range if there are no rows. `rows` is the InfluxQL that lists them.
// `panel` has the defaults for a panel of a dashboard, and its query for each kind: a chart must stay small as rows
// arrive, and a value needs the time of its own row.
async function suggestion(source, choice, language) {
  const {table} = choice, [all, tags] = await Promise.all([fieldsOf(table, source), tagsOf(table, source)]);
  const main = mainField(all) ?? (language == 'influxql' ? undefined : all.find(([, type]) => type != 'string')?.[0]);
  const fields = choice.fields.length ? choice.fields : main ? [main] : [];
  const typeOf = field => all.find(([name]) => name == field)?.[1] ?? 'string';
  const hasText = !fields.length || fields.some(field => typeOf(field) == 'string');
  const from = (...more) => fromClause(table, [...conditionsOf(choice.tags), ...more]);
  const columns = fields.map(quote).join(', ') || '*';
  const {count, last, range} = await extentOf(source, `${columns} ${from()}`);
  // A state begins with its row, so the newest one would have no width in a range that ends there.
  if (hasText && range?.to) range.to = Math.min(range.to + Math.round((range.to - range.from) / 10), TIME_MAX);
  const [{series}] = await influxql(source,
    `SELECT ${columns} ${from()} GROUP BY * ORDER BY time DESC LIMIT ${SAMPLE_ROWS} SLIMIT ${LINES_MAX + 1}`);
  const title = [[table], fields.filter(field => field != 'value'), ...choice.tags.values()]
    .map(names => names.join(', ')).filter(Boolean).join(' · ').slice(0, 100);
  const isFew = series.length <= LINES_MAX;
  const isCharted = fields.some(field => typeOf(field) != 'string') ||
    fields.length > 0 && series.some(({values}) => areStates(values));
  const panel = {title, stale_after: staleAfterOf(series), kind: isCharted ? 'chart' : 'table'};
  if (language != 'influxql' && fields.length) {
    // rate() drops the names, by which several fields differ.
    const isCounter = fields.length == 1 && /_total$/.test(fields[0] == 'value' ? table : fields[0]);
    const selector = await selectorOf(source, {...choice, fields});
    const q = promqlFor(selector, isCounter, language, series, range?.last ? now() - last : 0);
    return {range, q, panel: {...panel, queries: {chart: promqlFor(selector, isCounter, 'promql', series),
      value: isCounter ? q : selector, table: q}}};
  }
  const listed = choice.fields.length ? [columns, ...tags.map(name => quote(name) + '::tag')].join(', ') : '*';
  const rows = `SELECT ${listed} ${from(IN_RANGE)}\nORDER BY time DESC`;
  const windows = windowsQuery({...choice, fields}, typeOf, isFew);
  const newest = !fields.length ? `${rows} LIMIT 1`
    : `SELECT ${fields.map(field => `last(${quote(field)})`).join(', ')} ${from('time < $to')} GROUP BY *`;
  return {range, q: isCharted && (count >= 10 || choice.counters?.length) ? windows : rows, rows, panel: {...panel,
    queries: {chart: isCharted ? windows : rows, value: newest, table: `${rows} LIMIT 100`}}};
}
