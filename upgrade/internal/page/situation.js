// What the status means. The tone is calm or good while all is well, waits (amber) where a person is needed or a limit
// nears, and bad (red) for a failure.

let status = null // the newest answer

const single = () => status.members.length < 2 && !status.fleet
const who = m => single() ? 'The server' : m.id
const isName = word => word === status?.product || !!status?.members.some(m => m.id === word)
const may = verb => !status.may || status.may.includes(verb)
// A rollback to a release that was left is not offered.
const offered = verb => status.actions.includes(verb) && !(verb === 'rollback' && status.rollback?.forward)
const working = () => status.status === 'working'
const over = () => status.status === 'failed' || status.status === 'finished'
const rollingBack = () => status.run?.kind === 'rollback'
const called = () => rollingBack() ? 'rollback' : 'upgrade'
const named = version => version || '?'
const self = () => status.members.find(m => m.id === status.observed_by)

// A server that is alone may be gone before it has told of its turn.
const vanished = () => single() && !!lostSince && !refusing && !status.paused && (!status.waiting || routine(status.waiting))
const leaves = m => working() && (['prepared', 'restarting', 'rejoining'].includes(m.state) || vanished())
const inTurn = m => working() && (m.state === 'granted' || m.state === 'claimed') || leaves(m)
const excluded = m => (status.run?.forgotten || []).includes(m.id) && (!m.healthy || working())
const answers = m => m.healthy && !(lostSince && m.id === status.observed_by)
const silentFor = m => m.healthy ? secondsLost() : secondsSince(leaves(m) ? m.since : m.unhealthy_since)
const lostAgain = m => leaves(m) && m.state === 'rejoining' && !m.healthy // it had come back
const away = m => inTurn(m) && (m.state === 'restarting' || leaves(m) && !answers(m) && !lostAgain(m))
// A start may take twice as long as those of the other members did, or 15 s. After that it is late.
const startTime = () => status.startTime ??= status.members.reduce((longest, m) => Math.max(longest, 2 * (m.away_seconds || 0)), 15)
const late = m => leaves(m) && !answers(m) && silentFor(m) >= (lostAgain(m) ? 5 : startTime())
const down = m => !m.healthy && !excluded(m) && !leaves(m)
// A program on trial gets as long to become ready as a start may take.
const unready = m => inTurn(m) && m.state === 'rejoining' && answers(m) && m.reason && m.reason !== 'Soaking'
  && secondsSince(m.since) >= startTime()

// command is what operators type on the machine of a member. Only who may run upgrades is told where programs lie.
function command(m, ...words) {
  const quoted = w => /^[\w@%+=:,./-]+$/.test(w) ? w : "'" + w.replaceAll("'", "'\\''") + "'"
  const own = status.program_path, path = m.program_path || (m.id === status.observed_by ? own : own?.split(/[/\\]/).at(-1))
  return path && [path, 'upgrade', ...words].map(quoted).join(' ')
}

// situation is the top of the page: { tone, head, detail, advice }. blocked says that no time left can be told, and about
// lists the members that need no notice of their own.
function situation() {
  if (wantsLogin !== null) return { tone: 'calm', head: 'Log in to see the upgrades of this server' }
  if (!status) return lostSince ? { tone: 'bad', head: noAnswer(), detail: sentence(whyLost) } : { tone: 'calm', head: 'Asking the server' }
  if (lostSince && !(self() && leaves(self()))) {
    if (secondsLost() >= 3 || !working()) return unreachable()
  }
  if (upload) return uploading()
  if (status.fleet?.migration) return migrating(status.fleet.migration)
  if (working()) return running()
  return over() ? ended() : resting()
}

const noAnswer = who => refusing ? (who || 'The server') + ' cannot say how it stands' : 'No answer' + (who ? ' from ' + who : '')

