/** Selects the transport for the `transport` option. `auto` falls back from `native` to `net`. */
import { errorText, SkeinError } from '../base/errors.js'
import { loadAddon } from './native/load.js'
import { createNativeTransport } from './native/native-transport.js'
import type { Transport, TransportOptions } from './transport.js'

/** Creates a transport, which binds no port until `start`. */
type CreateTransport = (options: TransportOptions) => Transport

export interface TransportChoice {
  /** Absent for `net`. The caller imports that one, so that a process with the addon need not load it. */
  readonly create?: CreateTransport
  /** Why the native binary did not load, if `auto` fell back to `net`. */
  readonly fallbackReason?: string
}

/** Loads the addon or throws `ERR_SKEIN_ADDON_LOAD`. */
export type AddonLoader = () => unknown

/** Throws `ERR_SKEIN_ADDON_LOAD` if `native` is requested and no binary loads. */
export function chooseTransport(
  wanted: 'auto' | 'native' | 'net' | CreateTransport,
  load: AddonLoader = loadAddon,
): TransportChoice {
  if (typeof wanted === 'function') return { create: wanted }
  if (wanted === 'net') return {}
  try {
    load()
    return { create: createNativeTransport }
  } catch (error) {
    const why = errorText(error)
    if (wanted === 'auto') return { fallbackReason: why }
    throw new SkeinError(
      'ERR_SKEIN_ADDON_LOAD',
      `${why}. Nothing was started; transport 'net' needs no binary`,
      {
        cause: error,
      },
    )
  }
}
