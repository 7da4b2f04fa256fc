// Presents the situation that the server sends. The page itself judges only lost contact and its own uploads.

let status = null // the latest status response

const single = () => status.members.length < 2 && !status.fleet
const who = m => single() ? 'The server' : m.id
const isName = word => word === status?.product || !!status?.members.some(m => m.id === word)
const may = verb => !status.may || status.may.includes(verb)
// A rollback is not offered if its target is a release that was itself rolled back.
const offered = verb => status.actions.includes(verb) && !(verb === 'rollback' && status.rollback?.forward)
const working = () => status.status === 'working'
const staged = () => status.status === 'staging' || status.status === 'staged'
const restarting = () => status.rolling_restart?.status === 'working' && !working() // or draining
const over = () => status.status === 'failed' || status.status === 'finished'
const alarmHolds = () => working() && !!status.paused && !!status.analysis?.held
const rollingBack = () => status.run?.kind === 'rollback'
const called = () => rollingBack() ? 'rollback' : 'upgrade'
const named = version => version || '?'
const self = () => status.members.find(m => m.id === status.observed_by)

const sent = () => status.situation
const has = (m, topic) => sent().findings.some(f => f.topic === topic && f.members?.includes(m.id))

// A standalone server may restart before it has reported its turn.
const vanished = () => single() && !!lostSince && !refusing && !status.paused && steps().every(step => step.command)
const leaves = m => working() && (['prepared', 'restarting', 'rejoining'].includes(m.state) || vanished())
const inTurn = m => working() && (m.state === 'granted' || m.state === 'claimed') || leaves(m)
const excluded = m => (status.run?.forgotten || []).includes(m.id) && (!m.healthy || working())
const answers = m => m.healthy && !(lostSince && !refusing && m.id === status.observed_by)
const silentFor = m => m.healthy ? secondsLost() : secondsSince(leaves(m) ? m.since : m.unhealthy_since)
const lostAgain = m => leaves(m) && m.state === 'rejoining' && !m.healthy // after its restart
const away = m => inTurn(m) && (m.state === 'restarting' || leaves(m) && !answers(m) && !lostAgain(m))
// Without a connection, the page has to time the restart itself.
const late = m => has(m, 'overdue') || !!lostSince && leaves(m) && m === self()
  && Math.max(secondsLost(), m.state === 'restarting' ? secondsSince(m.since) : 0) >= (sent().start_ns || 15e9) / 1e9
const down = m => !m.healthy && !excluded(m) && !leaves(m)
const unready = m => has(m, 'unready')

// command returns the command line to run on a member's machine. Only callers who may run upgrades get the binary's
// path.
function command(m, ...words) {
  const quoted = w => /^[\w@%+=:,./-]+$/.test(w) ? w : "'" + w.replaceAll("'", "'\\''") + "'"
  const own = status.program_path, path = m.program_path || (m.id === status.observed_by ? own : own?.split(/[/\\]/).at(-1))
  return path && [path, 'upgrade', ...words].map(quoted).join(' ')
}

const tones = { ok: 'good', info: 'calm', warning: 'waits', critical: 'bad' }
const present = f => ({ tone: tones[f.severity], head: f.headline,
  detail: [f.detail, f.deadline && f.then + ' in ' + until(f.deadline)].filter(Boolean).map(sentence).join(' ') })

// situation returns the page's header: { tone, head, detail, advice }. leads is set if it shows the first finding.
function situation() {
  if (wantsLogin !== null) return { tone: 'calm', head: 'Log in to see the upgrades of this server' }
  if (!status && lostSince) return { tone: 'bad', head: noAnswer(), detail: sentence(whyLost) }
  if (!status) return { tone: 'calm', head: 'Loading the status' }

  const planned = self() && leaves(self())
  if (lostSince && !planned && (secondsLost() >= 3 || !working())) return unreachable()
  if (lostSince && planned && late(self())) return hanging(self())
  if (outdated() && !planned) return overdue()
  if (upload && sent().severity !== 'critical') return uploading()

  const top = { ...present(sent().findings[0]), leads: true, advice: advice() }, count = sent().serving
  if (downloading() && allIsWell()) return { tone: 'calm', head: 'Downloading ' + status.feed.download.version }
  if (status.stale) return secondsOld() < 10 ? top : { ...top, detail: top.detail + ' ' + age() }
  const serving = lostSince && planned ? who(self()) + ' is restarting, as planned.'
    : count && !single() && count.count + ' of ' + count.total + ' members are serving'
    + (count.why ? ' (' + count.why + ').' : '.')
  const calm = working() && sent().severity === 'info' && steps().every(step => step.command) && 'No action is required.'
  return { ...top, detail: [top.detail, serving, !working() && whatRuns(), calm].filter(Boolean).join(' ') }
}

const age = () => 'What you see is ' + span(secondsOld()) + ' old.'

const overdue = () => ({
  tone: sent().severity === 'critical' ? 'bad' : 'waits', head: 'Waiting for a response from ' + status.observed_by, detail: age(),
})

const hanging = m => ({
  tone: 'waits', head: who(m) + ' is not responding after its restart into ' + named(status.run.to),
  detail: m.put_back_at && 'Unless it recovers, it rolls back to ' + status.run.from + ' in ' + until(m.put_back_at) + '.',
  advice: !rollingBack() && status.run.back_to && [{ commands: [['To roll back immediately, on its machine:', command(m, 'put-back')]] }],
})

const noAnswer = who => refusing ? (who || 'The server') + ' cannot report its status' : 'No response' + (who ? ' from ' + who : '')

