/** The leave and down actions. Each opens a confirmation dialog that asks for the management token. */
import { nodeText } from '../../../../cluster/text/events.js'
import type { Member } from '../../../../membership/model/model.js'
import { element } from '../../../page/element.js'
import { post } from '../feed/poller.js'

interface Action {
  readonly path: string
  readonly name: string
  readonly consequence: string
  appliesTo(member: Member): boolean
}

const LEAVE: Action = {
  path: 'cluster/leave',
  name: 'Remove gracefully',
  consequence: 'It hands over its work and leaves the cluster. It is not quarantined.',
  // An unreachable member cannot hand anything over.
  appliesTo: ({ status, reachability }) =>
    reachability !== 'unreachable' && (status === 'joining' || status === 'weaklyUp' || status === 'up'),
}
const DOWN: Action = {
  path: 'cluster/down',
  name: 'Down',
  consequence:
    'It is removed permanently, and its work may restart elsewhere. The node can rejoin only as a new incarnation.',
  appliesTo: ({ status }) => status !== 'down',
}

/** Held only in memory. */
let token = ''

/** `show` offers the actions that apply to a member. */
export function actionButtons(): { readonly element: HTMLElement; show(member: Member): void } {
  let shown: Member | undefined
  const actions = [LEAVE, DOWN]
  const buttons = actions.map((action) => {
    const button = element('button', { type: 'button' }, `${action.name} …`)
    button.addEventListener('click', () => shown !== undefined && confirm(action, shown))
    return button
  })
  return {
    element: element('p', { class: 'orders' }, ...buttons),
    show: (member) => {
      shown = member
      for (const [at, button] of buttons.entries()) button.hidden = !actions[at]!.appliesTo(member)
    },
  }
}

function confirm(
  { path, name, consequence }: Action,
  { uid, nodeId, address, status, reachability }: Member,
): void {
  const onlyUnreachable = path === DOWN.path && reachability === 'unreachable'
  const recoveryNote = onlyUnreachable ? ' It is not downed if it has become reachable again.' : ''
  const tokenInput = element('input', { type: 'password', autocomplete: 'off', required: '' })
  tokenInput.value = token
  const fault = element('p', { role: 'alert' })
  const cancel = element('button', { type: 'button' }, 'Cancel')
  const submit = element('button', { type: 'submit', class: 'go' }, `${name} ${nodeId}`)
  const form = element(
    'form',
    {},
    element('h2', {}, `${name} ${nodeId}?`),
    element(
      'p',
      {},
      `${nodeText({ uid, nodeId, address })} is ${status} and ${reachability}. ${consequence}${recoveryNote}`,
    ),
    element('label', {}, 'Management token ', tokenInput),
    fault,
    element('p', { class: 'orders' }, cancel, submit),
  )
  const dialog = element('dialog', { 'aria-label': `${name} ${nodeId}?` }, form)
  cancel.addEventListener('click', () => dialog.close())
  dialog.addEventListener('close', () => dialog.remove())
  form.addEventListener('submit', (event) => {
    event.preventDefault()
    token = tokenInput.value
    submit.disabled = true
    post(path, token, { node: uid, ...(onlyUnreachable ? { onlyUnreachable } : {}) })
      .then(() => dialog.close())
      .catch((error: Error) => {
        fault.textContent = error.message
      })
      .finally(() => {
        submit.disabled = false
      })
  })
  document.body.append(dialog)
  dialog.showModal()
}
