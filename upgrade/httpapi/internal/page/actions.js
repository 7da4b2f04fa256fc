// The buttons and their requests.

let busy = false  // a button's action is in progress
let upload = null // { name, size, sent, began, abort } while one is under way
let uploaded = '' // run ID of this page's upload, until its plan is shown

const withQuery = (path, pairs) => pairs.length ? path + '?' + new URLSearchParams(pairs) : path

// post sends a request with the options of the open dialog. An empty body is omitted.
function post(path, query = [], body = {}) {
  const fields = Object.entries(body).filter(([, value]) => value && (typeof value !== 'object' || Object.keys(value).length))
  return request(withQuery(path, [...query, ...remedies()]), { method: 'POST', body: fields.length ? Object.fromEntries(fields) : undefined,
    headers: reasonHeader() })
}

const previous = () => status.members.find(m => m.previous)?.previous
const rollbackTarget = () => status.rollback?.to
const staying = () => status.members.filter(m => status.rollback?.cannot?.includes(m.id))

// namedRollback returns the first suggested rollback if it names a version that the usual button does not restore.
function namedRollback() {
  const step = steps().find(step => step.command?.[0] === 'rollback')
  if (step?.command[1] !== '--to' || !may('rollback')) return null
  const isUsual = offered('rollback') && step.command[2] === rollbackTarget()
  return isUsual ? null : { to: step.command[2], text: step.text }
}

// rollback asks for confirmation, and requests exactly the target version and exclusions that the dialog shows.
function rollback(title, yes, means, query, waves) {
  const to = rollbackTarget(), stay = staying(), keys = [...new Set(status.members.flatMap(m => m.previous_revoked || []))]
  const withdrawn = status.feed?.withdrawn_releases?.[to]
  const exactly = [...status.rollback?.to ? [['to', to]] : [], ...stay.map(m => ['forget', m.id])]
  return question({ title, yes, word: to || 'back', reason: true, waves,
    lines: [...means, ...stay.slice(0, most).map(m => m.id + ' cannot roll back to ' + to + ', and stays on ' + named(m.version) + '.'),
      stay.length > most && 'The same applies to ' + (stay.length - most) + ' more.',
      withdrawn && 'Warning: ' + to + ' was withdrawn by its maintainer: ' + withdrawn,
      keys.length && 'That version was signed by a key that is no longer trusted: ' + list(keys) + '.'],
    send: () => post('rollback', [...query, ...exactly], { rollout: rollout() }) })
}

// start shows the plan, and on confirmation starts exactly that plan.
function start() {
  let plan
  return question({ title: 'Start the upgrade to ' + named(status.run.to) + '?', lines: ['Checking the members…'], yes: 'Start',
    reason: true, hold: true, waves: {},
    async preview(current) {
      const waves = Object.entries(rollout()).map(([name, value]) => [name.replace('_', '-'), value === true ? 1 : value])
      const answer = await (await request(withQuery('plan', [...remedies(), ...waves]), { method: 'POST' })).json()
      if (!current()) return false
      plan = answer
      write($('question'), plan.ready ? 'Start the upgrade to ' + named(plan.to) + '?' : 'The upgrade cannot start yet')
      $('means').replaceChildren(...problems(plan.problems || []), ...plan.ready ? planned(plan) : [])
      suggest(plan.problems || [])
      return plan.ready
    },
    send: () => post('run', [['plan', plan.id]], { rollout: rollout(), pause_after: +form.elements.hold.checked }) })
}

function planned(plan) {
  const steps = plan.steps || [], w = plan.waves, few = steps.length <= 8
  const order = w?.rollout.waves ? steps.length + ' members, in waves of ' + w.sizes.slice(0, most).join(', ')
      + (w.sizes.length > most ? ' and more.' : '.') + (w.left_ns >= 1e10 ? ' That takes about ' + span(w.left_ns / 1e9) + '.' : '')
    : !few && steps.length + ' members, one at a time, the leader last.'
  const effects = [...plan.cost || [], ...w?.notes || [], plan.way_back && 'For a rollback: ' + plan.way_back, ...plan.data || [],
    ...plan.bake || []]
  return [notes(plan.to), text('h3', 'Order'), order && text('p', order),
    few && make('ol', {}, ...steps.map(s =>
      text('li', s.member + ': ' + named(s.from) + ' → ' + named(s.to) + (s.because ? ' (' + s.because + ')' : '')))),
    text('h3', 'What to expect'), make('ul', {}, ...effects.map(line => text('li', sentence(line))))].filter(Boolean)
}

