// Polls the status, fails over to other members, and draws the page.

let server = ''      // base URL for requests; '' for the server that this page came from
let home = ''        // the ID of the member that this page came from
let lostSince = 0    // when the outage began; 0 while a server responds
let whyLost = ''
let refusing = false // the server did respond, but with an error
let olderSince = 0   // since when responses have been older than the displayed status
let staleFrom = ''   // the server that sent the last stale status
let polling = new AbortController()

const secondsLost = () => lostSince ? Math.round((Date.now() - lostSince) / 1000) : 0

const refusal = (answer, e) => Object.assign(Error(e?.Messages?.[0] || 'the server answered ' + answer.status + ' ' + answer.statusText
  + (answer.status === 413 ? '; check the upload size limit of the proxy in front of it' : '')),
  { checks: e?.Checks || [], remedy: e?.Remedy, reason: e?.Reason, status: answer.status, stale: e?.stale && e })

// request calls the API, and throws an error if it refuses. body is sent as JSON.
async function request(path, { at = server, headers = {}, body, ...options } = {}) {
  const answer = await fetch(at + path, {
    cache: 'no-store', credentials: at ? 'include' : 'same-origin', body: body && JSON.stringify(body), ...options,
    headers: { ...headers, ...login && { Authorization: login }, ...body && { 'Content-Type': 'application/json' } },
  })
  if (!answer.ok) throw refusal(answer, await answer.json().catch(() => null))
  return answer
}

// others returns the page URLs of the other members, from the addresses in the status.
const others = () => (status?.members || []).filter(m => m.id !== home && /^https?:/.test(m.url) && URL.canParse(m.url))
  .filter(m => location.protocol === 'http:' || m.url.startsWith('https:'))
  .filter(m => m.healthy || status.members.length <= most).slice(0, most)
  .map(m => ({ id: m.id, page: m.url.replace(/\/+$/, '') + location.pathname }))

function drawTop(at) {
  const s = status, r = s?.run, bar = s && progress(at)
  $('hero').dataset.tone = at.tone
  write($('state'), at.head)
  write($('detail'), at.detail || '')
  show($('advice'), at.advice || {}, () => parts(at.advice || {}))
  set($('progress'), 'hidden', !bar)
  if (bar) {
    for (const i of $('bar').children) i.style.width = (100 * (bar[i.className] || 0)).toFixed(2) + '%'
    set($('bar'), 'ariaValueNow', String(Math.round(100 * ((bar.done || 0) + (bar.moving || 0)))))
    write($('count'), bar.count)
    write($('left'), bar.left || '')
  }
  set($('logout'), 'hidden', !login || wantsLogin !== null)
  drawActions(at)
  if (!s) return
  const changing = r && ['staging', 'staged', 'working'].includes(s.status)
  const title = changing ? named(r.from || self()?.version) + ' → ' + named(r.to)
    : list(Object.keys(versions()).sort(byName)) || 'Upgrade'
  write($('title'), title)
  set($('title'), 'title', title)
  write($('product'), s.product)
  write($('source'), wantsLogin !== null ? 'As of ' + clock(s.observed_at) : lostSince ? 'No connection for ' + span(secondsLost())
    : 'Connected to ' + s.observed_by + (server && s.observed_by !== home ? ', while ' + home + ' is unreachable' : ''))
  set(document, 'title', ({ bad: '✕ ', waits: '! ', good: '✓ ' }[at.tone] || '') + at.head + ' – ' + s.product)
}

function draw() {
  const at = situation(), all = status ? notices(at) : []
  drawTop(at)
  if (!status) return
  show($('notices'), all, () => all.map(notice))
  drawCanary()
  drawMembers()
  set($('cards'), 'hidden', false)
  drawRelease()
  drawHistory()
  drawTranscript()
  withdrawQuestion()
  showPlanOfUpload()
}

