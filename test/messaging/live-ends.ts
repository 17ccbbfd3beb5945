/** Pairs of real members or transports, with `debugPoison` enabled. */
import { onTestFinished } from 'vitest'
import type { MessagingEvent } from '../../src/messaging/endpoint.js'
import type { MessageTransport } from '../../src/messaging/message-transport.js'
import type { MessagingOptions } from '../../src/messaging/options.js'
import { createTransport } from '../../src/node/create-transport.js'
import { NATIVE_MISSING, Nodes } from '../cluster/support.js'

export type Way = 'native' | 'net' | 'cluster'

export const WAYS: readonly Way[] = NATIVE_MISSING ? ['net', 'cluster'] : ['native', 'net', 'cluster']

/** What a member and a transport have in common. */
export type End = Pick<
  MessageTransport,
  'send' | 'request' | 'stream' | 'peer' | 'handle' | 'handleStream' | 'use' | 'on' | 'close'
>

/** `a` and `b` have these nodeIds; `to` names `b`. They are closed with the test. */
export async function ends(
  way: Way,
  options: MessagingOptions = {},
): Promise<{ a: End; b: End; to: string }> {
  const messaging = { debugPoison: true, ...options }
  if (way === 'cluster') {
    const nodes = new Nodes('memory')
    onTestFinished(() => nodes.end())
    const a = await nodes.join({ nodeId: 'a', messaging })
    const b = await nodes.join({ nodeId: 'b', messaging }, [a])
    return { a: a as unknown as End, b: b as unknown as End, to: 'b' }
  }
  const start = async (nodeId: string) => {
    const end = await createTransport({ listen: '127.0.0.1:0', nodeId, transport: way, messaging })
    onTestFinished(() => end.close())
    return end
  }
  const [a, b] = [await start('a'), await start('b')]
  return { a, b, to: `127.0.0.1:${b.address.port}` }
}

export function nextEvent<T extends MessagingEvent['type']>(
  end: End,
  type: T,
): Promise<Extract<MessagingEvent, { type: T }>> {
  return new Promise((resolve) => void end.on(type, resolve as (event: unknown) => void))
}

/** A promise, and what resolves it. */
export function gate<T = void>(): { readonly opened: Promise<T>; readonly open: (value: T) => void } {
  let open!: (value: T) => void
  const opened = new Promise<T>((resolve) => {
    open = resolve
  })
  return { opened, open }
}
