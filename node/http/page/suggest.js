// suggest.js - a first query for what was clicked in the tree, fitted to the newest rows however old or sparse.

// The field that was last chosen, which a click on a tag value keeps.
let chosenField = {};

const preferred = (names, liked) => names.find(name => liked.test(name)) ?? names[0];
const isClassic = name => /^[a-z_:][\w:]*$/i.test(name);
const labelOf = tag => /^[a-z_]\w*$/i.test(tag) ? tag : JSON.stringify(tag);

// The range that covers the newest thousand rows or the last hour of rows, and the number of those rows.
async function extentOf(source, selection) {
  const newest = await rowsOf(source, `SELECT ${selection} ORDER BY time DESC LIMIT 1000`);
  if (!newest.length) return {count: 0};
  const [[oldest]] = await rowsOf(source, `SELECT ${selection} LIMIT 1`), last = Date.parse(newest[0][0]);
  const first = Math.min(Date.parse(newest.at(-1)[0]), Math.max(Date.parse(oldest), last - 36e5));
  return {count: newest.length, range: rangeAround(first, last)};
}

// The node decides what a field is called as a metric.
async function promqlFor(source, {table, field, tag, value}) {
  const matcher = (label, text) => `${label}=${JSON.stringify(text)}`;
  const byField = [matcher('__table__', table), matcher('__field__', field)];
  const [name] = await prometheusList(source, 'label/__name__/values', {'match[]': `{${byField}}`});
  const isPlain = isClassic(name ?? '');
  const matchers = [...isPlain ? [] : byField, ...tag ? [matcher(labelOf(tag), value)] : []];
  const selector = (isPlain ? name : '') + (matchers.length ? `{${matchers.join(', ')}}` : '');
  return /_total$/.test(name) ? `rate(${selector}[5m])` : selector;
}

// Returns {q, range}, without a range if there are no rows.
async function suggestion(source, choice, language) {
  const {table, tag, value} = choice, fields = await fieldsOf(table);
  const numeric = fields.filter(([, type]) => !/string|boolean/.test(type)).map(([name]) => name);
  const field = choice.field ?? (tag && chosenField.table == table ? chosenField.field : null) ??
    preferred(numeric, /^(value|usage_user|used_percent)$/);
  const conditions = tag ? [`${quote(tag)} = ${literal(value)}`] : [];
  const from = (...more) =>
    `FROM ${quote(table)}` + [...conditions, ...more].map((text, at) => (at ? ' AND ' : ' WHERE ') + text).join('');
  const columns = field ? quote(field) : '*', inRange = from('time >= $from AND time < $to');
  const {count, range} = await extentOf(source, `${columns} ${from()}`);
  chosenField = {table, field};
  if (language != 'influxql' && field) return {range, q: await promqlFor(source, {...choice, field})};
  if (!numeric.includes(field) || count < 10)
    return {range, q: `SELECT ${choice.field ? columns : '*'} ${inRange}\nORDER BY time DESC LIMIT 100`};
  const group = preferred((await tagsOf(table)).filter(name => name != tag), /^host$/);
  const isFew = !!group && (await tagValuesOf(table, group, LINES_MAX + 1)).length <= LINES_MAX;
  const calls = (isFew || !group ? ['mean'] : ['min', 'mean', 'max']).map(name => `${name}(${columns})`);
  return {range, q: `SELECT ${calls.join(', ')} ${inRange}\n` +
    `GROUP BY time($interval)${isFew ? ', ' + quote(group) : ''} fill(none)`};
}
