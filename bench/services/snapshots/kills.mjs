// Kills a series of writers at random times, and checks what each successor restores.
import { fileURLToPath } from 'node:url'
import { launch } from '../../lib/launch.mjs'

const WRITER = fileURLToPath(new URL('./writer.mjs', import.meta.url))
/** A writer's maximum lifetime after its claim. Some die before their first snapshot. */
const LIFE_MAX_MS = 60

export async function killWriters(folder, kills) {
  const result = { kills: 0, acknowledged: 0, lost: 0, corrupt: 0, faults: 0 }
  let lastSaved = 0
  let lastFence = 0
  for (let incarnation = 1; incarnation <= kills + 1; incarnation += 1) {
    const child = launch([process.execPath, WRITER, folder, `${incarnation}`], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const { ended } = child
    let output = ''
    const restored = new Promise((resolve) => {
      child.stdout.on('data', (chunk) => {
        output += chunk
        if (output.includes('restored')) resolve()
      })
    })
    await Promise.race([restored, ended])
    await new Promise((resolve) => setTimeout(resolve, Math.random() * LIFE_MAX_MS))
    if (child.exitCode !== null) throw new Error(`a writer ended by itself, with code ${child.exitCode}`)
    child.kill('SIGKILL')
    await ended
    // The last line may be incomplete.
    for (const line of output.slice(0, output.lastIndexOf('\n')).split('\n')) {
      const [what, version, whole, fence] = line.split(' ')
      if (what === 'fault') result.faults += 1
      if (what === 'restored') {
        if (whole !== 'true') result.corrupt += 1
        if (Number(version) < lastSaved || Number(fence) <= lastFence) result.lost += 1
        lastFence = Number(fence)
        lastSaved = Number(version)
      }
      if (what === 'saved') {
        result.acknowledged += 1
        lastSaved = Number(version)
      }
    }
    if (incarnation <= kills) result.kills += 1
  }
  return result
}
