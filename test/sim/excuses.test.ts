/** An excuse covers what the user chose, and nothing that comes after it. */
import { expect, it } from 'vitest'
import { Excuses, type Member } from '../../src/lab/sim/rules/excuses.js'
import type { SimNode } from '../../src/lab/sim/sim-node.js'

function founder(uid: string, ended?: string): Member {
  const node = { uid, ended } as SimNode
  return { node, founder: node }
}

it('an order covers a node that runs, or has outlived its removal, and none that was dead', () => {
  const excuses = new Excuses({ strategy: 'keepMajority' })
  const named = [founder('runs'), founder('unaware', 'downed'), founder('dead', 'crashed')]
  for (const { node } of named) excuses.noteOrder(node.uid)
  excuses.noteUnaware('unaware')
  excuses.noteUnaware('other')
  expect(named.map((one) => excuses.of(one, founder('other')))).toEqual(['order', 'order', undefined])
})

it('a lost disk does not cover the cluster that a member of that founder founds later', () => {
  const excuses = new Excuses({ strategy: 'keepMajority' })
  const [first, blank, later] = [founder('first'), founder('blank'), founder('later')]
  excuses.noteFounder(blank.node, 'secondCluster')
  excuses.notePast(later.node, [first.node, blank.node])
  expect([excuses.of(first, blank), excuses.of(blank, first)]).toEqual(['secondCluster', 'secondCluster'])
  expect([excuses.of(later, blank), excuses.of(blank, later)]).toEqual([undefined, undefined])
})
