// health.js - the health of the site's nodes and shards, from this node's status.

const alarm = text => make('b', {class: 'bad'}, text);
const detail = text => make('div', {class: 'detail'}, text);
const plural = (count, noun) => `${count} ${noun}${count == 1 ? '' : 's'}`;

// The node hides the texts of a problem that can quote rows, paths or names, but every reader may know its kind.
const HIDDEN_TEXT = /^\(only (admins.*) can see this\)$/;
const KIND_TEXTS = {settings: 'some are not in effect', limit: 'it is nearly or fully used',
  recovery: 'the site was restored from a backup', flow_stopped: 'it has stopped', flow_loss: 'it has lost data',
  flow_warning: 'it needs attention', backup: 'it has failed', token: 'one that is in use expires soon, or has expired',
  site_silent: 'it has lost contact'};

function problemText({kind, subject, part, cause}) {
  const [, who] = HIDDEN_TEXT.exec(cause) ?? [];
  return who ? `${subject}: ${KIND_TEXTS[kind] ?? kind}. Only ${who} can see the details`
    : inZone([subject, part, cause].filter(Boolean).join(': '));
}

// It is undefined until the node has said so.
let mayAcknowledge;
// The node may first wait for a leader.
const ACKNOWLEDGE_TIMEOUT_MS = 20000;

async function askMayAcknowledge(signal) {
  mayAcknowledge ??= (await (await get('page/problems', {}, signal)).json()).may_acknowledge;
}

function acknowledgeQuestion({kind, subject}) {
  if (kind == 'flow_loss') return `Acknowledge the loss of ${subject}? It then leaves the list for good.`;
  return kind == 'recovery' && subject == 'restored site' && 'Confirm that this site replaces the original? It then ' +
    "contacts that site's brokers, receivers and devices. This cannot be undone, so never do it in a rehearsal.";
}

// After a success, the button stays disabled until a status has the change.
async function acknowledge(problem, undo, target) {
  const question = !undo && acknowledgeQuestion(problem);
  if (question && !confirm(question)) return;
  target.disabled = true;
  put('problems-error');
  try {
    await within(ACKNOWLEDGE_TIMEOUT_MS, undefined,
      signal => get('page/problems', {id: problem.id, ...undo && {undo}}, signal, ''));
  } catch (error) {
    put('problems-error', `The problem ${problem.id} may be unchanged: ${error.message}`);
    target.disabled = false;
  }
}

const acknowledgeAction = (problem, undo) => mayAcknowledge
  ? button(undo ? 'Undo' : 'Acknowledge', ({target}) => acknowledge(problem, undo, target),
    {class: 'small', 'data-id': problem.id})
  : undo || mayAcknowledge == null ? '' : make('code', {}, `sudo millrace acknowledge ${problem.id}`);

// The node decides what is a problem. Acknowledged ones are shown, but not counted.
const problemsOf = status => status.problems.map(({remedy, severity, acknowledged, ...one}) => ({
  action: acknowledgeAction(one, acknowledged),
  text: `${problemText(one)}.${HIDDEN_TEXT.test(remedy) ? '' : ` Remedy: ${inZone(remedy)}.`} (${[
    acknowledged ? 'acknowledged' : severity, one.database && `database ${one.database}`,
    one.count > 1 && `count ${one.count}`, `since ${localSecond(one.since_unix_s * 1000)}`, `ID ${one.id}`,
  ].filter(Boolean).join(', ')})`,
  style: acknowledged ? 'notice' : severity == 'warning' ? 'notice warn' : 'error', acknowledged}));

