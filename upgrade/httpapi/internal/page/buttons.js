// The bar of buttons.

let busy = false // a button's action is in progress

const plain = (verb, options = {}) => ({ verb, options })

// available returns the action for verb: the server's suggestion, or else one with options if the server accepts it.
function available(verb, options) {
  const action = plain(verb, options)
  return suggested(verb) || offered(verb) && permitted(action) && action
}

// usualSlots returns the actions that have a place in the bar in this state, whatever the server suggests first.
function usualSlots() {
  const rollback = available('rollback', { forget: status.rollback?.cannot, rollout: status.waves?.rollout })
  if (restarting()) return [suggested('resume'), rollback, suggested('unstage') || may('unstage') && plain('unstage')]
  if (working()) {
    const reversible = status.phase !== 'cancelling' && !rollingBack() && status.run.back_to && may('rollback-now')
    const rollbackNow = suggested('rollback') || reversible && plain('rollback', { now: true, forget: status.rollback?.cannot })
    return [available('resume') || !single() && available('pause'), rollbackNow, available('unstage')]
  }
  if (staged()) return [available('resume') || suggested('start'), available('unstage'), rollback]

  const download = suggested('latest') || status.feed?.latest && may('start') && plain('latest')
  const install = canUpload() && (download || suggested('stage') || plain('stage'))
  return [install, rollback, suggested('retry') || suggested('commit') || available('resume'), available('unstage')]
}

// slots returns the actions for the four button positions. The main action takes the first. It trades places with the
// usual one there, so that the others stay where they are.
function slots() {
  if (wantsLogin !== null) return [plain('login')]
  if (!status || status.stale) return []
  if (upload) return [plain('stop')]
  const usual = usualSlots(), main = mainAction()
  if (!main) return usual

  const place = usual.findIndex(action => action?.verb === main.verb)
  if (place < 0) return [main, ...usual.filter(Boolean)].slice(0, 4)
  return usual.with(place, usual[0]).with(0, main)
}

function drawActions() {
  const all = slots().map((action, slot) => ({ action, slot })).filter(({ action }) => action)
  const focused = $('actions').contains(document.activeElement)
  const hasMain = wantsLogin !== null || !!status && !upload && !!mainAction()
  keep($('actions'), all, ({ action, slot }) => slot + labelOf(action), ({ action, slot }) => {
    const b = make('button', { textContent: labelOf(action), onclick: () => act(b.action) })
    b.style.gridArea = 's' + slot
    return b
  }, (b, { action, slot }) => {
    b.action = action
    set(b, 'className', hasMain && !slot ? 'main' : '')
    // The property disabled would take the focus away.
    set(b, 'ariaDisabled', String(!buttonActions[action.verb].local && (busy || !!lostSince)))
  })
  for (const b of $('advice').querySelectorAll(':scope > button')) set(b, 'ariaDisabled', String(busy || !!lostSince))
  set($('actions'), 'className', status?.may?.length === 0 ? 'none' : '')
  if (focused && !$('actions').contains(document.activeElement)) focusTop()
}

// act performs an action. Those that send no request directly do not lock the buttons.
function act(action) {
  const { run, local } = buttonActions[action.verb]
  if (local) return run()
  if (busy || lostSince) return
  return action.verb === 'stage' ? run() : exclusively(() => run(action))
}

// exclusively disables the buttons while work runs, and shows its error. The lock outlasts a double click, whose second
// click would hit Resume where Pause was.
async function exclusively(work) {
  const doubleClick = sleep(700)
  busy = true
  awaited = null
  $('answer').replaceChildren()
  draw()
  try {
    await work()
  } catch (e) {
    draw() // first, since the header may grow and push the refusal out of view
    tell(refused(e))
  }
  await doubleClick
  busy = false
  draw()
  if (document.activeElement === document.body) focusTop()
}
