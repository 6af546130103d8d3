// session.js - signs in and out. A token lasts for one tab, or for this browser if it must survive a restart.

const tokenOf = () => sessionStorage.token ?? remembered('token');

// A remembered token stays, since nobody is there to enter it again if a display is refused only for a while.
function askForToken() {
  delete sessionStorage.token;
  if (!$('login').hidden) return;
  $('main').hidden = $('views').hidden = true;
  $('login').hidden = false;
  $('leave').hidden = !tokenOf();
  $('token').focus();
}

function showSignedIn() {
  $('main').hidden = $('views').hidden = false;
  $('login').hidden = true;
  $('leave').hidden = !tokenOf();
}

// The form would refuse a token that was pasted with a tab or a no-break space.
$('token').onchange = () => $('token').value = $('token').value.trim();
$('login').onsubmit = () => {
  sessionStorage.token = $('token').value;
  rememberValue('token', $('stay').checked ? sessionStorage.token : '');
  if (remembered('token')) delete sessionStorage.token;
  location.reload();
  return false;
};
// The next user of this browser gets neither the token, nor the queries, nor the names of series.
$('leave').onclick = () => {
  delete sessionStorage.token;
  rememberValue('token', '');
  rememberValue('uploads', '');
  writeHistory([]);
  location.replace(location.pathname);
};
