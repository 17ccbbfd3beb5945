import { expect, it } from 'vitest'
import { decideAll } from '../../../src/membership/downing/decide-all.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { TestMachines, type TestNode } from '../machines.js'

it('runs every strategy on the current observation, the active one first', () => {
  const machines = new TestMachines({ downing: manual() })
  const nodes = machines.form(5)
  const [first] = nodes as [TestNode]
  const asked = () => {
    const answers = decideAll(first.machine.downingObservation(), keepMajority({ role: 'none' }))
    return answers.map(({ strategy, decision, down }) => `${strategy} ${decision} ${down.length}`)
  }
  expect(new Set(asked().map((line) => line.split(' ').slice(1).join(' ')))).toEqual(
    new Set(['downNothing 0']),
  )
  for (const a of nodes.slice(0, 2)) for (const b of nodes.slice(2)) machines.cut(a, b)
  machines.run(5000)
  expect(asked()).toEqual([
    'keepMajority downAll 5',
    'staticQuorum downReachable 2',
    'keepOldest downUnreachable 3',
    'keepReferee downUnreachable 3',
    'leaseMajority downUnreachable 3',
    'downAll downAll 5',
  ])
})
