// What each verb asks the operator, and which request it sends. run gets an action; see steps.js.

// post sends options as the body of a request, with the reason in the open dialog.
const post = (path, body) => request(path, { method: 'POST', body, headers: reasonHeader() })

// withOptions returns path with options as its query, for the routes whose body is an archive.
function withOptions(path, { rollout, ...options }) {
  const pairs = Object.entries({ ...options, ...rollout }).flatMap(([key, value]) =>
    [value].flat().filter(Boolean).map(one => [key.replaceAll('_', '-'), one === true ? 1 : one]))
  return pairs.length ? path + '?' + new URLSearchParams(pairs) : path
}

// forStaging returns those of options that an upload or a download takes. The others apply to the start.
const forStaging = ({ skip, forget, rollout }) => ({ skip, forget, rollout: rollout?.fetch_by_wave && { fetch_by_wave: true } })

const previous = () => status.members.find(m => m.previous)?.previous

// rollback shows the server's preview, and on confirmation requests exactly the target version that the dialog names.
function rollback(action) {
  const { now } = action.options, to = action.options.to || status.rollback?.to
  return question({ action, title: (now ? 'Cancel the upgrade and roll back to ' : 'Roll back to ') + named(to) + '?',
    lines: ['Checking the members…'], word: to || 'back', reason: true, waves: !now,
    async preview(options, current) {
      const plan = await request('rollback/plan', { method: 'POST', body: { ...options, to } })
        .then(answer => answer.json(), e => e.reason === 'NoSuchPath' ? estimateRollback(to, options) : Promise.reject(e))
      if (!current()) return false
      const lines = plan.action === 'none' ? ['Nothing would change: that rollback is under way or done.'] : plan.effects || []
      $('means').replaceChildren(...lines.map(line => text('p', line)),
        ...[...plan.data || [], ...plan.warnings || []].map(line => notice({ tone: 'waits', lines: [sentence(line)] })))
      $('risk').hidden = !plan.risky
      return plan.action !== 'none'
    },
    send: options => post('rollback', { ...options, to }) })
}

// estimateRollback stands in for the preview that a server of version 0.7.0 lacks.
function estimateRollback(to, options) {
  const keys = [...new Set(status.members.flatMap(m => m.previous_revoked || []))], withdrawn = status.feed?.withdrawn_releases?.[to]
  const stay = to === status.rollback?.to && status.rollback.cannot || []
  return {
    effects: [single() ? 'The server restarts into that version.' : 'The members that run another version restart into it.',
      stay.length && list(stay) + ' cannot roll back to ' + to + '.', staged() && 'The staged release is removed.'].filter(Boolean),
    warnings: [withdrawn && to + ' was withdrawn by its maintainer: ' + withdrawn,
      keys.length && 'That version was signed by a key that is no longer trusted: ' + list(keys),
      options.restore_data && 'Everything written since the upgrade is set aside'].filter(Boolean),
  }
}

