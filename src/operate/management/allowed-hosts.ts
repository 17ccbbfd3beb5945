/**
 * Checks the Host header against DNS rebinding, in which a web page points its own domain at this machine so
 * that the browser lets it read the responses. A server beyond loopback relies on its tokens, and
 * accepts any name unless `allowedHosts` is set.
 */
import { isIP } from 'node:net'
import { type Check, listOf } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { MANAGEMENT_LIMITS } from './limits.js'

const WILDCARD = '*'

/** An attacker cannot register these names. Containers use the last two to reach their host. */
const ALWAYS_ALLOWED = ['localhost', '*.localhost', 'host.docker.internal', 'host.containers.internal']

const PATTERN = /^(?:\*|(?:\*\.)?[\w-]+(?:\.[\w-]+)*\.?)$/
const NAME_CHARACTERS_MAX = 254

const pattern: Check<string> = (value, path) => {
  const fits = typeof value === 'string' && value.length <= NAME_CHARACTERS_MAX
  if (fits && (PATTERN.test(value) || isIP(value) !== 0)) return plainName(value)
  const expected = "a host name without scheme or port, '*.example.com' for its subdomains, or '*'"
  throw new InvalidOptionError(path, value, expected)
}

export const hostPatterns = listOf(pattern, 0, MANAGEMENT_LIMITS.allowedHostsMax, (name) => name)

/** Normalizes case and the trailing dot. */
export function plainName(name: string): string {
  return name.toLowerCase().replace(/\.$/, '')
}

export class AllowedHosts {
  private readonly patterns: readonly string[]

  /** `isOwn` recognizes the node's advertised and discovered names, normalized by `plainName`. */
  constructor(
    listenHost: string,
    isExposed: boolean,
    given: readonly string[] | undefined,
    private readonly isOwn: (name: string) => boolean,
  ) {
    const listen = plainName(listenHost)
    // Remote clients use names that this node cannot know, such as those of services and load balancers.
    const isChecked = given !== undefined || !isExposed
    this.patterns = isChecked ? [...ALWAYS_ALLOWED, listen, ...(given ?? [])] : [WILDCARD]
  }

  /** Returns the host name if it is not allowed. A request without the header is not from a browser. */
  foreignName(header: string | undefined): string | undefined {
    if (header === undefined) return undefined
    const name = plainName(header.replace(/:\d*$/, ''))
    // DNS rebinding needs a name, so any IP address is allowed.
    if (isIP(/^\[(.*)\]$/.exec(name)?.[1] ?? name) !== 0) return undefined
    const matches = (allowed: string) =>
      allowed.startsWith(WILDCARD) ? name.endsWith(allowed.slice(WILDCARD.length)) : name === allowed
    return this.patterns.some(matches) || this.isOwn(name) ? undefined : name
  }
}
