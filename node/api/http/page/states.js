// states.js - texts that are states, such as RUN and STOP: which fields count, how long each state lasts, its color.
//
// A state is a line with `isText`, so it has the gaps and markers of any line (lines.js), and starts from its last
// change before the range (held.js). A band is {from, to, text}.

// A field with more or longer texts holds messages, for which a legend would be useless.
const STATES_MAX = 20, STATE_LENGTH_MAX = 80;
// How many fields keep the colors of their states.
const STATE_FIELDS_MAX = 200;
// A green FAULT would mislead, so these colors are reserved. A color is [hue, saturation, lightness].
const USUAL_STATES = [[/^(run(ning)?|on|ok|up|good|active|execute|produc(ing|tion))$/i, [140, 48, 60]],
  [/^(fault(ed)?|error|alarm|fail(ed|ure)?|down|bad|critical|abort(ed)?)$/i, [2, 85, 68]],
  [/^(stop(ped)?|warn(ing)?)$/i, [36, 95, 62]], [/^(off|idle|standby|unknown|)$/i, [210, 12, 70]]];
const STATE_COLORS = [[208, 80, 68], [268, 70, 75], [178, 55, 55], [325, 70, 74], [54, 80, 60], [22, 38, 62]];
const SPARE_STATE_COLORS = [230, 80, 295, 190, 15, 160, 45].flatMap(hue => [[hue, 70, 84], [hue, 38, 58]]);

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

// Messages keep an empty line until dropFreeText(), so that held.js does not search for them before the range.
function markFreeText(lines) {
  for (const own of groupsOf(lines.filter(line => line.isText), line => line.title).values()) {
    const freeText = freeTextReason(own);
    if (freeText) own.forEach(line => Object.assign(line, {freeText, points: [], isStepped: false}));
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

// A state lasts until the next row. The last one before a gap or the end would be invisible, so it lasts as long as
// rows are usually apart. A held line already ends at the right time.
function bandsOf(line) {
  const [times, values] = pointsOf(line), rowTimes = line.points.map(point => point.time), known = new Set(rowTimes);
  const usual = line.isHeld ? 0 : quantile(distancesOf(rowTimes).filter(Boolean), 0.5) ?? 0;
  const present = now(), bands = [];
  values.forEach((text, at) => {
    if (text == null) return;
    const from = times[at], last = bands.at(-1);
    const to = known.has(times[at + 1]) ? times[at + 1]
      : Math.min(from + usual, times[at + 2] ?? Math.max(from, present));
    if (last?.text === text && last.to >= from) last.to = to;
    else bands.push({from, to, text});
  });
  return bands;
}

// ---- Colors ----

// For each field, the color of each state that the page has shown.
const stateColors = new Map();

// The text chooses the color, so that it is the same on every screen. If another state has that, it takes the next.
function freeColor(text, taken) {
  const hash = [...text].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)) % 65521, 0);
  const wanted = [...USUAL_STATES.filter(([pattern]) => pattern.test(text)).map(([, color]) => color),
    ...STATE_COLORS.map((_, at) => STATE_COLORS[(hash + at) % STATE_COLORS.length]), ...SPARE_STATE_COLORS]
    .map(([hue, saturation, lightness]) => `hsl(${hue} ${saturation}% ${lightness}%)`);
  return wanted.find(color => !taken.has(color)) ?? wanted[hash % wanted.length];
}

// Gives each lane the `colors` of its field. They are kept, so a state does not change when others come and go.
function colorLanes(lanes) {
  if (stateColors.size > STATE_FIELDS_MAX) stateColors.clear();
  const fields = [...groupsOf(lanes, lane => lane.line.title)].map(([title, own]) => {
    const texts = new Set(own.flatMap(lane => lane.bands.map(band => band.text)));
    const known = stateColors.get(title) ?? new Map(), isFull = new Set([...known.keys(), ...texts]).size > STATES_MAX;
    const colors = new Map([...known].filter(([text]) => !isFull || texts.has(text)));
    stateColors.set(title, colors);
    own.forEach(lane => lane.colors = colors);
    return {texts, colors};
  });
  // The fields of a chart share a legend, so they also avoid each other's colors.
  const inChart = new Map(fields.flatMap(({colors}) => [...colors]));
  for (const {texts, colors} of fields) {
    for (const text of [...texts].sort().filter(text => !colors.has(text))) {
      const shared = inChart.get(text), own = [...colors.values()];
      colors.set(text, shared && !own.includes(shared) ? shared
        : freeColor(text, new Set([...inChart.values(), ...own])));
      inChart.set(text, colors.get(text));
    }
  }
}
