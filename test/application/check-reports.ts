/** Checks what operators see after the quiet period: no failure, then a planted one, and then none again. */
import type { NamingOperator } from '../../src/cluster/entity-operator.js'
import { GROUP, requestLedger } from './ledgers.js'
import type { World } from './world.js'

/** Longer than the longest back-off of an alarm, plus the time to share a report. */
const REPORT_MS = 40_000
const SHARE_MS = 5000

export async function checkReports(world: World): Promise<void> {
  const { test, history } = world
  const members = world.processes.filter(({ isServing, node }) => isServing && node !== undefined)
  const expectReports = (rule: string, expected: string) => {
    for (const { name, node } of members) {
      const {
        faults = [],
        waits,
        failingCalls = [],
        badDisks = [],
        wrongClocks = [],
        snapshots,
      } = node!.explain()
      const reports = [
        ...faults.map((fault) => `${fault.reason} ${fault.name} ${fault.ids}`),
        ...failingCalls.map(({ direction, type }) => `${direction} ${type}`),
        ...[...(waits?.listed ?? []), ...badDisks, ...wrongClocks].map(({ why }) => why),
        ...(snapshots?.fault === undefined ? [] : [snapshots.why]),
      ].join('; ')
      if (reports !== expected) history.violate(rule, `${name} reports "${reports}"`)
    }
  }
  expectReports('a healthy cluster reports no failure', '')
  if (world.isBusy) return
  world.expectsSilence = false
  const [caller, host] = [members[0]!.node!, members.at(-1)!.node!]
  let isBroken = true
  using _ = host.handle('probe', () => (isBroken ? Promise.reject(new Error('planted')) : ''))
  const probe = async () => {
    for (let count = 0; count < 10; count++) {
      await test.advanceUntil(caller.request(host.self, 'probe', '').catch(() => {}))
      await test.advance(200)
    }
    await test.advance(SHARE_MS)
  }
  await probe()
  expectReports('every member reports a handler that keeps failing', 'in probe')
  isBroken = false
  await probe()
  expectReports('a report ends with its failure', '')
  if (!world.has('alarms')) return
  const [from, ledger] = [members[0]!, 'ledger-0']
  world.areAlarmsBroken = true
  await test.advanceUntil(
    history.call('request', from, ledger, (call) => requestLedger(world, call, { alarmAfterMs: 0 })),
  )
  await test.advance(REPORT_MS)
  expectReports('every member reports a lasting failure', `alarm ${GROUP} ${ledger}`)
  const { operator } = from.node! as unknown as { operator: NamingOperator }
  const survey = await test.advanceUntil(operator.survey({ name: GROUP, id: ledger }))
  if (survey.entities[0]?.lastError === undefined)
    history.violate('a lookup finds the last error of an entity', JSON.stringify(survey))
  world.areAlarmsBroken = false
  await test.advance(REPORT_MS)
  expectReports('a report ends with its failure', '')
}
