// webhooks.js - lets an admin add, change, test and remove webhooks, at the end of the Alerts view.
//
// The node never returns a URL or a credential. So their fields start empty, which keeps what is stored. Once one is
// entered, the node needs all of them.

// The node ends a test after 8 s, and may first wait for a leader.
const WEBHOOK_TIMEOUT_MS = 20000;
const WEBHOOK_FORMATS = {ntfy: 'ntfy, or plain text', teams: 'Microsoft Teams',
  alertmanager: 'JSON, as from Alertmanager (Node-RED)'};
const WEBHOOK_LOGINS = {none: 'None', token: 'Bearer token', basic: 'User and password'};
const WEBHOOK_SECRETS = {url: Object.keys(WEBHOOK_LOGINS), token: ['token'], user: ['basic'], password: ['basic']};

// The result of the last test of each webhook, by its name: {style, text}. It has no style while the test runs.
const webhookTests = new Map();
// {stored, at, isRefused}: the documents that were last read, and when that read ended. It has no `at` during a read.
let webhookList = {};
// What is shown: each webhook with its `problems`, and the entries of `webhookTests`.
let shownWebhooks = [], shownTests;

const callWebhooks = (parameters, body) => within(WEBHOOK_TIMEOUT_MS, undefined,
  async signal => (await get('page/webhooks', parameters, signal, body)).json());

// ---- The elements ----

const webhookChoice = (text, name, choices) => make('label', {}, text,
  make('select', {name}, ...Object.entries(choices).map(([value, title]) => new Option(title, value))));
const webhookInput = (text, name, attributes) => make('label', {}, text,
  make('input', {name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes}));

$('alerts').append(make('section', {id: 'webhooks', class: 'card', hidden: ''},
  make('div', {class: 'bar title'}, make('h2', {}, 'Webhooks'),
    make('div', {class: 'actions'}, button('Add webhook', () => editWebhook(), {id: 'add-webhook'}))),
  make('p', {id: 'webhooks-error', class: 'error', role: 'alert'}),
  make('div', {id: 'webhook-list'})));
$('webhooks').style.marginTop = '12px';

document.body.append(make('dialog', {id: 'webhook-dialog', class: 'card', 'aria-labelledby': 'webhook-heading'},
  make('form', {id: 'webhook-form'},
    make('h2', {id: 'webhook-heading'}),
    webhookInput('Name', 'name', {required: '', maxlength: 64, pattern: '[A-Za-z0-9][A-Za-z0-9._\\-]*',
      title: 'Letters, digits, dots, hyphens and underscores', placeholder: 'phone'}),
    webhookChoice('Format', 'format', WEBHOOK_FORMATS),
    webhookInput('URL', 'url', {type: 'url'}),
    webhookChoice('Authentication', 'login', WEBHOOK_LOGINS),
    webhookInput('Token', 'token'),
    webhookInput('User', 'user'),
    webhookInput('Password', 'password'),
    make('label', {class: 'check'}, make('input', {type: 'checkbox', name: 'resolved'}),
      'Also notify when an alert is resolved'),
    note('It gets the alerts of all databases. The URL and the credentials are stored encrypted, and never shown.'),
    make('p', {class: 'error', role: 'alert'}),
    make('div', {class: 'actions'}, make('button', {type: 'button', class: 'cancel'}, 'Cancel'),
      make('button', {class: 'primary'}, 'Save')))));

// A browser would offer to save a field of the type password, and fill it in with the token of the sign-in form.
for (const key of ['token', 'password']) $('webhook-form').elements[key].style.webkitTextSecurity = 'disc';

// What was typed must not stay in the page.
$('webhook-dialog').onclose = () => $('webhook-dialog').open || $('webhook-form').reset();

// ---- Changes and tests ----

// The list is read again in any case, so that the next attempt after a conflict has the newest version.
async function changeWebhook(parameters, body) {
  try {
    await callWebhooks(parameters, body);
    webhookTests.delete(parameters.name);
  } catch (error) {
    throw error.cause == 409 && parameters.base ? Error(CONFLICT) : error;
  } finally {
    reloadAlerts();
    await showWebhooks();
  }
}

// Without a webhook, it adds one.
function editWebhook(webhook) {
  const form = $('webhook-form').elements;
  const showSecrets = () => {
    const used = Object.keys(WEBHOOK_SECRETS).filter(key => WEBHOOK_SECRETS[key].includes(form.login.value));
    const areKept = used.every(key => WEBHOOK_SECRETS[key].includes(webhook?.login) && !form[key].value);
    for (const key of Object.keys(WEBHOOK_SECRETS)) {
      form[key].parentNode.hidden = form[key].disabled = !used.includes(key);
      form[key].required = !areKept;
      form[key].placeholder = areKept ? 'Unchanged' : key == 'url' ? 'https://' : '';
      form[key].oninput = showSecrets;
    }
  };
  $('webhook-form').reset();
  put('webhook-heading', webhook ? 'Change webhook' : 'Add webhook');
  form.name.value = webhook?.name ?? '';
  form.name.disabled = !!webhook;
  form.format.value = webhook?.format ?? 'ntfy';
  form.login.value = webhook?.login ?? 'none';
  form.resolved.checked = webhook?.send_resolved ?? true;
  (form.login.onchange = showSecrets)();
  openDialog('webhook-dialog', async () => {
    // The node would let a stored webhook replace a file of the same name.
    if (!webhook && shownWebhooks.some(({name}) => name == form.name.value))
      throw Error('A webhook of this name exists; choose another name.');
    const secrets = Object.keys(WEBHOOK_SECRETS).filter(key => !form[key].disabled)
      .map(key => [key, key == 'password' ? form[key].value : form[key].value.trim()]);
    await changeWebhook({name: form.name.value, base: webhook?.version ?? 0}, JSON.stringify({format: form.format.value,
      login: form.login.value, send_resolved: form.resolved.checked, ...Object.fromEntries(secrets)}));
  });
}

