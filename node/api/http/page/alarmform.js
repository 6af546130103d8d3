// alarmform.js - the dialog in which the user sets or changes an alarm.

const STATES_READ = 1000, STATES_SHOWN = 24, SERIES_TAGS_MAX = 16, SILENT_DEFAULT_MS = 10 * MINUTE;

const alarmForm = $('alarm-form').elements;
// What the dialog is open for: {source, alarm, types, names, isNamed, statesKey, unmet, durations}. `alarm` is the one
// that it began with, and `names` has those of the other alarms of its database. `unmet` says why the user must choose
// the series. `durations` has what was entered for a silence and for a limit, which mean different things.
let draft;

// ---- Reading the form ----

// A comma may stand for the point. Where either could also separate thousands, a wrong guess would be wrong a
// thousandfold. So such a number must have the decimal separator of the browser's language, and gets a remark.
const LIKE_THOUSANDS = /^[-+−]?[1-9]\d{0,2}[.,]\d{3}$/;
const decimalSeparator = () => (1.5).toLocaleString().includes(',') ? ',' : '.';
const asDecimal = text => text.replace(/[.,]/, decimalSeparator()), asThousands = text => text.replace(/[.,]/, '');

function parseDecimal(text, what) {
  const plain = text.trim().replace('−', '-'), pointed = plain.replace(',', '.');
  if (!plain) throw Error(`Enter the ${what}.`);
  if (LIKE_THOUSANDS.test(plain) && plain != asDecimal(plain))
    throw Error(`The ${what} ${plain} has two meanings. Write ${asThousands(plain)} or ${asDecimal(plain)}.`);
  if (!/^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(pointed) || !Number.isFinite(+pointed))
    throw Error(`The ${what} must be a number, such as 250, 21.5 or 21,5.`);
  return +pointed;
}

function decimalRemark(box) {
  const text = box.value.trim(), whole = parseInt(text.replace('−', '-'));
  return !LIKE_THOUSANDS.test(text) ? ''
    : `${text} is read as a decimal number near ${whole}. If you mean thousands, write ${asThousands(text)}.`;
}

// The text for a box, which parseDecimal() accepts if the value is a number.
const boxText = value => typeof value == 'number' && LIKE_THOUSANDS.test(value) ? asDecimal(`${value}`) : value;

const draftType = () => draft.types.get(alarmForm.field.value);
const isStateWanted = () => alarmForm.condition.value == 'equal' && /string|boolean/.test(draftType());

// Some devices pad their states or end them with a line break, which the box drops. A phone's keyboard adds a space.
function stateOfText(text) {
  const known = [draft.alarm.limit, ...draft.states ?? []].filter(state => typeof state == 'string');
  return [state => state == text, state => state.replace(/[\r\n]/g, '') == text, state => state == text.trim(),
    state => state.trim() == text.trim()].map(fits => known.find(fits)).find(Boolean) ?? text.trim();
}

function readLimit() {
  const text = alarmForm.limit.value;
  // A double would round a status word of 64 bits.
  if (!isStateWanted()) return /^\s*[-+]?\d{16,20}\s*$/.test(text) ? BigInt(text) : parseDecimal(text, 'limit');
  if (draftType() == 'boolean' && !/^(true|false)$/i.test(text.trim())) throw Error('Choose true or false.');
  if (!text.trim()) throw Error('Choose or enter the state.');
  return draftType() == 'boolean' ? /true/i.test(text) : stateOfText(text);
}

const hasDeadband = () => /above|below/.test(alarmForm.condition.value);

function readDeadband() {
  const text = alarmForm.deadband.value.trim(), width = hasDeadband() && text ? parseDecimal(text, 'deadband') : 0;
  if (width < 0) throw Error('The deadband cannot be negative.');
  return width || undefined;
}

const readWatched = () => ({...draft.alarm, field: alarmForm.field.value, tags: JSON.parse(alarmForm.series.value)});

