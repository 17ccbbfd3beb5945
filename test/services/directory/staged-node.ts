/** A scripted node among numbered members. */
import type { Member } from '../../../src/membership/model/model.js'
import { uidOf } from '../../support/members.js'
import { member, ScriptedNode } from '../units/scripted-node.js'

/** `n1` is the node itself. */
export function memberOf(number: number, rest: Partial<Member> = {}): Member {
  const place = { uid: uidOf(16 * number), address: { host: 'host', port: number }, upNumber: number }
  return member(`n${number}`, { ...place, appVersion: '1', ...rest })
}

export function stagedNode(random = () => 0) {
  const cluster = new ScriptedNode(
    [1, 2, 3].map((number) => memberOf(number)),
    'n1',
  )
  const { clock, logger, events, runtime } = Object.assign(cluster, { random })
  return { cluster, clock, logger, events, runtime }
}

export const throwing = (error: unknown) => (): never => {
  throw error
}
