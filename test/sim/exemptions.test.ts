/** Checks that exemptions are narrow. */
import { expect, it } from 'vitest'
import { Excuses, type Member } from '../../src/lab/sim/rules/exemptions.js'
import type { SimNode } from '../../src/lab/sim/sim-node.js'

function founder(uid: string, ended?: string): Member {
  const node = { uid, ended } as SimNode
  return { node, founder: node }
}

it('a down command exempts a node that runs or outlived its removal, but not a dead one', () => {
  const excuses = new Excuses({ strategy: 'keepMajority' })
  const named = [founder('runs'), founder('unaware', 'downed'), founder('dead', 'crashed')]
  for (const { node } of named) excuses.noteOrder(node.uid)
  excuses.noteUnaware('unaware')
  excuses.noteUnaware('other')
  expect(named.map((one) => excuses.of(one, founder('other')))).toEqual(['order', 'order', undefined])
})

it('the exemption of a second cluster does not cover one that its members found later', () => {
  const excuses = new Excuses({ strategy: 'keepMajority' })
  const [first, blank, later] = [founder('first'), founder('blank'), founder('later')]
  excuses.noteFounder(blank.node, 'secondCluster')
  excuses.notePast(later.node, [first.node, blank.node])
  expect([excuses.of(first, blank), excuses.of(blank, first)]).toEqual(['secondCluster', 'secondCluster'])
  expect([excuses.of(later, blank), excuses.of(blank, later)]).toEqual([undefined, undefined])
})
