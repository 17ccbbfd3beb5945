/** The error of a transport that cannot listen. */
import { type Address, formatAddress } from '../base/address.js'
import { SkeinError } from '../base/errors.js'

/** `why` is the operating system's message, including its error code. */
export function cannotListen(listen: Address, why: string, cause?: unknown): SkeinError {
  const remedy = /\bE[MN]FILE\b/.test(why)
    ? 'this process has no file descriptors left: raise its limit (ulimit -n)'
    : 'set `listen` to a local address with a free port'
  const message = `cannot listen on ${formatAddress(listen)}: ${why}. Nothing was started; ${remedy}`
  return new SkeinError('ERR_SKEIN_BIND', message, { retryable: true, ...(cause !== undefined && { cause }) })
}
