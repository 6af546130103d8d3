// tasks.js - the health of what a site does on its own: uplinks, continuous queries and rules.

const DAY_S = 86400;

function problemsOfUplink({name, state, error, expires_s, backlog_rows, deletes_skipped}) {
  return [
    state == 'no sender' && 'has no sender. Start millrace-gateway.',
    state == 'failing' && `is failing: ${error}`,
    state != 'sending' && backlog_rows && expires_s != null && expires_s < DAY_S &&
      `has unsent rows that retention removes in ${age(expires_s)}.`,
    deletes_skipped && 'has skipped deletes. Run millrace uplink verify --repair --exact.',
  ].filter(Boolean).map(text => `Uplink ${name} ${text}`);
}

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
  return uplinks.flatMap(problemsOfUplink);
}

// Only the meta leader runs continuous queries, and so only its status has them.
function showRollups(status) {
  const queries = status.continuous_queries ?? [];
  const rows = queries.map(one => [one.name, one.database,
    one.complete_ns ? localSecond(one.complete_ns / 1e6) : '…', one.backlog_windows, one.rows,
    detail([one.error, one.rejected_rows && `${plural(one.rejected_rows, 'row')} rejected: ${one.rejection}`]
      .filter(Boolean).join('; '))]);
  $('rollups').parentNode.hidden = !rows.length;
  putScrolled('rollups', scrollable(table(
    ['query', 'database', 'complete until', 'waiting windows', 'rows written', 'remarks'], rows)));
  return [];
}

const TASK_PROBLEMS = {
    rule : ({count}) => `Evaluation fails for ${plural(count, 'rule')}`,
    rule_warning : ({count}) => `Evaluation has warnings for ${plural(count, 'rule')}`,
    slow_rule_group : ({count}) => `Evaluation is late for ${plural(count, 'rule group')}`,
    rule_file : ({server}) => `Node ${server} has not loaded all rule files`,
    otlp : ({server}) => `Node ${server} has lost OpenTelemetry metrics`,
    size_limit : ({database}) => `Future rows fill the size limit of ${database}`,
    alertmanager : ({name}) => `Alerts are not sent to ${name}`,
    webhook : ({name}) => `Alerts are not delivered to webhook ${name}`,
    webhook_lost : ({name, count}) => `Webhook ${name} has lost ${plural(count, 'notification')}`,
    scrape : ({name}) => `Scrape job ${name} has a problem`,
    opcua : ({name}) => `OPC UA server ${name} has a problem`,
    gateway : ({name}) => `Gateway ${name} has a problem`,
    monitoring : () => 'The site is not monitored',
    continuous_query : ({name}) => `Continuous query ${name} fails`,
    continuous_query_rows : ({name, count}) =>
        `Continuous query ${name} had ${plural(count, 'row')} rejected`,
    continuous_query_notice : ({name}) => `Continuous query ${name}`,
};

// Every node has the problems of all nodes. One of a later release may report other kinds.
const showTaskProblems = status =>
  status.task_problems.map(one => `${TASK_PROBLEMS[one.kind]?.(one) ?? one.kind}: ${one.error}`);
