/** The dialog that asks for the management token, and then sends a command. */
import { element } from '../../../page/element.js'

/** Held only in memory. */
let token = ''

/** `run` resolves with the text to show, or with undefined to close the dialog. It may show its progress with `say`. */
export function tokenDialog(
  title: string,
  text: string,
  label: string,
  run: (token: string, say: (text: string) => void) => Promise<string | undefined>,
): void {
  const input = element('input', { type: 'password', autocomplete: 'off', required: '' })
  input.value = token
  const [alert, result] = [element('p', { role: 'alert' }), element('pre')]
  const cancel = element('button', { type: 'button' }, 'Cancel')
  const submit = element('button', { type: 'submit', class: 'go' }, label)
  const fields = [element('label', {}, 'Management token ', input), alert, result]
  const orders = element('p', { class: 'orders' }, cancel, submit)
  const form = element('form', {}, element('h2', {}, title), element('p', {}, text), ...fields, orders)
  const dialog = element('dialog', { 'aria-label': title }, form)
  const say = (words: string) => alert.replaceChildren(words)
  cancel.addEventListener('click', () => dialog.close())
  dialog.addEventListener('close', () => dialog.remove())
  form.addEventListener('submit', async (event) => {
    event.preventDefault()
    token = input.value
    submit.disabled = true
    say('')
    await run(token, say).then(
      (shown) => (shown === undefined ? dialog.close() : result.replaceChildren(shown)),
      ({ message }) => say(message),
    )
    submit.disabled = false
  })
  document.body.append(dialog)
  dialog.showModal()
}
