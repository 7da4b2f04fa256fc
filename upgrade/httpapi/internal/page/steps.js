// Turns the steps that the server suggests into actions. An action is { verb, options, step }: verb is a key of
// buttonActions, options has the keys of a request's body, and step is the suggestion behind it, if there is one.

// flags says for each flag of a suggested command where its value goes: [key, kind, enclosing key].
const flags = {
  '--skip-check': ['skip', 'list'],
  '--forget': ['forget', 'list'],
  '--allow-outage': ['allow_outage', 'switch'],
  '--to': ['to', 'text'],
  '--now': ['now', 'switch'],
  '--restore-data': ['restore_data', 'switch'],
  '--installed': ['installed', 'switch'],
  '--schema-unchanged': ['schema_unchanged', 'text'],
  '--waves': ['waves', 'text', 'rollout'],
  '--by-zone': ['by_zone', 'switch', 'rollout'],
  '--max-down': ['max_down', 'text', 'rollout'],
  '--max-failures': ['max_failures', 'count', 'rollout'],
  '--fetch-by-wave': ['fetch_by_wave', 'switch', 'rollout'],
}

// optionsOf returns the options in the words after a verb. It returns null for a flag that this page does not know,
// since a request without it would do something else.
function optionsOf(words) {
  const options = {}, rest = [...words]
  while (rest.length) {
    const word = rest.shift()
    if (!word.startsWith('--')) {
      (options.members ||= []).push(word)
      continue
    }
    if (!flags[word]) return null

    const [key, kind, enclosing] = flags[word], into = enclosing ? options[enclosing] ||= {} : options
    if (kind === 'switch') into[key] = true
    else if (kind === 'list') (into[key] ||= []).push(rest.shift())
    else if (kind === 'count') into[key] = +rest.shift() || -1 // the API's explicit zero
    else into[key] = rest.shift()
  }
  return options
}

// absentees returns the members for which a large cluster's suggestion has the placeholder "--forget ID".
const absentees = verb => status.members
  .filter(m => !m.healthy || verb === 'rollback' && status.rollback?.cannot?.includes(m.id)).map(m => m.id)

// actionOf returns the action that carries out a step. It returns null if that takes a shell, or is manual.
function actionOf(step) {
  if (!step?.command || step.member) return null
  const [word, ...rest] = step.command, options = optionsOf(rest)
  const verb = options?.schema_unchanged ? 'unchanged' : { FILE: 'stage', cancel: 'unstage' }[word] || word
  if (!options || !Object.hasOwn(buttonActions, verb)) return null
  if (options.forget?.includes('ID') && !isName('ID')) options.forget = absentees(verb)
  return { verb, options, step }
}

const steps = () => sent().next || []
const permitted = action => !!action && buttonActions[action.verb].needs(action.options).every(may)
const suggested = verb => steps().map(actionOf).find(action => action?.verb === verb && permitted(action))

// The page follows two steps anyway: it watches the status, and it runs the checks in the dialog of a start.
const watches = step => step.command?.[0] === 'status'
const checksForStart = step => step.command?.[0] === 'check' && steps().some(other => other.command?.[0] === 'start')

// While all is well, every step is optional. Version 0.7.0 does not mark them.
const allIsWell = () => sent().state === 'ok' && ['ok', 'info'].includes(sent().severity)

// firstCommand returns the step that the server suggests first, apart from manual and optional ones.
const firstCommand = () => allIsWell() ? null : steps().find(step => step.command && !step.optional && !checksForStart(step))

// mainAction returns the action for that step, if the page can carry it out.
function mainAction() {
  const action = actionOf(firstCommand())
  return permitted(action) ? action : null
}

// advice returns the steps for the header, in the server's order: as a sentence, as a button if the bar has none for
// it, or as a command for a shell.
function advice() {
  const inBar = slots().map(action => action?.step), all = []
  for (const step of steps().filter(step => !watches(step))) {
    const action = actionOf(step)
    if (step.command && !action) {
      const member = status.members.find(m => m.id === step.member) || self() || {}
      const purpose = (step.member ? 'On ' + step.member + ', to ' : '') + step.text + ':'
      all.push({ commands: [[sentence(purpose), command(member, ...step.command)]] })
    } else if (!step.command || step === firstCommand() || checksForStart(step)) {
      all.push({ lines: [(all.length ? 'Then: ' : 'Next: ') + step.text + '.'] })
    } else if (permitted(action) && !inBar.includes(step)) {
      // A button below a sentence would seem to carry that sentence out.
      if (all.length && !all.at(-1).button) all.push({ lines: ['Or instead:'] })
      all.push({ button: [sentence(step.text).slice(0, -1), action] })
    }
  }

  const failed = failures().find(m => m.output?.length)
  if (failed) all.push({ output: ['The last output of ' + named(status.run?.to) + (single() ? '' : ' on ' + failed.id), failed.output] })
  return all
}
