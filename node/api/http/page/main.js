// main.js - signs in, switches between the views, and polls the node's status.

const POLL_MS = 2000, POLL_TIMEOUT_MS = 5000, POLLS_PER_QUERY = 5;
// The parts of the health view that come from the status, and those that need a query of their own.
const STATUS_PARTS = [showNodes, showShards, showMoves, showTotals, showMqtt, showUplinks, showRollups,
  showTaskProblems];
const QUERIED_PARTS = [showModbus, showAlerts];

let statusBefore, pollCount = 0;
const problems = new Map();

function showProblems(part, found) {
  problems.set(part, found);
  const all = [...problems.values()].flat();
  put('problem-count', all.length || '');
  // A screen reader speaks each change.
  if ($('problems').textContent != all.join('')) put('problems', ...all.map(text => make('p', {class: 'error'}, text)));
}

function showView() {
  const isHealth = location.hash == '#health';
  $('explore').hidden = isHealth;
  $('health').hidden = !isHealth;
  $('show-explore').ariaCurrent = !isHealth && 'page';
  $('show-health').ariaCurrent = isHealth && 'page';
  if (!isHealth && (!shown || location.hash != addressOf(shown.state))) openAddress();
}

function showState(state, trouble) {
  if ($('state').textContent != state) put('state', state);
  if ($('trouble').textContent != trouble) put('trouble', trouble);
  $('state').className = trouble && 'bad';
}

function showStatus(status) {
  consistency = status.ready ? 'leader' : 'any';
  clockOffset = status.clock.unix_ms - Date.now();
  document.title = `${status.site_name} · node ${status.server} · Millrace`;
  put('who', `site ${status.site_name} · node ${status.server} · ${status.version}`);
  showState(status.state, status.ready_detail);
  for (const part of STATUS_PARTS) showProblems(part, part(status, statusBefore));
  for (const part of pollCount++ % POLLS_PER_QUERY ? [] : QUERIED_PARTS) {
    part(AbortSignal.timeout(POLL_TIMEOUT_MS), status)
      .catch(error => [`A part of this view is out of date: ${error.message}`])
      .then(found => showProblems(part, found));
  }
  $('main').hidden = $('views').hidden = false;
  $('main').className = '';
  $('leave').hidden = !sessionStorage.token;
  if (!statusBefore) (onhashchange = showView)();
  statusBefore = status;
}

async function poll() {
  try {
    const response = await get('page/status', {}, AbortSignal.timeout(POLL_TIMEOUT_MS));
    showStatus({...await response.json(), at: performance.now()});
  } catch (error) {
    if (error.cause == 401 || error.cause == 403) {
      showState('', sessionStorage.token ? error.message : '');
      delete sessionStorage.token;
      $('main').hidden = $('views').hidden = $('leave').hidden = true;
      $('login').hidden = false;
      return $('token').focus();
    }
    showState('unreachable', error.message);
    $('main').className = 'old';
  }
  // A tab that nobody looks at gets no frames, and so sends no requests.
  setTimeout(requestAnimationFrame, POLL_MS, poll);
}

$('show-health').onclick = () => location.hash = 'health';
$('show-explore').onclick = () => location.hash = shown ? addressOf(shown.state) : '';
$('login').onsubmit = () => {
  sessionStorage.token = $('token').value.trim();
  location.reload();
  return false;
};
// The next user of this browser gets neither the token nor the queries.
$('leave').onclick = () => {
  delete sessionStorage.token;
  writeHistory([]);
  location.replace(location.pathname);
};
poll();
