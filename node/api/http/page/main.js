// main.js - switches between the views, and polls the node's status.
//
// A view has open(), which is called again when its address or the zone changes. It may have close(), and tick(), which
// is called every second while it is visible.

const POLL_MS = 2000, POLL_TIMEOUT_MS = 5000, POLLS_PER_QUERY = 5, REFUSED_POLL_MS = 10000;
const VIEWS = {explore: exploreView, dashboards: dashboardsView, dashboard: dashboardView, devices: devicesView,
  alerts: alertsView, fleet: fleetView, health: {open() {}}};
// The parts of the health view that come from the status, and those that need a query of their own. Each may return
// lines for the top of that view.
const STATUS_PARTS = [showNodes, showShards, showMoves, showTotals, showMqtt, showUplinks, showRollups, problemsOf];
const QUERIED_PARTS = [showModbus, findFiringAlerts, askMayAcknowledge];

let statusBefore, firstVersion, openView, pollCount = 0;
// Why the last poll has failed, or ''; and whether the node now runs another release than this page is from.
let linkTrouble = '', isUpgraded = false;
const problems = new Map();

function showProblems(part, found = []) {
  problems.set(part, found.map(one => one.text ? one : {text: one, style: 'error'}));
  const all = [...problems.values()].flat();
  put('problem-count', all.filter(one => !one.acknowledged).length || '');
  const lines = all.map(({text, style, action = ''}) => make('p', {class: style}, text, ' ', action));
  // A screen reader speaks each change.
  if ($('problems').textContent != lines.map(line => line.textContent).join('')) putScrolled('problems', ...lines);
}

function showView() {
  const entries = addressEntries(), [first] = Object.keys(entries);
  const name = entries.dashboard ? 'dashboard'
    : Object.hasOwn(VIEWS, first) && first != 'dashboard' ? first : 'explore';
  if (name != openView) VIEWS[openView]?.close?.();
  openView = name;
  for (const id of Object.keys(VIEWS)) $(id).hidden = id != name;
  for (const tab of $('views').children) tab.ariaCurrent = tab.id.startsWith('show-' + name) && 'page';
  setZone(entries.zone ?? remembered('zone'));
  VIEWS[name].open();
}

function tick() {
  if (openView && !document.hidden && !$('main').hidden) VIEWS[openView].tick?.();
}

function showState(state, trouble) {
  setText($('state'), state);
  setText($('trouble'), trouble);
  $('state').className = trouble && 'bad';
}

function showStatus(status) {
  consistency = status.ready ? 'leader' : 'any';
  isUpgraded = status.version != (firstVersion ??= status.version);
  document.title = `${status.site_name} · node ${status.server} · Millrace`;
  put('who', `site ${status.site_name} · node ${status.server} · ${status.version}`);
  showState(status.state, status.ready_detail);
  $('show-fleet').hidden = !status.is_center;
  for (const part of STATUS_PARTS) {
    // The status of a later release may have another form, which must not keep a display from reloading.
    try {
      showProblems(part, part(status, statusBefore));
    } catch (error) {
      showProblems(part, [`A part of this view is out of date. Reload the page. (${error.message})`]);
    }
  }
  for (const part of pollCount++ % POLLS_PER_QUERY ? [] : isWall() ? [findFiringAlerts] : QUERIED_PARTS) {
    within(POLL_TIMEOUT_MS, undefined, signal => part(signal, status))
      .catch(error => [`A part of this view is out of date: ${error.message}`])
      .then(found => showProblems(part, found));
  }
  showSignedIn();
  $('main').className = linkTrouble = '';
  statusBefore = status;
  if (!openView) (onhashchange = showView)();
}

async function poll() {
  let pause = POLL_MS;
  try {
    showStatus(await readStatus());
  } catch (error) {
    const isRefused = error.cause == 401 || error.cause == 403;
    linkTrouble = error.message;
    showState(isRefused ? '' : 'unreachable', isRefused && !tokenOf() ? '' : linkTrouble);
    $('main').className = 'old';
    if (isRefused) {
      askForToken();
      pause = REFUSED_POLL_MS;
      if (!tokenOf()) return;
    }
  }
  // A tab that nobody looks at gets no frames, and so sends no requests.
  setTimeout(requestAnimationFrame, pause, poll);
}

for (const name of ['dashboards', 'devices', 'alerts', 'fleet', 'health'])
  $('show-' + name).onclick = () => location.hash = name;
$('show-explore').onclick = () => location.hash = shown?.state.q ? addressOf(shown.state) : '';
$('zone').onchange = () => {
  rememberValue('zone', $('zone').value);
  if (addressEntries().zone) location.hash = addressFrom({...addressEntries(), zone: $('zone').value});
  else if (openView) showView();
};
setInterval(tick, SECOND);
document.addEventListener('visibilitychange', tick);
poll();
