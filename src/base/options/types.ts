/** Types shared by the options of nodes, clients and servers. */
import type { Address } from '../address.js'

/**
 * A structured logger, compatible with `pino`. `facts` contains `cluster`, `nodeId`, `uid` and the `event`.
 * An error is passed only as `err`. `message` is one line of at most 4,096 characters.
 */
export interface Logger {
  debug(facts: object, message: string): void
  info(facts: object, message: string): void
  warn(facts: object, message: string): void
  error(facts: object, message: string): void
}

/** A shared secret, or a list of up to four. `false` admits peers that have no secret. */
export type SecretOption = string | Uint8Array | false | readonly (string | Uint8Array | false)[]

/** `'host:port'`, `'[v6]:port'` or `{ host, port }`. */
export type AddressOption = Address | string

/** An address whose port may also be a decimal string, as in an environment variable. */
export type AddressInput = AddressOption | { readonly host: string; readonly port: number | string }

/** A list of addresses, or one string in which commas or whitespace separate them. */
export type AddressListInput = readonly AddressInput[] | string

/** `given` by the caller; a constant `default`; `derived` from other options. */
export type OptionOrigin = 'given' | 'default' | 'derived'

/** `T` after its defaults have been applied. */
export type Resolved<T> = { readonly [K in keyof T]-?: Exclude<T[K], undefined> }
