// The release, the history and the transcript.

let releases = [] // all releases that the feed has offered while this page was open
let runs = null   // the history; null until it is known
const fetched = {}

// fetchOnce requests path once for each value of key, and passes the result to take. A failure is retried later.
async function fetchOnce(path, key, options, take) {
  if (fetched[path] === key || lostSince) return
  fetched[path] = key
  try {
    const answer = await request(path, options)
    if (fetched[path] === key) take(await answer.json())
    draw()
  } catch (e) {
    if (e.status === 404 || e.status === 501) return // the server does not support this route
    await sleep(10000)
    if (fetched[path] === key) delete fetched[path]
  }
}

const notesOf = version => releases.find(r => r.version === version)?.notes
const notes = version => notesOf(version) && make('p', { className: 'notes', textContent: notesOf(version), tabIndex: 0 })

function drawRelease() {
  const s = status, r = s.run, f = s.feed, held = ['staging', 'staged', 'working'].includes(s.status) && !rollingBack()
  if (f?.latest) {
    fetchOnce('available', f.serial + ' ' + f.latest, { method: 'POST' }, feed => { releases = [...feed.releases || [], ...releases] })
  }
  const version = held ? r.to : f?.latest
  const lines = held ? [
    sentence([r.archive_size && bytes(r.archive_size), r.unsigned ? 'not signed' : r.signed_by?.length && 'signed by ' + list(r.signed_by)]
      .filter(Boolean).join(', ')),
    r.started_by && (working() ? 'Started by ' : 'Staged by ') + byWhom(r.started_by, r.note) + '.',
    s.status === 'staged' && !canUpload() && may('stage') && may('unstage') && 'To upload another release, discard this one.',
  ] : [f && (f.latest ? sentence(f.waiting?.message) : 'The feed offers no newer release.')]
  const head = version && version + (held ? working() ? ' is being installed' : ' is staged' : ' is available')
  if (!head && !lines[0] && !canUpload()) lines.push('No release is staged.')
  show($('release'), [head, lines, notesOf(version)], () =>
    [head && text('h3', head), notes(version), ...lines.filter(Boolean).map(line => text('p', line, 'dim'))])
  set($('drop'), 'hidden', !canUpload())
  set($('drop'), 'ariaDisabled', String(busy || !!lostSince))
}

// byWhom formats the authenticated principal with the caller's audit note.
const byWhom = (principal, note) => principal + (note?.local_user ? ' (local user ' + note.local_user + ')' : '')
  + (note?.reason ? ': “' + note.reason + '”' : '')

function drawHistory() {
  fetchOnce('history', status.run?.id + ' ' + status.run?.finished_at + ' ' + status.status, {}, all => { runs = all })
  const entry = e => {
    const [sign, tone] = { finished: ['✓', 'good'], cancelled: ['–', 'dim'] }[e.result] || ['✕', 'bad']
    const took = e.started_at ? ' after ' + span(Math.ceil((Date.parse(e.ended_at) - Date.parse(e.started_at)) / 1000)) : ''
    return make('li', {}, make('span', { textContent: sign, className: tone, ariaHidden: true }),
      text('strong', (e.kind === 'rollback' ? 'Rollback ' : 'Upgrade ') + named(e.from) + ' → ' + named(e.to)),
      make('time', { dateTime: e.ended_at, textContent: clock(e.ended_at) }),
      text('p', sentence(e.result + took + (e.by ? ', started by ' + byWhom(e.by, e.note) : '')), 'dim'),
      e.cancelled_by ? text('p', 'Cancelled by ' + byWhom(e.cancelled_by, e.cancel_note) + '.')
        : e.result !== 'finished' && text('p', sentence(e.text)),
      (e.data?.set_aside || e.data?.outcome === 'replaced')
        && text('p', 'A copy of the data was restored, and later writes were set aside.'),
      e.cut && text('p', 'Work was cut on ' + [...new Set(e.cut.lines.map(l => l.member))].join(', ')
        + (e.cut.total > e.cut.lines.length ? ' and others.' : '.')))
  }
  show($('history'), [runs, new Date().toDateString()], () => [runs?.length ? make('ol', { tabIndex: 0 }, ...runs.map(entry))
    : text('p', runs ? 'No run has ended yet.' : 'The history is not available.', 'dim')])
}

function drawTranscript() {
  const lines = status.transcript.lines || []
  set($('transcript'), 'hidden', !lines.length)
  show($('log'), lines, () => lines.toReversed().map(l => make('li', {}, make('time', { dateTime: l.at, textContent: clock(l.at) }),
    text('span', (l.member && !l.text.startsWith(l.member) ? l.member + ': ' : '') + l.text))))
}
