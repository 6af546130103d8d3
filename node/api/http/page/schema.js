// schema.js - the names in the chosen database.

// The page reads up to NAMES_MAX values of a tag, and the tree shows VALUES_MAX of them at a time.
const TABLES_MAX = 5000, NAMES_MAX = 5000, VALUES_MAX = 200;
const NAMES_CACHE_MS = 30000, DATABASES_SEARCHED = 20;

// Requests for names by their arguments, so that typing does not repeat them.
const namesCache = new Map();
let tables = [];

// What Millrace writes for itself goes last, so that the first page shows the user's data.
const isInternal = name => /^(_|ALERTS(_[A-Z_]+)?$|modbus_status$|opcua_servers$)/.test(name);
const internalLast = names => names.sort((a, b) => isInternal(a) - isInternal(b) || compareNames(a, b));

const currentSource = signal => ({db: $('db').value, policy: $('policy').value, signal});

function cachedIn({db, policy}, request, ...args) {
  const key = JSON.stringify([request.name, db, policy, args]), forget = () => namesCache.delete(key);
  if (!namesCache.has(key)) {
    namesCache.set(key, within(NAMES_CACHE_MS, undefined, signal => request({db, policy, signal}, ...args)));
    namesCache.get(key).then(() => setTimeout(forget, NAMES_CACHE_MS), forget);
  }
  return namesCache.get(key);
}

const cached = (request, ...args) => cachedIn(currentSource(), request, ...args);

// Pairs of a name and a type.
const fieldsOf = (table, source = currentSource()) => cachedIn(source, rowsOf, `SHOW FIELD KEYS FROM ${quote(table)}`);
const tagsOf = (table, source = currentSource()) => cachedIn(source, namesOf, `SHOW TAG KEYS FROM ${quote(table)}`);
const tagValuesOf = async (table, tag, limit = VALUES_MAX, source = currentSource()) =>
  (await cachedIn(source, rowsOf, `SHOW TAG VALUES FROM ${quote(table)} WITH KEY = ${quote(tag)} LIMIT ${limit}`))
    .map(row => row[1]).sort(compareNames);

// The result of SHOW TAG VALUES for any number of tables, as {table, tag, value}.
const foundTagValues = async (source, q) => (await influxql(source, q, {}, 10 * NAMES_MAX))[0].series
  .flatMap(({name, values}) => values.map(([tag, value]) => ({table: name, tag, value})));

// A database can be empty, such as one that was made for a rule or a gateway, and would then hide the data of others.
async function firstWithData(databases, signal) {
  const candidates = databases.filter(name => !isInternal(name)).slice(0, DATABASES_SEARCHED);
  for (const db of candidates.length > 1 ? candidates : []) {
    const names = await namesOf({db, signal}, `SHOW MEASUREMENTS LIMIT ${VALUES_MAX}`).catch(() => []);
    signal.throwIfAborted();
    if (!names.every(isInternal)) return db;
  }
  return databases[0] ?? '';
}

// Fills a list of names. It stays as it is if they are the same, since the user may have opened it.
function showNames(id, names, chosen) {
  if (chosen && !names.includes(chosen)) names = [...names, chosen];
  if (!isSame(names, [...$(id).options].map(option => option.value)))
    put(id, ...names.map(name => new Option(name || 'Default', name)));
  if ($(id).value != chosen) $(id).value = chosen;
}

// Lists the databases, and the policies and tables of `db`. An unknown one stays chosen, so its queries say why.
async function loadSchema({db, policy = ''}, signal) {
  const source = {db: '', policy: '', signal}, databases = internalLast(await namesOf(source, 'SHOW DATABASES'));
  source.db = db ?? await firstWithData(databases, signal);
  showNames('db', databases, source.db);
  const exists = databases.includes(source.db);
  const policies = exists ? await namesOf(source, 'SHOW RETENTION POLICIES') : [];
  showNames('policy', ['', ...policies], policy);
  $('policy-label').hidden = policies.length < 2 && !policy;
  tables = exists ? internalLast(await namesOf(source, `SHOW MEASUREMENTS LIMIT ${TABLES_MAX}`)) : [];
}
