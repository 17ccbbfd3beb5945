/** Refuses a Redis that may lose what it has acknowledged. Settings can change at run time, so each claim checks. */
import { errorText, SkeinError } from '../../../base/errors.js'
import type { Send } from './redis-changes.js'
import { timedRequest } from './request-timeouts.js'

type Facts = ReadonlyMap<string, string | undefined>

const SYNC_REMEDY =
  'Set appendonly yes, appendfsync always and no-appendfsync-on-rewrite no, or accept the risk with acceptUnsyncedWrites: true'

/** Managed servers and ACLs often deny CONFIG, and some deny INFO. The check uses what the other one shows. */
export async function checkServer(send: Send, timeoutMs: number, acceptsUnsynced: boolean): Promise<void> {
  // Safety: INFO comes last, so that a lost connection cannot pass for a denied CONFIG.
  const [config, info] = await timedRequest('INFO', timeoutMs, (signal) =>
    Promise.allSettled([
      acceptsUnsynced ? [] : send(signal, 'CONFIG', 'GET', '*append*'),
      send(signal, 'INFO'),
    ]),
  )
  const facts: Facts = new Map([
    ...(info.status === 'fulfilled' ? infoFields(info.value) : []),
    ...(config.status === 'fulfilled' ? settingsIn(config.value) : []),
  ])
  refuseEviction(facts)
  if (!acceptsUnsynced) refuseUnsynced(facts, info.status === 'rejected' ? info.reason : undefined)
}

/** Safety: if Redis evicted a claim, an earlier owner could write again. */
function refuseEviction(facts: Facts): void {
  const policy = facts.get('maxmemory_policy')
  if (policy?.startsWith('allkeys-') !== true || facts.get('maxmemory') === '0') return
  throw refusal(
    `Redis evicts any key when its memory is full (maxmemory-policy ${policy}), and could lose the ownership of units`,
    'Set maxmemory-policy to noeviction, or use a Redis that is not a cache',
  )
}

function refuseUnsynced(facts: Facts, infoError: unknown): void {
  const appendOnly = facts.get('appendonly') ?? facts.get('aof_enabled')
  if (appendOnly === undefined)
    throw refusal(
      `Redis does not show whether it has an append-only file${infoError ? ` (${errorText(infoError)})` : ''}`,
      'Check the connection and allow INFO, or accept the risk of lost saves with acceptUnsyncedWrites: true',
      infoError,
    )
  const sync = facts.get('appendfsync') ?? 'always'
  const lossy = (setting: string) =>
    refusal(`Redis loses acknowledged saves in a crash (${setting})`, SYNC_REMEDY)
  if (appendOnly !== 'yes' && appendOnly !== '1') throw lossy('appendonly no')
  if (sync !== 'always') throw lossy(`appendfsync ${sync}`)
  if (facts.get('no-appendfsync-on-rewrite') === 'yes') throw lossy('no-appendfsync-on-rewrite yes')
}

function refusal(what: string, remedy: string, cause?: unknown): SkeinError {
  return new SkeinError('ERR_SKEIN_STORAGE', `${what}; nothing was claimed. ${remedy}`, {
    cause,
    retryable: true,
  })
}

function infoFields(reply: unknown): (readonly [string, string | undefined])[] {
  return `${reply}`.split(/\r?\n/).map((line) => line.split(':', 2) as [string, string | undefined])
}

/** RESP2 replies with a list of names and values, and RESP3 with a map. */
function settingsIn(reply: unknown): (readonly [string, string])[] {
  const words: unknown[] = Array.isArray(reply) ? reply : Object.entries(reply ?? {}).flat()
  return words.flatMap((name, i) => (i % 2 === 0 ? [[`${name}`, `${words[i + 1]}`] as const] : []))
}
