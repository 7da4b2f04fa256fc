// The members: a timeline of their turns and, for a fleet, a grid by zone and version.

let picked = '' // the member whose cell was clicked last

// reserved reports whether a drain has reserved the absence of m.
const reserved = (m, r = status.rolling_restart) => r?.status === 'working' && r.reserved_at && r.turn?.member === m.id

const alarmed = m => ['damaged', 'alarmed', 'canary'].some(topic => has(m, topic))

// stateOf returns the text and tone for a member's state.
function stateOf(m) {
  const s = status
  if (wantsLogin !== null || lostSince && refusing && m === self()) return ['unknown', 'dim']
  if (late(m)) return ['no response for ' + span(silentFor(m)), 'waits']
  if (m.reason === 'Stopping') return ['waits for its stop', 'calm']
  if (away(m)) return ['restarting', 'calm']
  if (m.not_serving === 'Drained') return ['drained', 'calm']
  if (!answers(m) && reserved(m)) return ['stopped after its drain', 'waits']
  if (!answers(m) && !excluded(m) && !leaves(m)) return ['✕ no response' + (silentFor(m) ? ' for ' + span(silentFor(m)) : ''), 'bad']
  if (unready(m)) return ['on trial, and not healthy', 'waits']
  if (inTurn(m)) {
    const soaks = s.waiting?.reason === 'Soaking' && s.waiting.member === m.id && s.waiting.until
    return [m.state !== 'rejoining' ? 'preparing'
      : soaks ? 'healthy, on trial for ' + until(s.waiting.until) + ' more' : 'on trial', 'calm']
  }
  if (m.not_serving && !excluded(m)) return ['✕ not serving (' + m.not_serving + ')', 'bad']
  if (s.stale) return [s.fleet && m !== self() ? 'unknown' : 'responding', 'dim']
  if (has(m, 'damaged')) return ['✕ damaged replica', 'bad']
  if (has(m, 'alarmed')) return ['! raised an alarm', 'waits']
  if (m.on_trial) return ['still on trial', 'calm']
  if (m.expected_version && !staged() && m.state !== 'failed') return ['! does not run ' + m.expected_version, 'waits']
  if (staged()) return m.holds ? ['✓ has the release', 'good'] : [m.message || 'fetching the release', 'dim']
  if (s.status === 'none') return [m.previous ? 'healthy, can return to ' + m.previous : 'healthy', 'dim']
  if (m.state === 'done' && has(m, 'canary')) return ['! done, but degraded', 'waits']
  if (m.state === 'done' && s.alarms?.some(a => !a.member && a.version === m.version)) return ['! done, under an alarm', 'waits']
  switch (m.state) {
    case 'done': return ['✓ done' + (m.took_seconds ? ' in ' + span(Math.ceil(m.took_seconds)) : '')
      + (m.away_seconds ? ', down ' + (m.away_seconds < 10 ? +m.away_seconds.toFixed(2) + ' s' : span(m.away_seconds)) : ''), 'good']
    case 'failed': return [m.reason === 'PutBack' ? '✕ failed, rolled back to ' + named(m.version) : '✕ failed', 'bad']
    case 'skipped': return [m.message || (m.version === s.run?.to ? 'already up to date' : 'skipped'), 'dim']
  }
  if (!working()) return ['unchanged', 'dim']
  return [{ LeaderGoesLast: 'the leader goes last', Paused: 'paused', CancelPending: 'cancelled',
    MemberBusy: 'busy' }[m.reason] || 'pending', 'dim']
}

// phasesOf returns a member's turn as a list of [phase, from, to], in ms. The times come from different clocks, so they
// are clamped to be in order.
function phasesOf(m) {
  const t = m.turn
  if (!t) return []
  const left = t.left_at || (away(m) ? m.since : null), end = t.ended_at ? Date.parse(t.ended_at) : now()
  const marks = [['preparing', t.began_at], ['away', left], ['trial', !lostAgain(m) && t.back_at]].filter(([, at]) => at)
  let from = Date.parse(t.began_at)
  return marks.map(([phase], i) => [phase, from, from = Math.max(from, marks[i + 1] ? Date.parse(marks[i + 1][1]) : end)])
}

function drawTurn(e, m, [first, last]) {
  const phases = phasesOf(m), percent = ms => (100 * ms / (last - first)).toFixed(2) + '%'
  const pieces = m.state === 'failed' && phases.length ? [...phases, ['failed', phases.at(-1)[2]]] : phases
  keep(e, pieces, ([phase]) => phase, ([phase]) => make('i', { className: phase }), (i, [, from, to]) => {
    i.style.left = percent(from - first)
    if (to) i.style.width = percent(to - from)
  })
  const words = phases.map(([phase, from, to]) => (phase === 'trial' ? 'on trial' : phase) + ' ' + span((to - from) / 1000)).join(', ')
  set(e, 'title', words || 'no turn yet')
}