const unreachable = () => ({
  tone: 'bad', head: noAnswer(status.observed_by), blocked: true,
  detail: sentence(whyLost) + ' What you see is from ' + clock(status.observed_at) + '. This page keeps trying.',
  advice: { links: others().filter(o => o.id !== status.observed_by) },
})

const migrating = version => ({
  tone: 'bad', head: 'No member serves', blocked: true,
  detail: named(version) + ' has called NoWayBack, and is not ready anywhere. If it has failed, install a fixed release.',
  advice: { commands: [['Or, if it has not changed the schema:', command(self() || {}, 'cancel', '--schema-unchanged', version)]] },
})

const uploading = () => ({
  tone: 'calm', head: upload.sent < upload.size ? 'Uploading ' + upload.name : 'Verifying ' + upload.name,
  detail: upload.sent < upload.size ? 'Keep this page open.' : 'Each member checks the signature and every file itself.',
})

function resting() {
  const s = status, gone = s.members.filter(down), d = s.feed?.download
  if (s.phase === 'cancelling') return { tone: 'calm', head: 'The release is being removed' }
  if (s.status === 'staging') return { tone: 'calm', head: named(s.run?.to) + ' is being copied to the members' }
  if (s.status === 'staged' && runsStaged()) {
    return { tone: 'calm', head: named(s.run.to) + ' is staged, and runs already', detail: 'Discard it, unless it is another build.' }
  }
  if (s.status === 'staged') {
    return { tone: 'calm', head: named(s.run.to) + ' is ready to start',
      detail: 'Nothing has been changed yet.' + (may('start') ? ' Start shows the plan first.' : '') }
  }
  if (downloading()) return { tone: 'calm', head: d.member + ' downloads ' + d.version }
  if (gone.length) return silence(gone)
  if (Object.keys(versions()).length > 1) {
    const catchingUp = s.fleet?.catching_up?.length, back = offered('rollback') ? 'Roll back, or install' : 'Install'
    return { tone: catchingUp ? 'calm' : 'waits', head: 'The members run different versions',
      detail: whatRuns() + (catchingUp ? ' ' + catchingUp + ' catching up now.' : ' ' + back + ' the release that all should run.') }
  }
  return { tone: 'good', head: (single() ? 'The server runs ' : 'All ' + s.members.length + ' members run ') + named(self()?.version),
    detail: s.feed?.latest ? s.feed.latest + ' is available.' : 'No upgrade is under way.' }
}

const runsStaged = () => status.members.every(m => m.version === status.run.to)
const downloading = () => (d => d && !d.run && !d.failed)(status.feed?.download)

function versions() {
  const count = Object.create(null)
  for (const m of status.members) if (m.version) count[m.version] = (count[m.version] || 0) + 1
  return count
}

function whatRuns() {
  const all = Object.entries(versions())
  if (all.length === 1) return (single() ? 'The server runs ' : 'All members run ') + all[0][0] + '.'
  return sentence(list(all.map(([version, n]) => n + (n === 1 ? ' member runs ' : ' members run ') + version)))
}

// silence is the situation of members that do not answer outside their turn.
function silence(gone) {
  const m = gone[0], w = status.waiting, head = gone.length > 1 ? ids(gone) + ' do not answer' : who(m) + ' does not answer'
  const holds = working() && w && !routine(w)
  return { tone: 'bad', head, about: gone, blocked: holds,
    detail: [sentence(m.no_answer), holds && sentence(w.message), holds && limitOf(w)].filter(Boolean).join(' '),
    advice: { lines: ['See its log, and start it again on its machine.' + (holds ? ' The ' + called() + ' then goes on by itself.' : '')],
      button: holds && may('retry') && gone.length === 1 && ['Go on without it', 'forget', m.id] } }
}

// routine reports whether a wait ends by itself, as a part of every run.
const routine = w => /^nothing/.test(w.do || '') || ['Soaking', 'LeaderGoesLast', 'OtherInFlight', 'OtherZone', 'Paused'].includes(w.reason)
const limitOf = w => w.until ? 'It waits for ' + until(w.until) + ' more.' : ''

