// dom.js - elements and number formats. Text reaches the document only as text nodes; the policy forbids all else.

const $ = id => document.getElementById(id);
const put = (id, ...children) => $(id).replaceChildren(...children);
const isNumber = cell => typeof cell == 'number' || typeof cell == 'bigint';
const iso = ms => new Date(ms).toISOString();
const isSame = (a, b) => JSON.stringify(a) == JSON.stringify(b);
// Numbers count as numbers, so press-2 comes before press-10.
const compareNames = new Intl.Collator('en', {numeric: true}).compare;

function groupsOf(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

// A screen reader speaks each change of a live region, so a text is only replaced if it differs.
function setText(element, text) {
  if (element.textContent != text) element.textContent = text;
}

// A browser may refuse storage, or have no room. The web UI then works without it.
function remembered(key) {
  try {
    return localStorage[key];
  } catch {}
}

function rememberValue(key, text) {
  try {
    if (text) localStorage[key] = text;
    else delete localStorage[key];
  } catch {}
}

// A value for display. Only fractions are rounded, so that a meter reading or an ID keeps all its digits. A large
// value with up to three decimals is a reading too, and not the result of a division.
function rounded(value, digits = 6) {
  if (typeof value != 'number' || Number.isInteger(value)) return String(value);
  if (Math.abs(value) < 10 ** (digits - 1)) return String(+value.toPrecision(digits));
  return String(+value.toFixed(3) == value ? value : +value.toFixed(1));
}

function short(number, digits = 3) {
  const isExtreme = number && Math.abs(Math.log10(Math.abs(number)) - 5) > 9;
  return number.toLocaleString('en', {maximumSignificantDigits: digits, notation: isExtreme ? 'scientific' : 'compact'})
    .replace('B', 'G');
}

const bytes = number => short(number).replace(/[KMGT]?$/, ' $&B');

// A length of time, in the largest unit of which it has two.
function age(seconds) {
  const [unit, size] = [['d', 86400], ['h', 3600], ['min', 60]].find(([, size]) => seconds >= 2 * size) ?? ['s', 1];
  return `${seconds < 10 * size ? short(seconds / size, 2) : Math.round(seconds / size)} ${unit}`;
}

// An attribute whose value is a function is an event handler.
function make(name, attributes, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value == 'function') element[key] = value;
    else element.setAttribute(key, value);
  }
  element.append(...children);
  return element;
}

const note = (...children) => make('div', {}, make('span', {}, ...children));
const badge = (kind, text) => make('b', {class: 'badge ' + kind}, text);
const button = (text, onclick, attributes) => make('button', {type: 'button', onclick, ...attributes}, text);
const pairsOf = tags => Object.entries(tags ?? {}).filter(([, value]) => value).map(tag => tag.join('=')).join(' ');

// The address holds the state of each view. Empty values are left out.
const addressFrom = entries => '#' + new URLSearchParams(Object.entries(entries).filter(([, value]) => value));
const addressEntries = () => Object.fromEntries(new URLSearchParams(location.hash.slice(1)));

function table(names, rows, isRight = at => rows.some(row => isNumber(row[at]))) {
  const kinds = names.map((_, at) => isRight(at) ? {class: 'number'} : {});
  const line = (name, row) => make('tr', {}, ...row.map((cell, at) => make(name, kinds[at], cell ?? '')));
  return make('table', {}, line('th', names), ...rows.map(row => line('td', row)));
}

// Replaces the tables of a box without losing the reader's place in them, or the focus.
function replaceScrolled(parent, ...children) {
  const boxes = () => [...parent.querySelectorAll('div[tabindex]')];
  const controls = () => [...parent.querySelectorAll('[tabindex], a, button, summary')];
  const places = boxes().map(box => [box.scrollLeft, box.scrollTop]);
  const focused = controls().indexOf(document.activeElement);
  parent.replaceChildren(...children);
  boxes().forEach((box, at) => places[at]?.some(Boolean) && box.scrollTo(...places[at]));
  controls()[focused]?.focus({preventScroll: true});
}

const putScrolled = (id, ...children) => replaceScrolled($(id), ...children);

const scrollable = content => make('div', {tabindex: 0}, content);

// A table whose rows become cards on a phone, where its last columns would be off the screen.
function cardTable(names, rows) {
  const box = scrollable(table(names, rows, () => false));
  box.className = 'cards';
  box.querySelectorAll('td').forEach(cell => cell.dataset.name = names[cell.cellIndex]);
  return box;
}
