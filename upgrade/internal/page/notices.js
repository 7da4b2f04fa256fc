// What else somebody should know, below the situation.

// notices returns them, the worst first. about are the members that the situation has dealt with.
function notices(about = []) {
  const s = status, r = s.run, all = []
  const add = (tone, lines, more) => all.push({ tone, lines, ...more })
  const rest = s.members.filter(m => !about.includes(m))
  // each adds one notice for all members that something is true of.
  const each = (is, draw) => {
    const found = rest.filter(is)
    if (!found.length) return
    const [tone, lines, more] = draw(found[0])
    add(tone, [...lines, found.length > 1 && 'Likewise: ' + ids(found.slice(1)) + '.'], more)
  }
  each(m => m.state === 'failed' && s.status !== 'failed' && s.status !== 'none',
    m => ['bad', ['The ' + called() + ' has failed on ' + m.id, sentence(m.message)], { output: outputOf(failures()) }])
  each(down, m => ['bad', [who(m) + ' does not answer', sentence(m.no_answer), 'See its log, and start it again on its machine.']])
  each(m => m.expected_version, m => ['waits',
    [who(m) + ' runs ' + m.version + ', another version than the last run left (' + m.expected_version + ')',
      m.behind ? 'It has not caught up: ' + m.behind + '.'
        : 'Install the release that should run: that brings all members to one version.']])
  each(m => m.at_path === 'none', m => ['bad', [who(m) + ' will not start again: its program is gone from its path', 'Put it back there.']])
  each(m => m.at_path === 'other', m => ['waits', [who(m) + ' will start as another program: somebody has replaced it at its path',
    'Restart the server, or put back what was there.']])
  each(m => m.certificate_until, m => ['waits',
    ['The certificate of ' + (single() ? 'the server' : m.id) + ' ends on ' + clock(m.certificate_until),
      'Renew it before the next upgrade: a member that restarts without one does not come back.']])
  each(m => m.bake?.alarm, m => ['bad', [sentence(m.bake.alarm)]])
  for (const m of s.members.filter(m => m.data?.outcome).slice(0, most)) {
    add(m.data.outcome === 'kept' ? 'calm' : 'waits', [who(m) + ': ' + m.data.text], {
      commands: m.data.outcome === 'unchecked' && m.data.rest
        && [['To take that copy, on its machine:', command(m, 'put-back', '--restore-data')]] })
  }
  if (s.stale) add('waits', ['This is what ' + s.observed_by + ' knew last: the cluster did not answer'])
  if (s.waiting && !working()) add('waits', [sentence(s.waiting.message), s.waiting.do && 'To do: ' + s.waiting.do + '.'])
  if (s.status === 'staged' && r?.expires && Date.parse(r.expires) <= now()) {
    add('waits', ['The release expired on ' + clock(r.expires) + ': no server starts it any more'])
  }
  if (r?.unsigned && !over() && s.status !== 'none') add('waits', ['Nobody has signed this release'])
  const baking = s.members.map(m => m.bake).filter(b => b?.until).sort((a, b) => Date.parse(a.until) - Date.parse(b.until)).at(-1)
  if (baking) {
    add('calm', [baking.version + ' is in its bake time until ' + new Date(baking.until).toLocaleTimeString([], { timeStyle: 'short' }),
      'It is rolled back if it keeps crashing or stays unhealthy.'])
  }
  const f = s.feed, trouble = f?.problem || f?.download?.failed
  if (f?.withdrawn) add('bad', [f.withdrawn, 'It runs here.'])
  if (trouble) add('waits', ['Nothing is installed from the feed: ' + trouble.message, trouble.do && 'To do: ' + trouble.do + '.'])
  const order = ['bad', 'waits', 'calm']
  return all.sort((a, b) => order.indexOf(a.tone) - order.indexOf(b.tone))
}
