/** Checks that exemptions are narrow. */
import { expect, it } from 'vitest'
import { Exemptions, type Member } from '../../src/lab/sim/rules/exemptions.js'
import type { SimNode } from '../../src/lab/sim/sim-node.js'

function founder(uid: string, ended?: string): Member {
  const node = { uid, ended } as SimNode
  return { node, founder: node }
}

it('a down command exempts a node that runs or outlived its removal, but not a dead one', () => {
  const exemptions = new Exemptions({ strategy: 'keepMajority' })
  const named = [founder('runs'), founder('unaware', 'downed'), founder('dead', 'crashed')]
  for (const { node } of named) exemptions.downedByOperator.add(node.uid)
  exemptions.removedWhileUp.add('unaware')
  exemptions.removedWhileUp.add('other')
  expect(named.map((one) => exemptions.of(one, founder('other')))).toEqual(['order', 'order', undefined])
})

it('the exemption of a second cluster does not cover one that its members found later', () => {
  const exemptions = new Exemptions({ strategy: 'keepMajority' })
  const [first, blank, later] = [founder('first'), founder('blank'), founder('later')]
  exemptions.founderExemptions.set(blank.node, 'secondCluster')
  exemptions.earlierFounders.set(later.node, [first.node, blank.node])
  expect([exemptions.of(first, blank), exemptions.of(blank, first)]).toEqual([
    'secondCluster',
    'secondCluster',
  ])
  expect([exemptions.of(later, blank), exemptions.of(blank, later)]).toEqual([undefined, undefined])
})
