// tree.js - the tables, fields and tag values of a database, from which the user chooses what a chart shows.
//
// A click on a name shows that alone. The box beside it adds it to the chart, or takes it out. A chart has one table.

const TABLES_SHOWN = 200, SEARCH_DELAY_MS = 200;

const choiceIn = table => ({table, fields: [], tags: new Map()});

// What the ticks show: the choice that was made last, or what the query of the result selects.
let chosen = choiceIn();

// The part of a selection that names fields and tags of this database. It is undefined if the table is not known.
async function choiceOfSelection(selection) {
  if (!selection) return;
  const {metric, where, tz, columns = []} = selection;
  const candidates = !metric ? [selection.table]
    : [...tables.filter(table => metric == table || metric.startsWith(table + '_')), chosen.table];
  for (const table of candidates.filter(Boolean)) {
    const [all, tags] = await Promise.all([fieldsOf(table), tagsOf(table)]), names = all.map(([name]) => name);
    const fields = metric ? names.filter(name => metricsOf(table, name).includes(metric)).slice(0, 1)
      : selection.fields.filter(name => names.includes(name));
    const counters = fields.filter(name => columns.some(role => role.field == name && role.call == 'increase'));
    if (fields.length || names.length && !metric && !selection.fields.length) {
      return {table, fields, counters, where, tz,
        tags: new Map([...selection.tags].filter(([tag]) => tags.includes(tag)))};
    }
  }
}

// A leaf is {table, field} or {table, tag, value}.
const isTicked = ({table, field, tag, value}) =>
  table == chosen.table && (tag ? !!chosen.tags.get(tag)?.includes(value) : chosen.fields.includes(field));

// A tag value keeps the fields that are shown.
const choiceOfClick = ({table, field, tag, value}) => !tag ? {...choiceIn(table), fields: [field]}
  : {...table == chosen.table ? chosen : choiceIn(table), tags: new Map([[tag, [value]]])};

function choiceOfTick({table, field, tag, value}) {
  const {fields, counters, tags} = table == chosen.table ? chosen : choiceIn(table);
  const toggled = (names, name) => names.includes(name) ? names.filter(other => other != name) : [...names, name];
  if (!tag) return {table, fields: toggled(fields, field), counters, tags};
  const changed = new Map(tags).set(tag, toggled(tags.get(tag) ?? [], value));
  return {table, fields, counters, tags: new Map([...changed].filter(([, values]) => values.length))};
}

function showChosen(choice) {
  chosen = choice;
  for (const box of $('schema').querySelectorAll('input')) box.checked = isTicked(box.leaf);
}

const branchOf = table => [...$('schema').children].find(details => details.table == table);

function openTable(table) {
  if (table) branchOf(table)?.toggleAttribute('open', true);
}

const item = (onclick, text, hint = '') =>
  make('button', {class: 'item', type: 'button', onclick}, make('div', {}, text), make('span', {}, hint));

function leafElement(leaf, choose, hint) {
  const name = leaf.field ?? leaf.value;
  const box = make('input', {type: 'checkbox', 'aria-label': `Show ${name} in the chart`,
    onchange: () => choose(choiceOfTick(leaf), {isTick: leaf.table == chosen.table})});
  Object.assign(box, {leaf, checked: isTicked(leaf)});
  return make('div', {class: 'leaf'}, make('label', {title: 'Add to the chart, or take it out'}, box),
    item(() => choose(choiceOfClick(leaf), {isLeaf: true}), name, hint));
}

// A node of the tree that loads its children whenever it is opened.
function branch(name, children, onopen) {
  const box = make('div', {});
  const details = make('details', {}, make('summary', {onclick: () => details.open || onopen?.()}, name), box);
  details.ontoggle = async () => {
    if (details.open) box.replaceChildren(...await children().catch(error => [note(error.message)]));
  };
  return details;
}

function tagBranch(table, tag, choose) {
  const details = branch(tag, async () => {
    const values = await tagValuesOf(table, tag, NAMES_MAX);
    return [...values.slice(0, VALUES_MAX).map(value => leafElement({table, tag, value}, choose)),
      ...values.length > VALUES_MAX ? [note(`These are the first ${VALUES_MAX} values. Search for the others.`)] : []];
  });
  details.open = table == chosen.table && chosen.tags.has(tag);
  return details;
}

function tableBranch(table, choose) {
  const details = branch(table, async () => {
    const [fields, tags] = await Promise.all([fieldsOf(table), tagsOf(table)]);
    return [make('h3', {}, 'Fields'), ...fields.map(([field, type]) => leafElement({table, field}, choose, type)),
      ...tags.length ? [make('h3', {}, 'Tags')] : [], ...tags.map(tag => tagBranch(table, tag, choose))];
  }, () => choose(choiceIn(table)));
  return Object.assign(details, {table});
}

// The leaves for the tag values that contain a text, by table.
async function foundLeaves(text, choose) {
  const found = await cached(foundTagValues, 'SHOW TAG VALUES WITH KEY =~ /./ ' +
    `WHERE value =~ /(?i)${regexEscaped(text).replaceAll('/', '\\/')}/ LIMIT ${NAMES_MAX}`);
  const isExact = ({value}) => value.toLowerCase() == text;
  const first = found.toSorted((a, b) => isInternal(a.table) - isInternal(b.table) || isExact(b) - isExact(a) ||
    compareNames(a.table, b.table) || compareNames(a.value, b.value)).slice(0, VALUES_MAX);
  return [...[...groupsOf(first, leaf => leaf.table)].flatMap(([table, leaves]) =>
    [make('h3', {}, table), ...leaves.map(leaf => leafElement(leaf, choose, leaf.tag))]),
  ...found.length > VALUES_MAX ? [note(`These are the first ${VALUES_MAX} values. Type more of the name.`)] : []];
}

// The box for those leaves is filled once the user pauses, since the next letter replaces it.
function foundBox(text, choose, hasTables) {
  const box = make('div', {class: 'found'});
  setTimeout(async () => {
    if (!box.isConnected) return;
    const leaves = await foundLeaves(text, choose).catch(error => [note(error.message)]);
    box.append(...leaves.length || hasTables ? leaves : [note('No table or tag value has this in its name.')]);
  }, SEARCH_DELAY_MS);
  return box;
}

// `choose` gets a choice, and whether it comes from a click on a leaf (`isLeaf`) or changes the chart (`isTick`).
// With `keepsBranches`, the tables that are listed already stay as the user has opened them.
function showTables(choose, {keepsBranches} = {}) {
  const text = $('filter').value.trim().toLowerCase(), found = tables.filter(name => name.toLowerCase().includes(text));
  put('schema',
    ...found.slice(0, TABLES_SHOWN).map(name => keepsBranches && branchOf(name) || tableBranch(name, choose)),
    ...found.length > TABLES_SHOWN ? [note(`The search finds ${found.length - TABLES_SHOWN} more tables.`)] : [],
    ...tables.length == TABLES_MAX ? [note(`Only the first ${TABLES_MAX} tables are listed.`)] : [],
    ...text ? [foundBox(text, choose, found.length > 0)] : []);
}
