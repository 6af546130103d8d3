// history.js - the queries that succeeded in this browser, newest first. An entry is {q, language, db, policy, time}.

const HISTORY_MAX = 50;

function readHistory() {
  try {
    return JSON.parse(remembered('history')).filter(entry => typeof entry.q == 'string' && iso(entry.time));
  } catch {
    return [];
  }
}

const writeHistory = entries => rememberValue('history', JSON.stringify(entries.slice(0, HISTORY_MAX)));

function remember({q, language, db, policy}) {
  const others = readHistory().filter(entry => entry.q != q || entry.db != db);
  writeHistory([{q, language, db, policy, time: now()}, ...others]);
}

function showHistory(choose) {
  const entries = readHistory();
  $('history-card').hidden = !entries.length;
  put('history', ...entries.map(({time, ...entry}) =>
    item(() => choose(entry), make('code', {}, entry.q), `${entry.db} · ${localSecond(time)}`)));
}
