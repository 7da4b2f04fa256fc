// The evidence of canary analysis: figures and bar charts, before and after the restart.

const verdictTones = { passed: 'good', degraded: 'bad', failed: 'bad', pending: 'calm' }
const rounded = x => !x || x >= 9.95 ? Math.round(x).toLocaleString('en') : x < .05 ? '<0.1' : x.toFixed(1)

// A measure stacks parts of the traffic t, which lasted seconds. parts returns null if there is nothing to measure.
// floor is the lowest top of the scale, so that noise stays flat.
const measures = [
  { name: 'Requests per second', floor: 1, format: rounded, parts: (t, seconds) => seconds ? {
    served: (t.requests - (t.failed || 0) - (t.rejected || 0)) / seconds,
    late: (t.rejected || 0) / seconds, broken: (t.failed || 0) / seconds } : null },
  { name: 'Error rate', floor: 2, format: x => rounded(x) + '%',
    parts: t => t.requests ? { broken: 100 * (t.failed || 0) / t.requests } : null },
  { name: 'Latency', floor: 1, format: ms => ms < 1000 ? rounded(ms) + ' ms' : rounded(ms / 1000) + ' s',
    parts: t => t.latency_ns ? { served: t.latency_ns / 1e6 } : null },
]

// chart gives both periods the same width and the same scale, although they differ in length.
function chart({ name, floor, format, parts }, periods) {
  const sum = stack => Object.values(stack || {}).reduce((a, b) => a + b, 0)
  const [was, is] = periods.map(t => parts(t, t.seconds)).map(stack => stack ? format(sum(stack)) : 'none')
  const sides = periods.map(t => (t.series?.length ? t.series : [t])
    .map((p, _, all) => parts(p, t.seconds / all.length)))
  const top = Math.max(floor, ...sides.flat().map(sum))
  const bar = stack => make('div', { title: stack ? format(sum(stack)) : '' },
    ...Object.entries(stack || {}).filter(([, value]) => value > 0).map(([className, value]) => {
      const part = make('i', { className })
      part.style.height = 100 * value / top + '%'
      return part
    }))
  return make('div', {}, text('h3', name, 'dim'), make('p', { className: 'figures' }, text('span', was, 'dim'),
    text('span', ' → ', 'dim'), text('strong', is)),
    make('div', { className: 'plot', role: 'img', ariaLabel: `${name}: ${was} before the restart, ${is} after it` },
      text('span', format(top)), ...sides.map(side => make('div', {}, ...side.map(bar)))),
    make('p', { className: 'axis' }, text('span', span(periods[0].seconds) + ' before'), text('strong', 'restart'),
      text('span', span(periods[1].seconds) + ' after')))
}

function drawCanary() {
  const a = status.analysis?.evidence
  set($('canary'), 'hidden', !a)
  if (!a) return
  // An alarm about a route without a baseline has no period after the restart, and its charts would show no errors.
  const periods = [a.before, a.after], busy = periods.some(t => t.requests) && (a.after.seconds > 0 || a.verdict !== 'degraded')
  const key = (className, label) => make('span', {}, make('i', { className }), label)
  const counts = periods.map(t => t.requests.toLocaleString('en'))
  show($('evidence'), [a], () => [
    make('div', { className: 'heading' },
      make('p', {}, text('strong', a.verdict.replace('-', ' '), 'verdict ' + (verdictTones[a.verdict] || 'dim')), ' ',
        sentence((single() ? '' : 'On ' + a.member + ', ') + a.version + ' ' + a.text)),
      busy && make('p', { className: 'legend' }, key('served', 'successful'),
        periods.some(t => t.rejected) && key('late', 'rejected (4xx)'), key('broken', 'errors'))),
    busy && make('div', { className: 'charts' }, ...measures.map(m => chart(m, periods))),
    busy && text('p', counts[0] + (a.before.requests === 1 ? ' request' : ' requests') + ' before the restart, and ' + counts[1] + ' after it.', 'legend'),
  ])
}
