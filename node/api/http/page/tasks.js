// tasks.js - the state of what a site does on its own: uplinks and continuous queries.

function showUplinks(status) {
  const uplinks = status.uplinks ?? [];
  const remarks = one => [one.error, one.notice,
    one.refused && `${plural(one.refused.count, 'row')} refused: ${one.refusal}`,
    one.lost &&
      `Unsent rows from ${localTime(one.lost.first_ns / 1e6)} to ${localTime(one.lost.last_ns / 1e6)} expired`];
  const rows = uplinks.map(one => [one.name, one.database, one.target,
    one.state == 'sending' ? one.state : alarm(one.state), one.sender, age(one.lag_s), short(one.backlog_rows),
    one.expires_s == null ? '–' : age(one.expires_s), detail(remarks(one).filter(Boolean).join('; '))]);
  putScrolled('uplinks', !rows.length ? note('This site has no uplink.') : scrollable(table(
    ['uplink', 'database', 'target', 'state', 'sender', 'lag', 'unsent rows', 'expire in', 'remarks'], rows,
    at => at > 4 && at < 8)));
}

// The meta leader runs the continuous queries, and tells the other nodes of this many.
const ROLLUPS_SHARED = 64;

function showRollups({continuous_queries: own, site_continuous_queries: shared}) {
  const queries = own.length ? own : shared;
  const rows = queries.map(one => [one.name, one.database,
    one.complete_ns ? localSecond(one.complete_ns / 1e6) : '…', one.backlog_windows, one.rows,
    detail([one.error, one.rejected_rows && `${plural(one.rejected_rows, 'row')} rejected: ${one.rejection}`]
      .filter(Boolean).join('; '))]);
  $('rollups').parentNode.hidden = !rows.length;
  putScrolled('rollups', scrollable(table(
    ['query', 'database', 'complete until', 'waiting windows', 'rows written', 'remarks'], rows)),
  ...!own.length && shared.length == ROLLUPS_SHARED ? [note('Only the meta leader lists any further queries.')] : []);
}
