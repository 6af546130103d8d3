// states.js - texts that are states, such as RUN and STOP: which fields count, their bands, and their colors.
//
// A state is a line with `isText`. Its points are bands, {time, to, value}, which runs.js gives their end `to`. One
// without an end is a mark. A stripe is a band that has only a part of the lane's height, from `top` to `bottom`.

// A field with more or longer texts holds messages, for which a legend would be useless.
const STATES_MAX = 20, STATE_LENGTH_MAX = 80;
// The height of a stripe stands for at least this share of the time, so that a rare state is visible.
const STRIPE_SHARE_MIN = 0.3;
// A band is narrow if it lasts for at most this many times the `$interval` of the view, which is its line's `step`.
const NARROW_STEPS = 8;
// A green FAULT would mislead, so these words have reserved colors. A color is [hue, saturation, lightness].
const USUAL_STATES = [['run running on ok up good active execute producing production', [140, 48, 60]],
  ['fault faulted error alarm fail failed failure down bad critical abort aborted', [2, 85, 68]],
  ['stop stopped warn warning', [36, 95, 62]], ['idle off offline standby unknown ', [210, 12, 70]]]
  .map(([words, color]) => ({words: words.split(' '), color}));
// What further words of the same color add to it.
const SHADES = [[0, 0, 0], [0, 0, 16], [0, -5, -15], [-12, -10, 8], [-12, -10, -8], [8, 5, 23]];
// The colors of other words are neither green nor red.
const STATE_COLORS = [[208, 80, 68], [268, 70, 75], [190, 65, 55], [318, 70, 74], [52, 80, 60], [24, 28, 69]];
const SPARE_STATE_COLORS = [230, 48, 295, 198, 28, 255, 320].flatMap(hue => [[hue, 70, 85], [hue, 38, 56]]);

// ---- States and messages ----

const isLongText = text => text.length > STATE_LENGTH_MAX || text.includes('\n');

// Why the lines of a field are no states, or undefined if they are.
function freeTextReason(lines) {
  const texts = new Set();
  for (const {points} of lines) {
    for (const {value} of points) {
      if (value == null) continue;
      if (isLongText(value)) return `a text of several lines or more than ${STATE_LENGTH_MAX} characters`;
      if (texts.add(value).size > STATES_MAX) return `more than ${STATES_MAX} different texts`;
    }
  }
}

// Messages keep an empty line until dropFreeText(), so that runs.js does not read their runs.
function markFreeText(lines) {
  for (const own of groupsOf(lines.filter(line => line.isText), line => line.title).values()) {
    const freeText = freeTextReason(own);
    if (freeText) own.forEach(line => Object.assign(line, {freeText, points: []}));
  }
  return lines;
}

function dropFreeText(result) {
  const reasons = new Map(result.lines.filter(line => line.freeText).map(line => [line.title, line.freeText]));
  for (const [reason, fields] of groupsOf(reasons.keys(), title => reasons.get(title))) {
    result.messages.push(`${fields.join(', ')} ${fields.length > 1 ? 'are not drawn as states, since each'
      : 'is not drawn as a state, since it'} has ${reason}.`);
  }
  Object.assign(result, {hasFreeText: reasons.size > 0, lines: result.lines.filter(line => !line.freeText)});
}

// ---- Bands ----

// Stripes for texts that alternate between two times. `shares` has how many `ms` each `value` has lasted.
function stripesOf(shares, time, to) {
  const weights = shares.map(({ms}) => Math.max(ms / (to - time), STRIPE_SHARE_MIN));
  const total = weights.reduce((a, b) => a + b);
  let edge = 0;
  return shares.map(({value}, at) => ({time, to, value, top: edge, bottom: edge += weights[at] / total}));
}

const isFault = text => USUAL_STATES[1].words.includes(text.toLowerCase());

// The bands of a line, in the order of painting. Narrow ones are widened, and then cover others. So they come last,
// and among them the rare states, and finally the faults.
function bandsOf({points, step = 0}) {
  const bands = points.filter(({value}) => value != null).map(point => ({to: point.time, top: 0, bottom: 1, ...point}));
  const totals = new Map();
  for (const {time, to, value} of bands) totals.set(value, (totals.get(value) ?? 0) + to - time);
  const texts = [...totals.keys()].sort((a, b) => isFault(a) - isFault(b) || totals.get(b) - totals.get(a));
  const rankOf = ({time, to, value}) => to - time > NARROW_STEPS * step ? -1 : texts.indexOf(value);
  return bands.sort((a, b) => rankOf(a) - rankOf(b));
}

// ---- Colors ----

// The colors that a text may have, the best first.
function colorsFor(text) {
  const usual = USUAL_STATES.find(({words}) => words.includes(text.toLowerCase()))?.color;
  const hash = [...text].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)) % 65521, 0);
  const rotated = colors => colors.map((_, at) => colors[(hash + at) % colors.length]);
  return (usual ? SHADES.map(shade => shade.map((change, at) => usual[at] + change))
    : [...rotated(STATE_COLORS), ...rotated(SPARE_STATE_COLORS)])
    .map(([hue, saturation, lightness]) => `hsl(${hue} ${saturation}% ${lightness}%)`);
}

// The color of each text of a chart. It depends only on those texts, so it is the same on every screen.
function stateColorsOf(texts) {
  const colors = new Map(), usual = USUAL_STATES.flatMap(({words}) => words);
  const rankOf = text => usual.indexOf(text.toLowerCase());
  for (const text of [...new Set(texts)].sort().sort((a, b) => rankOf(a) - rankOf(b))) {
    const wanted = colorsFor(text), taken = new Set(colors.values());
    colors.set(text, wanted.find(color => !taken.has(color)) ?? wanted[0]);
  }
  return colors;
}