// download asks for confirmation, and stages a release from the feed. That route accepts options only in the body.
function download(version) {
  const chosen = name => remedies().filter(([n]) => n === name).map(([, value]) => value)
  return question({ title: 'Download ' + version + '?', yes: 'Download', outage: false,
    lines: [notesOf(version), 'The members download and verify it. Nothing restarts until you start the upgrade.'],
    send: () => request('latest', { method: 'POST', body: { version, skip: chosen('skip'), forget: chosen('forget') } }) })
}

const dataFiles = (kind, what) => status.members.flatMap(m => (m.data?.[kind] || []).map(f =>
  what + ' removed' + (single() ? '' : ' on ' + m.id) + ': ' + f.path + ', last written ' + clock(f.written_at) + '.'))
const advisedSkips = () => ['failed-before', 'canary-analysis'].filter(id => steps().some(s => s.command?.includes(id)))
const resume = () => request('resume', { method: 'POST' })
const unstage = () => request('stage', { method: 'DELETE', headers: reasonHeader() })

// cancel returns once the run is being cancelled. The response may come later: a member that has had no turn waits
// until another member's turn ends.
async function cancel() {
  const answer = unstage()
  do {
    if (await Promise.race([answer, sleep(100)])) return
  } while (status.phase !== 'cancelling')
}

// buttonActions maps each verb to its button. Entries without a label get their button from the advice.
const buttonActions = {
  login: { label: 'Log in', run: () => logIn() },
  stage: { label: 'Upload a release', run: () => $('file').click() },
  stop: { label: 'Stop the upload', run: () => upload.abort() },
  latest: { label: 'Download release', run: () => download(status.feed.latest) },
  start: { label: 'Start', run: start },
  overrule: { label: 'End the alarm', run: () => question({ title: 'Overrule canary analysis?', yes: 'End the alarm',
    send: resume, lines: [sentence(status.analysis.alarm), 'No member has shown that the release works.'] }) },
  resume: { label: 'Resume', run: () => !alarmHolds() ? resume() : question({ title: 'Overrule canary analysis?',
    yes: 'Resume', send: resume, lines: [sentence(status.analysis.alarm),
      'The remaining members are upgraded, and no alarm pauses this run again.'] }) },
  pause: { label: 'Pause', run: () => request('pause', { method: 'POST' }) },
  retry: { label: 'Retry', run: () => question({ title: 'Retry the ' + called() + ' to ' + named(status.run.to) + '?', yes: 'Retry',
    lines: [single() ? 'The server restarts.' : 'It continues with the members that do not run that version yet.',
      advisedSkips()[0] && 'This binary was rolled back. To try it again, skip the check failed-before.',
      advisedSkips()[1] && 'If the release is not at fault, also skip canary-analysis.'],
    reason: true, prepare: () => advisedSkips().forEach(id => offerSkip(id)),
    send: () => post('retry') }) },
  proceed: { run: ({ text, command }) => question({ title: sentence(text + '?'), yes: 'Continue', word: 'continue',
    lines: ['The run does not wait for an excluded member, and does not upgrade it.',
      command.includes('--allow-outage') && 'Too few members are left, so clients may have to wait during each restart.'],
    send: () => post('retry', command.flatMap((word, i) =>
      word === '--forget' ? [['forget', command[i + 1]]] : word === '--allow-outage' ? [['allow-outage', '1']] : [])) }) },
  rollback: { label: 'Roll back', run: () => rollback('Roll back to ' + named(rollbackTarget()) + '?', 'Roll back',
    [single() ? 'The server restarts into that version.' : 'The members that run another version restart into it, the leader last.',
      status.status === 'staged' && 'The staged release is removed.'], [], status.waves?.rollout || {}) },
  'rollback-named': { label: 'Roll back', run: () => {
    const { to, text } = namedRollback()
    return question({ title: 'Roll back to ' + named(to) + '?', yes: 'Roll back', word: to, reason: true,
      lines: [sentence(text)], send: () => post('rollback', [['to', to]]) })
  } },
  'rollback-now': { label: 'Roll back now', run: () => rollback('Cancel the upgrade and roll back to ' + named(rollbackTarget()) + '?',
    'Roll back now', ['This waits for a member that is restarting, even if it hangs.',
      'Then the upgraded members roll back, ' + (status.waves ? 'with the same waves and limits.' : 'one at a time.')], [['now', '1']]) },
  commit: { label: 'Commit', run: () => question({ title: 'Commit this version?', yes: 'Commit permanently',
    word: self()?.version || 'commit', send: () => request('commit', { method: 'POST' }),
    lines: ['The previous binary' + (previous() ? ', ' + previous() + ',' : '') + ' is deleted, so rollback is no longer possible.',
      ...dataFiles('aside', 'Data that was set aside, and exists nowhere else, is'), ...dataFiles('copies', 'A copy of the data is')] }) },
  unstage: { label: 'Cancel', run: () => question({ title: 'Cancel the ' + called() + '?', yes: 'Cancel the ' + called(), word: 'cancel',
    lines: ['A restart in progress is completed, and no other starts. Upgraded members keep the new binary.'],
    reason: true, send: cancel }) },
  discard: { label: 'Discard', run: () => question({ title: 'Discard ' + named(status.run.to) + '?', yes: 'Discard',
    lines: ['The release is removed from all members. No binary has been replaced.'], send: unstage }) },
  dismiss: { label: 'Dismiss', run: () => question({ title: 'Dismiss this result?', yes: 'Dismiss', send: unstage,
    lines: ['The result stays in the history, and its archive is removed. No binary is changed.',
      status.status === 'failed' && 'After that you cannot retry it.'] }) },
}

