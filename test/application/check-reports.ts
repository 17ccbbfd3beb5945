/** Checks what operators see after the quiet period: no failure, then a planted one, and then none again. */
import { GROUP, requestLedger } from './ledgers.js'
import type { World } from './world.js'

/** Longer than the longest back-off of an alarm, plus the time to share a report. */
const REPORT_MS = 40_000

export async function checkReports(world: World): Promise<void> {
  const { test, history } = world
  const members = world.processes.filter(({ isServing, node }) => isServing && node !== undefined)
  const expectReports = (rule: string, expected: string) => {
    for (const { name, node } of members) {
      const { faults = [], waits, badDisks = [], snapshots } = node!.explain()
      const reports = [
        ...faults.map((fault) => `${fault.reason} ${fault.name} ${fault.ids}`),
        ...[...(waits?.listed ?? []), ...badDisks].map(({ why }) => why),
        ...(snapshots?.fault === undefined ? [] : [snapshots.why]),
      ].join('; ')
      if (reports !== expected) history.violate(rule, `${name} reports "${reports}"`)
    }
  }
  expectReports('a healthy cluster reports no failure', '')
  world.expectsSilence = false
  if (!world.has('alarms')) return
  const [from, ledger] = [members[0]!, 'ledger-0']
  world.areAlarmsBroken = true
  await test.advanceUntil(
    history.call('request', from, ledger, (call) => requestLedger(world, call, { alarmAfterMs: 0 })),
  )
  await test.advance(REPORT_MS)
  expectReports('every member reports a lasting failure', `alarm ${GROUP} ${ledger}`)
  world.areAlarmsBroken = false
  await test.advance(REPORT_MS)
  expectReports('a report ends with its failure', '')
}
