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

// refused draws why a request has failed. The message of a refusal only repeats its checks, if it has any.
const refused = e => !e.status
  ? [notice({ tone: 'bad', lines: [e.advice || 'The server did not respond. It is safe to try again.'] })]
  : e.checks.length ? [...e.heading ? [notice({ tone: 'bad', lines: [e.heading] })] : [], ...problems(e.checks)]
    : [notice({ tone: 'bad', lines: [e.heading, sentence(e.message), e.remedy && 'To do: ' + e.remedy] })]

// offer adds a checkbox for a query parameter, unless it already exists.
function offer(name, value, label) {
  if ([...$('remedies').querySelectorAll('input')].some(i => i.name === name && i.value === value)) return
  $('remedies').append(make('label', { className: 'choice' }, make('input', { type: 'checkbox', name, value }), label))
}

const offerSkip = id => offer('skip', id, 'Skip the check ' + id
  + (id === 'failed-before' ? ': retry a binary that has already failed there' : ''))

// suggest offers the options that would overcome the failed checks, or a refusal with that reason.
function suggest(checks, reason = '', outage = true) {
  const blockers = checks.filter(c => c.severity === 'blocker')
  const quorum = ['QuorumAtRisk', 'TwoVoters'].includes(reason)
    || blockers.some(c => c.id === 'two-voters' || c.id === 'quorum-without-one')
  for (const c of blockers) if (c.skippable) offerSkip(c.id)
  if (outage && quorum) offer('allow-outage', '1', 'Allow an outage: clients wait while a member restarts')
  if (!blockers.length && !reason) return
  for (const m of status.members.filter(down).slice(0, most)) offer('forget', m.id, 'Exclude ' + m.id + ': it is permanently lost')
}

const remedies = () => [...$('remedies').querySelectorAll(':checked')].map(i => [i.name, i.value])

// rollout returns the waves and limits from the form. Empty fields are omitted, so the server's defaults apply.
function rollout() {
  if ($('rollout').hidden) return {}
  const { waves, max_down, max_failures, by_zone } = form.elements
  const all = { waves: waves.value.trim(), max_down: max_down.value.trim(), by_zone: by_zone.checked,
    max_failures: max_failures.value && (+max_failures.value || -1) }
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value))
}

// reasonHeader returns the request header for the reason in the form.
function reasonHeader() {
  const reason = $('why').hidden ? '' : $('reason').value.replace(/\s+/g, ' ').trim()
  return reason ? { 'Upgrade-Reason': encodeURIComponent(reason.toWellFormed()) } : {}
}

const subject = () => status.run?.id + ' ' + status.status

// withdrawQuestion closes the dialog if the run has changed since it opened, because confirming would now have a
// different effect.
function withdrawQuestion() {
  const { open, asked } = $('ask')
  if (!open || asked.about === subject() || asked.sending()) return
  $('ask').close()
  $('answer').replaceChildren(notice({ tone: 'calm', lines: ['The run has changed while the dialog was open. Nothing was sent.'] }))
}

// question opens the dialog, and calls q.send on each confirmation until it succeeds or the operator cancels. q has:
//
//   title, lines, yes   the question, what it means, and the label of the button
//   word                the confirmation to type, for requests that cannot be undone at once
//   reason, hold, waves which fields to show; waves holds their initial values
//   prepare             is called once the dialog is empty
//   preview             is called at first and when an option changes, and resolves to whether the request can be sent
//   outage              false if the request takes no allow-outage
function question(q) {
  const dialog = $('ask')
  let ready = !q.preview, sending = false, previews = 0
  const enable = () => { $('yes').disabled = !ready || sending || !!q.word && $('word').value.trim() !== q.word }
  const report = e => {
    $('refusal').replaceChildren(...refused(e))
    if (e.status) suggest(e.checks, e.reason, q.outage)
  }
  const preview = async () => {
    const mine = ++previews, current = () => mine === previews
    ready = false
    enable()
    const worth = await q.preview(current).catch(e => { if (current()) report(e) })
    if (current()) ready = !!worth
    if (current()) enable()
  }
  form.reset()
  $('reason').setCustomValidity('')
  write($('question'), q.title)
  $('means').replaceChildren(...(q.lines || []).filter(Boolean).map(line => text('p', line)))
  $('refusal').replaceChildren()
  $('remedies').replaceChildren()
  $('why').hidden = !q.reason
  $('hold').hidden = !q.hold || status.members.length < 2
  $('rollout').hidden = !q.waves || status.members.length < 4
  $('rollout').open = !!q.waves && status.members.length > most
  for (const [name, value] of Object.entries(q.waves || {})) {
    if (form.elements[name]) form.elements[name][name === 'by_zone' ? 'checked' : 'value'] = value < 0 ? 0 : value
  }
  $('typed').hidden = !q.word
  write($('typed').firstChild, 'Type ' + q.word + ' to confirm')
  write($('yes'), q.yes)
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
  const asked = dialog.asked = { about: subject(), sending: () => sending }
  form.onsubmit = async e => {
    e.preventDefault()
    if ($('yes').disabled) return
    sending = true
    enable()
    const failure = await q.send().then(() => null, e => e)
    sending = false
    if (dialog.asked !== asked || !dialog.open) return failure && $('answer').replaceChildren(...refused(failure))
    if (!failure) return dialog.close()
    report(failure)
    $('refusal').scrollIntoView({ block: 'nearest' })
    q.preview && failure.reason === 'PlanChanged' ? preview() : enable()
  }
  q.prepare?.()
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