// Throws an error that says what is missing or wrong.
function readAlarm() {
  if (alarmForm.series.selectedOptions[0].disabled) throw Error(draft.unmet);
  const condition = alarmForm.condition.value, limit = condition == 'silent' ? undefined : readLimit();
  const ms = Math.round(parseDecimal(alarmForm.duration.value, 'duration') * UNITS[alarmForm.unit.value]);
  if (ms < 0) throw Error('The duration cannot be negative.');
  if (condition == 'silent' && ms < SECOND) throw Error('Enter how long the sensor may be silent.');
  const watched = readWatched();
  // The node sends this character in place of bytes that are not UTF-8, so the alarm would never match them.
  if ([watched.table, watched.field, ...Object.entries(watched.tags).flat(), limit].join().includes('\ufffd'))
    throw Error('An alarm cannot name text that is not UTF-8. Choose all series, or let the device send UTF-8.');
  return {...watched, name: alarmForm.name.value.trim() || undefined, condition, limit, deadband: readDeadband(),
    duration_ms: ms};
}

// ---- Filling it ----

// The states of a field. A rare one such as FAULT may be missing from the newest rows, so a month is searched too, but
// not for a field of free text.
async function statesOf(source, alarm) {
  const conditions = conditionsOf(choiceOfAlarm(alarm).tags), field = quote(alarm.field);
  const from = (...more) => fromClause(alarm.table, [...conditions, ...more]);
  const rows = await rowsOf(source, `SELECT ${field} ${from()} ORDER BY time DESC LIMIT ${STATES_READ}`);
  const distinct = rows => [...new Set(rows.map(row => String(row[1])))];
  const older = rows.length < STATES_READ || distinct(rows).length > STATES_SHOWN ? [] : await rowsOf(source,
    `SELECT distinct(${field}) ${from(`time > ${literal(rows[0][0])} - 30d`)} LIMIT ${STATES_SHOWN}`).catch(() => []);
  return distinct([...rows, ...older]).filter(text => text.trim()).slice(0, STATES_SHOWN).sort();
}

async function showStates() {
  const own = draft, watched = readWatched(), key = JSON.stringify([watched.field, watched.tags]);
  $('alarm-states').hidden = alarmForm.condition.value != 'equal' || draftType() == 'float';
  if ($('alarm-states').hidden || own.statesKey == key) return;
  own.statesKey = key;
  put('alarm-states');
  const states = draftType() == 'boolean' ? ['true', 'false']
    : await within(PANEL_TIMEOUT_MS, undefined, signal => statesOf({...own.source, signal}, watched)).catch(() => []);
  if (own != draft || own.statesKey != key) return;
  own.states = states;
  put('alarm-states', ...states.map(text => button(text, () => {
    alarmForm.limit.value = text;
    showDraft();
  }, {class: 'small'})));
  if (preview && alarmForm.limit.value) showDraft();
}

// The texts of a duration and of its unit.
function durationTexts(ms) {
  const unit = ms ? Object.keys(UNITS).find(unit => unit == 's' || ms % UNITS[unit] == 0) : 'm';
  return [boxText(ms / UNITS[unit]), unit];
}

const durationKind = () => alarmForm.condition.value == 'silent' ? 'silence' : 'limit';

// Another name makes another alert, so it leaves out a limit that the user may adjust. It has at most 193 bytes, which
// leaves room for a number.
function baseName({table, tags, field, condition, limit}) {
  const subject = [table, ...Object.values(tags).flat(), field != 'value' && field].filter(Boolean).join(' ');
  const parts = [subject, {above: 'too high', below: 'too low', equal: `is ${limit}`, silent: 'silent'}[condition]];
  const most = new Blob(parts).size < 193 ? Infinity : 24;
  return parts.map(text => [...text].slice(0, most).join('')).join(' ').replace(/\s+/g, ' ').trim();
}

const isDefaultName = (name, alarm) => [name, name?.replace(/ \(\d+\)$/, '')].includes(baseName(alarm));

// A second alarm of the same kind gets a number, and keeps it when it is edited.
function defaultName(alarm) {
  if (isDefaultName(draft.alarm.name, alarm)) return draft.alarm.name;
  let name = baseName(alarm);
  for (let number = 2; draft.names.includes(name); number++) name = `${baseName(alarm)} (${number})`;
  return name;
}

