/** Prepares running text for a narrow screen. */
import { element } from '../../../operate/page/element.js'

/** Keeps each time, and each word with a hyphen such as a node id or a flag, on one line if it fits. */
export function prose(text: string): (HTMLElement | string)[] {
  return text
    .split(/( )(?!m?s\b)/)
    .map((word) => (/-|. /.test(word) ? element('span', { class: 'word' }, word) : word))
}
