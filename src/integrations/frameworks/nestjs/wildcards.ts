/** Matches NestJS patterns with wildcards, in the syntax of the broker that the application used before. */
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'

export const WILDCARD_SYNTAXES = ['nats', 'redis', 'mqtt', 'none'] as const
export type WildcardSyntax = (typeof WILDCARD_SYNTAXES)[number]

const literal = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')

/** Each translates a pattern to the source of a regular expression. */
const TRANSLATE: Record<WildcardSyntax, (pattern: string) => string> = {
  nats: (pattern) =>
    pattern
      .split('.')
      .map((token, at, all) =>
        token === '>' && at === all.length - 1 ? '.+' : token.split('*').map(literal).join('[^.]+'),
      )
      .join('\\.'),
  redis: (pattern) =>
    pattern.replace(/\\(.)|(\[[^\]\\]+\])|\*+|./gs, (part, escaped?: string, set?: string) => {
      if (part.startsWith('*')) return '.*'
      return part === '?' ? '.' : (set ?? literal(escaped ?? part))
    }),
  mqtt: (pattern) =>
    pattern
      .split('/')
      .map((level) => (level === '+' ? '[^/]*' : literal(level)))
      .join('/')
      .replace(/^#$/, '.*')
      .replace(/\/#$/, '(?:/.*)?'),
  none: literal,
}

export class WildcardPatterns {
  readonly #compiled = new Map<string, RegExp>()

  constructor(private readonly syntax: WildcardSyntax) {}

  /** Registers a pattern, if it has a wildcard. */
  add(pattern: string): void {
    const source = TRANSLATE[this.syntax](pattern)
    if (source !== literal(pattern)) this.#compiled.set(pattern, new RegExp(`^${source}$`, 's'))
  }

  /** Returns the wildcard patterns that match `subject`, other than itself, in registration order. */
  matching(subject: string): string[] {
    if (this.#compiled.size === 0 || subject.length > LIMITS.wildcardSubjectLengthMax) return []
    return [...this.#compiled]
      .filter(([pattern, regex]) => pattern !== subject && regex.test(subject))
      .map(([pattern]) => pattern)
  }
}