// start shows the plan, and on confirmation starts exactly that plan.
function start(action) {
  let plan
  return question({ action, title: 'Start the upgrade to ' + named(status.run.to) + '?', lines: ['Checking the members…'],
    reason: true, hold: true, waves: true,
    async preview(options, current) {
      const answer = await (await request(withOptions('plan', options), { method: 'POST' })).json()
      if (!current()) return false
      plan = answer
      write($('question'), plan.ready ? 'Start the upgrade to ' + named(plan.to) + '?' : 'The upgrade cannot start yet')
      $('means').replaceChildren(...problems(plan.problems || []), ...plan.ready ? planned(plan) : [])
      suggest(plan.problems || [])
      return plan.ready
    },
    send: options => post('run', { ...options, plan: plan.id, pause_after: +form.elements.hold.checked }) })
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

// check runs the checks, and shows those that fail.
async function check({ options }) {
  const installed = suggested('restart')?.options.installed
  tell([notice({ tone: 'calm', lines: ['Checking the members…'] })])
  const report = await (await request(withOptions('check', { ...options, installed }), { method: 'POST' })).json()
  const verdict = report.ready ? { tone: 'good', lines: ['The checks have passed.'] } : { tone: 'bad', lines: ['A check has failed.'] }
  tell([notice(verdict), ...problems((report.checks || []).filter(c => c.result === 'fail'))])
}

// lookForRelease makes the server read its feed now.
async function lookForRelease() {
  const feed = await (await request('available', { method: 'POST' })).json()
  tell([notice({ tone: 'calm', lines: [feed.latest ? feed.latest + ' is available.' : 'The feed offers no newer release.'] })])
}

// download asks for confirmation, and stages the latest release of the feed.
function download(action) {
  const version = status.feed.latest
  return question({ action, title: 'Download ' + version + '?', yes: 'Download', outage: false,
    lines: [notesOf(version), 'The members download and verify it. Nothing restarts until you start the upgrade.'],
    async send(options) {
      await post('latest', { ...forStaging(options), version })
      awaited = { options, is: run => run.to === version }
    } })
}

// resume ends a plain pause at once. Otherwise it overrules something, and asks first.
function resume(action) {
  const send = () => request('resume', { method: 'POST' }), alarm = status.analysis?.alarm
  if (status.paused && !alarmHolds()) return send()
  if (!overrules()) return question({ action, title: 'Resume?', send })
  return question({ action, title: 'Overrule canary analysis?', send, lines: [sentence(alarm),
    working() && 'The remaining members get their turns, and no alarm pauses this run again.'] })
}

const overrules = () => !!status.analysis?.alarm && status.waiting?.reason !== 'CommitsLost' && !restarting()

const retry = action => question({ action, title: 'Retry the ' + called() + ' to ' + named(status.run.to) + '?',
  lines: [single() ? 'The server restarts.' : 'It continues with the members that do not run that version yet.'],
  word: working() && 'continue', reason: true, send: options => post('retry', options) })

const restart = action => question({ action, reason: true, send: options => post('restart', options),
  title: 'Restart ' + (list(action.options.members || []) || (single() ? 'the server' : 'the members, one at a time')) + '?' })

const dataFiles = (kind, what) => status.members.flatMap(m => (m.data?.[kind] || []).map(f =>
  what + ' removed' + (single() ? '' : ' on ' + m.id) + ': ' + f.path + ', last written ' + clock(f.written_at) + '.'))

const commit = action => question({ action, title: 'Commit this version?', yes: 'Commit permanently',
  word: self()?.version || 'commit', send: () => request('commit', { method: 'POST' }),
  lines: ['The previous binary' + (previous() ? ', ' + previous() + ',' : '') + ' is deleted, so rollback is no longer possible.',
    ...dataFiles('aside', 'Data that was set aside, and exists nowhere else, is'), ...dataFiles('copies', 'A copy of the data is')] })

const remove = path => request(path, { method: 'DELETE', headers: reasonHeader() })

// cancel returns once the run is being cancelled. The response may come later: a member that has had no turn waits
// until another member's turn ends.
async function cancel() {
  const answer = remove('stage')
  do {
    if (await Promise.race([answer, sleep(100)])) return
  } while (status.phase !== 'cancelling')
}

function declareUnchanged(action) {
  const version = action.options.schema_unchanged
  return question({ action, title: 'Declare that ' + version + ' did not change the schema?', word: version, reason: true,
    lines: ['Older members serve again. If the schema has changed, they may corrupt the data.'],
    send: () => post(withOptions('schema-unchanged', { version })) })
}

// removal returns the label and the question of the commands cancel and unstage, which end whatever there is.
function removal() {
  if (restarting()) {
    const { id, drain, named } = status.rolling_restart, what = drain ? 'the drain' : 'the restart'
    return { label: 'Cancel', title: 'Cancel ' + what + '?', yes: 'Cancel ' + what, word: 'cancel', reason: true,
      lines: [drain ? 'Make sure that no reboot is pending on ' + named[0] + ', since another member may then stop.'
        : 'A restart in progress is completed, and no other starts.'],
      send: () => remove(withOptions('restart', { id })) }
  }
  if (working()) {
    return { label: 'Cancel', title: 'Cancel the ' + called() + '?', yes: 'Cancel the ' + called(), word: 'cancel', reason: true,
      lines: ['A restart in progress is completed, and no other starts. Members that have had their turn keep their binary.'],
      send: cancel }
  }
  if (staged()) {
    return { label: 'Discard', title: 'Discard ' + named(status.run.to) + '?', send: () => remove('stage'),
      lines: ['The release is removed from all members. No binary has been replaced.'] }
  }
  return { label: 'Dismiss', title: 'Dismiss this result?', send: () => remove('stage'),
    lines: ['The result stays in the history, and its archive is removed. No binary is changed.',
      status.status === 'failed' && 'After that you cannot retry it.'] }
}

// buttonActions describes each verb. label and needs get the options; needs returns the verbs that the caller must be
// permitted. A verb that is local sends no request itself, and works without a connection.
const buttonActions = {
  login: { label: () => 'Log in', needs: () => [], local: true, run: () => logIn() },
  stop: { label: () => 'Stop the upload', needs: () => [], local: true, run: () => upload.abort() },
  stage: { label: () => 'Upload a release', needs: () => ['stage'], run: () => $('file').click() },
  latest: { label: () => 'Download release', needs: () => ['stage', 'start'], run: download },
  available: { label: () => 'Read the feed', needs: () => ['start'], run: lookForRelease },
  check: { label: () => 'Run the checks', needs: () => ['start'], run: check },
  start: { label: () => 'Start', needs: () => ['start'], run: start },
  pause: { label: () => 'Pause', needs: () => ['pause'], run: () => request('pause', { method: 'POST' }) },
  resume: { label: () => overrules() && !working() ? 'End the alarm' : 'Resume', needs: () => ['resume'], run: resume },
  retry: { label: () => 'Retry', needs: () => ['retry'], run: retry },
  restart: { label: () => 'Restart', needs: () => ['start'], run: restart },
  rollback: { label: o => o.now ? 'Roll back now' : 'Roll back', needs: o => [o.now ? 'rollback-now' : 'rollback'], run: rollback },
  commit: { label: () => 'Commit', needs: () => ['commit'], run: commit },
  unstage: { label: () => removal().label, needs: () => ['unstage'], run: action => question({ action, ...removal() }) },
  unchanged: { label: () => 'Declare unchanged', needs: () => ['rollback-now'], run: declareUnchanged },
}

const labelOf = action => buttonActions[action.verb].label(action.options)
