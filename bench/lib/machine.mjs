// Describes the machine for a result file, including the version of the C++ compiler.
import { spawnSync } from 'node:child_process'
import { describeMachine as describe } from '../../dist/lab/report/machine.js'

export function describeMachine() {
  const gxx = spawnSync('g++', ['-dumpfullversion'], { encoding: 'utf8' })
  return {
    ...describe(),
    gxx: gxx.status === 0 ? gxx.stdout.trim() : null,
    date: new Date().toISOString().slice(0, 10),
  }
}