// Brings the dialog up to date with what has been entered.
function showDraft() {
  const isSilent = alarmForm.condition.value == 'silent';
  $('alarm-limit').hidden = isSilent;
  $('alarm-deadband').hidden = !hasDeadband();
  setText($('alarm-limit').firstChild, isStateWanted() ? 'State' : 'Limit');
  for (const radio of alarmForm.condition) radio.disabled = draftType() == 'boolean' && /above|below/.test(radio.value);
  setText($('alarm-hint'), isSilent ? 'It fires for each series that has sent nothing for this long.'
    : 'With 0, it fires at once. If the sensor falls silent while it fires, it keeps firing.' +
      (hasDeadband() ? ' With a deadband, it ends only once the value is back from the limit by that much.' : ''));
  showStates();
  let alarm, trouble;
  try {
    alarm = readAlarm();
    if (!draft.isNamed) alarmForm.name.value = defaultName(alarm);
  } catch (error) {
    trouble = error.message;
  }
  const boxes = [...isSilent || isStateWanted() ? [] : [alarmForm.limit], ...hasDeadband() ? [alarmForm.deadband] : [],
    alarmForm.duration];
  setText($('alarm-decimal'), alarm ? boxes.map(decimalRemark).join(' ').trim() : '');
  showPreview(draft.source, readWatched(), draftType(), alarm, trouble);
}

const defaultCondition = (field, type) => /string|boolean/.test(type) || type != 'float' && isCode(field) ? 'equal'
  : 'above';

// The choices of series: all, those that the alarm has, and those of each tag value.
async function seriesOptions(source, {table, tags}) {
  const choices = [{}, tags];
  for (const tag of (await tagsOf(table, source)).slice(0, SERIES_TAGS_MAX))
    choices.push(...(await tagValuesOf(table, tag, VALUES_MAX, source)).map(value => ({[tag]: value})));
  return [...new Set(choices.map(one => JSON.stringify(one)))].map(text =>
    new Option(pairsOf(JSON.parse(text)) || 'All series', text, false, text == JSON.stringify(tags)));
}

// `alarm` needs only its database, table and tags. `save` gets the alarm that the user has made of it.
async function openAlarm({heading, alarm, range, warning = '', unmet}, save) {
  const source = {db: alarm.database, policy: alarm.policy ?? ''};
  const [fields, options] = await Promise.all([fieldsOf(alarm.table, source), seriesOptions(source, alarm)]);
  // After a second click on a slow link, the user may already be typing.
  if ($('alarm-dialog').open) return;
  const names = alarmList.alarms.filter(one => one.alarm.database == alarm.database).map(one => one.alarm.name)
    .filter(name => name != alarm.name);
  const field = alarm.field ?? mainField(fields) ?? fields.find(([, type]) => type == 'string')?.[0];
  // A field that is gone keeps the type of its limit.
  const types = new Map([[field, typeof alarm.limit], ...fields]);
  draft = {source, alarm, types, names, unmet, isNamed: !!alarm.name && !isDefaultName(alarm.name, alarm),
    durations: {silence: durationTexts(SILENT_DEFAULT_MS), limit: durationTexts(0)}};
  alarmForm.field.replaceChildren(...[...types.keys()].map(name => new Option(name, name, false, name == field)));
  alarmForm.series.replaceChildren(...options);
  if (unmet) {
    alarmForm.series.prepend(make('option', {value: JSON.stringify(alarm.tags), disabled: ''}, 'Choose…'));
    alarmForm.series.selectedIndex = 0;
  }
  alarmForm.condition.value = alarm.condition ?? defaultCondition(field, types.get(field));
  alarmForm.limit.value = boxText(alarm.limit ?? '');
  alarmForm.deadband.value = boxText(alarm.deadband ?? '');
  alarmForm.name.value = alarm.name ?? '';
  [alarmForm.duration.value, alarmForm.unit.value] = draft.durations[durationKind()] =
    durationTexts(alarm.duration_ms ?? 0);
  put('alarm-heading', heading);
  put('alarm-warning', warning);
  put('alarm-receivers',
    alarmList.receivers === 0 ? `${NOBODY_NOTIFIED} An admin can add a webhook under Alerts.` : '');
  openDialog('alarm-dialog', async () => {
    const entered = readAlarm(), name = entered.name ?? defaultName(entered);
    if (names.includes(name))
      throw Error(`The alarm "${name}" exists. Choose another name, or edit that one under Alerts.`);
    await save({...entered, name});
  });
  openPreview(range);
  showDraft();
  alarmForm.limit.focus();
}

