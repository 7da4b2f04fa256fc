// The confirmation dialog. It stays open if the server refuses, and then offers the options that would help.

const form = $('form')

const problem = c => notice({
  tone: c.severity === 'blocker' && c.result !== 'skipped' ? 'bad' : 'waits',
  lines: [(single() || !c.member ? '' : c.member + ': ') + c.title, sentence(c.seen), sentence(c.fix?.text)],
  commands: c.fix?.command && [[c.fix.where && !single() ? 'On ' + c.fix.where + ':' : '', c.fix.command]],
})

// problems draws each failed check once, however many members fail it.
function problems(checks) {
  const byID = new Map(), blocks = c => c.severity === 'blocker' ? 0 : 1
  for (const c of checks.toSorted((a, b) => blocks(a) - blocks(b))) byID.get(c.id)?.push(c) ?? byID.set(c.id, [c])
  return [...byID.values()].flatMap(all => all.length <= 3 ? all.map(problem)
    : [problem({ ...all[0], member: list(all.map(c => c.member)) })])
}

// tell shows the outcome of what the operator has just done, and brings it into view.
function tell(elements) {
  $('answer').replaceChildren(...elements)
  $('answer').scrollIntoView({ block: 'nearest' })
}

// refused draws why a request has failed. The message of a refusal only repeats its checks, if it has any.
const refused = e => !e.status
  ? [notice({ tone: 'bad', lines: [e.advice || 'The server did not respond. It is safe to try again.'] })]
  : e.checks.length ? [...e.heading ? [notice({ tone: 'bad', lines: [e.heading] })] : [], ...problems(e.checks)]
    : [notice({ tone: 'bad', lines: [e.heading, sentence(e.message), e.remedy && 'To do: ' + e.remedy] })]

// choices has the label of each option that the dialog shows as a checkbox.
const choices = {
  skip: id => 'Skip the check ' + id + (id === 'failed-before' ? ': retry a binary that has already failed there' : ''),
  forget: id => 'Exclude ' + id + (status.members.some(m => m.id === id && m.healthy) ? ': it stays on its version' : ': it is permanently lost'),
  allow_outage: () => 'Allow an outage: clients wait while a member restarts',
  restore_data: () => 'Restore the copy of the data: writes since the upgrade are set aside',
}

// offer adds a checkbox for an option, unless it already exists. value is true for an option that is no list.
function offer(name, value, checked = false) {
  if ([...$('remedies').querySelectorAll('input')].some(i => i.name === name && i.choice === value)) return
  const box = make('input', { type: 'checkbox', name, choice: value, checked })
  $('remedies').append(make('label', { className: 'choice' }, box, choices[name](value)))
}

// suggest offers the options that would overcome the failed checks, or a refusal with that reason.
function suggest(checks, reason = '') {
  const blockers = checks.filter(c => c.severity === 'blocker'), { verb, outage } = $('ask').asked
  const quorum = ['QuorumAtRisk', 'TwoVoters'].includes(reason)
    || blockers.some(c => c.id === 'two-voters' || c.id === 'quorum-without-one')
  if (!['stage', 'latest', 'start', 'retry', 'rollback', 'restart'].includes(verb)) return // the others take no options

  for (const c of blockers) if (c.skippable) offer('skip', c.id)
  if (outage && quorum) offer('allow_outage', true)
  if (verb === 'rollback' && reason === 'DataNotReadable' && status.members.some(m => m.data?.copies)) offer('restore_data', true)
  if (verb === 'restart' || !blockers.length && !reason) return
  for (const m of status.members.filter(m => !m.healthy && !leaves(m)).slice(0, most)) offer('forget', m.id)
}

// showOptions fills the form with the options of an action.
function showOptions(options) {
  $('remedies').replaceChildren()
  for (const name in choices) {
    for (const value of [options[name] || []].flat()) offer(name, value, true)
  }
  for (const [name, value] of Object.entries(options.rollout || {})) {
    if (form.elements[name]) form.elements[name][name === 'by_zone' ? 'checked' : 'value'] = value < 0 ? 0 : value
  }
}

// chosenOptions returns the options of an action as the operator has left them in the form.
function chosenOptions(initial) {
  const options = Object.fromEntries(Object.entries(initial).filter(([name]) => !choices[name]))
  for (const { name, choice } of $('remedies').querySelectorAll(':checked')) {
    options[name] = choice === true || [...options[name] || [], choice]
  }
  if ($('rollout').hidden) return options

  // Empty fields are omitted, so the server's defaults apply.
  const { waves, max_down, max_failures, by_zone } = form.elements
  const limits = { ...initial.rollout, waves: waves.value.trim(), max_down: max_down.value.trim(), by_zone: by_zone.checked,
    max_failures: max_failures.value && (+max_failures.value || -1) }
  return { ...options, rollout: Object.fromEntries(Object.entries(limits).filter(([, value]) => value)) }
}

