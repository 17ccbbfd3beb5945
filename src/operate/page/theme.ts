/** The light and dark theme switch. It follows the system setting by default. */
import { element } from './element.js'

const CHOICES = { auto: 'System', light: 'Light', dark: 'Dark' } as const
const KEY = 'skein-theme'

/** Builds the System, Light and Dark buttons. */
export function themeSwitch(): HTMLElement {
  const buttons = Object.entries(CHOICES).map(([choice, label]) => {
    const button = element('button', { type: 'button', value: choice }, label)
    button.addEventListener('click', () => choose(choice))
    return button
  })
  const choose = (choice: string): void => {
    document.documentElement.dataset['theme'] = choice
    for (const button of buttons) button.setAttribute('aria-pressed', String(button.value === choice))
    saveChoice(choice)
  }
  choose(loadChoice())
  return element('div', { class: 'choice', role: 'group', 'aria-label': 'Colours' }, ...buttons)
}

/** Reads the saved theme. Storage may be unavailable on a `file:` page. */
function loadChoice(): string {
  try {
    const choice = localStorage.getItem(KEY)
    return choice !== null && choice in CHOICES ? choice : 'auto'
  } catch {
    return 'auto'
  }
}

function saveChoice(choice: string): void {
  try {
    localStorage.setItem(KEY, choice)
  } catch {
    // Without storage, the choice lasts until the page closes.
  }
}
