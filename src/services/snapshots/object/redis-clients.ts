/** Sends commands through a client of `redis` or `ioredis`, as the application has configured it. */
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { Send } from './redis-changes.js'

/** A connected client of the package `redis`, version 5 or later. */
export interface RedisClient {
  sendCommand(
    args: readonly (string | Buffer)[],
    options?: { readonly typeMapping?: Readonly<Record<number, unknown>> },
  ): Promise<unknown>
}

/** A client of the package `ioredis`. */
export interface IoRedisClient {
  callBuffer(command: string, ...args: (string | Buffer)[]): Promise<unknown>
}

type Client = RedisClient | IoRedisClient

/** The options that raw commands do not honour, or that endanger the store. */
interface Configured {
  /** A pool of `redis` has no `options`. */
  readonly _keyPrefix?: string | Buffer
  readonly options?: {
    readonly keyPrefix?: string | Buffer
    readonly enableAutoPipelining?: boolean
    readonly scaleReads?: unknown
  }
}

/** The RESP type of a bulk string. Mapping it to Buffer keeps replies binary. */
const BLOB = 36

/** Throws `ERR_SKEIN_INVALID_OPTION` for a kind of client that cannot work. */
export function senderOf(client: Client): Send {
  // Check this first: `ioredis` also has a `sendCommand`, with other parameters.
  if (isIoRedis(client)) return ioRedisSender(client)
  const expected = 'a client from createClient() of redis, or a client of ioredis'
  // The cluster and sentinel clients of `redis` take the command as their third and second argument.
  if (client?.sendCommand?.length > 2)
    throw new InvalidOptionError('client', 'a cluster or sentinel client', expected)
  if (client?.constructor?.name === 'RedisLegacyClient')
    throw new InvalidOptionError('client', 'a legacy() client', expected)
  return (abortSignal, ...args) => {
    const options = { typeMapping: { [BLOB]: Buffer }, abortSignal }
    return client.sendCommand(args, options)
  }
}

function isIoRedis(client: Client): client is IoRedisClient {
  return typeof (client as Partial<IoRedisClient> | undefined)?.callBuffer === 'function'
}

function ioRedisSender(client: IoRedisClient): Send {
  // With automatic pipelining, `callBuffer` loses the name of its command.
  if ((client as Configured).options?.enableAutoPipelining)
    return (_signal, command, ...args) =>
      Reflect.get(client, `${command.toLowerCase()}Buffer`).apply(client, args)
  return (_signal, command, ...args) => client.callBuffer(command.toLowerCase(), ...args)
}

/** The prefix that the sender must add. `ioredis` adds its own to raw commands, and `redis` does not. */
export function keyPrefixOf(client: Client): Buffer | undefined {
  const { _keyPrefix, options } = (client ?? {}) as Configured
  const keyPrefix = _keyPrefix ?? options?.keyPrefix ?? ''
  return isIoRedis(client) || keyPrefix.length === 0 ? undefined : Buffer.from(keyPrefix)
}

/** For commands with exactly one key. */
export function withKeyPrefix(send: Send, keyPrefix: Buffer): Send {
  return (signal, command, ...args) => {
    const at = command === 'EVAL' ? 2 : 0
    return send(signal, command, ...args.with(at, Buffer.concat([keyPrefix, Buffer.from(args[at]!)])))
  }
}

export function readsFromReplicas(client: Client): boolean {
  return ((client as Configured).options?.scaleReads ?? 'master') !== 'master'
}
