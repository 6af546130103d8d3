// variables.js - the tag variables of a dashboard. A variable is {name, db, tag}, and its value a regular expression:
//
//   InfluxQL   "line" =~ $line      The node binds it as a parameter.
//   PromQL     {line=~"$line"}      The whole string is replaced.

// Matches a condition that excludes a text, or has a regular expression, and captures its name.
const TAG_CONDITION = new RegExp(`^${IDENTIFIER}(?:::tag)?\\s*(?:!=|<>|[=!]~)\\s*(?:'[^']*'|/[^/]*/)$`, 'i');

const regexEscaped = text => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('\n', '\\n');
const regexOf = value => value ? `^${regexEscaped(value)}$` : '.*';
const follows = ({query}, {name}) => new RegExp(`\\$${name}\\b`).test(query);

// The query with the values in its text. InfluxQL needs that only for a link to Explore.
function withVariables(q, language, values) {
  const isInfluxql = language == 'influxql';
  return q.replace(isInfluxql ? /\$(\w+)/g : /"\$(\w+)"/g, (text, name) => !Object.hasOwn(values, name) ? text
    : isInfluxql ? `/${values[name].replaceAll('/', '\\/')}/` : JSON.stringify(values[name]));
}

// ---- A panel's own conditions ----

// The conditions of a query on one table or with one selector, as {text, tag, values}. Only a list of values has the
// last two. `withOnly` returns the query with some of the conditions.
function conditionsOfPanel({query, language = 'influxql'}) {
  const [all, split, listOf, separator] = language == 'influxql'
    ? [clausesOf(query).where, splitConditions, listOfCondition, '\nAND ']
    : [SIMPLE_PROMQL.exec(query)?.[3], text => splitOuter(text, /,/g), listOfMatcher, ', '];
  const conditions = (all ? split(all) : []).map(text => {
    const [tag, values] = listOf(text) ?? [];
    return {text, tag, values};
  });
  return {conditions, withOnly: kept => query.replace(all, () => kept.map(one => one.text).join(separator))};
}

// The values of a variable's tag that a panel was made for, such as one machine.
const ownValuesOf = (panel, variable) => !follows(panel, variable) ? []
  : conditionsOfPanel(panel).conditions.filter(one => one.tag == variable.tag).flatMap(one => one.values);

// A panel as it is shown: the `value` of each of the `chosen` variables replaces the panel's own values of that tag,
// in its query and in its title.
function withChoices(panel, chosen) {
  for (const variable of chosen) {
    const own = ownValuesOf(panel, variable).join(', '), {conditions, withOnly} = conditionsOfPanel(panel);
    if (!own) continue;
    const parts = (panel.title ?? '').split(' · ').filter(part => part && part != own);
    panel = {...panel, title: [...parts, variable.value].join(' · '),
      query: withOnly(conditions.filter(one => one.tag != variable.tag))};
  }
  return panel;
}

// ---- The values of a variable ----

// The values of a tag in the series that a panel can show, whatever is chosen for the `variables` that it follows. If
// its query does not tell, those are all values in its database.
async function valuesInPanel(panel, tag, variables) {
  const {db, policy, query, language = 'influxql'} = panel, source = {db, policy}, limit = NAMES_MAX + 1;
  const fixed = conditionsOfPanel(panel).conditions
    .filter(one => !variables.some(variable => one.tag == variable.tag || follows({query: one.text}, variable)))
    .map(one => one.text);
  if (language != 'influxql') {
    const [, , name = ''] = SIMPLE_PROMQL.exec(query) ?? [];
    return cachedIn(source, prometheusList, `label/${encodeURIComponent(tag)}/values`,
      {limit, ...(name || fixed.length) && {'match[]': `${name}{${fixed}}`}});
  }
  const {from} = clausesOf(query), tags = from ? await tagsOf(unquoted(from), source) : [];
  const onTags = fixed.filter(text => tags.includes(unquoted(TAG_CONDITION.exec(text)?.[1] ?? '')) ||
    tags.includes(listOfCondition(text)?.[0]));
  const found = await cachedIn(source, foundTagValues, `SHOW TAG VALUES ${from ? `FROM ${from}` : ''} ` +
    `WITH KEY = ${quote(tag)} ${onTags.length ? `WHERE ${onTags.join(' AND ')}` : ''} LIMIT ${limit}`);
  return found.map(one => one.value);
}

// The values that the panels which follow a variable have. More than NAMES_MAX mean that some are missing.
async function valuesOfVariable(variable, {panels = [], variables}) {
  const values = new Set();
  for (const panel of panels.filter(one => follows(one, variable))) {
    const found = await valuesInPanel(panel, variable.tag, variables.filter(one => follows(panel, one)));
    found.forEach(value => values.add(value));
  }
  return [...values].sort(compareNames);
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
    const hasOtherOr = splitOuter(clausesOf(query).where ?? query, /\bAND\b/gi)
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
      ? panel.query.replace(RANGE_BOUND, time => condition + time)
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
