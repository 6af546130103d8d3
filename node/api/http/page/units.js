// units.js - numbers with the prefixes k, M, G and so on, for axes, legends, tooltips and current values.
//
// A prefix makes a long number readable, but drops its last digits, and those are all that changes in a meter reading.
// So a value keeps as many digits as its line needs. Tables and downloads have no prefixes.

const PREFIXES = ['', 'k', 'M', 'G', 'T', 'P', 'E'], PREFIXED_MIN = 10000;
// Further digits of a computed value are rounding errors.
const DIGITS_MAX = 12;
// Only these units take a prefix. Any other may have one already, as kW does, or never has one, as °C and %.
const BASE_UNIT = /^((B|b|bit|[Bb]ytes?|bits)(\/s)?|[Bb]ps|W|VA|var|V|A|Hz|Pa|N|Ω)$/, METER_UNIT = /^(Wh|VAh|varh|J)$/;

const exponentOf = number => Math.floor(Math.log10(Math.abs(number)));

// Returns [figure, prefix]. The rounding comes first, so that 999,999 becomes 1M and not 1000k.
function withPrefix(value, digits) {
  const near = +value.toPrecision(digits), power = Math.floor(exponentOf(near) / 3);
  return PREFIXES[power] ? [+(near / 1000 ** power).toPrecision(digits), PREFIXES[power]] : [near, ''];
}

// Whether an axis for values from `low` to `high` has prefixes. Close values would all begin with the same digits.
function hasPrefixes(low, high, unit) {
  const isWide = low == high ? Number.isInteger(low) : high - low >= 1000;
  return isWide && Math.max(-low, high) >= PREFIXED_MIN && (!unit || BASE_UNIT.test(unit) || METER_UNIT.test(unit));
}

// The smallest difference that the values of a line must show: a hundredth of its range, or each step of a counter.
function resolutionOf({line: {points}, low, high}) {
  const values = points.map(point => point.value).filter(value => value != null);
  const steps = values.slice(1).map((value, at) => value - values[at]).filter(Boolean);
  return (steps.every(step => step > 0) ? steps : []).reduce((a, b) => Math.min(a, b), (high - low) / 100);
}

// Returns [figure, prefix] for a value of an axis, with at least `digitsMin` digits.
function scaled(value, {isPrefixed}, digitsMin, resolution) {
  const needed = value && resolution ? exponentOf(value) - exponentOf(resolution) + 1 : 0;
  const digits = Math.max(digitsMin, Math.min(needed, DIGITS_MAX)), needsAll = needed > 6 && resolution < 10;
  return isPrefixed && !needsAll && Math.abs(value) >= 1000 ? withPrefix(value, digits) : [rounded(value, digits), ''];
}

const withUnit = ([figure, prefix], unit) => unit ? `${figure} ${prefix}${unit}` : figure + prefix;
// The heading of a panel has its unit, so an axis and a legend repeat it only to attach a prefix, or to tell its line
// from others on the same axis.
const axisText = (parts, {unit, isPrefixed}, own = unit) => withUnit(parts, isPrefixed || !unit ? own : '');

// Returns [figure, prefix] for a current value. It has no line that could tell a counter, an ID or a meter from a size,
// so its unit decides. One that rounds to zero has no sign.
function currentFigure(value, unit, decimals) {
  if (isNumber(value) && BASE_UNIT.test(unit) && Math.abs(Number(value)) >= PREFIXED_MIN) {
    const [figure, prefix] = withPrefix(Number(value), decimals == null ? 4 : 15);
    // The decimals may have been chosen for watts, and must not turn 12,345 W into 12 kW.
    return [decimals == null ? String(figure) : figure.toFixed(Math.max(decimals, 2 - exponentOf(figure))), prefix];
  }
  return [typeof value == 'number' && decimals != null ? value.toFixed(decimals).replace(/^-(?=[0.]+$)/, '')
    : rounded(value, 4), ''];
}
