// suggest.js - a first query for what was clicked in the tree, fitted to the newest rows however old or sparse.

// The field that was last chosen, which a click on a tag value keeps.
let chosenField = {};

const preferred = (names, liked) => names.find(name => liked.test(name)) ?? names[0];
const isClassic = name => /^[a-z_:][\w:]*$/i.test(name);
const labelOf = tag => /^[a-z_]\w*$/i.test(tag) ? tag : JSON.stringify(tag);

// The range that covers the newest thousand rows or the last hour of rows, the number of those rows, and the last time.
async function extentOf(source, selection) {
  const newest = await rowsOf(source, `SELECT ${selection} ORDER BY time DESC LIMIT 1000`);
  if (!newest.length) return {count: 0};
  const [[oldest]] = await rowsOf(source, `SELECT ${selection} LIMIT 1`), last = Date.parse(newest[0][0]);
  const first = Math.min(Date.parse(newest.at(-1)[0]), Math.max(Date.parse(oldest), last - 36e5));
  return {count: newest.length, last, range: rangeAround(first, last)};
}

// A selector with the field's own name. The node decides what that is, and warns if several fields have it.
async function selectorOf(source, {table, field, tag, value}) {
  const matcher = (label, text) => `${label}=${JSON.stringify(text)}`;
  const byField = [matcher('__table__', table), matcher('__field__', field)];
  const names = await prometheusList(source, 'label/__name__/values', {'match[]': `{${byField}}`});
  const name = [`${table}_${field}`, field == 'value' ? table : field].find(name => names.includes(name));
  const isUnique = name && !(await promql(source, `{${JSON.stringify(name)}}`, {to: 0}, Infinity))[0].messages.length;
  const isPlain = isUnique && isClassic(name) && !/^(inf|nan)$/i.test(name);
  const matchers = [...isPlain ? [] : isUnique ? [JSON.stringify(name)] : byField,
    ...tag ? [matcher(labelOf(tag), value)] : []];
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

// How old a current value may be: three of the usual intervals of its slowest series.
const staleAfterOf = series =>
  duration(roundTime(Math.max(MINUTE, ...spacingsOf(series).map(spacing => 3 * spacing || 5 * MINUTE))));

// Returns {q, range, panel}, without a range if there are no rows. `panel` has the defaults for a panel of a dashboard,
// and its query for each kind: a chart must stay small as rows arrive, and a value needs the time of its own row.
async function suggestion(source, choice, language) {
  const {table, tag, value} = choice, [fields, tags] = await Promise.all([fieldsOf(table), tagsOf(table)]);
  const field = choice.field ?? (tag && chosenField.table == table ? chosenField.field : null) ?? mainField(fields) ??
    (language == 'influxql' ? undefined : fields.find(([, type]) => type != 'string')?.[0]);
  const type = fields.find(([name]) => name == field)?.[1] ?? 'string';
  const conditions = tag ? [`${quote(tag)} = ${literal(value)}`] : [];
  const from = (...more) =>
    `FROM ${quote(table)}` + [...conditions, ...more].map((text, at) => (at ? ' AND ' : ' WHERE ') + text).join('');
  const columns = field ? quote(field) : '*', inRange = from('time >= $from AND time < $to');
  const {count, last, range} = await extentOf(source, `${columns} ${from()}`);
  const [{series}] = await influxql(source,
    `SELECT ${columns} ${from()} GROUP BY * ORDER BY time DESC LIMIT 30 SLIMIT ${LINES_MAX + 1}`);
  chosenField = {table, field};
  const title = [table, field != 'value' && field, value].filter(Boolean).join(' · ');
  const panel = {title, stale_after: staleAfterOf(series), kind: type == 'string' ? 'table' : 'chart'};
  if (language != 'influxql' && field) {
    const isCounter = /_total$/.test(field == 'value' ? table : field), silence = range?.last ? now() - last : 0;
    const selector = await selectorOf(source, {...choice, field});
    const q = promqlFor(selector, isCounter, language, series, silence);
    return {range, q, panel: {...panel, queries: {chart: promqlFor(selector, isCounter, 'promql', series),
      value: isCounter ? q : selector, table: q}}};
  }
  const listed = choice.field ? [columns, ...tags.map(name => quote(name) + '::tag')].join(', ') : '*';
  const isFew = series.length <= LINES_MAX, isState = type == 'boolean' || isCode(field);
  const calls = ['min', ...!isState ? ['mean'] : isFew ? ['last'] : [], 'max'].map(name => `${name}(${columns})`);
  const rows = `SELECT ${listed} ${inRange}\nORDER BY time DESC`;
  const windows = `SELECT ${calls.join(', ')} ${inRange}\nGROUP BY time($interval)${isFew ? ', *' : ''} fill(none)`;
  const newest = field ? `SELECT last(${columns}) ${from('time < $to')} GROUP BY *` : `${rows} LIMIT 1`;
  return {range, q: type == 'string' || count < 10 ? rows : windows, panel: {...panel,
    queries: {chart: type == 'string' ? rows : windows, value: newest, table: `${rows} LIMIT 100`}}};
}
