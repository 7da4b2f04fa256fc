// Uploading a release, and opening the plan once it is staged.

let upload = null  // { name, size, sent, began, abort } while one is under way
let awaited = null // { is, options } of the run that this page is staging, until its plan is shown

function canUpload() {
  if (!may('stage') || upload || status.stale || downloading()) return false
  const atRest = (status.status === 'none' || over()) && status.phase !== 'cancelling' && !restarting()
  return atRest || !!suggested('stage')
}

// stage uploads a file with the suggested options. If a skippable check fails, it offers to skip it and upload again.
async function stage(file) {
  if (!file || !status) return
  if (busy || lostSince || !canUpload()) return tell(refused({ advice: file.name + ' was not sent, because no upload is possible now.' }))
  await exclusively(async () => {
    const limit = status.max_archive
    if (!file.size || file.size > limit) {
      throw { advice: file.size ? file.name + ' has ' + bytes(file.size) + ', and this server accepts archives of up to ' + bytes(limit)
        + ' (MaxArchive). Nothing was sent.' : file.name + ' is empty. Choose the archive of a release.' }
    }

    let options = suggested('stage')?.options || {}
    if (staged()) await request('stage', { method: 'DELETE' }) // the server has advised to replace that archive
    while (options) {
      const failure = await transmit(file, options).then(() => null, e => e)
      options = failure && await optionsAfter(failure, file, options)
    }
  })
}

// optionsAfter asks with which options to repeat an upload that has failed with e. It returns null if the operator
// gives up, and throws e if no option would help.
async function optionsAfter(e, file, options) {
  const avoidable = c => c.severity === 'blocker' && (c.skippable || c.id === 'members-healthy')
  if (!e.checks?.some(avoidable) && e.reason !== 'MemberUnhealthy') throw Object.assign(e, { heading: file.name + ' was refused' })

  let next = null
  await question({ action: plain('stage', options), title: file.name + ' was refused', yes: 'Upload again', outage: false,
    failure: e, send: async chosen => { next = chosen } })
  return next
}

// transmit sends file with XMLHttpRequest, since fetch reports no upload progress.
function transmit(file, options) {
  const xhr = new XMLHttpRequest()
  return new Promise((done, fail) => {
    const abort = why => {
      if (why) fail({ advice: 'The upload of ' + file.name + ' was stopped. ' + why })
      xhr.abort()
    }
    upload = { name: file.name, size: file.size, sent: 0, began: Date.now(), abort }
    xhr.open('POST', server + withOptions('stage', forStaging(options)))
    xhr.withCredentials = !!server
    xhr.responseType = 'json'
    xhr.setRequestHeader('Content-Type', 'application/octet-stream')
    if (login) xhr.setRequestHeader('Authorization', login)
    xhr.upload.onprogress = e => { upload.sent = e.loaded, draw() }
    xhr.onload = () => {
      if (xhr.status !== 201) return fail(refusal(xhr, xhr.response))
      awaited = { options, is: run => run.id === xhr.response?.Staged?.Run }
      done()
    }
    xhr.onabort = done
    xhr.onerror = () => fail({ advice: 'The upload of ' + file.name + ' was interrupted: the file cannot be read, the connection was lost, '
      + 'or the server rejected it early (check its log). Try again.' })
    xhr.send(file)
    draw()
    scrollTo(0, 0) // the header shows the progress
  }).finally(() => { upload = null })
}

// showAwaitedPlan opens the plan once the release that this page has asked for is staged. The options of the upload
// carry over, as with the command.
function showAwaitedPlan() {
  if (busy || status.status !== 'staged' || !awaited?.is(status.run)) return
  const start = suggested('start'), { options } = awaited
  awaited = null
  if (start && !runsStaged()) act({ ...start, options: { ...start.options, ...options } })
}

$('drop').onclick = () => act(plain('stage'))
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
  if (files.length > 1) tell(refused({ advice: 'Drop one archive. Its signature is inside it.' }))
  else stage(files[0])
}
