// Helpers to build elements, and to format times and lists.

const $ = id => document.getElementById(id)
const make = (tag, props, ...children) => {
  const e = Object.assign(document.createElement(tag), props)
  e.append(...children.filter(Boolean))
  return e
}
const text = (tag, textContent, className = '') => make(tag, { textContent, className })
const set = (e, key, value) => { if (e[key] !== value) e[key] = value }
const write = (e, textContent) => set(e, 'textContent', textContent)

const focusTop = () => $('title').focus({ preventScroll: true }) // the buttons come next

// show redraws e only if about has changed, which preserves the user's text selection.
function show(e, about, draw) {
  const key = JSON.stringify(about)
  if (e.about === key) return
  e.about = key
  const focused = e.contains(document.activeElement)
  e.replaceChildren(...draw().filter(Boolean))
  if (focused) focusTop()
}

// keep gives parent one child for each item, in order, and reuses existing children by key.
function keep(parent, items, keyOf, create, update) {
  const keys = new Set(items.map(keyOf)), have = new Map()
  for (const e of [...parent.children]) keys.has(e.key) ? have.set(e.key, e) : e.remove()
  let place = parent.firstElementChild
  for (const item of items) {
    const e = have.get(keyOf(item)) || Object.assign(create(item), { key: keyOf(item) })
    if (e === place) place = e.nextElementSibling
    else parent.insertBefore(e, place)
    update(e, item)
  }
}

const sleep = ms => new Promise(done => setTimeout(done, ms))

let clockOffset = 0 // how far the clock of the server is behind ours, in ms
const now = () => Date.now() - clockOffset
const secondsSince = at => at ? Math.round((now() - Date.parse(at)) / 1000) : 0
const span = s => (s = Math.round(s)) < 60 ? s + ' s' : s < 600 && s % 60 ? Math.floor(s / 60) + ' min ' + s % 60 + ' s'
  : s < 5400 ? Math.round(s / 60) + ' min' : s < 172800 ? Math.round(s / 3600) + ' h' : Math.round(s / 86400) + ' days'
const until = at => span(Math.max(0, -secondsSince(at)))
const clock = at => {
  const t = new Date(at), today = t.toDateString() === new Date().toDateString()
  return today ? t.toLocaleTimeString() : t.toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' })
}
const bytes = n => n < 2 ** 20 ? Math.ceil(n / 1024) + ' KiB' : +(n / 2 ** 20).toFixed(1) + ' MiB'

const most = 20 // maximum number of members in a list or the timeline
const list = all => all.length > 5 ? all.slice(0, 3).join(', ') + ' and ' + (all.length - 3) + ' more'
  : all.length < 2 ? all.join('') : all.slice(0, -1).join(', ') + ' and ' + all.at(-1)
const ids = members => list(members.map(m => m.id))
const byName = new Intl.Collator(undefined, { numeric: true }).compare

// sentence adds a full stop to a server's message, and capitalizes it unless its first word may be a name.
const sentence = s => !s ? '' : (/^[a-z]+[ :;,]/.test(s) && !isName(s.match(/^[a-z]+/)[0]) ? s[0].toUpperCase() + s.slice(1) : s)
  + (/[.!?:]$/.test(s) ? '' : '.')

function copyable([before, line]) {
  if (!line) return null
  const row = make('div', { className: 'command' }, text('code', line))
  if (navigator.clipboard) {
    const copy = make('button', { type: 'button', textContent: 'Copy' })
    copy.onclick = () => navigator.clipboard.writeText(line).then(() => write(copy, 'Copied'), () => write(copy, 'Select it, and copy'))
    row.append(copy)
  }
  return make('div', {}, before && text('p', before), row)
}

// parts draws advice: { lines, output: [heading, lines], commands: [[before, command]], links, button: [label, action] }.
const parts = a => [
  ...(a.lines || []).filter(Boolean).map(line => text('p', line)),
  a.output && make('div', {}, text('strong', a.output[0]), make('pre', { textContent: a.output[1].join('\n'), tabIndex: 0 })),
  ...(a.commands || []).map(copyable),
  a.links?.length && make('p', {}, 'Try another member: ',
    ...a.links.flatMap((l, i) => [i && ', ', make('a', { href: l.page, textContent: l.id })])),
  a.button && make('button', { textContent: a.button[0], onclick: () => act(a.button[1]) }),
]

// notice draws advice with a tone in a box.
function notice(a) {
  const e = make('div', { className: 'notice' }, ...parts(a))
  e.dataset.tone = a.tone
  return e
}
