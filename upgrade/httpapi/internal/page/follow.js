// Polls the status, fails over to other members, and draws the page.

let server = ''      // base URL for requests; '' for the server that this page came from
let home = ''        // the ID of the member that this page came from
let lostSince = 0    // when the outage began; 0 while a server responds
let whyLost = ''
let refusing = false // the server did respond, but with an error
let olderSince = 0   // since when responses have been older than the displayed status
let source = ''      // the server that sent the displayed status
let confirmedAt = 0  // when a server last sent or confirmed that status
let readAt = 0       // when it was last read in full
let readTook = 0     // how long that took, in seconds
const noConnection = new Set() // the servers that have not responded during this outage
let refusedLogin = ''          // the login that another member has refused last
let polling = new AbortController()

const secondsLost = () => lostSince ? Math.round((Date.now() - lostSince) / 1000) : 0

const secondsOld = () => (Date.now() - confirmedAt) / 1000

// interval returns how many seconds a poll waits for a change. Each poll looks at the members' health again.
const interval = () => downloading() ? 1 : Math.min(15, 2 + Math.floor(status.members.length / 250))

// patience returns how many seconds a response may take beyond that, before the page tries another member.
function patience() {
  if (status && self() && leaves(self())) return 3 // new connections to a restarting member block
  return !status || lostSince ? 8 : Math.max(4, 2 * readTook)
}

// outdated reports whether a response should have arrived by now.
const outdated = () => !lostSince && !status.stale && secondsOld() > interval() + Math.max(3, 2 * readTook)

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
  show($('advice'), at.advice || [], () => (at.advice || []).flatMap(parts))
  set($('progress'), 'hidden', !bar)
  if (bar) {
    for (const i of $('bar').children) i.style.width = (100 * (bar[i.className] || 0)).toFixed(2) + '%'
    set($('bar'), 'ariaValueNow', String(Math.round(100 * ((bar.done || 0) + (bar.moving || 0)))))
    write($('count'), bar.count)
    write($('left'), bar.left || '')
  }
  set($('logout'), 'hidden', !login || wantsLogin !== null)
  drawActions()
  document.body.classList.toggle('outdated', !!s && (wantsLogin !== null || !!lostSince || outdated()))
  if (!s) return
  const changing = r && ['staging', 'staged', 'working'].includes(s.status)
  const title = changing ? named(r.from || self()?.version) + ' → ' + named(r.to)
    : list(Object.keys(versions()).sort(byName)) || 'Upgrade'
  write($('title'), title)
  set($('title'), 'title', title)
  write($('product'), s.product)
  write($('source'), wantsLogin !== null ? 'As of ' + clock(s.observed_at) : lostSince ? 'No connection for ' + span(secondsLost())
    : outdated() ? 'No response for ' + span(secondsOld()) : 'Connected to ' + s.observed_by + (server && s.observed_by !== home && !homeIsUp() ? ', while ' + home + ' is unreachable' : ''))
  const sign = { bad: '✕ ', waits: '! ', good: '✓ ' }[at.tone] || ''
  // A hidden tab does not poll, so its title must claim nothing about the present.
  set(document, 'title', (document.hidden ? 'Not updated since ' + clock(confirmedAt) : sign + at.head) + ' – ' + s.product)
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
  showAwaitedPlan()
}

// forgetStatus removes all that the servers have sent, and begins again with the page's own.
function forgetStatus() {
  upload?.abort()
  status = runs = awaited = wantsLogin = null
  server = ''
  lostSince = 0
  releases = []
  for (const path in fetched) delete fetched[path]
  for (const id of ['answer', 'notices', 'evidence', 'zones', 'legend', 'members', 'release', 'history', 'log', 'source', 'means']) {
    $(id).replaceChildren()
    $(id).about = ''
  }
  for (const id of ['canary', 'cluster', 'cards', 'transcript']) $(id).hidden = true
  document.title = $('title').title = $('title').textContent = $('product').textContent = 'Upgrade'
  polling.abort()
  draw()
}

