// timebar.js - the controls for the time range. There is one bar, which the view that is open borrows.

let onTimeChange;

// `onchange` reads the bar with readRange().
function borrowTimeBar(id, onchange) {
  if ($('time').parentNode != $(id)) $(id).append($('time'));
  onTimeChange = onchange;
}

// Throws an error for the user if the times that were typed are no range.
function readRange() {
  if ($('range').value) return {last: $('range').value};
  const from = parseTime($('from').value), to = parseTime($('to').value);
  if (Number.isNaN(from + to))
    throw Error('The time range is invalid. Write times as 2026-03-31 14:05:00, with days that exist.');
  if (from >= to) throw Error('The time range is empty. Its start must be before its end.');
  return {from, to};
}

function showRange(range) {
  const {from, to} = spanOf(range), seconds = ms => range.last ? ms - ms % SECOND : ms;
  $('range').value = range.last ?? '';
  $('from').value = editableTime(seconds(from));
  $('to').value = editableTime(seconds(to));
  $('fixed').hidden = $('later').disabled = !!range.last;
  put('time-error');
}

function changeRange(change = range => range) {
  try {
    showRange(change(readRange()));
  } catch (error) {
    return put('time-error', error.message);
  }
  onTimeChange();
}

put('range', ...Object.entries(LIVE_RANGES).map(([name, text]) => new Option(text, name)), new Option('Custom', ''));
$('range').onchange = $('from').onchange = $('to').onchange = $('refresh').onchange = () => changeRange();
$('earlier').onclick = () => changeRange(range => stepped(range, -1));
$('later').onclick = () => changeRange(range => stepped(range, 1));
$('zoom-out').onclick = () => changeRange(widened);
