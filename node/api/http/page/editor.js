// editor.js - changes dashboards. Each change is saved at once.
//
// A change is applied to the newest document, and saved on condition that this is still the newest. So changes to
// different panels merge. If someone else has changed the same panel or setting, nothing is saved.
//
// A save whose response is lost may have taken effect. So each dialog keeps what it has `sent`, and takes that for its
// own work when the user saves again.

const CONFLICT = 'Nothing was saved, because someone else has changed this in the meantime.', SAVE_ATTEMPTS = 3;

const withoutEmpty = object => Object.fromEntries(Object.entries(object).filter(([, value]) => (value ?? '') !== ''));

const postChange = (path, parameters, body) =>
  within(PANEL_TIMEOUT_MS, undefined, signal => get(path, parameters, signal, body)).catch(error => {
    throw error.cause && error.cause != 503 ? error : Error(`The change may not have been saved. ${error.message}`);
  });
const postDashboard = (parameters, body) => postChange('page/dashboards', parameters, body);

// `change` edits the document in place. With `fresh`, that is the document of a dashboard which must not exist yet.
async function changeDashboard(name, change, fresh) {
  for (let attempt = 0; attempt < SAVE_ATTEMPTS; attempt++) {
    const {version = 0, dashboard = structuredClone(fresh)} = (await readDashboards(name)).dashboards[0] ?? {};
    if (!dashboard || fresh && version) break;
    dashboard.panels ??= [];
    await change(dashboard);
    try {
      return await postDashboard({name, base: version}, JSON.stringify(dashboard, null, 2) + '\n');
    } catch (error) {
      if (error.cause != 409) throw error;
    }
  }
  throw Error(CONFLICT);
}

const placeOf = (panels = [], definitions) => panels.findIndex(panel => definitions.some(one => isSame(panel, one)));

// `change` gets the panels, and the place of the one that has one of these definitions.
const changePanel = (name, definitions, change) => changeDashboard(name, async ({panels}) => {
  const at = placeOf(panels, definitions);
  if (at < 0) throw Error(CONFLICT);
  await change(panels, at);
});

// The dialog stays open after an error, so that nothing that was typed is lost. While it saves, the user may close it
// and open it for something else. The result then leaves it alone, but an error is still reported.
function openDialog(id, save) {
  const dialog = $(id), form = dialog.firstElementChild, error = form.querySelector('.error');
  const submit = form.querySelector('.primary');
  error.replaceChildren();
  form.querySelector('.cancel').onclick = () => dialog.close();
  submit.disabled = false;
  const own = form.onsubmit = () => {
    const isOwn = () => dialog.open && form.onsubmit == own, focused = document.activeElement;
    submit.disabled = true;
    save().then(() => isOwn() && dialog.close(), ({message}) => {
      if (!isOwn()) return alert(`Saving failed after the dialog was closed. ${message}`);
      submit.disabled = false;
      // A button loses the focus when it is disabled.
      focused.focus();
      error.replaceChildren(message);
      error.scrollIntoView({block: 'center'});
    }).finally(() => board && refreshBoard());
    return false;
  };
  dialog.showModal();
  return error;
}

// ---- A panel ----

const panelForm = $('panel-form').elements;

function showPanelKind() {
  $('value-options').hidden = $('value-options').disabled = panelForm.kind.value != 'value';
}

function showPanel(definition) {
  for (const key of ['kind', 'title', 'unit', 'width', 'decimals', 'stale_after', 'query'])
    panelForm[key].value = definition[key] ?? '';
  showPanelKind();
}

async function readPanel(others) {
  const text = key => panelForm[key].value.trim(), number = key => text(key) && +text(key);
  const isValue = text('kind') == 'value';
  const panel = withoutEmpty({...others, kind: text('kind'), title: text('title'), query: text('query'),
    unit: text('unit'), width: number('width'), decimals: isValue ? number('decimals') : '',
    stale_after: isValue ? text('stale_after') : ''});
  return {...panel, query: await within(PANEL_TIMEOUT_MS, undefined, signal => fittingQuery(panel, signal))};
}

// A title in another alphabet leaves nothing for the name.
function nameFor(title, taken, fallback) {
  const base = title.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().match(/[a-z0-9]+/g)?.join('-')
    .slice(0, 60) ?? fallback;
  let name = base;
  for (let number = 2; taken.includes(name); number++) name = `${base}-${number}`;
  return name;
}

function showTarget() {
  $('new-title').hidden = panelForm.heading.disabled = !!panelForm.target.value;
}

