/** Finding a member by a reference. */
import { expect, it } from 'vitest'
import { findMember } from '../../src/cluster/messaging/member-lookup.js'
import { aMember } from '../support/members.js'

it('a reference resolves to one member, or the error lists up to twelve', () => {
  const members = Array.from({ length: 13 }, (_, i) => aMember(i + 1))
  expect(() => findMember(members, { uid: 'n1' })).toThrow('There are 13 members')
  expect(() => findMember(members.slice(1), 'n1')).toThrow('n13 at')
  expect(() => findMember([...members, aMember(20, { nodeId: 'n1' })], 'n1')).toThrow(
    /^2 members are called "n1".*7001.*7020/,
  )
})