// ---- Saving it ----

// An ID can be taken in a database that the user cannot read, or by an earlier attempt whose response was lost.
async function createAlarm(alarm, taken) {
  const first = nameFor(alarm.name, taken, 'alarm'), isThis = ({alarm: other}) => other.database == alarm.database &&
    other.policy == alarm.policy && other.name == alarm.name && describeAlarm(other) == describeAlarm(alarm);
  await storeAlarm({id: first, version: 0}, alarm).catch(error => {
    if (error.cause != 409) throw error;
    if (!alarmList.alarms.some(isThis)) return storeAlarm({id: `${first}-${now().toString(36)}`, version: 0}, alarm);
  });
}

// Says which conditions of a query an alarm would lack, if any: all but those on the time and the lists of tag values.
function unmetOf(selection, choice) {
  const unmet = [...conditionsOf([...selection.tags].filter(([name]) => !choice.tags.has(name))),
    ...selection.others?.filter(text => text && !/^"?time"?\s*[<>=](?![^]*\bOR\b)/i.test(text)) ?? []];
  return unmet.length ? `An alarm selects series only by listing values of their tags, so it cannot follow ` +
    `${unmet.join(' AND ')}. Choose the series here, or tick them in the tree.` : undefined;
}

// "Add alarm", for the first field and the series that Explore shows.
async function offerAlarm({state: {db, policy, range}, choice, selection}) {
  if (!choice) throw Error('An alarm cannot follow this query. Click a field in the tree, and tick its series there.');
  const {may_edit: isEditor, alarms} = await readAlarms();
  if (!isEditor) throw Error('Only an editor or an admin can add alarms. Sign in as one.');
  const tags = Object.fromEntries([...choice.tags].map(([tag, all]) => [tag, all.length > 1 ? all : all[0]]));
  const alarm = {database: db, policy, table: choice.table, field: choice.fields[0], tags};
  const call = [selection.call, ...selection.columns?.map(role => role.call) ?? []]
    .find(call => !READING_CALL.test(call ?? ''));
  const warning = [call && `An alarm watches the values of its field, and not the result of ${call}().`,
    choice.fields.length > 1 && `An alarm watches one field, so add one for each of ${choice.fields.join(', ')}.`,
  ].filter(Boolean).join(' ');
  await openAlarm({heading: 'Add alarm', alarm, range, warning, unmet: unmetOf(selection, choice)}, async alarm => {
    await createAlarm(alarm, alarms.map(one => one.id));
    put('alarm-saved', `The alarm "${alarm.name}" is saved. `, make('a', {href: '#alerts'}, 'Show it under Alerts'));
  });
}

function editAlarm(entry, range, onsaved) {
  const warning = entry.customized ? 'Someone has added labels, annotations or an interval to this alarm\'s ' +
    'document. Saving it here removes them.' : '';
  return openAlarm({heading: 'Edit alarm', alarm: {tags: {}, ...entry.alarm}, range, warning},
    alarm => storeAlarm(entry, alarm).finally(onsaved));
}

$('alarm-form').oninput = ({target}) => {
  const {condition, field, name, duration, unit} = alarmForm;
  if (target == name) return void (draft.isNamed = !!name.value);
  if (target == field && condition.value != 'silent') condition.value = defaultCondition(field.value, draftType());
  if (target.name == 'condition') [duration.value, unit.value] = draft.durations[durationKind()];
  else draft.durations[durationKind()] = [duration.value, unit.value];
  showDraft();
};
$('alarm-dialog').onclose = () => $('alarm-dialog').open || closePreview();