async function removeWebhook({name, version}) {
  if (!confirm(`Remove the webhook ${name}? Notifications that still wait for it are discarded.`)) return;
  await changeWebhook({name, base: version, drop: true}, '').catch(error => put('webhooks-error', error.message));
}

async function testWebhook(name) {
  if (webhookTests.has(name) && !webhookTests.get(name).style) return;
  webhookTests.set(name, {text: 'Sending a test alert…'});
  drawWebhooks();
  webhookTests.set(name, await callWebhooks({name, test: true}, '').then(({delivered, status, error}) => delivered
    ? {style: 'good', text: `Delivered, with HTTP status ${status}.`} : {style: 'bad', text: `Not delivered: ${error}`},
  ({message}) => ({style: 'bad', text: `The test has no result: ${message}`})));
  drawWebhooks();
}

// ---- The list ----

// The status lags, so it may still have a webhook that was stored and is now removed.
const onceStored = new Set();

// The stored webhooks and those from files, each with the problems that the site lists for it.
function listedWebhooks() {
  const files = (statusBefore.rules?.webhooks ?? []).filter(({name}) => !onceStored.has(name));
  return [...webhookList.stored, ...files.map(({name}) => ({name}))].map(webhook => ({...webhook,
    problems: statusBefore.problems.filter(one => one.subject == `webhook ${webhook.name}`)
      .map(({kind, count, cause}) => ({kind, count, cause}))}));
}

const webhookState = problems => make('div', {class: 'state'}, ...!problems.length ? [badge('plain', 'no backlog')]
  : problems.map(({kind, count, cause}) => make('div', {class: 'detail'},
    badge('bad', kind == 'flow_loss' ? `${count} lost` : count ? `${count} waiting` : 'failing'), ' ', cause)));

// Only the form's own documents can be changed here, and a file of the nodes can only be tested.
function webhookRow(webhook) {
  const {name, format, version, problems} = webhook, {style = '', text = ''} = webhookTests.get(name) ?? {};
  const action = (title, onclick) => button(title, onclick, {class: 'small', 'aria-label': `${title} ${name}`});
  return [name, WEBHOOK_FORMATS[format] ?? (version ? 'Its own, from millrace config' : 'A file on the nodes'),
    webhookState(problems), make('div', {class: 'detail ' + style, role: 'status'}, text),
    make('div', {}, action('Test', () => testWebhook(name)),
      ...WEBHOOK_FORMATS[format] ? [' ', action('Change', () => editWebhook(webhook))] : [],
      ...version ? [' ', action('Remove', () => removeWebhook(webhook))] : [])];
}

function drawWebhooks() {
  const listed = listedWebhooks();
  const stateIn = (list, name) => list.filter(one => one.name == name).map(one => [one.version, !one.problems.length]);
  // A result is outdated once its webhook has changed, or has begun or ceased to fail.
  for (const [name, {style}] of webhookTests)
    if (style && !isSame(stateIn(listed, name), stateIn(shownWebhooks, name))) webhookTests.delete(name);
  // A click would be lost if its button were replaced.
  if (isSame([listed, [...webhookTests]], [shownWebhooks, shownTests])) return;
  [shownWebhooks, shownTests] = [listed, [...webhookTests]];
  putScrolled('webhook-list', listed.length
    ? cardTable(['name', 'format', 'state', 'test', 'actions'], listed.map(webhookRow))
    : note('There are no webhooks. Add one to get each alert on a phone, in Teams or in Node-RED.'));
}

async function showWebhooks() {
  const own = webhookList = {stored: webhookList.stored};
  const {webhooks, error} = await callWebhooks({}).catch(error => ({error}));
  // A slow response must not replace a newer one.
  if (own != webhookList) return;
  const isRefused = error?.cause == 403;
  Object.assign(own, {at: moment(), isRefused});
  // On a site without authentication, the message names the alternatives. Other users have no use for this card.
  $('webhooks').hidden = isRefused && !error.message.includes('access.required');
  $('add-webhook').hidden = $('webhook-list').hidden = isRefused;
  $('webhooks-error').className = isRefused ? 'notice' : 'error';
  put('webhooks-error', error ? error.message.replace(/^./, first => first.toUpperCase()) + '.' : '');
  if (error) return;
  for (const {name} of webhooks) onceStored.add(name);
  own.stored = webhooks;
  drawWebhooks();
}

// Called every second. Each refusal would be recorded in the audit trail, so it is not repeated.
function followWebhooks() {
  if (webhookList.isRefused) return;
  if (webhookList.at && since(webhookList.at) > ALERTS_REFRESH_MS) showWebhooks();
  if (webhookList.stored) drawWebhooks();
}