// poll returns the next status and its ETag; the status is null if nothing has changed. The ETag does not cover the
// members' health, so the status is read in full after a wait without changes.
async function poll(tag) {
  polling = new AbortController()
  const wait = status && downloading() ? 1 : status?.status === 'working' || status?.status === 'staging' ? 5 : 15
  // New connections to a restarting member block, so fail over sooner.
  const patience = status && self() && leaves(self()) ? 3 : 8
  try {
    const answer = await request('status?view=2', {
      headers: tag ? { 'If-None-Match': tag, Prefer: 'wait=' + wait } : {},
      signal: AbortSignal.any([polling.signal, AbortSignal.timeout((tag ? wait + 8 : patience) * 1000)]),
    })
    return [await answer.json(), answer.headers.get('ETag') || '']
  } catch (e) {
    if (e.status === 304 || e.status === 429 && tag) return [null, ''] // 429: too many wait, so ask again after a pause
    throw e
  }
}

// take makes s the status, and reports whether the record has changed.
function take(s) {
  if (server && s.product !== status?.product) throw Error('another product answers there')
  // Ignore the outdated status of a lagging member, unless nothing newer arrives for ten seconds.
  if (status && s.revision < status.revision && Date.now() - (olderSince ||= Date.now()) < 10000) return false
  const newer = !status || s.revision !== status.revision
  if (status && s.status !== status.status && ['working', 'finished'].includes(s.status) && !busy) $('answer').replaceChildren()
  olderSince = 0
  status = s
  clockOffset = Date.now() - Date.parse(s.observed_at)
  if (!server) home = s.observed_by
  return newer
}

// noteFailure records the failed poll e. A member without a quorum sends what it knows with its refusal. The page shows
// that while it tries the others, which may still have a quorum.
function noteFailure(e) {
  if (e.stale && (!server || e.stale.product === status?.product)) {
    olderSince = 1 // the cause of the outage matters more than the newest revision
    take(e.stale)
    staleFrom = server
    lostSince = 0
    wantsLogin = null
    return
  }
  if (status?.stale && !lostSince && server !== staleFrom) return
  if (!lostSince || !server) { // keep the original cause, not other members' errors
    refusing = !!e.status
    whyLost = e.status ? e.message : e.name === 'TimeoutError' ? 'the request timed out' : 'there is no connection'
  }
  lostSince ||= Date.now()
}

// returnHome switches back to the member that this page came from, once it responds again.
async function returnHome() {
  if (!server || document.hidden || !status.members.some(m => m.id === home && m.healthy && !away(m))) return
  const answer = await request('status?view=2', { at: '', method: 'HEAD', signal: AbortSignal.timeout(2000) }).catch(() => null)
  if (!answer || !server) return
  server = ''
  polling.abort()
}

async function follow() {
  let tag = '', rounds = 0
  await restoreLogin()
  for (;;) {
    while (document.hidden) await new Promise(shown => document.addEventListener('visibilitychange', shown, { once: true }))
    const asked = Date.now()
    let newer
    try {
      const [s, next] = await poll(lostSince ? '' : tag)
      newer = s && take(s)
      tag = next
    } catch (e) {
      tag = ''
      if (polling.signal.aborted) continue
      if (e.status === 401 && !server) {
        wantsLogin = login ? sentence(e.message)
          : lapsed ? 'The server has restarted, or the page was closed for too long. Log in again.' : ''
        lapsed = false
        forgetLogin()
        draw()
        await new Promise(done => { loggedIn = done, logIn() })
        continue
      }
      if (e.status === 403 && !server) wantsLogin = null
      noteFailure(e)
      const all = ['', ...others().map(o => o.page)]
      server = all[(all.indexOf(server) + 1) % all.length]
      draw()
      if (!server) await sleep(Math.min(5000, 250 * 2 ** rounds++))
      continue
    }
    lostSince = rounds = 0
    wantsLogin = null
    draw()
    depositOnce()
    // A server that is about to restart responds immediately, and waits for clients to disconnect.
    if (!newer && Date.now() - asked < 500) await sleep(1000)
    else if (status.members.length > 100) await sleep(status.members.length / 5) // responses are large
  }
}

document.addEventListener('visibilitychange', () => document.hidden && polling.abort())
setInterval(() => document.hidden || draw(), 1000)
setInterval(returnHome, 3000)
follow()
