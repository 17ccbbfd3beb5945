/** Optional options accept `undefined` under `exactOptionalPropertyTypes`. */
import { expectTypeOf, test } from 'vitest'
import type * as skein from '../../src/node/index.js'

/** The options that must be left out rather than be undefined. */
type Strict<T> = {
  [K in keyof T]-?: Partial<T> extends Pick<T, K>
    ? Record<K, undefined> extends Pick<T, K>
      ? never
      : K
    : never
}[keyof T]

interface AllOptions {
  join: Strict<skein.JoinOptions>
  session: Strict<skein.SessionOptions>
  events: Strict<skein.EventsOptions>
  leave: Strict<skein.LeaveOptions>
  watch: Strict<skein.WatchOptions>
  sendToAll: Strict<skein.SendToAllOptions>
  messaging: Strict<skein.MessagingOptions>
  send: Strict<skein.SendOptions>
  request: Strict<skein.RequestOptions>
  stream: Strict<skein.StreamOptions>
  router: Strict<skein.RouterOptions>
  routerSend: Strict<skein.RouterSendOptions>
  routerRequest: Strict<skein.RouterRequestOptions>
  jsonCodec: Strict<skein.JsonCodecOptions<string>>
  flatbuffersCodec: Strict<skein.FlatbuffersCodecOptions<string>>
  publish: Strict<skein.PublishOptions>
  subscribe: Strict<skein.SubscribeOptions>
  register: Strict<skein.RegisterOptions>
  unitSend: Strict<skein.UnitSendOptions>
  unitRequest: Strict<skein.UnitRequestOptions>
}

test('every optional option accepts undefined', () => {
  expectTypeOf<
    Strict<{ readonly left?: string; readonly taken?: string | undefined; readonly must: string }>
  >().toEqualTypeOf<'left'>()
  expectTypeOf<AllOptions[keyof AllOptions]>().toBeNever()
})