function running() {
  const s = status, w = s.waiting, r = s.run, gone = s.members.filter(down)
  const hanging = s.members.filter(late), slow = s.members.filter(unready)
  if (hanging.length) {
    return overdue(hanging, (lostAgain(hanging[0]) ? 'stopped answering with ' : 'not come back with ') + named(r.to), hanging[0].no_answer)
  }
  if (slow.length) return overdue(slow, 'not become healthy with ' + named(r.to), slow[0].message)
  if (gone.length && (!s.fleet || w && !routine(w))) return silence(gone)
  if (s.phase === 'cancelling') {
    return { tone: 'calm', blocked: true, detail: activity(),
      head: r.goes_back ? 'Cancelling the upgrade, to go back to ' + r.goes_back.to : 'Cancelling the ' + called() }
  }
  const fatal = failures().filter(m => !s.waves?.failed?.includes(m.id))
  if (fatal.length) return { tone: 'bad', head: 'The ' + called() + ' is ending: it has failed on ' + ids(fatal), blocked: true }
  if (s.paused) {
    return { tone: 'waits', head: 'Paused' + (s.paused.by ? ' by ' + s.paused.by : ''), blocked: true,
      detail: 'No further member begins until somebody resumes. ' + activity() }
  }
  const member = w && s.members.find(m => m.id === w.member)
  if (w && !routine(w) && !(member && leaves(member) && (!w.gate || w.gate === 'C') && w.reason !== 'OutOfResources')) {
    return { tone: 'waits', head: 'The ' + called() + ' waits', detail: sentence(w.message) + ' ' + limitOf(w), blocked: true,
      advice: { lines: [w.do && 'To do: ' + w.do + '.'],
        button: w.do?.includes('--allow-outage') && may('retry') && ['Allow the outage', 'outage'] } }
  }
  return { tone: 'calm', head: (rollingBack() ? 'Rolling back to ' : 'Upgrading to ') + named(r.to),
    detail: (activity() || 'Waiting for the next turn.') + ' Nothing to do.' }
}

function activity() {
  const turns = status.members.filter(inTurn)
  const say = (members, one, many) => members.length && (single() ? 'The server' : ids(members)) + (members.length > 1 ? many : one)
  return [
    say(turns.filter(m => !away(m) && m.state !== 'rejoining'), ' prepares.', ' prepare.'),
    say(turns.filter(away), ' restarts, as planned.', ' restart, as planned.'),
    say(turns.filter(m => !away(m) && m.state === 'rejoining'), ' is on trial.', ' are on trial.'),
  ].filter(Boolean).join(' ')
}

// overdue is the situation of members whose new program hangs, or does not get healthy. A limit nears, or has passed.
function overdue(members, what, why) {
  const m = members[0], r = status.run, from = named(r.from), at = secondsSince(m.put_back_at) < 30 && m.put_back_at
  const passed = !at && (!m.healthy || !!m.put_back_at)
  const outlook = at ? 'If it ' + (answers(m) ? 'stays so' : 'hangs') + ', ' + from + ' is put back by itself in ' + until(at) + '.'
    : m.until && secondsSince(m.until) < 0 && 'The ' + called() + ' fails in ' + until(m.until) + ' if it stays so.'
  const then = status.phase === 'cancelling' && (r.goes_back ? 'The rollback to ' + r.goes_back.to : 'The cancellation') + ' waits for it.'
  return { tone: passed ? 'bad' : 'waits', blocked: true, overdue: true, about: members,
    head: (members.length > 1 ? ids(members) + ' have ' : who(m) + ' has ') + what,
    detail: [sentence(why), outlook, then].filter(Boolean).join(' '),
    advice: { lines: [!answers(m) && 'If its process is gone, see its log, and start it again.'],
      commands: members.slice(0, 3).map(m =>
        ['To go back to ' + from + ' at once, on the machine of ' + (single() ? 'the server' : m.id) + ':', command(m, 'put-back')]) } }
}

