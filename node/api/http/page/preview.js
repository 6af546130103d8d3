// preview.js - shows, in the dialog of an alarm, when it would have fired. The node evaluates it, as it would the rule.

// Typing pauses for this long before the node gets a request.
const PREVIEW_DELAY_MS = 250;

// {range, span, chart, chartKey, marks, controller, timer}: `range` is that of the view, which may be a fixed one.
let preview;

function openPreview(range) {
  closePreview();
  preview = {range, marks: []};
  put('preview-range', ...range.last ? [] : [new Option('The chosen time range', '')],
    ...Object.entries(LIVE_RANGES).map(([name, text]) => new Option(text, name, false, name == range.last)));
}

function closePreview() {
  preview?.controller?.abort();
  clearTimeout(preview?.timer);
  preview?.chart?.destroy();
  preview = undefined;
  put('preview-chart');
  put('preview-strip');
}

async function drawPreview(own, source, watched, type) {
  const choice = choiceOfAlarm(watched), {span, chartKey} = own;
  const q = windowsQuery(choice, () => type, true);
  const panel = {...source, kind: 'chart', query: q};
  const result = type != 'string' &&
    await within(PANEL_TIMEOUT_MS, undefined, signal => queryPanel(panel, span, {}, signal)).catch(() => {});
  if (own != preview || own.chartKey != chartKey) return;
  const lines = result && !result.isCut ? result.lines : [];
  own.chart?.destroy();
  own.chart = lines.length ? newChart({label: `Chart of ${watched.field}`, zoom() {}, isPanel: true}) : undefined;
  put('preview-chart', own.chart?.box ?? '');
  own.chart?.show(result, span, {marksOf: () => own.marks});
}

function previewText({series, no_data: noData, truncated, episodes}, {to}) {
  if (noData || !series) return `It would have seen no data${noData ? `: ${noData}` : ''}.`;
  const watched = series > 1 ? ` It watches ${series} series.` : '';
  if (!episodes.length) return `It would not have fired in this time.${watched}`;
  const count = episodes.length == 1 ? 'once' : `${truncated ? 'at least ' : ''}${episodes.length} times`;
  const newest = episodes.reduce((a, b) => b.start_ms > a.start_ms ? b : a), labels = pairsOf(newest.labels);
  const when = `${episodes.length > 1 ? 'last ' : ''}at ${localSecond(newest.start_ms)}`;
  const open = !episodes.some(one => one.end_ms == null) ? ''
    : now() - to < MINUTE ? ' It would be firing now.' : ' It would still be firing at the end.';
  return `It would have fired ${count}${truncated ? '' : `, ${when}${series > 1 && labels ? ` for ${labels}` : ''}`}.` +
    open + watched;
}

async function evaluatePreview(own, alarm, signal) {
  const span = {from: own.span.from, to: Math.min(own.span.to, now())}, limits = own.marks;
  const found = await within(PANEL_TIMEOUT_MS, signal, async signal => (await get('page/alarms/preview',
    {start: span.from, end: span.to}, signal, alarmJson(alarm))).json()).catch(error => ({error}));
  if (signal.aborted) return;
  $('preview').ariaBusy = false;
  if (found.error) return setText($('preview-text'), `There is no preview. ${found.error.message}`);
  const episodes = found.episodes.map(one => ({state: 'firing', from: one.start_ms, to: one.end_ms ?? span.to}));
  setText($('preview-text'), previewText(found, span));
  put('preview-strip', stripOf(episodes, own.span));
  own.marks = [...limits, ...episodes];
  own.chart?.showMarks();
}

// `watched` has the field and the series. Until the form is complete, there is no `alarm`, and `trouble` says why.
function showPreview(source, watched, type, alarm, trouble) {
  const own = preview, last = $('preview-range').value, key = JSON.stringify([watched.field, watched.tags, last]);
  if (key != own.chartKey) {
    Object.assign(own, {chartKey: key, span: spanOf(last ? {last} : own.range)});
    drawPreview(own, source, watched, type);
  }
  own.controller?.abort();
  clearTimeout(own.timer);
  own.marks = isNumber(alarm?.limit) ? [{value: Number(alarm.limit), text: limitText(alarm)}] : [];
  if (alarm?.deadband) {
    const value = Number(alarm.limit) + (alarm.condition == 'above' ? -alarm.deadband : alarm.deadband);
    own.marks.push({value, text: `ends at ${+value.toPrecision(12)}`});
  }
  own.chart?.showMarks();
  put('preview-strip');
  setText($('preview-text'), trouble ?? 'Checking…');
  $('preview').ariaBusy = !!alarm;
  own.controller = new AbortController();
  if (alarm) own.timer = setTimeout(evaluatePreview, PREVIEW_DELAY_MS, own, alarm, own.controller.signal);
}