// drawTimeline draws one row for each of members, in the order of their turns.
function drawTimeline(members) {
  const began = m => m.turn ? Date.parse(m.turn.began_at) : Infinity
  const rank = m => m.state !== 'pending' ? 0 : m.role === 'non-voter' ? 1 : m.role === 'leader' && working() ? 3 : 2
  const ran = working() || over()
  const rows = members.toSorted((a, b) => ran && (began(a) - began(b) || rank(a) - rank(b)) || byName(a.id, b.id))
  const times = rows.flatMap(m => phasesOf(m).flatMap(([, from, to]) => [from, to]))
  const rest = working() && members.length === status.members.length && !status.paused ? secondsLeft() * 1000 : 0
  const first = Math.min(...times), last = Math.max(...times, first + 1000, rest ? now() + rest : 0)
  const create = m => make('tr', {}, make('th', { scope: 'row' }, m.id, text('span', '')), make('td'),
    make('td', {}, make('div', { className: 'turn', role: 'img' })), make('td'))
  keep($('members'), rows, m => m.id, create, (tr, m) => {
    const [name, version, turn, state] = tr.children, [words, tone] = stateOf(m), to = status.run?.to
    write(name.lastChild, [['leader', 'non-voter'].includes(m.role) && m.role, m.zone].filter(Boolean).join(', '))
    write(version, away(m) ? to : inTurn(m) && m.version !== to ? m.version + ' → ' + to : m.version || 'not known')
    drawTurn(turn.firstChild, m, [first, last])
    write(state, words)
    set(state, 'className', tone)
  })
  set($('table'), 'className', ran ? '' : 'idle')
  set($('table'), 'hidden', !rows.length)
}

// drawGrid draws one cell for each member. Cells keep their places, and only those that have changed are touched.
function drawGrid() {
  const s = status, count = versions(), target = s.status !== 'none' && s.run?.to || s.fleet?.target
  const known = [...new Set([target, ...Object.keys(count).sort((a, b) => count[b] - count[a])])].filter(Boolean)
  const shade = version => 'v' + (known.includes(version) ? Math.min(3, known.indexOf(version)) : 3)
  const marks = { busy: 'upgrading', late: 'overdue', broken: 'failed', silent: 'not serving', alarmed: 'with an alarm' }
  const cell = m => late(m) || unready(m) ? 'late' : inTurn(m) ? 'busy' : m.state === 'failed' && s.status !== 'none' ? 'broken'
    : !m.healthy || m.not_serving ? 'silent' : alarmed(m) ? 'alarmed' : shade(m.version)
  const zones = new Map(), marked = {}
  for (const m of s.members) zones.get(m.zone || '')?.push(m) ?? zones.set(m.zone || '', [m])
  $('zones').style.setProperty('--cell', s.members.length > 300 ? '.875rem' : s.members.length > 60 ? '1.25rem' : '1.875rem')
  const createZone = ([zone]) => make('div', {}, make('h3', {}, zone || (zones.size > 1 ? 'No zone' : 'All members'), text('span', '')),
    make('div', { className: 'cells', role: 'img' }))
  keep($('zones'), [...zones].sort(([a], [b]) => byName(a, b)), ([zone]) => zone, createZone, (e, [, members]) => {
    const there = members.filter(m => m.version === known[0]).length + ' of ' + members.length + ' on ' + named(known[0])
    write(e.firstChild.lastChild, there)
    set(e.lastChild, 'ariaLabel', there)
    keep(e.lastChild, members.sort((a, b) => byName(a.id, b.id)), m => m.id, () => make('i'), (i, m) => {
      set(i, 'className', cell(m))
      set(i, 'title', m.id + ': ' + named(m.version) + (marks[i.className] ? ', ' + marks[i.className] : ''))
      marked[i.className] = (marked[i.className] || 0) + 1
    })
  })
  const legend = [...known.slice(0, 3).map(v => [shade(v), v + ': ' + (count[v] || 0)]),
    ...Object.entries({ v3: 'other', ...marks }).filter(([mark]) => marked[mark]).map(([mark, word]) => [mark, word + ': ' + marked[mark]])]
  show($('legend'), legend, () => legend.map(([className, words]) => make('span', {}, make('i', { className }), words)))
}

function drawMembers() {
  const all = status.members, many = all.length > most, grid = many || !!status.fleet
  set($('cluster'), 'hidden', !all.length)
  write($('members-title'), single() ? 'Server' : all.length + (all.length > 1 ? ' members' : ' member'))
  set($('finder'), 'hidden', !many)
  if (grid) drawGrid()
  else for (const id of ['zones', 'legend']) $(id).replaceChildren(), $(id).about = ''
  if (!many) return drawTimeline(all)
  const sought = $('find').value.trim().toLowerCase(), limit = sought ? most : 8
  const troubled = m => m.state === 'failed' && status.status !== 'none' || late(m) || down(m) || alarmed(m)
    || m.not_serving && !away(m)
  const matters = m => m.id === picked ? 3 : troubled(m) ? 2 : +inTurn(m)
  const found = sought ? all.filter(m => [m.id, m.zone, m.version].some(word => word?.toLowerCase().includes(sought)))
    : all.filter(matters).sort((a, b) => matters(b) - matters(a))
  write($('found'), found.length > limit ? limit + ' of ' + found.length + ' shown' : sought ? found.length + ' found' : '')
  drawTimeline(found.slice(0, limit))
}

$('find').oninput = drawMembers
$('zones').onclick = e => {
  if (e.target.tagName !== 'I') return
  picked = e.target.key
  $('find').value = ''
  drawMembers()
}