function showNodes(status) {
  const rows = status.nodes.map(node => {
    const member = status.site?.nodes.find(one => one.id == node.server) ?? {replicas: status.shards.length};
    const state = /dead|leaving/.test(member.state) ? member.state : node.up ? 'up'
      : status.problems.some(one => one.kind == 'node_down' && one.server == node.server) ? 'down' : 'unreachable';
    return [node.server, `${node.host}:${node.http_port}`, member.zone,
      !node.up ? alarm(state) : state == 'up' && node.server == status.server ? 'this node' : state,
      member.arbiter ? 'arbiter' : member.replicas, status.shards.filter(shard => shard.leader == node.server).length,
      node.up && member.disk_total_bytes ? bytes(member.disk_free_bytes) : '–'];
  });
  put('nodes', table(['node', 'address', 'zone', 'state', 'replicas', 'leads', 'disk free'], rows, at => at > 3));
}

// A node that restarts counts anew, and a replica that has just arrived brings all its rows.
function rateOf(status, before, shard, what) {
  const earlier = before?.uptime_s <= status.uptime_s && before.shards[shard.shard];
  return earlier?.hosted ? Math.max(0, shard[what] - earlier[what]) * 1000 / (status.at - before.at) : 0;
}

function showShards(status, before) {
  const rows = status.shards.map(shard => [
    shard.shard, shard.leader || alarm('none'),
    (status.site?.shards[shard.shard].voters ?? status.nodes.map(node => node.server)).join(' '),
    ...shard.hosted ? [short(shard.series), before ? short(rateOf(status, before, shard, 'rows')) : '…', shard.behind]
      : ['–', '–', '–']]);
  put('shards', table(['shard', 'leader', 'replicas', 'series', 'rows/s', 'behind'], rows, at => at > 2));
}

function showMoves({site}) {
  $('placement').hidden = !site || site.settled;
  put('waits', site?.waits_for ?? '');
  put('moves', ...site?.moves.length ? [table(['shard', 'from', 'to', 'progress', 'copied'], site.moves.map(move => [
    move.shard, move.from || '', move.to || '',
    make('progress', move.bytes ? {max: move.bytes, value: move.copied_bytes} : {}),
    `${bytes(move.copied_bytes)} of ${bytes(move.bytes)}`]), at => at > 3)] : []);
}

// The days until this node's disk is full, at the rate of the last day. It is undefined while that is being measured.
const diskDays = ({free_bytes: free, growth_bytes_per_day: growth}) =>
  growth == null ? undefined : growth > 0 ? free / growth : Infinity;
const diskLasts = days => days == null ? '…' : days == Infinity ? '∞' : days > 3650 ? '10+ years'
  : days > 730 ? `${Math.round(days / 365)} years` : age(days * 86400);

function showTotals(status, before) {
  const sum = of => status.shards.reduce((total, shard) => total + of(shard), 0);
  const rate = what => sum(shard => rateOf(status, before, shard, what));
  // A node counts only the shards that it stores.
  const budget = status.write_budget, here = status.shards.every(shard => shard.hosted) ? '' : ' here';
  const days = diskDays(status.disk);
  put('rates', ...Object.entries({
    ['Points/s' + here]: short(before ? rate('points') : status.points_per_s),
    ['Rows/s' + here]: before ? short(rate('rows')) : '…',
    ['Series' + here]: short(sum(shard => shard.series)),
    ['Stored' + here]: bytes(sum(shard => shard.segment_bytes + shard.head_bytes)),
    ...status.disk.free_bytes != null && {'Disk free': bytes(status.disk.free_bytes), 'Disk lasts': diskLasts(days)},
    Memory: bytes(status.memory_bytes),
    'Written/day': status.disk.written_bytes_per_day ? bytes(status.disk.written_bytes_per_day) : '…',
    ...budget.bytes_per_day && {
      'Write budget': budget.paced ? `paced, ${budget.interval_ms} ms` : `${bytes(budget.left_bytes)} left`},
    'Nodes up': `${status.nodes.filter(node => node.up).length} of ${status.nodes.length}`,
  }).map(([name, value]) => make('div', {class: 'card'}, make('dt', {}, name), make('dd', {}, value))));
}
