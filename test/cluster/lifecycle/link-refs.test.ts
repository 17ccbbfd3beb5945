/** References that keep a link open. */
import { expect, it, vi } from 'vitest'
import { LinkRefs } from '../../../src/cluster/lifecycle/link-refs.js'
import { aMember } from '../../support/members.js'

it('a released link reference does not keep a later link open', () => {
  const disconnect = vi.fn()
  const wishes = new LinkRefs({ connect: () => {}, disconnect })
  const { address } = aMember(1)
  for (const layer of [wishes.layer(), wishes.layer()]) {
    layer.connect(address)
    layer.disconnect(address)
  }
  expect(disconnect).toHaveBeenCalledTimes(2)
})
