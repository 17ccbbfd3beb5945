/** The dial log retains only outcomes that still carry evidence. */
import { expect, it } from 'vitest'
import { DialLog } from '../../../src/membership/context/dial-log.js'

const at = (port: number) => ({ host: '10.0.0.1', port })

it('drops silence and expired refusals, and keeps answers, rejections and running series', () => {
  const log = new DialLog(at(1))
  log.answered(at(2), { uid: '6100000000000000', nodeId: 'b', address: at(20) })
  log.failed(at(3), false, true, 0)
  for (let i = 0; i <= 100; i++) {
    log.failed(at(100 + i), i % 2 === 0, false, i * 12_000)
    log.failed(at(4), true, false, i * 12_000)
  }
  expect(log.size).toBe(4)
  expect(log.resolve(at(2))).toEqual(at(20))
  expect(log.isRejected(at(3))).toBe(true)
  expect(log.refusedForMs(at(4), 1_200_000)).toBe(1_200_000)
})