const canUpload = () => may('stage') && !upload && !downloading() && (status.status === 'none' || over()) && status.phase !== 'cancelling'
  && status.rolling_restart?.status !== 'working'

// slots returns the verbs for the four button positions. The first is the suggested next step.
function slots() {
  if (wantsLogin !== null) return ['login']
  if (!status) return []
  if (upload) return [upload.sent < upload.size && 'stop']
  const s = status, r = s.run,
    can = verb => offered(verb) && may(verb) && (advised(verb) || !['start', 'retry', 'commit'].includes(verb)) && verb
  if (working()) {
    const back = s.phase !== 'cancelling' && r.kind === 'upgrade' && r.back_to && may('rollback-now')
    if (alarmHolds() && namedRollback()) return ['rollback-named', can('resume'), can('unstage')]
    if (alarmHolds() && back && advised('rollback')) return ['rollback-now', can('resume'), can('unstage')]
    return [can('resume') || !single() && can('pause'), back && 'rollback-now', can('unstage')]
  }
  if (s.status.startsWith('stag')) return [can('resume') || can('start'), can('unstage') && 'discard', can('rollback')]
  const next = canUpload() && (s.feed?.latest && may('start') ? 'latest' : 'stage'), dismiss = can('unstage') && 'dismiss'
  const rollback = namedRollback() ? 'rollback-named' : can('rollback')
  const buttons = { rollback, retry: can('retry'), FILE: next, latest: next }
  const urgent = (s.status === 'failed' || s.feed?.withdrawn || s.analysis?.alarm)
    && steps().map(step => buttons[step.command?.[0]]).find(Boolean)
  const alarm = s.analysis?.alarm && s.waiting?.reason !== 'CommitsLost' // resume then overrules it
  const overrule = alarm && can('resume') && advised('resume') && 'overrule'
  const first = !alarm && can('resume') || urgent || next
  const rest = [rollback, can('retry') || can('commit') || overrule, dismiss]
  return [first, ...rest.map(verb => verb === first ? next : verb).filter(verb => verb || s.status !== 'failed')]
}

function drawActions(at) {
  const all = slots().map((verb, slot) => ({ verb, slot })).filter(({ verb }) => verb)
  const focused = $('actions').contains(document.activeElement)
  keep($('actions'), all, b => b.slot + b.verb, ({ verb, slot }) => {
    const b = make('button', { textContent: buttonActions[verb].label, onclick: () => b.ariaDisabled === 'true' || act(verb) })
    b.style.gridArea = 's' + slot
    return b
  }, (b, { verb, slot }) => {
    set(b, 'className', slot || at.advice?.commands?.length ? '' : 'main')
    set(b, 'ariaDisabled', String(verb !== 'stop' && verb !== 'login' && (busy || !!lostSince))) // disabled would take the focus away
  })
  set($('actions'), 'className', status?.may?.length === 0 ? 'none' : '')
  if (focused && !$('actions').contains(document.activeElement)) focusTop()
}

