/** Reads the files of a pod's service account. */
import { join } from 'node:path'
import type { ErrorFactory } from './discovery.js'
import { DISCOVERY_LIMITS } from './limits.js'
import { readWhole } from './read-whole.js'

export interface Credentials {
  readonly token: string
  readonly ca: string
  readonly namespace: string
}

export interface AccountSettings {
  readonly folder: string
  /** Undefined: the namespace of the account. */
  readonly namespace: string | undefined
}

export async function readCredentials(
  settings: AccountSettings,
  errors: ErrorFactory,
  signal: AbortSignal,
): Promise<Credentials> {
  const read = async (name: string): Promise<string> => {
    const file = join(settings.folder, name)
    const content = (await readWhole(errors, file, DISCOVERY_LIMITS.credentialBytesMax, signal)).trim()
    if (content === '') throw errors.failed('malformed', `${file} is empty`)
    return content
  }
  const [token, ca, namespace] = await Promise.all([
    read('token'),
    read('ca.crt'),
    settings.namespace ?? read('namespace'),
  ])
  return { token, ca, namespace }
}

/**
 * Keeps the credentials in memory, because reading a file waits for Node's thread pool. The kubelet rotates
 * the token long before it expires, so the cache is refreshed in the background.
 */
export class CachedCredentials {
  #current: Credentials | undefined
  #reading: Promise<Credentials> | undefined
  #readAtMs = 0

  constructor(
    private readonly settings: AccountSettings,
    private readonly errors: ErrorFactory,
  ) {}

  async get(): Promise<Credentials> {
    if (this.#current === undefined) return this.#read()
    if (performance.now() - this.#readAtMs >= DISCOVERY_LIMITS.credentialRefreshMs) this.refresh()
    return this.#current
  }

  /** If the files are unreadable, the last credentials stay in use. */
  refresh(): void {
    this.#read().catch(() => {})
  }

  #read(): Promise<Credentials> {
    this.#reading ??= readCredentials(this.settings, this.errors, new AbortController().signal)
      .then((credentials) => {
        this.#current = credentials
        this.#readAtMs = performance.now()
        return credentials
      })
      .finally(() => {
        this.#reading = undefined
      })
    return this.#reading
  }
}