// reasonHeader returns the request header for the reason in the form.
function reasonHeader() {
  const reason = $('why').hidden ? '' : $('reason').value.replace(/\s+/g, ' ').trim()
  return reason ? { 'Upgrade-Reason': encodeURIComponent(reason.toWellFormed()) } : {}
}

const subject = () => [status.run?.id, status.status, restarting(), !!status.stale].join()

// withdrawQuestion closes the dialog if the run has changed since it opened, because confirming would now have a
// different effect.
function withdrawQuestion() {
  const { open, asked } = $('ask')
  if (!open || asked.about === subject() || asked.sending()) return
  $('ask').close()
  tell([notice({ tone: 'calm', lines: ['The run has changed while the dialog was open. Nothing was sent.'] })])
}

// question opens the dialog, and calls q.send with the chosen options on each confirmation, until it succeeds or the
// operator cancels. q has:
//
//   action              its options fill the form, and its step explains it
//   title, lines, yes   the question, what it means, and the label of the button if that is not the action's
//   word                the confirmation to type, for requests that cannot be undone at once
//   reason, hold, waves which fields to show
//   failure             a refusal to show at first
//   preview             is called at first and when an option changes, and resolves to whether the request can be sent
//   outage              false if the request takes no allow_outage
function question(q) {
  const dialog = $('ask'), { verb, options, step } = q.action
  let ready = !q.preview, sending = false, previews = 0
  const confirmed = () => (!q.word || $('word').value.trim() === q.word) && ($('risk').hidden || form.elements.risk.checked)
  const enable = () => { $('yes').disabled = !ready || sending || !confirmed() }
  const report = e => {
    $('refusal').replaceChildren(...refused(e))
    if (e.status) suggest(e.checks, e.reason)
  }
  const preview = async () => {
    const mine = ++previews, current = () => mine === previews
    ready = false
    enable()
    const worth = await q.preview(chosenOptions(options), current).catch(e => {
      if (!current()) return
      $('means').replaceChildren()
      report(e)
    })
    if (current()) ready = !!worth
    if (current()) enable()
  }
  form.reset()
  $('reason').setCustomValidity('')
  write($('question'), q.title)
  write($('purpose'), step && verb !== 'start' ? sentence(step.text) : '')
  $('means').replaceChildren(...(q.lines || []).filter(Boolean).map(line => text('p', line)))
  $('refusal').replaceChildren()
  showOptions(options)
  $('risk').hidden = true
  $('why').hidden = !q.reason
  $('hold').hidden = !q.hold || status.members.length < 2
  $('rollout').hidden = !q.waves || status.members.length < 4
  $('rollout').open = !!q.waves && (status.members.length > most || Object.keys(options.rollout || {}).length > 0)
  $('typed').hidden = !q.word
  write($('typed').firstChild, 'Type ' + q.word + ' to confirm')
  write($('yes'), q.yes || labelOf(q.action))
  $('yes').className = q.word ? 'main bad' : 'main'
  $('no').onclick = () => dialog.close()
  let typing
  form.oninput = e => {
    if (q.preview && e.target.closest('#remedies, #rollout')) {
      ready = false
      previews++
      clearTimeout(typing)
      typing = setTimeout(() => { $('refusal').replaceChildren(), preview() }, e.target.type === 'checkbox' ? 0 : 500)
    }
    const excess = new TextEncoder().encode($('reason').value.trim()).length - 200
    $('reason').setCustomValidity(excess > 0 ? 'A reason may have 200 bytes. This one has ' + excess + ' too many.' : '')
    enable()
  }
  const asked = dialog.asked = { about: subject(), sending: () => sending, verb, outage: q.outage !== false }
  form.onsubmit = async e => {
    e.preventDefault()
    if ($('yes').disabled) return
    sending = true
    enable()
    const failure = await q.send(chosenOptions(options)).then(() => null, e => e)
    sending = false
    if (dialog.asked !== asked || !dialog.open) return failure && tell(refused(failure))
    if (!failure) return dialog.close()
    report(failure)
    $('refusal').scrollIntoView({ block: 'nearest' })
    q.preview && failure.reason === 'PlanChanged' ? preview() : enable()
  }
  if (q.failure) report(q.failure)
  enable()
  dialog.showModal()
  $(q.word ? 'word' : 'question').focus()
  if (q.preview) preview()
  return new Promise(done => {
    dialog.onclose = () => {
      previews++
      clearTimeout(typing)
      done()
    }
  })
}