const unreachable = () => ({
  tone: 'bad', head: noAnswer(status.observed_by),
  detail: (status.rolling_restart?.status === 'working'
    ? (status.rolling_restart.drain ? 'A drain of ' + status.rolling_restart.named[0] : 'A rolling restart') + ' was in progress. ' : '')
    + sentence(whyLost) + ' ' + age() + ' This page keeps trying.',
  advice: [otherMembers(others().filter(o => o.id !== status.observed_by))],
})

// A browser does not tell a script why a connection has failed, so the page can only name the possible causes.
const otherMembers = links => ({
  links, lines: [links.length && links.every(o => noConnection.has(o.page)) && 'This page cannot reach ' + ids(links)
    + ' either. That may be no outage: this browser may not trust the certificate there, or Origins may lack this page.'],
})

const uploading = () => ({
  tone: 'calm', head: upload.sent < upload.size ? 'Uploading ' + upload.name : 'Verifying ' + upload.name,
  detail: upload.sent < upload.size ? 'Keep this page open.' : 'Each member checks the signature and every file itself.',
})

const runsStaged = () => status.members.every(m => m.version === status.run.to)
const downloading = () => (d => d && !d.run && !d.failed)(status.feed?.download)

function versions() {
  const count = Object.create(null)
  for (const m of status.members) if (m.version) count[m.version] = (count[m.version] || 0) + 1
  return count
}

function whatRuns() {
  const all = Object.entries(versions())
  if (all.length === 1 && status.members.every(m => m.version)) return (single() ? 'The server runs ' : 'All members run ') + all[0][0] + '.'
  return sentence(list(all.map(([version, n]) => n + (n === 1 ? ' member runs ' : ' members run ') + version)))
}

const failures = () => status.members.filter(m => m.state === 'failed')

// notices returns the findings that are not in the header, and notes about data and bake time.
function notices(top) {
  if (wantsLogin !== null) return []
  const all = sent().findings.slice(top.leads ? 1 : 0).filter(f => f.severity !== 'ok' || f.topic === 'restart')
    .filter(f => f.topic !== 'run' || !alarmHolds()).map(present)
    .map(f => ({ tone: f.tone, lines: [f.head, f.detail] }))
  const kept = status.members.find(m => m.data?.outcome === 'kept')
  const baking = status.members.map(m => m.bake).filter(b => b?.until).sort((a, b) => byName(a.until, b.until)).at(-1)
  if (kept) all.push({ tone: 'calm', lines: [who(kept) + ': ' + kept.data.text] })
  if (baking) {
    all.push({ tone: 'calm', lines: [
      baking.version + ' is in its bake time until ' + new Date(baking.until).toLocaleTimeString([], { timeStyle: 'short' }),
      'It is rolled back if it keeps crashing or stays unhealthy.'] })
  }
  const observed = status.members.map(m => m.observation).filter(o => o?.until).sort((a, b) => byName(a.until, b.until)).at(-1)
  if (observed && !baking) {
    all.push({ tone: 'calm', lines: [observed.version + ' is observed until '
      + new Date(observed.until).toLocaleTimeString([], { timeStyle: 'short' }),
      'Crashes and ' + (rollingBack() ? 'total failure' : 'worse service') + ' raise the alarm.'] })
  }
  return all
}

// progress returns the bar's segments as fractions, and the two captions below it; null if there is no bar.
function progress(at) {
  const s = status, d = s.feed?.download, p = s.progress
  const transfer = (sent, size) => ({ moving: sent / size, count: bytes(sent) + ' of ' + bytes(size) })
  if (upload) {
    const { sent, size, began } = upload, rest = sent && sent < size && (Date.now() - began) / 1000 * (size - sent) / sent
    return { ...transfer(sent, size), left: rest && 'about ' + span(Math.ceil(rest)) + ' left' }
  }
  if (s.status === 'staging') {
    const holds = s.members.filter(m => m.holds).length
    return { moving: holds / s.members.length, count: holds + ' of ' + s.members.length + ' have it' }
  }
  if (!working() && downloading()) return transfer(d.received, d.size)
  if (!p.total || !working() && !over()) return null
  const failed = failures().length, skipped = Math.max(0, p.skipped - (s.waves?.failed?.length || 0))
  const share = { prepared: .25, restarting: .4, rejoining: .7 }
  const wave = working() && s.waves?.rollout.waves && s.waves.current ? ', wave ' + s.waves.current + ' of ' + s.waves.sizes.length : ''
  const took = s.run?.started_at && s.run.finished_at && (Date.parse(s.run.finished_at) - Date.parse(s.run.started_at)) / 1000
  return {
    done: p.done / p.total, failed: failed / p.total,
    moving: s.members.filter(inTurn).reduce((n, m) => n + (share[m.state] || .1), 0) / p.total,
    count: single() ? '' : p.done + ' of ' + p.total + ' members done' + (skipped ? ', ' + skipped + ' skipped' : '')
      + (failed ? ', ' + failed + ' failed' : '') + wave,
    left: over() ? took && 'took ' + span(Math.ceil(took)) : !at.leads || !sent().left_ns ? ''
      : secondsLeft() >= 1 ? 'about ' + span(roughly(secondsLeft())) + ' left' : 'almost done',
  }
}

const secondsLeft = () => Math.max(0, (sent().left_ns || 0) / 1e9 - secondsSince(status.observed_at))
const roughly = s => s < 10 ? Math.ceil(s) : s < 120 ? Math.ceil(s / 5) * 5 : Math.round(s / 60) * 60
