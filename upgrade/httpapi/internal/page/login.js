// Logging in. The login lives in memory. To outlast a reload it is split into two shares: see login_sessions.go.

let login = ''        // the Authorization header, once somebody has logged in here
let wantsLogin = null // the message for the login dialog; null if no login is required
let loggedIn = () => {}
let split = null      // { id, share } of the login
let lapsed = false    // the server has lost its share
let depositedIn = ''  // the boot ID of the process that has the share

const storageKey = 'upgrade login ' + location.pathname
const toBase64 = octets => btoa(String.fromCharCode(...octets))
const fromBase64 = encoded => Uint8Array.from(atob(encoded), c => c.charCodeAt(0))
const random = n => crypto.getRandomValues(new Uint8Array(n))
const xor = (a, b) => a.map((octet, i) => octet ^ b[i])
const askLogin = (method, id, body) => request('login', { method, body, at: '', headers: { 'Upgrade-Login': id },
  signal: AbortSignal.timeout(5000) })

async function logIn() {
  const dialog = $('login')
  if (dialog.open) return
  write($('refused'), wantsLogin || '')
  dialog.returnValue = ''
  dialog.showModal()
  if ($('user').value) $('secret').focus()
  await new Promise(done => { dialog.onclose = done })
  const user = $('user').value, secret = $('secret').value
  $('secret').value = ''
  if (dialog.returnValue !== 'yes') return
  if (!user && /[^ -~]/.test(secret.trim())) {
    wantsLogin = 'This token has invalid characters. For a password, enter the user too.'
    return logIn()
  }
  forgetLogin()
  login = user ? 'Basic ' + toBase64(new TextEncoder().encode(user + ':' + secret)) : 'Bearer ' + secret.trim()
  loggedIn()
}

// deposit sends the server its share. It is repeated while the page is open, because shares expire.
async function deposit() {
  if (!login || wantsLogin !== null) return
  try {
    if (!split) {
      const plain = new TextEncoder().encode(login.padEnd(Math.ceil(login.length / 256) * 256)), pad = random(plain.length)
      const id = toBase64(random(33))
      sessionStorage.setItem(storageKey, JSON.stringify({ id, pad: toBase64(pad) }))
      split = { id, share: toBase64(xor(plain, pad)) }
    }
    await askLogin('POST', split.id, { share: split.share })
  } catch {
    // Storage is disabled, or the server is unreachable. A reload then requires another login.
  }
}

// depositOnce deposits the share with each new process of the server that this page came from.
function depositOnce() {
  const boot = self()?.boot || 'unknown'
  if (server || depositedIn === boot) return
  depositedIn = boot
  deposit()
}

async function restoreLogin() {
  try {
    const { id, pad } = JSON.parse(sessionStorage.getItem(storageKey)), { share } = await (await askLogin('GET', id)).json()
    lapsed = !share
    if (lapsed) return
    login = new TextDecoder().decode(xor(fromBase64(share), fromBase64(pad))).trimEnd()
    split = { id, share }
  } catch {
    // No login was stored.
  }
}

// forgetLogin drops the login and both of its shares.
async function forgetLogin() {
  const id = split?.id
  login = depositedIn = ''
  split = null
  try {
    sessionStorage.removeItem(storageKey)
    if (id) await askLogin('DELETE', id)
  } catch {
    // Either share is of no use without the other.
  }
}

// Logging out does not reload the page, which would fail while the server is down.
$('logout').onclick = () => {
  forgetLogin()
  forgetStatus()
}
setInterval(deposit, 60000)