// "Add to dashboard", for the query that Explore shows. `defaults` is the `panel` of a suggestion, or empty.
async function offerPanel({q, language, db, policy, range}, {queries, ...defaults}) {
  const list = await readDashboards().catch(error => ({error}));
  if (!mayEdit(list, {panels: [{db}]})) {
    return put('error',
      list.error?.message ?? 'Only an editor of this database or an admin can change its dashboards. Sign in as one.');
  }
  const dashboards = list.dashboards.filter(one => mayEdit(list, one.dashboard));
  const kind = defaults.kind ?? (resultCharts.length ? 'chart' : language == 'instant' ? 'value' : 'table');
  showPanel({title: q.replace(/\s+/g, ' ').slice(0, 60), ...defaults, kind, query: queries?.[kind] ?? q});
  $('kinds').onchange = () => {
    if (Object.values(queries ?? {}).includes(panelForm.query.value))
      panelForm.query.value = queries[panelForm.kind.value];
    showPanelKind();
  };
  panelForm.target.replaceChildren(...dashboards.map(one =>
    new Option(titleOf(one), one.name, false, one.name == sessionStorage.dashboard)), new Option('New dashboard', ''));
  panelForm.heading.value = dashboards.length ? '' : 'Overview';
  $('target').hidden = false;
  showTarget();
  put('panel-heading', 'Add to dashboard');
  const sent = [];
  let newName;
  openDialog('panel-dialog', async () => {
    const title = panelForm.heading.value.trim(), all = (await readDashboards()).dashboards;
    const isMade = all.some(one => one.name == newName && placeOf(one.dashboard.panels, sent) >= 0);
    const isNew = !panelForm.target.value && !isMade;
    if (isNew) newName = nameFor(title, all.map(one => one.name), 'dashboard');
    const name = panelForm.target.value || newName;
    await changeDashboard(name, async ({panels, variables = []}) => {
      const panel = await readPanel({db, policy, language}), at = placeOf(panels, sent);
      await addFilters(panel, variables);
      sent.push(panels[at < 0 ? panels.length : at] = panel);
    }, isNew && {title, range: !range.last || lengthOf(range.last) < HOUR ? '1h' : range.last});
    sessionStorage.dashboard = name;
    location.hash = addressFrom({dashboard: name, ...!range.last && entriesOfRange(range)});
  });
}

function editPanel(definition) {
  const {name} = board, sent = [];
  showPanel(definition);
  $('kinds').onchange = showPanelKind;
  $('target').hidden = panelForm.heading.disabled = true;
  put('panel-heading', 'Edit panel');
  openDialog('panel-dialog', () => changePanel(name, [definition, ...sent],
    async (panels, at) => sent.push(panels[at] = await readPanel(definition))));
}

function toolsFor(definition) {
  const apply = change => changePanel(board.name, [definition], change).then(() => '', error => error.message)
    .then(message => {
      put('edit-error', message);
      if (board) refreshBoard();
    });
  const move = by => apply((panels, at) => panels.splice(Math.max(0, at + by), 0, ...panels.splice(at, 1)));
  const remove = () => confirm(`Remove the panel "${definition.title ?? ''}"?`) &&
    apply((panels, at) => panels.splice(at, 1));
  return [['←', 'Move earlier', () => move(-1)], ['→', 'Move later', () => move(1)],
    ['Edit', 'Edit panel', () => editPanel(definition)], ['×', 'Remove panel', remove]]
    .map(([text, title, onclick]) => button(text, onclick, {title, 'aria-label': title}));
}

// ---- The dashboard ----

const settingsOf = ({title, range, refresh, variables}) => ({title, range, refresh, variables});

// Maps each tag by which a panel can be filtered to a database that has it.
async function filterChoices({panels = [], variables = []}) {
  const choices = new Map(variables.map(({tag, db}) => [tag, db]));
  for (const panel of panels) {
    for (const tag of await filterTagsOf(panel).catch(() => [])) choices.set(tag, choices.get(tag) ?? panel.db);
  }
  return choices;
}

async function applyFilters(content, tags, choices) {
  const old = content.variables ?? [], variables = old.filter(({tag}) => tags.includes(tag));
  for (const variable of old.filter(one => !variables.includes(one)))
    content.panels.forEach(panel => removeFilter(panel, variable));
  for (const tag of tags.filter(tag => !old.some(one => one.tag == tag)))
    variables.push(variableFor(choices.get(tag), tag, variables));
  for (const panel of content.panels) await addFilters(panel, variables.filter(one => !old.includes(one)));
  content.variables = variables;
}

async function editSettings() {
  const {name, version, content} = board, form = $('settings-form').elements, choices = await filterChoices(content);
  form.title.value = content.title ?? name;
  form.range.value = content.range ?? '1h';
  form.refresh.value = content.refresh ?? '10s';
  put('filters', ...!choices.size ? [note('No panel has a tag to filter by.')] : [...choices.keys()].map(tag =>
    make('label', {class: 'check'}, make('input',
      {type: 'checkbox', value: tag, ...content.variables?.some(one => one.tag == tag) && {checked: ''}}), tag)));
  const sent = [];
  const error = openDialog('settings-dialog', async () => {
    await changeDashboard(name, async newest => {
      if (![content, ...sent].some(one => isSame(settingsOf(newest), settingsOf(one)))) throw Error(CONFLICT);
      Object.assign(newest, {title: form.title.value.trim(), range: form.range.value, refresh: form.refresh.value});
      await applyFilters(newest, [...$('filters').querySelectorAll(':checked')].map(box => box.value), choices);
      sent.push(newest);
    });
    navigate({last: '', from: '', to: '', refresh: ''});
  });
  $('delete-dashboard').onclick = () => confirm(`Delete the dashboard "${content.title ?? name}" for everyone?`) &&
    postDashboard({name, base: version, drop: true}, '').then(() => location.hash = 'dashboards',
      ({cause, message}) => error.replaceChildren(cause == 409 ? CONFLICT : message));
}

function showEditing(isOn) {
  $('dashboard').classList.toggle('editing', isOn);
  put('edit', isOn ? 'Done' : 'Edit');
  put('edit-error');
}

$('settings-form').elements.range.append(...Object.entries(LIVE_RANGES).map(([name, text]) => new Option(text, name)));
panelForm.target.onchange = showTarget;
$('edit').onclick = () => showEditing(!$('dashboard').matches('.editing'));
$('settings').onclick = editSettings;
$('new-panel').onclick = () => {
  sessionStorage.dashboard = board.name;
  $('show-explore').click();
};
