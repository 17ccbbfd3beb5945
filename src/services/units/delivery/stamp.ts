/**
 * The *stamp* of an attempt tells the owner which message or key the attempt belongs to. It follows the unit's address
 * in the frame, where no interceptor can remove it. An owner that does not know stamps finds no such unit, and declines.
 *
 * An owner answers a stamp with a *verdict* by declining the attempt. The buffer does not resend that attempt, because
 * it would delay the node's other messages to the same recipient.
 */
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { RequestDeclined } from '../../../messaging/failures.js'

export interface Stamp {
  /**
   * - `ask`: a handler's request, which may run only if its handler is read-only;
   * - `awaited`, `sent`: a stored message for which its handler waits, or nobody;
   * - `parked`: a stored message that has failed before, and has no order;
   * - `keyed`: any other request with a key.
   */
  readonly kind: 'ask' | 'awaited' | 'sent' | 'parked' | 'keyed'
  /** An earlier attempt may have reached a handler. */
  readonly isResend: boolean
  /** E13: the highest cut that the sender has seen. */
  readonly cut: number
  /** The sending unit. This and the following fields are empty if they do not apply. */
  readonly from: string
  readonly number: string
  /** E6: the numbers of the messages that must come first, with commas. */
  readonly after: string
  readonly key: string
  /** E7: what a parked copy keeps, as JSON. Without it, only the sender can park the message. */
  readonly parking: string
}

/** No name has a control character. */
const [START, SEPARATOR] = ['\x01', '\0']

export function stampText({ kind, isResend, cut, from, number, after, key, parking }: Stamp): string {
  return START + [kind, isResend ? 1 : '', cut, from, number, after, key, parking].join(SEPARATOR)
}

/** Returns undefined if the name has no stamp. */
export function splitStamp(name: string): { readonly address: string; readonly stamp: Stamp } | undefined {
  const at = name.indexOf(START)
  if (at < 0) return undefined
  const [kind, resend, cut, from = '', number = '', after = '', key = '', parking = ''] = name
    .slice(at + 1)
    .split(SEPARATOR)
  const stamp = { kind: kind as Stamp['kind'], isResend: resend === '1', cut: Number(cut) || 0 }
  return { address: name.slice(0, at), stamp: { ...stamp, from, number, after, key, parking } }
}

/** The last words of each verdict. They are a wire format. */
const VERDICTS = {
  later: 'it must be sent again',
  mayWrite: 'its handler may change the state',
  noReceipts: 'its recipient keeps no receipts',
  cut: 'is newer than the cut of its sender',
} as const
const SUFFIX = '; the request was not handled'

export type Verdict = keyof typeof VERDICTS

/** `why` precedes the words of the verdict. For `cut`, it is the owner's number. */
export function declined(verdict: Verdict, why?: string | number): RequestDeclined {
  if (verdict === 'cut') return new RequestDeclined(`the cut ${why} ${VERDICTS.cut}`)
  return new RequestDeclined(why === undefined ? VERDICTS[verdict] : `${why}, so ${VERDICTS[verdict]}`)
}

/** The error of an attempt that this node declines itself. */
export function asReceived({ message }: RequestDeclined): SkeinError {
  return new SkeinError('ERR_SKEIN_NO_HANDLER', `: ${message}${SUFFIX}`)
}

export function verdictOf(error: unknown): Verdict | undefined {
  if (!isSkeinError(error, 'ERR_SKEIN_NO_HANDLER')) return undefined
  return (Object.keys(VERDICTS) as Verdict[]).find((one) => error.message.endsWith(VERDICTS[one] + SUFFIX))
}

/** The `why` of a verdict `later`. */
export function reasonIn({ message }: Error): string {
  return message.slice(message.lastIndexOf(': ') + 2, message.lastIndexOf(', so '))
}

/** The number in a verdict `cut`. */
export function cutIn({ message }: Error): number {
  return Number(/(\d+)\D*$/.exec(message)?.[1])
}
