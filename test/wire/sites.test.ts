import { expect, it } from 'vitest'
import { CENTER_MESSAGE_KINDS } from '../../src/core/model/data-centers.js'
import { EMPTY_DELTA } from '../../src/core/model/entry-factories.js'
import type { Message } from '../../src/core/model/messages.js'
import type { MemberEntry } from '../../src/core/model/model.js'
import { decodeMessage, encodeMessage } from '../../src/wire/messages.js'

const uid = '62f3f95a000975ba'
const member: MemberEntry = {
  uid,
  nodeId: 'a',
  address: { host: '10.0.0.1', port: 1 },
  roles: ['zone=a', 'api'],
  appVersion: '',
  site: { host: 'é'.repeat(31), zone: 'z'.repeat(63), dataCenter: 'eu' },
  status: 'up',
  upNumber: 1,
  cause: 'none',
  downReason: 'none',
  origin: uid,
  seq: 2,
}

it.each(CENTER_MESSAGE_KINDS)('the data centre message %s round-trips with its members’ sites', (kind) => {
  const message: Message = {
    type: 'dataCenter',
    name: 'eu',
    kind,
    delta: { ...EMPTY_DELTA, members: [member] },
  }
  expect(decodeMessage(encodeMessage(message))).toEqual({ ok: true, message })
})

it('an unknown data centre message is malformed', () => {
  const bytes = encodeMessage({
    type: 'dataCenter',
    name: 'eu',
    kind: 'shout' as 'hello',
    delta: EMPTY_DELTA,
  })
  expect(decodeMessage(bytes)).toMatchObject({ ok: false, detail: 'number: 0' })
})
