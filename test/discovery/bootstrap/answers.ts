/** Numbered nodes and the responses of their contact points. */

import type { Address } from '../../../src/base/address.js'
import type { ContactAnswer } from '../../../src/discovery/bootstrap/contact.js'
import { uidOf } from '../../support/members.js'

export const point = (number: number): Address => ({ host: `10.0.0.${number}`, port: 7626 })
export const addressOf = (number: number): Address => ({ ...point(number), port: 7355 })
export const nodeOf = (number: number) => ({
  uid: uidOf(number),
  nodeId: `n${number}`,
  address: addressOf(number),
})

export function answerOf(number: number, fields: Partial<ContactAnswer> = {}): ContactAnswer {
  return { cluster: 'w', ...nodeOf(number), members: [], mayFound: true, ...fields }
}