// ending splits the last line of a run into what has happened and what to do next.
function ending(line) {
  const [what, next = ''] = line.replace(/\. Now: .*$/, '').replace(/^(failed|finished|cancelled): /, '').split('. Next: ')
  return { what: sentence(what), next }
}

const failures = () => status.members.filter(m => m.state === 'failed')

function outputOf(members) {
  const m = members.find(m => m.output?.length)
  return m && ['The last output of ' + named(status.run?.to) + (single() ? '' : ' on ' + m.id), m.output]
}

function ended() {
  const s = status, r = s.run, { what, next } = ending(s.final_state || s.status), failed = failures(), gone = s.members.filter(down)
  if (r?.result === 'cancelled') return { tone: 'waits', head: 'The ' + called() + ' was cancelled', detail: what + ' ' + whatRuns() }
  if (s.status === 'failed') {
    const moved = s.members.some(m => m.version === r.to), where = r.failed_member && !single() ? ' on ' + r.failed_member : ''
    const canary = s.waves?.rollout.waves && s.waves.current === 1 && where ? ', a canary' : ''
    const step = r.reason !== 'PutBack' || rollingBack() ? next && 'To do: ' + next + '.'
      : moved ? 'Roll back, so that all members run one version. Or upload a release without that fault.'
      : 'Nothing is urgent. Upload a release without that fault.'
    return { tone: 'bad', head: 'The ' + called() + ' to ' + named(r.to) + ' has failed' + where + canary, about: failed.filter(answers),
      detail: what + ' ' + whatRuns(), advice: { output: outputOf(failed), lines: [may('retry') && step] } }
  }
  if (gone.length && !s.fleet) return silence(gone)
  const head = (rollingBack() ? 'Rolled back to ' : 'Upgraded to ') + named(r?.to), back = offered('rollback') && wayBack()
  return { tone: failed.length ? 'waits' : 'good', head: failed.length ? head + ', except ' + ids(failed) : head,
    detail: whatRuns() + (r?.committed_at ? ' Committed' + (r.committed_by ? ' by ' + r.committed_by : '') + ': there is no way back.'
      : back && !rollingBack() ? ' ' + back + ' is kept for a rollback, until you commit.' : '') }
}

// progress is the bar, as shares of its length, and the text on both sides below it; null if there is none.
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
  const failed = failures().length, done = p.done + Math.max(0, p.skipped - (s.waves?.failed?.length || 0))
  const share = { prepared: .25, restarting: .4, rejoining: .7 }
  const wave = working() && s.waves?.rollout.waves && s.waves.current ? ', wave ' + s.waves.current + ' of ' + s.waves.sizes.length : ''
  const took = s.run?.started_at && s.run.finished_at && (Date.parse(s.run.finished_at) - Date.parse(s.run.started_at)) / 1000
  return {
    done: done / p.total, failed: failed / p.total,
    moving: s.members.filter(inTurn).reduce((n, m) => n + (share[m.state] || .1), 0) / p.total,
    count: single() ? '' : done + ' of ' + p.total + ' members done' + (failed ? ', ' + failed + ' failed' : '') + wave,
    left: over() ? took && 'took ' + span(Math.ceil(took)) : at.blocked ? ''
      : secondsLeft() >= 1 ? 'about ' + span(roughly(secondsLeft())) + ' left' : 'left_ns' in s || done ? 'almost done' : '',
  }
}

const secondsLeft = () => Math.max(0, (status.left_ns || status.waves?.left_ns || 0) / 1e9 - secondsSince(status.observed_at))
const roughly = s => s < 10 ? Math.ceil(s) : s < 120 ? Math.ceil(s / 5) * 5 : Math.round(s / 60) * 60
