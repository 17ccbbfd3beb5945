/** Tells the repeats of an error from new errors, so that frequent refusals do not hide a bug in the log. */

const MESSAGE_CHARACTERS_MAX = 200

export interface ErrorSignature {
  /** The error's name and code, and the line that created it. */
  readonly origin: string
  readonly message: string
  /** The message without its numbers, ids and quoted values. */
  readonly pattern: string
}

/** Accepts any thrown value. The dashboard has only a string, such as `TypeError: x is not a function`. */
export function signatureOf(error: unknown): ErrorSignature {
  try {
    const { code = '', stack = '' } = Object(error) as { code?: unknown; stack?: unknown }
    const message = String(error).slice(0, MESSAGE_CHARACTERS_MAX)
    const [name, line] = [/^\w*Error\b/.exec(message), /^ +at .*/m.exec(String(stack))]
    return { origin: `${name} ${code} ${line}`, message, pattern: message.replace(/"[^"]*"|\S*\d\S*/g, '') }
  } catch {
    return { origin: '', message: 'a value that cannot be converted to a string', pattern: '' }
  }
}