// poll returns the next status and its ETag; the status is null if nothing has changed.
async function poll(tag) {
  polling = new AbortController()
  const wait = tag ? interval() : 0, began = Date.now()
  try {
    const answer = await request('status?view=2', {
      headers: tag ? { 'If-None-Match': tag, Prefer: 'wait=' + wait } : {},
      signal: AbortSignal.any([polling.signal, AbortSignal.timeout(Math.ceil(wait + patience()) * 1000)]),
    })
    const s = await answer.json()
    readAt = Date.now()
    if (!tag) readTook = (readAt - began) / 1000
    return [s, answer.headers.get('ETag') || '']
  } catch (e) {
    const unchanged = e.status === 304 || e.status === 429 && tag // 429: too many wait, so ask again after a pause
    if (!unchanged) throw e
    return [null, needsFullRead() ? '' : tag]
  }
}

// needsFullRead reports whether to read the status although its ETag is the same. No ETag covers every detail, and that
// of version 0.7.0 does not cover the members' health.
function needsFullRead() {
  const detailsLast = working() || status.status === 'staging' ? 5 : 15
  return !status.etag_covers_health || downloading() || Date.now() - readAt >= detailsLast * 1000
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
  source = server
  confirmedAt = Date.now()
  if (s.stale) upload?.abort('The server cannot stage a release now.')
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
    lostSince = 0
    wantsLogin = null
    return
  }
  if (status?.stale && !lostSince && server !== source) return
  if (!lostSince) noConnection.clear()
  if (!e.status) noConnection.add(server)
  if (!lostSince || server === source) { // keep the original cause, not other members' errors
    refusing = !!e.status
    whyLost = e.status ? e.message : e.name === 'TimeoutError' ? 'the request timed out' : 'there is no connection'
  }
  lostSince ||= Date.now()
}

// askToLogInAt prompts for a login that another member has refused with e, once for each attempt. The login is kept and
// polling goes on, because the page's own server may return and accept it.
function askToLogInAt(id, e) {
  const plannedRestart = self() && leaves(self()) && !late(self())
  if (!lostSince || plannedRestart || wantsLogin !== null && refusedLogin === login) return
  refusedLogin = login
  wantsLogin = home + ' is unreachable, and ' + id + ' asks you to log in. ' + (login ? sentence(e.message) : '')
  logIn()
}

const homeIsUp = () => status.members.some(m => m.id === home && m.healthy && !away(m))

// returnHome switches back to the member that this page came from, once it responds again.
async function returnHome() {
  if (!server || document.hidden || !homeIsUp()) return
  const answer = await request('status?view=2', { at: '', method: 'HEAD', signal: AbortSignal.timeout(2000) }).catch(() => null)
  if (!answer || !server) return
  server = ''
  polling.abort()
}

async function follow() {
  let tag = '', rounds = 0, unauthorized = null
  await restoreLogin()
  for (;;) {
    while (document.hidden) {
      tag = ''
      await new Promise(shown => document.addEventListener('visibilitychange', shown, { once: true }))
    }
    const asked = Date.now()
    let newer
    try {
      const [s, next] = await poll(lostSince || !status ? '' : tag)
      newer = s && take(s)
      if (!s) confirmedAt = Date.now()
      tag = !s || s === status ? next : '' // the ETag of an ignored status confirms nothing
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
      if (e.status === 401) unauthorized = [others().find(o => o.page === server)?.id || 'another member', e]
      noteFailure(e)
      const all = ['', ...others().map(o => o.page)]
      server = all[(all.indexOf(server) + 1) % all.length]
      if (!server && unauthorized) askToLogInAt(...unauthorized) // no member has answered in this round
      draw()
      if (server) continue
      unauthorized = null
      await Promise.race([sleep(Math.min(status?.stale ? 2000 : 5000, 250 * 2 ** rounds++)), new Promise(done => { loggedIn = done })])
      continue
    }
    lostSince = rounds = 0
    wantsLogin = unauthorized = null
    if ($('login').open) $('login').close()
    draw()
    depositOnce()
    // A server that is about to restart responds immediately, and waits for clients to disconnect.
    if (!newer && Date.now() - asked < 500) await sleep(1000)
    else if (status.members.length > 100) await sleep(status.members.length / 5) // responses are large
  }
}

document.addEventListener('visibilitychange', () => {
  if (document.hidden) polling.abort()
  draw()
})
setInterval(() => document.hidden || draw(), 1000)
setInterval(returnHome, 3000)
follow()
