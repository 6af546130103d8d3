// variables.js - the tag variables of a dashboard. A variable is {name, db, tag}, and its value a regular expression:
//
//   InfluxQL   "line" =~ $line      The node binds it as a parameter.
//   PromQL     {line=~"$line"}      The whole string is replaced.

const VARIABLE_CELLS_MAX = 10000;

const regexEscaped = text => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('\n', '\\n');
const regexOf = value => value ? `^${regexEscaped(value)}$` : '.*';
const follows = ({query}, {name}) => new RegExp(`\\$${name}\\b`).test(query);

// The query with the values in its text. InfluxQL needs that only for a link to Explore.
function withVariables(q, language, values) {
  const isInfluxql = language == 'influxql';
  return q.replace(isInfluxql ? /\$(\w+)/g : /"\$(\w+)"/g, (text, name) => !Object.hasOwn(values, name) ? text
    : isInfluxql ? `/${values[name].replaceAll('/', '\\/')}/` : JSON.stringify(values[name]));
}

async function valuesOfVariable({db, tag}, signal) {
  const [{series}] = await influxql({db, signal}, `SHOW TAG VALUES WITH KEY = ${quote(tag)} LIMIT ${VALUES_MAX}`, {},
    VARIABLE_CELLS_MAX);
  return [...new Set(series.flatMap(one => one.values.map(row => row[1])))]
    .sort((a, b) => a.localeCompare(b, 'en', {numeric: true})).slice(0, VALUES_MAX);
}

// ---- Adding a variable to a query ----

// A tag can have any name, but a variable cannot.
function variableFor(db, tag, others) {
  const isFree = name => /^[a-z_]\w{0,31}$/i.test(name) && !/^(from|to|interval)$/.test(name) &&
    !others.some(other => other.name == name);
  let name = tag;
  for (let number = 1; !isFree(name); number++) name = 'tag' + number;
  return {name, db, tag};
}

const conditionOf = ({language = 'influxql'}, {name, tag}) =>
  language == 'influxql' ? `${quote(tag)} =~ $${name} AND ` : `${labelOf(tag)}=~"$${name}"`;

// The tags by which a panel can be filtered. It has none unless its query is simple enough to be changed safely.
async function filterTagsOf(panel) {
  const {query, language = 'influxql'} = panel;
  if (language == 'influxql') {
    const [, name] = /^[^;]*?\bFROM\s+("(?:\\.|[^"\\])*"|\w+)\s+WHERE\b[^;]*time (?:>= \$from|< \$to)[^;]*$/i
      .exec(query) ?? [];
    // A condition can be added next to a list such as ("line" = 'a' OR "line" = 'b'), but not next to any other OR.
    const hasOtherOr = splitOuter(influxqlSelection(query)?.where ?? query, /\bAND\b/gi)
      .some(text => /\sOR\s/i.test(text) && !(text[0] == '(' && listOfCondition(text)));
    return !name || hasOtherOr ? [] : cachedIn(panel, namesOf, `SHOW TAG KEYS FROM ${name}`);
  }
  const [, , name, matchers] = SIMPLE_PROMQL.exec(query.replace(/=~"\$\w+"/g, '=~".*"')) ?? [];
  if (!name && !matchers) return [];
  const labels = await cachedIn(panel, prometheusList, 'labels', {'match[]': `${name}{${matchers ?? ''}}`});
  return labels.filter(label => !label.startsWith('__'));
}

// Makes a panel follow those of the variables whose tag it has.
async function addFilters(panel, variables) {
  const tags = variables.length ? await filterTagsOf(panel) : [];
  for (const variable of variables.filter(one => tags.includes(one.tag) && !follows(panel, one))) {
    const condition = conditionOf(panel, variable);
    panel.query = (panel.language ?? 'influxql') == 'influxql'
      ? panel.query.replace(/time (>= \$from|< \$to)/i, time => condition + time)
      : panel.query.replace(SIMPLE_PROMQL, (_, before, name, matchers, after) =>
        `${before}${name}{${matchers ? matchers + ', ' : ''}${condition}}${after}`);
  }
}

function removeFilter(panel, variable) {
  const condition = conditionOf(panel, variable);
  for (const text of [`{${condition}}`, `, ${condition}`, `${condition}, `, condition])
    panel.query = panel.query.replace(text, '');
  if (follows(panel, variable))
    throw Error(`The panel "${panel.title ?? ''}" uses $${variable.name}. Remove that from its query first.`);
}