// act performs the action for a verb. Those that send no request directly do not lock the buttons.
const act = (verb, argument) => ['stop', 'login', 'stage'].includes(verb) ? buttonActions[verb].run()
  : busy || exclusively(() => buttonActions[verb].run(argument))

// exclusively disables the buttons while work runs, and shows its error. The lock outlasts a double click, whose second
// click would hit Resume where Pause was.
async function exclusively(work) {
  const doubleClick = sleep(700)
  busy = true
  $('answer').replaceChildren()
  draw()
  try {
    await work()
  } catch (e) {
    $('answer').replaceChildren(...refused(e))
  }
  await doubleClick
  busy = false
  draw()
  if (document.activeElement === document.body) focusTop()
}

// stage uploads a file. If a skippable check fails, it offers to skip the check and upload again.
async function stage(file) {
  if (!file || busy || !status || !canUpload()) return
  await exclusively(async () => {
    const limit = status.max_archive
    if (!file.size || file.size > limit) {
      throw { advice: file.size ? file.name + ' has ' + bytes(file.size) + ', and this server accepts archives of up to ' + bytes(limit)
        + ' (MaxArchive). Nothing was sent.' : file.name + ' is empty. Choose the archive of a release.' }
    }
    let options = [], failure
    while (options && (failure = await transmit(file, options).then(() => null, e => e))) {
      const e = failure
      const avoidable = c => c.severity === 'blocker' && (c.skippable || c.id === 'members-healthy')
      if (!e.checks?.some(avoidable) && e.reason !== 'MemberUnhealthy') {
        throw Object.assign(e, { heading: file.name + ' was refused' })
      }
      const chosen = options
      options = null
      await question({ title: file.name + ' was refused', yes: 'Upload again', send: async () => { options = remedies() },
        prepare() {
          $('refusal').replaceChildren(...refused(e))
          for (const [name, value] of chosen) name === 'skip' && offerSkip(value)
          suggest(e.checks, e.reason, false)
          for (const box of $('remedies').querySelectorAll('input')) box.checked = chosen.some(([, value]) => value === box.value)
        } })
    }
  })
}

// transmit sends file with XMLHttpRequest, since fetch reports no upload progress.
function transmit(file, options) {
  const xhr = new XMLHttpRequest()
  upload = { name: file.name, size: file.size, sent: 0, began: Date.now(), abort: () => xhr.abort() }
  draw()
  return new Promise((done, fail) => {
    xhr.open('POST', server + withQuery('stage', options))
    xhr.withCredentials = !!server
    xhr.responseType = 'json'
    xhr.setRequestHeader('Content-Type', 'application/octet-stream')
    if (login) xhr.setRequestHeader('Authorization', login)
    xhr.upload.onprogress = e => { upload.sent = e.loaded, draw() }
    xhr.onload = () => {
      if (xhr.status !== 201) return fail(refusal(xhr, xhr.response))
      uploaded = xhr.response?.Staged?.Run
      done()
    }
    xhr.onabort = done
    xhr.onerror = () => fail({ advice: 'The upload of ' + file.name + ' was interrupted: the file cannot be read, the connection was lost, '
      + 'or the server rejected it early (check its log). Try again.' })
    xhr.send(file)
  }).finally(() => { upload = null })
}

// showPlanOfUpload opens the plan once the release that this page has uploaded is staged.
function showPlanOfUpload() {
  if (busy || !uploaded || status.run?.id !== uploaded || status.status !== 'staged') return
  uploaded = ''
  if (slots()[0] === 'start' && !runsStaged()) act('start')
}

$('drop').onclick = () => busy || act('stage')
$('file').onchange = () => {
  const [file] = $('file').files
  $('file').value = ''
  stage(file)
}
// Handle drops anywhere, even if the file is ignored. Otherwise the browser would navigate to the file.
document.ondragover = e => {
  if (!e.dataTransfer.types.includes('Files')) return
  e.preventDefault()
  const takes = !!status && !busy && canUpload()
  e.dataTransfer.dropEffect = takes ? 'copy' : 'none'
  document.body.classList.toggle('dragging', takes)
}
document.ondragleave = () => document.body.classList.remove('dragging')
document.ondrop = e => {
  const files = e.dataTransfer.files
  document.body.classList.remove('dragging')
  if (!files.length) return
  e.preventDefault()
  if (files.length > 1) $('answer').replaceChildren(...refused({ advice: 'Drop one archive. Its signature is inside it.' }))
  else stage(files[0])
}
